package docs

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

// delimiterRow matches the row between a table's header and its body.
var delimiterRow = regexp.MustCompile(`^[ :|-]*(-[ :]*\||\|[ :]*-)[ :|-]*$`)

// emptyTables returns the line number of the delimiter row of each table that has no
// body.
func emptyTables(lines []string) (lineNumbers []int) {
	for i, line := range lines {
		if delimiterRow.MatchString(line) && (i+1 == len(lines) || !strings.Contains(lines[i+1], "|")) {
			lineNumbers = append(lineNumbers, i+1)
		}
	}
	return lineNumbers
}

func TestNoTableIsEmpty(t *testing.T) {
	sample := []string{"| a |", "|---|", "", "| a |", "|---|", "| 1 |", "", "---", "a | b", ":-- | --:"}
	if got := emptyTables(sample); !slices.Equal(got, []int{2, 10}) {
		t.Errorf("emptyTables(sample) = %v, want [2 10]", got)
	}
	for _, file := range listPages(t) {
		p, err := readPage(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, line := range emptyTables(p.prose()) {
			t.Errorf(`%s:%d: the table has no rows (if its header begins with "key", -rewrite removes rows that are not configuration keys)`, file, line)
		}
	}
}
