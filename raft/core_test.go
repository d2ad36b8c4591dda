package raft

import (
	"math/rand/v2"
	"testing"
	"time"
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
	if err := s.Check(); err != nil {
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
