package bugs

import (
	"embed"
	"fmt"
	"io/fs"
	"slices"
	"strings"
)

// Bug is a slip in the production code, or in the simulator's own, that the
// simulator has to find.
type Bug struct {
	Name    string // of its file
	What    string // the slip, in a sentence
	Rule    string // what the code promises and the slip breaks
	Section string // where that is written: of a paper, or of the book
	Checker string // the simulator's rule that should see it, as a Failure names it
	Scope   string // what search is told to play: raft, swim, kv, catalog, locks, datacenters, access, long, stores, routine, disk, sim or agent; "": everything
	Rare    string // why it is seldom seen, and nobody need catch it in a short look; "" of most
	Story   string // a scenario in which Checker is the first to see it; "" of most
	Edits   []Edit
}

// Edit is a change of one place in one file.
type Edit struct {
	File     string // relative to the module, with slashes
	Old, New string // whole lines; Old occurs once
}

//go:embed *.txt
var files embed.FS

// scopes are the words for Bug.Scope. Those that search does not know as an
// -only are played with everything: faults of the disk show in what is read
// back, and those of the simulator anywhere.
var scopes = []string{"raft", "disk", "swim", "kv", "catalog", "locks", "datacenters", "access", "long", "stores", "routine", "sim", agentScope}

// All returns the bugs, by scope and then by name.
func All() ([]Bug, error) { return In(files) }

// In returns the bugs in a folder, in the same order.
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
	slices.SortStableFunc(all, func(a, b Bug) int { // by name within, as Glob sorts
		return slices.Index(scopes, a.Scope) - slices.Index(scopes, b.Scope)
	})
	return all, nil
}

// Parse reads the text of a bug:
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
// The lines section, checker and scope are optional.
// A line "rare: " with the reason may follow the scope. Then may come a story, a
// scenario in which the checker sees the bug before all others do:
//
//	story:
//		servers 3 expect=3
//		expect leader within 5s
//
// It is for rules that look at what comes of it all in the end: where random
// faults strike, the nearer rules see a slip before them. An "overlook" in a
// story says which those are; a story without one is of a bug that no other rule
// sees there.
//
// An edit is written as in a diff: "-" stands before a line that goes, "+"
// before one that comes, a blank before one that stays.
func Parse(name, text string) (Bug, error) {
	b := Bug{Name: name}
	fields := []struct {
		key string
		to  *string
	}{{"what", &b.What}, {"rule", &b.Rule}, {"section", &b.Section}, {"checker", &b.Checker}, {"scope", &b.Scope}}
	text = strings.ReplaceAll(strings.TrimPrefix(text, "\ufeff"), "\r\n", "\n") // as editors on Windows save it
	lines := strings.Split(strings.TrimRight(text, "\n"), "\n")
	for i, f := range fields {
		value, ok := strings.CutPrefix(lines[0], f.key+": ")
		if !ok && i >= 2 {
			continue
		}
		if !ok || value == "" {
			return b, fmt.Errorf("bugs: %s: %q stands where %q must", name, lines[0], f.key+": ...")
		}
		*f.to, lines = value, lines[1:]
		if len(lines) == 0 {
			return b, fmt.Errorf("bugs: %s: it ends after %q", name, f.key)
		}
	}
	if reason, ok := strings.CutPrefix(lines[0], "rare: "); ok {
		b.Rare, lines = reason, lines[1:]
	}
	b.Story, lines = parseStory(lines)
	if b.Scope != "" && !slices.Contains(scopes, b.Scope) {
		return b, fmt.Errorf("bugs: %s: there is no scope %q", name, b.Scope)
	}
	return b, b.parseEdits(lines)
}

// parseStory takes the story off the lines, if there is one.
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
			return fmt.Errorf("bugs: %s: %q stands before any edit", b.Name, line)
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
			return fmt.Errorf("bugs: %s: %q begins with neither -, + nor a blank", b.Name, line)
		}
	}
	for _, e := range b.Edits {
		if e.Old == "" || e.Old == e.New {
			return fmt.Errorf("bugs: %s: an edit of %s changes nothing", b.Name, e.File)
		}
	}
	if len(b.Edits) == 0 {
		return fmt.Errorf("bugs: %s: it edits nothing", b.Name)
	}
	return nil
}
