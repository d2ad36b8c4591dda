package raft

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"praetor/internal/dev/testdepth"
)

// TestRandomSchedules runs clusters of three and five servers with lost, duplicated and
// reordered messages, slow disks, crashes, partitions and clock drift, as well as
// snapshots, leadership transfers and membership changes. After every step it checks
// the paper's guarantees (raft figure 3) and that reads are linearizable.
func TestRandomSchedules(t *testing.T) {
	seeds, steps := testdepth.Pick(10, 100, 250), 3000
	for seed := range seeds {
		t.Run(fmt.Sprintf("seed %d", seed), func(t *testing.T) {
			w := newWorld(t, uint64(seed), 3+2*(seed%2))
			for w.step = range steps {
				w.randomStep()
				w.checkAll()
			}
			w.heal()
		})
	}
}

// world is a cluster driven by a random schedule, plus the history that the checks
// need.
type world struct {
	t           *testing.T
	rnd         *rand.Rand
	now         time.Duration // real time; each server has its own clock
	step        int
	ids         []NodeID
	members     []*worldMember
	network     []Message
	partitioned map[NodeID]bool // the servers on one side of a partition
	wiped       bool            // a server lost its disk

	leaders        map[Term]NodeID // the leader of each term
	committed      []Entry         // entries in log order, as first delivered by any server
	reads          map[ReadID]startedRead
	nextRead       ReadID
	proposed       int
	trace          []string
	completedReads int
}

// worldMember is a server in a world, with its own drifting clock.
type worldMember struct {
	*member
	clockOffset     time.Duration
	clockRate       float64       // clock speed relative to real time
	pausedUntil     time.Duration // real time until which the server is paused
	stalledUntil    time.Duration // real time until which its disk completes no write
	saving          *SnapshotMeta // snapshot that is being saved, or nil
	savingData      []byte
	leaderTerm      Term  // last term in which it was leader
	leaderLastIndex Index // its last index when last seen as leader
}

func (m *worldMember) isLeader() bool { return m.raft != nil && m.raft.Role() == Leader }

// clock returns the server's local time.
func (w *world) clock(m *worldMember) time.Duration {
	return m.clockOffset + time.Duration(float64(w.now)*m.clockRate)
}

func newWorld(t *testing.T, seed uint64, n int) *world {
	w := &world{t: t, rnd: rand.New(rand.NewPCG(seed, 7)), now: time.Second,
		partitioned: map[NodeID]bool{}, leaders: map[Term]NodeID{}, reads: map[ReadID]startedRead{}}
	for i := range n {
		w.ids = append(w.ids, NodeID(fmt.Sprintf("n%d", i+1)))
	}
	for _, id := range w.ids {
		m := &worldMember{clockOffset: time.Duration(w.rnd.Int64N(int64(time.Hour))), clockRate: 0.96 + 0.08*w.rnd.Float64()}
		m.member = newMember(id, Config{
			ElectionTimeoutMin:  100 * time.Millisecond,
			HeartbeatInterval:   20 * time.Millisecond,
			MaxInflight:         4,
			MaxInflightBytes:    []int{120, 1000}[seed/2%2],
			MaxUncommittedBytes: []int{600, 1 << 20}[seed/4%2],
			MaxAppendBytes:      100,
			SnapshotPartBytes:   64,
			KeepEntries:         5,
			CatchUpBytes:        []int{-1, 300}[seed%2],
			DisablePreVote:      seed%3 == 2,
			Trace: func(e TraceEvent) {
				w.log("%s in term %d %s", e.Node, e.Term, e.What)
			},
		})
		m.slowDisk = true
		w.members = append(w.members, m)
		w.start(m)
	}
	return w
}

func (w *world) log(format string, args ...any) {
	w.trace = append(w.trace, fmt.Sprintf("%6d %v ", w.step, w.now)+fmt.Sprintf(format, args...))
}

// fatal fails the test and shows the end of the trace.
func (w *world) fatal(format string, args ...any) {
	w.t.Helper()
	for _, m := range w.members {
		if m.raft != nil {
			w.t.Logf("%v\n%v", m.raft.Status(), m.raft.log.entries[max(0, len(m.raft.log.entries)-6):])
		}
	}
	for _, line := range w.trace[max(0, len(w.trace)-60):] {
		w.t.Log(line)
	}
	w.t.Fatalf("step %d: %s", w.step, fmt.Sprintf(format, args...))
}

func (w *world) start(m *worldMember) {
	w.log("%s starts", m.id)
	m.saving = nil
	if err := m.start(w.clock(m), w.rnd.Uint64()); err != nil {
		w.fatal("%v", err)
	}
	if m == w.members[0] && m.raft.LastIndex() == 0 && !w.wiped {
		if err := m.raft.Bootstrap(w.clock(m), 1, configOf(w.ids...)); err != nil {
			w.fatal("%v", err)
		}
	}
}

