package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"praetor/api"
	"praetor/internal/dev/process"
)

// These tests cover the user-visible side of gossip (members, force-leave and events)
// on three servers and a client.

// serverNames are the node names in a three-server cluster.
var serverNames = []string{"s1", "s2", "s3"}

// memberNames returns the names of the members with the given status.
func memberNames(p *process.Agent, query string, status api.MemberStatus) (list []string) {
	p.T.Helper()
	for _, m := range process.GetJSON[[]api.Member](p, "/v1/agent/members"+query) {
		if m.Status == status {
			list = append(list, m.Name)
		}
	}
	return list
}

// awaitMembers waits until the members with the given status are exactly want.
func awaitMembers(p *process.Agent, query string, status api.MemberStatus, want ...string) {
	p.T.Helper()
	process.Eventually(p.T, func() string {
		if got := memberNames(p, query, status); !slices.Equal(got, want) {
			return fmt.Sprintf("%s sees %v as %v, want %v", p.IP, got, status, want)
		}
		return ""
	})
}

func TestMembersListsAllAgents(t *testing.T) {
	t.Parallel()
	ps := process.StartCluster(t, 3)
	client := startClient(t, ps[0].IP).AwaitReady()
	all := memberNames(ps[0], "", api.MemberAlive)
	process.Eventually(t, func() string {
		all = memberNames(ps[0], "", api.MemberAlive)
		if len(all) != 4 {
			return fmt.Sprint(all)
		}
		return ""
	})
	awaitMembers(client, "", api.MemberAlive, all...)

	out, _, code := runCLI(t, "members", client.AddrFlag(), "-detailed")
	for _, want := range []string{"role=consul", "role=node", "dc=dc1", "port=8300", "build=", "id="} {
		if code != 0 || !strings.Contains(out, want) {
			t.Errorf("members -detailed: exit %d, no %s in\n%s", code, want, out)
		}
	}
	out, _, code = runCLI(t, "members", client.AddrFlag(), "-status=^alive$")
	if code != 0 || strings.Count(out, "\n") != 5 || !strings.Contains(out, client.IP+":8301") {
		t.Errorf("members -status=^alive$: exit %d\n%s", code, out)
	}
	if _, _, code := runCLI(t, "members", client.AddrFlag(), "-status=failed"); code != 2 {
		t.Errorf("members -status=failed: exit %d, want 2 for no match", code)
	}
	var raw []map[string]any
	if err := json.Unmarshal([]byte(client.MustDo(200, "GET", "/v1/agent/members", "").Body), &raw); err != nil {
		t.Fatal(err)
	}
	for _, field := range []string{
		"Name", "Addr", "Port", "Tags", "Status", "ProtocolMin", "ProtocolMax", "ProtocolCur", "DelegateMin", "DelegateMax", "DelegateCur",
	} {
		if _, ok := raw[0][field]; !ok {
			t.Errorf("no %s in %v", field, raw[0])
		}
	}
	// Programs that require a minimum Consul version read it from these two places. The
	// members command shows the Praetor release instead.
	for _, p := range ps { // the leader registers the servers after it is elected
		awaitText(client, "/v1/catalog/service/consul", `"`+p.IP+`"`)
	}
	self := process.GetJSON[api.Self](client, "/v1/agent/self")
	servers := process.GetJSON[[]struct{ ServiceMeta map[string]string }](client, "/v1/catalog/service/consul")
	if !strings.HasPrefix(self.Config.Version, "1.13.0+") || len(servers) != 3 || servers[0].ServiceMeta["version"] != self.Config.Version {
		t.Errorf("agent version = %q, server versions = %v", self.Config.Version, servers)
	}
	if !strings.Contains(out, " "+version+" ") {
		t.Errorf("members does not show release %s:\n%s", version, out)
	}
	// A client is not in the WAN pool and, like Consul, returns an empty list.
	if resp := client.MustDo(200, "GET", "/v1/agent/members?wan=1", ""); strings.TrimSpace(resp.Body) != "[]" {
		t.Errorf("WAN members of a client: %s", resp.Body)
	}
}

func TestForceLeaveAndPrune(t *testing.T) {
	t.Parallel()
	ps := process.StartCluster(t, 3)
	client := startClient(t, ps[0].IP).AwaitReady()
	forceLeave := func(args ...string) (string, int) {
		_, stderr, code := runCLI(t, append([]string{"force-leave", ps[1].AddrFlag()}, args...)...)
		return stderr, code
	}
	awaitText(ps[1], "/v1/catalog/node/client", `"client"`)
	awaitMembers(ps[1], "", api.MemberAlive, append([]string{"client"}, serverNames...)...)
	if text, code := forceLeave("nobody"); code != 1 || !strings.Contains(text, "no member") {
		t.Errorf("force-leave nobody: exit %d, %s", code, text)
	}
	if text, code := forceLeave("client"); code != 1 || !strings.Contains(text, "alive") {
		t.Errorf("force-leave of a live member: exit %d, %s", code, text)
	}
	client.Kill()
	awaitMembers(ps[1], "", api.MemberFailed, "client")
	if text, code := forceLeave("client"); code != 0 {
		t.Fatalf("force-leave: exit %d, %s", code, text)
	}
	for _, p := range ps {
		awaitMembers(p, "", api.MemberLeft, "client")
	}
	process.Eventually(t, func() string {
		if resp, _ := ps[1].Do("GET", "/v1/catalog/node/client", ""); strings.TrimSpace(resp.Body) != "null" {
			return "the client is still in the catalog: " + resp.Body
		}
		return ""
	})
	if text, code := forceLeave("-prune", "client"); code != 0 {
		t.Fatalf("force-leave -prune: exit %d, %s", code, text)
	}
	for _, p := range ps {
		awaitMembers(p, "", api.MemberLeft)
	}
	if text, code := forceLeave("client"); code != 1 || !strings.Contains(text, "no member") {
		t.Errorf("force-leave of a pruned member: exit %d, %s", code, text)
	}
	client.Start() // a pruned member can rejoin
	awaitMembers(ps[2], "", api.MemberAlive, append([]string{"client"}, serverNames...)...)
}

