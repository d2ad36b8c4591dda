package federation

import (
	"context"
	"encoding/json"
	"errors"
	"net/netip"
	"slices"
	"strconv"
	"sync"
	"time"

	"praetor/internal/agenttags"
	"praetor/internal/datadir"
	"praetor/internal/lib/slowlock"
	"praetor/internal/wan"
	"praetor/raft"
	"praetor/swim"
)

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

// StoredGeneration returns how often the datacenter has left or rejoined the WAN pool,
// according to the data directory.
func StoredGeneration(data *datadir.Dir) (generation uint64) {
	data.Load(datadir.WANGeneration, func(b []byte) error { return json.Unmarshal(b, &generation) })
	return generation
}

// setGeneration persists generation and gossips it to the other servers.
func (f *Federation) setGeneration(ctx context.Context, generation uint64) {
	f.generation = generation
	if err := f.opts.Data.Write(datadir.WANGeneration, strconv.AppendUint(nil, generation, 10)); err != nil {
		f.opts.Log.Warn("agent: cannot record whether this datacenter has left the WAN pool", "error", err)
	}
	f.opts.Announce(ctx, generation)
}

// Announce gossips this server's tags in the LAN pool again, as is needed after a reload.
func (f *Federation) Announce(ctx context.Context) {
	f.switchMu.Lock()
	defer f.switchMu.Unlock()
	f.opts.Announce(ctx, f.generation)
}

// HasLeft reports whether an operator has removed this datacenter from the WAN pool.
func (f *Federation) HasLeft() bool { return f.left.Load() }

// NotifyChanged is called when the membership of either pool changes.
func (f *Federation) NotifyChanged() { slowlock.Wake(f.changed) }

// maintainMembership keeps this server in the right pool until ctx is canceled.
func (f *Federation) maintainMembership(ctx context.Context) {
	cancelJoin := func() {} // cancels joinRemote
	defer func() { cancelJoin() }()
	joining := false
	for ctx.Err() == nil {
		// Until this server belongs to a cluster, others cannot verify that it owns its
		// datacenter's name. Until it has the bindings, it cannot verify theirs.
		ready := f.Self().Cluster != 0 && f.ready.Load()
		stayOut := f.followNeighbors(ctx) || !ready
		if joining && stayOut {
			cancelJoin()
		} else if !joining && !stayOut {
			joinCtx, cancel := context.WithCancel(ctx)
			cancelJoin = cancel
			f.tasks.Go(func() { f.joinRemote(joinCtx) })
		}
		joining = !stayOut
		if ready {
			f.joinNeighbors(ctx)
			f.waitForChange(ctx)
		} else {
			slowlock.Sleep(ctx, clusterPollInterval)
		}
	}
}

// waitForChange returns shortly after a membership change, or after compareInterval at
// the latest.
func (f *Federation) waitForChange(ctx context.Context) {
	select {
	case <-time.After(compareInterval):
	case <-f.changed:
		slowlock.Sleep(ctx, compareDelay)
	case <-ctx.Done():
	}
}

// joinRemote joins the other datacenters that are configured or that were known before
// the restart.
func (f *Federation) joinRemote(ctx context.Context) {
	if err := f.Pool.JoinCluster(ctx, f.onTargetsResponded); err != nil {
		f.opts.Log.Error("agent: cannot join the WAN pool", "pool", "wan", "error", err)
	}
}

// followNeighbors leaves or rejoins the WAN pool if a voter of this cluster has done
// so. It reports whether this server is now outside the pool.
func (f *Federation) followNeighbors(ctx context.Context) (left bool) {
	f.switchMu.Lock()
	defer f.switchMu.Unlock()
	generation, st := f.generation, f.opts.Status()
	for _, m := range f.opts.LAN.Members() {
		if a := agenttags.ParseAgent(m); a.Server && a.Identity == st.Identity && st.Config.IsVoter(raft.NodeID(m.ID)) {
			generation = max(generation, a.WANToggles)
		}
	}
	if generation != f.generation {
		if err := f.switchPool(ctx, hasLeftWAN(generation)); err != nil {
			f.opts.Log.Warn("agent: cannot follow the other servers into or out of the WAN pool", "error", err)
			return f.left.Load()
		}
		f.setGeneration(ctx, generation)
	}
	_ = f.Pool.SetTags(ctx, f.opts.Tags()) // fails only during shutdown
	return f.left.Load()
}

