package datadir

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"sync"
	"syscall"
)

const (
	tempSuffix = ".tmp" // marks new contents until they are renamed into place

	private fs.FileMode = 0o600 // some files contain secrets
	public  fs.FileMode = 0o644

	maxConcurrentWrites = 16
)

// Content is a file and the data to write to it.
type Content struct {
	File File
	Data []byte
}

func (d *Dir) discards(f File) bool { return d.Path(f) == "" || d.readOnly }

// Write replaces a file and makes it durable. After a crash, the file has either its old
// or its new contents.
func (d *Dir) Write(f File, b []byte) error { return d.WriteAll(Content{f, b}) }

// WriteAll is like Write for several files. They are written concurrently, and then
// renamed into place in order. A crash may leave only some of them replaced, but files in
// one subdirectory are durable before a later file in another one is replaced.
//
// A file that already has the right contents is only synced. That requires no free
// space, so an agent can restart on a full disk.
func (d *Dir) WriteAll(contents ...Content) error {
	if len(contents) == 0 || d.discards(contents[0].File) {
		return nil
	}
	files := make([]File, len(contents))
	changed := make([]bool, len(contents))
	errs := make([]error, len(contents))
	slots := make(chan struct{}, maxConcurrentWrites)
	var wg sync.WaitGroup
	for i, c := range contents {
		files[i] = c.File
		slots <- struct{}{}
		wg.Go(func() {
			changed[i], errs[i] = d.writeTemp(c)
			<-slots
		})
	}
	wg.Wait()
	err := cmp.Or(errs...)
	if err == nil {
		// Sync the directory even for an unchanged file: an earlier process may have
		// crashed before doing so.
		err = d.changeInOrder(files, func(i int, path string) (bool, error) {
			if !changed[i] {
				return true, nil
			}
			return true, d.fs.Rename(path+tempSuffix, path)
		})
	}
	if err != nil {
		for _, f := range files {
			d.fs.Remove(d.Path(f) + tempSuffix)
		}
	}
	return err
}

// writeTemp writes and syncs the temporary file for c, unless the file already has the
// desired contents and mode.
func (d *Dir) writeTemp(c Content) (changed bool, err error) {
	path, mode := d.Path(c.File), private
	if c.File == Peers { // written by a command, which may run as another user than the agent
		mode = public
	}
	if err := d.mkdir(filepath.Dir(path)); err != nil {
		return false, err
	}
	if old, err := d.fs.Mode(path); err == nil && old == mode {
		if b, err := d.fs.ReadFile(path); err == nil && bytes.Equal(b, c.Data) && d.fs.Sync(path) == nil {
			return false, nil
		}
	}
	if err = d.fs.WriteFile(path+tempSuffix, c.Data, mode); err == nil {
		err = d.fs.Sync(path + tempSuffix)
	}
	if pathErr, ok := errors.AsType[*fs.PathError](err); ok { // do not name the temporary file
		err = fmt.Errorf("write %s: %w", path, pathErr.Err)
	}
	return true, err
}

// Remove durably removes the files that exist, with the same ordering as WriteAll.
func (d *Dir) Remove(files ...File) error {
	if len(files) == 0 || d.discards(files[0]) {
		return nil
	}
	return d.changeInOrder(files, func(_ int, path string) (bool, error) {
		if err := d.fs.Remove(path); !errors.Is(err, fs.ErrNotExist) {
			return true, err
		}
		return false, nil
	})
}

// Rename durably renames a file within its subdirectory.
func (d *Dir) Rename(from, to File) error {
	if d.discards(from) {
		return nil
	}
	if err := d.fs.Rename(d.Path(from), d.Path(to)); err != nil {
		return err
	}
	return d.syncDir(filepath.Dir(d.Path(to)))
}

// changeInOrder calls change for each file, until it fails. It syncs a directory that
// needs it before moving on to another one, and at the end.
func (d *Dir) changeInOrder(files []File, change func(i int, path string) (needsSync bool, err error)) error {
	dirty := false
	for i, f := range files {
		needsSync, err := change(i, d.Path(f))
		if err != nil {
			return err
		}
		dirty = dirty || needsSync
		dir := filepath.Dir(d.Path(f))
		if dirty && (i+1 == len(files) || filepath.Dir(d.Path(files[i+1])) != dir) {
			if err := cmp.Or(d.syncDir(dir), d.syncCreation(dir)); err != nil {
				return err
			}
			dirty = false
		}
	}
	return nil
}

// createRoot durably creates the data directory and its missing parents.
func (d *Dir) createRoot(path string) error {
	parent := filepath.Dir(path)
	if mode, err := d.fs.Mode(path); err == nil && !mode.IsDir() {
		return &fs.PathError{Op: "mkdir", Path: path, Err: syscall.ENOTDIR}
	} else if err == nil || parent == path {
		_ = d.syncDir(parent) // in case its creator did not; the agent may have no access to the parent
		return err
	}
	if err := d.createRoot(parent); err != nil {
		return err
	}
	if err := d.fs.Mkdir(path); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return syncParent(d.fs, path)
}

// SyncParent makes the creation or renaming of a file outside a data directory durable.
func SyncParent(path string) error { return syncParent(system{}, path) }

// syncParent syncs the directory that contains path. It skips a directory that this user
// may write but not read, because such a directory cannot be opened.
func syncParent(fsys FS, path string) error {
	if err := fsys.Sync(filepath.Dir(path)); !errors.Is(err, fs.ErrPermission) {
		return ignoreUnsupported(err)
	}
	return nil
}

// mkdir creates a subdirectory if necessary. It is not durable until syncCreation.
func (d *Dir) mkdir(path string) error {
	if path == d.Path(Root) {
		return nil
	}
	err := d.fs.Mkdir(path)
	if err == nil {
		d.durableDirs.Delete(path)
	} else if errors.Is(err, fs.ErrExist) {
		return nil
	}
	return err
}

// syncCreation makes a subdirectory's own entry durable. Each process does so once even
// for an existing directory, because its creator may have crashed before syncing.
func (d *Dir) syncCreation(path string) error {
	if _, done := d.durableDirs.Load(path); done || path == d.Path(Root) {
		return nil
	}
	if err := d.syncDir(d.path); err != nil {
		return err
	}
	d.durableDirs.Store(path, true)
	return nil
}

func (d *Dir) syncDir(path string) error { return ignoreUnsupported(d.fs.Sync(path)) }

// ignoreUnsupported drops the error of a file system that cannot sync a directory, such
// as some network and virtual machine shares. Nothing more can be done on those.
func ignoreUnsupported(err error) error {
	if errors.Is(err, syscall.EINVAL) || errors.Is(err, errors.ErrUnsupported) {
		return nil
	}
	return err
}
