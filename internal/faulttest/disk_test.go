package faulttest

import (
	"errors"
	"math/rand/v2"
	"sync"
	"time"

	"praetor/raft/wal"
	"praetor/sim/disk"
)

// drive holds a server's Raft log. It wraps the simulator's disk with a lock, for
// concurrent use, and with a delay for each sync.
type drive struct {
	mu        sync.Mutex
	disk      *disk.Disk
	mounted   *mount        // the process that may use the disk, or nil
	syncDelay time.Duration // how long each sync takes
}

const normalSyncDelay = 500 * time.Microsecond

func newDrive() *drive { return &drive{disk: disk.New(), syncDelay: normalSyncDelay} }

// mount returns the disk for a new process. Earlier processes lose access to it.
func (d *drive) mount() wal.Disk {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.mounted = &mount{d}
	return d.mounted
}

// unmount revokes the current process's access. If rng is not nil, it also simulates a
// power failure, and rng determines how much unsynced data survives.
func (d *drive) unmount(rng *rand.Rand) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.mounted = nil
	if rng != nil {
		d.disk.Crash(rng)
	}
}

// degrade sets the duration of syncs, and whether they fail.
func (d *drive) degrade(delay time.Duration, failing bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.syncDelay, d.disk.Fault = delay, nil
	if failing {
		d.disk.Fault = func(disk.Op) disk.Fault { return disk.Fault{Kind: disk.FailedSync} }
	}
}

// mount is one process's access to a drive. It implements wal.Disk.
type mount struct{ *drive }

var errUnmounted = errors.New("the process has crashed")

func withMount[T any](m *mount, op func() (T, error)) (v T, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.mounted != m {
		return v, errUnmounted
	}
	return op()
}

func (m *mount) do(op func() error) error {
	_, err := withMount(m, func() (any, error) { return nil, op() })
	return err
}

// sync sleeps before calling op, so that a crash can occur between a write and its
// sync.
func (m *mount) sync(op func() error) error {
	delay, _ := withMount(m, func() (time.Duration, error) { return m.syncDelay, nil })
	sleep(delay)
	return m.do(op)
}

func (m *mount) open(op func(string) (wal.File, error), name string) (wal.File, error) {
	f, err := withMount(m, func() (wal.File, error) { return op(name) })
	if err != nil {
		return nil, err
	}
	return file{m, f}, nil
}

func (m *mount) Create(name string) (wal.File, error) { return m.open(m.disk.Create, name) }
func (m *mount) Open(name string) (wal.File, error)   { return m.open(m.disk.Open, name) }
func (m *mount) List() ([]string, error)              { return withMount(m, m.disk.List) }
func (m *mount) SyncDir() error                       { return m.sync(m.disk.SyncDir) }

func (m *mount) Rename(from, to string) error {
	return m.do(func() error { return m.disk.Rename(from, to) })
}

func (m *mount) Remove(name string) error {
	return m.do(func() error { return m.disk.Remove(name) })
}

// file implements wal.File.
type file struct {
	m *mount
	f wal.File
}

func (f file) Size() (int64, error) { return withMount(f.m, f.f.Size) }
func (f file) Sync() error          { return f.m.sync(f.f.Sync) }
func (f file) Close() error         { return f.m.do(f.f.Close) }

func (f file) Preallocate(size int64) error {
	return f.m.do(func() error { return f.f.Preallocate(size) })
}

func (f file) ReadAt(b []byte, offset int64) (int, error) {
	return withMount(f.m, func() (int, error) { return f.f.ReadAt(b, offset) })
}

func (f file) WriteAt(b []byte, offset int64) (int, error) {
	return withMount(f.m, func() (int, error) { return f.f.WriteAt(b, offset) })
}
