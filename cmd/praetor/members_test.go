package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"praetor/api"
)

// These tests cover the user-visible side of gossip (members, force-leave and events)
// on three servers and a client.

// serverNames are the node names in a three-server cluster.
var serverNames = []string{"s1", "s2", "s3"}

// memberNames returns the names of the members with the given status.
func memberNames(p *agentProcess, query string, status api.MemberStatus) (list []string) {
	p.t.Helper()
	for _, m := range getJSON[[]api.Member](p, "/v1/agent/members"+query) {
		if m.Status == status {
			list = append(list, m.Name)
		}
	}
	return list
}

// awaitMembers waits until the members with the given status are exactly want.
func (p *agentProcess) awaitMembers(query string, status api.MemberStatus, want ...string) {
	p.t.Helper()
	eventually(p.t, func() string {
		if got := memberNames(p, query, status); !slices.Equal(got, want) {
			return fmt.Sprintf("%s sees %v as %v, want %v", p.ip, got, status, want)
		}
		return ""
	})
}

func TestMembersListsAllAgents(t *testing.T) {
	t.Parallel()
	ps := startCluster(t, 3)
	client := startClient(t, ps[0].ip).awaitReady()
	all := memberNames(ps[0], "", api.MemberAlive)
	eventually(t, func() string {
		all = memberNames(ps[0], "", api.MemberAlive)
		if len(all) != 4 {
			return fmt.Sprint(all)
		}
		return ""
	})
	client.awaitMembers("", api.MemberAlive, all...)

	out, _, code := runCLI(t, "members", "-http-addr="+client.ip+":8500", "-detailed")
	for _, want := range []string{"role=consul", "role=node", "dc=dc1", "port=8300", "build=", "id="} {
		if code != 0 || !strings.Contains(out, want) {
			t.Errorf("members -detailed: exit %d, no %s in\n%s", code, want, out)
		}
	}
	out, _, code = runCLI(t, "members", "-http-addr="+client.ip+":8500", "-status=^alive$")
	if code != 0 || strings.Count(out, "\n") != 5 || !strings.Contains(out, client.ip+":8301") {
		t.Errorf("members -status=^alive$: exit %d\n%s", code, out)
	}
	if _, _, code := runCLI(t, "members", "-http-addr="+client.ip+":8500", "-status=failed"); code != 2 {
		t.Errorf("members -status=failed: exit %d, want 2 for no match", code)
	}
	var raw []map[string]any
	if err := json.Unmarshal([]byte(client.mustDo(200, "GET", "/v1/agent/members", "").body), &raw); err != nil {
		t.Fatal(err)
	}
	for _, field := range []string{"Name", "Addr", "Port", "Tags", "Status", "ProtocolMin", "ProtocolMax", "ProtocolCur", "DelegateMin", "DelegateMax", "DelegateCur"} {
		if _, ok := raw[0][field]; !ok {
			t.Errorf("no %s in %v", field, raw[0])
		}
	}
	// Programs that require a minimum Consul version read it from these two places. The
	// members command shows the Praetor release instead.
	for _, p := range ps { // the leader registers the servers after it is elected
		client.awaitText("/v1/catalog/service/consul", `"`+p.ip+`"`)
	}
	self := getJSON[api.Self](client, "/v1/agent/self")
	servers := getJSON[[]struct{ ServiceMeta map[string]string }](client, "/v1/catalog/service/consul")
	if !strings.HasPrefix(self.Config.Version, "1.13.0+") || len(servers) != 3 || servers[0].ServiceMeta["version"] != self.Config.Version {
		t.Errorf("agent version = %q, server versions = %v", self.Config.Version, servers)
	}
	if !strings.Contains(out, " "+version+" ") {
		t.Errorf("members does not show release %s:\n%s", version, out)
	}
	// A client is not in the WAN pool and, like Consul, returns an empty list.
	if resp := client.mustDo(200, "GET", "/v1/agent/members?wan=1", ""); strings.TrimSpace(resp.body) != "[]" {
		t.Errorf("WAN members of a client: %s", resp.body)
	}
}

func TestForceLeaveAndPrune(t *testing.T) {
	t.Parallel()
	ps := startCluster(t, 3)
	client := startClient(t, ps[0].ip).awaitReady()
	forceLeave := func(args ...string) (string, int) {
		_, stderr, code := runCLI(t, append([]string{"force-leave", "-http-addr=" + ps[1].ip + ":8500"}, args...)...)
		return stderr, code
	}
	eventually(t, func() string {
		if resp, _ := ps[1].do("GET", "/v1/catalog/node/client", ""); !strings.Contains(resp.body, `"client"`) {
			return "the client is not in the catalog"
		}
		return ""
	})
	ps[1].awaitMembers("", api.MemberAlive, append([]string{"client"}, serverNames...)...)
	if text, code := forceLeave("nobody"); code != 1 || !strings.Contains(text, "no member") {
		t.Errorf("force-leave nobody: exit %d, %s", code, text)
	}
	if text, code := forceLeave("client"); code != 1 || !strings.Contains(text, "alive") {
		t.Errorf("force-leave of a live member: exit %d, %s", code, text)
	}
	client.kill()
	ps[1].awaitMembers("", api.MemberFailed, "client")
	if text, code := forceLeave("client"); code != 0 {
		t.Fatalf("force-leave: exit %d, %s", code, text)
	}
	for _, p := range ps {
		p.awaitMembers("", api.MemberLeft, "client")
	}
	eventually(t, func() string {
		if resp, _ := ps[1].do("GET", "/v1/catalog/node/client", ""); strings.TrimSpace(resp.body) != "null" {
			return "the client is still in the catalog: " + resp.body
		}
		return ""
	})
	if text, code := forceLeave("-prune", "client"); code != 0 {
		t.Fatalf("force-leave -prune: exit %d, %s", code, text)
	}
	for _, p := range ps {
		p.awaitMembers("", api.MemberLeft)
	}
	if text, code := forceLeave("client"); code != 1 || !strings.Contains(text, "no member") {
		t.Errorf("force-leave of a pruned member: exit %d, %s", code, text)
	}
	client.run() // a pruned member can rejoin
	ps[2].awaitMembers("", api.MemberAlive, append([]string{"client"}, serverNames...)...)
}

