package docs

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/google/go-cmp/cmp"
)

// match compares the lines on a page with the actual lines, using same to compare each
// pair, and returns an error with a diff if they differ. A page line that consists only
// of the ellipsis, optionally indented, matches one or more lines. If ellipsis is "",
// no lines may be omitted.
func match(documented, actual []string, ellipsis string, same func(a, b string) bool) error {
	parts := splitAtEllipses(documented, ellipsis)
	first, last := parts[0], parts[len(parts)-1]
	ok := len(first) <= len(actual) && equalLines(first, actual[:len(first)], same)
	pos := len(first)
	// Find each middle run in order, skipping at least one line for the ellipsis before
	// it.
	for i := 1; ok && i < len(parts)-1; i++ {
		pos, ok = findRun(actual, pos+1, parts[i], same)
	}
	tail := len(actual) - len(last)
	switch {
	case len(parts) == 1:
		ok = ok && len(actual) == len(first)
	case ok:
		ok = tail > pos && equalLines(last, actual[tail:], same)
	}
	if ok {
		return nil
	}
	return fmt.Errorf("the page differs from the actual text (-page +actual):\n%s", cmp.Diff(documented, actual))
}

// splitAtEllipses splits lines into the runs between ellipsis lines.
func splitAtEllipses(lines []string, ellipsis string) [][]string {
	parts := [][]string{nil}
	for _, line := range lines {
		if ellipsis != "" && strings.TrimSpace(line) == ellipsis {
			parts = append(parts, nil)
			continue
		}
		parts[len(parts)-1] = append(parts[len(parts)-1], line)
	}
	return parts
}

// hasEllipsis reports whether lines contains an ellipsis line.
func hasEllipsis(lines []string, ellipsis string) bool {
	return len(splitAtEllipses(lines, ellipsis)) > 1
}

// findRun searches lines for part, starting at index from, and returns the index just
// past the first match.
func findRun(lines []string, from int, part []string, same func(a, b string) bool) (after int, ok bool) {
	for i := from; i+len(part) <= len(lines); i++ {
		if equalLines(part, lines[i:i+len(part)], same) {
			return i + len(part), true
		}
	}
	return 0, false
}

func equalLines(a, b []string, same func(a, b string) bool) bool {
	if len(a) != len(b) {
		return false
	}
	for i := range a {
		if !same(a[i], b[i]) {
			return false
		}
	}
	return true
}

func identical(a, b string) bool { return a == b }

// volatileValues lists the values that vary between runs. Two lines are equivalent if
// they are equal after these values are replaced. The page keeps the values from the
// run that generated it.
var volatileValues = []struct {
	description string
	pattern     *regexp.Regexp
	replacement string
}{
	{"UUIDs", regexp.MustCompile(`[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}`), "UUID"},
	{"hashes and cluster ids, which have no leading zeros", regexp.MustCompile(`\b[0-9a-f]{12,64}\b`), "HASH"},
	{"hashes of tokens and policies", regexp.MustCompile(`"Hash":"[^"]+"`), "HASH"},
	{"times", regexp.MustCompile(`\d{4}-\d\d-\d\d[T ]\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]\d\d:?\d\d)?`), "TIME"},
	{"dates in headers", regexp.MustCompile(`(Mon|Tue|Wed|Thu|Fri|Sat|Sun), \d\d [A-Z][a-z]{2} \d{4} \d\d:\d\d:\d\d GMT`), "TIME"},
	{"durations", regexp.MustCompile(`\b(\d+h)?(\d+m)?\d+(\.\d+)?(ns|µs|us|ms|s|m|h)\b`), "DURATION"},
	{"Raft indexes in JSON", regexp.MustCompile(`"(\w*Index)": ?\d+`), `"$1": N`},
	{
		"Raft indexes in history",
		regexp.MustCompile(`(  index |Reverted .* to index |history of .* up to index | -to=| -unchanged-since=)\d+`), "${1}N",
	},
	{"indexes, ages and lengths in headers",
		regexp.MustCompile(`^((?i:X-Consul-(Index|LastContact|Query-Backend-[a-z]+)|Content-Length|Age)): \d+`), "$1: N"},
	{"DNS message ids", regexp.MustCompile(`\bid: \d+`), "id: N"},
	{"process ids", regexp.MustCompile(`\bpid[ =:]+\d+`), "pid N"},
	{"column padding", regexp.MustCompile(`[ \t]{2,}|\t`), "  "},
}

// equivalent reports whether two output lines are equal, ignoring values that vary
// between runs.
func equivalent(a, b string) bool { return maskVolatile(a) == maskVolatile(b) }

func maskVolatile(line string) string {
	line = strings.TrimRight(line, " \t")
	for _, v := range volatileValues {
		line = v.pattern.ReplaceAllString(line, v.replacement)
	}
	return line
}
