package client_test

import (
	"context"
	"fmt"
	"net/http/httptest"

	"praetor/api"
	"praetor/api/apitest"
	"praetor/api/client"
	"praetor/kv"
)

// startAgent starts a test agent with one node, n1, and returns a client for it.
func startAgent() (c *client.Client, stop func()) {
	srv := httptest.NewServer(api.New(api.Config{Datacenter: "dc1", Store: apitest.NewStore(), Agent: &apitest.Agent{}}))
	c, err := client.New(client.Config{Address: srv.URL})
	if err == nil {
		err = c.Catalog.Register(context.Background(), api.CatalogRegistration{Node: "n1", Address: "10.0.0.1"})
	}
	if err != nil {
		panic(err)
	}
	return c, srv.Close
}

// This example uses a lock to keep two instances of a job from running concurrently. It
// stops the job if the lock may have been lost.
func ExampleClient_Lock() {
	c, stop := startAgent()
	defer stop()
	ctx := context.Background()
	// NoLockDelay also disables the node check, which the example's agent lacks.
	l, err := c.Lock(ctx, "jobs/nightly/.lock", client.LockOptions{Value: []byte("n1"), LockDelay: client.NoLockDelay})
	if err != nil {
		panic(err)
	}
	select {
	case <-l.Context().Done():
		fmt.Println("stopped:", context.Cause(l.Context()))
	default:
		e, _, _ := c.KV.Get(ctx, "jobs/nightly/.lock", client.QueryOptions{})
		fmt.Printf("held by %s, with a fence: %t\n", e.Value, l.Fence == e.ModifyIndex)
	}
	fmt.Println("unlocked:", l.Unlock(ctx))
	// Output:
	// held by n1, with a fence: true
	// unlocked: <nil>
}

// The elected candidate is the leader until its function returns or the lock may have
// been lost.
func ExampleClient_Campaign() {
	c, stop := startAgent()
	defer stop()
	o := client.LockOptions{Value: []byte("10.0.0.1:80"), LockDelay: client.NoLockDelay}
	err := c.Campaign(context.Background(), "mailer/leader", o, func(ctx context.Context, fence uint64) error {
		e, _, err := c.KV.Get(ctx, "mailer/leader", client.QueryOptions{})
		fmt.Printf("%s leads\n", e.Value)
		return err
	})
	fmt.Println("done:", err)
	// Output:
	// 10.0.0.1:80 leads
	// done: <nil>
}

// Watch yields the current value first, and then the new value after each change.
func ExampleWatch() {
	c, stop := startAgent()
	defer stop()
	ctx := context.Background()
	read := func(ctx context.Context, o client.QueryOptions) (*kv.Entry, client.QueryMeta, error) {
		return c.KV.Get(ctx, "greeting", o)
	}
	for _, text := range []string{"hello", "good morning"} {
		_ = c.KV.Put(ctx, "greeting", []byte(text), 0)
		for e, err := range client.Watch(ctx, client.QueryOptions{}, read) {
			fmt.Printf("%s, %v\n", e.Value, err)
			break
		}
	}
	// Output:
	// hello, <nil>
	// good morning, <nil>
}

// This example writes a key, reads it, and then updates it with check-and-set, which
// succeeds only if the key has not changed since the read.
func Example() {
	srv := httptest.NewServer(api.New(api.Config{Datacenter: "dc1", Store: apitest.NewStore(), Agent: &apitest.Agent{}}))
	defer srv.Close()
	c, err := client.New(client.Config{Address: srv.URL})
	if err != nil {
		panic(err)
	}
	ctx := context.Background()
	if err := c.KV.Put(ctx, "greeting", []byte("hello"), 0); err != nil {
		panic(err)
	}
	e, meta, err := c.KV.Get(ctx, "greeting", client.QueryOptions{})
	if err != nil {
		panic(err)
	}
	fmt.Printf("%s at index %d\n", e.Value, meta.Index)

	e.Value = []byte("good morning")
	for range 2 {
		changed, err := c.KV.CAS(ctx, *e)
		fmt.Println("changed:", changed, err)
	}
	// Output:
	// hello at index 11
	// changed: true <nil>
	// changed: false <nil>
}
