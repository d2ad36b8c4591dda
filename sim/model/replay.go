package model

import (
	"cmp"
	"maps"

	"praetor/catalog"
	"praetor/internal/state"
	"praetor/kv"
)

// Replay checks a real state against the model, entry by entry.
type Replay struct {
	model   *State
	view    *state.View
	watch   Watch
	mirror  keyMirror
	history *historyModel
}

// NewReplay starts a replay from a real state, which it assumes to be correct.
func NewReplay(v *state.View) *Replay {
	r := &Replay{model: From(v), view: v, history: newHistoryModel(v)}
	r.watch.See(v, false)
	return r
}

// readStride spreads the cost of comparing reads: each log entry compares only one in
// readStride of the reads in Reads. A wrong result usually persists for enough
// entries to be caught.
const readStride = 8

// Step checks that applying command to the real state correctly produced v and result.
// The command is nil for Raft's internal entries.
func (r *Replay) Step(command []byte, v *state.View, result state.Result) *Problem {
	before := r.view
	r.view = v
	c, known := Decode(command)
	if (!known || c.History != nil) && !r.history.unchanged { // the command may change the limits or discard records
		if p := r.history.compare(before, true); p != nil {
			return p
		}
	}
	r.history.begin(v.ClientIndex(), command)
	switch {
	case v.IndexOffset != before.IndexOffset:
		return cmp.Or(r.checkRestore(before), r.history.compare(v, false), r.watch.See(v, false))
	case !known:
		return cmp.Or(r.checkHistory(before, true), r.watch.See(v, true))
	}
	var got, want Outcome
	if got = OutcomeOf(result); c.History != nil {
		want.Status = r.history.apply(r.model, c.History, before, got.Status)
	} else {
		want = r.model.Apply(v.ClientIndex(), c)
	}
	if !equivalent(got, want) {
		return newProblem(WrongOutcome, "%v: outcome = %s, want %s", c, summarize(got), summarize(want))
	}
	// Watch.See is strict only for a single simple command. A transaction may undo its
	// own change, and a reap raises the indexes of empty results.
	single := c.KV != nil && c.KV.Op != kv.OpReap || c.Catalog != nil && c.Catalog.Op != catalog.OpReap
	p := cmp.Or(r.compareReads(v.Index), r.watch.See(v, single), r.mirror.sync(v),
		r.checkHistory(before, c.History != nil))
	if p != nil {
		p.Text += "; the last command was " + c.String()
	}
	return p
}

// historyStride is the number of log entries between comparisons of a history with the
// default limits, which is large and evicts little.
const historyStride = 32

// checkHistory adds the current command's changes to the model's history, and compares
// that with the real one if now is set or a comparison is due.
func (r *Replay) checkHistory(before *state.View, now bool) *Problem {
	h, v := r.history, r.view
	h.record(r.model)
	h.unchanged = h.unchanged && v.History == before.History
	if due := now || v.Index%historyStride == 0 ||
		v.History.Limits() != state.DefaultHistoryLimits; due && !h.unchanged {
		return h.compare(v, true)
	}
	return nil
}

// compareReads compares the subset of the reads that is scheduled for the given log
// index.
func (r *Replay) compareReads(index uint64) *Problem {
	for i := int(index % readStride); i < len(Reads); i += readStride {
		q := Reads[i]
		if got, want := first(q.Ask(r.view, nil)), q.Want(r.model); !equivalent(got, want) {
			return newProblem(WrongAnswer, "%s: got %s, want %s", q.Name, summarize(got), summarize(want))
		}
	}
	return nil
}

// checkRestore checks the result of restoring a backup. before is the state just before
// the restore, which holds the uploaded backup. A restore assigns new indexes, so
// checkRestore compares everything except the indexes and then resets the model from
// the real state.
func (r *Replay) checkRestore(before *state.View) *Problem {
	loaded, err := state.LoadView(before.Backup.NewReader())
	if err != nil {
		return newProblem(WrongOutcome, "restored a backup that cannot be read: %v", err)
	}
	want, got := r.model, From(r.view)
	want.index = r.view.ClientIndex()
	want.restore(From(loaded))
	r.model = got
	r.history.restore(loaded, r.view, got)
	for i, table := range got.restoredTables() {
		if wanted := want.restoredTables()[i]; !equivalent(table, wanted) {
			return newProblem(WrongOutcome, "after a restore: got %s, want %s", summarize(table), summarize(wanted))
		}
	}
	return nil
}

