package agent

import (
	"errors"
	"testing"

	"praetor/catalog"
	"praetor/internal/acl"
	"praetor/internal/server"
	"praetor/internal/state"
	"praetor/kv"
)

// Agents can submit Raft commands through the server port, which must not let them
// bypass ACLs.
func TestAgentCommandsAreAuthorized(t *testing.T) {
	rules, _ := acl.Parse("p", `node "own" { policy = "write" }`)
	caller := &acl.Caller{Identity: acl.Identity{Token: &acl.Token{}, Rules: []*acl.Ruleset{rules}}}
	register := func(node string, s *catalog.Service) []byte {
		return state.RegisterCommand(catalog.Registration{Node: catalog.Node{Node: node, Address: "10.0.0.1"}, Service: s})
	}
	if err := authorizeCommand(caller, catalog.New(), register("own", nil)); err != nil {
		t.Error(err)
	}
	token, _ := state.ACLCommand(acl.Put(acl.OpCreate, &acl.Token{}))
	for i, cmd := range [][]byte{
		register("other", nil), register("own", &catalog.Service{Service: "db"}),
		state.DeregisterCommand(catalog.Deregistration{Node: "other"}),
		token, state.KVCommand(kv.Command{Key: "a"}), server.RemovePeerCommand("id", ""), nil,
		state.CatalogCommand(catalog.Command{Op: catalog.OpDeleteQuery, QueryID: "q"}),
	} {
		if err := authorizeCommand(caller, catalog.New(), cmd); !errors.Is(err, acl.ErrDenied) {
			t.Errorf("command %d: error = %v, want ErrDenied", i, err)
		}
	}
}
