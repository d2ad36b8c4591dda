package faulttest

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"path/filepath"
	"time"

	"praetor/raft/wal"
)

// A mount is one process's access to a drive. It implements datadir.FS.
type mount struct {
	*drive
	root        string // the path at which the drive appears
	segmentSize int64  // of the Raft log; 0 means 32 KiB
}

// mount returns the file system for a new process. Earlier processes lose their access.
func (d *drive) mount(root string) *mount {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.mounted = &mount{drive: d, root: root}
	return d.mounted
}

var errUnmounted = errors.New("the process has crashed")

func withMount[T any](m *mount, op func() (T, error)) (v T, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.mounted != m {
		return v, errUnmounted
	}
	for _, dir := range m.dirs {
		dir.Fault = m.fault
		defer func() { dir.Fault = nil }()
	}
	return op()
}

func (m *mount) do(op func() error) error {
	_, err := withMount(m, func() (any, error) { return nil, op() })
	return err
}

func (m *mount) name(p string) string { return filepath.ToSlash(must(filepath.Rel(m.root, p))) }

func (m *mount) Mode(p string) (fs.FileMode, error) {
	return withMount(m, func() (fs.FileMode, error) {
		if m.dirs[m.name(p)] != nil {
			return fs.ModeDir | 0o700, nil
		}
		_, err := m.parent(m.name(p)).Open(filepath.Base(p))
		return 0o600, err
	})
}

func (m *mount) List(p string) ([]string, error) {
	return withMount(m, func() ([]string, error) {
		if dir := m.dirs[m.name(p)]; dir != nil {
			return dir.List()
		}
		return nil, &fs.PathError{Op: "open", Path: p, Err: fs.ErrNotExist}
	})
}

func (m *mount) ReadFile(p string) ([]byte, error) {
	return withMount(m, func() ([]byte, error) { return m.read(m.name(p)) })
}

func (m *mount) WriteFile(p string, b []byte, _ fs.FileMode) error {
	return m.do(func() error { return m.write(m.name(p), b) })
}

func (m *mount) Mkdir(p string) error { return m.do(func() error { return m.mkdir(m.name(p)) }) }

// Sync takes no time. Agents write small files while they hold a sync.Mutex, and virtual
// time cannot advance while another goroutine waits for one.
func (m *mount) Sync(p string) error { return m.do(func() error { return m.sync(m.name(p)) }) }

func (m *mount) Rename(from, to string) error {
	return m.do(func() error { return m.parent(m.name(from)).Rename(filepath.Base(from), filepath.Base(to)) })
}

func (m *mount) Remove(p string) error {
	return m.do(func() error { return m.parent(m.name(p)).Remove(filepath.Base(p)) })
}

// Lock needs no lock, because only one process has access to the drive.
func (m *mount) Lock(string, int) (io.Closer, error) { return io.NopCloser(nil), nil }

func (m *mount) OpenLog(p string, _ bool) (wal.Disk, wal.Options, error) {
	d, err := withMount(m, func() (wal.Disk, error) { return logDisk{m, m.dirs[m.name(p)]}, nil })
	return d, wal.Options{SegmentSize: cmp.Or(m.segmentSize, 32<<10)}, err
}

// slowSync sleeps before calling op, so that a crash can occur between a write and its
// sync.
func (m *mount) slowSync(op func() error) error {
	delay, _ := withMount(m, func() (time.Duration, error) { return m.syncDelay, nil })
	sleep(delay)
	return m.do(op)
}

// logDisk implements wal.Disk.
type logDisk struct {
	m *mount
	d wal.Disk
}

func (l logDisk) open(op func(string) (wal.File, error), name string) (wal.File, error) {
	f, err := withMount(l.m, func() (wal.File, error) { return op(name) })
	if err != nil {
		return nil, err
	}
	return file{l.m, f}, nil
}

func (l logDisk) Create(name string) (wal.File, error) { return l.open(l.d.Create, name) }
func (l logDisk) Open(name string) (wal.File, error)   { return l.open(l.d.Open, name) }
func (l logDisk) List() ([]string, error)              { return withMount(l.m, l.d.List) }
func (l logDisk) SyncDir() error                       { return l.m.slowSync(l.d.SyncDir) }

func (l logDisk) Rename(from, to string) error {
	return l.m.do(func() error { return l.d.Rename(from, to) })
}

func (l logDisk) Remove(name string) error {
	return l.m.do(func() error { return l.d.Remove(name) })
}

// file implements wal.File.
type file struct {
	m *mount
	f wal.File
}

func (f file) Size() (int64, error) { return withMount(f.m, f.f.Size) }
func (f file) Sync() error          { return f.m.slowSync(f.f.Sync) }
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
