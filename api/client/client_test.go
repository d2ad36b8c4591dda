package client_test

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"praetor/api"
	"praetor/api/apitest"
	"praetor/api/client"
	"praetor/internal/state"
	"praetor/kv"
)

// newTestClient returns a client connected to the real HTTP handlers, which are backed
// by a fake store and agent.
func newTestClient(t *testing.T) (*client.Client, *apitest.Store, *apitest.Agent) {
	t.Helper()
	store, agent := apitest.NewStore(), &apitest.Agent{}
	srv := httptest.NewServer(api.New(api.Config{Datacenter: "dc1", Store: store, Agent: agent}))
	t.Cleanup(srv.Close)
	c, err := client.New(client.Config{Address: srv.URL, HTTPClient: srv.Client()})
	if err != nil {
		t.Fatal(err)
	}
	return c, store, agent
}

// assertEqual fails the test if err is not nil or got differs from want.
func assertEqual(t *testing.T, label string, got, want any, err error) {
	t.Helper()
	if err != nil {
		t.Fatalf("%s: %v", label, err)
	}
	if d := cmp.Diff(want, got); d != "" {
		t.Fatalf("%s (-want +got):\n%s", label, d)
	}
}

// Keys may contain any characters, including those that are special in URLs.
var specialKeys = []string{"a", "a/b", "a//b", "a?b=c&d", "a#b", "a%2Fb", "a b+c", "ünïcödé", "a:b", "/a", "a/", "~!@$&'()*,;=[]"}

func TestKeysAndValuesRoundTrip(t *testing.T) {
	c, _, _ := newTestClient(t)
	ctx := t.Context()
	for i, key := range specialKeys {
		value := []byte{0, 255, byte(i), '\n'}
		if err := c.KV.Put(ctx, key, value, uint64(i)<<60); err != nil {
			t.Fatal(err)
		}
		e, meta, err := c.KV.Get(ctx, key, client.QueryOptions{Consistency: client.Consistent})
		// The fake store assigns index 11 to its first write.
		index := uint64(11 + i)
		assertEqual(t, key, e, &kv.Entry{Key: key, Value: value, Flags: uint64(i) << 60, CreateIndex: index, ModifyIndex: index}, err)
		assertEqual(t, key, meta, client.QueryMeta{Index: index, KnownLeader: true, Consistency: "consistent"}, nil)
		list, _, err := c.KV.List(ctx, key, client.QueryOptions{})
		if err != nil || len(list) == 0 || list[0].Key != key {
			t.Errorf("List(%q) = %v, %v, want that key first", key, list, err)
		}
	}
	for _, key := range specialKeys {
		if err := c.KV.Delete(ctx, key); err != nil {
			t.Fatal(err)
		}
	}
	names, _, err := c.KV.Keys(ctx, "", "", client.QueryOptions{})
	assertEqual(t, "all keys", names, []string{}, err)
}

func TestDeleteTreeRejectsEmptyPrefix(t *testing.T) {
	c, store, _ := newTestClient(t)
	store.Put("a", "x")
	if err := c.KV.DeleteTree(t.Context(), ""); err == nil {
		t.Error("DeleteTree with an empty prefix succeeded, want error")
	}
	names, _, err := c.KV.Keys(t.Context(), "", "", client.QueryOptions{})
	assertEqual(t, "keys", names, []string{"a"}, err)
	err = c.KV.DeleteAll(t.Context())
	names, _, _ = c.KV.Keys(t.Context(), "", "", client.QueryOptions{})
	assertEqual(t, "keys after DeleteAll", names, []string{}, err)
}

func TestMissingKeyReturnsNil(t *testing.T) {
	c, store, _ := newTestClient(t)
	store.Put("b", "x")
	e, meta, err := c.KV.Get(t.Context(), "a", client.QueryOptions{Consistency: client.Stale})
	assertEqual(t, "get", e, (*kv.Entry)(nil), err)
	assertEqual(t, "meta", meta, client.QueryMeta{Index: 1, KnownLeader: true, Consistency: "stale"}, nil)
	list, _, err := c.KV.List(t.Context(), "a", client.QueryOptions{})
	assertEqual(t, "list", list, []kv.Entry(nil), err)
}

