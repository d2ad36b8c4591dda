package catalog

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"praetor/internal/dev/snapshottest"
	"praetor/swim/coordinate"
)

// numbered returns a map with n entries.
func numbered[V any](n int, value V) map[string]V {
	m := map[string]V{}
	for i := range n {
		m[fmt.Sprint(i)] = value
	}
	return m
}

// A limitCase makes one field of a command n bytes or elements long, or sets it to n.
type limitCase struct {
	limit int
	set   func(r *Registration, q *Query, n int)
}

func limitCases() []limitCase {
	text := func(n int) string { return strings.Repeat("x", n) }
	list := func(n int) []string { return slices.Repeat([]string{"x"}, n) }
	return []limitCase{
		{MaxName, func(r *Registration, _ *Query, n int) { r.Node.Node = text(n) }},
		{MaxName, func(r *Registration, _ *Query, n int) { r.Node.ID = text(n) }},
		{MaxName, func(r *Registration, _ *Query, n int) { r.Node.Address = text(n) }},
		{MaxName, func(r *Registration, _ *Query, n int) { r.Node.Datacenter = text(n) }},
		{MaxMeta, func(r *Registration, _ *Query, n int) { r.Node.Meta = numbered(n, "") }},
		{MaxMeta, func(r *Registration, _ *Query, n int) { r.Node.TaggedAddresses = numbered(n, "") }},
		{MaxName, func(r *Registration, _ *Query, n int) { r.Node.Meta = map[string]string{"a": "", text(n): "", "z": ""} }},
		{MaxText, func(r *Registration, _ *Query, n int) {
			r.Node.Meta = map[string]string{"a": "", "m": text(n), "z": ""}
		}},
		{MaxName, func(r *Registration, _ *Query, n int) { r.Service.ID = text(n) }},
		{MaxName, func(r *Registration, _ *Query, n int) { r.Service.Service = text(n) }},
		{MaxName, func(r *Registration, _ *Query, n int) { r.Service.Kind = text(n) }},
		{MaxName, func(r *Registration, _ *Query, n int) { r.Service.Address = text(n) }},
		{MaxName, func(r *Registration, _ *Query, n int) { r.Service.Tags = []string{"a", text(n), "z"} }},
		{MaxTags, func(r *Registration, _ *Query, n int) { r.Service.Tags = list(n) }},
		{MaxMeta, func(r *Registration, _ *Query, n int) { r.Service.Meta = numbered(n, "") }},
		{MaxMeta, func(r *Registration, _ *Query, n int) { r.Service.TaggedAddresses = numbered(n, ServiceAddress{}) }},
		{MaxName, func(r *Registration, _ *Query, n int) {
			r.Service.TaggedAddresses = numbered(1, ServiceAddress{Address: text(n)})
		}},
		{MaxName, func(r *Registration, _ *Query, n int) {
			r.Service.TaggedAddresses = map[string]ServiceAddress{text(n): {}, "z": {}}
		}},
		{65535, func(r *Registration, _ *Query, n int) {
			r.Service.TaggedAddresses = numbered(1, ServiceAddress{Port: n})
		}},
		{65535, func(r *Registration, _ *Query, n int) { r.Service.Port = n }},
		{65535, func(r *Registration, _ *Query, n int) { r.Service.Weights = Weights{n, 1} }},
		{65535, func(r *Registration, _ *Query, n int) { r.Service.Weights = Weights{1, n} }},
		{MaxName, func(r *Registration, _ *Query, n int) { r.Checks[1].CheckID = text(n) }},
		{MaxName, func(r *Registration, _ *Query, n int) { r.Checks[1].Name = text(n) }},
		{MaxText, func(r *Registration, _ *Query, n int) { r.Checks[1].Notes = text(n) }},
		{MaxOutput, func(r *Registration, _ *Query, n int) { r.Checks[1].Output = text(n) }},
		{MaxName, func(r *Registration, _ *Query, n int) { r.Checks[1].Type = text(n) }},
		{MaxName, func(r *Registration, _ *Query, n int) { r.Checks[1].Interval = text(n) }},
		{MaxName, func(r *Registration, _ *Query, n int) { r.Checks[1].Timeout = text(n) }},
		{MaxText, func(r *Registration, _ *Query, n int) { r.Checks[1].Definition = text(n) }},
		{MaxChecks, func(r *Registration, _ *Query, n int) {
			for len(r.Checks) < n {
				r.Checks = append(r.Checks, Check{CheckID: fmt.Sprint(len(r.Checks))})
			}
		}},
		{MaxName, func(_ *Registration, q *Query, n int) { q.ID = text(n) }},
		{MaxName, func(_ *Registration, q *Query, n int) { q.Name = text(n) }},
		{MaxName, func(_ *Registration, q *Query, n int) { q.Session = text(n) }},
		{MaxName, func(_ *Registration, q *Query, n int) { q.Token = text(n) }},
		{MaxName, func(_ *Registration, q *Query, n int) { q.DNS.TTL = strings.Repeat("0", n-1) + "s" }},
		{MaxRegexp, func(_ *Registration, q *Query, n int) {
			q.Template = QueryTemplate{Type: NamePrefixMatch, Regexp: text(n)}
		}},
		{MaxName, func(_ *Registration, q *Query, n int) { q.Service.Service = text(n) }},
		{MaxName, func(_ *Registration, q *Query, n int) { q.Service.Near = text(n) }},
		{MaxName, func(_ *Registration, q *Query, n int) { q.Service.Tags = []string{"a", text(n), "z"} }},
		{MaxTags, func(_ *Registration, q *Query, n int) { q.Service.Tags = list(n) }},
		{MaxTags, func(_ *Registration, q *Query, n int) { q.Service.IgnoreCheckIDs = list(n) }},
		{MaxTags, func(_ *Registration, q *Query, n int) { q.Service.Failover.Datacenters = list(n) }},
		{MaxTags, func(_ *Registration, q *Query, n int) { q.Service.Failover.Targets = make([]QueryTarget, n) }},
		{65535, func(_ *Registration, q *Query, n int) { q.Service.Failover.NearestN = n }},
		{MaxMeta, func(_ *Registration, q *Query, n int) { q.Service.NodeMeta = numbered(n, "") }},
		{MaxMeta, func(_ *Registration, q *Query, n int) { q.Service.ServiceMeta = numbered(n, "") }},
	}
}

