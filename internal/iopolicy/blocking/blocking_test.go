package blocking

import (
	"testing"

	"praetor/internal/state"
)

// A key is absent at index 5, written at 7 and deleted at 9. The server evaluates the
// query at 5 and at 9, and finds no key both times. That is no change for a client that
// read at 5, but it is a change for a client that saw the key at 7.
func TestEqualResultIsChangeOnlyIfServerWasBehind(t *testing.T) {
	for index, want := range map[uint64]bool{5: false, 7: true} {
		q := Query{Index: index}
		if q.Changed(&state.View{Index: 5}, nil, 5, false) {
			t.Errorf("index %d: Changed() = true before any change, want false", index)
		}
		if got := q.Changed(&state.View{Index: 9}, nil, 9, false); got != want {
			t.Errorf("index %d: Changed() after the deletion = %v, want %v", index, got, want)
		}
	}
}
