package transport

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/netip"
	"sync/atomic"
	"time"

	"praetor/dns"
	"praetor/internal/driver/forward"
	"praetor/internal/local"
	"praetor/internal/roster"
	"praetor/internal/state"
	"praetor/swim"
	"praetor/swim/coordinate"
)

// Cluster is what the agent itself needs of the cluster, apart from its users'
// requests: it registers services and checks, and answers DNS queries. A server
// looks into its own state. A client asks a server over the network.
type Cluster interface {
	dns.Source
	// Await waits until there is a server to ask, or until ctx ends.
	Await(ctx context.Context)
	// Write appends a command to the replicated log.
	Write(ctx context.Context, cmd []byte) (state.Result, error)
	// Registered returns what the catalog holds of a node. The answer is never
	// stale.
	Registered(ctx context.Context, node string) (local.View, error)
	// Locate reports the network coordinate of a node. The report may be lost.
	Locate(ctx context.Context, node string, coord coordinate.Coordinate) error
}

var _ Cluster = (*Servers)(nil)

// The errors of a client agent that knows no server to ask.
var (
	errNoServers = errors.New("No known Consul servers: this agent has not met any server in gossip; start it with -join=ADDRESS, or run 'praetor join ADDRESS'")
	errForming   = fmt.Errorf("%w: the servers that this agent knows are part of no cluster yet; their logs say what they wait for", state.ErrNoLeader)
)

// Servers is the cluster as a client sees it. It sends requests to one server,
// and to the next if that one fails.
type Servers struct {
	*sender
	datacenter string
	hold       time.Duration // how long a request waits for a server that has a leader

	file    string             // keeps the agent's cluster; "" means no file
	changed chan []swim.Member // the newest members, until Run takes them

	// Recovered, if set before Run, is called when the agent's cluster has a new epoch.
	Recovered func(roster.Identity)

	sent, failed atomic.Uint64 // requests

	// Guarded by sender.mu.
	list  roster.ServerList
	pool  forward.Pool
	known chan struct{} // closed when the first server is known
}

// NewServers returns the cluster of an agent that has not met any server yet.
func NewServers(ctx context.Context, d Dialer, datacenter string, hold time.Duration, log *slog.Logger) *Servers {
	return &Servers{
		sender:     newSender(ctx, d, log),
		datacenter: datacenter,
		hold:       hold,
		changed:    make(chan []swim.Member, 1),
		known:      make(chan struct{}),
	}
}

// Await implements services.Servers.
func (r *Servers) Await(ctx context.Context) {
	select {
	case <-r.known:
	case <-ctx.Done():
	}
}

// Servers returns the live servers, and the cluster that they must belong to.
func (r *Servers) Servers() (identity roster.Identity, addrs []netip.AddrPort) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.list.OwnCluster.Identity, r.list.Addrs()
}

// RoundTrip implements http.RoundTripper. It sends the request to a server, and to
// others if that is necessary and safe.
func (r *Servers) RoundTrip(req *http.Request) (resp *http.Response, err error) {
	r.sent.Add(1)
	defer func() {
		if err != nil {
			r.failed.Add(1)
		}
	}()
	if req, err = bufferBody(req); err != nil {
		return nil, err
	}
	r.mu.Lock()
	list := r.list
	r.mu.Unlock()
	// With only strangers alive, the servers that gossip believes failed get one try.
	onlyForeign := len(list.Addrs()) == 0 && list.ForeignWarning() != ""
	redial := !onlyForeign && (len(list.Servers()) > 0 || list.Forming())
	resp, err = r.forward(req, &r.pool, &r.list.OwnCluster.Identity, forward.Options{Hold: r.hold, Redial: redial})
	fwdErr, ok := err.(*forwardError)
	switch {
	case !ok, fwdErr.Failure == forward.Unknown && isRead(req):
		return resp, err
	case fwdErr.Failure == forward.Unknown:
		return nil, fmt.Errorf("%w; the write may or may not take effect", err)
	case fwdErr.Failure == forward.NoLeader:
		return nil, state.ErrNoLeader
	case onlyForeign:
		return nil, fmt.Errorf("No known Consul servers: %s", list.ForeignWarning())
	case list.Forming():
		return nil, errForming
	case len(fwdErr.tried) == 0:
		return nil, errNoServers
	}
	return nil, fmt.Errorf("%w: no server can be reached: %w", state.ErrNoLeader, err)
}

// Proxy returns a handler that forwards users' requests to a server. It passes
// on each answer while it arrives.
func (r *Servers) Proxy() http.Handler { return r.proxy(r) }

// Requests returns how many requests were sent to servers, and how many of them
// got no answer.
func (r *Servers) Requests() (sent, failed uint64) { return r.sent.Load(), r.failed.Load() }

// SetMembers passes the newest members to Run. It does not wait.
func (r *Servers) SetMembers(ms []swim.Member) {
	select {
	case <-r.changed: // replace older members that Run has not taken yet
	default:
	}
	r.changed <- ms
}

// Run updates the list of servers whenever the members have changed, until ctx
// ends. It writes to disk, so it must not run on the gossip pool's loop.
func (r *Servers) Run(ctx context.Context, id string) {
	for {
		select {
		case ms := <-r.changed:
			r.update(ms, id)
		case <-ctx.Done():
			return
		}
	}
}

// update takes the live servers of the agent's cluster from gossip. If the
// agent joins a cluster, that is written to disk before the agent asks one of
// its servers.
func (r *Servers) update(ms []swim.Member, id string) {
	r.mu.Lock()
	next := r.list
	r.mu.Unlock()
	old, oldWarning := next.OwnCluster, next.ForeignWarning()
	next.Update(ms, r.datacenter, id)
	if !next.OwnCluster.Equal(old) {
		if err := writeClusterFile(r.file, next.OwnCluster); err != nil {
			r.log.Warn("agent: cannot remember to which cluster this agent belongs", "error", err)
		}
	}
	if old.Cluster != 0 && next.OwnCluster.Cluster != old.Cluster {
		r.log.Warn("agent: this agent's cluster is gone for good, and it uses the servers of another one from now on",
			"was", fmt.Sprintf("%x", uint64(old.Cluster)), "now", fmt.Sprintf("%x", uint64(next.OwnCluster.Cluster)))
	}
	if old.Cluster == next.OwnCluster.Cluster && old.Epoch < next.OwnCluster.Epoch {
		r.log.Warn("agent: the cluster was recovered; servers that missed the recovery are no longer used", "epoch", next.OwnCluster.Epoch.String())
	}
	if old.Epoch != next.OwnCluster.Epoch && r.Recovered != nil {
		r.Recovered(next.OwnCluster.Identity)
	}
	if warning := next.ForeignWarning(); warning != "" && warning != oldWarning {
		r.log.Warn("agent: " + warning)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.list = next
	r.pool.Update(next.Servers())
	if len(r.list.Addrs()) > 0 {
		select {
		case <-r.known:
		default:
			close(r.known)
		}
	}
}
