package agent

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"praetor/catalog"
	"praetor/internal/access"
	"praetor/internal/acl"
	"praetor/internal/agent/transport"
	"praetor/internal/lib/network/memnet"
	"praetor/internal/security"
	"praetor/internal/state"
	"praetor/kv"
	"praetor/swim"
	"praetor/swim/coordinate"
)

func TestDriverForgetsRequestsHoweverTheyEnd(t *testing.T) {
	for _, expect := range []string{"1", "3"} { // with and without a leader
		synctest.Test(t, func(t *testing.T) {
			d := startInMemory(t, memnet.New(1), 1, "", "-server", "-bootstrap-expect="+expect).server.driver
			var requests sync.WaitGroup
			for _, timeout := range []time.Duration{0, time.Second, time.Hour} {
				ctx, cancel := context.WithTimeout(t.Context(), timeout)
				defer cancel()
				for range 2 * holdThreshold {
					requests.Go(func() { d.Write(ctx, state.KVCommand(kv.Command{Key: "a"})) })
					requests.Go(func() { d.Write(ctx, []byte("invalid")) })
					requests.Go(func() { d.Barrier(ctx, state.Consistent) })
					requests.Go(func() { d.Renew(ctx, "unknown") })
				}
				requests.Go(func() { d.prepareShutdown(ctx) })
			}
			start := time.Now()
			requests.Wait()
			d.Call(t.Context(), func(time.Duration) {
				// Anti-entropy may have a request of its own in flight.
				if len(d.pending) > 1 || len(d.shutdownWaiters) > 0 || time.Since(start) > time.Minute {
					t.Errorf("after %v, %d requests and %d shutdowns remain", time.Since(start), len(d.pending), len(d.shutdownWaiters))
				}
			})
		})
	}
}

// What an agent enforces depends only on the current mode, not on earlier ones.
func TestSecurityModeLeavesNothingBehind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for i, flags := range [][]string{nil, {"-server"}} {
			a := startInMemory(t, memnet.New(1), 1, "", append(flags, "-encrypt="+gossipKey)...)
			synctest.Wait()
			seen := map[security.Mode]string{}
			for _, mode := range []security.Mode{0, security.ACL, 0, security.Transport, security.ACL, security.Transport, 0} {
				a.enforce(security.Record{Mode: mode})
				got := fmt.Sprint(a.aclRefusal() != nil, a.aclGuard.ChecksTokens(), a.trust.Rule())
				if want, ok := seen[mode]; ok && got != want {
					t.Errorf("agent %d enforces mode %v as %s, and earlier as %s", i, mode, got, want)
				}
				seen[mode] = got
			}
			if seen[0] == seen[security.ACL] {
				t.Errorf("agent %d does not enforce ACLs: %v", i, seen)
			}
		}
	})
}

// Each request that agents make on their own behalf checks the caller's token.
func TestAgentRequestsSeeOnlyWhatTokenAllows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := startInMemory(t, memnet.New(1), 1, `acl { enabled = true, default_policy = "deny" }`, "-server", "-bootstrap")
		own := a.agentToken().NewContext(t.Context())
		for _, name := range []string{"web", "db"} {
			_, err := a.cluster.Write(own, state.RegisterCommand(catalog.Registration{
				Node: catalog.Node{Node: "x", Address: "10.0.0.9"}, Service: &catalog.Service{ID: name, Service: name},
				Checks: []catalog.Check{{Node: "x", CheckID: name, Name: name, ServiceID: name, Status: catalog.Passing}},
			}))
			if err != nil {
				t.Fatal(err)
			}
		}
		for i, c := range []struct{ rules, want string }{
			{`node "x" { policy = "read" } service_prefix "" { policy = "read" }`, "2 2 false true true"},
			{`node "x" { policy = "read" } service "db" { policy = "read" }`, "1 1 true true true"},
			{`service_prefix "" { policy = "read" } operator = "write"`, "0 0 true true true"},
			{`node "x" { policy = "write" }`, "0 0 true false false"},
		} {
			id := fmt.Sprint("id", i)
			token := &acl.Token{AccessorID: id, SecretID: "secret-" + id, Grants: acl.Grants{Policies: []acl.Link{{ID: id}}}}
			for _, row := range []acl.Row{&acl.Policy{ID: id, Name: id, Rules: c.rules}, token} {
				if _, err := a.aclGuard.Write(t.Context(), acl.Put(acl.OpCreate, row)); err != nil {
					t.Fatal(err)
				}
			}
			if got := requestsWith(access.Credential{Secret: token.SecretID}.NewContext(t.Context()), a.cluster); got != c.want {
				t.Errorf("%s: got %s, want %s", c.rules, got, c.want)
			}
		}
	})
}

// requestsWith returns how many services and checks of node x are visible, whether some are hidden,
// and whether updating its coordinate and deregistering it are denied.
func requestsWith(ctx context.Context, c transport.Cluster) string {
	v, _ := c.NodeEntries(ctx, "x")
	coordErr := c.UpdateCoordinate(ctx, "x", coordinate.Origin())
	_, err := c.Write(ctx, state.DeregisterCommand(catalog.Deregistration{Node: "x"}))
	return fmt.Sprint(len(v.Services), len(v.Checks), v.Partial, errors.Is(coordErr, acl.ErrDenied), errors.Is(err, acl.ErrDenied))
}

func TestDatacenterLeavesAndRejoinsWANRepeatedly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, ctx := memnet.New(1), t.Context()
		n.AddRule(memnet.Rule{From: netip.MustParseAddr("10.0.0.3"), Delay: 300 * time.Millisecond})
		a := startInMemory(t, n, 1, "", "-server", "-bootstrap")
		b := startInMemory(t, n, 2, "", "-server", "-node=b", "-retry-join=10.0.0.1")
		remote := startInMemory(t, n, 3, "", "-server", "-bootstrap", "-datacenter=dc2")
		expect := func(err error, joined bool) {
			t.Helper()
			time.Sleep(15 * time.Second)
			for _, s := range []*memoryAgent{a, b} {
				var alive []string
				for _, m := range s.server.federation.Pool.Members() {
					if m.State == swim.Alive {
						alive = append(alive, m.Name)
					}
				}
				got, read := strings.Join(alive, " "), s.get("/v1/catalog/nodes?dc=dc2")
				if want := map[bool]string{true: "b.dc1 n.dc1 n.dc2", false: "b.dc1 n.dc1"}[joined]; err != nil || got != want ||
					(read.Code == 200) != joined || s.server.federation.HasLeft() == joined {
					t.Fatalf("error %v; %s sees %s and reads %d %s; want %s", err, s.cfg.Node.Name, got, read.Code, read.Body, want)
				}
			}
		}
		time.Sleep(15 * time.Second)
		expect(remote.Join(ctx, "10.0.0.1", true), true)
		for _, s := range []*memoryAgent{a, b} {
			expect(errors.Join(s.LeaveWAN(ctx), s.LeaveWAN(ctx)), false)
			if s.Join(ctx, "10.0.0.9", true) == nil {
				t.Error("joined through an unused address")
			}
			expect(nil, false)
			expect(s.Join(ctx, "10.0.0.3", true), true)
		}
	})
}
