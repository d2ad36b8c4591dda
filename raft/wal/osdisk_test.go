package wal_test

import (
	"errors"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"praetor/raft/wal"
	"praetor/raft/wal/disktest"
)

func osDisk(t testing.TB) *wal.Directory {
	t.Helper()
	d, err := wal.OSDisk(filepath.Join(t.TempDir(), "raft"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { d.Close() })
	return d
}

func TestOSDiskConforms(t *testing.T) {
	disktest.Test(t, func(t *testing.T) wal.Disk { return osDisk(t) })
}

func TestWriteErrorsNameTheRenamedFile(t *testing.T) {
	d := osDisk(t)
	f, err := d.Create("a.wal.tmp")
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(d.Rename("a.wal.tmp", "a.wal"), f.Close()); err != nil {
		t.Fatal(err)
	}
	_, err = f.WriteAt([]byte("x"), 0)
	for _, err := range []error{err, f.Sync()} {
		if err == nil || !strings.Contains(err.Error(), "a.wal:") {
			t.Errorf("got %v, want an error that names a.wal", err)
		}
	}
}

func TestDirectoryCannotBeOpenedTwice(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("directory locking is implemented only on Linux")
	}
	path := t.TempDir()
	d, err := wal.OSDisk(path)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := wal.OSDisk(path); err == nil {
		t.Error("second OSDisk succeeded, want error")
	}
	d.Close()
	if d, err = wal.OSDisk(path); err != nil {
		t.Error(err)
	} else {
		d.Close()
	}
}
