package model

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"praetor/catalog"
	"praetor/internal/state"
	"praetor/kv"
	"praetor/swim/coordinate"
)

// The names that random commands use. They are few, begin with each other, and come in
// several spellings, so that commands meet often. No other workload uses them.
var (
	keyNames     = []string{"u/a", "u/a/x", "u/a/y", "u/ab", "u/b/z", "u"}
	prefixes     = []string{"u/", "u/a", "u/a/", "u/b/"}
	sessionIDs   = []string{"u/1", "u/12", "u/2"}
	nodeNames    = []string{"x1", "X1", "x12", "x2"}
	nodeIDs      = []string{"id-1", "ID-1", "id-2"}
	addresses    = []string{"198.51.100.1", "198.51.100.12", "2001:db8::1"}
	serviceNames = []string{"api", "API", "api2", "cache"}
	serviceIDs   = []string{"i1", "i12", "i2"}
	checkIDs     = []string{"c1", "c12", "c2"}
	tags         = []string{"blue", "BLUE", "green"}
	statuses     = []string{catalog.Passing, catalog.Warning, catalog.Critical}
	queryIDs     = []string{"q1", "Q1", "q2", "q3"}
	queryNames   = []string{"", "geo", "Geo", "geo-", "geo-a", "q3"}
	askedNames   = []string{"q1", "Q3", "geo", "GEO-api", "geo-cache", "api"}
)

// Owns reports whether a key, a session or a node is one that random commands use.
func Owns(name string) bool {
	return strings.HasPrefix(name, "u/") || name == "u" || slices.Contains(nodeNames, name)
}

// Draw returns a random command. It looks at v so that most commands can succeed.
func Draw(r *rand.Rand, v *state.View) Command {
	d := drawer{r, v}
	switch n := r.IntN(20); {
	case n < 6:
		return Command{KV: d.onKey()}
	case n < 9:
		return Command{KV: d.onSession()}
	case n < 15:
		return Command{Catalog: d.onNode()}
	case n < 17:
		return Command{Catalog: d.onQuery()}
	}
	ops := make([]state.Operation, 1+r.IntN(3))
	for i := range ops {
		ops[i] = d.operation()
	}
	return Command{Txn: ops}
}

// Flood returns commands that write 5,000 keys, and then delete them as a tree.
func Flood() (commands []Command) {
	const tree = "u/b/"
	for i := range 40 {
		ops := make([]state.Operation, 125)
		for j := range ops {
			ops[j] = state.Operation{Verb: state.VerbSet, Entry: &kv.Entry{Key: fmt.Sprintf("%s%d/%d", tree, i, j)}}
		}
		commands = append(commands, Command{Txn: ops})
	}
	return append(commands, Command{KV: &kv.Command{Op: kv.OpDeleteTree, Key: tree}})
}

type drawer struct {
	*rand.Rand
	view *state.View
}

func pick[T any](d drawer, of ...T) T { return of[d.IntN(len(of))] }

// maybe returns v in one case of n, and else the zero value.
func maybe[T any](d drawer, n int, v T) (zero T) {
	if d.IntN(n) == 0 {
		return v
	}
	return zero
}

// some returns up to two of the names.
func (d drawer) some(names ...string) (list []string) {
	for range d.IntN(3) {
		list = append(list, pick(d, names...))
	}
	return list
}

func (d drawer) meta() map[string]string {
	return pick(d, nil, nil, map[string]string{"rack": pick(d, "1", "2")}, map[string]string{"rack": "1", "os": "linux"})
}

// near returns mostly the index that a condition needs, and sometimes one beside it.
func (d drawer) near(index uint64) uint64 {
	return pick(d, index, index, index, 0, index+1, max(index, 1)-1)
}

// reap returns an index up to which tombstones are forgotten.
func (d drawer) reap() uint64 { return d.view.Shown() - min(d.view.Shown(), d.Uint64N(40)) }

func (d drawer) onKey() *kv.Command {
	c := &kv.Command{
		Op:  pick(d, kv.OpSet, kv.OpSet, kv.OpCAS, kv.OpCAS, kv.OpDelete, kv.OpDeleteCAS, kv.OpAcquire, kv.OpAcquire, kv.OpAcquire, kv.OpRelease, kv.OpDeleteTree),
		Key: pick(d, keyNames...), Value: pick(d, nil, []byte("1"), []byte("2")), Flags: pick[uint64](d, 0, 0, 1, 1<<63),
	}
	e, _ := d.view.KV.Get(c.Key, nil)
	if e == nil {
		e = &kv.Entry{}
	}
	switch c.Op {
	case kv.OpCAS, kv.OpDeleteCAS:
		c.CAS = d.near(e.ModifyIndex)
	case kv.OpAcquire, kv.OpRelease:
		if c.Session = pick(d, sessionIDs...); e.Session != "" && d.IntN(2) == 0 {
			c.Session = e.Session
		}
	case kv.OpDeleteTree:
		if c.Key = pick(d, prefixes...); d.IntN(2) == 0 {
			return &kv.Command{Op: kv.OpReap, CAS: d.reap()}
		}
	}
	return c
}

