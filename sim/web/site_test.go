package web

import (
	"maps"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/fstest"
)

func TestSiteServesOnlyLinkedFiles(t *testing.T) {
	s := site{}
	err := s.addSources(fstest.MapFS{
		"sim/web/page/index.html": {},
		"docs/README.md":          {Data: []byte("[one](01.md#top) [folder](../raft) [outside](../../x)")},
		"docs/01.md":              {Data: []byte("[back](README.md) [code](../raft/log.go)")},
		"raft/log.go":             {},
		"notes.txt":               {},
	})
	want := []string{"docs/01.md", "docs/README.md", "index.html", "raft/log.go.txt"}
	if got := slices.Sorted(maps.Keys(s)); err != nil || !slices.Equal(got, want) {
		t.Errorf("the site has %v (%v), want %v", got, err, want)
	}
	for path, want := range map[string]int{"/": 200, "/docs/01.md": 200, "/notes.txt": 404} {
		w := httptest.NewRecorder()
		if s.ServeHTTP(w, httptest.NewRequest("GET", path, nil)); w.Code != want {
			t.Errorf("GET %s: %d, want %d", path, w.Code, want)
		}
	}
}

func TestExportOverwritesOnlyExistingSite(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "new")
	for range 2 {
		if err := checkOutputDir(dir); err != nil {
			t.Fatal(err)
		}
		if err := (site{programFile: nil, "docs/01.md": nil}).write(dir); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Remove(filepath.Join(dir, programFile)); err != nil {
		t.Fatal(err)
	}
	if checkOutputDir(dir) == nil {
		t.Error("checkOutputDir accepted a directory with unrelated files")
	}
}
