// Package former keeps scenario files and commands from earlier releases working after
// the simulator's text is reworded. Scenarios name invariants in "overlook" steps and quote
// trace lines in "says" conditions, so both are part of the file format. Commands and links
// name built-in scenarios and planted bugs.
//
// When you reword a released invariant name or a line that a host logs, add an entry to
// invariants.txt or lines.txt. When you rename a released scenario or bug, add one to files.txt.
package former

import (
	"cmp"
	_ "embed"
	"regexp"
	"slices"
	"strings"
	"sync"
)

var (
	//go:embed invariants.txt
	invariantTable string
	//go:embed lines.txt
	lineTable string
	//go:embed files.txt
	fileTable string
)

// An entry pairs a current text with its released wording.
type entry struct{ current, released string }

// parse returns the entries of a table, in which an indented line is the released
// wording of the line above it.
func parse(table string) (entries []entry) {
	var previous string
	for line := range strings.Lines(table) {
		line = strings.TrimRight(line, "\r\n")
		if released, ok := strings.CutPrefix(line, "\t"); ok {
			entries = append(entries, entry{previous, released})
		}
		previous = line
	}
	return entries
}

var invariants = sync.OnceValue(func() []entry { return parse(invariantTable) })

// CurrentName returns the current name of a renamed invariant. It returns any other
// name unchanged.
func CurrentName(name string) string {
	for _, e := range invariants() {
		if e.released == name {
			return e.current
		}
	}
	return name
}

var files = sync.OnceValue(func() []entry { return parse(fileTable) })

// RenamedFiles maps the released names of renamed scenarios and planted bugs to their
// current names. A name has no directory and no extension.
func RenamedFiles() map[string]string {
	renamed := map[string]string{}
	for _, e := range files() {
		renamed[e.released] = e.current
	}
	return renamed
}

// CurrentFile returns the current name of a renamed scenario or planted bug. It returns
// any other name unchanged.
func CurrentFile(name string) string { return cmp.Or(RenamedFiles()[name], name) }

// ReleasedFile is the inverse of [CurrentFile].
func ReleasedFile(name string) string {
	for _, e := range files() {
		if e.current == name {
			return e.released
		}
	}
	return name
}

// A rewording holds the two formats of a trace line, each split at its verbs.
type rewording struct{ current, released []string }

// rewordings returns the entries of lines.txt. Those with the most literal text come
// first, so that the most specific format matches.
var rewordings = sync.OnceValue(func() (list []rewording) {
	verb := regexp.MustCompile(`%[-+#.\d\[\]]*[a-z]`)
	for _, e := range parse(lineTable) {
		list = append(list, rewording{verb.Split(e.current, -1), verb.Split(e.released, -1)})
	}
	size := func(r rewording) int { return len(strings.Join(r.current, "")) }
	slices.SortStableFunc(list, func(a, b rewording) int { return cmp.Compare(size(b), size(a)) })
	return list
})

// Line returns a trace line in its released wording. It works on formatted text because
// the cores format their lines before the simulator sees them. Lines nest, as in
// "stops: left the cluster", so Line also converts arguments and the text after a colon.
func Line(text string) string {
	for _, r := range rewordings() {
		if args, ok := match(r.current, text); ok {
			line := r.released[0]
			for i, arg := range args {
				line += Line(arg) + r.released[i+1]
			}
			return line
		}
	}
	if prefix, rest, ok := strings.Cut(text, ": "); ok {
		return prefix + ": " + Line(rest)
	}
	return text
}

// match reports whether text consists of the given literals with arguments between
// them, and returns the arguments.
func match(literals []string, text string) (args []string, ok bool) {
	last := len(literals) - 1
	if last == 0 {
		return nil, text == literals[0]
	}
	if text, ok = strings.CutPrefix(text, literals[0]); !ok {
		return nil, false
	}
	if text, ok = strings.CutSuffix(text, literals[last]); !ok {
		return nil, false
	}
	for _, literal := range literals[1:last] {
		var arg string
		if arg, text, ok = strings.Cut(text, literal); !ok {
			return nil, false
		}
		args = append(args, arg)
	}
	return append(args, text), true
}
