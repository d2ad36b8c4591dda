package client_test

import (
	"context"
	"testing"

	"praetor/api"
	"praetor/catalog"
	"praetor/kv"
)

// A request with an empty name could delete or replace the wrong object, or all
// objects.
func TestEmptyNameIsRejected(t *testing.T) {
	c, store, agent := newTestClient(t)
	store.Put("a", "x")
	index := store.View().ClientIndex()
	for name, do := range map[string]func(context.Context) error{
		"KV.Put":           func(ctx context.Context) error { return c.KV.Put(ctx, "", nil, 0) },
		"KV.CAS":           func(ctx context.Context) error { _, err := c.KV.CAS(ctx, kv.Entry{}); return err },
		"KV.Delete":        func(ctx context.Context) error { return c.KV.Delete(ctx, "") },
		"KV.DeleteTree":    func(ctx context.Context) error { return c.KV.DeleteTree(ctx, "") },
		"Catalog.Register": func(ctx context.Context) error { return c.Catalog.Register(ctx, api.CatalogRegistration{}) },
		"Catalog.Deregister": func(ctx context.Context) error {
			return c.Catalog.Deregister(ctx, api.CatalogDeregistration{ServiceID: "web"})
		},
		"Query.Update":            func(ctx context.Context) error { return c.Query.Update(ctx, catalog.Query{}) },
		"Query.Delete":            func(ctx context.Context) error { return c.Query.Delete(ctx, "") },
		"Session.Destroy":         func(ctx context.Context) error { return c.Session.Destroy(ctx, "") },
		"Agent.RegisterService":   func(ctx context.Context) error { return c.Agent.RegisterService(ctx, api.ServiceDefinition{}) },
		"Agent.DeregisterService": func(ctx context.Context) error { return c.Agent.DeregisterService(ctx, "") },
		"Agent.DeregisterCheck":   func(ctx context.Context) error { return c.Agent.DeregisterCheck(ctx, "") },
		"Agent.ForceLeave":        func(ctx context.Context) error { return c.Agent.ForceLeave(ctx, "", false) },
		"Operator.RemovePeer":     func(ctx context.Context) error { return c.Operator.RemovePeer(ctx, "") },
	} {
		if err := do(t.Context()); err == nil {
			t.Errorf("%s with an empty name succeeded, want error", name)
		}
	}
	if got := store.View().ClientIndex(); got != index {
		t.Errorf("index = %d, want %d (unchanged)", got, index)
	}
	if calls := append(agent.Took(), store.Took()...); len(calls) > 0 {
		t.Errorf("calls = %q, want none", calls)
	}
}
