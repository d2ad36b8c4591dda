package check

import (
	"bytes"

	"praetor/internal/state"
	"praetor/raft"
	"praetor/sim/model"
)

var (
	ruleModel = NewRule("the stores match the reference model", "praetor, package model",
		"Every command and every read has the same result as in a naive reference implementation of the stores.")
	ruleMatchesReplay = NewRule("a server's state matches a replay of its log", "raft 2, 7",
		"A server responds as if it had applied its log one entry at a time, regardless of batching, snapshots and restarts.")
	ruleHistory = NewRule("the history is complete up to its limits", "praetor, history",
		"The history has a record of every change and of nothing else, except for records that were purged or that a limit evicted, which it reports.")
)

// storeChecker replays the committed log one entry at a time, using the servers' own
// code, and checks the lock invariants at each step. If the run includes the randomized
// workload (the "users" step), it also checks each step against package model and
// compares the servers with the replay.
type storeChecker struct {
	World
	log      *logChecker
	locks    *lockChecker
	enabled  bool // the run uses sessions or locks
	useModel bool // the run includes the randomized workload
	clusters perCluster[replay]
	watches  perAgent[model.Watch]
}

// replay holds the states and results produced by replaying one log.
type replay struct {
	views   []*state.View  // by index
	results []state.Result // by index
	model   *model.Replay
}

// Model enables checking against package model. It is called when the randomized
// workload starts.
func (c *storeChecker) Model() { c.enabled, c.useModel = true, true }

// Committed replays the newly committed entries.
func (c *storeChecker) Committed(a Agent, _ raft.Entry, _ *state.View) {
	if !c.enabled {
		return
	}
	id := c.log.disks.clusterOf(a)
	r, log := c.clusters.of(id), *c.log.clusters.of(id)
	if r.views == nil {
		r.views, r.results = []*state.View{state.NewMachine().View}, []state.Result{{}}
	}
	for len(r.views) <= len(log) && !c.Failed() {
		prev := r.views[len(r.views)-1]
		e := log[prev.Index]
		if c.useModel && r.model == nil {
			r.model = model.NewReplay(prev)
		}
		var command []byte
		if e.Kind == raft.EntryCommand {
			command = e.Data
		}
		before := *prev
		before.Term = uint64(e.Term)
		next, result, wake, err := before.Apply(command)
		if err != nil { // no server can apply it
			next, result, wake, _ = before.Apply(nil)
		}
		wake()
		r.views, r.results = append(r.views, next), append(r.results, result)
		inner, _, _ := state.Unstamp(command)
		c.locks.checkEntry(id, inner, prev, next)
		if r.model != nil {
			c.report(ruleModel, nil, e.Index, r.model.Step(command, next, result))
		}
	}
}

// report fails the run if p is not nil. If p is a wrong command result or read result,
// the violated invariant is contentRule.
func (c *storeChecker) report(contentRule *Rule, hosts []string, index raft.Index, p *model.Problem) {
	if p != nil {
		rule := [...]*Rule{
			model.WrongOutcome: contentRule, model.WrongAnswer: contentRule, model.WrongIndex: ruleIndexMonotonic,
			model.NotWoken: ruleWatchSeesChange, model.SpuriousWakeup: ruleNoSpuriousWake,
			model.WrongHistory: ruleHistory,
		}[p.Kind]
		c.Fail(rule, hosts, "at index %d: %s", index, p.Text)
	}
}

// Started checks the state that a server recovered from its disk.
func (c *storeChecker) Started(a Agent, _ raft.Stored, v *state.View) {
	if c.useModel && v != nil {
		c.compare(a, v)
	}
}

// entriesPerComparison is the number of entries between comparisons of all query results.
const entriesPerComparison = 64

// Applied checks a server's blocking queries, and periodically all of its query
// results.
func (c *storeChecker) Applied(a Agent, v *state.View) {
	if !c.useModel {
		return
	}
	if v.Index%entriesPerComparison == 0 || v.Index == uint64(c.log.disks.forAgent(a).written.base) {
		c.compare(a, v)
	}
	// Checking watches is expensive, so skip the leader: servers that lag or restart
	// are the interesting cases.
	if st := a.Server().Status(); !st.Leading {
		c.report(ruleMatchesReplay, hostNames(a.Host()), raft.Index(v.Index), c.watches.of(a).See(v, false))
	} else {
		*c.watches.of(a) = model.Watch{}
	}
}

// Quiet compares every server with the replay.
func (c *storeChecker) Quiet() {
	for _, a := range runningServers(c) {
		if c.useModel {
			c.compare(a, a.Server().View())
		}
	}
}

func (c *storeChecker) compare(a Agent, v *state.View) {
	if r := c.clusters.of(c.log.disks.clusterOf(a)); v.Index < uint64(len(r.views)) {
		c.report(ruleMatchesReplay, hostNames(a.Host()), raft.Index(v.Index), model.Compare(v, r.views[v.Index]))
	}
}

// Submits checks that a command of the randomized workload is unchanged by encoding and
// decoding.
func (c *storeChecker) Submits(command model.Command) {
	c.report(ruleModel, nil, 0, model.CheckRoundTrip(command))
}

// Result checks that a client of the randomized workload receives the result of its own
// log entry.
func (c *storeChecker) Result(a Agent, command []byte, got state.Result) {
	id := c.log.disks.clusterOf(a)
	r, log := c.clusters.of(id), *c.log.clusters.of(id)
	for i := len(r.results) - 1; i > 0 && r.results[i].Index >= got.Index; i-- {
		want := r.results[i]
		logged, _, _ := state.Unstamp(log[i-1].Data)
		sameEntry := want.Index == got.Index && bytes.Equal(logged, command)
		if sameEntry && (want.OK != got.OK || want.Err != got.Err || !bytes.Equal(want.Data, got.Data)) {
			c.Fail(ruleMatchesReplay, hostNames(a.Host()), "entry %d has the result %+v, but its client received %+v",
				raft.Index(i), model.OutcomeOf(want), model.OutcomeOf(got))
		}
	}
}
