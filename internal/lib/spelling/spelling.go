// Package spelling suggests a known name for a misspelled one.
package spelling

import "fmt"

// DidYouMean returns an error message suffix that suggests the name most similar to
// word, or "" if none is similar. See Nearest for normalize.
func DidYouMean(word string, names []string, normalize func(string) string) string {
	best := Nearest(word, names, normalize)
	if best == "" {
		return ""
	}
	return fmt.Sprintf(", did you mean %q?", best)
}

// Nearest returns the name most similar to word, or "" if none is similar. A name is
// similar if the edit distance is at most 2 or a third of the length of word, whichever
// is greater, and less than the length of word. If normalize is not nil, it is applied
// to each name before comparing.
func Nearest(word string, names []string, normalize func(string) string) string {
	return NearestWithin(min(max(2, len(word)/3), len(word)-1), word, names, normalize)
}

// NearestWithin is like Nearest but only considers names within maxDistance edits of
// word.
func NearestWithin(maxDistance int, word string, names []string, normalize func(string) string) string {
	best, bestDistance := "", maxDistance+1
	for _, name := range names {
		normalized := name
		if normalize != nil {
			normalized = normalize(name)
		}
		if n := distance(word, normalized); n < bestDistance {
			best, bestDistance = name, n
		}
	}
	return best
}

// distance returns the edit distance between a and b. An edit inserts, deletes or
// replaces a byte, or swaps two adjacent bytes. Only the last three rows of the table
// are kept.
func distance(a, b string) int {
	// Strings too long for the fixed-size rows count as completely different.
	if len(a) > 64 || len(b) > 64 {
		return max(len(a), len(b))
	}
	var prevPrev, prev, row [65]int
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		prevPrev, prev, row[0] = prev, row, i+1
		for j := range len(b) {
			replace := prev[j]
			if a[i] != b[j] {
				replace++
			}
			row[j+1] = min(replace, row[j]+1, prev[j+1]+1)
			if i > 0 && j > 0 && a[i] == b[j-1] && a[i-1] == b[j] {
				row[j+1] = min(row[j+1], prevPrev[j-1]+1)
			}
		}
	}
	return row[len(b)]
}
