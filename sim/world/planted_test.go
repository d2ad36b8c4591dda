package world

import (
	"slices"
	"strings"
	"testing"
	"time"

	"praetor/internal/server"
	"praetor/internal/state"
	"praetor/raft"
	"praetor/sim/check"
	"praetor/sim/history"
	"praetor/sim/scenario"
)

// A checker that has never caught anything proves nothing. The bugs in package sim/bugs
// exercise most checkers. The tests in this file fake the violations that other checkers
// would report first, and the cases of an invariant that no such bug reaches.

// mustViolate runs a scenario with successive seeds until an invariant is violated, and
// checks that it is the expected one.
func mustViolate(t *testing.T, rule, text string, tamper Tamper) (explanationLines int) {
	t.Helper()
	sc, err := scenario.Parse("planted", text)
	if err != nil {
		t.Fatal(err)
	}
	for seed := uint64(1); seed <= 50; seed++ {
		o := Options{Seed: seed, Tamper: func() Tamper { return tamper }}
		r, err := Play(sc, o)
		if err != nil {
			t.Fatal(err)
		}
		if f := r.Failure; f != nil {
			if !strings.HasPrefix(f.Rule, rule) {
				t.Fatalf("seed %d violated an invariant other than %q: %v", seed, rule, f)
			}
			if f.Seed != seed || f.At == 0 || !strings.Contains(f.Error(), "go run ./cmd/sim run planted -seed") {
				t.Errorf("the failure lacks the seed, time, or replay command: %v", f)
			}
			t.Logf("seed %d: %v", seed, f)
			return mustExplain(t, sc, o)
		}
	}
	t.Errorf("%q was not violated in 50 runs", rule)
	return 0
}

const busyCluster = `
servers 3 expect=3
expect leader within 5s
clients 3 think=20ms keys=2
wait 3s
`

func TestDetectsDoubleVote(t *testing.T) {
	grantAllVotes := func(_ string, _ time.Duration, b *server.PeerBody) {
		if b.Raft == nil {
			return
		}
		if v, ok := b.Raft.Body.(raft.VoteResponse); ok {
			v.Granted = true
			b.Raft.Body = v
		}
	}
	mustViolate(t, "election safety", `
servers 5 expect=5
expect leader within 5s
network delay=20ms jitter=20ms
crash leader
wait 3s
restart all
crash leader
wait 3s
`, grantAllVotes)
}

func TestDetectsEntryModifiedInTransit(t *testing.T) {
	mustViolate(t, "state machine safety", busyCluster, corruptEntry)
}

func corruptEntry(to string, _ time.Duration, b *server.PeerBody) {
	if b.Raft == nil || to != "n3" {
		return
	}
	if a, ok := b.Raft.Body.(raft.AppendRequest); ok && len(a.Entries) > 0 && a.Entries[0].Kind == raft.EntryCommand {
		data := a.Entries[0].Data
		data[len(data)-1] ^= 1
	}
}

func TestDetectsEndlessRun(t *testing.T) {
	w := newWorld(1, "", nil, false)
	var spin func()
	spin = func() { w.after(time.Nanosecond, spin) }
	spin()
	w.run(never)
	if w.failed == nil || w.failed.Rule != "deadlines advance" || w.counts.Events != hardEventLimit {
		t.Errorf("after %d events: %v", w.counts.Events, w.failed)
	}
}

func TestDetectsAcknowledgedWriteMissingFromLog(t *testing.T) {
	r := startCluster(t)
	r.check.Answered(&history.Op{
		Ask: history.Ask{Key: "a"}, Reply: history.Reply{Index: 1 << 40, Outcome: history.Acked}, At: 1 << 40, Changed: true,
	}, nil)
	r.check.Quiet()
	r.wantFailure(t, "acknowledged writes are never lost")
}

func TestDetectsFalseRejection(t *testing.T) {
	mustViolate(t, "a rejected write has no effect", busyCluster, fakeRejection)
}

func fakeRejection(_ string, _ time.Duration, b *server.PeerBody) {
	if b.Reply != nil && b.Reply.Code == 0 {
		b.Reply.Code = 2 // busy
	}
}

