package script

import (
	"os"
	"strings"
	"testing"
)

// Golden compares got with the contents of a golden file, or updates the file if
// -rewrite is set.
func Golden(t *testing.T, file, got string) {
	t.Helper()
	if Rewriting() {
		if err := os.WriteFile(file, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	want, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if got != string(want) {
		t.Errorf("%s is out of date (refresh it with -rewrite); %s", file, firstDifference(got, string(want)))
	}
}

// firstDifference describes the first line at which got and want differ.
func firstDifference(got, want string) string {
	g, w := strings.Split(got, "\n"), strings.Split(want, "\n")
	for i := range min(len(g), len(w)) {
		if g[i] != w[i] {
			return "first difference:\ngot:  " + g[i] + "\nwant: " + w[i]
		}
	}
	return "one is a prefix of the other"
}
