package swim

import "testing"

// naiveSupersedes spells out the rules of swim 4.2 case by case. Dead corresponds to
// the paper's "Confirm", but applies only up to its own incarnation so that a node can
// rejoin. Left and Pruned are additions.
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
			return i > j // the member rejoined
		}
	case Suspect:
		switch known.state {
		case Suspect:
			return i > j // {Suspect Ml, inc = i} overrides {Suspect Ml, inc = j}, any j < i
		case Alive:
			return i >= j // {Alive Ml, inc = j}, any j <= i
		case Dead, Left, Pruned:
			return false // only an Alive claim revives a member
		}
	case Dead:
		switch known.state {
		case Alive, Suspect:
			return i >= j // overrides both at the same incarnation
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
	case Pruned: // overrides every other state at the same incarnation
		return i > j || i == j && known.state != Pruned
	}
	panic("unknown state")
}

// swim 4.2: check which claim overrides which, for every pair of states and every
// ordering of their incarnations.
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
				t.Errorf("supersedes(%v/%d, %v/%d) = %v, want %v",
					incoming.state, incoming.incarnation, known.state, known.incarnation, got, want)
			}
			if supersedes(incoming, known) && supersedes(known, incoming) {
				t.Errorf("%v/%d and %v/%d supersede each other", incoming.state, incoming.incarnation, known.state, known.incarnation)
			}
		}
	}
}

// A member's view must not depend on the order in which claims arrive. The test takes
// claims in every combination of states, adds the Alive claim for each incarnation, and
// checks that all permutations give the same result.
func TestClaimOrderDoesNotMatter(t *testing.T) {
	finalState := func(order ...versionedState) versionedState {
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
			// State a at incarnation 1 and state b at 2, each with its Alive claim.
			claims := []versionedState{{Alive, 1}, {a, 1}, {Alive, 2}, {b, 2}}
			want := finalState(claims...)
			permute(claims, func(order []versionedState) {
				// Deliver each claim twice, as gossip would. A Suspect claim is ignored
				// until an Alive claim has revived the member.
				if got := finalState(append(append([]versionedState{}, order...), order...)...); got != want {
					t.Fatalf("claims in order %v give %v, want %v", order, got, want)
				}
			})
		}
	}
}

// permute calls visit with each permutation of s.
func permute(s []versionedState, visit func([]versionedState)) {
	var permuteFrom func(k int)
	permuteFrom = func(k int) {
		if k == len(s) {
			visit(s)
			return
		}
		for i := k; i < len(s); i++ {
			s[k], s[i] = s[i], s[k]
			permuteFrom(k + 1)
			s[k], s[i] = s[i], s[k]
		}
	}
	permuteFrom(0)
}
