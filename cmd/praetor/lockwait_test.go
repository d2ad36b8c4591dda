package main

import (
	"context"
	"io"
	"net/http/httptest"
	"strings"
	"testing"

	"praetor/api"
	"praetor/api/apitest"
	"praetor/api/client"
)

func TestWaitingLockNamesHolders(t *testing.T) {
	srv := httptest.NewServer(api.New(api.Config{Datacenter: "dc1", Store: apitest.NewStore(), Agent: &apitest.Agent{}}))
	defer srv.Close()
	if status := registerInCatalog(t, srv.URL,
		`{"Node": "n1", "Address": "10.0.0.1", "Check": {"CheckID": "serfHealth", "Name": "serf", "Status": "passing"}}`); status != "" {
		t.Fatal(status)
	}
	c, err := client.New(client.Config{Address: srv.URL})
	if err != nil {
		t.Fatal(err)
	}
	for prefix, n := range map[string]int{"lock": 1, "semaphore": 2} {
		inv := &invocation{streams: newStreams(nil, nil, io.Discard), client: c}
		for range n {
			l, err := acquireLock(t.Context(), inv, prefix, lockOptions{maxHolders: n, name: "mailer"})
			if err != nil {
				t.Fatal(err)
			}
			defer l.Unlock(t.Context())
		}
		ctx, cancel := context.WithCancel(t.Context())
		stderr := cancelOnText{new(strings.Builder), "\n", cancel}
		inv.stderr.raw = stderr
		_, err := acquireLock(ctx, inv, prefix, lockOptions{maxHolders: n})
		cancel()
		if got := stderr.String(); err == nil || !strings.HasPrefix(got, "Waiting for "+prefix+"/.lock, held by ") ||
			strings.Count(got, `("mailer" on node n1)`) != n {
			t.Errorf("%s: %v: %s", prefix, err, got)
		}
	}
}
