package agent

import (
	"context"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io/fs"
	"time"

	"praetor/internal/server"
	"praetor/raft"
	"praetor/raft/wal"
)

// fileCommitMark is the file next to the log that holds a server.CommitMark, the last known
// commit position. If it is missing, torn or from another log, the server waits for a
// leader before it serves reads. The integers are big-endian, and the timestamp is when
// the state was last known to be current, or 0.
//
//	| format u8 | cluster u64 | index u64 | term u64 | Unix nanoseconds u64 | CRC-32 |
//
// Format 2 guarantees that the entry was in the log on this disk. Release a62e9952
// writes format 1, which does not, and ignores a mark of format 2.
const (
	fileCommitMark    = "committed"
	markFormat        = 1
	durableMarkFormat = 2
	markSize          = 37
)

// markInterval is how often a new commit mark is stored. Client writes do not wait for
// the mark.
const markInterval = 500 * time.Millisecond

func encodeMark(m server.CommitMark, now time.Time) []byte {
	b, currentAt := []byte{markFormat}, now.Add(-m.Age).UnixNano()
	if m.Durable {
		b[0] = durableMarkFormat
	}
	if m.Age < 0 {
		currentAt = 0
	}
	for _, v := range []uint64{uint64(m.Cluster), uint64(m.Index), uint64(m.Term), uint64(currentAt)} {
		b = binary.BigEndian.AppendUint64(b, v)
	}
	return binary.BigEndian.AppendUint32(b, crc32.ChecksumIEEE(b))
}

// decodeMark returns the zero CommitMark unless b is valid.
func decodeMark(b []byte, now time.Time) server.CommitMark {
	if len(b) != markSize || b[0] != markFormat && b[0] != durableMarkFormat ||
		crc32.ChecksumIEEE(b[:markSize-4]) != binary.BigEndian.Uint32(b[markSize-4:]) {
		return server.CommitMark{}
	}
	field := func(i int) uint64 { return binary.BigEndian.Uint64(b[1+8*i:]) }
	age := now.Sub(time.Unix(0, int64(field(3))))
	if field(3) == 0 || age < 0 {
		age = -1
	}
	return server.CommitMark{
		Cluster:  raft.ClusterID(field(0)),
		Position: raft.Position{Index: raft.Index(field(1)), Term: raft.Term(field(2))},
		Age:      age,
		Durable:  b[0] == durableMarkFormat,
	}
}

func readMark(d wal.Disk) server.CommitMark {
	f, err := d.Open(fileCommitMark)
	if err != nil {
		return server.CommitMark{}
	}
	defer f.Close()
	b := make([]byte, markSize)
	n, _ := f.ReadAt(b, 0) // decodeMark rejects a short read
	return decodeMark(b[:n], time.Now())
}

func writeMark(d wal.Disk, m server.CommitMark) error {
	f, err := d.Open(fileCommitMark)
	if errors.Is(err, fs.ErrNotExist) {
		if f, err = d.Create(fileCommitMark); err == nil {
			defer d.SyncDir() // if this fails, the hint may be lost
		}
	}
	if err != nil {
		return err
	}
	_, err = f.WriteAt(encodeMark(m, time.Now()), 0)
	return errors.Join(err, f.Sync(), f.Close())
}

// storeCommitMarks stores the server's commit position, if it has advanced, every
// markInterval and once more when ctx is canceled.
func (a *serverAgent) storeCommitMarks(ctx context.Context) {
	var stored raft.Position
	ticker := time.NewTicker(markInterval)
	defer ticker.Stop()
	for ctx.Err() == nil {
		select {
		case <-ticker.C:
		case <-ctx.Done():
		}
		m := a.driver.core.CommitMark(a.driver.Now())
		if m.Index <= stored.Index {
			continue
		}
		if err := writeMark(a.data.LogDisk(), m); err != nil {
			a.log.Debug("log: cannot store the commit index", "error", err)
			continue
		}
		stored = m.Position
	}
}
