package spelling

import "testing"

// The reference implementation is the recursive definition of edit distance.
func TestDistanceMatchesReference(t *testing.T) {
	var slow func(a, b string) int
	slow = func(a, b string) int {
		switch {
		case a == "" || b == "":
			return len(a) + len(b)
		case a[0] == b[0]:
			return slow(a[1:], b[1:])
		case len(a) > 1 && len(b) > 1 && a[0] == b[1] && a[1] == b[0]:
			return 1 + min(slow(a[2:], b[2:]), slow(a[1:], b), slow(a, b[1:]))
		}
		return 1 + min(slow(a[1:], b), slow(a, b[1:]), slow(a[1:], b[1:]))
	}
	words := []string{"", "a", "port", "ports", "prots", "http", "serf", "sever"}
	for _, a := range words {
		for _, b := range words {
			if got, want := distance(a, b), slow(a, b); got != want {
				t.Errorf("distance(%q, %q) = %d, want %d", a, b, got, want)
			}
		}
	}
}

func TestTranspositionIsOneEdit(t *testing.T) {
	if got := Nearest("crahs", []string{"cas", "crash"}, nil); got != "crash" {
		t.Errorf("Nearest(crahs) = %q, want crash", got)
	}
}
