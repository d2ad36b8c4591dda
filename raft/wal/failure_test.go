package wal_test

import (
	"errors"
	"io"
	"slices"
	"strings"
	"testing"

	"praetor/raft"
	"praetor/raft/wal"
)

var errInjected = errors.New("injected failure")

// A flakyDisk counts its open files, and can fail one operation of any kind, including reads.
type flakyDisk struct {
	wal.Disk
	open   int
	failIn int    // the operation that brings this to 0 fails
	failed string // its name
}

// newFlakyRig returns a rig whose log is open on a flakyDisk.
func newFlakyRig(t *testing.T) (*rig, *flakyDisk) {
	r := newRig(t, 512)
	d := &flakyDisk{Disk: r.disk}
	var err error
	r.wal, _, err = openWAL(d, r.segmentSize)
	r.must(err)
	return r, d
}

func (d *flakyDisk) do(name string, op func() error) error {
	if d.failIn--; d.failIn == 0 {
		d.failed = name
		return errInjected
	}
	return op()
}

func (d *flakyDisk) file(what string, open func(string) (wal.File, error), name string) (f wal.File, err error) {
	if err := d.do(what, func() error { f, err = open(name); return err }); err != nil {
		return nil, err
	}
	d.open++
	return &flakyFile{File: f, disk: d}, nil
}

func (d *flakyDisk) Create(name string) (wal.File, error) {
	return d.file("create", d.Disk.Create, name)
}
func (d *flakyDisk) Open(name string) (wal.File, error) { return d.file("open", d.Disk.Open, name) }
func (d *flakyDisk) SyncDir() error                     { return d.do("sync directory", d.Disk.SyncDir) }

func (d *flakyDisk) Rename(from, to string) error {
	return d.do("rename", func() error { return d.Disk.Rename(from, to) })
}

func (d *flakyDisk) Remove(name string) error {
	return d.do("remove "+name, func() error { return d.Disk.Remove(name) })
}

func (d *flakyDisk) List() (names []string, err error) {
	err = d.do("list", func() error { names, err = d.Disk.List(); return err })
	return names, err
}

type flakyFile struct {
	wal.File
	disk   *flakyDisk
	closed bool
}

func (f *flakyFile) Sync() error { return f.disk.do("sync", f.File.Sync) }

func (f *flakyFile) Preallocate(size int64) error {
	return f.disk.do("preallocate", func() error { return f.File.Preallocate(size) })
}

func (f *flakyFile) ReadAt(b []byte, offset int64) (n int, err error) {
	err = f.disk.do("read", func() error { n, err = f.File.ReadAt(b, offset); return err })
	return n, err
}

func (f *flakyFile) WriteAt(b []byte, offset int64) (n int, err error) {
	err = f.disk.do("write", func() error { n, err = f.File.WriteAt(b, offset); return err })
	return n, err
}

func (f *flakyFile) Size() (n int64, err error) {
	err = f.disk.do("size", func() error { n, err = f.File.Size(); return err })
	return n, err
}

func (f *flakyFile) Close() error {
	if !f.closed {
		f.closed = true
		f.disk.open--
	}
	return f.File.Close()
}

// A failureStep is one use of a log.
type failureStep struct {
	name string
	run  func() error
}

// everyUse returns steps that call each method of the log, with several segments and snapshots.
func (r *rig) everyUse() []failureStep {
	received := raft.SnapshotMeta{Index: 20, Term: 1}
	add := func(from raft.Index) failureStep {
		return failureStep{"append", func() error { return r.append(raft.Write{Entries: benchEntries(from, 2)}) }}
	}
	save := func(index raft.Index) failureStep {
		return failureStep{"save", func() error { return r.saveSnapshot(index) }}
	}
	return []failureStep{
		add(1), {"sync", r.sync}, add(3), add(5), save(1), save(2), save(4),
		{"compact", func() error { return r.wal.Compact(5) }},
		{"remove", func() error { return r.wal.RemoveOlderSnapshot() }},
		{"receive", func() error { return r.receiveSnapshot(received) }},
		{"install", func() error { return r.append(raft.Write{Snapshot: &received}) }},
		{"sync", r.sync},
		{"read", func() error {
			_, f, err := r.wal.OpenSnapshot()
			if err == nil {
				defer f.Close()
				_, err = io.ReadAll(f)
			}
			return err
		}},
		{"close", func() error { return r.wal.Close() }},
	}
}

// expectUnusable checks that every method of w returns want.
func expectUnusable(t *testing.T, w *wal.WAL, want error) {
	t.Helper()
	_, _, err := w.OpenSnapshot()
	for i, err := range []error{
		err, w.Append(raft.Write{}), w.Append(raft.Write{Hard: new(raft.HardState)}), w.Sync(), w.Compact(0),
		w.UseSnapshot(raft.SnapshotMeta{}), w.RemoveOlderSnapshot(),
	} {
		if !errors.Is(err, want) {
			t.Errorf("call %d returned %v, want %v", i, err, want)
		}
	}
}

