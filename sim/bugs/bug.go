package bugs

import (
	"embed"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"praetor/sim/internal/former"
)

// A Bug is a deliberate mistake, in the production code or in the simulator itself,
// that the simulator must find.
type Bug struct {
	Name    string // its file name, without the extension
	What    string // one-sentence description
	Rule    string // the guarantee that the bug breaks
	Section string // the section of a paper or of the docs that states the guarantee
	Checker string // name of the invariant that should detect it
	// area to search: raft, swim, kv, catalog, locks, datacenters, access, long,
	// stores, routine, disk, sim, agent, or tests; "" means all
	Scope string
	Rare  string // if set, why a short search may miss the bug
	Story string // if set, a scenario in which Checker is the first to detect the bug
	Edits []Edit
}

// names returns the bug's name and, if the bug was renamed, its released name.
func (b Bug) names() []string { return slices.Compact([]string{b.Name, former.ReleasedFile(b.Name)}) }

// An Edit replaces one range of lines in one file.
type Edit struct {
	File     string // slash-separated path, relative to the module root
	Old, New string // whole lines; Old must occur exactly once
}

//go:embed *.txt
var files embed.FS

// scopes lists the valid values of Bug.Scope. See searchFocus for the scopes that are
// not also values of the search's -only flag.
var scopes = []string{
	"raft", "disk", "swim", "kv", "catalog", "locks", "datacenters", "access",
	"long", "stores", "routine", "sim", agentScope, testsScope,
}

// All returns the built-in bugs, sorted by scope and then by name.
func All() ([]Bug, error) { return In(files) }

// In returns the bugs in a directory, sorted by scope and then by name.
func In(dir fs.FS) ([]Bug, error) {
	names, err := fs.Glob(dir, "*.txt")
	if err != nil {
		return nil, err
	}
	var all []Bug
	for _, n := range names {
		text, err := fs.ReadFile(dir, n)
		if err != nil {
			return nil, err
		}
		b, err := Parse(strings.TrimSuffix(n, ".txt"), string(text))
		if err != nil {
			return nil, err
		}
		all = append(all, b)
	}
	slices.SortStableFunc(all, func(a, b Bug) int { // stable, to keep Glob's order by name
		return slices.Index(scopes, a.Scope) - slices.Index(scopes, b.Scope)
	})
	return all, nil
}

// Parse parses a bug file:
//
//	what: Commits an entry of an older term once a majority has it.
//	rule: only entries of the leader's own term are committed by counting
//	section: raft 5.4.2, figure 8
//	checker: state machine safety (raft 5.4.3)
//	scope: raft
//
//	edit raft/leader.go
//	-	advanced := index > r.log.commit && r.log.matches(index, r.hard.Term)
//	+	advanced := index > r.log.commit
//
// The section, checker, and scope lines are optional. A "rare: " line with a reason may
// follow the scope. After that may come a story, which is a scenario in which the
// checker is the first to detect the bug:
//
//	story:
//		servers 3 expect=3
//		expect leader within 5s
//
// Stories are for invariants that check end-to-end results, because under random faults
// lower-level invariants detect the bug first. A story can disable those lower-level
// invariants with the "overlook" step. A story without that step is one in which no
// other invariant detects the bug.
//
// An edit is written like a diff: "-" marks a removed line, "+" an added line, and a
// space an unchanged line.
func Parse(name, text string) (Bug, error) {
	b := Bug{Name: name}
	fields := []struct {
		key string
		to  *string
	}{{"what", &b.What}, {"rule", &b.Rule}, {"section", &b.Section}, {"checker", &b.Checker}, {"scope", &b.Scope}}
	// tolerate a BOM and CRLF from Windows editors
	text = strings.ReplaceAll(strings.TrimPrefix(text, "\ufeff"), "\r\n", "\n")
	lines := strings.Split(strings.TrimRight(text, "\n"), "\n")
	for i, f := range fields {
		value, ok := strings.CutPrefix(lines[0], f.key+": ")
		// Only the first two fields, what and rule, are required.
		if !ok && i >= 2 {
			continue
		}
		if !ok || value == "" {
			return b, fmt.Errorf("bugs: %s: got %q, want %q", name, lines[0], f.key+": ...")
		}
		*f.to, lines = value, lines[1:]
		if len(lines) == 0 {
			return b, fmt.Errorf("bugs: %s: the file ends after %q", name, f.key)
		}
	}
	b.Checker = former.CurrentName(b.Checker)
	if reason, ok := strings.CutPrefix(lines[0], "rare: "); ok {
		b.Rare, lines = reason, lines[1:]
	}
	b.Story, lines = parseStory(lines)
	if b.Scope != "" && !slices.Contains(scopes, b.Scope) {
		return b, fmt.Errorf("bugs: %s: unknown scope %q", name, b.Scope)
	}
	return b, b.parseEdits(lines)
}

// parseStory parses the story at the start of lines, if there is one, and returns the
// remaining lines.
func parseStory(lines []string) (story string, rest []string) {
	if len(lines) == 0 || lines[0] != "story:" {
		return "", lines
	}
	for lines = lines[1:]; len(lines) > 0; lines = lines[1:] {
		step, ok := strings.CutPrefix(lines[0], "\t")
		if !ok {
			break
		}
		story += step + "\n"
	}
	return story, lines
}

func (b *Bug) parseEdits(lines []string) error {
	for _, line := range lines {
		if file, ok := strings.CutPrefix(line, "edit "); ok {
			b.Edits = append(b.Edits, Edit{File: file})
			continue
		}
		if line == "" {
			continue
		}
		if len(b.Edits) == 0 {
			return fmt.Errorf("bugs: %s: %q appears before any edit", b.Name, line)
		}
		e, rest := &b.Edits[len(b.Edits)-1], line[1:]+"\n"
		switch line[0] {
		case '-':
			e.Old += rest
		case '+':
			e.New += rest
		case ' ':
			e.Old, e.New = e.Old+rest, e.New+rest
		default:
			return fmt.Errorf("bugs: %s: %q must start with -, + or a space", b.Name, line)
		}
	}
	for _, e := range b.Edits {
		if e.Old == "" || e.Old == e.New {
			return fmt.Errorf("bugs: %s: an edit of %s changes nothing", b.Name, e.File)
		}
	}
	if len(b.Edits) == 0 {
		return fmt.Errorf("bugs: %s: the file has no edits", b.Name)
	}
	return nil
}
