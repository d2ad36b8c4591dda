package raft

import (
	"math/rand/v2"
	"testing"
	"time"
)

// core is a single server under test. The test acts as the rest of the cluster.
type core struct {
	*Raft
	t   *testing.T
	now time.Duration
}

// newCore returns server n1 of a three-server cluster. Its log has one entry for each
// of the given terms, the first of which holds the configuration. Its current term is
// the last of the terms.
func newCore(t *testing.T, configure func(*Config, *Stored), terms ...Term) *core {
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
	return &core{Raft: r, t: t, now: time.Second}
}

// deliver passes a message to the server and returns the messages that the server sends
// once its writes are durable.
func (c *core) deliver(from NodeID, term Term, b Body) []Message {
	c.t.Helper()
	c.Receive(c.now, Message{From: from, To: "n1", Cluster: 1, Term: term, Body: b})
	return c.flush()
}

// flush makes all writes durable and returns the messages that the server sends.
func (c *core) flush() []Message {
	c.t.Helper()
	var sent []Message
	for c.HasEffects() {
		e := c.Effects()
		sent = append(sent, e.Messages...)
		if e.Write != nil {
			c.Persisted(c.now, e.Write.ID)
		}
	}
	if err := c.Check(); err != nil {
		c.t.Fatal(err)
	}
	return sent
}

// makeLeader makes the server the leader of the next term, with its entire log
// acknowledged by both followers.
func (c *core) makeLeader() *core {
	c.t.Helper()
	c.timeOut()
	c.deliver("n2", c.Term(), VoteResponse{Granted: true})
	for _, id := range []NodeID{"n2", "n3"} {
		c.deliver(id, c.Term(), AppendAccept{Match: c.LastIndex()})
	}
	if c.Role() != Leader || c.Committed() != c.LastIndex() {
		c.t.Fatalf("want a leader with a fully committed log, got:\n%v", c.Status())
	}
	return c
}

// timeOut advances the clock to the server's deadline, which makes a follower campaign.
func (c *core) timeOut() []Message {
	c.t.Helper()
	c.now = max(c.now, c.Deadline())
	c.Tick(c.now)
	return c.flush()
}

// terms returns the terms of the entries in the server's log.
func (c *core) terms() []Term {
	var out []Term
	for _, e := range c.log.entries {
		out = append(out, e.Term)
	}
	return out
}

// entries returns one entry for each of the terms, starting at index from.
func entries(from Index, terms ...Term) []Entry {
	var out []Entry
	for i, term := range terms {
		out = append(out, Entry{Index: from + Index(i), Term: term, Data: []byte("y")})
	}
	return out
}
