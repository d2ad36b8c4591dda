package main

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"praetor/api/client"
)

// The size of a preview: lines on each side of a diff, and characters in a line.
const (
	maxDiffLines    = 6
	maxPreviewWidth = 100
)

// diffContent returns a short diff between two versions of a key. nil stands for a
// version that does not exist or is unknown.
func diffContent(from, to *client.KeyContent) (diff []string) {
	removed, added := valueLines(from), valueLines(to)
	start := 0
	if from != nil && to != nil {
		if from.Flags != to.Flags {
			diff = []string{fmt.Sprintf("flags %d -> %d", from.Flags, to.Flags)}
		}
		if bytes.Equal(from.Value, to.Value) {
			return append(diff, "same value")
		}
		if isText(from.Value) && isText(to.Value) {
			removed, added = changedLines(removed, added)
		}
		if len(removed) == 1 && len(added) == 1 { // show the part of a long line that differs
			start = max(commonRunes(removed[0], added[0])-maxPreviewWidth/2, 0)
		}
	}
	diff = append(diff, previewLines("- ", removed, maxDiffLines, start)...)
	return append(diff, previewLines("+ ", added, maxDiffLines, start)...)
}

func isText(value []byte) bool { return utf8.Valid(value) && bytes.IndexByte(value, 0) < 0 }

// valueLines splits a value into lines, which keep their line endings.
func valueLines(c *client.KeyContent) []string {
	switch {
	case c == nil:
		return nil
	case len(c.Value) == 0:
		return []string{"(empty)"}
	case !isText(c.Value):
		return []string{fmt.Sprintf("(%d bytes of binary data)", len(c.Value))}
	}
	return slices.Collect(strings.Lines(string(c.Value)))
}

// changedLines returns the lines that only one side has. If lines merely moved, it
// returns everything from the first difference on. Lines that differ only in surrounding
// white space are quoted, because the difference would be invisible.
func changedLines(from, to []string) (removed, added []string) {
	for len(from) > 0 && len(to) > 0 && from[0] == to[0] {
		from, to = from[1:], to[1:]
	}
	removed, added = subtractLines(from, to), subtractLines(to, from)
	if len(removed)+len(added) == 0 {
		return from, to
	}
	for i := range min(len(removed), len(added)) {
		if strings.TrimSpace(removed[i]) == strings.TrimSpace(added[i]) {
			removed[i], added[i] = strconv.Quote(removed[i]), strconv.Quote(added[i])
		}
	}
	return removed, added
}

// subtractLines returns a without the lines in b, counting duplicates.
func subtractLines(a, b []string) (rest []string) {
	counts := map[string]int{}
	for _, line := range b {
		counts[line]++
	}
	for _, line := range a {
		if counts[line]--; counts[line] < 0 {
			rest = append(rest, line)
		}
	}
	return rest
}

// commonRunes returns the number of characters that a and b share at their start.
func commonRunes(a, b string) (n int) {
	for i, r := range a {
		if !strings.HasPrefix(b[i:], string(r)) {
			break
		}
		n++
	}
	return n
}

// previewLines returns at most limit lines, each clipped and preceded by marker.
func previewLines(marker string, lines []string, limit, start int) (preview []string) {
	for _, line := range lines[:min(len(lines), limit)] {
		preview = append(preview, marker+clipLine(strings.TrimSuffix(line, "\n"), start))
	}
	if more := len(lines) - limit; more > 0 {
		preview = append(preview, fmt.Sprintf("%s... and %d more", marker, more))
	}
	return preview
}

// clipLine shortens a long line to maxPreviewWidth characters, beginning at start.
func clipLine(line string, start int) string {
	runes := []rune(line)
	if len(runes) <= maxPreviewWidth {
		return line
	}
	end := min(start+maxPreviewWidth, len(runes))
	line = string(runes[start:end])
	if start > 0 {
		line = "..." + line
	}
	if end < len(runes) {
		line += "..."
	}
	return line
}
