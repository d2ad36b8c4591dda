package docs

import (
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// A style is how the lines of a kind of block are compared.
type style struct {
	ellipsis  string                   // stands for lines that are left out
	same      func(a, b string) bool   // whether a line of the page may stand for b
	normalize func(line string) string // what stays of a line when it is refreshed
}

var (
	consoleStyle = style{textEllipsis, equivalent, maskNumbers}
	simStyle     = style{textEllipsis, identical, maskNumbers}
	fileStyle    = style{textEllipsis, identical, maskNumbers}
	goStyle      = style{goEllipsis, identical, collapseSpaces}
)

// refresh returns what a block shall show: what it does if that matches,
// else, with rewrite, what there is now. A block that leaves lines out goes on
// leaving them out where it did; see realign.
func (s style) refresh(documented, actual []string, rewrite bool) ([]string, error) {
	err := match(documented, actual, s.ellipsis, s.same)
	if err == nil || !rewrite {
		return documented, err
	}
	if !hasEllipsis(documented, s.ellipsis) {
		return actual, nil
	}
	return s.realign(documented, actual)
}

// realign finds the lines of a block again in what there is now, in order, by
// their shapes. Marks stay where they are, so lines with no mark between them
// have to be found next to each other:
//
//	page             now              refreshed
//	1.10 n1 votes    1.20 n1 votes    1.20 n1 votes
//	...              1.31 n2 votes    ...
//	1.50 n1 leads    1.61 n1 leads    1.61 n1 leads
//	1.51 n2 follows  1.62 n2 follows  1.62 n2 follows
//
// Of several ways it takes the one that changes the numbers least, and of those
// the first. If there is none, it returns the block as it is and an error that names the first line
// with no place: what the page tells there may no longer be so.
func (s style) realign(documented, actual []string) ([]string, error) {
	var visible []string
	ellipses := []int{0} // before each line shown, and behind the last
	for _, line := range documented {
		if strings.TrimSpace(line) == s.ellipsis {
			ellipses[len(ellipses)-1]++
		} else {
			visible, ellipses = append(visible, line), append(ellipses, 0)
		}
	}
	positions, placed := s.align(visible, ellipses, actual)
	if positions == nil {
		return documented, s.alignError(visible, placed, actual)
	}
	out := slices.Clone(documented)
	for i := range out {
		if strings.TrimSpace(out[i]) != s.ellipsis {
			out[i], positions = actual[positions[0]], positions[1:]
		}
	}
	return out, nil
}

// align returns the index in now of each line shown, or nil and the number of
// lines that could be placed. It counts the places in now from 1; the start
// and the end of the page are lines too, which stand at 0 and behind now.
//
// cost[j] is the least distance with the line before at j, +Inf if it cannot
// be there. A line without a mark stands right behind the line before; one
// with n marks at least n lines further, behind the cheapest place so far.
func (s style) align(visible []string, ellipses []int, actual []string) (positions []int, placed int) {
	normalized := make([]string, len(actual))
	for j := range actual {
		normalized[j] = s.normalize(actual[j])
	}
	end := len(actual) + 1
	cost := infiniteCosts(end + 1)
	cost[0] = 0
	from := make([][]int, len(visible)+1) // the place of the line before
	for i := range from {
		next, best := infiniteCosts(end+1), 0
		from[i] = make([]int, end+1)
		for j := 1 + ellipses[i]; j <= end; j++ {
			prev := j - 1 - ellipses[i]
			if cost[prev] < cost[best] {
				best = prev
			}
			if ellipses[i] > 0 {
				prev = best
			}
			switch atEnd := i == len(visible); {
			case atEnd && j == end:
				next[j] = cost[prev]
			case !atEnd && j < end && !math.IsInf(cost[prev], 1) && s.normalize(visible[i]) == normalized[j-1]:
				next[j] = cost[prev] + distance(visible[i], actual[j-1])
			}
			from[i][j] = prev
		}
		if math.IsInf(slices.Min(next), 1) {
			return nil, i
		}
		cost = next
	}
	positions = make([]int, len(visible))
	for i, j := len(visible), end; i > 0; i-- {
		j = from[i][j]
		positions[i-1] = j - 1
	}
	return positions, 0
}

// infiniteCosts returns the costs of n places that no line can have.
func infiniteCosts(n int) []float64 { return slices.Repeat([]float64{math.Inf(1)}, n) }

// alignError says which line could not be placed, and why.
func (s style) alignError(visible []string, placed int, actual []string) error {
	const prefix = "a person must look: "
	switch {
	case len(visible) == 0:
		return errors.New(prefix + "the marks stand for lines, but there are too few")
	case placed == len(visible):
		return fmt.Errorf(prefix+"the output does not end as the page does, behind %q", visible[placed-1])
	}
	line := visible[placed]
	if slices.ContainsFunc(actual, func(n string) bool { return s.normalize(n) == s.normalize(line) }) {
		return fmt.Errorf(prefix+"%q is there, but not in its place between the lines and marks around it", line)
	}
	return fmt.Errorf(prefix+"%q is not there any more, not even with other numbers", line)
}

// numberPattern is a number, a version, or an address, which is told by its dots.
var numberPattern = regexp.MustCompile(`\b\d+(\.\d+)*\b`)

// maskNumbers returns a line without what differs from run to run, numbers, and
// the width of spaces. Names such as n1, and addresses, say who; they stay.
func maskNumbers(line string) string {
	return collapseSpaces(numberPattern.ReplaceAllStringFunc(maskVolatile(line), func(n string) string {
		if strings.Count(n, ".") == 3 {
			return n
		}
		return "N"
	}))
}

// collapseSpaces returns a line without the width of spaces.
func collapseSpaces(line string) string { return strings.Join(strings.Fields(line), " ") }

// tieBreakDistance is the distance of lines that differ in something else than
// numbers: little, so that it only decides between lines that are else as near.
const tieBreakDistance = 1e-6

// distance tells how far apart two lines of the same shape are: the sum of how
// much their numbers differ, each from 0 (equal) to 1.
func distance(a, b string) float64 {
	if a == b {
		return 0
	}
	sum := tieBreakDistance
	as, bs := numberPattern.FindAllString(maskVolatile(a), -1), numberPattern.FindAllString(maskVolatile(b), -1)
	for i := range min(len(as), len(bs)) {
		x, errX := strconv.ParseFloat(as[i], 64)
		y, errY := strconv.ParseFloat(bs[i], 64)
		switch {
		case errX != nil || errY != nil: // a version
			if as[i] != bs[i] {
				sum++
			}
		case x != y:
			sum += math.Abs(x-y) / max(x, y)
		}
	}
	return sum
}
