package server

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"praetor/internal/lib/wire"
	"praetor/internal/roster"
	"praetor/raft"
	"praetor/swim"
)

// ServerHealth is what the leader knows about one server of its configuration.
type ServerHealth struct {
	ID      raft.NodeID
	Name    string // "" if gossip does not know it
	Address string // of its server port
	Gossip  string // "alive", "failed", "left", or "none": gossip does not know it
	Version string

	Leader  bool
	Voter   bool
	Healthy bool
	// StableFor is how long Healthy has not changed, as far as this leader has
	// seen.
	StableFor time.Duration

	LastContact time.Duration // time since the leader last heard from it
	LastTerm    raft.Term     // the last term in which the leader heard from it
	LastIndex   raft.Index    // its log is durable and the same as the leader's up to here
}

// Health is the leader's report on all servers.
type Health struct {
	Healthy          bool // all servers are healthy
	FailureTolerance int  // how many healthy voters may fail before the quorum is lost
	Servers          []ServerHealth
}

func (h Health) voters() (n int) {
	for _, s := range h.Servers {
		if s.Voter {
			n++
		}
	}
	return n
}

func (h Health) healthyVoters() (n int) {
	for _, s := range h.Servers {
		if s.Voter && s.Healthy {
			n++
		}
	}
	return n
}

// isReplaced reports whether another voter has the address of a dead server. Then
// its machine was set up anew, under another ID, and the dead server will never
// come back.
func (h Health) isReplaced(dead ServerHealth) bool {
	return slices.ContainsFunc(h.Servers, func(o ServerHealth) bool {
		return o.Voter && o.ID != dead.ID && o.Address == dead.Address
	})
}

// healthRecord is what the leader remembers of a server between two looks.
type healthRecord struct {
	healthy   bool
	since     time.Duration // of the last change of healthy
	deadSince time.Duration // since when it has been dead at every look; 0: it is not dead
}

// health reports on every server of the configuration, and records since when
// each has been healthy or not. This server must lead.
//
// A server is healthy if gossip shows it alive, if the leader heard from it
// within the threshold or two heartbeats, and if its log is not too far behind.
// A server that had lost a part of its log must have received all of it again:
// before that it may be unable to vote.
func (s *Server) health(now time.Duration) Health {
	c, peers, last := s.raft.Config(), s.raft.Peers(), s.raft.LastIndex()
	h := Health{Healthy: true, Servers: make([]ServerHealth, 0, len(c.Voters)+len(c.Learners))}
	for _, p := range slices.Concat(c.Voters, c.Learners) {
		sh := s.gossipHealth(p)
		sh.Voter = containsPeer(c.Voters, p.ID)
		if p.ID == s.cfg.ID {
			sh.Leader, sh.LastTerm, sh.LastIndex = true, s.raft.Term(), last
		}
		caughtUp := true
		if i := slices.IndexFunc(peers, func(ps raft.PeerStatus) bool { return ps.ID == p.ID }); i >= 0 {
			ps := peers[i]
			sh.LastContact, sh.LastIndex, caughtUp = ps.Silent, ps.Match, ps.Missing == 0
			if ps.Match > 0 {
				sh.LastTerm = s.raft.Term() // it accepts entries of this leader only in this term
			}
		}
		sh.Healthy = sh.Leader || caughtUp && s.isHealthy(sh, s.raft.Committed())
		sh.StableFor = now - s.recordHealth(now, sh).since
		h.Healthy = h.Healthy && sh.Healthy
		h.Servers = append(h.Servers, sh)
	}
	maps.DeleteFunc(s.duties.healthRecords, func(id raft.NodeID, _ *healthRecord) bool { return !c.Contains(id) })
	h.FailureTolerance = max(0, h.healthyVoters()-(h.voters()/2+1))
	slices.SortFunc(h.Servers, func(a, b ServerHealth) int { return cmp.Compare(a.ID, b.ID) })
	return h
}

// isHealthy compares the server's log with what is committed, not with the end
// of the leader's log: under many writes every server is behind that.
func (s *Server) isHealthy(h ServerHealth, committed raft.Index) bool {
	c := s.machine.View.AutopilotConfig()
	return h.Gossip == "alive" && h.LastIndex > 0 &&
		h.LastContact <= max(c.LastContactThreshold, 2*s.heartbeatInterval()) &&
		uint64(committed-min(committed, h.LastIndex)) <= c.MaxTrailingLogs
}

