package raft

import (
	"errors"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

// testServer is a single server under test. The test acts as the rest of the cluster.
type testServer struct {
	*Raft
	t   *testing.T
	now time.Duration
}

// newTestServer returns server n1 of a three-server cluster. Its log has one entry for
// each of the given terms, the first of which holds the configuration. Its current term
// is the last of the terms.
func newTestServer(t *testing.T, configure func(*Config, *Stored), terms ...Term) *testServer {
	t.Helper()
	cfg := Config{
		ID:                 "n1",
		ElectionTimeoutMin: 100 * time.Millisecond,
		HeartbeatInterval:  20 * time.Millisecond,
		DisablePreVote:     true,
		Rand:               rand.New(rand.NewPCG(1, 1)),
	}
	var st Stored
	for i, term := range terms {
		e := Entry{Index: Index(i + 1), Term: term, Data: []byte("x")}
		if i == 0 {
			e.Kind, e.Data = EntryConfig, AppendConfiguration(nil, configOf("n1", "n2", "n3"))
		}
		st.Entries = append(st.Entries, e)
		st.Hard = HardState{Cluster: 1, Term: term}
	}
	if configure != nil {
		configure(&cfg, &st)
	}
	r, err := New(0, cfg, st)
	if err != nil {
		t.Fatal(err)
	}
	// Advance the clock far enough that the server may vote; see inLeaderLease.
	return &testServer{Raft: r, t: t, now: time.Second}
}

// deliver passes a message to the server and returns the messages that the server sends
// once its writes are durable.
func (s *testServer) deliver(from NodeID, term Term, b Body) []Message {
	s.t.Helper()
	s.Receive(s.now, Message{From: from, To: "n1", Cluster: 1, Term: term, Body: b})
	return s.flush()
}

// flush makes all writes durable and returns the messages that the server sends.
func (s *testServer) flush() []Message {
	s.t.Helper()
	var sent []Message
	for s.HasEffects() {
		e := s.Effects()
		sent = append(sent, e.Messages...)
		if e.Write != nil {
			s.Persisted(s.now, e.Write.ID)
		}
	}
	if err := checkDerived(s.Raft); err != nil {
		s.t.Fatal(err)
	}
	return sent
}

// makeLeader makes the server the leader of the next term, with its entire log
// acknowledged by both followers.
func (s *testServer) makeLeader() *testServer {
	s.t.Helper()
	s.timeOut()
	s.deliver("n2", s.Term(), VoteResponse{Granted: true})
	for _, id := range []NodeID{"n2", "n3"} {
		s.deliver(id, s.Term(), AppendAccept{Match: s.LastIndex()})
	}
	if s.Role() != Leader || s.Committed() != s.LastIndex() {
		s.t.Fatalf("want a leader with a fully committed log, got:\n%v", s.Status())
	}
	return s
}

// timeOut advances the clock to the server's deadline, which makes a follower campaign.
func (s *testServer) timeOut() []Message {
	s.t.Helper()
	s.now = max(s.now, s.Deadline())
	s.Tick(s.now)
	return s.flush()
}

// terms returns the terms of the entries in the server's log.
func (s *testServer) terms() []Term {
	var out []Term
	for _, e := range s.log.entries {
		out = append(out, e.Term)
	}
	return out
}

// makeEntries returns one entry for each of the terms, starting at index from.
func makeEntries(from Index, terms ...Term) []Entry {
	var out []Entry
	for i, term := range terms {
		out = append(out, Entry{Index: from + Index(i), Term: term, Data: []byte("y")})
	}
	return out
}

const ms = time.Millisecond

func expect[T any](t *testing.T, what string, got, want T) {
	t.Helper()
	sameError := cmp.Comparer(func(a, b error) bool { return errors.Is(a, b) || errors.Is(b, a) })
	if diff := cmp.Diff(want, got, sameError); diff != "" {
		t.Errorf("%s (-want +got):\n%s", what, diff)
	}
}

func expectError(t *testing.T, what string, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Errorf("%s: error = %v, want %v", what, got, want)
	}
}

// bodiesTo returns the bodies of type T among the messages for one server.
func bodiesTo[T Body](to NodeID, messages []Message) (bodies []T) {
	for _, m := range messages {
		if b, ok := m.Body.(T); ok && m.To == to {
			bodies = append(bodies, b)
		}
	}
	return bodies
}

// withMembers is an option for newTestServer that replaces the first configuration.
func withMembers(c Configuration) func(*Config, *Stored) {
	return func(_ *Config, st *Stored) { st.Entries[0].Data = AppendConfiguration(nil, c) }
}

func configEntry(index Index, term Term, c Configuration) Entry {
	return Entry{Index: index, Term: term, Kind: EntryConfig, Data: AppendConfiguration(nil, c)}
}

// receive passes a message of the current term to the server and leaves the effects.
func (s *testServer) receive(from NodeID, b Body) {
	s.Receive(s.now, Message{From: from, To: "n1", Cluster: 1, Term: s.Term(), Body: b})
}

// accept makes the given servers acknowledge the entire log.
func (s *testServer) accept(ids ...NodeID) (sent []Message) {
	s.t.Helper()
	for _, id := range ids {
		sent = append(sent, s.deliver(id, s.Term(), AppendAccept{Match: s.LastIndex()})...)
	}
	return sent
}

// tickAt moves the clock to now and runs the timers.
func (s *testServer) tickAt(now time.Duration) []Message {
	s.t.Helper()
	s.now = now
	s.Tick(now)
	return s.flush()
}

// heartbeat runs the next heartbeat round, which the given servers acknowledge, and
// leaves the effects.
func (s *testServer) heartbeat(ids ...NodeID) {
	s.now = max(s.now, s.Deadline())
	s.Tick(s.now)
	for _, id := range ids {
		s.receive(id, HeartbeatAck{Round: s.lead.round, SentAt: s.now})
	}
}

// propose proposes one batch of commands whose entries have the given sizes.
func (s *testServer) propose(sizes ...int) error {
	var cmds [][]byte
	for _, size := range sizes {
		cmds = append(cmds, make([]byte, size-Entry{}.size()))
	}
	_, _, err := s.Propose(s.now, cmds)
	return err
}

func (s *testServer) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *testServer) change(c Configuration) error {
	_, _, err := s.ChangeMembers(s.now, c)
	return err
}

func (s *testServer) compactAt(index Index) SnapshotMeta {
	s.t.Helper()
	meta, err := s.SnapshotMeta(index)
	s.must(err)
	s.Compact(s.now, meta)
	s.must(checkDerived(s.Raft))
	return meta
}
