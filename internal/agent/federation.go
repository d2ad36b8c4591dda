package agent

import (
	"context"
	"encoding/json"
	"errors"
	"net/netip"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"praetor/internal/agenttags"
	"praetor/internal/datadir"
	"praetor/internal/lib/slowlock"
	"praetor/internal/wan"
	"praetor/raft"
	"praetor/swim"
)

// federation ensures that either all servers of this datacenter are in the WAN pool or
// none is. Every server runs one.
//
// Joining a single server is enough. That server uses the LAN pool to find the local
// servers that are missing from the WAN pool and joins them. Every other server repeats
// this check.
//
// When an operator removes the datacenter from the WAN pool, one server leaves and
// announces this in the LAN pool through agenttags.TagWANToggles. The other servers follow,
// including any that were down at the time. Until an operator joins again, the servers
// form a private pool instead. Its messages carry a different label, so other
// datacenters cannot pull the servers back in.
type federation struct {
	*serverAgent
	changed chan struct{} // signals a membership change in either pool

	mu         slowlock.Mutex // held while this server leaves or rejoins
	generation uint64         // number of leaves and rejoins; gossiped as agenttags.TagWANToggles
	left       atomic.Bool    // this server has left the WAN pool
}

// How often the LAN and WAN pools are compared. A membership change triggers a
// comparison after a short delay, which batches the frequent changes in a large
// datacenter.
const (
	compareInterval     = time.Minute
	compareDelay        = time.Second
	clusterPollInterval = 100 * time.Millisecond // while the server is not in a cluster
)

// hasLeftWAN reports whether the datacenter is outside the WAN pool in the given
// generation. Each leave and each rejoin increments the generation.
func hasLeftWAN(generation uint64) bool { return generation%2 == 1 }

// readGeneration returns the generation that setGeneration stored, or 0.
func (a *serverAgent) readGeneration() (generation uint64) {
	a.data.Load(datadir.WANGeneration, func(b []byte) error { return json.Unmarshal(b, &generation) })
	return generation
}

// setGeneration persists generation and gossips it to the other servers.
func (f *federation) setGeneration(ctx context.Context, generation uint64) {
	f.generation = generation
	if err := f.data.Write(datadir.WANGeneration, strconv.AppendUint(nil, generation, 10)); err != nil {
		f.log.Warn("agent: cannot record whether this datacenter has left the WAN pool", "error", err)
	}
	f.driver.Post(ctx, func(now time.Duration) { f.driver.core.SetTags(now, f.neighborTags(generation)) })
}

// refreshTags gossips this server's tags again after a reload.
func (a *serverAgent) refreshTags(ctx context.Context) {
	var generation uint64
	if f := a.federation; f != nil {
		f.mu.Lock()
		defer f.mu.Unlock()
		generation = f.generation
	}
	a.driver.Post(ctx, func(now time.Duration) { a.driver.core.SetTags(now, a.neighborTags(generation)) })
}

// neighborTags returns the gossip tags that the other servers of this datacenter need.
func (a *serverAgent) neighborTags(generation uint64) map[string]string {
	tags := a.withTLSTag(map[string]string{})
	agenttags.SetSecurityTags(tags, a.securitySettings())
	if a.cfg.Ports.SerfWAN <= 0 {
		return tags
	}
	tags[agenttags.TagPortWAN] = strconv.Itoa(a.cfg.Ports.SerfWAN)
	if generation > 0 {
		tags[agenttags.TagWANToggles] = strconv.FormatUint(generation, 10)
	}
	return tags
}

// wanTags returns the tags that the servers of all datacenters need.
func (a *serverAgent) wanTags() map[string]string {
	tags := agenttags.ServerTags(a.cfg.Node.Datacenter, a.opts.Version, a.cfg.Ports.Server)
	a.driver.core.Status().Identity.SetTags(tags)
	return a.withTLSTag(tags)
}

// notifyChanged is called when the membership of either pool changes.
func (f *federation) notifyChanged() {
	select {
	case f.changed <- struct{}{}:
	default:
	}
}

// run maintains this server's WAN membership until ctx is canceled.
func (f *federation) run(ctx context.Context) {
	cancelJoin := func() {} // cancels joinRemote
	defer func() { cancelJoin() }()
	joining := false
	for ctx.Err() == nil {
		// Until this server belongs to a cluster, others cannot verify that it owns its
		// datacenter's name. Until it has the bindings, it cannot verify theirs.
		ready := f.datacenters.Self().Cluster != 0 && f.datacenters.binder.ready.Load()
		stayOut := f.followNeighbors(ctx) || !ready
		if joining && stayOut {
			cancelJoin()
		} else if !joining && !stayOut {
			joinCtx, cancel := context.WithCancel(ctx)
			cancelJoin = cancel
			f.spawn(func() { f.joinRemote(joinCtx) })
		}
		joining = !stayOut
		if ready {
			f.joinNeighbors(ctx)
			f.waitForChange(ctx)
		} else {
			sleep(ctx, clusterPollInterval)
		}
	}
}

