// Package durable replaces small files atomically: after a crash, a file has either its
// old contents or its new contents, never a mixture.
package durable

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"sync"
)

// File is a file to write.
type File struct {
	Path string
	Data []byte
}

// fileMode lets only the owner read a file, because some contain secrets.
const fileMode = 0o600

// maxConcurrentWrites is how many files are written concurrently.
const maxConcurrentWrites = 16

// Replace atomically replaces a file and makes it durable.
func Replace(path string, b []byte) error { return ReplaceAll(File{path, b}) }

// ReplaceAll atomically replaces each file and makes it durable. The files are renamed
// into place in order, so a crash may leave only the first few replaced. They are
// written concurrently, which takes about as long as writing one.
//
// A file that already has the right contents is only synced. That requires no free
// space, so an agent can restart on a full disk.
func ReplaceAll(files ...File) error {
	unchanged := make([]bool, len(files))
	errs := make([]error, len(files))
	slots := make(chan struct{}, maxConcurrentWrites)
	var wg sync.WaitGroup
	for i, f := range files {
		slots <- struct{}{}
		wg.Go(func() {
			if unchanged[i] = syncIfSame(f); !unchanged[i] {
				errs[i] = writeFile(f.Path+".tmp", f.Data)
			}
			<-slots
		})
	}
	wg.Wait()
	err := errors.Join(errs...)
	dirs := map[string]bool{}
	for i, f := range files {
		if err == nil {
			dirs[filepath.Dir(f.Path)] = true // even if unchanged: an earlier process may have crashed before syncing
			if !unchanged[i] {
				err = os.Rename(f.Path+".tmp", f.Path)
			}
		}
		if err != nil {
			os.Remove(f.Path + ".tmp")
		}
	}
	for dir := range dirs {
		err = errors.Join(err, SyncDir(dir))
	}
	return err
}

// syncIfSame syncs a file if it already has the desired contents and mode, and reports
// whether it did so.
func syncIfSame(want File) bool {
	info, err := os.Lstat(want.Path)
	if err != nil || info.Mode() != fileMode || info.Size() != int64(len(want.Data)) {
		return false
	}
	f, err := os.Open(want.Path)
	if err != nil {
		return false
	}
	defer f.Close()
	b, err := io.ReadAll(f)
	return err == nil && bytes.Equal(b, want.Data) && f.Sync() == nil
}

// writeFile writes a file and syncs its contents, but not its directory entry.
func writeFile(path string, b []byte) error {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, fileMode)
	if err != nil {
		return err
	}
	_, err = f.Write(b)
	return errors.Join(err, f.Sync(), f.Close())
}

// SyncDir makes a directory's entries durable.
func SyncDir(path string) error {
	dir, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}