func (d drawer) onSession() *kv.Command {
	id := pick(d, sessionIDs...)
	switch d.IntN(8) {
	case 0:
		return &kv.Command{Op: kv.OpSessionDestroy, Session: id}
	case 1: // the end of a lock-delay, as a leader of the past may propose it
		return &kv.Command{Op: kv.OpDelayOver, Key: pick(d, keyNames...), CAS: d.reap()}
	}
	x := &kv.Session{
		ID: id, Name: maybe(d, 2, "job"), Node: pick(d, nodeNames...), Behavior: pick(d, kv.BehaviorRelease, kv.BehaviorDelete),
		TTL: maybe(d, 2, 2*time.Second), LockDelay: pick(d, 0, 100*time.Millisecond, 2*time.Second),
	}
	for _, c := range first(d.view.Catalog.NodeChecks(x.Node, nil)) {
		switch d.IntN(4) {
		case 0:
			x.NodeChecks = append(x.NodeChecks, c.CheckID)
		case 1:
			x.ServiceChecks = append(x.ServiceChecks, kv.ServiceCheck{ID: c.CheckID, Namespace: maybe(d, 2, "default")})
		}
	}
	x.NodeChecks = append(x.NodeChecks, maybe(d, 10, d.some(checkIDs...))...)
	return &kv.Command{Op: kv.OpSessionCreate, Create: x}
}

func (d drawer) onNode() *catalog.Command {
	node := pick(d, nodeNames...)
	switch n := d.IntN(24); {
	case n == 0:
		return &catalog.Command{Op: catalog.OpReap, UpTo: d.reap()}
	case n < 3:
		c := &catalog.Command{Op: catalog.OpLocate}
		for range 1 + d.IntN(3) {
			place := coordinate.Origin()
			place.Height = float64(1+d.IntN(3)) / 1000
			c.Coordinates = append(c.Coordinates, catalog.Coordinate{Node: pick(d, nodeNames...), Coord: place})
		}
		return c
	case n < 8:
		service, check := catalog.Deregistration{ServiceID: pick(d, serviceIDs...)}, catalog.Deregistration{CheckID: pick(d, checkIDs...)}
		what := pick(d, service, service, check, check, catalog.Deregistration{})
		what.Node = node
		return &catalog.Command{Op: catalog.OpDeregister, Deregistration: what}
	}
	r := catalog.Registration{Node: d.node(node), SkipNodeUpdate: d.IntN(2) == 0}
	if d.IntN(3) > 0 {
		r.Service = d.service(node)
	}
	for range d.IntN(3) {
		r.Checks = append(r.Checks, d.check(node))
	}
	return &catalog.Command{Op: catalog.OpRegister, Registration: r}
}

// edit sets one field of a row that exists, and many of a new one. So most changes
// show whether that one field is compared and stored.
func (d drawer) edit(exists bool, setters ...func()) {
	one := d.IntN(len(setters) + 1) // or none
	for i, set := range setters {
		if i == one || !exists && d.IntN(3) == 0 {
			set()
		}
	}
}

func (d drawer) node(name string) catalog.Node {
	n := catalog.Node{Address: addresses[0]}
	old, _ := d.view.Catalog.Node(name, nil)
	if old != nil {
		n = *old
	}
	n.Node, n.CreateIndex, n.ModifyIndex = name, 0, 0
	d.edit(old != nil,
		func() { n.ID = maybe(d, 2, pick(d, nodeIDs...)) },
		func() { n.Address = pick(d, addresses...) },
		func() { n.Datacenter = maybe(d, 2, "dc1") },
		func() { n.TaggedAddresses = maybe(d, 2, map[string]string{"wan": pick(d, addresses...)}) },
		func() { n.Meta = d.meta() })
	return n
}

func (d drawer) service(node string) *catalog.Service {
	which := d.IntN(len(serviceIDs))
	v := catalog.Service{ID: serviceIDs[which], Service: pick(d, serviceNames...)}
	_, all, _ := d.view.Catalog.NodeServices(node, nil)
	i := slices.IndexFunc(all, func(old *catalog.Service) bool { return old.ID == v.ID })
	if i >= 0 {
		v = *all[i]
	}
	// No two instances share a port: DNS would show only one of them.
	port := 1000*(1+slices.Index(nodeNames, fold(node))) + 10*which
	v.Port, v.CreateIndex, v.ModifyIndex = max(v.Port, port), 0, 0
	d.edit(i >= 0,
		func() { v.Service = pick(d, serviceNames...) },
		func() { v.Kind = maybe(d, 2, "gateway") },
		func() { v.Tags = d.some(tags...) },
		func() { v.Tags = d.some(tags...) },
		func() { v.Address = maybe(d, 2, pick(d, addresses...)) },
		func() { v.Port = port + d.IntN(2) },
		func() { v.Meta = d.meta() },
		func() { v.Weights = catalog.Weights{Passing: 1 + d.IntN(3), Warning: d.IntN(2)} },
		func() { v.EnableTagOverride = !v.EnableTagOverride },
		func() {
			v.TaggedAddresses = maybe(d, 2, map[string]catalog.ServiceAddress{"wan": {Address: pick(d, addresses...), Port: d.IntN(2)}})
		})
	return &v
}