func TestEventsReachOnlyMatchingAgents(t *testing.T) {
	t.Parallel()
	ps := startCluster(t, 3)
	client := startClient(t, ps[0].ip).awaitReady()
	client.mustDo(200, "PUT", "/v1/agent/service/register", `{"Name": "web", "Tags": ["v2"]}`)
	fire := func(args ...string) string {
		out, stderr, code := runCLI(t, append([]string{"event", "-http-addr=" + ps[2].ip + ":8500"}, args...)...)
		id, ok := strings.CutPrefix(out, "Event ID: ")
		if code != 0 || !ok {
			t.Fatalf("event %v: exit %d %s%s", args, code, out, stderr)
		}
		return strings.TrimSpace(id)
	}
	received := func(p *agentProcess, name string) []api.UserEvent {
		return getJSON[[]api.UserEvent](p, "/v1/event/list?name="+name)
	}
	eventually(t, func() string {
		if got := memberNames(ps[2], "", api.MemberAlive); len(got) != 4 {
			return fmt.Sprint(got)
		}
		return ""
	})
	forWeb := fire("-name=deploy", "-service=^web$", "-tag=v2", "1609030")
	client.awaitText("/v1/event/list", forWeb) // gossip does not preserve the order of events
	forAll := fire("-name=all")
	for _, p := range append(slices.Clone(ps), client) {
		eventually(t, func() string {
			if e := received(p, "all"); len(e) != 1 || e[0].ID != forAll || e[0].Version != 1 || e[0].LTime == 0 {
				return fmt.Sprintf("%s received %v", p.ip, e)
			}
			return ""
		})
		e := received(p, "deploy")
		switch {
		case p != client && len(e) > 0:
			t.Errorf("%s, which has no such service, received %v", p.ip, e)
		case p == client && (len(e) != 1 || e[0].ID != forWeb || string(e[0].Payload) != "1609030" || e[0].TagFilter != "v2"):
			t.Errorf("the client received %v", e)
		}
	}
	// A blocking query on the event list returns when the next event arrives.
	index := client.mustDo(200, "GET", "/v1/event/list", "").header.Get("X-Consul-Index")
	next := make(chan response)
	go func() {
		resp, _ := client.do("GET", "/v1/event/list?wait=100s&index="+index, "")
		next <- resp
	}()
	last := fire("-name=last", "-node=^client$")
	if resp := <-next; resp.status != http.StatusOK || !strings.Contains(resp.body, last) {
		t.Errorf("blocking query returned %d %s, want event %s", resp.status, resp.body, last)
	}
	if _, stderr, code := runCLI(t, "event", "-http-addr="+client.ip+":8500", "-name=big", strings.Repeat("x", 513)); code != 1 || !strings.Contains(stderr, "512") {
		t.Errorf("a payload of 513 bytes: exit %d, %s", code, stderr)
	}
	if _, stderr, code := runCLI(t, "event", "-http-addr="+client.ip+":8500"); code != 1 || !strings.Contains(stderr, "-name") {
		t.Errorf("no name: exit %d, %s", code, stderr)
	}
}

// Servers in two datacenters see each other only in the WAN pool. A LAN pool never
// accepts an agent from another datacenter.
func TestDatacentersShareOnlyWANPool(t *testing.T) {
	t.Parallel()
	ips := reserveAddrs(t, 2)
	server := func(i int, dc string, extraArgs ...string) *agentProcess {
		return startAgent(t, ips[i], append([]string{"-server", "-bootstrap", "-node=s", fastWANGossip, "-dc=" + dc, "-bind=" + ips[i], "-client=" + ips[i], "-data-dir=" + t.TempDir()}, extraArgs...)...)
	}
	east := server(0, "east").awaitReady()
	west := server(1, "west", "-retry-join-wan="+ips[0]).awaitReady()
	for _, p := range []*agentProcess{east, west} {
		p.awaitMembers("?wan=1", api.MemberAlive, "s.east", "s.west")
		p.awaitMembers("", api.MemberAlive, "s")
	}
	out, _, code := runCLI(t, "members", "-wan", "-http-addr="+west.ip+":8500")
	if code != 0 || !strings.Contains(out, "s.east") || !strings.Contains(out, east.ip+":8302") || !strings.Contains(out, "server") {
		t.Errorf("members -wan: exit %d\n%s", code, out)
	}
	if a, err := west.do("PUT", "/v1/agent/join/"+east.ip, ""); err != nil || a.status == 200 {
		t.Errorf("the LAN pools of two datacenters were joined: %v %+v", err, a)
	}
	west.mustDo(200, "PUT", "/v1/agent/join/"+east.ip+"?wan=1", "")

	// A server that is killed and pruned disappears from the WAN pool too.
	west.kill()
	east.awaitMembers("?wan=1", api.MemberFailed, "s.west")
	east.mustDo(200, "PUT", "/v1/agent/force-leave/s.west?prune", "")
	east.awaitMembers("?wan=1", api.MemberFailed)
	// It rejoins using the addresses saved in its data directory.
	west.args = slices.DeleteFunc(west.args, func(a string) bool { return strings.HasPrefix(a, "-retry-join-wan") })
	west.run()
	east.awaitMembers("?wan=1", api.MemberAlive, "s.east", "s.west")
}
