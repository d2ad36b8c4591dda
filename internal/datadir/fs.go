package datadir

import (
	"errors"
	"io"
	"io/fs"
	"os"

	"praetor/raft/wal"
)

// FS is the file system that holds a data directory. Errors are those of package os, and
// no change is durable until it is synced. Methods may be called concurrently.
type FS interface {
	// Mode returns a file's type and permissions. It follows symbolic links.
	Mode(path string) (fs.FileMode, error)
	ReadFile(path string) ([]byte, error)
	// List returns the names in a directory, sorted.
	List(path string) ([]string, error)

	// WriteFile creates or truncates a file, and writes b to it.
	WriteFile(path string, b []byte, mode fs.FileMode) error
	Mkdir(path string) error
	Rename(from, to string) error
	Remove(path string) error
	// Sync makes a file's contents, or a directory's entries, durable.
	Sync(path string) error

	// Lock opens a file with the flags of os.OpenFile, and locks it until it is closed.
	Lock(path string, flag int) (io.Closer, error)
	// OpenLog opens an existing directory as the storage of a Raft log. The caller closes
	// the disk if it is an io.Closer.
	OpenLog(path string, readOnly bool) (wal.Disk, wal.Options, error)
}

// errLocked indicates that another process holds the lock on a file.
var errLocked = errors.New("locked by another process")

// system is the operating system's FS.
type system struct{}

func (system) ReadFile(path string) ([]byte, error)          { return os.ReadFile(path) }
func (system) Mkdir(path string) error                       { return os.Mkdir(path, 0o700) }
func (system) Rename(from, to string) error                  { return os.Rename(from, to) }
func (system) Remove(path string) error                      { return os.Remove(path) }
func (system) Lock(path string, flag int) (io.Closer, error) { return openLocked(path, flag) }

func (system) Mode(path string) (fs.FileMode, error) {
	info, err := os.Stat(path)
	if err != nil {
		return 0, err
	}
	return info.Mode(), nil
}

func (system) List(path string) (names []string, err error) {
	entries, err := os.ReadDir(path)
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names, err
}

func (system) WriteFile(path string, b []byte, mode fs.FileMode) error {
	if err := os.WriteFile(path, b, mode); err != nil || mode == private {
		return err
	}
	return os.Chmod(path, mode) // overrides the umask
}

func (system) Sync(path string) error {
	f, err := os.OpenFile(path, os.O_WRONLY, 0) // some systems sync only writable files
	if err != nil {
		f, err = os.Open(path) // a directory
	}
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

func (system) OpenLog(path string, readOnly bool) (wal.Disk, wal.Options, error) {
	d, err := wal.OSDisk(path)
	if err != nil {
		return nil, wal.Options{}, err
	}
	if readOnly {
		d.ReadOnly()
	}
	return d, wal.Options{}, nil
}