func (d drawer) check(node string) catalog.Check {
	if d.IntN(12) == 0 { // which protects the name and the ID of the node
		return catalog.Check{CheckID: catalog.SerfHealth, Status: pick(d, catalog.Passing, catalog.Critical)}
	}
	c := catalog.Check{CheckID: pick(d, checkIDs...), Status: catalog.Passing}
	old := d.view.Catalog.Check(node, c.CheckID)
	if old != nil {
		c = *old
	}
	c.Node, c.ServiceName, c.ServiceTags, c.CreateIndex, c.ModifyIndex = "", "", nil, 0, 0
	status, owner := func() { c.Status = pick(d, statuses...) }, func() { c.ServiceID = pick(d, "", "i1", pick(d, serviceIDs...)) }
	d.edit(old != nil, status, status, status, owner, owner,
		func() { c.Name = pick(d, "disk", "load") },
		func() { c.Notes = pick(d, "", "see the wiki") },
		func() { c.Output = pick(d, "200 OK", "timeout") },
		func() { c.Type = pick(d, "http", "tcp") },
		func() { c.Interval = pick(d, "5s", "10s") },
		func() { c.Timeout = pick(d, "1s", "2s") },
		func() { c.Definition = pick(d, "", `{"tcp": "db:5432"}`) })
	return c
}

func (d drawer) onQuery() *catalog.Command {
	id := pick(d, queryIDs...)
	if d.IntN(6) == 0 {
		return &catalog.Command{Op: catalog.OpDeleteQuery, QueryID: id}
	}
	q, op := catalog.Query{Name: pick(d, queryNames...), Service: catalog.ServiceQuery{Service: "api"}}, catalog.OpCreateQuery
	old, _ := d.view.Catalog.Query(id, nil)
	if old != nil {
		q, op = *old, catalog.OpUpdateQuery
	}
	q.ID, q.CreateIndex, q.ModifyIndex = id, 0, 0
	s := &q.Service
	d.edit(old != nil,
		func() { q.Name = pick(d, queryNames...) },
		func() { q.Session = maybe(d, 2, pick(d, sessionIDs...)) },
		func() { q.Token, q.DNS.TTL = maybe(d, 2, "secret"), maybe(d, 2, "10s") },
		func() {
			q.Template = catalog.QueryTemplate{Type: catalog.NamePrefixMatch, Regexp: maybe(d, 2, afterHyphen), RemoveEmptyTags: d.IntN(2) == 0}
			s.Service, s.Tags = pick(d, "${name.suffix}", "${match(1)}", "${name.full}", "api"), maybe(d, 3, []string{pick(d, "${match(1)}", "!${name.prefix}")})
		},
		func() { q.Template, s.Service = catalog.QueryTemplate{}, pick(d, serviceNames...) },
		func() { s.OnlyPassing = !s.OnlyPassing },
		func() { s.IgnoreCheckIDs = d.some(checkIDs...) },
		func() { s.Tags = d.some("blue", "!Blue", "green", "!green") },
		func() { s.NodeMeta, s.ServiceMeta = maybe(d, 2, d.meta()), maybe(d, 2, d.meta()) },
		func() { s.Near = pick(d, nodeNames...) },
		func() { s.Failover = catalog.QueryFailover{NearestN: d.IntN(2), Datacenters: d.some("dc8", "dc9")} })
	if d.IntN(10) == 0 {
		op = pick(d, catalog.OpCreateQuery, catalog.OpUpdateQuery)
	}
	return &catalog.Command{Op: op, Query: &q}
}

// operation draws a step of a transaction.
func (d drawer) operation() state.Operation {
	if d.IntN(2) == 0 {
		c := d.onKey()
		op := state.Operation{Verb: state.Verb(1 + d.IntN(int(state.VerbCheckNotExists))), Entry: &kv.Entry{
			Key: pick(d, keyNames...), Value: c.Value, Flags: c.Flags, Session: pick(d, sessionIDs...),
		}}
		if e, _ := d.view.KV.Get(op.Entry.Key, nil); e != nil {
			op.Index, op.Entry.Session = d.near(e.ModifyIndex), pick(d, op.Entry.Session, e.Session)
		}
		return op
	}
	node := pick(d, nodeNames...)
	r := catalog.Registration{Node: catalog.Node{Node: node}}
	switch d.IntN(3) {
	case 0:
		r.Node = d.node(node)
	case 1:
		r.Service = d.service(node)
	default:
		r.Checks = []catalog.Check{d.check(node)}
	}
	_, index := From(d.view).row(r)
	return state.Operation{Verb: pick(d, state.VerbGet, state.VerbSet, state.VerbSet, state.VerbCAS, state.VerbDelete, state.VerbDeleteCAS), Row: &r, Index: d.near(index)}
}

// Lost returns how a command differs after its way through the log, or nil.
func Lost(c Command) *Problem {
	if again, _ := Decode(c.Encode()); !same(c, again) {
		return problem(WrongOutcome, "%v is decoded as %v", c, again)
	}
	return nil
}