// A field that reaches its limit is stored, and survives the log and a snapshot. One that
// exceeds it is rejected, because no server could load it.
func TestLimitsAreExact(t *testing.T) {
	for i, test := range limitCases() {
		for n, want := range map[int]error{test.limit: nil, test.limit + 1: ErrInvalid} {
			r := Registration{
				Node: Node{Node: "n", Address: "a"}, Service: &Service{ID: "s", Service: "s"},
				Checks: []Check{{CheckID: "a"}, {CheckID: "b"}, {CheckID: "c"}},
			}
			q := &Query{ID: "q", Service: ServiceQuery{Service: "s"}}
			test.set(&r, q, n)
			txn, err := New().Txn(), error(nil)
			for _, c := range []Command{{Op: OpRegister, Registration: r}, {Op: OpCreateQuery, Query: q}} {
				if want == nil {
					_, decodeErr := DecodeCommand(AppendCommand(nil, c))
					err = errors.Join(err, decodeErr)
				}
				err = errors.Join(err, txn.Apply(1, c))
			}
			if !errors.Is(err, want) {
				t.Fatalf("case %d at %d: got %v, want %v", i, n, err, want)
			}
			snapshottest.Reload(t, txn.Commit(), Load)
		}
	}
}

func TestExecuteReturnsAtMostLimit(t *testing.T) {
	txn, rng := newLargeService(2, Passing).Txn(), rand.New(rand.NewPCG(1, 1))
	var nodes []string
	for i, n := range values(txn.nodes.Tree(), "") {
		coord := coordinate.Origin()
		coord.Height = float64(i+1) / 1000
		txn.Apply(10, Command{Op: OpUpdateCoordinates, Coordinates: []Coordinate{{n.Node, coord}}})
		nodes = append(nodes, n.Node)
	}
	s, q := txn.Commit(), &Query{Service: ServiceQuery{Service: "web"}}
	for limit := 1; limit <= len(nodes)+1; limit++ {
		for _, near := range []string{"", nodes[0]} {
			e := s.Execute(q, QuerySource{Near: near, Limit: limit}, RemoteDatacenters{}, rng)
			var got []string
			for _, i := range e.Instances {
				got = append(got, i.Node.Node)
			}
			want := nodes[:min(limit, len(nodes))]
			misordered := e.Sorted != (near != "") || e.Sorted && !slices.Equal(got, want)
			if len(got) != len(want) || e.Partial != (limit < len(nodes)) || misordered {
				t.Errorf("limit %d, near %q: got %q; partial: %v, sorted: %v", limit, near, got, e.Partial, e.Sorted)
			}
		}
	}
	if e := s.Execute(q, QuerySource{IPv6: true}, RemoteDatacenters{}, rng); len(e.Instances) != 3 {
		t.Errorf("got %d instances with IPv6 addresses, want 3", len(e.Instances))
	}
}

