package agent

import (
	"context"
	"encoding/json"
	"errors"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"praetor/internal/agent/durable"
	"praetor/internal/agent/trust"
	"praetor/internal/lib/slowlock"
	"praetor/internal/roster"
	"praetor/internal/wan"
	"praetor/swim"
)

// federation keeps the servers of this datacenter together: all of them are in the
// pool of all datacenters, or none. Each server has one.
//
// One join of one server is enough. That server finds in the datacenter's own pool
// which servers are missing in the other one, and joins them, and so do they.
//
// When an operator takes the datacenter out, one server leaves and tells the others so
// in the datacenter's own pool, by roster.TagTurn. They follow, also those that were
// down. Until somebody joins again, the servers have a pool of their own instead. Its
// messages have another label, so the rest of the world cannot get them back.
type federation struct {
	*serverAgent
	changed chan struct{} // receives a value when the members of either pool have changed

	mu         slowlock.Mutex // held while this server leaves or comes back
	generation uint64         // see roster.TagTurn
	left       atomic.Bool    // this server is out of the pool of all datacenters
}

// fileGeneration is the file in the data directory that keeps federation.turn.
const fileGeneration = "wan.json"

// How often the two pools are compared. Changes are looked at soon, but not each alone:
// in a large datacenter there are many.
const (
	compareInterval = time.Minute
	compareDelay    = time.Second
	clusterPoll     = 100 * time.Millisecond // while the server belongs to no cluster
)

func hasLeftWAN(generation uint64) bool { return generation%2 == 1 }

// readGeneration returns the number that was kept by keep, or 0.
func (a *serverAgent) readGeneration() (generation uint64) {
	if b, err := os.ReadFile(a.data.file(fileGeneration)); err == nil {
		if err = json.Unmarshal(b, &generation); err != nil {
			a.log.Warn("agent: cannot read whether the datacenter has left the WAN pool; it is taken to be there", "file", a.data.file(fileGeneration), "error", err)
		}
	}
	return generation
}

