package state

import (
	"testing"

	"praetor/internal/acl"
)

// Servers at ACLLevel cannot parse the newer rule syntax. They would reject such a
// policy while applying it, and diverge.
func TestPolicyWithNewSyntaxRequiresNewerLevel(t *testing.T) {
	for rules, want := range map[string]Level{`operator = "read"`: ACLLevel, `operator = ""`: 4, `namespace "a" {}`: 4} {
		cmd, err := ACLCommand(acl.Put(acl.OpCreate, &acl.Policy{Name: "p", Rules: rules}))
		if err != nil || commandLevel(cmd) != want {
			t.Errorf("%s: level %d, %v; want %d", rules, commandLevel(cmd), err, want)
		}
	}
}
