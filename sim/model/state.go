package model

import (
	"cmp"
	"maps"
	"reflect"
	"slices"
	"strings"

	"praetor/catalog"
	"praetor/internal/state"
	"praetor/kv"
)

// State is the entire replicated state. Rows are immutable; an update replaces the row.
type State struct {
	index uint64 // index of the command being applied

	keys     map[string]*kv.Entry
	sessions map[string]*kv.Session
	delays   map[string]kv.Delay

	// Node names and query IDs are lowercased in these map keys.
	nodes       map[string]*catalog.Node
	services    map[rowKey]*catalog.Service
	checks      map[rowKey]*catalog.Check
	coordinates map[string]*catalog.Coordinate
	queries     map[string]*catalog.Query

	changes changes // not yet in the history
}

// rowKey identifies a service or a check: the node name, a zero byte, and the ID.
type rowKey string

func newRowKey(node, id string) rowKey { return rowKey(foldCase(node) + "\x00" + id) }

func (k rowKey) node() string { return string(k[:strings.IndexByte(string(k), 0)]) }

func foldCase(name string) string { return strings.ToLower(name) }

// From returns a model with the contents of a real state.
func From(v *state.View) *State {
	s := &State{
		keys: map[string]*kv.Entry{}, sessions: map[string]*kv.Session{}, delays: map[string]kv.Delay{},
		nodes: map[string]*catalog.Node{}, services: map[rowKey]*catalog.Service{}, checks: map[rowKey]*catalog.Check{},
		coordinates: map[string]*catalog.Coordinate{}, queries: map[string]*catalog.Query{},
	}
	for _, e := range first(v.KV.List("", nil)) {
		s.keys[e.Key] = e
	}
	for _, sess := range first(v.KV.Sessions(nil)) {
		s.sessions[sess.ID] = sess
	}
	for _, t := range v.KV.Timers() {
		if d, ok := v.KV.Delay(t.Key); ok {
			s.delays[d.Key] = d
		}
	}
	for _, n := range first(v.Catalog.Nodes(nil)) {
		s.nodes[foldCase(n.Node)] = n
	}
	for _, i := range first(v.Catalog.AllInstances(nil)) {
		s.services[newRowKey(i.Node.Node, i.Service.ID)] = i.Service
	}
	for _, c := range first(v.Catalog.ChecksInState(catalog.AnyState, nil)) {
		s.checks[newRowKey(c.Node, c.CheckID)] = c
	}
	for _, c := range first(v.Catalog.Coordinates(nil)) {
		s.coordinates[foldCase(c.Node)] = c
	}
	for _, q := range first(v.Catalog.Queries(nil)) {
		s.queries[foldCase(q.ID)] = q
	}
	return s
}

func (s *State) clone() State {
	return State{
		s.index, maps.Clone(s.keys), maps.Clone(s.sessions), maps.Clone(s.delays), maps.Clone(s.nodes),
		maps.Clone(s.services), maps.Clone(s.checks), maps.Clone(s.coordinates), maps.Clone(s.queries), s.changes,
	}
}

// Status is the result status of a command.
type Status string

// Values of Status. Only Done modifies the state.
const (
	Done    Status = "done"
	Unmet   Status = "unmet" // its condition did not hold
	Refused Status = "refused"
)

func doneIf(condition bool) Status {
	if condition {
		return Done
	}
	return Unmet
}

// Outcome is the result of a command as a client sees it.
type Outcome struct {
	Status  Status
	Results []state.OpResult // for a successful transaction
	Failed  []int            // for a failed transaction: the operations that failed
}

// OutcomeOf converts a real result to an Outcome.
func OutcomeOf(r state.Result) Outcome {
	o := Outcome{Status: doneIf(r.OK)}
	if r.Err != "" {
		o.Status = Refused
	}
	if txn, err := state.DecodeOutcome(r.Data); err == nil {
		o.Results = txn.Results
		for _, e := range txn.Errors {
			o.Failed = append(o.Failed, e.Op)
		}
	}
	return o
}

// Apply applies a command, other than a HistoryCommand, as the log entry with the given
// index.
func (s *State) Apply(index uint64, c Command) Outcome {
	s.index = index
	switch {
	case c.KV != nil:
		return Outcome{Status: s.applyKV(*c.KV)}
	case c.Catalog != nil:
		return Outcome{Status: s.applyCatalog(*c.Catalog)}
	}
	before, out := s.clone(), Outcome{Status: Done}
	for i, op := range c.Txn {
		run := s.applyRowOp
		if op.Entry != nil {
			run = s.applyKeyOp
		}
		results, ok := run(op)
		if out.Results = append(out.Results, results...); !ok {
			out.Failed = append(out.Failed, i)
		}
	}
	if len(out.Failed) > 0 {
		*s, out.Status, out.Results = before, Unmet, nil
	}
	return out
}