// recordHealth records the health of a server. A server counts as dead only if both
// gossip and Raft have lost it: one that gossip has lost, but that answers its
// leader, still counts for the quorum.
func (s *Server) recordHealth(now time.Duration, h ServerHealth) *healthRecord {
	rec := s.duties.healthRecords[h.ID]
	if rec == nil {
		rec = &healthRecord{healthy: h.Healthy, since: now}
		s.duties.healthRecords[h.ID] = rec
	}
	if rec.healthy != h.Healthy {
		rec.healthy, rec.since = h.Healthy, now
	}
	// Gossip forgets a member whose name passes to another. But a member that is
	// unknown because this server has just started is not dead.
	lost := h.Gossip == "failed" || h.Gossip == "none" && (rec.deadSince > 0 || now >= StartupGrace)
	switch dead := lost && h.LastContact > s.electionTimeout(); {
	case !dead:
		rec.deadSince = 0
	case rec.deadSince == 0:
		rec.deadSince = max(now, 1)
	}
	return rec
}

// gossipHealth returns what gossip knows of a server.
func (s *Server) gossipHealth(p raft.Peer) ServerHealth {
	h := ServerHealth{ID: p.ID, Address: p.Addr, Gossip: "none"}
	m, ok := s.memberOf(p.ID)
	if !ok {
		return h
	}
	h.Name, h.Version = m.Name, roster.AgentOf(m).Build
	if a := s.addrOf(p.ID); a.IsValid() {
		h.Address = a.String()
	}
	switch {
	case m.State.Gone(), m.State.Live() && !roster.AgentOf(m).Server: // a server that is a client now has left the servers
		h.Gossip = "left"
	case m.State == swim.Dead:
		h.Gossip = "failed"
	default:
		h.Gossip = "alive" // a suspect has not failed yet
	}
	return h
}

// The bounds of an encoded Health.
const (
	maxHealthServers = 1024
	maxHealthText    = 512
)

// appendHealth appends a report:
//
//	| healthy bool | tolerance uv | count uv | servers |
//
// and each server, times in nanoseconds:
//
//	| id str | name str | address str | gossip str | version str |
//	| leader bool | voter bool | healthy bool | stable uv |
//	| contact uv | term uv | index uv |
func appendHealth(dst []byte, h Health) []byte {
	dst = wire.AppendUvarint(wire.AppendBool(dst, h.Healthy), uint64(h.FailureTolerance))
	dst = wire.AppendUvarint(dst, uint64(len(h.Servers)))
	for _, s := range h.Servers {
		for _, text := range [...]string{string(s.ID), s.Name, s.Address, s.Gossip, s.Version} {
			dst = wire.AppendString(dst, text)
		}
		for _, b := range [...]bool{s.Leader, s.Voter, s.Healthy} {
			dst = wire.AppendBool(dst, b)
		}
		for _, n := range [...]uint64{uint64(s.StableFor), uint64(s.LastContact), uint64(s.LastTerm), uint64(s.LastIndex)} {
			dst = wire.AppendUvarint(dst, n)
		}
	}
	return dst
}

// DecodeHealth reads the Data of the Result of a HealthCommand.
func DecodeHealth(b []byte) (Health, error) {
	r := wire.NewReader(b)
	h := Health{Healthy: r.Bool(), FailureTolerance: int(r.Uvarint())}
	n := r.Count(12) // bytes of the smallest server
	if n > maxHealthServers {
		r.Fail(wire.ErrTooLong)
	}
	for range n {
		if r.Err() != nil {
			break
		}
		readString := func() string { return r.String(maxHealthText) }
		h.Servers = append(h.Servers, ServerHealth{
			ID: raft.NodeID(readString()), Name: readString(), Address: readString(), Gossip: readString(), Version: readString(),
			Leader: r.Bool(), Voter: r.Bool(), Healthy: r.Bool(),
			StableFor: time.Duration(r.Uvarint()), LastContact: time.Duration(r.Uvarint()),
			LastTerm: raft.Term(r.Uvarint()), LastIndex: raft.Index(r.Uvarint()),
		})
	}
	if err := r.Close(); err != nil {
		return Health{}, fmt.Errorf("server: decode health: %w", err)
	}
	return h, nil
}
