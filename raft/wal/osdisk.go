package wal

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// A Directory is a [Disk] backed by an operating system directory.
type Directory struct {
	root *os.Root // confines file names to the directory
	dir  *os.File // used for syncing and locking
	mode int      // os.O_RDWR or os.O_RDONLY
}

var _ Disk = (*Directory)(nil)

// OSDisk opens a directory as a [Disk], creating it if necessary. The directory is
// locked until Close, so no process, including this one, can open it again.
func OSDisk(path string) (*Directory, error) {
	if err := makeDir(path); err != nil {
		return nil, err
	}
	root, err := os.OpenRoot(path)
	if err != nil {
		return nil, err
	}
	dir, err := os.Open(path)
	if err != nil {
		root.Close()
		return nil, err
	}
	if err := lock(dir); err != nil {
		root.Close()
		dir.Close()
		return nil, fmt.Errorf("another process may be using the directory: %w", err)
	}
	return &Directory{root: root, dir: dir, mode: os.O_RDWR}, nil
}

// ReadOnly switches d to read-only mode, in which [Directory.Open] opens files only for
// reading. That is enough for [Inspect].
func (d *Directory) ReadOnly() { d.mode = os.O_RDONLY }

// makeDir durably creates the directory if it does not exist.
func makeDir(path string) error {
	if _, err := os.Stat(path); err == nil {
		return nil
	}
	if err := os.MkdirAll(path, 0o700); err != nil {
		return err
	}
	parent, err := os.Open(filepath.Dir(filepath.Clean(path)))
	if err != nil {
		return err
	}
	defer parent.Close()
	return parent.Sync()
}

// Close releases the directory. Open files stay open.
func (d *Directory) Close() error {
	d.root.Close()
	return d.dir.Close()
}

// Create creates an empty file and opens it.
func (d *Directory) Create(name string) (File, error) {
	return d.open(name, os.O_RDWR|os.O_CREATE|os.O_EXCL)
}

// Open opens an existing file for reading and writing.
func (d *Directory) Open(name string) (File, error) { return d.open(name, d.mode) }

func (d *Directory) open(name string, flag int) (File, error) {
	if filepath.Base(name) != name {
		return nil, &fs.PathError{Op: "open", Path: name, Err: fs.ErrInvalid}
	}
	f, err := d.root.OpenFile(name, flag, 0o600)
	if err != nil {
		return nil, err
	}
	return osFile{f}, nil
}

// Rename atomically renames a file.
func (d *Directory) Rename(from, to string) error { return d.root.Rename(from, to) }

// Remove deletes a file.
func (d *Directory) Remove(name string) error { return d.root.Remove(name) }

// List returns the names of all files, sorted.
func (d *Directory) List() ([]string, error) {
	entries, err := fs.ReadDir(d.root.FS(), ".") // sorted by name
	if err != nil {
		return nil, err
	}
	var names []string
	for _, e := range entries {
		if e.Type().IsRegular() {
			names = append(names, e.Name())
		}
	}
	return names, nil
}

// SyncDir makes all creations, renames and removals so far durable.
func (d *Directory) SyncDir() error { return d.dir.Sync() }

// osFile is a file in a Directory.
type osFile struct{ *os.File }

// withFinalName removes the temporary suffix from the file name in err. An os.File reports
// the name under which it was opened, but the log renames a new file and keeps writing it.
func withFinalName(err error) error {
	if e, ok := errors.AsType[*fs.PathError](err); ok {
		e.Path = strings.TrimSuffix(e.Path, tempSuffix)
	}
	return err
}

// WriteAt writes b at the offset.
func (f osFile) WriteAt(b []byte, offset int64) (int, error) {
	n, err := f.File.WriteAt(b, offset)
	return n, withFinalName(err)
}

// Size returns the file's size in bytes.
func (f osFile) Size() (int64, error) {
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}

// Preallocate makes the file at least size bytes long.
func (f osFile) Preallocate(size int64) error {
	current, err := f.Size()
	if err != nil || current >= size {
		return err
	}
	return withFinalName(allocate(f.File, current, size-current))
}

// Sync makes the file's bytes and its size durable.
func (f osFile) Sync() error { return withFinalName(datasync(f.File)) }

// writeZeros extends the file by n zero bytes at the offset.
func writeZeros(f *os.File, offset, n int64) error {
	for n > 0 {
		b := zeros[:min(n, int64(len(zeros)))]
		if _, err := f.WriteAt(b, offset); err != nil {
			return err
		}
		offset += int64(len(b))
		n -= int64(len(b))
	}
	return nil
}
