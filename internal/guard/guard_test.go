package guard

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"praetor/internal/dev/script"
)

// A guard whose message was reworded would no longer be recognized.
func TestEveryPhraseIsInTheSource(t *testing.T) {
	var source strings.Builder
	for _, dir := range []string{"../../internal", "../../raft", "../../swim"} {
		err := filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") ||
				strings.Contains(filepath.ToSlash(path), "/guard/") {
				return err
			}
			text, err := os.ReadFile(path)
			source.Write(text)
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, g := range All {
		for _, phrase := range g.Phrases {
			if found, _ := Of("error: " + phrase + "..."); !strings.Contains(source.String(), phrase) || found.Name != g.Name {
				t.Errorf("%s: %q is in no message, or is taken for the guard %q", g.Name, phrase, found.Name)
			}
		}
	}
}

const manualIntro = `# Guards

A *guard* is a check that protects a cluster from an operator's mistake. Only the Raft log and the
cluster's own voters can stop a cluster. Gossip and local files are hints: they can stop the agent
that holds them, or keep a newcomer out, but never a healthy quorum.

A guard's message names the member or file that triggered it, and the way out, which needs no
leader. Look for it in the agent's log or, if the agent is running, in ` + "`praetor status`" + `. Stop an
agent before you remove one of its files.

This page is generated from [a list](../../internal/guard/list.go) by
` + "`go test ./internal/guard -rewrite`" + `.

| guard | its message contains | prevents | stops | way out |
|---|---|---|---|---|
`

func TestManualIsCurrent(t *testing.T) {
	const file = "../../docs/manual/guards.md"
	page := []byte(manualIntro)
	for _, g := range All {
		var phrases []string
		for _, phrase := range g.Phrases {
			phrases = append(phrases, "`"+strings.Trim(phrase, " :")+"`")
		}
		page = fmt.Appendf(page, "| %s | %s | %s | %s | %s |\n", g.Name, strings.Join(phrases, ", "), g.Prevents, g.Stops, g.Remedy)
	}
	if script.Rewriting() {
		if err := os.WriteFile(file, page, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(file); err != nil || string(got) != string(page) {
		t.Errorf("%s is out of date (%v); run with -rewrite", file, err)
	}
}
