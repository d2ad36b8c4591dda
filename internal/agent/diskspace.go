package agent

import (
	"errors"
	"fmt"
	"log/slog"

	"praetor/internal/driver/diskqueue"
	"praetor/raft/wal"
)

// diskSpace checks that the next snapshot fits on the disk before it is
// written. A full disk would stop the log, and with it the server. What happens
// depends on the free space, in sizes of the last snapshot:
//
//	more than 3                      nothing
//	less than 3                      a warning
//	less than 1.25, and logReserve   the older of the two snapshots is removed first
//	still less than 1.25             no snapshot is written, and the log keeps all entries
type diskSpace struct {
	log  *slog.Logger
	free func() (bytes uint64, known bool)
}

// logReserve is how many bytes the log may need while a snapshot is written.
const logReserve = 128 << 20

// makeRoom makes room for another snapshot of the size of the last one. It
// returns diskqueue.ErrNoRoom if that is not possible. Only the goroutine that
// writes the log may call it.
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
	if free < need+logReserve {
		if err := w.RemoveOlderSnapshot(); err != nil {
			return err
		}
		free, _ = s.free()
	}
	if free < need {
		return fmt.Errorf("%w: %d MB are free, and a snapshot needs about %d MB", diskqueue.ErrNoRoom, free>>20, need>>20+1)
	}
	if free < 3*size+logReserve {
		s.log.Warn("log: the disk becomes full; give it more room before the log finds none and the server stops", "free_mb", free>>20, "snapshot_mb", size>>20)
	}
	return nil
}
