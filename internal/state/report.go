package state

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// A Note counts the items of one kind that a restore skipped, changed, or kept from the
// current state.
type Note struct {
	What  string // description in the singular, such as "key left out: it is too long"
	Count int
	Names []string // the first few, quoted, if the items have names
}

// maxNoteNames is the maximum number of names in a Note.
const maxNoteNames = 10

// String formats the note as a single line for operators.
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

// A Report collects all differences between the result of a restore and the backup. It
// is keyed by Note.What.
type Report map[string]Note

// Add counts one item. name is "" for an item without a name.
func (r Report) Add(name, what string) {
	n := r[what]
	if n.What, n.Count = what, n.Count+1; name != "" && len(n.Names) < maxNoteNames {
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
