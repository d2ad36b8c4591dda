package federation

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"praetor/api"
	"praetor/internal/agenttags"
	"praetor/internal/lib/panics"
	"praetor/internal/wan"
)

var _ api.DatacenterBindings = (*Federation)(nil)

// datacenterListTimeout is how long a request for the datacenter list waits for this server to
// join the WAN pool.
const datacenterListTimeout = 2 * time.Second

// AwaitNames implements api.DatacenterBindings. It waits until this server knows the
// names of all datacenters. After a timeout, it fails only if there is evidence that
// other servers know of more datacenters, because a new datacenter must work before it
// has contacted any other.
func (f *Federation) AwaitNames(ctx context.Context) error {
	if f.Await(ctx, datacenterListTimeout, func(dir *wan.Directory) bool { return !dir.Joining }) {
		return nil
	}
	if f.needsFirstSync() || f.hadPeers && len(f.Pool.Members()) == 1 {
		return errors.New("list datacenters: this server has not joined the WAN pool yet; retry, or use another server")
	}
	return nil
}

// Bindings implements api.DatacenterBindings.
func (f *Federation) Bindings(ctx context.Context) ([]api.DatacenterBinding, error) {
	if f.Pool == nil {
		return nil, errNoWAN
	}
	f.collectBindings(ctx)
	all := []api.DatacenterBinding{}
	f.View(func(dir *wan.Directory) {
		for _, l := range dir.List() {
			b := api.DatacenterBinding{
				Name: l.Name, DatacenterCluster: apiCluster(l.Identity, l.Servers),
				Candidates: []api.DatacenterCluster{},
			}
			for _, candidate := range l.Candidates {
				b.Candidates = append(b.Candidates, apiCluster(candidate.Identity, candidate.Servers))
			}
			all = append(all, b)
		}
	})
	return all, nil
}

func apiCluster(id agenttags.Identity, servers []wan.Server) api.DatacenterCluster {
	c := api.DatacenterCluster{Epoch: id.Epoch.String(), Servers: []string{}}
	if id.Cluster != 0 {
		c.Cluster = formatClusterID(id.Cluster)
	}
	for _, s := range servers {
		c.Servers = append(c.Servers, s.Name)
	}
	slices.Sort(c.Servers)
	return c
}

// collectBindings gathers the bindings and candidates of all servers. A candidate is a
// cluster that claims a datacenter name that is bound to another cluster. A second
// round runs if the first one revealed peers that only other servers knew about.
func (f *Federation) collectBindings(ctx context.Context) {
	var before, after []wan.Peer
	f.View(func(d *wan.Directory) { before = d.Peers(true) })
	f.runRound(ctx, true)
	f.View(func(d *wan.Directory) { after = d.Peers(true) })
	if slices.ContainsFunc(after, func(p wan.Peer) bool { return !slices.Contains(before, p) }) {
		f.runRound(ctx, true)
	}
}

