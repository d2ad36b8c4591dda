// Package spelling suggests a known name for a misspelled one.
package spelling

import "fmt"

// DidYouMean returns the end of an error message for an unknown word: a
// question with the most similar name, or "" if no name is similar. For as see
// Nearest.
func DidYouMean(word string, names []string, normalize func(string) string) string {
	best := Nearest(word, names, normalize)
	if best == "" {
		return ""
	}
	return fmt.Sprintf(", did you mean %q?", best)
}

// Nearest returns the name that is most similar to word, or "" if no name is
// similar. If as is not nil, it is applied to each name before the comparison.
func Nearest(word string, names []string, normalize func(string) string) string {
	return Within(min(max(2, len(word)/3), len(word)-1), word, names, normalize)
}

// Within is Nearest with a limit: the result differs from word in at most that
// many bytes.
func Within(maxDistance int, word string, names []string, normalize func(string) string) string {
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

// distance returns how many edits change a into b. An edit adds, removes or replaces a
// byte, or swaps two neighbours. It keeps only the last three rows of the table.
func distance(a, b string) int {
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
