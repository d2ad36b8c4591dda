package datadir

import (
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"praetor/raft/wal"
)

func TestTableDecidesAboutUnusableFiles(t *testing.T) {
	var log strings.Builder
	d := New(t.TempDir(), Options{Log: slog.New(slog.NewTextHandler(&log, nil))})
	malformed := func([]byte) error { return errors.New("malformed") }
	if loaded, err := d.Load(Cluster, malformed); loaded || err != nil {
		t.Errorf("missing file: Load() = %t, %v", loaded, err)
	}
	must(t, d.WriteAll(Content{File: MembersLAN}, Content{File: Cluster}, Content{File: Diverged}))
	for range 2 {
		if loaded, err := d.Load(MembersLAN, malformed); loaded || err != nil {
			t.Errorf("hint: Load() = %t, %v", loaded, err)
		}
	}
	if n := strings.Count(log.String(), "\n"); n != 1 || !strings.Contains(log.String(), "gossip.json") {
		t.Errorf("want one warning that names the hint, got:\n%s", &log)
	}
	must(t, os.Mkdir(d.Path(Tokens), 0o700)) // cannot be read
	for f, removable := range map[File]bool{Cluster: true, Diverged: false, Tokens: false} {
		_, err := d.Load(f, malformed)
		if err == nil || strings.Contains(err.Error(), "run 'rm "+d.Path(f)+"'") != removable {
			t.Errorf("Load(%v) = %v, want an error; advice to remove it: %t", f, err, removable)
		}
	}
}

func TestNilAndReadOnlyDirectoriesStoreNothing(t *testing.T) {
	path := t.TempDir()
	must(t, New(path, Options{}).Write(NodeID, []byte("old")))
	for _, d := range []*Dir{nil, New(path, Options{ReadOnly: true})} {
		must(t, errors.Join(d.Write(KeyringLAN, nil), d.Remove(NodeID), d.Rename(NodeID, Cluster)))
		if _, err := d.Read(KeyringLAN); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("Read() after a discarded write = %v", err)
		}
	}
	if names, _ := (system{}).List(path); len(names) != 1 || names[0] != "node-id" {
		t.Errorf("the directory contains %q, want only node-id", names)
	}
}

// noDirSync is a file system on which syncing a directory fails with err.
type noDirSync struct {
	system
	err error
}

func (f noDirSync) Sync(path string) error {
	if mode, _ := f.Mode(path); mode.IsDir() {
		return &fs.PathError{Op: "sync", Path: path, Err: f.err}
	}
	return f.system.Sync(path)
}

func (f noDirSync) OpenLog(path string, _ bool) (wal.Disk, wal.Options, error) {
	d, err := wal.OSDisk(path)
	return noLogDirSync{d, f.err}, wal.Options{SegmentSize: 4096}, err
}

type noLogDirSync struct {
	*wal.Directory
	err error
}

func (d noLogDirSync) SyncDir() error { return d.err }

func TestOnlyUnsupportedDirectorySyncsAreIgnored(t *testing.T) {
	for cause, works := range map[error]bool{syscall.EINVAL: true, syscall.ENOTSUP: true, syscall.EIO: false} {
		d := New(filepath.Join(t.TempDir(), "new", "data"), Options{FS: noDirSync{err: cause}})
		createErr, writeErr := d.Create(), d.Write(KeyringLAN, nil)
		w, _, logErr := d.OpenLog()
		for _, err := range []error{createErr, writeErr, logErr} {
			if (err == nil) != works {
				t.Errorf("if a sync fails with %v: got %v", cause, err)
			}
		}
		if logErr == nil {
			w.Close()
		}
		d.Close()
	}
}
