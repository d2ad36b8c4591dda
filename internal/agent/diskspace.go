package agent

import (
	"errors"
	"fmt"
	"log/slog"

	"praetor/internal/iopolicy/diskqueue"
	"praetor/raft/wal"
)

// diskSpace checks that the next snapshot fits on the disk before it is written,
// because a full disk would stop the log and therefore the server. The action depends
// on the free space, in multiples of the last snapshot's size:
//
//	more than 3 plus logReserveBytes      none
//	less than 3 plus logReserveBytes      log a warning
//	less than 1.25 plus logReserveBytes   remove the older of the two snapshots first
//	still less than 1.25                  skip the snapshot and keep all log entries
type diskSpace struct {
	log  *slog.Logger
	free func() (bytes uint64, known bool)
}

// logReserveBytes is how many bytes the log may need while a snapshot is written.
const logReserveBytes = 128 << 20

// makeRoom frees space for another snapshot as large as the last one. It returns
// diskqueue.ErrNoRoom if it cannot. Only the goroutine that writes the log may call it.
func (s diskSpace) makeRoom(w *wal.WAL) error {
	_, last, err := w.OpenSnapshot()
	if errors.Is(err, wal.ErrNoSnapshot) {
		return nil
	} else if err != nil {
		return err
	}
	size := uint64(last.Size())
	last.Close()
	free, known := s.free()
	if !known {
		return nil
	}
	need := size + size/4
	if free < need+logReserveBytes {
		if err := w.RemoveOlderSnapshot(); err != nil {
			return err
		}
		free, _ = s.free()
	}
	if free < need {
		return fmt.Errorf("%w: %d MB are free, and a snapshot needs about %d MB",
			diskqueue.ErrNoRoom, free>>20, need>>20+1)
	}
	if free < 3*size+logReserveBytes {
		s.log.Warn("log: disk is almost full; free up space, or the server will stop when it cannot write the log",
			"free_mb", free>>20, "snapshot_mb", size>>20)
	}
	return nil
}
