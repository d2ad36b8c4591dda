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

// A matchStyle defines how the lines of one kind of block are compared.
type matchStyle struct {
	ellipsis  string                   // marks omitted lines
	same      func(a, b string) bool   // reports whether page line a matches actual line b
	normalize func(line string) string // strips the parts of a line that -rewrite may change
}

var (
	consoleStyle = matchStyle{textEllipsis, equivalent, maskNumbers}
	simStyle     = matchStyle{textEllipsis, identical, maskNumbers}
	fileStyle    = matchStyle{textEllipsis, identical, maskNumbers}
	goStyle      = matchStyle{goEllipsis, identical, collapseSpaces}
)

// refresh returns the lines that a block should contain. If documented matches actual,
// it is returned unchanged. Otherwise refresh returns an error or, if rewrite is set,
// the actual lines. A block with ellipses keeps them in the same positions; see
// realign.
func (s matchStyle) refresh(documented, actual []string, rewrite bool) ([]string, error) {
	err := match(documented, actual, s.ellipsis, s.same)
	if err == nil || !rewrite {
		return documented, err
	}
	if !hasEllipsis(documented, s.ellipsis) {
		return actual, nil
	}
	return s.realign(documented, actual)
}

// realign locates the documented lines in the actual output, in order, by comparing
// their normalized forms. Ellipses stay where they are, so lines with no ellipsis
// between them must be adjacent in the output:
//
//	page             actual           refreshed
//	1.10 n1 votes    1.20 n1 votes    1.20 n1 votes
//	...              1.31 n2 votes    ...
//	1.50 n1 leads    1.61 n1 leads    1.61 n1 leads
//	1.51 n2 follows  1.62 n2 follows  1.62 n2 follows
//
// If several alignments exist, realign picks the one that changes the numbers least,
// preferring the earliest in a tie. If none exists, it returns the block unchanged,
// with an error that names the first line it could not place. The page's explanation of
// that line may be out of date.
func (s matchStyle) realign(documented, actual []string) ([]string, error) {
	var visible []string
	ellipses := []int{0} // count before each visible line and after the last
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

// align returns the index in actual of each visible line. On failure it returns nil and
// the number of lines it could place. Internally, positions in actual count from 1, and
// the start and end of the block are sentinel lines at positions 0 and len(actual)+1.
//
// cost[j] is the minimum total distance with the previous line at position j, or +Inf
// if that is impossible. A line with no ellipsis before it must directly follow the
// previous line. A line after n ellipses must skip at least n lines, and extends the
// cheapest alignment that allows this.
func (s matchStyle) align(visible []string, ellipses []int, actual []string) (positions []int, placed int) {
	normalized := make([]string, len(actual))
	for j := range actual {
		normalized[j] = s.normalize(actual[j])
	}
	end := len(actual) + 1
	cost := infiniteCosts(end + 1)
	cost[0] = 0
	from := make([][]int, len(visible)+1) // position of the previous line, for backtracking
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

// infiniteCosts returns a slice of n costs, all +Inf.
func infiniteCosts(n int) []float64 { return slices.Repeat([]float64{math.Inf(1)}, n) }

// alignError returns an error that explains which line could not be placed and why.
func (s matchStyle) alignError(visible []string, placed int, actual []string) error {
	const prefix = "fix the block by hand: "
	switch {
	case len(visible) == 0:
		return errors.New(prefix + "the output has too few lines for the ellipses")
	case placed == len(visible):
		return fmt.Errorf(prefix+"the output ends differently from the page after %q", visible[placed-1])
	}
	line := visible[placed]
	if slices.ContainsFunc(actual, func(n string) bool { return s.normalize(n) == s.normalize(line) }) {
		return fmt.Errorf(prefix+"%q appears, but out of place relative to the surrounding lines and ellipses", line)
	}
	return fmt.Errorf(prefix+"%q no longer appears, even with different numbers", line)
}

// numberPattern matches a number, a version or an IP address. Addresses are recognized
// by their three dots.
var numberPattern = regexp.MustCompile(`\b\d+(\.\d+)*\b`)

// maskNumbers masks the numbers and volatile values in a line and collapses its
// whitespace. Names such as n1 and IP addresses identify nodes, so they are preserved.
func maskNumbers(line string) string {
	return collapseSpaces(numberPattern.ReplaceAllStringFunc(maskVolatile(line), func(n string) string {
		if strings.Count(n, ".") == 3 {
			return n
		}
		return "N"
	}))
}

// collapseSpaces trims a line and replaces each run of whitespace with one space.
func collapseSpaces(line string) string { return strings.Join(strings.Fields(line), " ") }

// tieBreakDistance is the distance between lines that differ in something other than
// numbers. It is small enough that it only breaks ties.
const tieBreakDistance = 1e-6

// distance measures how different two lines with the same normalized form are. It sums
// the relative differences between their numbers, each from 0 (equal) to 1.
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
