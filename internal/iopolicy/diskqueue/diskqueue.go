// Package diskqueue turns a server's disk effects into ordered operations on its
// write-ahead log. It is shared by the agent and the simulator. It starts no goroutines
// and reads no clock: a [Driver] decides when and where each step runs.
//
// Taking a snapshot of the server's state involves the following steps, from left to
// right. Each row shows where a step runs:
//
//	queue        free space                  switch to it                compact
//	background             write, commit
//	server                                          SnapshotSaved
package diskqueue

import (
	"errors"
	"fmt"
	"io"

	"praetor/internal/server"
	"praetor/internal/state"
	"praetor/raft"
	"praetor/raft/wal"
)

// Driver schedules the work of a Queue. Only MakeRoom and Read may block.
type Driver interface {
	// Enqueue adds jobs for a later call of Run, in order.
	Enqueue(jobs ...Job)
	// MakeRoom frees space for another snapshot, or returns an error.
	MakeRoom() error
	// Save calls write in the background, and then calls the commit function that write
	// returns.
	Save(write func() (commit func()))
	// SnapshotSaved calls the server's SnapshotSaved. It passes the result, the first log index
	// to retain, to done.
	SnapshotSaved(meta raft.SnapshotMeta, err error, done func(first raft.Index))
	// Read passes a chunk that was read from the snapshot to the server's SnapshotData.
	Read(r raft.SnapshotRead, data []byte, last bool, err error)
	// Load runs the task on src in the background, closes src, and calls the
	// server's Loaded.
	Load(t *server.LoadTask, src io.ReadCloser, size int64)
}

// ErrNoRoom is the only error from MakeRoom that does not stop the server.
var ErrNoRoom = errors.New("the disk is nearly full")

// Job is a log write, or another operation that must be ordered with the writes.
type Job struct {
	Write *raft.Write
	Do    func() error // used if Write is nil
	Stage Stage
}

// Stage labels the jobs that change files other than by appending to the log, so
// that a driver can inject crashes there.
type Stage string

// The stages. Other jobs have none.
const (
	Save    Stage = "save"
	Install Stage = "install"
	Compact Stage = "compact"
)

// Queue orders the disk operations of one server. Calls to Run must not overlap.
type Queue struct {
	log      *wal.WAL
	driver   Driver
	incoming *wal.SnapshotWriter // the snapshot being received from the leader
	outgoing *wal.Outgoing       // the snapshot that followers read
}

// New returns a Queue for log.
func New(log *wal.WAL, d Driver) *Queue {
	return &Queue{log: log, driver: d, outgoing: wal.NewOutgoing(log)}
}

// Submit enqueues the disk effects in the order that the server requires.
func (q *Queue) Submit(e *server.Effects) {
	var jobs []Job
	for _, p := range e.SnapshotParts {
		jobs = append(jobs, Job{Stage: Install, Do: func() error { return q.receiveChunk(p) }})
	}
	for i := range e.Writes {
		jobs = append(jobs, Job{Write: &e.Writes[i]})
	}
	for _, r := range e.SnapshotReads {
		jobs = append(jobs, Job{Do: func() error {
			data, last, err := q.outgoing.Read(r)
			q.driver.Read(r, data, last, err)
			return nil
		}})
	}
	if t := e.Snapshot; t != nil {
		jobs = append(jobs, Job{Do: func() error { return q.save(t) }})
	}
	for _, t := range e.Loads {
		if t.Source != nil {
			q.driver.Load(t, io.NopCloser(t.Source), t.Size)
			continue
		}
		jobs = append(jobs, Job{Do: func() error { return q.load(t) }})
	}
	if len(jobs) > 0 {
		q.driver.Enqueue(jobs...)
	}
}

// Batch summarizes the log writes made by one call to Run.
type Batch struct {
	LastWrite         raft.WriteID // 0 if there was no write
	Entries           int
	InstalledSnapshot bool // whether a write switched to the leader's snapshot
}

// Run executes jobs. If they include writes, the driver must then sync the log once and
// pass b.LastWrite to the server's Persisted. After an error the state of the disk is
// unknown, and the server must stop.
func (q *Queue) Run(jobs []Job) (b Batch, err error) {
	for _, j := range jobs {
		if w := j.Write; w != nil {
			err = q.log.Append(*w)
			b = Batch{w.ID, b.Entries + len(w.Entries), b.InstalledSnapshot || w.Snapshot != nil}
		} else {
			err = j.Do()
		}
		if err != nil {
			return Batch{}, err
		}
	}
	return b, nil
}

// receiveChunk stores a chunk of the leader's snapshot. The raft.Write that follows the
// last chunk switches the log to the snapshot.
func (q *Queue) receiveChunk(p raft.SnapshotPart) (err error) {
	if p.Offset == 0 {
		if q.incoming != nil {
			q.incoming.Abort()
		}
		if err := q.driver.MakeRoom(); err != nil && !errors.Is(err, ErrNoRoom) {
			return err // ErrNoRoom is ignored because the leader's snapshot may be smaller
		}
		if q.incoming, err = q.log.NewSnapshot(p.Meta); err != nil {
			return err
		}
	}
	if _, err := q.incoming.Write(p.Data); err != nil || !p.Last {
		return err
	}
	err = q.incoming.Commit()
	q.incoming = nil
	return err
}

// load opens the leader's snapshot, which an earlier write has installed.
func (q *Queue) load(t *server.LoadTask) error {
	_, src, err := q.log.OpenSnapshot()
	if err != nil {
		return fmt.Errorf("open the leader's snapshot: %w", err)
	}
	q.driver.Load(t, src, src.Size())
	return nil
}

// save starts a snapshot of the server's state.
func (q *Queue) save(t *server.SnapshotTask) error {
	if err := q.driver.MakeRoom(); errors.Is(err, ErrNoRoom) {
		q.reportSaveFailure(t.Meta, err)
		return nil
	} else if err != nil {
		return err
	}
	q.driver.Save(func() (commit func()) {
		w, err := q.log.NewSnapshot(t.Meta)
		if err == nil {
			if err = state.SaveView(w, t.View); err != nil {
				w.Abort()
			}
		}
		return func() {
			if err == nil {
				err = w.Commit()
			}
			if err != nil {
				q.reportSaveFailure(t.Meta, err)
				return
			}
			q.driver.Enqueue(Job{Stage: Save, Do: func() error { return q.useSnapshot(t.Meta) }})
		}
	})
	return nil
}

// reportSaveFailure reports a failed snapshot to the server, which retries later.
func (q *Queue) reportSaveFailure(meta raft.SnapshotMeta, err error) {
	q.driver.SnapshotSaved(meta, err, func(raft.Index) {})
}

// useSnapshot switches the log to a committed snapshot and then compacts the log.
func (q *Queue) useSnapshot(meta raft.SnapshotMeta) error {
	if err := q.log.UseSnapshot(meta); errors.Is(err, wal.ErrOrder) {
		q.reportSaveFailure(meta, err) // the leader has since sent a newer snapshot
		return nil
	} else if err != nil {
		return err
	}
	q.outgoing.CloseIdle()
	q.driver.SnapshotSaved(meta, nil, func(first raft.Index) {
		// The server may have accepted a newer snapshot from the leader earlier in the
		// same batch of events. That snapshot is not in the queue yet, so compact only
		// the entries that this snapshot covers.
		first = min(first, meta.Index+1)
		q.driver.Enqueue(Job{Stage: Compact, Do: func() error { return q.log.Compact(first) }})
	})
	return nil
}
