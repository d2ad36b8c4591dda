// Package snapshottest lets the tests of a store restart it from a snapshot.
package snapshottest

import (
	"bytes"
	"io"
	"testing"
)

// Reload saves s and returns the state that load reads from that snapshot. It fails the
// test if load reads past the end, where a server's snapshot has the next store.
func Reload[S interface{ Save(io.Writer) error }](t testing.TB, s S, load func(io.Reader) (S, error)) S {
	t.Helper()
	var b bytes.Buffer
	if err := s.Save(&b); err != nil {
		t.Fatal(err)
	}
	b.WriteString("next")
	loaded, err := load(&b)
	if err != nil {
		t.Fatal(err)
	}
	if b.String() != "next" {
		t.Fatal("Load read beyond its snapshot")
	}
	return loaded
}