// randomStep performs one random action.
func (w *world) randomStep() {
	w.now += time.Duration(w.rnd.Int64N(int64(time.Millisecond)))
	m := w.members[w.rnd.IntN(len(w.members))]
	switch p := w.rnd.IntN(1000); {
	case p < 550:
		w.deliver()
	case p < 750:
		w.ifRunning(m, func() {
			if len(m.writes) > 0 && w.now >= m.stalledUntil {
				m.persist(w.clock(m))
			}
		})
	case p < 850:
		for _, m := range w.members {
			w.ifRunning(m, func() { w.tick(m) })
		}
	case p < 900:
		w.propose()
	case p < 940:
		w.ifRunning(m, func() {
			for range 1 + w.rnd.IntN(3) {
				w.read(m)
			}
		})
	case p < 950:
		w.ifRunning(m, func() { w.compact(m) })
	case p < 953:
		w.crash(m)
	case p < 955:
		if i := slices.IndexFunc(w.members, (*worldMember).isLeader); i >= 0 {
			w.crash(w.members[i])
		}
	case p < 958:
		w.partition()
	case p < 959:
		w.ifRunning(m, func() { _ = m.raft.Transfer(w.clock(m), w.members[w.rnd.IntN(len(w.members))].id) })
	case p < 964:
		w.ifRunning(m, func() { w.changeMembers(m) })
	case p < 980:
		w.now += time.Duration(w.rnd.Int64N(int64(20 * time.Millisecond)))
	case p < 981:
		w.wipe(m)
	case p < 983:
		m.pausedUntil = w.now + time.Duration(w.rnd.Int64N(int64(200*time.Millisecond)))
	case p < 986:
		m.stalledUntil = w.now + time.Duration(w.rnd.Int64N(int64(400*time.Millisecond)))
	case p < 987:
		w.ifRunning(m, func() { m.raft.StepDown(w.clock(m)) })
	case p < 988:
		w.ifRunning(m, func() { m.raft.DropLease(w.clock(m)) })
	default:
		w.ifRunning(m, func() { w.compact(m) })
	}
}

// ifRunning calls f and applies the resulting effects if the server is running. It
// sometimes restarts a stopped server first.
func (w *world) ifRunning(m *worldMember, f func()) {
	if m.raft == nil && w.rnd.IntN(4) == 0 {
		w.start(m)
	}
	if m.raft == nil || w.now < m.pausedUntil {
		return
	}
	f()
	w.maybeDrain(m)
}

// maybeDrain usually drains m. Otherwise the effects of several events form one batch.
func (w *world) maybeDrain(m *worldMember) {
	if w.rnd.IntN(4) > 0 {
		w.drain(m)
	} else if err := m.checkWithDisk(); err != nil {
		w.fatal("%v", err)
	}
}

// drain applies all of m's effects, and checks them and the server.
func (w *world) drain(m *worldMember) {
	for m.raft.HasEffects() {
		e := m.drain(w.clock(m))
		w.network = append(w.network, e.Messages...)
		for _, msg := range e.Messages {
			w.checkSent(m, msg)
		}
		if e.Restore != nil {
			w.checkSnapshotMeta(m, *e.Restore)
		}
		for _, c := range e.Committed {
			w.checkApplied(m, c)
		}
		for _, r := range e.Reads {
			w.checkRead(m, r)
		}
	}
	if err := m.checkWithDisk(); err != nil {
		w.fatal("%v", err)
	}
	w.checkPendingReads(m)
}

// checkApplied checks state machine safety: "if a server has applied a log
// entry at a given index to its state machine, no other server will ever apply
// a different log entry for the same index".
func (w *world) checkApplied(m *worldMember, e Entry) {
	if int(e.Index) == len(w.committed)+1 {
		w.committed = append(w.committed, e)
	}
	if want := w.committed[e.Index-1]; want.Term != e.Term || string(want.Data) != string(e.Data) {
		w.fatal("%s applies %v, but another server applied %v", m.id, e, want)
	}
}

// checkRead checks that a read sees every entry that was committed when it started.
func (w *world) checkRead(m *worldMember, r ReadResult) {
	read, ok := w.reads[r.ID]
	if !ok {
		w.fatal("%s completed read %d, which is not pending", m.id, r.ID)
	}
	delete(w.reads, r.ID)
	if r.Err == nil {
		w.completedReads++
		if r.Index < read.committed {
			w.fatal("%s completed read %d at index %d, but %d was committed when it started", m.id, r.ID, r.Index, read.committed)
		}
	}
}

func (w *world) deliver() {
	if len(w.network) == 0 {
		return
	}
	i := w.rnd.IntN(min(len(w.network), 12))
	m := w.network[i]
	if w.rnd.IntN(20) > 0 {
		w.network = slices.Delete(w.network, i, i+1) // otherwise it is delivered again later
	}
	to := w.member(m.To)
	if w.rnd.IntN(30) == 0 || w.partitioned[m.From] != w.partitioned[m.To] || to.raft == nil || w.now < to.pausedUntil {
		return
	}
	m, err := DecodeMessage(AppendMessage(nil, m))
	if err != nil {
		w.fatal("%v", err)
	}
	w.receive(to, m)
	w.maybeDrain(to)
}

