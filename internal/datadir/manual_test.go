package datadir

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"praetor/internal/dev/script"
)

// The table in the manual is generated. The text around it is written by hand.
func TestManualIsCurrent(t *testing.T) {
	const file = "../../docs/manual/data-directory.md"
	const header = "| file | written by | contents | format | safe to delete | without it |\n|---|---|---|---|---|---|\n"
	page, err := os.ReadFile(file)
	must(t, err)
	before, rest, _ := strings.Cut(string(page), header)
	_, after, _ := strings.Cut(rest, "\n\n")
	want := before + header
	for _, k := range kinds {
		safe := [...]string{Safe: "yes", Costly: "with care", Unsafe: "no"}[k.Deletion]
		want += fmt.Sprintf("| `%s` | %s | %s | %s | %s | %s |\n", k.Name, k.Writer, k.Holds, k.Format, safe, k.Without)
	}
	if want += "\n" + after; script.Rewriting() {
		must(t, os.WriteFile(file, []byte(want), 0o644))
	} else if string(page) != want {
		t.Errorf("%s is out of date; run with -rewrite", file)
	}
}
