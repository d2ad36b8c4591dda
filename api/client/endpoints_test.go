package client_test

import (
	"testing"
	"time"

	"praetor/api"
	"praetor/api/client"
	"praetor/catalog"
	"praetor/kv"
)

func TestSessionsHoldKeys(t *testing.T) {
	c, _, _ := newTestClient(t)
	ctx, o := t.Context(), client.QueryOptions{}
	if err := c.Catalog.Register(ctx, api.CatalogRegistration{Node: "n1", Address: "10.0.0.1"}); err != nil {
		t.Fatal(err)
	}
	id, err := c.Session.Create(ctx, client.NewSession{
		Name: "mine", TTL: 20 * time.Second, LockDelay: client.NoLockDelay, NodeChecks: []string{},
	})
	if err != nil {
		t.Fatal(err)
	}
	s, _, err := c.Session.Info(ctx, id, o)
	assertEqual(t, "info", s, &client.SessionEntry{
		ID: id, Name: "mine", Node: "n1", Behavior: "release", TTL: "20s", CreateIndex: s.CreateIndex,
		ModifyIndex: s.ModifyIndex, NodeChecks: s.NodeChecks,
	}, err)
	nodeSessions, _, err := c.Session.Node(ctx, "n1", o)
	assertEqual(t, "sessions of the node", len(nodeSessions), 1, err)
	ok, err := c.KV.Acquire(ctx, kv.Entry{Key: "k", Value: []byte("x"), Session: id})
	assertEqual(t, "acquire", ok, true, err)
	ok, err = c.KV.Release(ctx, kv.Entry{Key: "k", Session: id})
	assertEqual(t, "release", ok, true, err)
	ok, err = c.KV.Release(ctx, kv.Entry{Key: "k", Session: id})
	assertEqual(t, "release again", ok, false, err)
	if err := c.Session.Renew(ctx, id); err != nil {
		t.Fatal(err)
	}
	if err := c.Session.Destroy(ctx, id); err != nil {
		t.Fatal(err)
	}
	if err := c.Session.Renew(ctx, id); !client.IsNotFound(err) {
		t.Errorf("Renew() of a destroyed session = %v, want status 404", err)
	}
	all, _, err := c.Session.List(ctx, o)
	assertEqual(t, "sessions after Destroy", len(all), 0, err)
	s, _, err = c.Session.Info(ctx, id, o)
	assertEqual(t, "info after Destroy", s, (*client.SessionEntry)(nil), err)
}

func TestTransactionIsAllOrNothing(t *testing.T) {
	c, _, _ := newTestClient(t)
	ctx := t.Context()
	results, failed, err := c.Txn(ctx,
		client.TxnOp{KV: &client.TxnKV{Verb: "set", Key: "a", Value: []byte("1"), Flags: 7}},
		client.TxnOp{Node: &client.TxnNode{Verb: "set", Node: api.Node{Node: "n9", Address: "10.0.0.9"}}},
		client.TxnOp{Service: &client.TxnService{Verb: "set", Node: "n9", Service: api.Service{ID: "w", Service: "web", Port: 80}}},
		client.TxnOp{Check: &client.TxnCheck{Verb: "set", Check: api.CatalogCheckBody{Node: "n9", CheckID: "up", Status: "passing"}}},
		client.TxnOp{KV: &client.TxnKV{Verb: "get", Key: "a"}},
	)
	assertEqual(t, "failures", failed, []client.TxnError(nil), err)
	assertEqual(t, "results", len(results), 5, nil)
	assertEqual(t, "value", string(results[4].KV.Value), "1", nil)
	assertEqual(t, "port", results[2].Service.Port, 80, nil)
	_, failed, err = c.Txn(ctx,
		client.TxnOp{KV: &client.TxnKV{Verb: "delete", Key: "a"}},
		client.TxnOp{KV: &client.TxnKV{Verb: "check-not-exists", Key: "b"}},
		client.TxnOp{KV: &client.TxnKV{Verb: "get", Key: "nothing"}},
	)
	assertEqual(t, "failures", len(failed), 1, err)
	assertEqual(t, "failure", failed[0].OpIndex, 2, nil)
	e, _, err := c.KV.Get(ctx, "a", client.QueryOptions{})
	assertEqual(t, "value after the failed transaction", string(e.Value), "1", err)
}

func TestPreparedQueryLifecycle(t *testing.T) {
	c, _, _ := newTestClient(t)
	ctx, o := t.Context(), client.QueryOptions{}
	err := c.Catalog.Register(ctx, api.CatalogRegistration{
		Node: "n1", Address: "10.0.0.1", Service: &api.CatalogServiceBody{Service: "web", Tags: []string{"v1"}},
	})
	if err != nil {
		t.Fatal(err)
	}
	q := catalog.Query{Name: "find", Service: catalog.ServiceQuery{Service: "web", Tags: []string{"v1"}}}
	q.ID, err = c.Query.Create(ctx, q)
	if err != nil {
		t.Fatal(err)
	}
	q.DNS.TTL = "10s"
	if err := c.Query.Update(ctx, q); err != nil {
		t.Fatal(err)
	}
	found, _, err := c.Query.Execute(ctx, "find", o)
	assertEqual(t, "nodes", len(found.Nodes), 1, err)
	assertEqual(t, "TTL", found.DNS.TTL, "10s", nil)
	explained, err := c.Query.Explain(ctx, "find")
	assertEqual(t, "explain", explained.Service.Service, "web", err)
	list, _, err := c.Query.List(ctx, o)
	assertEqual(t, "list", len(list), 1, err)
	got, _, err := c.Query.Get(ctx, q.ID, o)
	assertEqual(t, "get", got.Name, "find", err)
	if err := c.Query.Delete(ctx, q.ID); err != nil {
		t.Fatal(err)
	}
	got, _, err = c.Query.Get(ctx, q.ID, o)
	assertEqual(t, "get after Delete", got, (*catalog.Query)(nil), err)
	if _, _, err := c.Query.Execute(ctx, "find", o); !client.IsNotFound(err) {
		t.Errorf("Execute() after Delete: error = %v, want status 404", err)
	}
}

func TestChangesOmitsUnchangedKeys(t *testing.T) {
	c, store, _ := newTestClient(t)
	ctx := t.Context()
	store.Put("d/a", "1")
	store.Put("d/b", "1")
	ch, meta, err := c.KV.Changes(ctx, "d/", client.QueryOptions{})
	assertEqual(t, "first result lists all keys", !ch.Complete && len(ch.Added) == 2, true, err)
	store.Put("d/b", "2")
	if err := c.KV.Delete(ctx, "d/a"); err != nil {
		t.Fatal(err)
	}
	ch, _, err = c.KV.Changes(ctx, "d/", client.QueryOptions{Index: meta.Index})
	assertEqual(t, "complete", ch.Complete, true, err)
	assertEqual(t, "updated", ch.Updated[0].Key, "d/b", nil)
	assertEqual(t, "deleted", ch.Deleted[0].Key, "d/a", nil)
}
