package forward

import (
	"net/netip"
	"slices"
	"time"
)

// Server is a server as gossip reports it.
type Server struct {
	Addr  netip.AddrPort
	Avoid bool // gossip considers it failed; try it last until it responds
}

// Pool holds the servers of one datacenter in the order in which they are tried. The
// zero value is empty. The driver must serialize all calls on a Pool and its requests.
type Pool struct{ members []*member }

type member struct {
	Server
	avoided bool // Avoid is set, and the server has not responded since

	probing         bool
	probeSentAt     optionalTime
	silentSince     optionalTime // since when a probe has been pending, without a response of any kind
	leaderlessSince optionalTime // when the server was first seen without a leader

	// The last successful probe.
	probeRespondedAt optionalTime
	rtt              time.Duration
	leader           netip.AddrPort
	leaderKnownAt    time.Duration // when the server learned of that leader
}

// optionalTime is a time that may be unset.
type optionalTime struct {
	at  time.Duration
	set bool
}

// setIfUnset sets the time unless it is already set.
func (o *optionalTime) setIfUnset(now time.Duration) {
	if !o.set {
		*o = optionalTime{now, true}
	}
}

func (o optionalTime) atOrAfter(t time.Duration) bool { return o.set && o.at >= t }

// Update replaces the server list. Existing servers keep their order, and new ones are
// appended in the order given.
func (p *Pool) Update(servers []Server) {
	p.members = slices.DeleteFunc(p.members, func(m *member) bool {
		return !slices.ContainsFunc(servers, func(s Server) bool { return s.Addr == m.Addr })
	})
	for _, s := range servers {
		m := p.find(s.Addr)
		if m == nil {
			m = &member{Server: Server{Addr: s.Addr}}
			p.members = append(p.members, m)
		}
		if m.Avoid != s.Avoid {
			m.Avoid, m.avoided = s.Avoid, s.Avoid
		}
	}
	p.reorder(nil, 0)
}

// Addrs returns the servers in the order in which they are tried.
func (p *Pool) Addrs() (addrs []netip.AddrPort) {
	for _, m := range p.members {
		addrs = append(addrs, m.Addr)
	}
	return addrs
}

func (p *Pool) find(addr netip.AddrPort) *member {
	if i := slices.IndexFunc(p.members, func(m *member) bool { return m.Addr == addr }); i >= 0 {
		return p.members[i]
	}
	return nil
}

// Directions in which reorder moves a server.
const promote, demote = -1, 1

// reorder moves one server to the front or back. Avoided servers stay behind all
// others.
func (p *Pool) reorder(moved *member, direction int) {
	rank := func(m *member) (n int) {
		if m.avoided {
			// A gap of 3 keeps a promoted avoided server (2) behind a demoted normal
			// one (1).
			n = 3
		}
		if m == moved {
			n += direction
		}
		return n
	}
	slices.SortStableFunc(p.members, func(a, b *member) int { return rank(a) - rank(b) })
}

// recordResponse records that m sent a response of any kind.
func (p *Pool) recordResponse(m *member) {
	m.silentSince = optionalTime{}
	if m.avoided {
		m.avoided = false
		p.reorder(nil, 0)
	}
}

// ProbeResult is the result of querying a server for its leader.
type ProbeResult struct {
	OK        bool           // the server responded
	Leader    netip.AddrPort // zero if the server has no leader
	LeaderAge time.Duration  // how long the server has known that leader; negative if not reported
}

// RecordProbe records the result of a probe. The driver calls it once for each address
// in Effects.Probe, even if the request has ended.
func (p *Pool) RecordProbe(now time.Duration, addr netip.AddrPort, result ProbeResult) {
	m := p.find(addr)
	if m == nil || !m.probing {
		return
	}
	m.probing = false
	if !result.OK {
		p.reorder(m, demote)
		return
	}
	p.recordResponse(m)
	if result.LeaderAge >= 0 {
		m.leaderKnownAt = now - result.LeaderAge
	} else if result.Leader != m.leader {
		m.leaderKnownAt = now
	}
	m.probeRespondedAt, m.rtt, m.leader = optionalTime{now, true}, now-m.probeSentAt.at, result.Leader
	if !m.leader.IsValid() {
		m.leaderlessSince.setIfUnset(now)
		return
	}
	m.leaderlessSince = optionalTime{}
	if first := p.members[0]; first.leaderlessSince.set || first.probeOverdue(now) {
		p.reorder(m, promote)
	}
}

// probeOverdue reports whether the response to a probe is overdue.
func (m *member) probeOverdue(now time.Duration) bool {
	return m.silentSince.set && now-m.silentSince.at >= probeInterval+min(m.rtt, probeInterval)
}

// forgetOldSilence discards the evidence of probes that failed long ago. The server may have
// restarted since, and every request that moves to it would otherwise take it for dead.
func (m *member) forgetOldSilence(now time.Duration) {
	if !m.probing && now-m.probeSentAt.at > blockingProbeInterval {
		m.silentSince = optionalTime{}
	}
}

// probe adds m to e.Probe, unless m was probed within the interval.
func (m *member) probe(now, interval time.Duration, e *Effects) {
	if m.probing {
		// A response to some other request may have ended the silence since the probe left.
		m.silentSince.setIfUnset(now)
		return
	}
	if m.probeSentAt.set && now-m.probeSentAt.at < interval {
		return
	}
	m.probing, m.probeSentAt = true, optionalTime{now, true}
	m.silentSince.setIfUnset(now)
	e.Probe = append(e.Probe, m.Addr)
}

func (p *Pool) probeAll(now time.Duration, e *Effects) {
	for _, m := range p.members {
		m.probe(now, probeInterval, e)
	}
}

// findResponsive returns the first server other than except that has responded to a
// probe since the given time, or nil. A response counts only for probeValidity plus the
// server's round-trip time. If needLeader is true, the server must also have a leader.
func (p *Pool) findResponsive(now, since time.Duration, except *member, needLeader bool) *member {
	for _, m := range p.members {
		if m != except && m.probeRespondedAt.atOrAfter(max(since, now-probeValidity-m.rtt)) &&
			!(needLeader && m.leaderlessSince.set) {
			return m
		}
	}
	return nil
}
