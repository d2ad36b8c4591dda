package state

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"praetor/catalog"
	"praetor/internal/history"
	"praetor/kv"
)

var historyKeys = []string{"a/1", "a/2", "a/b/1", "a/b/2", "a/b", "c/1", "d"}

func randomHistoryCommand(r *rand.Rand, v *View) []byte {
	pick := func(list ...string) string { return list[r.IntN(len(list))] }
	key, prefix, value, node := pick(historyKeys...), pick("", "a/", "a/", "a/b", "c/"), pick("x", "y", "z"), pick("n1", "n2")
	switch r.IntN(24) {
	case 0, 1:
		return TrackCommand(prefix)
	case 2:
		return [][]byte{UntrackCommand(prefix), PurgeCommand(key, false), PurgeCommand(prefix, true)}[r.IntN(3)]
	case 3:
		return RevertCommand(Revert{Key: prefix, Recurse: true, To: v.ClientIndex() - r.Uint64N(min(max(v.Index, 1), 9))})
	case 4:
		return KVCommand(kv.Command{Op: kv.OpDeleteTree, Key: prefix})
	case 5, 6:
		return KVCommand(kv.Command{Op: kv.OpDelete, Key: key})
	case 7: // fails if the last key does not exist
		return TxnCommand([]Operation{
			keyOp(VerbSet, key, value, 0), rowOp(VerbSet, nodeReg(node), 0), keyOp(VerbGet, pick(historyKeys...), "", 0),
		})
	case 8:
		return KVCommand(kv.Command{
			Op: kv.OpSessionCreate, Create: &kv.Session{
				ID: node, Node: node, Behavior: []kv.Behavior{kv.BehaviorDelete, kv.BehaviorRelease}[r.IntN(2)],
			},
		})
	case 9, 10:
		return KVCommand(kv.Command{Op: kv.OpAcquire, Key: key, Value: []byte(value), Session: node})
	case 11:
		return DeregisterCommand(catalog.Deregistration{Node: node, ServiceID: pick("", "web"), CheckID: pick("", "", "ping")})
	case 12, 13, 14, 15:
		return RegisterCommand(catalog.Registration{
			// an ID renames the node
			Node:    catalog.Node{Node: node, Address: "10.0.0.1", ID: pick("", "", "11111111-1111-1111-1111-111111111111")},
			Service: &catalog.Service{ID: "web", Service: pick("web", "web", "api")},
			Checks: []catalog.Check{
				{CheckID: "ping", Name: "ping", ServiceID: pick("", "web", "web"),
					Status: pick(catalog.Passing, catalog.Critical), Output: value},
			},
		})
	case 16:
		return SweepCommand(v.History.Limits())
	}
	return KVCommand(kv.Command{Op: kv.OpSet, Key: key, Value: []byte(value)})
}

// valuesUnder returns the values of the keys that a Revert refers to.
func valuesUnder(v *View, r Revert) map[string]string {
	values := map[string]string{}
	entries, _ := v.KV.List(r.Key, nil)
	for _, e := range entries {
		if r.Recurse || e.Key == r.Key {
			values[e.Key] = string(e.Value)
		}
	}
	return values
}

// checkReverts compares reverts with the model, which is the list of all earlier Views.
// It returns the number of reverts that made changes.
func checkReverts(t *testing.T, r *rand.Rand, views []*View, unlimited bool) (n int) {
	t.Helper()
	v := views[len(views)-1]
	for _, key := range append([]string{"a/", ""}, historyKeys...) {
		past := views[len(views)-1-r.IntN(min(len(views), 25))]
		revert := Revert{Key: key, Recurse: key == "a/" || key == "", To: past.ClientIndex()}
		changes, _, err := v.PlanRevert(revert)
		if err != nil {
			since, tracked := v.History.trackedSince(key)
			h, _ := v.KeyHistory(key, revert.Recurse, HistoryQuery{}, nil)
			if !errors.Is(err, ErrNotCovered) || tracked && since.Index <= revert.To && len(h.Truncated) == 0 ||
				unlimited && strings.Contains(err.Error(), "(bytes)") {
				t.Fatalf("index %d: %v, but the history is complete", v.Index, err)
			}
			continue
		}
		got := valuesUnder(v, revert)
		for _, c := range changes {
			if got[c.Key] = string(c.Value); c.Delete {
				delete(got, c.Key)
			}
		}
		if want := valuesUnder(past, revert); !maps.Equal(got, want) {
			t.Fatalf("index %d: %+v gives %v, want %v", v.Index, revert, got, want)
		}
		n += min(1, len(changes))
	}
	return n
}

