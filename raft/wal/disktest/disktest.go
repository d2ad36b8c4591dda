// Package disktest is the conformance suite for wal.Disk, with one subtest for each
// guarantee that the log depends on. It is exported for the project's own real and
// simulated disks; most programs do not need to import it.
//
//	func TestConformance(t *testing.T) {
//		disktest.Test(t, func(t *testing.T) wal.Disk { return disk.New() })
//	}
//
// The suite does not test durability across crashes, which requires a disk that can
// crash on demand. Those tests are in praetor/sim/disk.
package disktest

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"slices"
	"testing"

	"praetor/raft/wal"
)

// Test runs the suite. It calls newDisk to get an empty disk for each subtest.
func Test(t *testing.T, newDisk func(t *testing.T) wal.Disk) {
	for _, c := range []struct {
		guarantee string
		test      func(*suite)
	}{
		{"a created file is empty", testCreate},
		{"creating an existing file fails", testCreateExisting},
		{"a missing file cannot be opened, renamed or removed", testMissingFile},
		{"a name cannot escape the directory", testInvalidNames},
		{"reads return written data", testWriteRead},
		{"a write past the end fills the gap with zeros", testWritePastEnd},
		{"a read past the end returns io.EOF", testReadPastEnd},
		{"preallocation adds zeros and preserves existing data", testPreallocate},
		{"preallocation never makes a file shorter", testPreallocateNeverShrinks},
		{"handles to one file share its data", testSharedHandles},
		{"a renamed file keeps its data and open handles", testRename},
		{"a rename replaces the target", testRenameReplaces},
		{"a removed file can be read while it is open", testRemoveOpenFile},
		{"the list is sorted and complete", testList},
		{"a closed file returns fs.ErrClosed", testClosedFile},
	} {
		t.Run(c.guarantee, func(t *testing.T) { c.test(&suite{T: t, disk: newDisk(t)}) })
	}
}

// suite is a subtest and its disk. Its methods fail the test on error.
type suite struct {
	*testing.T
	disk wal.Disk
}

func (s *suite) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s *suite) checkErr(err, want error) {
	s.Helper()
	if !errors.Is(err, want) {
		s.Errorf("got error %v, want %v", err, want)
	}
}

// create creates a file with the given content and leaves it open.
func (s *suite) create(name, content string) wal.File {
	s.Helper()
	f, err := s.disk.Create(name)
	s.must(err)
	s.Cleanup(func() { f.Close() })
	_, err = f.WriteAt([]byte(content), 0)
	s.must(err)
	return f
}

// checkContent checks the size and content of an open file.
func (s *suite) checkContent(f wal.File, want string) {
	s.Helper()
	size, err := f.Size()
	s.must(err)
	b := make([]byte, size)
	if n, err := f.ReadAt(b, 0); n != len(b) || err != nil && err != io.EOF {
		s.Errorf("read %d of %d bytes: %v", n, len(b), err)
	}
	if string(b) != want {
		s.Errorf("file content = %q, want %q", b, want)
	}
}

// checkFile opens the named file and checks its content.
func (s *suite) checkFile(name, want string) {
	s.Helper()
	f, err := s.disk.Open(name)
	s.must(err)
	defer f.Close()
	s.checkContent(f, want)
}

func testCreate(s *suite) { s.checkContent(s.create("a", ""), "") }

func testCreateExisting(s *suite) {
	s.create("a", "one")
	_, err := s.disk.Create("a")
	s.checkErr(err, fs.ErrExist)
	s.checkFile("a", "one")
}

func testMissingFile(s *suite) {
	_, err := s.disk.Open("a")
	s.checkErr(err, fs.ErrNotExist)
	s.checkErr(s.disk.Rename("a", "b"), fs.ErrNotExist)
	s.checkErr(s.disk.Remove("a"), fs.ErrNotExist)
}

func testInvalidNames(s *suite) {
	for _, name := range []string{"", ".", "..", "../a", "a/b", "/a"} {
		if _, err := s.disk.Create(name); err == nil {
			s.Errorf("Create(%q) succeeded, want error", name)
		}
	}
}

func testWriteRead(s *suite) {
	f := s.create("a", "hello world")
	_, err := f.WriteAt([]byte("W"), 6)
	s.must(err)
	s.checkContent(f, "hello World")
	s.must(f.Sync())
	s.must(s.disk.SyncDir())
	s.checkFile("a", "hello World")
}

func testWritePastEnd(s *suite) {
	f := s.create("a", "x")
	_, err := f.WriteAt([]byte("y"), 3)
	s.must(err)
	s.checkContent(f, "x\x00\x00y")
}

func testReadPastEnd(s *suite) {
	f := s.create("a", "abc")
	b := make([]byte, 4)
	n, err := f.ReadAt(b, 1)
	if n != 2 || !bytes.Equal(b[:n], []byte("bc")) {
		s.Errorf("ReadAt(1) read %q, want bc", b[:n])
	}
	s.checkErr(err, io.EOF)
	n, err = f.ReadAt(b, 10)
	if n != 0 {
		s.Errorf("ReadAt(10) read %q, want nothing", b[:n])
	}
	s.checkErr(err, io.EOF)
}

func testPreallocate(s *suite) {
	f := s.create("a", "ab")
	s.must(f.Preallocate(5))
	s.checkContent(f, "ab\x00\x00\x00")
}

func testPreallocateNeverShrinks(s *suite) {
	f := s.create("a", "abc")
	s.must(f.Preallocate(2))
	s.checkContent(f, "abc")
}

func testSharedHandles(s *suite) {
	f := s.create("a", "abc")
	g, err := s.disk.Open("a")
	s.must(err)
	defer g.Close()
	_, err = g.WriteAt([]byte("B"), 1)
	s.must(err)
	s.checkContent(f, "aBc")
}

func testRename(s *suite) {
	f := s.create("a", "abc")
	s.must(s.disk.Rename("a", "b"))
	_, err := f.WriteAt([]byte("B"), 1)
	s.must(err)
	s.checkFile("b", "aBc")
	_, err = s.disk.Open("a")
	s.checkErr(err, fs.ErrNotExist)
}

func testRenameReplaces(s *suite) {
	s.create("a", "new")
	s.create("b", "old")
	s.must(s.disk.Rename("a", "b"))
	s.checkFile("b", "new")
}

func testRemoveOpenFile(s *suite) {
	f := s.create("a", "abc")
	s.must(s.disk.Remove("a"))
	s.checkContent(f, "abc")
	_, err := s.disk.Open("a")
	s.checkErr(err, fs.ErrNotExist)
}

func testList(s *suite) {
	for _, name := range []string{"c", "a", "b", "d"} {
		s.create(name, "")
	}
	s.must(s.disk.Remove("b"))
	s.must(s.disk.Rename("d", "0"))
	names, err := s.disk.List()
	s.must(err)
	if want := []string{"0", "a", "c"}; !slices.Equal(names, want) {
		s.Errorf("List() = %q, want %q", names, want)
	}
}

func testClosedFile(s *suite) {
	f := s.create("a", "abc")
	s.must(f.Close())
	_, err := f.WriteAt([]byte("x"), 0)
	s.checkErr(err, fs.ErrClosed)
	_, err = f.ReadAt(make([]byte, 1), 0)
	s.checkErr(err, fs.ErrClosed)
	s.checkErr(f.Sync(), fs.ErrClosed)
}