// Whichever disk operation fails, its caller gets the error, the log accepts nothing more unless
// only a snapshot was affected, no file stays open, and Open recovers.
func TestEveryDiskFailureIsReported(t *testing.T) {
	for n, failed := 1, true; failed; n++ {
		r, d := newFlakyRig(t)
		d.failIn, failed = n, false
		for _, step := range r.everyUse() {
			err := step.run()
			if failed = d.failed != ""; failed != errors.Is(err, errInjected) || !failed && err != nil {
				t.Fatalf("operation %d (%s) fails: %s returned %v", n, d.failed, step.name, err)
			}
			if !failed {
				continue
			}
			ofSnapshot := step.name == "read" || strings.Contains(err.Error(), " a snapshot:")
			if step.name != "close" && !ofSnapshot {
				expectUnusable(t, r.wal, errInjected)
			}
			isTemp := func(name string) bool { return strings.HasSuffix(name, ".snap.tmp") }
			if names, _ := r.disk.List(); slices.ContainsFunc(names, isTemp) || ofSnapshot && r.wal.Sync() != nil {
				t.Errorf("after %v: files %v, Sync() = %v", err, names, r.wal.Sync())
			}
			break
		}
		r.wal.Close()
		if expectUnusable(t, r.wal, wal.ErrClosed); d.open != 0 || r.wal.Close() != wal.ErrClosed {
			t.Errorf("operation %d (%s) fails: %d files are open after Close", n, d.failed, d.open)
		}
		r.loseUnsynced()
		r.open()
	}
}

// A failed read or write in Open or Inspect is neither ignored nor taken for corruption.
func TestEveryDiskFailureInOpenIsReported(t *testing.T) {
	r, _ := newFlakyRig(t)
	r.must(r.append(raft.Write{Entries: benchEntries(1, 2)}))
	r.must(r.saveSnapshot(1))
	r.must(r.append(raft.Write{Entries: benchEntries(3, 2)}))
	r.must(r.receiveSnapshot(raft.SnapshotMeta{Index: 20, Term: 1}))
	used, temp := r.files(), "snap-00000000000000000030-0000000001.snap.tmp"
	last := slices.Max(segmentNames(used))
	used[last], used[temp] = append(used[last], "garbage"...), []byte("unfinished")
	opens := map[string]func(wal.Disk) (io.Closer, error){
		"Open": func(d wal.Disk) (io.Closer, error) {
			w, _, err := openWAL(d, 512)
			return w, err
		},
		"Inspect": func(d wal.Disk) (io.Closer, error) {
			_, f, err := wal.Inspect(d)
			if f == nil {
				return io.NopCloser(nil), err
			}
			return f, err
		},
	}
	for name, open := range opens {
		for _, files := range []map[string][]byte{used, {temp: nil}} {
			for n, failed := 1, true; failed; n++ {
				d := &flakyDisk{Disk: diskOf(t, files), failIn: n}
				c, err := open(d)
				if failed, d.failIn = d.failed != "", 0; err == nil {
					r.must(c.Close())
				}
				if failed != errors.Is(err, errInjected) || !failed && err != nil || d.open != 0 {
					t.Errorf("operation %d (%s) fails: %s returned %v and left %d files open", n, d.failed, name, err, d.open)
				}
				if _, _, err := openWAL(d.Disk, 512); err != nil {
					t.Errorf("operation %d (%s) of %s fails: the next Open returned %v", n, d.failed, name, err)
				}
				if names, _ := d.Disk.List(); slices.Contains(names, temp) {
					t.Errorf("Open left %s", temp)
				}
			}
		}
	}
}

// A block that fails to load does not replace the one in the reader's buffer.
func TestSnapshotReaderRecoversFromFailedRead(t *testing.T) {
	r, d := newFlakyRig(t)
	const index = 77 // its body has three blocks
	body := snapshotBody(index)
	r.must(r.append(raft.Write{Entries: entries(1, index, 1)}))
	r.must(r.saveSnapshot(index))
	_, f, err := r.wal.OpenSnapshot()
	r.must(err)
	b := make([]byte, 9)
	for _, offset := range []int{0, wal.BlockSize - 4, 0, len(body) - len(b), wal.BlockSize} {
		for range 2 {
			if _, err := f.ReadAt(b, int64(offset)); err != nil || string(b) != body[offset:offset+len(b)] {
				t.Fatalf("at %d: read %q, %v", offset, b, err)
			}
			d.failIn = 1
			if _, err := f.ReadAt(make([]byte, len(body)), 2*wal.BlockSize*int64(1-min(1, offset))); !errors.Is(err, errInjected) {
				t.Fatalf("after a read at %d: got %v, want the disk's error", offset, err)
			}
		}
	}
}
