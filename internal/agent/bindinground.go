package agent

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"praetor/internal/agent/transport"
	"praetor/internal/roster"
	"praetor/internal/wan"
	"praetor/raft"
)

// run exchanges bindings until ctx ends.
func (b *binder) run(ctx context.Context) {
	for b.others.Self().Cluster == 0 {
		if !sleep(ctx, clusterPoll) {
			return
		}
	}
	start, joined := time.Now(), time.Time{}
	waiting := map[string]time.Time{} // since when each name has been unbound
	for {
		var unbound []string // seen before the round, so the round has asked about them
		b.others.View(func(d *wan.Directory) { unbound = d.Unbound() })
		r := b.round(ctx, false)
		next := roundEvery
		b.change(func(d *wan.Directory) {
			for _, name := range unbound {
				if waiting[name].IsZero() {
					waiting[name] = time.Now()
				}
				if r.informed && (!r.missesThird(name) || time.Since(waiting[name]) > bindTimeout) {
					d.Bind(name, time.Now().UnixMilli())
				}
			}
			met := len(d.Names()) > 1 || b.answered.Load() && len(b.missingNeighbors()) == 0
			d.Joining = d.Joining && !r.joined && !(r.informed && met) && time.Since(start) < joinTimeout
			d.Expire(time.Since(start)+1, b.cfg.Join.ForgetWAN)
			if d.Joining {
				next = compareSoon
			} else if len(r.silent)+len(d.Unbound())+len(d.Absent()) > 0 {
				next = roundRetry
			}
		})
		b.ready.Store(true)
		if time.Since(joined) >= compareSoon && b.joinAbsent(ctx) { // a refused join asks for another round
			joined = time.Now()
		}
		select {
		case <-time.After(next):
		case <-b.changed:
		case <-ctx.Done():
		}
		if !sleep(ctx, roundGap) {
			return
		}
	}
}

// joinAbsent starts to join the servers that are known only from bindings. It reports
// whether there are any.
func (b *binder) joinAbsent(ctx context.Context) bool {
	absent := b.others.members((*wan.Directory).Absent)
	for _, m := range absent {
		b.goRun(func() {
			if err := b.wan.JoinOne(ctx, m.Addr.String()); err != nil {
				b.log.Debug("agent: a server of another datacenter is missing in the WAN pool", "pool", "wan", "member", m.Name, "error", err)
			}
		})
	}
	return len(absent) > 0
}

// roundResult is the outcome of one exchange with each server.
type roundResult struct {
	informed bool            // at least half of the cluster's other voters have responded
	joined   bool            // one of the cluster's servers knows all datacenters
	heard    map[string]bool // by name of each datacenter asked: whether a server has responded
	silent   []wan.Peer      // the servers that have not responded
	older    []wan.Peer      // the servers that keep no bindings
}

// missesThird reports whether a datacenter other than the named one has not responded.
func (r roundResult) missesThird(name string) bool {
	for dc, heard := range r.heard {
		if !heard && !strings.EqualFold(dc, name) {
			return true
		}
	}
	return false
}

// round exchanges bindings with all servers at once. For failed, see wan.Directory.Peers.
func (b *binder) round(ctx context.Context, failed bool) roundResult {
	r := roundResult{heard: map[string]bool{}}
	if b.federation.out.Load() {
		return r
	}
	ctx, cancel := context.WithTimeoutCause(ctx, exchangeTimeout, errNoAnswer)
	defer cancel()
	var own wan.Message
	var peers []wan.Peer
	b.others.View(func(d *wan.Directory) { own, peers = d.Message(), d.Peers(failed) })
	var exchanges sync.WaitGroup
	responded := 0 // like r, guarded by b.mu
	for _, n := range b.neighbors() {
		if !failed && !n.State.Live() {
			continue
		}
		p := wan.Peer{Datacenter: own.Datacenter, Identity: own.Identity, Server: wan.Server{Name: n.Name + "." + own.Datacenter, Addr: roster.AgentOf(n).Addr}}
		exchanges.Go(func() {
			m, err := b.dialer(b.trust.GreetLAN).Exchange(ctx, p.Addr, own)
			b.change(func(d *wan.Directory) {
				if r.note(p, err) && (err != nil || d.Receive(m)) {
					responded++
					r.joined = r.joined || err == nil && !m.Joining
				}
			})
		})
	}
	for _, p := range peers {
		exchanges.Go(func() {
			m, err := b.dialer(b.trust.GreetWAN).Exchange(ctx, p.Addr, own)
			if errors.Is(err, transport.ErrNoBindings) {
				p.Identity = b.others.Identify(ctx, p.Addr)
			}
			b.change(func(d *wan.Directory) { r.record(d, p, m, err) })
		})
	}
	exchanges.Wait()
	voters := b.driver.server.Status().Config.Voters
	others := len(slices.DeleteFunc(slices.Clone(voters), func(p raft.Peer) bool { return string(p.ID) == b.id }))
	r.informed = len(voters) > 0 && 2*responded >= others
	return r
}

// note records how an exchange ended, and reports whether the server is running.
func (r *roundResult) note(p wan.Peer, err error) bool {
	if errors.Is(err, transport.ErrNoBindings) {
		r.older = append(r.older, p)
	} else if err != nil {
		r.silent = append(r.silent, p)
		return false
	}
	return true
}

// record applies the outcome of an exchange with a server of another datacenter.
func (r *roundResult) record(d *wan.Directory, p wan.Peer, m wan.Message, err error) {
	running := r.note(p, err)
	r.heard[p.Datacenter] = r.heard[p.Datacenter] || running
	if !running {
		d.Silent(p.Addr)
		return
	}
	if err == nil {
		d.Receive(m)
		p.Datacenter, p.Identity = m.Datacenter, m.Identity
		if i := slices.IndexFunc(m.Servers, func(s wan.Server) bool { return s.Addr == p.Addr }); i >= 0 {
			p.Server = m.Servers[i]
		}
	}
	d.Responded(p)
}
