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

// Names used by random commands. There are few of them, some are prefixes of others,
// and some differ only in case, so that commands often collide. No other workload uses
// them.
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
	lookupNames  = []string{"q1", "Q3", "geo", "GEO-api", "geo-cache", "api"}
)

// Owns reports whether name is a key, session or node that random commands use.
func Owns(name string) bool {
	return strings.HasPrefix(name, "u/") || name == "u" || slices.Contains(nodeNames, name)
}

// Draw generates a random command. It consults v so that most commands can succeed.
func Draw(r *rand.Rand, v *state.View) Command {
	g := generator{r, v}
	switch n := r.IntN(20); {
	case n < 6:
		return Command{KV: g.keyCommand()}
	case n < 9:
		return Command{KV: g.sessionCommand()}
	case n < 15:
		return Command{Catalog: g.nodeCommand()}
	case n < 17:
		return Command{Catalog: g.queryCommand()}
	}
	ops := make([]state.Operation, 1+r.IntN(3))
	for i := range ops {
		ops[i] = g.txnOperation()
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

type generator struct {
	*rand.Rand
	view *state.View
}

func pick[T any](g generator, choices ...T) T { return choices[g.IntN(len(choices))] }

// maybe returns v with probability 1/n, and otherwise the zero value.
func maybe[T any](g generator, n int, v T) (zero T) {
	if g.IntN(n) == 0 {
		return v
	}
	return zero
}

// pickSome returns up to two of the names, picked at random.
func (g generator) pickSome(names ...string) (list []string) {
	for range g.IntN(3) {
		list = append(list, pick(g, names...))
	}
	return list
}

func (g generator) meta() map[string]string {
	return pick(g, nil, nil, map[string]string{"rack": pick(g, "1", "2")},
		map[string]string{"rack": "1", "os": "linux"})
}

// nearIndex usually returns index, and sometimes 0 or an adjacent index, so that some
// conditions fail.
func (g generator) nearIndex(index uint64) uint64 {
	return pick(g, index, index, index, 0, index+1, max(index, 1)-1)
}

// reapIndex returns a random recent index, up to which tombstones can be reaped.
func (g generator) reapIndex() uint64 {
	return g.view.ClientIndex() - min(g.view.ClientIndex(), g.Uint64N(40))
}

func (g generator) keyCommand() *kv.Command {
	c := &kv.Command{
		Op: pick(g, kv.OpSet, kv.OpSet, kv.OpCAS, kv.OpCAS, kv.OpDelete, kv.OpDeleteCAS,
			kv.OpAcquire, kv.OpAcquire, kv.OpAcquire, kv.OpRelease, kv.OpDeleteTree),
		Key: pick(g, keyNames...), Value: pick(g, nil, []byte("1"), []byte("2")),
		Flags: pick[uint64](g, 0, 0, 1, 1<<63),
	}
	e, _ := g.view.KV.Get(c.Key, nil)
	if e == nil {
		e = &kv.Entry{}
	}
	switch c.Op {
	case kv.OpCAS, kv.OpDeleteCAS:
		c.CAS = g.nearIndex(e.ModifyIndex)
	case kv.OpAcquire, kv.OpRelease:
		if c.Session = pick(g, sessionIDs...); e.Session != "" && g.IntN(2) == 0 {
			c.Session = e.Session
		}
	case kv.OpDeleteTree:
		if c.Key = pick(g, prefixes...); g.IntN(2) == 0 {
			return &kv.Command{Op: kv.OpReap, CAS: g.reapIndex()}
		}
	}
	return c
}

func (g generator) sessionCommand() *kv.Command {
	id := pick(g, sessionIDs...)
	switch g.IntN(8) {
	case 0:
		return &kv.Command{Op: kv.OpSessionDestroy, Session: id}
	case 1: // ends a lock-delay, as a former leader might propose
		return &kv.Command{Op: kv.OpDelayOver, Key: pick(g, keyNames...), CAS: g.reapIndex()}
	}
	sess := &kv.Session{
		ID: id, Name: maybe(g, 2, "job"), Node: pick(g, nodeNames...),
		Behavior: pick(g, kv.BehaviorRelease, kv.BehaviorDelete),
		TTL:      maybe(g, 2, 2*time.Second), LockDelay: pick(g, 0, 100*time.Millisecond, 2*time.Second),
	}
	for _, c := range first(g.view.Catalog.NodeChecks(sess.Node, nil)) {
		switch g.IntN(4) {
		case 0:
			sess.NodeChecks = append(sess.NodeChecks, c.CheckID)
		case 1:
			sess.ServiceChecks = append(sess.ServiceChecks,
				kv.ServiceCheck{ID: c.CheckID, Namespace: maybe(g, 2, "default")})
		}
	}
	sess.NodeChecks = append(sess.NodeChecks, maybe(g, 10, g.pickSome(checkIDs...))...)
	return &kv.Command{Op: kv.OpSessionCreate, Create: sess}
}

func (g generator) nodeCommand() *catalog.Command {
	node := pick(g, nodeNames...)
	switch n := g.IntN(24); {
	case n == 0:
		return &catalog.Command{Op: catalog.OpReap, UpTo: g.reapIndex()}
	case n < 3:
		c := &catalog.Command{Op: catalog.OpUpdateCoordinates}
		for range 1 + g.IntN(3) {
			coord := coordinate.Origin()
			coord.Height = float64(1+g.IntN(3)) / 1000
			c.Coordinates = append(c.Coordinates, catalog.Coordinate{Node: pick(g, nodeNames...), Coord: coord})
		}
		return c
	case n < 8:
		service := catalog.Deregistration{ServiceID: pick(g, serviceIDs...)}
		check := catalog.Deregistration{CheckID: pick(g, checkIDs...)}
		dereg := pick(g, service, service, check, check, catalog.Deregistration{})
		dereg.Node = node
		return &catalog.Command{Op: catalog.OpDeregister, Deregistration: dereg}
	}
	r := catalog.Registration{Node: g.node(node), SkipNodeUpdate: g.IntN(2) == 0}
	if g.IntN(3) > 0 {
		r.Service = g.service(node)
	}
	for range g.IntN(3) {
		r.Checks = append(r.Checks, g.check(node))
	}
	return &catalog.Command{Op: catalog.OpRegister, Registration: r}
}

// edit calls at most one setter for an existing row, and several for a new row. Most
// updates therefore change a single field, which tests whether that field is compared
// and stored.
func (g generator) edit(exists bool, setters ...func()) {
	chosen := g.IntN(len(setters) + 1) // len(setters) selects none
	for i, set := range setters {
		if i == chosen || !exists && g.IntN(3) == 0 {
			set()
		}
	}
}

func (g generator) node(name string) catalog.Node {
	n := catalog.Node{Address: addresses[0]}
	old, _ := g.view.Catalog.Node(name, nil)
	if old != nil {
		n = *old
	}
	n.Node, n.CreateIndex, n.ModifyIndex = name, 0, 0
	g.edit(old != nil,
		func() { n.ID = maybe(g, 2, pick(g, nodeIDs...)) },
		func() { n.Address = pick(g, addresses...) },
		func() { n.Datacenter = maybe(g, 2, "dc1") },
		func() { n.TaggedAddresses = maybe(g, 2, map[string]string{"wan": pick(g, addresses...)}) },
		func() { n.Meta = g.meta() })
	return n
}

func (g generator) service(node string) *catalog.Service {
	idIndex := g.IntN(len(serviceIDs))
	v := catalog.Service{ID: serviceIDs[idIndex], Service: pick(g, serviceNames...)}
	_, all, _ := g.view.Catalog.NodeServices(node, nil)
	i := slices.IndexFunc(all, func(old *catalog.Service) bool { return old.ID == v.ID })
	if i >= 0 {
		v = *all[i]
	}
	// No two instances share a port, because DNS would return only one of them.
	port := 1000*(1+slices.Index(nodeNames, foldCase(node))) + 10*idIndex
	v.Port, v.CreateIndex, v.ModifyIndex = max(v.Port, port), 0, 0
	g.edit(i >= 0,
		func() { v.Service = pick(g, serviceNames...) },
		func() { v.Kind = maybe(g, 2, "gateway") },
		func() { v.Tags = g.pickSome(tags...) },
		func() { v.Tags = g.pickSome(tags...) },
		func() { v.Address = maybe(g, 2, pick(g, addresses...)) },
		func() { v.Port = port + g.IntN(2) },
		func() { v.Meta = g.meta() },
		func() { v.Weights = catalog.Weights{Passing: 1 + g.IntN(3), Warning: g.IntN(2)} },
		func() { v.EnableTagOverride = !v.EnableTagOverride },
		func() {
			v.TaggedAddresses = maybe(g, 2, map[string]catalog.ServiceAddress{
				"wan": {Address: pick(g, addresses...), Port: g.IntN(2)},
			})
		})
	return &v
}

func (g generator) check(node string) catalog.Check {
	if g.IntN(12) == 0 { // serfHealth protects the node's name and ID
		return catalog.Check{CheckID: catalog.SerfHealth, Status: pick(g, catalog.Passing, catalog.Critical)}
	}
	c := catalog.Check{CheckID: pick(g, checkIDs...), Status: catalog.Passing}
	old := g.view.Catalog.Check(node, c.CheckID)
	if old != nil {
		c = *old
	}
	c.Node, c.ServiceName, c.ServiceTags, c.CreateIndex, c.ModifyIndex = "", "", nil, 0, 0
	setStatus, setService := func() { c.Status = pick(g, statuses...) }, func() {
		c.ServiceID = pick(g, "", "i1", pick(g, serviceIDs...))
	}
	g.edit(old != nil, setStatus, setStatus, setStatus, setService, setService,
		func() { c.Name = pick(g, "disk", "load") },
		func() { c.Notes = pick(g, "", "see the wiki") },
		func() { c.Output = pick(g, "200 OK", "timeout") },
		func() { c.Type = pick(g, "http", "tcp") },
		func() { c.Interval = pick(g, "5s", "10s") },
		func() { c.Timeout = pick(g, "1s", "2s") },
		func() { c.Definition = pick(g, "", `{"tcp": "db:5432"}`) })
	return c
}

func (g generator) queryCommand() *catalog.Command {
	id := pick(g, queryIDs...)
	if g.IntN(6) == 0 {
		return &catalog.Command{Op: catalog.OpDeleteQuery, QueryID: id}
	}
	q, op := catalog.Query{
		Name: pick(g, queryNames...), Service: catalog.ServiceQuery{Service: "api"},
	}, catalog.OpCreateQuery
	old, _ := g.view.Catalog.Query(id, nil)
	if old != nil {
		q, op = *old, catalog.OpUpdateQuery
	}
	q.ID, q.CreateIndex, q.ModifyIndex = id, 0, 0
	s := &q.Service
	g.edit(old != nil,
		func() { q.Name = pick(g, queryNames...) },
		func() { q.Session = maybe(g, 2, pick(g, sessionIDs...)) },
		func() { q.Token, q.DNS.TTL = maybe(g, 2, "secret"), maybe(g, 2, "10s") },
		func() {
			q.Template = catalog.QueryTemplate{
				Type: catalog.NamePrefixMatch, Regexp: maybe(g, 2, afterHyphenRegexp), RemoveEmptyTags: g.IntN(2) == 0,
			}
			s.Service = pick(g, "${name.suffix}", "${match(1)}", "${name.full}", "api")
			s.Tags = maybe(g, 3, []string{pick(g, "${match(1)}", "!${name.prefix}")})
		},
		func() { q.Template, s.Service = catalog.QueryTemplate{}, pick(g, serviceNames...) },
		func() { s.OnlyPassing = !s.OnlyPassing },
		func() { s.IgnoreCheckIDs = g.pickSome(checkIDs...) },
		func() { s.Tags = g.pickSome("blue", "!Blue", "green", "!green") },
		func() { s.NodeMeta, s.ServiceMeta = maybe(g, 2, g.meta()), maybe(g, 2, g.meta()) },
		func() { s.Near = pick(g, nodeNames...) },
		func() { s.Failover = catalog.QueryFailover{NearestN: g.IntN(2), Datacenters: g.pickSome("dc8", "dc9")} })
	if g.IntN(10) == 0 {
		op = pick(g, catalog.OpCreateQuery, catalog.OpUpdateQuery)
	}
	return &catalog.Command{Op: op, Query: &q}
}

// txnOperation returns a random transaction operation.
func (g generator) txnOperation() state.Operation {
	if g.IntN(2) == 0 {
		c := g.keyCommand()
		op := state.Operation{Verb: state.Verb(1 + g.IntN(int(state.VerbCheckNotExists))), Entry: &kv.Entry{
			Key: pick(g, keyNames...), Value: c.Value, Flags: c.Flags, Session: pick(g, sessionIDs...),
		}}
		if e, _ := g.view.KV.Get(op.Entry.Key, nil); e != nil {
			op.Index, op.Entry.Session = g.nearIndex(e.ModifyIndex), pick(g, op.Entry.Session, e.Session)
		}
		return op
	}
	node := pick(g, nodeNames...)
	r := catalog.Registration{Node: catalog.Node{Node: node}}
	switch g.IntN(3) {
	case 0:
		r.Node = g.node(node)
	case 1:
		r.Service = g.service(node)
	default:
		r.Checks = []catalog.Check{g.check(node)}
	}
	_, index := From(g.view).row(r)
	return state.Operation{
		Verb: pick(g, state.VerbGet, state.VerbSet, state.VerbSet, state.VerbCAS, state.VerbDelete,
			state.VerbDeleteCAS), Row: &r, Index: g.nearIndex(index),
	}
}

// CheckRoundTrip checks that a command survives a round trip through Encode and Decode. It
// returns a Problem if the command changes, and otherwise nil.
func CheckRoundTrip(c Command) *Problem {
	if decoded, _ := Decode(c.Encode()); !equivalent(c, decoded) {
		return newProblem(WrongOutcome, "%v is decoded as %v", c, decoded)
	}
	return nil
}