// checkEvents checks that replaying the events yields the catalog, and that each event
// changes something.
func checkEvents(t *testing.T, v *View) {
	t.Helper()
	got, want := map[[4]string]string{}, map[[4]string]string{}
	h, _ := v.HealthHistory(HistoryQuery{}, nil)
	for i := len(h.Events) - 1; i >= 0; i-- {
		e := h.Events[i]
		row, from, to := [4]string{e.Node, e.ServiceName, e.ServiceID, e.CheckID}, e.From, e.To
		if strings.HasSuffix(e.Type, "-registered") {
			to = "present"
		} else if strings.HasSuffix(e.Type, "-deregistered") {
			from = "present"
		}
		if got[row] != from || from == to {
			t.Fatalf("event %+v follows the state %q", e, got[row])
		}
		if got[row] = to; to == "" {
			delete(got, row)
		}
	}
	nodes, _ := v.Catalog.Nodes(nil)
	for _, n := range nodes {
		want[[4]string{n.Node}] = "present"
		_, services, _ := v.Catalog.NodeServices(n.Node, nil)
		for _, s := range services {
			want[[4]string{n.Node, s.Service, s.ID}] = "present"
		}
		checks, _ := v.Catalog.NodeChecks(n.Node, nil)
		for _, c := range checks {
			want[[4]string{n.Node, c.ServiceName, c.ServiceID, c.CheckID}] = c.Status
		}
	}
	if !maps.Equal(got, want) {
		t.Fatalf("index %d: the events yield %v, want %v", v.Index, got, want)
	}
}

// checkBatching checks that a replica that applies the log in other batches, and restarts
// from snapshots, passes through the same states.
func checkBatching(t *testing.T, r *rand.Rand, log []Entry, views []*View) {
	t.Helper()
	m := NewMachine()
	for len(log) > 0 {
		n := min(len(log), 1+r.IntN(20))
		if _, _, err := m.Apply(log[:n]); err != nil || m.View.Hash() != views[m.View.Index-1].Hash() {
			t.Fatalf("the replicas differ at index %d; error: %v", m.View.Index, err)
		}
		if log = log[n:]; r.IntN(3) == 0 {
			var saved bytes.Buffer
			err := SaveView(&saved, m.View)
			if err == nil {
				m.View, err = LoadView(&saved)
			}
			if err != nil {
				t.Fatal(err)
			}
		}
	}
}

func TestHistoryMatchesModel(t *testing.T) {
	tight := history.Limits{Records: 4, StreamBytes: 900, TotalBytes: 3500, Age: 40 * time.Second}
	reverts, evictions := 0, map[string]bool{}
	for seed := range uint64(16) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r, limits, unlimited := rand.New(rand.NewPCG(seed, 0)), HistoryLimits{tight, tight}, seed%2 == 0
			if unlimited {
				limits = DefaultHistoryLimits
			}
			v, cmd := NewMachine().View, SweepCommand(limits)
			queries := rand.New(rand.NewPCG(seed, 1))
			var log []Entry
			var views []*View
			for i := range 300 {
				cmd = Stamp(cmd, time.Unix(int64(i+r.IntN(5)), 0), "alice")
				v, _, _, _ = v.Apply(cmd)
				log, views = append(log, Entry{Index: v.Index, Command: cmd}), append(views, v)
				reverts += checkReverts(t, r, views, unlimited)
				if health, keys := v.History.Bytes(); max(health, keys) > limits.Keys.TotalBytes {
					t.Fatalf("index %d: the history has %d and %d bytes", v.Index, health, keys)
				}
				keys, _ := v.KeyHistory("", true, HistoryQuery{}, nil)
				for _, lost := range keys.Truncated {
					evictions[lost.Reason] = true
				}
				if i%8 == 0 {
					checkKeyQueries(t, queries, v)
					checkHealthQueries(t, queries, views, unlimited)
				}
				cmd = randomHistoryCommand(r, v)
			}
			if unlimited {
				checkEvents(t, v)
			}
			checkBatching(t, r, log, views)
		})
	}
	if reverts < 400 {
		t.Errorf("only %d reverts made changes", reverts)
	}
	if !evictions["count"] || !evictions["bytes"] || !evictions["age"] {
		t.Errorf("versions were evicted by %v, want by every limit", evictions)
	}
}
