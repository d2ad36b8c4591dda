package datadir

import (
	"os"
	"runtime"
	"testing"
)

func TestWriteSkipsUnchangedFile(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("Windows has no Unix file modes")
	}
	for _, c := range []struct {
		old      string
		mode     os.FileMode
		replaced bool
	}{{"new", 0o600, false}, {"old", 0o600, true}, {"new", 0o644, true}} {
		d := New(t.TempDir(), Options{})
		path := d.Path(Tokens)
		must(t, os.WriteFile(path, []byte(c.old), c.mode))
		must(t, os.Chmod(path, c.mode))
		before, err := os.Stat(path)
		must(t, err)
		must(t, d.Write(Tokens, []byte("new")))
		after, err := os.Stat(path)
		must(t, err)
		got, err := os.ReadFile(path)
		must(t, err)
		if replaced := !os.SameFile(before, after); string(got) != "new" || after.Mode() != 0o600 || replaced != c.replaced {
			t.Errorf("%+v: content %q, mode %v, replaced %t", c, got, after.Mode(), replaced)
		}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
