package bugs

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestKnownFailureDoesNotCountAsDetection(t *testing.T) {
	const known = `=== RUN   TestRandomFaults/seed=1
    random_test.go:53: known failure: two recovered servers both lead
        seed 1 violates "a lock never has two holders" at 9.000s:
        detail
=== RUN   TestRandomFaults/seed=2
`
	const caught = `    random_test.go:55: seed 2 violates "no write is applied twice" at 4.000s:
        PUT /v1/txn
`
	for _, c := range []struct {
		out      string
		panicked bool
		want     []failure
	}{
		{known, false, nil},
		{known + caught, false, []failure{{Seed: 2, Rule: "no write is applied twice", Detail: "PUT /v1/txn"}}},
		{known, true, []failure{{Seed: 2, Rule: "no agent panics or hangs"}}},
	} {
		if diff := cmp.Diff(c.want, parseAgentTests([]byte(c.out), c.panicked).Failures); diff != "" {
			t.Errorf("%s(-want +got)\n%s", c.out, diff)
		}
	}
}
