package check

import (
	"bytes"

	"praetor/internal/state"
	"praetor/raft"
	"praetor/sim/model"
)

var (
	ruleModel = NewRule("the stores agree with a simple model", "praetor, package model",
		"Each command has the outcome, and each read the answer, that a slow and obvious copy of the stores gives.")
	ruleMatchesReplay = NewRule("a server has what its log makes", "raft 2, 7",
		"A server answers as if it had applied its log entry by entry, whatever batches, snapshots and restarts it went through.")
)

// stores applies the committed log once more, entry by entry, with the servers' own
// code. The rules of locks judge each step. While random users are at work, package
// model does so too, and the servers are compared with the outcome.
type stores struct {
	World
	log      *log
	locks    *locks
	enabled  bool // somebody uses sessions or locks
	useModel bool // there are random users
	clusters perCluster[replay]
	watches  perAgent[model.Watch]
}

// replay is what one log makes of the stores.
type replay struct {
	views   []*state.View  // by index
	results []state.Result // by index
	model   *model.Replay
}

// Model is told that random users begin.
func (c *stores) Model() { c.enabled, c.useModel = true, true }

// Committed applies the entries of the log that are new.
func (c *stores) Committed(a Agent, _ raft.Entry, _ *state.View) {
	if !c.enabled {
		return
	}
	id := c.log.disks.cluster(a)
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
		c.locks.checkEntry(id, command, prev, next)
		if r.model != nil {
			c.report(ruleModel, nil, e.Index, r.model.Step(command, next, result))
		}
	}
}

// report fails the run if there is a problem. content is the rule for a wrong outcome or answer.
func (c *stores) report(contentRule *Rule, hosts []string, index raft.Index, p *model.Problem) {
	if p != nil {
		rule := [...]*Rule{model.WrongOutcome: contentRule, model.WrongAnswer: contentRule, model.WrongIndex: ruleIndex, model.NotWoken: ruleWakes, model.WokenInVain: ruleNoSpuriousWake}[p.Kind]
		c.Fail(rule, hosts, "at index %d: %s", index, p.Text)
	}
}

// Started compares the state that a server finds on its disk.
func (c *stores) Started(a Agent, _ raft.Stored, v *state.View) {
	if c.useModel && v != nil {
		c.compare(a, v)
	}
}

// compareEvery is how often a server answers all questions: at the indexes that it divides.
const compareEvery = 64

// Applied judges the blocking queries at a server, and now and then all its answers.
func (c *stores) Applied(a Agent, v *state.View) {
	if !c.useModel {
		return
	}
	if v.Index%compareEvery == 0 || v.Index == uint64(c.log.disks.agent(a).written.base) {
		c.compare(a, v)
	}
	// Watching costs much, and a server that lags or restarts is the interesting one.
	if st := a.Server().Status(); !st.Leading {
		c.report(ruleMatchesReplay, hostNames(a.Host()), raft.Index(v.Index), c.watches.of(a).See(v, false))
	} else {
		*c.watches.of(a) = model.Watch{}
	}
}

// Quiet compares all servers.
func (c *stores) Quiet() {
	for _, a := range servers(c) {
		if c.useModel {
			c.compare(a, a.Server().View())
		}
	}
}

func (c *stores) compare(a Agent, v *state.View) {
	if r := c.clusters.of(c.log.disks.cluster(a)); v.Index < uint64(len(r.views)) {
		c.report(ruleMatchesReplay, hostNames(a.Host()), raft.Index(v.Index), model.Compare(v, r.views[v.Index]))
	}
}

// Submits judges the encoding of a random user's command.
func (c *stores) Submits(command model.Command) { c.report(ruleModel, nil, 0, model.Lost(command)) }

// Result judges what a random user is told at a server: it is the result of its own entry.
func (c *stores) Result(a Agent, command []byte, got state.Result) {
	id := c.log.disks.cluster(a)
	r, log := c.clusters.of(id), *c.log.clusters.of(id)
	for i := len(r.results) - 1; i > 0 && r.results[i].Index >= got.Index; i-- {
		want := r.results[i]
		if want.Index == got.Index && bytes.Equal(log[i-1].Data, command) && (want.OK != got.OK || want.Err != got.Err || !bytes.Equal(want.Data, got.Data)) {
			c.Fail(ruleMatchesReplay, hostNames(a.Host()), "entry %d has the result %+v, and its client is told %+v", raft.Index(i), model.OutcomeOf(want), model.OutcomeOf(got))
		}
	}
}
