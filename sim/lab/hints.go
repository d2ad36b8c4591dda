package lab

import (
	"fmt"
	"io"
	"strings"

	"praetor/internal/lib/spelling"
)

// A hint helps with one function. In NAME.hints.txt, it is a line "== FUNCTION", the
// nudge, a line "--", and the recipe.
type hint struct {
	function string
	nudge    string // a way to think about the problem
	recipe   string // the steps of a solution
}

// hints returns the lab's hints, in the order of its functions.
func (l lab) hints() []hint {
	var all []hint
	for _, section := range strings.Split("\n"+l.text(".hints.txt"), "\n== ")[1:] {
		function, body, _ := strings.Cut(section, "\n")
		nudge, recipe, _ := strings.Cut(body, "\n--\n")
		all = append(all, hint{function, nudge, strings.TrimSpace(recipe)})
	}
	return all
}

// printHint prints the nudge or the recipe for a function.
func (l lab) printHint(out io.Writer, function string, recipe bool) error {
	var names []string
	for _, h := range l.hints() {
		switch {
		case h.function != function:
			names = append(names, h.function)
		case recipe:
			fmt.Fprintln(out, h.recipe)
			return nil
		default:
			fmt.Fprintf(out, "%s\n\nFor the steps, run \"sim lab %s -recipe %s\".\n", h.nudge, l.name, function)
			return nil
		}
	}
	return fmt.Errorf("unknown function %q%s\nthis lab has %s",
		function, spelling.DidYouMean(function, names, nil), strings.Join(names, ", "))
}