// sleep waits for d. It returns false if ctx is canceled first.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}

// waitForChange returns shortly after a membership change, or after compareInterval at
// the latest.
func (f *federation) waitForChange(ctx context.Context) {
	select {
	case <-time.After(compareInterval):
	case <-f.changed:
		sleep(ctx, compareDelay)
	case <-ctx.Done():
	}
}

// joinRemote joins the other datacenters that are configured or that were known before
// the restart.
func (f *federation) joinRemote(ctx context.Context) {
	if err := f.wan.JoinCluster(ctx, f.datacenters.binder.onTargetsResponded); err != nil {
		f.log.Error("agent: cannot join the WAN pool", "pool", "wan", "error", err)
	}
}

// followNeighbors leaves or rejoins the WAN pool if a voter of this cluster has done
// so. It reports whether this server is now outside the pool.
func (f *federation) followNeighbors(ctx context.Context) (left bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	generation, st := f.generation, f.driver.core.Status()
	for _, m := range f.lan.Members() {
		if a := agenttags.ParseAgent(m); a.Server && a.Identity == st.Identity && st.Config.IsVoter(raft.NodeID(m.ID)) {
			generation = max(generation, a.WANToggles)
		}
	}
	if generation != f.generation {
		if err := f.switchPool(ctx, hasLeftWAN(generation)); err != nil {
			f.log.Warn("agent: cannot follow the other servers into or out of the WAN pool", "error", err)
			return f.left.Load()
		}
		f.setGeneration(ctx, generation)
	}
	_ = f.wan.SetTags(ctx, f.wanTags()) // fails only during shutdown
	return f.left.Load()
}

// switchPool moves this server to its datacenter's private pool if leave is true, and
// back to the WAN pool otherwise.
func (f *federation) switchPool(ctx context.Context, leave bool) error {
	if leave == f.left.Load() {
		return nil
	}
	core, err := f.newWANCore(f.wan.Loop.Now(), leave, f.wan.Guard)
	if err == nil {
		err = f.wan.Restart(ctx, core)
	}
	if err != nil {
		return err
	}
	f.left.Store(leave)
	f.datacenters.binder.update(func(d *wan.Directory) { d.SetLeftPool(leave) })
	f.log.Info("agent: an operator changed this datacenter's WAN pool membership", "pool", "wan", "in_wan_pool", !leave)
	return nil
}

// joinNeighbors joins the servers in this datacenter that are missing from the WAN
// pool.
func (f *federation) joinNeighbors(ctx context.Context) {
	var joins sync.WaitGroup
	for name, addr := range f.missingNeighbors() {
		joins.Go(func() {
			if err := f.wan.JoinOne(ctx, addr.String()); err != nil {
				f.log.Debug("agent: cannot join a local server that is missing from the WAN pool", "pool", "wan", "member", name, "error", err)
			}
		})
	}
	joins.Wait()
}

// missingNeighbors returns the servers of this cluster that are not in the WAN pool.
func (a *serverAgent) missingNeighbors() map[string]netip.AddrPort {
	return wan.MissingServers(a.cfg.Node.Datacenter, a.neighbors(), a.wan.Members(), uint16(a.cfg.Ports.SerfWAN))
}

// neighbors returns the other servers of this cluster in the LAN pool.
func (a *serverAgent) neighbors() []swim.Member {
	cluster := a.datacenters.Self().Cluster
	return slices.DeleteFunc(slices.Clone(a.lan.Members()), func(m swim.Member) bool {
		s := agenttags.ParseAgent(m)
		return !s.Server || m.ID == a.nodeID || m.State.Gone() || s.HasClusterTag && s.Cluster != cluster
	})
}

// join joins another datacenter through its server at addr. It reverses an earlier
// leave.
func (f *federation) join(ctx context.Context, addr string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	hadLeft := f.left.Load()
	if err := f.switchPool(ctx, false); err != nil {
		return err
	}
	_ = f.wan.SetTags(ctx, f.wanTags()) // the cluster may have just formed; fails only during shutdown
	err := f.wan.JoinOne(ctx, addr)
	if err != nil {
		err = f.datacenters.binder.explainJoinError(ctx, err)
	}
	if !hadLeft {
		return err
	}
	if err != nil {
		return errors.Join(err, f.switchPool(ctx, true))
	}
	f.setGeneration(ctx, f.generation+1)
	f.notifyChanged()
	return nil
}

// leave removes all servers of this datacenter from the WAN pool. It returns once this
// server has left.
func (f *federation) leave(ctx context.Context) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.left.Load() {
		return nil
	}
	if err := f.switchPool(ctx, true); err != nil {
		return err
	}
	f.setGeneration(ctx, f.generation+1)
	f.notifyChanged()
	return nil
}