func (w *world) member(id NodeID) *worldMember {
	return w.members[slices.IndexFunc(w.members, func(m *worldMember) bool { return m.id == id })]
}

func (w *world) propose() {
	for _, m := range w.members {
		if !m.isLeader() || w.now < m.pausedUntil {
			continue
		}
		var cmds [][]byte
		for range 1 + w.rnd.IntN(3) {
			w.proposed++
			cmds = append(cmds, fmt.Appendf(nil, "c%d", w.proposed))
		}
		_, _, _ = m.raft.Propose(w.clock(m), cmds)
		w.drain(m)
	}
}

func (w *world) read(m *worldMember) {
	w.nextRead++
	mode := ReadMode(w.rnd.IntN(2))
	w.reads[w.nextRead] = startedRead{server: m.raft, mode: mode, at: w.now, committed: Index(len(w.committed))}
	if err := m.raft.Read(w.clock(m), w.nextRead, mode); err != nil {
		delete(w.reads, w.nextRead)
	}
}

// compact starts to save a snapshot, or finishes the one that the previous call started.
func (w *world) compact(m *worldMember) {
	if m.saving != nil {
		m.saveSnapshot(w.clock(m), *m.saving, m.savingData)
		m.saving = nil
		return
	}
	// SnapshotMeta fails if there is nothing new to snapshot.
	if meta, err := m.raft.SnapshotMeta(min(m.lastApplied(), m.raft.Stable())); err == nil {
		w.checkSnapshotMeta(m, meta)
		m.saving, m.savingData = &meta, encodeState(m.applied[:meta.Index])
	}
}

func (w *world) crash(m *worldMember) {
	if m.raft != nil {
		w.log("%s crashes with %d writes in flight", m.id, len(m.writes))
		m.crash()
	}
}

// wipe replaces a server's disk with an empty one. No data is lost as long as a
// majority of the voters keep their state. The server's in-flight messages are dropped,
// as recovering.go requires.
func (w *world) wipe(m *worldMember) {
	if len(w.committed) == 0 || !w.canWipe(m) {
		return
	}
	w.crash(m)
	w.log("%s loses its disk", m.id)
	m.disk, m.snapshotData = Stored{}, nil
	w.wiped = true
	if bootstrapper := w.members[0]; bootstrapper.raft != nil {
		bootstrapper.raft.CancelBootstrap(w.clock(bootstrapper)) // gossip would have told it that the cluster exists
	}
	w.network = slices.DeleteFunc(w.network, func(msg Message) bool { return msg.From == m.id })
}

// canWipe reports whether a majority of every configuration known to any server would
// keep its state if m lost its disk.
func (w *world) canWipe(m *worldMember) bool {
	for _, msg := range w.network {
		if b, ok := msg.Body.(AppendRequest); ok && slices.ContainsFunc(b.Entries, func(e Entry) bool { return e.Kind == EntryConfig }) {
			return false
		}
	}
	lostState := func(p Peer) bool { return p.ID == m.id || w.member(p.ID).isRecovering() }
	for _, o := range w.members {
		stored, current := o.configs()
		for _, voters := range [][]Peer{stored.Voters, stored.Outgoing, current.Voters, current.Outgoing} {
			n := len(slices.DeleteFunc(slices.Clone(voters), lostState))
			if len(voters) > 0 && n <= len(voters)/2 {
				return false
			}
		}
	}
	return true
}

// isRecovering reports whether the server is recovering, or would be after a restart.
func (m *worldMember) isRecovering() bool {
	return m.disk.Hard.Newcomer() || m.disk.Snapshot.Index == 0 && len(m.disk.Entries) == 0
}

// configs returns the configuration on the server's disk and the one currently in
// effect.
func (m *worldMember) configs() (stored, current Configuration) {
	members, err := newMembership(m.disk.Snapshot, m.disk.Entries)
	if err != nil {
		panic(err)
	}
	if m.raft != nil {
		current = m.raft.Config()
	}
	return members.current(), current
}

// partition separates a random set of servers from the others, or heals the
// network.
func (w *world) partition() {
	heal := w.rnd.IntN(2) == 0
	for _, m := range w.members {
		w.partitioned[m.id] = !heal && w.rnd.IntN(2) == 0
	}
	w.log("partitioned: %v", w.partitioned)
}

// changeMembers proposes a random configuration.
func (w *world) changeMembers(m *worldMember) {
	var c Configuration
	if slices.ContainsFunc(w.members, (*worldMember).isRecovering) {
		return // the new majority might depend on the recovering server
	}
	for _, m := range w.members {
		p := peersOf(m.id)[0]
		switch k := w.rnd.IntN(5); {
		case k < 3:
			c.Voters = append(c.Voters, p)
		case k < 4:
			c.Learners = append(c.Learners, p)
		}
	}
	if len(c.Voters) > 1 {
		_, _, _ = m.raft.ChangeMembers(w.clock(m), c)
	}
}
