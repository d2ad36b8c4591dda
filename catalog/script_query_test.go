package catalog

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"

	"praetor/internal/dev/script"
	"praetor/internal/lib/radix"
)

// runQuery runs the verbs for prepared queries:
//
//	create-query ID name=N service=S session=S template=RE|- remove-empty=true
//	             tags=T,... node-meta=K:V,... meta=K:V,... only-passing=true
//	             ignore=ID,... near=N nearest=N dcs=D,... ttl=D
//	update-query ID ...      same arguments
//	delete-query ID
//	end-session ID
//	queries, query ID, resolve NAME, each optionally followed by "wait"
//	execute NAME near=N node=N ip=A seed=N elsewhere=dc2:HOST/...,dc3
//	             dc2 returns an instance on each host; dc3 is unreachable
func (r *scriptRunner) runQuery(c script.Command) string {
	switch c.Verb {
	case "create-query":
		return r.write(Command{Op: OpCreateQuery, Query: scriptQuery(c)})
	case "update-query":
		return r.write(Command{Op: OpUpdateQuery, Query: scriptQuery(c)})
	case "delete-query":
		return r.write(Command{Op: OpDeleteQuery, QueryID: c.Arg(0)})
	case "end-session":
		return r.applyEntry(func(txn *Txn) error { txn.EndSession(r.index, c.Arg(0)); return nil })
	case "execute":
		return r.execute(c)
	}
	var w *radix.Waiter
	if last := len(c.Args) - 1; last >= 0 && c.Args[last] == "wait" {
		w = radix.NewWaiter(nil)
		r.waiters = append(r.waiters, namedWaiter{strings.Join(append([]string{c.Verb}, c.Args[:last]...), " "), w})
	}
	switch c.Verb {
	case "queries":
		lines, index := renderEach(renderQuery)(r.state.Queries(w))
		return strings.Join(append(lines, fmt.Sprintf("index %d", index)), "\n")
	case "query":
		q, index := r.state.Query(c.Arg(0), w)
		if q == nil {
			return fmt.Sprintf("none\nindex %d", index)
		}
		return fmt.Sprintf("%s\nindex %d", renderQuery(q), index)
	}
	q, index, err := r.state.Resolve(c.Arg(0), w)
	if err != nil {
		return fmt.Sprintf("%v\nindex %d", err, index)
	}
	return fmt.Sprintf("%s\nindex %d", renderQuery(q), index)
}

func scriptQuery(c script.Command) *Query {
	list := func(key string) []string {
		if !c.Has(key) {
			return nil
		}
		return strings.Split(c.Named[key], ",")
	}
	meta := func(key string) map[string]string {
		m := map[string]string{}
		for _, pair := range list(key) {
			k, v, _ := strings.Cut(pair, ":")
			m[k] = v
		}
		return m
	}
	q := &Query{
		ID: c.Arg(0), Name: c.Named["name"], Session: c.Named["session"], DNS: QueryDNS{TTL: c.Named["ttl"]},
		Service: ServiceQuery{
			Service: c.Named["service"], Tags: list("tags"), IgnoreCheckIDs: list("ignore"), Near: c.Named["near"],
			OnlyPassing: c.Has("only-passing"), NodeMeta: meta("node-meta"), ServiceMeta: meta("meta"),
			Failover: QueryFailover{NearestN: c.Int("nearest", 0), Datacenters: list("dcs")},
		},
	}
	if c.Has("template") {
		q.Template = QueryTemplate{
			Type: NamePrefixMatch, Regexp: strings.TrimPrefix(c.Named["template"], "-"), RemoveEmptyTags: c.Has("remove-empty"),
		}
	}
	return q
}

// execute resolves a query and executes it.
func (r *scriptRunner) execute(c script.Command) string {
	q, _, err := r.state.Resolve(c.Arg(0), nil)
	if err != nil {
		return err.Error()
	}
	client := QuerySource{Near: c.Named["near"], Node: c.Named["node"]}
	if c.Has("ip") {
		client.Addr = netip.MustParseAddr(c.Named["ip"])
	}
	var requests []string
	hosts := map[string][]string{}
	remote := RemoteDatacenters{Ask: func(dc string, q *Query) (found []Instance, err error) {
		requests = append(requests, fmt.Sprintf("queries %s for %s", dc, q.Service.Service))
		if hosts[dc] == nil {
			return nil, errors.New("unreachable")
		}
		for _, host := range hosts[dc] {
			found = append(found, Instance{Node: &Node{Node: host, Address: host}, Service: &Service{ID: q.Service.Service}})
		}
		return found, nil
	}}
	if c.Has("elsewhere") {
		for _, d := range strings.Split(c.Named["elsewhere"], ",") {
			dc, list, hasHosts := strings.Cut(d, ":")
			remote.Nearest = append(remote.Nearest, dc)
			if hasHosts {
				hosts[dc] = strings.FieldsFunc(list, func(r rune) bool { return r == '/' })
			}
		}
	}
	e := r.state.Execute(q, client, remote, rand.New(rand.NewPCG(uint64(c.Int("seed", 1)), 0)))
	var lines []string
	for _, i := range e.Instances {
		lines = append(lines, renderInstance(i))
	}
	lines = append(slices.Clip(requests), lines...)
	result := fmt.Sprintf("datacenter %q, sorted %v, %d failovers", e.Datacenter, e.Sorted, e.Failovers)
	if e.Silent > 0 {
		result += fmt.Sprintf(", %d without a response", e.Silent)
	}
	return strings.Join(append(lines, result), "\n")
}

// renderQuery renders the nonempty fields of a query.
func renderQuery(q *Query) string {
	line := "query " + q.ID
	add := func(label string, present bool, value any) {
		if present {
			line += fmt.Sprintf(", %s %v", label, value)
		}
	}
	s := &q.Service
	add("name", q.Name != "", q.Name)
	add("session", q.Session != "", q.Session)
	add("template", q.Template.Type != "", q.Template.Regexp)
	add("service", true, s.Service)
	add("tags", len(s.Tags) > 0, fmt.Sprintf("%q", s.Tags))
	add("ignoring", len(s.IgnoreCheckIDs) > 0, s.IgnoreCheckIDs)
	add("near", s.Near != "", s.Near)
	add("node meta", len(s.NodeMeta) > 0, s.NodeMeta)
	add("meta", len(s.ServiceMeta) > 0, s.ServiceMeta)
	add("failover", s.Failover.NearestN > 0 || len(s.Failover.Datacenters) > 0, fmt.Sprint(s.Failover.NearestN, s.Failover.Datacenters))
	return line + fmt.Sprintf(" (%d, %d)", q.CreateIndex, q.ModifyIndex)
}
