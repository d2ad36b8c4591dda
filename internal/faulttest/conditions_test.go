package faulttest

import (
	"net/netip"
	"slices"
	"time"

	"praetor/internal/lib/network/memnet"
	"praetor/raft"
)

// This file determines which agents a fault affects, and when. The observers' time limits
// apply to all other agents and times, even in the middle of a fault.

const (
	sampleInterval = 250 * time.Millisecond
	// adaptationTime is how long an agent may take to adapt when its servers change.
	adaptationTime = nonLeaderFailoverTimeout
)

// A linkState describes the network between two machines, in the worse direction.
type linkState byte

const (
	linkClear linkState = iota
	linkPoor            // slow or lossy, or blocked on some other port than the server port
	linkCut             // nothing reaches the server port
)

// links holds the rules that impair the network, without its usual latency.
type links []memnet.Rule

func (c *cluster) currentLinks() links {
	return slices.DeleteFunc(c.net.Rules(), func(r memnet.Rule) bool {
		unlimited := r.Bandwidth == 0 && r.Buffer == 0 && r.CutAfter == 0
		return unlimited && r.Loss == 0 && r.Delay+r.Jitter <= 2*c.WANDelay
	})
}

func (l links) between(a, b *node) (state linkState) {
	matches := func(addr netip.Addr, n *node) bool { return !addr.IsValid() || addr == n.addr }
	for _, r := range l {
		onPath := matches(r.From, a) && matches(r.To, b) || matches(r.From, b) && matches(r.To, a)
		switch {
		case a == b || !onPath:
		case r.Loss == 1 && r.FromPort == 0 && (r.Port == 0 || r.Port == 8300):
			return linkCut
		default:
			state = linkPoor
		}
	}
	return state
}

// leaderID returns the leader that a server follows, or "" if it is down, has no leader or
// has not caught up.
func (n *node) leaderID() (id raft.NodeID) {
	if p := n.process.Load(); p != nil && !p.stopping.Load() {
		_, id = p.agent.Replica()
	}
	return id
}

// soundServers returns the datacenter's leader, followed by the servers that can keep up with
// it. It returns nil unless they are a majority.
func (dc *datacenter) soundServers(l links) []*node {
	for _, leader := range dc.servers {
		p, id := leader.process.Load(), leader.leaderID()
		if p == nil || string(id) != p.agent.ID() || p.drive.isDegraded() {
			continue
		}
		sound := []*node{leader}
		for _, n := range without(dc.servers, leader) {
			p := n.process.Load()
			if p != nil && n.leaderID() == id && !p.drive.isDegraded() && l.between(n, leader) == linkClear {
				sound = append(sound, n)
			}
		}
		if len(sound) > len(dc.servers)/2 {
			return sound
		}
	}
	return nil
}

// A footing is what an agent's reads depend on. The zero value means that the agent may be
// unable to see changes.
type footing struct {
	process *process
	leader  *node
	usable  uint // for a client agent, a bit for each server that is sound and reachable
}

// footing returns the agent's footing, given the sound servers of each datacenter.
func (n *node) footing(l links, sound map[*datacenter][]*node) footing {
	local, p := sound[n.dc], n.process.Load()
	if local == nil || p == nil || n.server && !slices.Contains(local, n) {
		return footing{}
	}
	if primary := n.dcs[0]; n.hasACLs() && n.dc != primary { // it may have to resolve tokens there
		if len(sound[primary]) < len(primary.servers) || l.worst(n.dc.servers, primary.servers) != linkClear {
			return footing{}
		}
	}
	f := footing{process: p, leader: local[0]}
	if n.server {
		return f
	}
	for i, s := range n.dc.servers {
		switch link := l.between(n, s); {
		case link == linkClear && slices.Contains(local, s):
			f.usable |= 1 << i
		case link == linkCut, !s.isRunning(), link == linkClear && s.leaderID() == "": // the agent avoids s
		default: // the agent may stay with a server that is slow
			return footing{}
		}
	}
	if f.usable == 0 {
		return footing{}
	}
	return f
}

func (l links) worst(a, b []*node) (state linkState) {
	for _, x := range a {
		for _, y := range b {
			state = max(state, l.between(x, y))
		}
	}
	return state
}

// conditions records what the faults have done to the cluster.
type conditions struct {
	troubled  map[*node]spans       // the agent may have been unable to see changes
	delayed   map[*datacenter]spans // messages may have arrived seconds after they were sent
	restarted map[*node]spans
	unstable  spans

	lastLinks   links
	lastFooting map[*node]footing
	lastProcess map[*node]*process
}

func newConditions() *conditions {
	return &conditions{
		troubled: map[*node]spans{}, delayed: map[*datacenter]spans{}, restarted: map[*node]spans{},
		lastFooting: map[*node]footing{}, lastProcess: map[*node]*process{},
	}
}

// sample records the conditions since the previous sample.
func (cs *conditions) sample(c *cluster) {
	now, l, sound := c.now(), c.currentLinks(), map[*datacenter][]*node{}
	lasting := func(d time.Duration) span { return span{now - sampleInterval, now + d} }
	if !c.isStableSince(time.Now().Add(-sampleInterval)) {
		cs.unstable = cs.unstable.with(lasting(0))
	}
	for _, dc := range c.dcs {
		sound[dc] = dc.soundServers(l)
	}
	for _, n := range c.nodes {
		p, f := n.process.Load(), n.footing(l, sound)
		trouble := cs.troubled[n]
		if last, sampled := cs.lastFooting[n]; f == (footing{}) || sampled && f != last {
			trouble = trouble.with(lasting(adaptationTime))
		}
		for _, peer := range c.nodes {
			link := l.between(n, peer)
			if healed := link < cs.lastLinks.between(n, peer); !healed && link != linkPoor {
				continue
			} else if healed && (peer.server || n.server) {
				trouble = trouble.with(lasting(brokenConnWindow))
			}
			if peer.dc == n.dc {
				cs.delayed[n.dc] = cs.delayed[n.dc].with(lasting(brokenConnWindow))
			}
		}
		if last, sampled := cs.lastProcess[n]; p == nil || sampled && p != last {
			cs.restarted[n] = cs.restarted[n].with(lasting(0))
		}
		cs.troubled[n], cs.lastFooting[n], cs.lastProcess[n] = trouble, f, p
	}
	cs.lastLinks = l
}

func (d *drive) isDegraded() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.syncDelay != normalSyncDelay || d.fault != nil
}