func TestCASReportsSuccess(t *testing.T) {
	c, _, _ := newTestClient(t)
	ctx := t.Context()
	ok, err := c.KV.CAS(ctx, kv.Entry{Key: "a", Value: []byte("1")}) // index 11
	assertEqual(t, "create", ok, true, err)
	ok, err = c.KV.CAS(ctx, kv.Entry{Key: "a", Value: []byte("2")})
	assertEqual(t, "create again", ok, false, err)
	ok, err = c.KV.CAS(ctx, kv.Entry{Key: "a", Value: []byte("3"), ModifyIndex: 11})
	assertEqual(t, "update", ok, true, err)
	ok, err = c.KV.DeleteCAS(ctx, "a", 11)
	assertEqual(t, "delete with a stale index", ok, false, err)
	// The rejected write took index 12, so the update has index 13.
	ok, err = c.KV.DeleteCAS(ctx, "a", 13)
	assertEqual(t, "delete", ok, true, err)
}

func TestBlockingQueryReturnsChange(t *testing.T) {
	c, store, _ := newTestClient(t)
	store.Put("a", "old")
	store.Put("dir/a", "x")
	if err := c.KV.DeleteTree(t.Context(), "dir/"); err != nil {
		t.Fatal(err)
	}
	_, meta, err := c.KV.Get(t.Context(), "a", client.QueryOptions{})
	if err != nil {
		t.Fatal(err)
	}
	go store.Put("a", "new") // the read returns whether this runs before or after it
	e, meta, err := c.KV.Get(t.Context(), "a", client.QueryOptions{Index: meta.Index, Wait: time.Minute})
	assertEqual(t, "value", string(e.Value), "new", err)
	assertEqual(t, "index", meta.Index, uint64(14), nil)
	// If nothing changes, the read returns when the wait time expires.
	_, again, err := c.KV.Get(t.Context(), "a", client.QueryOptions{Index: meta.Index, Wait: time.Millisecond})
	assertEqual(t, "unchanged", again.Index, meta.Index, err)
}

func TestCatalogAndHealth(t *testing.T) {
	c, _, _ := newTestClient(t)
	ctx, o := t.Context(), client.QueryOptions{}
	err := c.Catalog.Register(ctx, api.CatalogRegistration{Node: "n1", Address: "10.0.0.1",
		Service: &api.CatalogServiceBody{Service: "web", Tags: []string{"v1"}, Port: 80},
		Checks:  []api.CatalogCheckBody{{Name: "up", ServiceID: "web", Status: "warning"}}})
	if err != nil {
		t.Fatal(err)
	}
	dcs, err := c.Catalog.Datacenters(ctx)
	assertEqual(t, "datacenters", dcs, []string{"dc1"}, err)
	services, meta, err := c.Catalog.Services(ctx, o)
	assertEqual(t, "services", services, map[string][]string{"web": {"v1"}}, err)
	assertEqual(t, "index", meta.Index, uint64(11), nil)
	nodes, _, err := c.Catalog.Nodes(ctx, o)
	assertEqual(t, "nodes", len(nodes), 1, err)
	instances, _, err := c.Catalog.Service(ctx, "web", "v1", o)
	assertEqual(t, "instances", len(instances), 1, err)
	assertEqual(t, "weights", instances[0].ServiceWeights.Passing, 1, nil)
	instances, _, err = c.Catalog.Service(ctx, "web", "v2", o)
	assertEqual(t, "instances with another tag", len(instances), 0, err)
	node, _, err := c.Catalog.Node(ctx, "n1", o)
	assertEqual(t, "port", node.Services["web"].Port, 80, err)
	node, _, err = c.Catalog.Node(ctx, "nobody", o)
	assertEqual(t, "no node", node, (*api.NodeServices)(nil), err)

	entries, _, err := c.Health.Service(ctx, "web", "", false, o)
	assertEqual(t, "entries", entries[0].Checks[0].Status, "warning", err)
	entries, _, err = c.Health.Service(ctx, "web", "", true, o)
	assertEqual(t, "passing entries", len(entries), 0, err)
	for name, list := range map[string]func() ([]api.Check, client.QueryMeta, error){
		"node":   func() ([]api.Check, client.QueryMeta, error) { return c.Health.Node(ctx, "n1", o) },
		"checks": func() ([]api.Check, client.QueryMeta, error) { return c.Health.Checks(ctx, "web", o) },
		"state":  func() ([]api.Check, client.QueryMeta, error) { return c.Health.State(ctx, "warning", o) },
	} {
		checks, _, err := list()
		assertEqual(t, name, len(checks), 1, err)
	}
	if err := c.Catalog.Deregister(ctx, api.CatalogDeregistration{Node: "n1"}); err != nil {
		t.Fatal(err)
	}
	nodes, _, err = c.Catalog.Nodes(ctx, o)
	assertEqual(t, "nodes after Deregister", len(nodes), 0, err)
}