// switchPool moves this server to its datacenter's private pool if leave is true, and
// back to the WAN pool otherwise.
func (f *Federation) switchPool(ctx context.Context, leave bool) error {
	if leave == f.left.Load() {
		return nil
	}
	core, err := f.newCore(leave)
	if err == nil {
		err = f.Pool.Restart(ctx, core)
	}
	if err != nil {
		return err
	}
	f.left.Store(leave)
	f.update(func(d *wan.Directory) { d.SetLeftPool(leave) })
	f.opts.Log.Info("agent: an operator changed this datacenter's WAN pool membership",
		"pool", "wan", "in_wan_pool", !leave)
	return nil
}

// joinNeighbors joins the servers in this datacenter that are missing from the WAN
// pool.
func (f *Federation) joinNeighbors(ctx context.Context) {
	var joins sync.WaitGroup
	for name, addr := range f.missingNeighbors() {
		joins.Go(func() {
			if err := f.Pool.JoinOne(ctx, addr.String()); err != nil {
				f.opts.Log.Debug("agent: cannot join a local server that is missing from the WAN pool",
					"pool", "wan", "member", name, "error", err)
			}
		})
	}
	joins.Wait()
}

// missingNeighbors returns the servers of this cluster that are not in the WAN pool.
func (f *Federation) missingNeighbors() map[string]netip.AddrPort {
	return wan.MissingServers(f.opts.Config.Node.Datacenter, f.neighbors(),
		f.Pool.Members(), uint16(f.opts.Config.Ports.SerfWAN))
}

// neighbors returns the other servers of this cluster in the LAN pool.
func (f *Federation) neighbors() []swim.Member {
	cluster := f.Self().Cluster
	return slices.DeleteFunc(slices.Clone(f.opts.LAN.Members()), func(m swim.Member) bool {
		s := agenttags.ParseAgent(m)
		foreign := s.HasClusterTag && s.Cluster != cluster
		return !s.Server || m.ID == f.opts.NodeID || m.State.Gone() || foreign
	})
}

// Join joins another datacenter through its server at addr. It reverses an earlier
// leave.
func (f *Federation) Join(ctx context.Context, addr string) error {
	if f.Pool == nil {
		return errNoWAN
	}
	f.switchMu.Lock()
	defer f.switchMu.Unlock()
	hadLeft := f.left.Load()
	if err := f.switchPool(ctx, false); err != nil {
		return err
	}
	_ = f.Pool.SetTags(ctx, f.opts.Tags()) // the cluster may have just formed; fails only during shutdown
	err := f.Pool.JoinOne(ctx, addr)
	if err != nil {
		err = f.explainJoinError(ctx, err)
	}
	if !hadLeft {
		return err
	}
	if err != nil {
		return errors.Join(err, f.switchPool(ctx, true))
	}
	f.setGeneration(ctx, f.generation+1)
	f.NotifyChanged()
	return nil
}

// Leave removes all servers of this datacenter from the WAN pool. It returns once this
// server has left.
func (f *Federation) Leave(ctx context.Context) error {
	if f.Pool == nil {
		return errNoWAN
	}
	f.switchMu.Lock()
	defer f.switchMu.Unlock()
	if f.left.Load() {
		return nil
	}
	if err := f.switchPool(ctx, true); err != nil {
		return err
	}
	f.setGeneration(ctx, f.generation+1)
	f.NotifyChanged()
	return nil
}