func TestEventsReachOnlyMatchingAgents(t *testing.T) {
	t.Parallel()
	ps := process.StartCluster(t, 3)
	client := startClient(t, ps[0].IP).AwaitReady()
	client.MustDo(200, "PUT", "/v1/agent/service/register", `{"Name": "web", "Tags": ["v2"]}`)
	fire := func(args ...string) string {
		out, stderr, code := runCLI(t, append([]string{"event", ps[2].AddrFlag()}, args...)...)
		id, ok := strings.CutPrefix(out, "Event ID: ")
		if code != 0 || !ok {
			t.Fatalf("event %v: exit %d %s%s", args, code, out, stderr)
		}
		return strings.TrimSpace(id)
	}
	received := func(p *process.Agent, name string) []api.UserEvent {
		return process.GetJSON[[]api.UserEvent](p, "/v1/event/list?name="+name)
	}
	process.Eventually(t, func() string {
		if got := memberNames(ps[2], "", api.MemberAlive); len(got) != 4 {
			return fmt.Sprint(got)
		}
		return ""
	})
	forWeb := fire("-name=deploy", "-service=^web$", "-tag=v2", "1609030")
	awaitText(client, "/v1/event/list", forWeb) // gossip does not preserve the order of events
	forAll := fire("-name=all")
	for _, p := range append(slices.Clone(ps), client) {
		process.Eventually(t, func() string {
			if e := received(p, "all"); len(e) != 1 || e[0].ID != forAll || e[0].Version != 1 || e[0].LTime == 0 {
				return fmt.Sprintf("%s received %v", p.IP, e)
			}
			return ""
		})
		e := received(p, "deploy")
		switch {
		case p != client && len(e) > 0:
			t.Errorf("%s, which has no such service, received %v", p.IP, e)
		case p == client && (len(e) != 1 || e[0].ID != forWeb || string(e[0].Payload) != "1609030" || e[0].TagFilter != "v2"):
			t.Errorf("the client received %v", e)
		}
	}
	// A blocking query on the event list returns when the next event arrives.
	index := client.MustDo(200, "GET", "/v1/event/list", "").Header.Get("X-Consul-Index")
	next := make(chan process.Response)
	go func() {
		resp, _ := client.Do("GET", "/v1/event/list?wait=100s&index="+index, "")
		next <- resp
	}()
	last := fire("-name=last", "-node=^client$")
	if resp := <-next; resp.Status != http.StatusOK || !strings.Contains(resp.Body, last) {
		t.Errorf("blocking query returned %d %s, want event %s", resp.Status, resp.Body, last)
	}
	mustFail(t, "512", "event", client.AddrFlag(), "-name=big", strings.Repeat("x", 513))
	mustFail(t, "-name", "event", client.AddrFlag())
}

// Servers in two datacenters see each other only in the WAN pool. A LAN pool never
// accepts an agent from another datacenter.
func TestDatacentersShareOnlyWANPool(t *testing.T) {
	t.Parallel()
	east := startSingleServer(t, "-node=s", fastWANGossip, "-dc=east")
	west := startSingleServer(t, "-node=s", fastWANGossip, "-dc=west", "-retry-join-wan="+east.IP)
	for _, p := range []*process.Agent{east, west} {
		awaitMembers(p, "?wan=1", api.MemberAlive, "s.east", "s.west")
		awaitMembers(p, "", api.MemberAlive, "s")
	}
	out, _, code := runCLI(t, "members", "-wan", west.AddrFlag())
	if code != 0 || !strings.Contains(out, "s.east") || !strings.Contains(out, east.IP+":8302") || !strings.Contains(out, "server") {
		t.Errorf("members -wan: exit %d\n%s", code, out)
	}
	if a, err := west.Do("PUT", "/v1/agent/join/"+east.IP, ""); err != nil || a.Status == 200 {
		t.Errorf("the LAN pools of two datacenters were joined: %v %+v", err, a)
	}
	west.MustDo(200, "PUT", "/v1/agent/join/"+east.IP+"?wan=1", "")

	// A server that is killed and pruned disappears from the WAN pool too.
	west.Kill()
	awaitMembers(east, "?wan=1", api.MemberFailed, "s.west")
	east.MustDo(200, "PUT", "/v1/agent/force-leave/s.west?prune", "")
	awaitMembers(east, "?wan=1", api.MemberFailed)
	// It rejoins using the addresses saved in its data directory.
	west.Args = slices.DeleteFunc(west.Args, func(a string) bool { return strings.HasPrefix(a, "-retry-join-wan") })
	west.Start()
	awaitMembers(east, "?wan=1", api.MemberAlive, "s.east", "s.west")
}
