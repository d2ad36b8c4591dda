package swim

import "testing"

// naiveSupersedes is the list of rules in swim 4.2, one by one. It has Dead
// for the paper's "Confirm", which counts only at its incarnation, so that a
// node can come back. Left and Pruned are added.
func naiveSupersedes(incoming, known versionedState) bool {
	i, j := incoming.incarnation, known.incarnation
	switch incoming.state {
	case Alive:
		switch known.state {
		case Suspect:
			return i > j // {Alive Ml, inc = i} overrides {Suspect Ml, inc = j}, any j < i
		case Alive:
			return i > j // {Alive Ml, inc = j}, any j < i
		case Dead, Left, Pruned:
			return i > j // it came back
		}
	case Suspect:
		switch known.state {
		case Suspect:
			return i > j // {Suspect Ml, inc = i} overrides {Suspect Ml, inc = j}, any j < i
		case Alive:
			return i >= j // {Alive Ml, inc = j}, any j <= i
		case Dead, Left, Pruned:
			return false // only an Alive brings it back
		}
	case Dead:
		switch known.state {
		case Alive, Suspect:
			return i >= j // all of its incarnation
		case Dead, Left, Pruned:
			return i > j
		}
	case Left:
		switch known.state {
		case Alive, Suspect, Dead:
			return i >= j
		case Left, Pruned:
			return i > j
		}
	case Pruned: // all of its incarnation
		return i > j || i == j && known.state != Pruned
	}
	panic("no such state")
}

// swim 4.2: which message overrides which, for all pairs of states and all
// orders of their incarnations.
func TestPrecedenceTable(t *testing.T) {
	var all []versionedState
	for s := Alive; s <= Pruned; s++ {
		for i := Incarnation(0); i < 4; i++ {
			all = append(all, versionedState{s, i})
		}
	}
	for _, incoming := range all {
		for _, known := range all {
			if got, want := supersedes(incoming, known), naiveSupersedes(incoming, known); got != want {
				t.Errorf("%v/%d supersedes %v/%d: %v, want %v", incoming.state, incoming.incarnation, known.state, known.incarnation, got, want)
			}
			if supersedes(incoming, known) && supersedes(known, incoming) {
				t.Errorf("%v/%d and %v/%d supersede each other", incoming.state, incoming.incarnation, known.state, known.incarnation)
			}
		}
	}
}

// What members believe must not depend on the order in which claims arrive.
// The test takes any three claims and adds the Alive of each incarnation in
// them. Every order must lead to the same result.
func TestClaimOrderDoesNotMatter(t *testing.T) {
	fold := func(order ...versionedState) versionedState {
		known := order[0]
		for _, s := range order[1:] {
			if supersedes(s, known) {
				known = s
			}
		}
		return known
	}
	for a := Alive; a <= Pruned; a++ {
		for b := Alive; b <= Pruned; b++ {
			// Suspect(1) or what a is of incarnation 1, b of 2, with their Alives.
			claims := []versionedState{{Alive, 1}, {a, 1}, {Alive, 2}, {b, 2}}
			want := fold(claims...)
			permute(claims, func(order []versionedState) {
				// Repeat the claims until nothing changes, as gossip does.
				if got := fold(append(append([]versionedState{}, order...), order...)...); got != want {
					t.Fatalf("%v ends at %v, in order at %v", order, got, want)
				}
			})
		}
	}
}

// permute calls do with each order of s.
func permute(s []versionedState, visit func([]versionedState)) {
	var rec func(k int)
	rec = func(k int) {
		if k == len(s) {
			visit(s)
			return
		}
		for i := k; i < len(s); i++ {
			s[k], s[i] = s[i], s[k]
			rec(k + 1)
			s[k], s[i] = s[i], s[k]
		}
	}
	rec(0)
}
