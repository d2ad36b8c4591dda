package api_test

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"praetor/api"
	"praetor/api/apitest"
	"praetor/internal/diagnosis"
	"praetor/internal/server"
	"praetor/swim/coordinate"
)

// soleAgent is the only member of its LAN pool, and has the optional methods of an agent.
type soleAgent struct{ *apitest.Agent }

func (a soleAgent) Members(wan bool) []api.Member {
	if wan {
		return []api.Member{
			{Name: "n1.dc1", Tags: map[string]string{"dc": "dc1"}}, {Name: "n1.x.dc2", Tags: map[string]string{"dc": "dc2"}},
		}
	}
	return a.Agent.Members(false)[:1]
}

func (a soleAgent) Self() api.Self {
	self := a.Agent.Self()
	self.Coord = &coordinate.Coordinate{}
	return self
}

func (soleAgent) RecentLog(level slog.Level) [][]byte {
	return [][]byte{[]byte("first\n"), fmt.Appendln(nil, level)}
}

func (soleAgent) ReloadAndReport(context.Context) ([]string, error) {
	return []string{"a", "a", "b", "c", "d", "e"}, nil
}

func TestOptionalAgentFeatures(t *testing.T) {
	w := newACLWorld(t.Context(), false, false).bootstrap()
	w.api = api.New(api.Config{Datacenter: "dc1", Agent: soleAgent{w.agent}, Store: w.store, Access: w.guard})
	w.grant("own", rulesFor([]string{"node:read:n1"}, -1))
	w.want(t, "root", "GET agent/monitor?recent&loglevel=warn", "200: first\nWARN\nlevel=WARN")
	w.want(t, "root", "GET agent/monitor", "200: level=INFO")
	w.want(t, "root", "GET agent/monitor?recent&logjson", "400: ")
	w.want(t, "root", "PUT agent/force-leave/n2?wan", "400: ")
	w.want(t, "own", "GET coordinate/nodes", `"Node":"n1"`)
	w.want(t, "", "GET coordinate/nodes", "200: []")
	w.want(t, "own", "GET coordinate/node/n1", `"Node":"n1"`)
	w.want(t, "root", "GET coordinate/node/n2", "404: ")
	if body := w.send("own", "GET agent/members?wan").Body.String(); !strings.Contains(body, "n1.dc1") || strings.Contains(body, "dc2") {
		t.Errorf("WAN members: got %s, want only n1.dc1", body)
	}
	const warnings = `[299 praetor "a" 299 praetor "b" 299 praetor "c" 299 praetor "d"]`
	if got := fmt.Sprint(w.send("root", "PUT agent/reload").Header().Values("Warning")); got != warnings {
		t.Errorf("reload: got the warnings %s, want %s", got, warnings)
	}
}

// hungStore is a server whose leader does not respond.
type hungStore struct{ *apitest.Store }

func (hungStore) ServerHealth(ctx context.Context) (server.Health, error) {
	<-ctx.Done()
	return server.Health{}, ctx.Err()
}

// The requests with which an operator diagnoses an outage do not wait long for other servers.
func TestDiagnosisDoesNotWaitForHungServers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := api.Config{Datacenter: "dc1", Agent: &apitest.Agent{},
			Cluster: func() diagnosis.Cluster { return diagnosis.Cluster{Self: "n1", Leader: "id-2"} },
			Forward: http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })}
		client := api.New(cfg)
		cfg.Store = hungStore{apitest.NewStore()}
		follower := api.New(cfg)
		for _, test := range []struct {
			agent *api.API
			path  string
			want  time.Duration
		}{
			{client, "agent/status", 2 * time.Second}, {follower, "agent/status", 500 * time.Millisecond},
			{follower, "operator/raft/configuration?stale", 250 * time.Millisecond},
		} {
			start := time.Now()
			if get(test.agent, "/v1/"+test.path); time.Since(start) != test.want {
				t.Errorf("%s took %v, want %v", test.path, time.Since(start), test.want)
			}
		}
	})
}

func TestStreamEndsWhenItsTokenIsDeleted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newACLWorld(t.Context(), false, false).bootstrap()
		w.api = api.New(api.Config{Datacenter: "dc1", Agent: w.agent, Store: w.store, Access: w.guard})
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		defer cancel()
		r, rec := newRequest(ctx, "GET agent/metrics/stream"), httptest.NewRecorder()
		r.Header.Set("X-Consul-Token", w.grant("own", rulesFor([]string{"agent:read:n1"}, -1)))
		time.AfterFunc(25*time.Second, func() { w.mustSend(t, "DELETE acl/token/own-accessor") })
		if w.api.ServeHTTP(rec, r); strings.Count(rec.Body.String(), "\n") != 3 {
			t.Errorf("got %d lines, want the 3 from before the deletion", strings.Count(rec.Body.String(), "\n"))
		}
	})
}

// The header describes the last evaluation of a blocking query, not an earlier one.
func TestFilteredHeaderIsClearedWhenNothingIsHiddenAnymore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newACLWorld(t.Context(), true, false).bootstrap()
		w.grant("own", rulesFor([]string{"key:deny:hidden"}, -1))
		index := w.store.Put("hidden", "1")
		time.AfterFunc(time.Second, func() { w.mustSend(t, "DELETE kv/hidden", "PUT kv/visible") })
		rec := w.send("own", fmt.Sprint("GET kv/?keys&index=", index))
		if rec.Body.String() != `["visible"]` || rec.Header().Get("X-Consul-Results-Filtered-By-ACLs") != "" {
			t.Errorf("got %s with the headers %v", rec.Body, rec.Header())
		}
	})
}

func TestRevertWithStalePlanChangesNothing(t *testing.T) {
	w := newWorld()
	w.mustSend(t, "PUT history/tracked/a/", "PUT kv/a/1 old", "PUT kv/a/2 old")
	to, backup := w.store.View().Index, w.send("", "GET snapshot").Body.String()
	w.store.Put("a/2", "new")
	last := w.store.Put("a/1", "new")
	const revert = "PUT history/revert/a/?recurse&to=%d&cas=%d"
	w.want(t, "", fmt.Sprintf(revert, to, last-1), "409: ")
	w.want(t, "", "GET kv/a/2?raw", "200: new")
	w.want(t, "", fmt.Sprintf(revert, to, last), "200: ")
	w.want(t, "", "GET kv/a/2?raw", "200: old")
	planned := w.store.View().Index
	w.mustSend(t, "PUT snapshot "+backup)
	if rec := w.send("", fmt.Sprintf(revert, to-1, planned)); rec.Code == http.StatusOK {
		t.Errorf("a plan from before a restore: got 200 %s, want an error", rec.Body)
	}
}

func TestRestoreWarnsAboutTokensIfACLsAreDisabled(t *testing.T) {
	for backup, want := range map[string]bool{
		newACLWorld(t.Context(), false, false).bootstrap().send("root", "GET snapshot").Body.String(): true,
		newWorld().send("", "GET snapshot").Body.String():                                             false,
	} {
		rec := newWorld().send("", "PUT snapshot "+backup)
		if rec.Code != http.StatusOK || strings.Contains(fmt.Sprint(rec.Header()), "ACLs are disabled") != want {
			t.Errorf("got %d with the headers %v, want a warning = %v", rec.Code, rec.Header(), want)
		}
	}
}