// applyKeyOp applies a transaction operation on a key.
func (s *State) applyKeyOp(op state.Operation) (results []state.OpResult, ok bool) {
	key := op.Entry.Key
	e := s.keys[key]
	write := func(o kv.Op) bool {
		return s.applyKV(kv.Command{
			Op: o, Key: key, Value: op.Entry.Value, Flags: op.Entry.Flags, CAS: op.Index, Session: op.Entry.Session,
		}) == Done
	}
	switch op.Verb {
	case state.VerbGet:
		return []state.OpResult{{Entry: e}}, e != nil
	case state.VerbGetOrEmpty:
		return []state.OpResult{{Entry: cmp.Or(e, &kv.Entry{Key: key})}}, true
	case state.VerbGetTree:
		for _, e := range s.withPrefix(key) {
			results = append(results, state.OpResult{Entry: e})
		}
		return results, true
	case state.VerbCheckNotExists:
		return nil, e == nil
	case state.VerbDelete:
		return nil, write(kv.OpDelete)
	case state.VerbDeleteCAS:
		return nil, write(kv.OpDeleteCAS)
	case state.VerbDeleteTree:
		return nil, write(kv.OpDeleteTree)
	case state.VerbCheckIndex:
		ok = e != nil && e.ModifyIndex == op.Index
	case state.VerbCheckSession:
		ok = e != nil && e.Session == op.Entry.Session
	case state.VerbSet:
		ok = write(kv.OpSet)
	case state.VerbCAS:
		ok = write(kv.OpCAS)
	case state.VerbLock:
		ok = write(kv.OpAcquire)
	case state.VerbUnlock:
		ok = write(kv.OpRelease)
	}
	if !ok {
		return nil, false
	}
	withoutValue := *s.keys[key]
	withoutValue.Value = nil
	return []state.OpResult{{Entry: &withoutValue}}, true
}

// applyRowOp applies a transaction operation on a node, a service or a check.
func (s *State) applyRowOp(op state.Operation) (results []state.OpResult, ok bool) {
	r := op.Row.Normalize()
	row, index := s.row(r)
	switch op.Verb {
	case state.VerbGet:
		ok = index > 0
	case state.VerbSet, state.VerbCAS:
		if r.Service != nil || len(r.Checks) > 0 {
			r.SkipNodeUpdate, r.Node.Address = true, "" // the node must exist
		}
		ok = (op.Verb == state.VerbSet || op.Index == index) && s.applyCatalog(catalog.Command{Registration: r}) == Done
		row, _ = s.row(r)
	case state.VerbDelete, state.VerbDeleteCAS:
		if op.Verb == state.VerbDeleteCAS && (index == 0 || op.Index != index) {
			return nil, false
		}
		d := catalog.Deregistration{Node: r.Node.Node}
		switch {
		case row.Service != nil:
			d.ServiceID = row.Service.ID
		case row.Check != nil:
			d.CheckID = row.Check.CheckID
		case row.Node != nil:
			d.Node = row.Node.Node
		default:
			return nil, true
		}
		s.applyCatalog(catalog.Command{Op: catalog.OpDeregister, Deregistration: d})
		return nil, true
	}
	return []state.OpResult{{Row: row}}, ok
}

// row returns the row that an operation targets and its ModifyIndex, which is 0 if the
// row does not exist.
func (s *State) row(r catalog.Registration) (row catalog.Row, index uint64) {
	switch {
	case r.Service != nil:
		row.Service = s.services[newRowKey(r.Node.Node, r.Service.ID)]
	case len(r.Checks) > 0:
		row.Check = s.checks[newRowKey(r.Node.Node, r.Checks[0].CheckID)]
	case r.Node.ID != "":
		row.Node = s.nodeWithID(r.Node.ID)
	default:
		row.Node = s.nodes[foldCase(r.Node.Node)]
	}
	if row == (catalog.Row{}) {
		return row, 0
	}
	return row, row.ModifyIndex()
}

// putRow stores a row unless it equals the existing one. createIndex and modifyIndex
// point to the row's index fields, which must hold the indexes of the existing row, or
// 0. They are updated only if the row is stored.
func putRow[K comparable, V any](s *State, table map[K]*V, key K, row *V, createIndex, modifyIndex *uint64) {
	if old := table[key]; old == nil || !equivalent(old, row) {
		*createIndex, *modifyIndex = cmp.Or(*createIndex, s.index), s.index
		table[key] = row
	}
}

// equivalent is like reflect.DeepEqual, but treats nil and empty as equal, as a client does.
func equivalent(a, b any) bool { return equivalentValues(reflect.ValueOf(a), reflect.ValueOf(b)) }

func equivalentValues(a, b reflect.Value) bool {
	all := func(n int, part func(reflect.Value, int) reflect.Value) bool {
		for i := range n {
			if !equivalentValues(part(a, i), part(b, i)) {
				return false
			}
		}
		return true
	}
	switch a.Kind() {
	case reflect.Pointer, reflect.Interface:
		return a.Kind() == reflect.Pointer && a.Equal(b) || equivalentValues(a.Elem(), b.Elem())
	case reflect.Struct:
		return b.IsValid() && all(a.NumField(), reflect.Value.Field)
	case reflect.Slice:
		return a.Len() == b.Len() && all(a.Len(), reflect.Value.Index)
	case reflect.Func: // never part of a command
		return a.IsNil() && b.IsNil()
	case reflect.Map:
		return a.Len()+b.Len() == 0 || reflect.DeepEqual(a.Interface(), b.Interface())
	}
	return a.Equal(b)
}

func first[A, B any](a A, _ B) A { return a }

func sortedKeys[K cmp.Ordered, V any](m map[K]V) []K { return slices.Sorted(maps.Keys(m)) }

// selectRows returns the rows of a table that satisfy keep, in key order. A nil keep selects
// all rows.
func selectRows[K cmp.Ordered, V any](table map[K]V, keep func(K, V) bool) (rows []V) {
	for _, key := range sortedKeys(table) {
		if keep == nil || keep(key, table[key]) {
			rows = append(rows, table[key])
		}
	}
	return rows
}
