package dns

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/miekg/dns"

	"praetor/catalog"
)

// TestSnapshotSourceUsesLatestState queries a real catalog before and after an instance
// fails.
func TestSnapshotSourceUsesLatestState(t *testing.T) {
	state := catalog.New()
	index := uint64(0)
	register := func(r catalog.Registration) {
		t.Helper()
		index++
		txn := state.Txn()
		if err := txn.Apply(index, catalog.Command{Op: catalog.OpRegister, Registration: r}); err != nil {
			t.Fatal(err)
		}
		state = txn.Commit()
		txn.Notify()
	}
	node := catalog.Node{Node: "N1", Address: "10.0.0.1"}
	register(catalog.Registration{Node: node, Service: &catalog.Service{Service: "Web", Port: 80}})
	src := SnapshotSource(func() *catalog.State { return state }, "dc1")

	for _, test := range []struct {
		name  string
		qtype uint16
		want  string
	}{
		{"n1.node.consul.", dns.TypeA, "10.0.0.1"},
		{"web.service.consul.", dns.TypeA, "10.0.0.1"},
		{"web.service.dc1.consul.", dns.TypeSRV, "1 1 80 N1.node.dc1.consul."},
		{"1.0.0.10.in-addr.arpa.", dns.TypePTR, "N1.node.dc1.consul."},
	} {
		r := mustReply(t, DefaultConfig(), src, newQuery(test.name, test.qtype))
		if got := answerData(r); !slices.Equal(got, []string{test.want}) {
			t.Errorf("%s: got %v, want %s", test.name, got, test.want)
		}
	}
	for _, name := range []string{"n2.node.consul.", "db.service.consul.", "web.service.dc2.consul.", "service.dc2.consul."} {
		if r := mustReply(t, DefaultConfig(), src, newQuery(name, dns.TypeA)); r.Rcode != dns.RcodeNameError {
			t.Errorf("%s: %s, want NXDOMAIN", name, dns.RcodeToString[r.Rcode])
		}
	}

	register(catalog.Registration{Node: node, Checks: []catalog.Check{
		{Node: "N1", CheckID: catalog.SerfHealth, Status: catalog.Critical},
	}})
	if r := mustReply(t, DefaultConfig(), src, newQuery("web.service.consul.", dns.TypeA)); len(r.Answer) != 0 {
		t.Errorf("answer includes an instance on a failed node:\n%s", r)
	}
}

func TestDatacenterNamesAreCaseInsensitive(t *testing.T) {
	src := SnapshotSource(catalog.New, "DC1")
	for _, dc := range []string{"dc1", "DC1"} {
		if _, err := src.Service(t.Context(), dc, "web"); err != nil {
			t.Errorf("Service(%s) on a source for DC1: %v", dc, err)
		}
	}
	if _, err := src.Service(t.Context(), "dc2", "web"); !errors.Is(err, ErrUnknownDatacenter) {
		t.Errorf("Service(dc2) = %v, want ErrUnknownDatacenter", err)
	}
	cfg := DefaultConfig()
	cfg.Datacenter = "dc9"
	for name, want := range map[string]int{
		"service.dc1.consul.": dns.RcodeSuccess, "service.dc9.consul.": dns.RcodeSuccess, "service.dc2.consul.": dns.RcodeNameError,
	} {
		if r := mustReply(t, cfg, src, newQuery(name, dns.TypeA)); r.Rcode != want {
			t.Errorf("%s: %s, want %s", name, dns.RcodeToString[r.Rcode], dns.RcodeToString[want])
		}
	}
}

func TestSnapshotQueryFailsOver(t *testing.T) {
	txn := catalog.New().Txn()
	q := &catalog.Query{ID: "q", Name: "db", Service: catalog.ServiceQuery{
		Service: "db", Failover: catalog.QueryFailover{Datacenters: []string{"dc3", "dc2"}}}}
	if err := txn.Apply(1, catalog.Command{Op: catalog.OpCreateQuery, Query: q}); err != nil {
		t.Fatal(err)
	}
	state := txn.Commit()
	src := &Snapshot{State: func() *catalog.State { return state }, Datacenter: "dc1"}
	if r := mustReply(t, DefaultConfig(), src, newQuery("db.query.consul.", dns.TypeSRV)); r.Rcode != dns.RcodeNameError {
		t.Errorf("without other datacenters: %s, want NXDOMAIN", dns.RcodeToString[r.Rcode])
	}
	reachable := true
	src.Elsewhere = func(context.Context) catalog.RemoteDatacenters {
		return catalog.RemoteDatacenters{Nearest: []string{"dc2", "dc3"},
			Ask: func(dc string, _ *catalog.Query) ([]catalog.Instance, error) {
				if dc == "dc3" || !reachable {
					return nil, errors.New("connection refused")
				}
				return []catalog.Instance{
					{Node: &catalog.Node{Node: "n9", Address: "10.2.0.9"}, Service: &catalog.Service{Service: "db", Port: 5432}},
				}, nil
			}}
	}
	r := mustReply(t, DefaultConfig(), src, newQuery("db.query.consul.", dns.TypeSRV))
	if got := answerData(r); !slices.Equal(got, []string{"1 1 5432 n9.node.dc2.consul."}) {
		t.Errorf("with dc2 reachable: got %v, want the instance on n9", got)
	}
	reachable = false
	if r := mustReply(t, DefaultConfig(), src, newQuery("db.query.consul.", dns.TypeSRV)); r.Rcode != dns.RcodeServerFailure {
		t.Errorf("with no datacenter reachable: %s, want SERVFAIL", dns.RcodeToString[r.Rcode])
	}
}
