package federation

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"praetor/internal/agent/transport"
	"praetor/internal/agenttags"
	"praetor/internal/lib/slowlock"
	"praetor/internal/wan"
	"praetor/raft"
)

// runRounds exchanges bindings in rounds until ctx is canceled.
func (f *Federation) runRounds(ctx context.Context) {
	for f.Self().Cluster == 0 {
		if !slowlock.Sleep(ctx, clusterPollInterval) {
			return
		}
	}
	start, lastJoin := time.Now(), time.Time{}
	unboundSince := map[string]time.Time{}
	for {
		var unbound []string // read first, so that the round covers these names
		f.View(func(d *wan.Directory) { unbound = d.UnboundNames() })
		r := f.runRound(ctx, false)
		delay := roundInterval
		f.update(func(d *wan.Directory) {
			for _, name := range unbound {
				if unboundSince[name].IsZero() {
					unboundSince[name] = time.Now()
				}
				if r.hasQuorum && (!r.anyUnreachableExcept(name) || time.Since(unboundSince[name]) > bindTimeout) {
					d.Bind(name, time.Now().UnixMilli())
				}
			}
			// contacted is true if this server knows another datacenter, or has reached
			// all of its join targets and all local servers.
			contacted := len(d.Names()) > 1 || f.targetsResponded.Load() && len(f.missingNeighbors()) == 0
			d.Joining = d.Joining && !r.neighborSynced && !(r.hasQuorum && contacted) && time.Since(start) < joinTimeout
			// The +1 keeps the time positive, as ExpireAbsent requires.
			d.ExpireAbsent(time.Since(start)+1, f.opts.Config.Join.ReapAfterWAN)
			if d.Joining {
				delay = compareDelay
			} else if len(r.unreachable)+len(d.UnboundNames())+len(d.AbsentServers()) > 0 {
				delay = roundRetryDelay
			}
		})
		f.ready.Store(true)
		if time.Since(lastJoin) >= compareDelay && f.joinAbsent(ctx) { // a rejected join triggers another round
			lastJoin = time.Now()
		}
		select {
		case <-time.After(delay):
		case <-f.roundRequested:
		case <-ctx.Done():
		}
		if !slowlock.Sleep(ctx, minRoundGap) {
			return
		}
	}
}

// joinAbsent starts joining the servers that are known only from bindings. It reports
// whether there are any.
func (f *Federation) joinAbsent(ctx context.Context) bool {
	absent := f.selectMembers((*wan.Directory).AbsentServers)
	for _, m := range absent {
		f.tasks.Go(func() {
			if err := f.Pool.JoinOne(ctx, m.Addr.String()); err != nil {
				f.opts.Log.Debug("agent: cannot join a remote server that is missing from the WAN pool",
					"pool", "wan", "member", m.Name, "error", err)
			}
		})
	}
	return len(absent) > 0
}

// roundResult is the outcome of one exchange with each server.
type roundResult struct {
	hasQuorum      bool            // at least half of the cluster's other voters responded
	neighborSynced bool            // another server in this cluster already knows all datacenters
	responded      map[string]bool // whether any server responded, by datacenter name
	unreachable    []wan.Peer      // servers that did not respond
	legacy         []wan.Peer      // servers that do not support bindings
}

// anyUnreachableExcept reports whether any datacenter other than the named one failed
// to respond.
func (r roundResult) anyUnreachableExcept(name string) bool {
	for dc, responded := range r.responded {
		if !responded && !strings.EqualFold(dc, name) {
			return true
		}
	}
	return false
}

// runRound exchanges bindings with all servers concurrently. If includeFailed is set,
// it also contacts failed servers; see wan.Directory.Peers.
func (f *Federation) runRound(ctx context.Context, includeFailed bool) roundResult {
	r := roundResult{responded: map[string]bool{}}
	if f.left.Load() {
		return r
	}
	ctx, cancel := context.WithTimeoutCause(ctx, exchangeTimeout, errNoResponse)
	defer cancel()
	var msg wan.Message
	var peers []wan.Peer
	f.View(func(d *wan.Directory) { msg, peers = d.Message(), d.Peers(includeFailed) })
	var exchanges sync.WaitGroup
	responded := 0    // number of local servers that responded; guarded by f.storeMu, as is r
	panicked := false // the result is incomplete, so no name may be bound; guarded by f.storeMu
	start := func(p wan.Peer, exchange func()) {
		exchanges.Go(func() {
			if err := f.try(func() error { exchange(); return nil }); err != nil {
				f.storeMu.Lock()
				defer f.storeMu.Unlock()
				r.unreachable, panicked = append(r.unreachable, p), true
			}
		})
	}
	for _, n := range f.neighbors() {
		if !includeFailed && !n.State.Live() {
			continue
		}
		p := wan.Peer{
			Datacenter: msg.Datacenter, Identity: msg.Identity,
			Server: wan.Server{Name: n.Name + "." + msg.Datacenter, Addr: agenttags.ParseAgent(n).Addr},
		}
		start(p, func() {
			reply, err := f.opts.DialLAN.ExchangeBindings(ctx, p.Addr, msg)
			f.update(func(d *wan.Directory) {
				if r.recordOutcome(p, err) && (err != nil || d.Receive(reply)) {
					responded++
					r.neighborSynced = r.neighborSynced || err == nil && !reply.Joining
				}
			})
		})
	}
	for _, p := range peers {
		start(p, func() {
			reply, err := f.opts.DialWAN.ExchangeBindings(ctx, p.Addr, msg)
			if errors.Is(err, transport.ErrNoBindings) {
				p.Identity = f.Identify(ctx, p.Addr)
			}
			f.update(func(d *wan.Directory) { r.applyRemote(d, p, reply, err) })
		})
	}
	exchanges.Wait()
	voters := f.opts.Status().Config.Voters
	otherVoters := len(slices.DeleteFunc(slices.Clone(voters), func(p raft.Peer) bool {
		return string(p.ID) == f.opts.NodeID
	}))
	// Together with this server, half of the other voters form a majority.
	r.hasQuorum = !panicked && len(voters) > 0 && 2*responded >= otherVoters
	return r
}

// recordOutcome records the outcome of an exchange and reports whether the server is
// running.
func (r *roundResult) recordOutcome(p wan.Peer, err error) bool {
	if errors.Is(err, transport.ErrNoBindings) {
		r.legacy = append(r.legacy, p)
	} else if err != nil {
		r.unreachable = append(r.unreachable, p)
		return false
	}
	return true
}

// applyRemote applies the outcome of an exchange with a server in another datacenter to
// d.
func (r *roundResult) applyRemote(d *wan.Directory, p wan.Peer, reply wan.Message, err error) {
	running := r.recordOutcome(p, err)
	r.responded[p.Datacenter] = r.responded[p.Datacenter] || running
	if !running {
		d.RecordNoResponse(p.Addr)
		return
	}
	if err == nil {
		d.Receive(reply)
		p.Datacenter, p.Identity = reply.Datacenter, reply.Identity
		if i := slices.IndexFunc(reply.Servers, func(s wan.Server) bool { return s.Addr == p.Addr }); i >= 0 {
			p.Server = reply.Servers[i]
		}
	}
	d.RecordResponse(p)
}