func TestDetectsWrongAcknowledgedIndex(t *testing.T) {
	mustViolate(t, "acknowledged writes are committed", busyCluster, corruptReplyIndex)
}

func corruptReplyIndex(_ string, _ time.Duration, b *server.PeerBody) {
	if b.Reply != nil {
		b.Reply.Result.Index++
	}
}

func TestQuietDetectsFailedAgentSeenAlive(t *testing.T) {
	r := startCluster(t)
	r.hosts[1].crash()
	r.check.Quiet()
	if r.failed == nil || r.failed.Rule != "crashed members are eventually detected" {
		t.Errorf("failure = %v, want the crashed agent to be reported", r.failed)
	}
}

// startCluster returns a world with three running servers.
func startCluster(t *testing.T) *runner {
	t.Helper()
	sc, err := scenario.Parse("running", "servers 3 expect=3\nexpect leader within 5s\nexpect members 3 alive within 5s\nwait 2s")
	if err != nil {
		t.Fatal(err)
	}
	r := &runner{world: newWorld(1, "", nil, false), scenario: sc}
	if err := r.runSteps(); err != nil || r.failed != nil {
		t.Fatal(err, r.failed)
	}
	return r
}

func (r *runner) wantFailure(t *testing.T, rule string) {
	t.Helper()
	if r.failed == nil || !strings.HasPrefix(r.failed.Rule, rule) {
		t.Errorf("failure %v, want %q", r.failed, rule)
	}
}

func putAndWait(r *runner, via, key, value string) {
	r.put(r.hostNamed(via), key, value, func(*history.Op) {})
	r.run(r.now + time.Second)
}

// fakeStatusAgent is an agent whose server reports a false status.
type fakeStatusAgent struct {
	*process
	fakeGeneration int
	status         server.Status
}

func (a fakeStatusAgent) Life() int                      { return a.fakeGeneration }
func (a fakeStatusAgent) Server() check.Server           { return a }
func (a fakeStatusAgent) Check() error                   { return nil }
func (a fakeStatusAgent) View() *state.View              { return a.server.View() }
func (a fakeStatusAgent) Current(now time.Duration) bool { return a.server.Current(now) }
func (a fakeStatusAgent) Status() *server.Status         { return &a.status }

// fakeStatus shows the checkers a modified status for h's server, once.
func (r *runner) fakeStatus(h *host, modify func(*server.Status)) {
	c := fakeStatusAgent{process: h.proc, fakeGeneration: h.generation, status: *h.proc.server.Status()}
	modify(&c.status)
	r.check.After(c)
}

func TestDetectsInconsistentIndexes(t *testing.T) {
	for message, modify := range map[string]func(*server.Status){
		"commit index decreased from":  func(st *server.Status) { st.Commit-- },
		"applied index decreased from": func(st *server.Status) { st.Applied-- },
		"but only":                     func(st *server.Status) { st.Applied++ },
		"but the log ends at":          func(st *server.Status) { st.Last = st.Commit - 1 },
	} {
		r := startCluster(t)
		r.fakeStatus(r.hosts[1], modify)
		r.wantFailure(t, "commit and applied indexes are monotonic")
		if r.failed != nil && !strings.Contains(r.failed.Detail, message) {
			t.Errorf("failure = %v, want a detail containing %q", r.failed, message)
		}
	}
}

func TestFailureReportsInvariantAndLocation(t *testing.T) {
	r := startCluster(t)
	l := r.leader()
	r.check.After(fakeStatusAgent{process: l.proc, fakeGeneration: l.generation + 1, status: *l.proc.server.Status()})
	f := r.failed
	if f == nil {
		t.Fatal("two processes led in one term, but no invariant failed")
	}
	if rule := f.Invariant(); rule.Section != "raft 5.2" || rule.File != "check/leader.go" {
		t.Errorf("Invariant() = %+v, want raft 5.2 in check/leader.go", rule)
	}
	if !strings.HasPrefix(f.Where(), "check/leader.go:") {
		t.Errorf("Where() = %s, want a line in check/leader.go", f.Where())
	}
	if len(f.subject.terms) != 1 || f.subject.terms[0] != l.proc.server.Status().Term {
		t.Errorf("subject = %+v, want the leader's term", f.subject)
	}
}

