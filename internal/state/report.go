package state

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// A Note counts the items of one kind that a restore skipped, changed, or kept
// from the present state.
type Note struct {
	What  string // in the singular: "key left out: it is too long"
	Count int
	Names []string // the first few, quoted, if the items have names
}

// maxNames is how many names a Note lists.
const maxNames = 10

// String returns the note as one line for an operator.
func (n Note) String() string {
	s := n.What
	if n.Count > 0 {
		s = fmt.Sprintf("%d x %s", n.Count, n.What)
	}
	if len(n.Names) > 0 {
		s += ": " + strings.Join(n.Names, ", ")
	}
	if more := n.Count - len(n.Names); more > 0 && len(n.Names) > 0 {
		s += fmt.Sprintf(" and %d more", more)
	}
	return s
}

// A Report collects every way in which the result of a restore differs from the
// backup. Its keys are the What of its notes.
type Report map[string]Note

// Add counts one item. name is "" for an item without a name.
func (r Report) Add(name, what string) {
	n := r[what]
	if n.What, n.Count = what, n.Count+1; name != "" && len(n.Names) < maxNames {
		n.Names = append(n.Names, fmt.Sprintf("%.64q", name))
	}
	r[what] = n
}

// Notes returns the notes, sorted by their text.
func (r Report) Notes() (notes []Note) {
	for _, what := range slices.Sorted(maps.Keys(r)) {
		notes = append(notes, r[what])
	}
	return notes
}
