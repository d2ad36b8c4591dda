package agent

import (
	"bytes"
	"errors"
	"io"
	"sync"
	"time"

	"praetor/internal/agent/telemetry"
	"praetor/internal/iopolicy/diskqueue"
	"praetor/internal/lib/slowlock"
	"praetor/internal/server"
	"praetor/raft"
	"praetor/raft/wal"
)

// disk runs a diskqueue.Queue on its own goroutine. Writes accumulate while an fsync is
// in progress, and the next fsync makes them all durable (group commit).
// raft.Config.MaxUncommittedBytes limits how much can accumulate.
type disk struct {
	diskCallbacks
	queue     *diskqueue.Queue
	log       *wal.WAL
	onFailure func(error) // called once; nothing is written afterward
	metrics   *telemetry.ServerMetrics
	space     diskSpace

	mu   sync.Mutex
	jobs []diskqueue.Job
	wake chan struct{}
}

// diskCallbacks receives the results of disk operations. The driver implements it.
type diskCallbacks interface {
	persisted(raft.WriteID) // called after every fsync
	snapshotSaved(raft.SnapshotMeta, error) (first raft.Index)
	snapshotChunkRead(r raft.SnapshotRead, data []byte, last bool, err error)
	loadSnapshot(*server.LoadTask, io.ReadCloser)
}

func newDisk(
	l *wal.WAL, space diskSpace, m *telemetry.ServerMetrics, callbacks diskCallbacks, onFailure func(error),
) *disk {
	d := &disk{
		diskCallbacks: callbacks, log: l, onFailure: onFailure, metrics: m, space: space, wake: make(chan struct{}, 1),
	}
	d.queue = diskqueue.New(l, d)
	return d
}

// Enqueue and the five methods after it implement diskqueue.Driver.
func (d *disk) Enqueue(jobs ...diskqueue.Job) {
	d.mu.Lock()
	d.jobs = append(d.jobs, jobs...)
	d.mu.Unlock()
	slowlock.Wake(d.wake)
}

func (d *disk) MakeRoom() error { return d.space.makeRoom(d.log) }

func (d *disk) Save(write func() (commit func())) {
	go func() {
		commit := write()
		commit()
	}()
}

func (d *disk) SnapshotSaved(meta raft.SnapshotMeta, err error, then func(raft.Index)) {
	go func() { then(d.snapshotSaved(meta, err)) }()
}

func (d *disk) Read(r raft.SnapshotRead, data []byte, last bool, err error) {
	d.snapshotChunkRead(r, data, last, err)
}

func (d *disk) Load(t *server.LoadTask, src io.ReadCloser, _ int64) { go d.loadSnapshot(t, src) }

func (d *disk) takeJobs() []diskqueue.Job {
	d.mu.Lock()
	defer d.mu.Unlock()
	jobs := d.jobs
	d.jobs = nil
	return jobs
}

// run executes jobs until stop is closed or the disk fails.
func (d *disk) run(stop <-chan struct{}) {
	for {
		select {
		case <-d.wake:
		case <-stop:
			return
		}
		if err := d.runBatch(d.takeJobs()); err != nil {
			d.onFailure(err)
			return
		}
	}
}

// runBatch executes jobs, with a single fsync for all their writes.
func (d *disk) runBatch(jobs []diskqueue.Job) error {
	start := time.Now()
	batch, err := d.queue.Run(jobs) // appends each write to the log
	if err != nil || batch.LastWrite == 0 {
		return err
	}
	d.metrics.Entries.Add(uint64(batch.Entries))
	if err := d.log.Sync(); err != nil {
		return err
	}
	d.metrics.RecordAppend(start)
	d.persisted(batch.LastWrite)
	return nil
}

// memoryDisk replaces the disk on an in-memory server (-dev). It cannot send a snapshot
// to another server, but a -dev cluster has only one server.
type memoryDisk struct {
	incoming *bytes.Buffer // the snapshot being received
	snapshot *bytes.Buffer // the last complete snapshot, until it is loaded
}

func (m *memoryDisk) applyEffects(now time.Duration, s *server.Server, e *server.Effects) {
	for _, p := range e.SnapshotParts {
		if p.Offset == 0 {
			m.incoming = new(bytes.Buffer)
		}
		m.incoming.Write(p.Data)
		if p.Last {
			m.snapshot, m.incoming = m.incoming, nil
		}
	}
	for _, t := range e.Loads {
		if t.Source == nil {
			t.Source, m.snapshot = m.snapshot, nil
		}
	}
	if e.Snapshot != nil {
		s.SnapshotSaved(now, e.Snapshot.Meta, nil)
	}
	for _, r := range e.SnapshotReads {
		s.SnapshotData(now, r, nil, false, errors.New("this server keeps everything in memory"))
	}
}