func TestDetectsWriteBelowEarlierIndex(t *testing.T) {
	r := startCluster(t)
	r.check.Answered(&history.Op{
		Ask: history.Ask{Key: "a"}, Floor: []history.Floor{{Key: "a", Index: 9}},
		Reply: history.Reply{Index: 8, Outcome: history.Acked}, At: 8,
	}, nil)
	r.wantFailure(t, "writes are linearizable")
}

// Only one of a transaction's operations takes effect.
func TestDetectsPartialTransaction(t *testing.T) {
	r := startCluster(t)
	putAndWait(r, "n1", "p/x", "1")
	r.startOp("c1", r.hostNamed("n1"), history.Ask{Kind: history.TxnGet, Key: "p"}, func(*history.Op) {})
	r.wantFailure(t, "transactions are atomic")
}

func TestPanicFailsRunWithStackTrace(t *testing.T) {
	r := startCluster(t)
	r.after(time.Second, func() { panic("a broken invariant") })
	r.run(r.now + 2*time.Second)
	r.wantFailure(t, "no panic")
	if !strings.Contains(r.failed.Detail, "planted_test.go") {
		t.Errorf("the stack is missing: %v", r.failed)
	}
}

func TestUnmetExpectationFails(t *testing.T) {
	for _, text := range []string{
		"expect leader", "servers 3 expect=3\nexpect leader within 5s\nexpect no leader for 1s",
		"servers 3 expect=3\nexpect leader within 5s\nput a 1 outcome=refused",
		"servers 3 expect=3\nexpect leader within 5s\nput a 1\nget a value=2",
		"servers 3 expect=3\nexpect leader within 5s\nput a 1 within 1us",
	} {
		mustFailExpectation(t, text)
	}
}

func mustFailExpectation(t *testing.T, text string) {
	t.Helper()
	sc, err := scenario.Parse("planted", text)
	if err != nil {
		t.Fatal(err)
	}
	r, err := Play(sc, Options{Seed: 1})
	if err != nil || r.Failure == nil || r.Failure.Rule != "scenario expectations hold" {
		t.Errorf("%q: error %v, failure %v; want an unmet expectation", text, err, r.Failure)
	}
}

// fakeDiskState makes the checkers believe that a server's disk holds only the given
// hard state.
func (r *runner) fakeDiskState(proc *process, hard raft.HardState) {
	r.check.Wiped(proc.host)
	r.check.Started(proc, raft.Stored{Hard: hard}, nil)
}

func TestDetectsMessageSentBeforePersisting(t *testing.T) {
	for name, m := range map[string]raft.Message{
		"vote in a new term":    {To: "n2", Term: 9, Body: raft.VoteResponse{Granted: true}},
		"vote request":          {To: "n2", Term: 9, Body: raft.VoteRequest{}},
		"append ack":            {To: "n2", Term: 9, Body: raft.AppendAccept{Match: 1 << 20}},
		"second vote in a term": {To: "n2", Term: 1, Body: raft.VoteResponse{Granted: true}},
	} {
		r := startCluster(t)
		proc := r.hosts[0].proc
		r.fakeDiskState(proc, raft.HardState{Term: 1, Vote: "n3"})
		r.check.Sends(proc, server.PeerMessage{Body: server.PeerBody{Raft: &m}})
		t.Log(name)
		r.wantFailure(t, "state is persisted before it is acknowledged")
	}
	r := startCluster(t)
	proc := r.hosts[0].proc
	r.fakeDiskState(proc, raft.HardState{Term: 9, Vote: "n2"})
	for _, m := range []raft.Message{
		{To: "n2", Term: 9, Body: raft.VoteResponse{Granted: true}},
		{To: "n3", Term: 8, Body: raft.VoteResponse{Granted: true}}, // delayed from an earlier term
		{To: "n3", Term: 10, Body: raft.VoteResponse{Pre: true, Granted: true}},
	} {
		r.check.Sends(proc, server.PeerMessage{Body: server.PeerBody{Raft: &m}})
	}
	if r.failed != nil {
		t.Error(r.failed)
	}
}