func TestFailoverCountsSilentDatacenters(t *testing.T) {
	remote := RemoteDatacenters{Nearest: []string{"down", "empty", "up"}, Ask: func(dc string, _ *Query) ([]Instance, error) {
		return map[string][]Instance{"up": {{}}}[dc], map[string]error{"down": errors.New("no response")}[dc]
	}}
	for _, test := range []struct {
		failover         QueryFailover
		incomplete, ipv6 bool
		want             string // the datacenter, and the numbers of queried and silent ones
	}{
		{QueryFailover{NearestN: 2}, true, false, " 2 1"},
		{QueryFailover{NearestN: 9}, true, false, "up 3 1"},
		{QueryFailover{NearestN: 3}, false, true, " 0 0"},
		{QueryFailover{NearestN: 1, Datacenters: []string{"DOWN", "Up"}}, false, false, "up 2 1"},
		{QueryFailover{NearestN: 2, Datacenters: []string{"unknown"}}, false, false, " 2 1"},
		{QueryFailover{NearestN: 2, Datacenters: []string{"unknown"}}, true, false, " 2 2"},
		{QueryFailover{Targets: []QueryTarget{{Datacenter: "empty"}, {Datacenter: "unknown"}}}, true, false, " 1 1"},
		{QueryFailover{Targets: []QueryTarget{{Peer: "p", Datacenter: "down"}, {Datacenter: "up"}}}, false, false, "up 1 0"},
	} {
		remote.Incomplete = test.incomplete
		q := &Query{Service: ServiceQuery{Service: "web", Failover: test.failover}}
		e := New().Execute(q, QuerySource{IPv6: test.ipv6}, remote, rand.New(rand.NewPCG(1, 1)))
		if got := fmt.Sprintf("%s %d %d", e.Datacenter, e.Failovers, e.Silent); got != test.want {
			t.Errorf("%+v: got %q", test, got)
		}
	}
}

func TestInvalidCoordinateRejectsWholeBatch(t *testing.T) {
	txn, bad := txnWithNodes(t, map[string]string{"ab1": "n1", "ab2": "n2"}), coordinate.Origin()
	bad.Height = 1e300
	err := txn.Apply(2, Command{Op: OpUpdateCoordinates, Coordinates: []Coordinate{{"n1", coordinate.Origin()}, {"n2", bad}}})
	if all, _ := txn.Commit().Coordinates(nil); !errors.Is(err, ErrInvalid) || len(all) > 0 {
		t.Errorf("got %v and %d coordinates, want ErrInvalid and none", err, len(all))
	}
}
