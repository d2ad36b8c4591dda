package datadir

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"

	"praetor/internal/lib/shell"
	"praetor/raft"
	"praetor/raft/wal"
)

// Options are the settings of a Dir. The zero value is usable.
type Options struct {
	FS       FS           // nil selects the operating system
	Log      *slog.Logger // receives warnings about unusable files
	ReadOnly bool         // discard all changes
}

// Dir is a data directory. Its files may be used concurrently, but each file by only one
// writer at a time.
type Dir struct {
	path     string
	fs       FS
	log      *slog.Logger
	readOnly bool

	lock    io.Closer // nil unless the directory is locked
	logDisk wal.Disk  // nil unless the log is open

	durableDirs sync.Map // paths of the subdirectories whose creation has been synced
	warned      sync.Map // unusable files that have been logged
}

// New returns the data directory at path, without accessing it.
func New(path string, o Options) *Dir {
	log := cmp.Or(o.Log, slog.New(slog.DiscardHandler))
	return &Dir{path: path, fs: cmp.Or[FS](o.FS, system{}), log: log, readOnly: o.ReadOnly}
}

// Create creates the directory if necessary, and locks it until Close.
func (d *Dir) Create() error {
	if err := d.createRoot(filepath.Clean(d.path)); err != nil {
		return fmt.Errorf("data directory: %w", err)
	}
	return d.acquire(os.O_CREATE | os.O_RDWR)
}

// Lock locks an existing directory until Close, without writing to it. A copy that lacks
// the lock file is left unlocked.
func (d *Dir) Lock() error {
	if err := d.acquire(os.O_RDONLY); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

func (d *Dir) acquire(flag int) error {
	lock, err := d.fs.Lock(d.Path(lockFile), flag)
	if errors.Is(err, errLocked) {
		return fmt.Errorf("data directory %s is in use by another process: "+
			"stop that agent, or choose another directory with -data-dir", d.path)
	} else if err != nil {
		return fmt.Errorf("data directory: %w", err)
	}
	d.lock = lock
	return nil
}

// CheckAccess returns an error if the directory exists and this process cannot read it.
func (d *Dir) CheckAccess() error {
	if mode, err := d.fs.Mode(d.path); err == nil && !mode.IsDir() {
		return &fs.PathError{Op: "mkdir", Path: d.path, Err: syscall.ENOTDIR}
	}
	if _, err := d.Read(lockFile); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// Close releases the directory. Close the log first.
func (d *Dir) Close() {
	if d == nil {
		return
	}
	d.CloseLog()
	if d.lock != nil {
		d.lock.Close()
	}
}

// Path returns a file's path, for use in messages. It is "" if the file is not stored.
func (d *Dir) Path(f File) string {
	if d == nil || f == (File{}) {
		return ""
	}
	return filepath.Join(d.path, f.name)
}

// Mode returns a file's type and permissions.
func (d *Dir) Mode(f File) (fs.FileMode, error) {
	if d.Path(f) == "" {
		return 0, fs.ErrNotExist
	}
	return d.fs.Mode(d.Path(f))
}

// Has reports whether a file exists, or may exist but cannot be accessed.
func (d *Dir) Has(f File) bool {
	_, err := d.Mode(f)
	return !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, syscall.ENOTDIR)
}

// Read returns a file's contents. Use Load for a file that can be malformed.
func (d *Dir) Read(f File) ([]byte, error) {
	if d.Path(f) == "" {
		return nil, fs.ErrNotExist
	}
	return d.fs.ReadFile(d.Path(f))
}

// Load passes a file's contents to parse, and reports whether the file exists and is
// usable. If it cannot be read or parsed, the table decides. A file that is safe to
// delete is ignored with a warning. For any other file, Load returns an error that tells
// the operator what to do.
func (d *Dir) Load(f File, parse func([]byte) error) (loaded bool, err error) {
	b, readErr := d.Read(f)
	if err = readErr; err == nil {
		err = parse(b)
	}
	switch {
	case err == nil || errors.Is(readErr, fs.ErrNotExist):
		return err == nil, nil
	case f.kind.Deletion == Safe:
		if _, repeated := d.warned.LoadOrStore(f, true); !repeated {
			d.log.Warn("agent: ignoring an unusable file; "+f.kind.Without, "file", d.Path(f), "error", err)
		}
		return false, nil
	case readErr != nil || f.kind.Deletion == Unsafe: // a file that cannot be read may be intact
		return false, fmt.Errorf("data directory: %s is unusable: %w", d.Path(f), err)
	}
	return false, fmt.Errorf("data directory: %s is unusable: %w; run 'rm %s', after which %s",
		d.Path(f), err, shell.Quote(d.Path(f)), f.kind.Without)
}

// List returns the existing files of a set such as [Services].
func (d *Dir) List(set File) (files []File, err error) {
	if d == nil {
		return nil, nil
	}
	names, err := d.fs.List(filepath.Dir(d.Path(set)))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, name := range names {
		if !strings.HasSuffix(name, tempSuffix) { // left by a crash
			files = append(files, set.Named(name))
		}
	}
	return files, err
}

// HasLog reports whether a server has written a Raft log here.
func (d *Dir) HasLog() bool {
	if d == nil {
		return false
	}
	names, _ := d.fs.List(d.Path(Raft))
	return slices.ContainsFunc(names, func(name string) bool { return strings.HasSuffix(name, ".wal") })
}

// OpenLog opens the Raft log, or creates an empty one.
func (d *Dir) OpenLog() (w *wal.WAL, stored raft.Stored, err error) {
	var options wal.Options
	if err = cmp.Or(d.mkdir(d.Path(Raft)), d.syncCreation(d.Path(Raft))); err == nil {
		d.logDisk, options, err = d.fs.OpenLog(d.Path(Raft), false)
	}
	if err == nil {
		w, stored, err = wal.Open(d.LogDisk(), options)
	}
	if err != nil {
		return nil, stored, fmt.Errorf("open the log in %s: %w", d.Path(Raft), err)
	}
	return w, stored, nil
}

// InspectLog reads an existing Raft log without changing it; see [wal.Inspect].
func (d *Dir) InspectLog() (stored raft.Stored, snapshot *wal.SnapshotReader, err error) {
	if d.logDisk, _, err = d.fs.OpenLog(d.Path(Raft), true); err == nil {
		stored, snapshot, err = wal.Inspect(d.logDisk)
	}
	if err != nil {
		return stored, nil, fmt.Errorf("read the log in %s: %w", d.Path(Raft), err)
	}
	return stored, snapshot, nil
}

// CloseLog releases the directory that OpenLog or InspectLog has opened.
func (d *Dir) CloseLog() {
	if c, ok := d.logDisk.(io.Closer); ok {
		c.Close()
	}
	d.logDisk = nil
}

// LogDisk returns the directory of the log that OpenLog or InspectLog has opened.
func (d *Dir) LogDisk() wal.Disk { return logDisk{d.logDisk} }

// logDisk adapts a wal.Disk to file systems that cannot sync a directory.
type logDisk struct{ wal.Disk }

func (d logDisk) SyncDir() error { return ignoreUnsupported(d.Disk.SyncDir()) }
