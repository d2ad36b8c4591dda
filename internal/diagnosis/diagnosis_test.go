package diagnosis

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"praetor/catalog"
	"praetor/internal/acl"
	"praetor/internal/apitypes"
	"praetor/raft"
	"praetor/swim"
)

// cluster returns the view of s3, one of the voters s1, s2 and s3. Each word of members
// describes the gossip member s1 or s2.
func cluster(leader raft.NodeID, members string) Cluster {
	c := Cluster{Self: "s3", Leader: leader}
	for i, word := range append(strings.Fields(members), "alive") {
		name := fmt.Sprint("s", i+1)
		c.Config.Voters = append(c.Config.Voters, raft.Peer{ID: raft.NodeID(name), Addr: fmt.Sprintf("10.0.0.%d:8300", i+1)})
		m := swim.Member{ID: name, Name: name, Tags: map[string]string{"role": "consul", "cluster": "7", "expect": "3"}}
		switch word {
		case "absent":
			continue
		case "dead":
			m.State = swim.Dead
		case "left":
			m.State = swim.Left
		case "wiped":
			m.Tags["cluster"] = "0"
		case "foreign":
			m.Tags["cluster"] = "8"
		case "silent":
			c.Unresponsive = append(c.Unresponsive, raft.NodeID(name))
		}
		c.Members = append(c.Members, m)
	}
	return c
}

func asClient(c Cluster) Cluster { return Cluster{Members: c.Members, IsClient: true, ID: 7} }

func TestQuorum(t *testing.T) {
	forming := Cluster{Members: cluster("", "wiped wiped").Members[:2]}
	for _, c := range []struct {
		cluster                Cluster
		level, summary, advice string
	}{
		{cluster("s1", "alive alive"), "ok", "3 of 3 servers reachable, 2 needed", ""},
		{cluster("s1", "alive dead"), "warning", "2 of 3 servers reachable, 2 needed; s2 failed", ""},
		{cluster("s1", "alive silent"), "warning", "2 of 3 servers reachable, 2 needed; s2 not responding to the leader", ""},
		{cluster("", "dead dead"), "critical", "1 of 3 servers reachable, 2 needed; s1 and s2 failed", "restart the missing"},
		{cluster("", "absent left"), "critical", "1 of 3 servers reachable, 2 needed; s2 left; 10.0.0.1:8300 not seen by gossip",
			"restart the missing"},
		{cluster("", "wiped dead"), "critical", "1 of 3 servers reachable, 2 needed; s2 failed; s1 lost the Raft log",
			"restart the missing"},
		{cluster("", "wiped wiped"), "critical", "1 of 3 servers reachable, 2 needed; s1 and s2 lost the Raft log",
			"restore the raft directories"},
		{cluster("", "alive dead"), "critical", "no leader, but gossip reports 2 of 3 servers reachable, 2 needed; s2 failed",
			"server port"},
		{forming, "critical", "not bootstrapped yet: 2 of 3 servers reachable, 3 needed", "start the remaining"},
		{asClient(cluster("", "dead dead")), "critical", "1 of 3 servers reachable, 2 needed; s1 and s2 failed", "restart the missing"},
		{asClient(cluster("", "foreign left")), "critical", "no server responded, but gossip reports 1 of 1 server reachable, 1 needed",
			"server port"},
		{Cluster{IsClient: true}, "critical", "no server is known", "praetor join"},
	} {
		s := Diagnose(Input{Cluster: c.cluster, Catalog: catalog.New()})
		if q := s.Quorum; s.Level != c.level || q.Summary != c.summary || !strings.Contains(q.Advice, c.advice) {
			t.Errorf("got %s, %q, %q; want %s, %q, advice with %q", s.Level, q.Summary, q.Advice, c.level, c.summary, c.advice)
		}
	}
}

// newCatalog registers one instance for each string "SERVICE NODE [CHECK=STATUS]...". A
// check whose ID starts with "@" belongs to the node.
func newCatalog(t *testing.T, instances ...string) *catalog.State {
	txn := catalog.New().Txn()
	for i, instance := range instances {
		words := strings.Fields(instance)
		r := catalog.Registration{
			Node: catalog.Node{Node: words[1], Address: "10.0.1.1"}, Service: &catalog.Service{ID: words[0], Service: words[0]},
		}
		for _, word := range words[2:] {
			id, status, _ := strings.Cut(word, "=")
			c := catalog.Check{Node: words[1], CheckID: id, ServiceID: words[0], Status: status, Output: id + " failed", Notes: "planned"}
			if id[0] == '@' {
				c.CheckID, c.ServiceID = id[1:], ""
			}
			r.Checks = append(r.Checks, c)
		}
		if err := txn.Apply(uint64(i+1), catalog.Command{Op: catalog.OpRegister, Registration: r}); err != nil {
			t.Fatal(err)
		}
	}
	return txn.Commit()
}

func outage(t *testing.T) Input {
	return Input{Cluster: cluster("s1", "alive alive"), Catalog: newCatalog(t,
		"api n1 a=critical", "api n2", "api n3",
		"cache n1 c=warning",
		"db n1", "db dead d=critical @serfHealth=critical",
		"grafana n1 g=critical _service_maintenance:grafana=critical",
		"healthy n1 h=passing",
		"search n1 s=critical", "search parked @_node_maintenance=critical",
	)}
}