// setGeneration makes turn known to the other servers and to the next start.
func (f *federation) setGeneration(ctx context.Context, generation uint64) {
	f.generation = generation
	if f.data != nil {
		if err := durable.Replace(f.data.file(fileGeneration), strconv.AppendUint(nil, generation, 10)); err != nil {
			f.log.Warn("agent: cannot keep whether the datacenter has left the WAN pool", "error", err)
		}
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
	a.driver.Post(ctx, func(now time.Duration) {
		if tags := a.neighborTags(generation); tags[trust.TagDemands] != a.driver.core.Self().Tags[trust.TagDemands] {
			a.driver.core.SetTags(now, tags)
		}
	})
}

// neighborTags returns the tags that the other servers of the datacenter need.
func (a *serverAgent) neighborTags(generation uint64) map[string]string {
	tags := a.withTLSTag(map[string]string{tagACL: a.aclTag()})
	if requirements := a.trust.Demands(); requirements != "" {
		tags[trust.TagDemands] = requirements
	}
	if a.cfg.Ports.SerfWAN <= 0 {
		return tags
	}
	tags[roster.TagPortWAN] = strconv.Itoa(a.cfg.Ports.SerfWAN)
	if generation > 0 {
		tags[roster.TagTurn] = strconv.FormatUint(generation, 10)
	}
	return tags
}

// wanTags returns the tags that the servers of all datacenters need.
func (a *serverAgent) wanTags() map[string]string {
	tags := roster.ServerTags(a.cfg.Node.Datacenter, a.opts.Version, a.cfg.Ports.Server)
	a.driver.core.Status().Identity.SetTags(tags)
	return a.withTLSTag(tags)
}

// notifyChanged is called when the members of a pool have changed.
func (f *federation) notifyChanged() {
	select {
	case f.changed <- struct{}{}:
	default:
	}
}

// run serves the federation until ctx ends.
func (f *federation) run(ctx context.Context) {
	stop := func() {} // ends the search for other datacenters
	defer func() { stop() }()
	joining := false
	for ctx.Err() == nil {
		// Until the server belongs to a cluster, others could not tell whether it is
		// entitled to its datacenter's name. Until it has bindings, it cannot tell of them.
		formed := f.datacenters.Self().Cluster != 0 && f.datacenters.binder.ready.Load()
		stayOut := f.followNeighbors(ctx) || !formed
		if joining && stayOut {
			stop()
		} else if !joining && !stayOut {
			joinCtx, cancel := context.WithCancel(ctx)
			stop = cancel
			f.spawn(func() { f.joinRemote(joinCtx) })
		}
		joining = !stayOut
		if formed {
			f.joinNeighbors(ctx)
			f.wait(ctx)
		} else {
			sleep(ctx, clusterPoll)
		}
	}
}

// sleep waits for d. It returns false if ctx ends first.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}

// wait returns when it is time to compare the pools.
func (f *federation) wait(ctx context.Context) {
	select {
	case <-time.After(compareInterval):
	case <-f.changed:
		sleep(ctx, compareDelay)
	case <-ctx.Done():
	}
}

// joinRemote joins the other datacenters that are configured, or that were known before the
// restart.
func (f *federation) joinRemote(ctx context.Context) {
	if err := f.wan.JoinCluster(ctx, f.datacenters.binder.onTargetsResponded); err != nil {
		f.log.Error("agent: stays out of the pool of all datacenters", "pool", "wan", "error", err)
	}
}

// followNeighbors leaves the pool of all datacenters, or comes back, if another server of this
// datacenter has. It reports whether this server is out of it.
func (f *federation) followNeighbors(ctx context.Context) (left bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	generation := f.generation
	for _, m := range f.lan.Members() {
		if a := roster.AgentOf(m); a.Server && a.Datacenter == f.cfg.Node.Datacenter {
			generation = max(generation, a.Turn)
		}
	}
	if generation != f.generation {
		if err := f.switchPool(ctx, hasLeftWAN(generation)); err != nil {
			f.log.Warn("agent: cannot follow the other servers into or out of the WAN pool", "error", err)
			return f.left.Load()
		}
		f.setGeneration(ctx, generation)
	}
	_ = f.wan.SetTags(ctx, f.wanTags()) // fails if the agent stops
	return f.left.Load()
}

// switchPool takes this server out of the pool of all datacenters, into one for its own
// datacenter alone, or back.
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
	f.log.Info("agent: an operator has changed whether this datacenter is in the WAN pool", "pool", "wan", "in", !leave)
	return nil
}

// joinNeighbors joins the servers of this datacenter that are missing in the other
// pool.
func (f *federation) joinNeighbors(ctx context.Context) {
	var joins sync.WaitGroup
	for name, addr := range f.missingNeighbors() {
		joins.Go(func() {
			if err := f.wan.JoinOne(ctx, addr.String()); err != nil {
				f.log.Debug("agent: a server of this datacenter is missing in the WAN pool", "pool", "wan", "member", name, "error", err)
			}
		})
	}
	joins.Wait()
}

// missingNeighbors returns the servers of this cluster that are not in the WAN pool.
func (a *serverAgent) missingNeighbors() map[string]netip.AddrPort {
	return wan.Missing(a.cfg.Node.Datacenter, a.neighbors(), a.wan.Members(), uint16(a.cfg.Ports.SerfWAN))
}

// neighbors returns the other servers of this cluster in the LAN pool.
func (a *serverAgent) neighbors() []swim.Member {
	cluster := a.datacenters.Self().Cluster
	return slices.DeleteFunc(slices.Clone(a.lan.Members()), func(m swim.Member) bool {
		s := roster.AgentOf(m)
		return !s.Server || m.ID == a.id || m.State.Gone() || s.HasClusterTag && s.Cluster != cluster
	})
}

// join joins the servers of another datacenter through one of them. It ends what leave
// has begun.
func (f *federation) join(ctx context.Context, addr string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	hadLeft := f.left.Load()
	if err := f.switchPool(ctx, false); err != nil {
		return err
	}
	_ = f.wan.SetTags(ctx, f.wanTags()) // the cluster may have just formed; fails if the agent stops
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

// leave takes all servers of this datacenter out of the pool of all datacenters. It
// returns when this one has left.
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