// restore replaces the queries, the external nodes and the keys with those of a backup.
// It preserves everything that sessions own or depend on.
func (s *State) restore(saved *State) {
	maps.DeleteFunc(s.queries, func(_ string, q *catalog.Query) bool { return q.Session == "" })
	for _, q := range selectRows(saved.queries, nil) {
		s.restoreQuery(q)
	}
	for _, n := range selectRows(s.nodes, s.isExternal) {
		if s.neededBySession(n, saved) {
			continue
		}
		s.deregister(catalog.Deregistration{Node: n.Node})
	}
	for _, n := range selectRows(saved.nodes, saved.isExternal) {
		if s.nodes[foldCase(n.Node)] != nil || s.nodeWithID(n.ID) != nil {
			continue // a preserved node has the same name or ID
		}
		s.nodes[foldCase(n.Node)] = n
		for _, v := range saved.servicesOn(n.Node) {
			s.services[newRowKey(n.Node, v.ID)] = v
		}
		for _, c := range saved.checksOn(n.Node) {
			s.checks[newRowKey(n.Node, c.CheckID)] = c
		}
	}
	s.restoreKeys(saved)
}

// restoreQuery adds a query from a backup, unless its session no longer exists or it
// conflicts with a preserved query.
func (s *State) restoreQuery(q *catalog.Query) {
	if q.Session != "" && s.sessions[q.Session] == nil {
		return
	}
	for _, other := range selectRows(s.queries, nil) {
		catchAll := q.Name == "" && q.Template.Type != "" && other.Name == "" && other.Template.Type != ""
		nameIsID := foldCase(q.Name) == foldCase(other.ID) || foldCase(other.Name) == foldCase(q.ID)
		sameName := q.Name != "" && foldCase(other.Name) == foldCase(q.Name)
		if catchAll || nameIsID || foldCase(other.ID) == foldCase(q.ID) || sameName {
			return
		}
	}
	s.queries[foldCase(q.ID)] = q
}

// neededBySession reports whether a session on n would be invalid on the backup's
// version of that node, where a check may belong to another machine or service.
func (s *State) neededBySession(n *catalog.Node, saved *State) bool {
	for _, sess := range selectRows(s.sessions, func(_ string, sess *kv.Session) bool {
		return foldCase(sess.Node) == foldCase(n.Node)
	}) {
		if !saved.dependenciesHealthy(sess) || !saved.isExternal(n.Node, nil) ||
			saved.nodes[foldCase(n.Node)].ID != n.ID {
			return true
		}
		for _, id := range sess.Checks() {
			if saved.checks[newRowKey(n.Node, id)].ServiceID != s.checks[newRowKey(n.Node, id)].ServiceID {
				return true
			}
		}
	}
	return false
}

// isExternal reports whether a node has no serfHealth check, meaning that it has no
// agent. The unused parameter lets it serve as a filter for selectRows.
func (s *State) isExternal(node string, _ *catalog.Node) bool {
	return s.checks[newRowKey(node, catalog.SerfHealth)] == nil
}

// restoredTables returns the tables that a restore replaces, without indexes.
func (s *State) restoredTables() []any {
	return []any{
		mapSlice(selectRows(s.nodes, nil), func(p *catalog.Node) catalog.Node {
			n := *p
			n.Node, n.CreateIndex, n.ModifyIndex = foldCase(n.Node), 0, 0
			return n
		}),
		mapSlice(selectRows(s.services, nil), func(p *catalog.Service) catalog.Service {
			v := *p
			v.CreateIndex, v.ModifyIndex = 0, 0
			return v
		}),
		mapSlice(selectRows(s.checks, nil), func(p *catalog.Check) catalog.Check {
			c := *p
			c.Node, c.CreateIndex, c.ModifyIndex = foldCase(c.Node), 0, 0
			return c
		}),
		selectRows(s.sessions, nil),
		mapSlice(selectRows(s.queries, nil), func(p *catalog.Query) catalog.Query {
			q := *p
			q.ID, q.CreateIndex, q.ModifyIndex = foldCase(q.ID), 0, 0
			return q
		}),
		mapSlice(selectRows(s.keys, nil), func(p *kv.Entry) kv.Entry { e := *p; e.CreateIndex = 0; return e }),
		s.timers(),
	}
}

// keyMirror is a client that maintains a copy of some keys by fetching only the changes.
type keyMirror struct {
	keys  map[string]*kv.Entry
	index uint64
}

// sync periodically updates the copy and compares it with the actual keys.
func (m *keyMirror) sync(v *state.View) *Problem {
	if v.Index%7 > 1 { // sync at two of every seven entries, so an update covers one entry or six
		return nil
	}
	prefix, since := prefixes[0], m.index
	changes, index := v.KV.Changes(prefix, since, nil)
	if m.index = index; !changes.Complete {
		m.keys = map[string]*kv.Entry{}
	}
	for _, d := range changes.Deleted {
		delete(m.keys, d.Key)
	}
	for _, e := range append(changes.Added, changes.Updated...) {
		if equivalent(m.keys[e.Key], e) {
			return newProblem(WrongAnswer, "the changes since index %d include %s, which has not changed",
				since, summarize(e))
		}
		m.keys[e.Key] = e
	}
	if got, want := selectRows(m.keys, nil), first(v.KV.List(prefix, nil)); !equivalent(got, want) {
		return newProblem(WrongAnswer, "applying the changes since index %d gives %s, want %s",
			since, summarize(got), summarize(want))
	}
	return nil
}
