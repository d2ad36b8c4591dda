// Package smallsim runs any implementation of [smallraft.Node] in a simulated cluster.
// It is the counterpart of package world for the small Raft and for the reader's own.
//
// It judges only behavior. Messages and saved state are opaque values, and the
// invariants look at nothing but each server's role, its term and the commands it
// applies. An implementation may therefore use any message format, timeouts or
// optimizations.
//
//	world.go       the event loop
//	server.go      one machine: clock, disk and crashes
//	network.go     links that lose, delay, duplicate and reorder messages
//	clone.go       copies messages and state, as serialization would
//	clients.go     a key/value store on top of the log, and its clients
//	invariants.go  what must always hold
//	steps.go       the supported subset of the scenario language
//	expect.go      the conditions that a scenario can wait for
//	trace.go       the printed trace, and the record from which diagrams are drawn
package smallsim

import (
	"io"
	"time"

	"praetor/internal/smallraft"
	"praetor/sim/kernel"
	"praetor/sim/scenario"
	"praetor/sim/story"
)

// A Constructor starts server id of a cluster whose servers are numbered 1 to size.
type Constructor func(id, size int, host smallraft.Host) smallraft.Node

// Options configures a run.
type Options struct {
	New     Constructor
	Seed    uint64
	Out     io.Writer // receives the trace; may be nil
	Verbose bool      // the trace includes every message and disk write
	Record  bool      // fill in Result.Record
}

// A Result is the outcome of a run.
type Result struct {
	Violation *story.Violation // nil if the run passed
	Record    *story.Record
	Took      time.Duration // in virtual time
}

// A world is the state of one run.
type world struct {
	Options
	now     time.Duration
	queue   kernel.Queue
	servers []*server // server id is at index id-1
	network network
	script  progress
	clients clients
	checker checker
	trace   trace
}

// Run runs a scenario until it ends or violates an invariant. It returns an error only
// if the scenario uses a step that this simulator does not support.
func Run(s *scenario.Scenario, o Options) (Result, error) {
	if err := validate(s); err != nil {
		return Result{}, err
	}
	w := &world{
		Options: o,
		script:  progress{steps: s.Steps},
		clients: clients{byCommand: map[string]*request{}, written: map[string]bool{}},
		checker: checker{leaders: map[int]*server{}},
	}
	if o.Record {
		w.trace.record = &story.Record{}
	}
	w.after(0, w.nextStep)
	for !w.script.done && w.checker.violation == nil {
		e := w.queue.Take() // never empty: the current step always has an event pending
		w.now, w.trace.cause = e.At, 0
		e.Do()
	}
	w.checkHistory()
	w.printSummary()
	return Result{Violation: w.checker.violation, Record: w.trace.record, Took: w.now}, nil
}

// after schedules a function in virtual time.
func (w *world) after(d time.Duration, do func()) { w.queue.Add(w.now+d, do) }