func describe(s apitypes.ClusterStatus) (lines []string) {
	lines = append(lines, s.Level)
	for _, f := range append(append(s.FailedNodes, s.UnhealthyNodes...), s.Instances...) {
		lines = append(lines, fmt.Sprintf("%s %s: %s", f.Node, f.Status, f.Reason))
	}
	for _, v := range s.Services {
		lines = append(lines, fmt.Sprintf("%s %s, %d of %d passing: %s", v.Name, v.Status, v.Passing, v.Total, v.Reason))
	}
	return lines
}

func wantReport(t *testing.T, in Input, want ...string) {
	t.Helper()
	if diff := cmp.Diff(want, describe(Diagnose(in))); diff != "" {
		t.Errorf("report (-want +got):\n%s", diff)
	}
}

func TestWorstServiceComesFirst(t *testing.T) {
	wantReport(t, outage(t), "critical",
		"dead critical: node is not responding",
		"parked maintenance: planned",
		"search critical, 0 of 2 passing: s failed",
		"db warning, 1 of 2 passing: node is not responding",
		"api warning, 2 of 3 passing: a failed",
		"cache warning, 0 of 1 passing: c failed",
		"grafana maintenance, 0 of 1 passing: planned")
}

func TestOneService(t *testing.T) {
	in := outage(t)
	in.Cluster = cluster("s1", "alive dead")
	for service, want := range map[string][]string{
		"API":     {"warning", "n1 critical: a failed", "API warning, 2 of 3 passing: a failed"},
		"healthy": {"ok", "healthy passing, 1 of 1 passing: "},
		"grafana": {"ok", "n1 maintenance: planned", "grafana maintenance, 0 of 1 passing: planned"},
		"typo":    {"critical", "typo critical, 0 of 0 passing: no instances found"},
	} {
		in.Service = service
		wantReport(t, in, want...)
	}
}

func TestServiceReportsItsOldestFailure(t *testing.T) {
	since := map[string]time.Time{"n1": time.Unix(200, 0), "n2": time.Unix(100, 0), "n3": time.Unix(50, 0)}
	s := Diagnose(Input{
		Catalog: newCatalog(t, "api n1 a=critical", "api n2 a=critical", "api n3 a=warning"),
		Since:   func(c *catalog.Check) time.Time { return since[c.Node] },
	}).Services[0]
	if s.Node != "n2" || !s.Since.Equal(since["n2"]) {
		t.Errorf("got %s since %v, want n2 since %v", s.Node, s.Since, since["n2"])
	}
}

func TestReportOmitsWhatTheCallerMayNotRead(t *testing.T) {
	rules, err := acl.Parse("test", `node_prefix "n" { policy = "read" }  node "n3" { policy = "deny" }  service "api" { policy = "read" }`)
	if err != nil {
		t.Fatal(err)
	}
	in := outage(t)
	in.Cluster, in.Caller = cluster("s1", "alive dead"), &acl.Caller{Identity: acl.Identity{Rules: []*acl.Ruleset{rules}}}
	wantReport(t, in, "warning", "api warning, 1 of 2 passing: a failed")
	s := Diagnose(in)
	if text := fmt.Sprint(s); !s.Filtered || strings.Contains(text, "s1") || strings.Contains(text, "s2") || strings.Contains(text, "s3") {
		t.Errorf("got %+v, want a filtered report that names no server", s)
	}
	in.Service = "search" // must look like a service that does not exist
	wantReport(t, in, "critical", "search critical, 0 of 0 passing: no instances found")
}

func TestCostIsIndependentOfHealthyInstances(t *testing.T) {
	allocs := func(healthy int) float64 {
		instances := []string{"api n0 a=critical"}
		for i := range healthy {
			instances = append(instances, fmt.Sprintf("api n%d a=passing", i+1), fmt.Sprintf("other%d n0", i))
		}
		in := Input{Cluster: cluster("s1", "alive alive"), Catalog: newCatalog(t, instances...)}
		return testing.AllocsPerRun(10, func() { Diagnose(in) })
	}
	if small, large := allocs(1), allocs(1000); large > small+5 {
		t.Errorf("%v allocations with 2,000 healthy instances, but %v with 2", large, small)
	}
}

func TestReason(t *testing.T) {
	for output, want := range map[string]string{
		"HTTP GET http://10.0.0.1:80/health: 503 Service Unavailable Output: no\ndatabase": "HTTP 503 Service Unavailable: no database",
		"HTTP GET http://10.0.0.1:80/health: 500 Internal Server Error Output: ":           "HTTP 500 Internal Server Error",
		`Get "http://10.0.0.1:80/": dial tcp 10.0.0.1:80: connection refused`:              "dial tcp 10.0.0.1:80: connection refused",
		"disk: \t91%\x1b full\r\n": "disk: 91% full",
		strings.Repeat("é", 300):   strings.Repeat("é", 197) + "...",
	} {
		if got := Reason(output); got != want {
			t.Errorf("Reason(%q) = %q, want %q", output, got, want)
		}
	}
}

func TestRefusalIsCriticalAndNamesNoMemberToANarrowToken(t *testing.T) {
	in := Input{Cluster: cluster("s1", "alive alive"), Catalog: catalog.New()}
	in.Refusal = "this server's log differs from that of s1, and no majority is known to agree with either"
	if s := Diagnose(in); s.Refusal != in.Refusal || s.Level != apitypes.LevelCritical {
		t.Errorf("Diagnose() = %+v", s)
	}
	in.Caller = &acl.Caller{}
	if s := Diagnose(in); !strings.Contains(s.Refusal, `"disputed data"`) || strings.Contains(s.Refusal, "s1") {
		t.Errorf("without permissions, the refusal is %q", s.Refusal)
	}
}