// Accept implements api.DatacenterBindings. It binds a datacenter name to a new
// cluster, typically after that datacenter has been rebuilt.
func (f *Federation) Accept(ctx context.Context, name, cluster string) (r api.AcceptResult, err error) {
	switch {
	case f.Pool == nil:
		return r, errNoWAN
	case strings.EqualFold(name, f.opts.Config.Node.Datacenter):
		return r, api.Invalidf("A datacenter cannot accept itself: send this request to a server outside %q", name)
	case f.left.Load():
		return r, api.Invalidf("This datacenter has left the WAN pool: use a server in another datacenter, or run 'praetor join -wan ADDRESS' first")
	}
	f.collectBindings(ctx)
	listing := wan.Listing{Binding: wan.Binding{Name: name}}
	f.View(func(dir *wan.Directory) {
		all := dir.List()
		hasName := func(listing wan.Listing) bool { return strings.EqualFold(listing.Name, name) }
		if i := slices.IndexFunc(all, hasName); i >= 0 {
			listing = all[i]
		}
	})
	running, err := f.runningServers(ctx, listing.Binding)
	if err != nil {
		return r, err
	}
	chosen := wan.Candidate{Identity: listing.Identity, Servers: listing.Servers}
	choosesBound := cluster == formatClusterID(listing.Cluster) || cluster == "" && len(listing.Candidates) == 0
	// If an operator has already accepted this cluster and it is running, the command
	// is a repeat. It then changes nothing and only reports which servers still lack
	// the binding.
	if repeated := listing.Version > 0 && len(running) > 0 && choosesBound; !repeated {
		if chosen, err = chooseCandidate(listing, cluster, running); err != nil {
			return r, err
		}
		f.update(func(dir *wan.Directory) { dir.Accept(name, chosen, time.Now().UnixMilli()) })
	}
	round := f.runRound(context.WithoutCancel(ctx), true)
	r = api.AcceptResult{DatacenterCluster: apiCluster(chosen.Identity, chosen.Servers), Unreached: []string{}}
	for _, p := range append(round.unreachable, round.legacy...) {
		// Skip the servers of the cluster that was just replaced.
		if !strings.EqualFold(p.Datacenter, name) || p.Cluster == chosen.Cluster {
			r.Unreached = append(r.Unreached, p.Name)
		}
	}
	slices.Sort(r.Unreached)
	f.storeMu.Lock()
	defer f.storeMu.Unlock()
	if f.storeErr != nil {
		return r, fmt.Errorf("accept datacenter %q: the change is in effect, but this server cannot store it: %w",
			name, f.storeErr)
	}
	return r, nil
}

// runningServers returns the servers of a bound cluster that respond to a direct probe.
// Gossip is not reliable enough for this: it takes a minute to detect a failure, and
// never detects one if a replacement with the same name and address acknowledges the
// probes. It fails if a probe panics, because that server may be running.
func (f *Federation) runningServers(ctx context.Context, b wan.Binding) ([]string, error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), exchangeTimeout)
	defer cancel()
	names := make([]string, len(b.Servers))
	errs := make([]error, len(b.Servers))
	var probes sync.WaitGroup
	for i, s := range b.Servers {
		probes.Go(func() {
			defer panics.Recover(f.opts.Log, &errs[i])
			if f.Ping(ctx, s.Addr, b.Identity) == nil {
				names[i] = fmt.Sprintf("%s at %v", s.Name, s.Addr)
			}
		})
	}
	probes.Wait()
	return slices.DeleteFunc(names, func(name string) bool { return name == "" }), cmp.Or(errs...)
}

// chooseCandidate returns the candidate to accept, or an error that tells the operator
// what to do first.
func chooseCandidate(listing wan.Listing, cluster string, running []string) (none wan.Candidate, err error) {
	var descriptions []string
	for _, candidate := range listing.Candidates {
		descriptions = append(descriptions, fmt.Sprintf("%s (%s)", formatClusterID(candidate.Cluster),
			strings.Join(apiCluster(candidate.Identity, candidate.Servers).Servers, ", ")))
	}
	i := slices.IndexFunc(listing.Candidates, func(candidate wan.Candidate) bool {
		return cluster == "" || strings.EqualFold(cluster, formatClusterID(candidate.Cluster))
	})
	switch {
	case len(running) > 0:
		return none, api.Invalidf("Datacenter %q belongs to cluster %s, which is still running: %s. To replace it, stop these servers first",
			listing.Name, formatClusterID(listing.Cluster), strings.Join(running, ", "))
	case len(listing.Candidates) == 0:
		return none, api.Invalidf("No cluster is waiting to be accepted as %q. Wait until the new cluster has a leader, run 'praetor join -wan ADDRESS' here with the address of one of its servers, and then repeat this command",
			listing.Name)
	case i < 0, cluster == "" && len(listing.Candidates) > 1:
		return none, api.Invalidf("These clusters are waiting to be accepted as %q: %s. Select one with -cluster (?cluster= in the HTTP API)",
			listing.Name, strings.Join(descriptions, "; "))
	case listing.Candidates[i].Cluster == listing.Cluster:
		return none, api.Invalidf("Datacenter %q was not rebuilt: %v", listing.Name, wan.ErrMissedRecovery)
	}
	return listing.Candidates[i], nil
}
