package raft

import (
	"fmt"
	"testing"
	"time"
)

// slowWorld is a world without faults in which messages and writes take a fixed time,
// and servers get a Tick only at their Deadline.
type slowWorld struct {
	*world
	latency, diskLatency time.Duration

	arrivals []time.Duration          // for each message in the network
	writeDue map[*Write]time.Duration // when each write becomes durable
	sent     map[string]int           // how often each entry and chunk was sent to each server
}

const slowStep = 5 * time.Millisecond

func newSlowWorld(t *testing.T, latency, diskLatency time.Duration) *slowWorld {
	w := &slowWorld{world: newWorld(t, 0, 3), latency: latency, writeDue: map[*Write]time.Duration{}}
	w.sent = map[string]int{}
	for _, m := range w.members {
		m.clockRate, m.openSnapshots = 1, map[Index][]byte{}
		m.cfg.MaxInflight, m.cfg.MaxInflightBytes, m.cfg.MaxAppendBytes = 64, 1<<20, 1000
		m.cfg.MaxUncommittedBytes, m.cfg.CatchUpBytes, m.cfg.KeepBytes = 1<<20, 1<<20, 50
		w.start(m)
	}
	w.runUntil("a leader is elected", func() bool { return len(w.committed) > 0 && w.leader() != nil })
	w.runFor(time.Second, nil)
	w.diskLatency = diskLatency // elections need writes that are faster than their timeout
	return w
}

func (w *slowWorld) leader() *worldMember {
	for _, m := range w.members {
		if m.isLeader() {
			return m
		}
	}
	return nil
}

// advance moves time forward by slowStep.
func (w *slowWorld) advance() {
	w.schedule()
	w.now += slowStep
	for len(w.arrivals) > 0 && w.arrivals[0] <= w.now {
		msg := w.network[0]
		w.network, w.arrivals = w.network[1:], w.arrivals[1:]
		if to := w.member(msg.To); !w.partitioned[msg.To] && !w.partitioned[msg.From] {
			w.receive(to, msg)
		}
	}
	for _, m := range w.members {
		for len(m.writes) > 0 && w.writeDue[m.writes[0]] <= w.now {
			m.persist(w.clock(m))
		}
		if m.raft.Deadline() <= w.clock(m) {
			w.tick(m)
		}
		if m.raft.HasEffects() {
			w.drain(m)
		}
	}
}

// schedule assigns a time to the new messages and writes.
func (w *slowWorld) schedule() {
	for _, msg := range w.network[len(w.arrivals):] {
		w.arrivals = append(w.arrivals, w.now+w.latency)
		switch b := msg.Body.(type) {
		case AppendRequest:
			for _, e := range b.Entries {
				w.sent[fmt.Sprint("entry ", e.Index, " to ", msg.To)]++
			}
		case SnapshotPart:
			w.sent[fmt.Sprint("chunk at ", b.Offset, " to ", msg.To)]++
		}
	}
	for _, m := range w.members {
		for _, write := range m.writes {
			if w.writeDue[write] == 0 {
				w.writeDue[write] = w.now + w.diskLatency
			}
		}
	}
}

func (w *slowWorld) runFor(d time.Duration, each func()) {
	for end := w.now + d; w.now < end; w.step++ {
		if each != nil {
			each()
		}
		w.advance()
	}
}

func (w *slowWorld) runUntil(what string, done func() bool) {
	for end := w.now + 20*time.Second; !done(); w.step++ {
		if w.now > end {
			w.fatal("timed out waiting until %s", what)
		}
		w.advance()
	}
}

// forEachLatency runs f with round trips and writes that are shorter and longer than
// the heartbeat interval, and with writes that are longer than an election timeout.
func forEachLatency(t *testing.T, f func(*slowWorld)) {
	for _, d := range [][2]time.Duration{{5, 5}, {30, 5}, {15, 60}, {25, 250}} {
		latency, disk := d[0]*ms, d[1]*ms
		t.Run(fmt.Sprint("network ", latency, " disk ", disk), func(t *testing.T) { f(newSlowWorld(t, latency, disk)) })
	}
}

// Under constant load, a slow but healthy cluster keeps its leader and its lease,
// completes every read and write within a few round trips, and sends each entry once.
func TestSlowClusterMakesProgress(t *testing.T) {
	forEachLatency(t, func(w *slowWorld) {
		leader, roundTrip := w.leader(), 2*w.latency
		term, firstRead := leader.raft.Term(), w.nextRead
		proposedAt := map[Index]time.Duration{}
		clear(w.sent)
		w.runFor(time.Second, func() {
			if w.step%3 == 0 {
				w.propose()
				proposedAt[leader.raft.LastIndex()] = w.now
			}
			m := w.members[w.rnd.IntN(3)]
			w.read(m)
			w.drain(m)
			if leader.raft.Term() != term || leader.raft.LeaseUntil() <= w.clock(leader) {
				w.fatal("%s lost its leadership or its lease", leader.id)
			}
			for id, read := range w.reads {
				// A quorum read waits for the round in progress and then for its own.
				limit := map[ReadMode]time.Duration{ReadQuorum: 2 * roundTrip}[read.mode]
				if read.server != leader.raft {
					limit += roundTrip
				}
				if w.now-read.at >= limit {
					w.fatal("read %d in mode %d takes more than %v", id, read.mode, limit)
				}
			}
			for index, at := range proposedAt {
				if w.now-at >= 3*w.latency+w.diskLatency && m.lastApplied() < index {
					w.fatal("%s has not applied entry %d after %v", m.id, index, w.now-at)
				}
			}
		})
		w.runFor(3*roundTrip, nil)
		if started := int(w.nextRead - firstRead); w.completedReads != started {
			w.fatal("%d of %d reads succeeded", w.completedReads, started)
		}
		for what, n := range w.sent {
			if n > 1 {
				w.fatal("%s was sent %d times", what, n)
			}
		}
	})
}

// A follower that needs a snapshot gets exactly one, however slowly, and then catches
// up from the log while the leader keeps writing and compacting.
func TestSlowFollowerCatchesUpUnderLoad(t *testing.T) {
	for _, wipe := range []bool{false, true} {
		forEachLatency(t, func(w *slowWorld) {
			leader, follower := w.leader(), w.members[2]
			if follower == leader {
				follower = w.members[1]
			}
			term := leader.raft.Term()
			load := func() {
				if w.step%8 == 0 {
					w.propose()
				}
			}
			w.partitioned[follower.id] = true
			w.runFor(time.Second, load)
			w.compact(leader)
			w.compact(leader)
			if wipe {
				follower.disk, follower.snapshotData = Stored{}, nil
				w.start(follower)
			}
			clear(w.partitioned)
			clear(w.sent)
			w.runUntil("the follower restores a snapshot", func() bool { load(); return follower.raft.snapshot.Index > 0 })
			restored := follower.raft.snapshot.Index
			w.runFor(time.Second, func() { load(); w.compact(leader) })
			w.runFor(4*w.latency+2*w.diskLatency, nil)
			r := follower.raft
			if r.Committed() != leader.raft.LastIndex() || r.snapshot.Index != restored || r.Newcomer() || leader.raft.Term() != term {
				w.fatal("%s did not catch up from snapshot %d in term %d", follower.id, restored, term)
			}
			if n := w.sent["chunk at 64 to "+string(follower.id)]; n != 1 {
				w.fatal("the second chunk was sent %d times, want 1", n)
			}
		})
	}
}
