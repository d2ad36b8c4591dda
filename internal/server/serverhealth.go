package server

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"praetor/internal/agenttags"
	"praetor/internal/lib/wire"
	"praetor/raft"
	"praetor/swim"
)

// ServerHealth is the leader's view of one server in its configuration.
type ServerHealth struct {
	ID      raft.NodeID
	Name    string // "" if the server is not in the gossip pool
	Address string // address of the server port
	Gossip  string // "alive", "failed", "left", or "none" if not in the gossip pool
	Version string

	Leader  bool
	Voter   bool
	Healthy bool
	// StableFor is how long Healthy has had its current value, as observed by this
	// leader.
	StableFor time.Duration

	LastContact time.Duration // time since the server last responded to the leader
	LastTerm    raft.Term     // the last term in which it responded
	LastIndex   raft.Index    // the last durable index at which its log matches the leader's
}

// Health is the leader's report on all servers.
type Health struct {
	Healthy          bool // all servers are healthy
	FailureTolerance int  // how many healthy voters may fail before the quorum is lost
	Servers          []ServerHealth
}

func (h Health) numVoters() (n int) {
	for _, s := range h.Servers {
		if s.Voter {
			n++
		}
	}
	return n
}

func (h Health) numHealthyVoters() (n int) {
	for _, s := range h.Servers {
		if s.Voter && s.Healthy {
			n++
		}
	}
	return n
}

// isReplaced reports whether another voter has the address of a dead server. If so, the
// machine was reinstalled with a new ID, and the dead server will never return.
func (h Health) isReplaced(dead ServerHealth) bool {
	return slices.ContainsFunc(h.Servers, func(o ServerHealth) bool {
		return o.Voter && o.ID != dead.ID && o.Address == dead.Address
	})
}

// A healthRecord is the leader's state for one server between health checks.
type healthRecord struct {
	healthy   bool
	since     time.Duration // when healthy last changed
	deadSince time.Duration // start of the current run of checks that found it dead; 0 if not dead
}

// health returns a report on every server in the configuration and updates their health
// records. This server must be the leader.
//
// A server is healthy if it is alive in gossip, it has responded to the leader within
// LastContactThreshold or two heartbeat intervals, and its log is not too far behind. A
// server that has lost part of its log must first receive all of it again, because it
// may be unable to vote until then. A server whose data differs from the leader's is
// not healthy.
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
				sh.LastTerm = s.raft.Term() // it accepts this leader's entries only in this term
			}
		}
		sh.Healthy = sh.Leader || caughtUp && !s.hasDiverged(p.ID) && s.isHealthy(sh, s.raft.Committed())
		sh.StableFor = now - s.recordHealth(now, sh).since
		h.Healthy = h.Healthy && sh.Healthy
		h.Servers = append(h.Servers, sh)
	}
	maps.DeleteFunc(s.tasks.healthRecords, func(id raft.NodeID, _ *healthRecord) bool { return !c.Contains(id) })
	h.FailureTolerance = max(0, h.numHealthyVoters()-(h.numVoters()/2+1))
	slices.SortFunc(h.Servers, func(a, b ServerHealth) int { return cmp.Compare(a.ID, b.ID) })
	return h
}

// isHealthy reports whether a server meets the autopilot's health criteria. It measures
// lag against the commit index rather than the end of the leader's log, which every
// server trails under heavy write load.
func (s *Server) isHealthy(h ServerHealth, committed raft.Index) bool {
	c := s.machine.View.AutopilotConfig()
	return h.Gossip == "alive" && h.LastIndex > 0 &&
		h.LastContact <= max(c.LastContactThreshold, 2*s.heartbeatInterval()) &&
		uint64(committed-min(committed, h.LastIndex)) <= c.MaxTrailingLogs
}

// recordHealth updates and returns a server's health record. A server counts as dead
// only if it is unreachable over both gossip and Raft. A server that has failed in
// gossip but still responds to the leader counts toward the quorum.
func (s *Server) recordHealth(now time.Duration, h ServerHealth) *healthRecord {
	rec := s.tasks.healthRecords[h.ID]
	if rec == nil {
		rec = &healthRecord{healthy: h.Healthy, since: now}
		s.tasks.healthRecords[h.ID] = rec
	}
	if rec.healthy != h.Healthy {
		rec.healthy, rec.since = h.Healthy, now
	}
	// Gossip drops a member when another node takes over its name. However, a member
	// that is unknown only because this server has just started is not dead.
	gossipDead := h.Gossip == "failed" || h.Gossip == "none" && (rec.deadSince > 0 || now >= StartupGrace)
	switch dead := gossipDead && h.LastContact > s.electionTimeout(); {
	case !dead:
		rec.deadSince = 0
	case rec.deadSince == 0:
		rec.deadSince = max(now, 1)
	}
	return rec
}

// gossipHealth returns a ServerHealth with the fields that come from gossip filled in.
func (s *Server) gossipHealth(p raft.Peer) ServerHealth {
	h := ServerHealth{ID: p.ID, Address: p.Addr, Gossip: "none"}
	m, ok := s.memberOf(p.ID)
	if !ok {
		return h
	}
	h.Name, h.Version = m.Name, agenttags.ParseAgent(m).Build
	if a := s.addrOf(p.ID); a.IsValid() {
		h.Address = a.String()
	}
	switch {
	case m.State.Gone(), m.State.Live() && !agenttags.ParseAgent(m).Server:
		// a server that became a client counts as having left
		h.Gossip = "left"
	case m.State == swim.Dead:
		h.Gossip = "failed"
	default:
		h.Gossip = "alive" // a suspect has not failed yet
	}
	return h
}

// Limits on an encoded Health.
const (
	maxHealthServers   = 1024
	maxHealthStringLen = 512
)

// appendHealth appends the encoding of h to dst:
//
//	| healthy bool | tolerance uvarint | count uvarint | servers |
//
// Each server is encoded as follows, with durations in nanoseconds:
//
//	| id str | name str | address str | gossip str | version str |
//	| leader bool | voter bool | healthy bool | stable uvarint |
//	| contact uvarint | term uvarint | index uvarint |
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
		dst = wire.AppendUvarints(dst, uint64(s.StableFor), uint64(s.LastContact),
			uint64(s.LastTerm), uint64(s.LastIndex))
	}
	return dst
}

// DecodeHealth decodes the Data in the Result of a HealthCommand.
func DecodeHealth(b []byte) (Health, error) {
	r := wire.NewReader(b)
	h := Health{Healthy: r.Bool(), FailureTolerance: int(r.Uvarint())}
	for range r.CountUpTo(12, maxHealthServers, "servers") { // 12 bytes is the minimum encoded size
		readString := func() string { return r.String(maxHealthStringLen) }
		h.Servers = append(h.Servers, ServerHealth{
			ID: raft.NodeID(readString()), Name: readString(), Address: readString(),
			Gossip: readString(), Version: readString(),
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
