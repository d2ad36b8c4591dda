package script

import (
	"os"
	"strings"
	"testing"
)

// Golden compares a text with what a golden file holds, or refreshes the file.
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

// firstDifference shows the first line in which two texts differ.
func firstDifference(got, want string) string {
	g, w := strings.Split(got, "\n"), strings.Split(want, "\n")
	for i := range min(len(g), len(w)) {
		if g[i] != w[i] {
			return "first difference:\ngot:  " + g[i] + "\nwant: " + w[i]
		}
	}
	return "one is the beginning of the other"
}
