package smallsim

import (
	"fmt"
	"path"
	"runtime"
	"slices"
	"strings"

	"praetor/sim/linear"
	"praetor/sim/story"
)

// An invariant is a property that no correct implementation violates.
type invariant struct{ name, section, guarantee string }

var (
	electionSafety = invariant{"election safety", "raft 5.2",
		"At most one leader can be elected in a term."}
	stateMachineSafety = invariant{"state machine safety", "raft 5.4.3",
		"Every server applies the same commands in the same order, from the first one after each start."}
	validity = invariant{"validity", "raft 2",
		"A command is applied at most as often as Propose accepted it."}
	linearizability = invariant{"linearizability", "raft 8",
		"Each client operation takes effect at one instant between its request and its response."}
	noPanic     = invariant{"servers do not panic", "", "A server panicked."}
	expectation = invariant{"expectation", "", "An expectation in the scenario was not met."}

	// optional lists the invariants that the step "overlook" can disable.
	optional = []string{electionSafety.name, stateMachineSafety.name, validity.name, linearizability.name}
)

// A checker holds what the invariants remember.
type checker struct {
	leaders   map[int]*server // by term
	applied   []application   // the first application of each position in the log
	disabled  []string
	violation *story.Violation // the first one
}

type application struct {
	command string
	by      *server
}

// violate ends the run, unless the invariant is overlooked.
func (w *world) violate(inv invariant, b story.Violation) {
	if w.checker.violation != nil || slices.Contains(w.checker.disabled, inv.name) {
		return
	}
	b.Rule, b.Section, b.Says, b.At = inv.name, inv.section, inv.guarantee, w.now
	b.Event = w.record(story.Event{Host: story.World, Peer: story.World, Kind: story.Broken, Text: inv.name}).ID
	w.checker.violation = &b
}

// checkElection is called when s becomes leader.
func (w *world) checkElection(s *server, term int) {
	if other := w.checker.leaders[term]; other != nil && other != s {
		w.violate(electionSafety, story.Violation{
			Hosts: []int{other.id - 1, s.id - 1}, Terms: []uint64{uint64(term)},
			Detail: fmt.Sprintf("%s and %s were both elected in term %d", other.name, s.name, term),
		})
	}
	w.checker.leaders[term] = s
}

// checkApply is called when s applies its nth command since it started. r is the
// command's request, or nil if no client sent it.
func (w *world) checkApply(s *server, n int, command string, r *request) {
	b := story.Violation{Hosts: []int{s.id - 1}, Indexes: []uint64{uint64(n)}}
	if n <= len(w.checker.applied) {
		if first := w.checker.applied[n-1]; first.command != command {
			b.Hosts = append(b.Hosts, first.by.id-1)
			b.Detail = fmt.Sprintf("%s applies %q as command %d, but %s applied %q",
				s.name, command, n, first.by.name, first.command)
			w.violate(stateMachineSafety, b)
		}
		return
	}
	w.checker.applied = append(w.checker.applied, application{command, s})
	if r == nil {
		b.Detail = fmt.Sprintf("%s applies %q, which no client proposed; do not apply placeholders or no-ops",
			s.name, command)
		w.violate(validity, b)
	} else if r.applied++; r.applied > r.accepted {
		b.Detail = fmt.Sprintf("%s applies %q again, or although Propose returned false (accepted: %d, applied: %d)",
			s.name, command, r.accepted, r.applied)
		w.violate(validity, b)
	}
}

// checkHistory checks the clients' operations at the end of a run.
func (w *world) checkHistory() {
	var history []linear.Op
	for _, r := range w.clients.requests {
		if r.accepted > 0 || r.applied > 0 {
			history = append(history, r.op)
		}
	}
	if v := linear.Check(history); v != nil {
		w.violate(linearizability, story.Violation{Keys: []string{v.Key}, Detail: strings.TrimSpace(v.String())})
	}
}

// panicFrames lists the node's functions that were running when it panicked. It must be
// called while the panic is being recovered.
func panicFrames() (text string) {
	pcs := make([]uintptr, 64)
	frames := runtime.CallersFrames(pcs[:runtime.Callers(3, pcs)])
	for more := true; more; {
		var f runtime.Frame
		switch f, more = frames.Next(); {
		case strings.HasSuffix(f.Function, ".protect"):
			return text
		case !strings.HasPrefix(f.Function, "runtime.") && path.Base(path.Dir(f.File)) != "smallsim":
			text += fmt.Sprintf("\n    in %s (%s:%d)", path.Base(f.Function), path.Base(f.File), f.Line)
		}
	}
	return text
}