// TestExplanationsAreShort checks that the median explanation of a few planted bugs
// has at most 30 lines. mustExplain limits the length of every explanation.
func TestExplanationsAreShort(t *testing.T) {
	lengths := []int{
		mustViolate(t, "state machine safety", busyCluster, corruptEntry),
		mustViolate(t, "a rejected write has no effect", busyCluster, fakeRejection),
		mustViolate(t, "acknowledged writes are committed", busyCluster, corruptReplyIndex),
	}
	slices.Sort(lengths)
	median := lengths[len(lengths)/2]
	t.Logf("%d explanations: a median of %d lines, all %v", len(lengths), median, lengths)
	if median > 30 {
		t.Errorf("median length = %d lines, want at most 30", median)
	}
}

// Each case fakes a response that no server could have sent.
func TestReadResultsAreCheckedAgainstLog(t *testing.T) {
	r := startCluster(t)
	putAndWait(r, "n1", "a", "1")
	putAndWait(r, "n1", "a", "2")
	putAndWait(r, "n1", "b", "3")
	var rows []history.Row
	for _, op := range r.check.History.Ops {
		rows = append(rows, history.Row{Key: op.Key, Value: op.Value, Index: op.At, ID: op.ID})
	}
	oldA, newA, b := rows[0], rows[1], rows[2]
	for _, c := range []struct {
		name, rule string
		op         history.Op
	}{
		{"a list that mixes two states", "a list is a consistent snapshot",
			history.Op{Reply: history.Reply{Index: b.Index, Found: []history.Row{oldA, b}}}},
		{"a list that omits an existing key", "a list is a consistent snapshot",
			history.Op{Reply: history.Reply{Index: b.Index, Found: []history.Row{b}}}},
		{"a list out of order", "a list is a consistent snapshot",
			history.Op{Reply: history.Reply{Index: b.Index, Found: []history.Row{b, newA}}}},
		{"an index of 0", "response indexes never decrease", history.Op{}},
		{"an index below an earlier one", "response indexes never decrease",
			history.Op{Ask: history.Ask{Past: 2}, Reply: history.Reply{Index: 1}, Floor: []history.Floor{{Key: "a", Index: 2}}}},
	} {
		c.op.Kind, c.op.Outcome, r.failed = history.List, history.Acked, nil
		r.check.Answered(&c.op, r.hosts[0].proc)
		t.Log(c.name)
		r.wantFailure(t, c.rule)
	}
}

// The test changes the outcome of a failed check-and-set to success after the run. Only
// the other operations in the history contradict that outcome, so the final
// linearizability check must catch it.
func TestDetectsNonLinearizableHistoryAtEnd(t *testing.T) {
	r := startCluster(t)
	n1 := r.hostNamed("n1")
	putAndWait(r, "n1", "a", "1")
	r.startOp("c1", n1, history.Ask{Kind: history.CAS, Key: "a", Value: "2", Want: 1}, func(*history.Op) {})
	r.run(r.now + time.Second)
	r.check.End()
	if r.failed != nil {
		t.Fatal(r.failed)
	}
	for _, op := range r.check.History.Ops {
		if op.Outcome == history.Unmet {
			op.Outcome = history.Acked
		}
	}
	r.check.End()
	r.wantFailure(t, "each key is linearizable")
}

// A single server becomes leader in the same event in which it starts. The entries in
// its snapshot are from an earlier term but already committed, which is not a
// violation.
func TestSnapshotEntriesCountAsAlreadyCommitted(t *testing.T) {
	sc, err := scenario.Parse("test", "servers 1 expect=1 snapshot=1\nwhen any snapshots: kill it\nat 20ms restart all\nwait 1s")
	if err != nil {
		t.Fatal(err)
	}
	for seed := range uint64(10) {
		if r, err := Play(sc, Options{Seed: seed}); err != nil || r.Failure != nil {
			t.Errorf("seed %d: error %v, failure %v", seed, err, r.Failure)
		}
	}
}
