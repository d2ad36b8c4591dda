package raft

import (
	"cmp"
	"fmt"
	"strings"

	"praetor/internal/dev/script"
)

// This file contains the commands of the rules_*.txt scripts, which test one rule at a
// time on one server by playing the part of its peers.

// reset implements "reset", which removes all servers and messages.
func (c *scriptCluster) reset(script.Command) {
	c.order, c.network = nil, nil
	clear(c.members)
}

// receiveInput implements "receive", which delivers the messages on the following lines.
// They are written as scripts print them. Effects are applied only after the last one,
// as when a driver handles a batch of events. voters= sets the configuration of a
// snapshot (by default, n1 to n3).
func (c *scriptCluster) receiveInput(cmd script.Command) {
	voters := nodeIDs(strings.Split(cmp.Or(cmd.Named["voters"], "n1,n2,n3"), ","))
	for _, line := range strings.Split(cmd.Input, "\n") {
		m := parseMessage(line, configOf(voters...))
		to := c.members[m.To]
		if to == nil || m.String() != line {
			c.t.Fatalf("%s: cannot deliver %q, which reads as %q", cmd.Pos, line, m)
		}
		to.raft.Receive(c.clock(to), m)
	}
}

// parseMessage is the inverse of Message.String for the messages that scripts send. The
// caller detects errors by formatting the result.
func parseMessage(line string, config Configuration) Message {
	m := Message{Cluster: 1}
	var kind string
	fmt.Sscanf(strings.Replace(line, "->", " ", 1), "%s %s term %d %s", &m.From, &m.To, &m.Term, &kind)
	_, rest, _ := strings.Cut(line, " "+kind+" ")
	switch kind {
	case "vote?", "pre-vote?":
		b := VoteRequest{Pre: kind == "pre-vote?"}
		fmt.Sscanf(rest, "last %d/%d", &b.LastIndex, &b.LastTerm)
		m.Body = b
	case "vote", "pre-vote":
		m.Body = VoteResponse{Pre: kind == "pre-vote", Granted: rest == "yes"}
	case "timeout-now":
		m.Body = TimeoutNow{}
	case "heartbeat":
		var b Heartbeat
		fmt.Sscanf(rest, "%d commit %d", &b.Round, &b.Commit)
		m.Body = b
	case "append":
		m.Body = parseAppend(rest)
	case "match":
		var b AppendAccept
		fmt.Sscanf(rest, "%d", &b.Match)
		m.Body = b
	case "no":
		var b AppendReject
		fmt.Sscanf(strings.Replace(rest, "nothing", "term 0", 1), "%d, have term %d from %d", &b.PrevIndex, &b.HintTerm, &b.HintIndex)
		m.Body = b
	case "snapshot":
		m.Body = parseChunk(rest, config)
	case "snapshot-ack":
		var b SnapshotAck
		fmt.Sscanf(rest, "%d has %d", &b.Index, &b.Received)
		m.Body = b
	}
	return m
}

// parseAppend parses "after 2/1 commit 2: 3/1 a, 4/1 b".
func parseAppend(text string) (b AppendRequest) {
	fmt.Sscanf(text, "after %d/%d commit %d", &b.PrevIndex, &b.PrevTerm, &b.Commit)
	_, entries, _ := strings.Cut(text, ":")
	for _, entry := range strings.FieldsFunc(entries, func(r rune) bool { return r == ',' }) {
		var e Entry
		fmt.Sscanf(entry, " %d/%d %s", &e.Index, &e.Term, &e.Data)
		b.Entries = append(b.Entries, e)
	}
	return b
}

// parseChunk parses "6/2 bytes 20..30 end". The snapshot holds the command s once for
// each index, which takes five bytes.
func parseChunk(text string, config Configuration) SnapshotPart {
	b := SnapshotPart{Meta: SnapshotMeta{Config: config}}
	var end int
	fmt.Sscanf(text, "%d/%d bytes %d..%d", &b.Meta.Index, &b.Meta.Term, &b.Offset, &end)
	var applied []Entry
	for i := range b.Meta.Index {
		applied = append(applied, Entry{Index: i + 1, Term: b.Meta.Term, Data: []byte("s")})
	}
	data := encodeState(applied)
	b.Data, b.Last = data[b.Offset:end], end == len(data)
	return b
}

// reportDurable implements "report n1 write=3", which tells n1 that its writes up to #3
// are durable. Unlike persist, it may skip writes or repeat one, and it stores nothing.
func (c *scriptCluster) reportDurable(cmd script.Command) {
	m := c.member(cmd)
	m.skipsWrites = true
	m.raft.Persisted(c.clock(m), WriteID(cmd.Int("write", 0)))
}

// showTimer implements "timer n1". After "advance 200ms", it shows whether n1 has reset
// its election timer since.
func (c *scriptCluster) showTimer(cmd script.Command) {
	m := c.member(cmd)
	if m.raft.election.deadline > c.clock(m) {
		c.printf("%s has restarted its election timer", m.id)
	} else {
		c.printf("%s has not restarted its election timer", m.id)
	}
}