// Each client call reaches the agent with its arguments intact.
func TestAgentMethodsPassArgumentsThrough(t *testing.T) {
	c, _, agent := newTestClient(t)
	ctx := t.Context()
	minute := api.Duration(time.Minute)
	for _, err := range []error{
		c.Agent.Join(ctx, "10.0.0.2:8301", true),
		c.Agent.ForceLeave(ctx, "web1", true),
		c.Agent.Reload(ctx),
		c.Agent.RegisterService(ctx, api.ServiceDefinition{
			Name: "web", Checks: []api.CheckDefinition{{Schedule: api.Schedule{TTL: minute}}},
		}),
		c.Agent.RegisterCheck(ctx, api.CheckDefinition{
			Name: "mem", Probe: api.Probe{HTTP: "http://x"}, Schedule: api.Schedule{Interval: minute},
		}),
		c.Agent.UpdateTTL(ctx, "service:web", "passing", "well"),
		c.Agent.Maintenance(ctx, "", true, "new disks"),
		c.Agent.Maintenance(ctx, "web", false, "done"),
		c.Agent.DeregisterCheck(ctx, "mem"),
		c.Agent.DeregisterService(ctx, "web"),
		c.Agent.Leave(ctx),
	} {
		if err != nil {
			t.Error(err)
		}
	}
	want := []string{
		`join 10.0.0.2:8301 wan=true`,
		`force-leave web1 prune=true`,
		`reload`,
		`register service replace=false {"Name":"web","Checks":[{"TTL":"1m0s"}]}`,
		`register check {"Name":"mem","HTTP":"http://x","Interval":"1m0s"}`,
		`update service:web passing 4 bytes: "well"`,
		`maintenance "" on=true "new disks"`,
		`maintenance "web" on=false "done"`,
		`deregister check mem`,
		`deregister service web`,
		`leave`,
	}
	assertEqual(t, "calls", agent.Took(), want, nil)
	self, err := c.Agent.Self(ctx)
	assertEqual(t, "self", self.Config.NodeName, "n1", err)
	members, err := c.Agent.Members(ctx, false, "")
	assertEqual(t, "status", members[1].Status.String(), "failed", err)
	members, err = c.Agent.Members(ctx, false, "Name == web1")
	assertEqual(t, "members that match the filter", len(members), 1, err)
	services, err := c.Agent.Services(ctx)
	assertEqual(t, "services", len(services), 0, err)
	checks, err := c.Agent.Checks(ctx)
	assertEqual(t, "checks", checks["mem"].Status, "critical", err)
	leader, err := c.Status.Leader(ctx)
	assertEqual(t, "leader", leader, "10.0.0.1:8300", err)
	peers, err := c.Status.Peers(ctx)
	assertEqual(t, "peers", len(peers), 3, err)
}

func TestErrorHasStatusAndMessage(t *testing.T) {
	c, store, _ := newTestClient(t)
	store.Fail = state.ErrNoLeader
	_, _, err := c.KV.Get(t.Context(), "a", client.QueryOptions{})
	var e *client.Error
	if !errors.As(err, &e) || e.Status != http.StatusInternalServerError || e.Message != "No cluster leader" {
		t.Fatalf("Get() error = %v, want 500 No cluster leader", err)
	}
	assertEqual(t, "text", err.Error(), "GET /v1/kv/a: 500 No cluster leader", nil)
	if err := c.Agent.DeregisterService(t.Context(), "nothing"); !client.IsNotFound(err) {
		t.Errorf("DeregisterService() = %v, want status 404", err)
	}
	err = c.KV.Put(t.Context(), "a", make([]byte, kv.DefaultMaxValue+1), 0)
	if err == nil {
		t.Error("Put of an oversized value succeeded, want error")
	}
}

// A response from something other than an agent is reported as an error.
func TestMalformedResponsesAreErrors(t *testing.T) {
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = w.Write([]byte("<html>"))
	}))
	defer srv.Close()
	c, err := client.New(client.Config{Address: srv.URL})
	if err != nil {
		t.Fatal(err)
	}
	if _, _, err := c.KV.Get(t.Context(), "a", client.QueryOptions{}); err == nil || !strings.Contains(err.Error(), "decode") {
		t.Errorf("Get() error = %v, want a decoding error", err)
	}
	if err := c.KV.Put(t.Context(), "a", nil, 0); err == nil || !strings.Contains(err.Error(), "is not an agent") {
		t.Errorf("Put() = %v, want an error saying that the responder is not an agent", err)
	}
}

func TestCallHonorsCanceledContext(t *testing.T) {
	c, _, _ := newTestClient(t)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := c.Status.Leader(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("Leader() error = %v, want context.Canceled", err)
	}
}
