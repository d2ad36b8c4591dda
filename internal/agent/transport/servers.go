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

// Cluster is the interface through which the agent makes its own requests, as opposed
// to user requests: registering services and checks, and resolving DNS queries. A
// server uses its local state. A client sends the requests to a server.
type Cluster interface {
	dns.Source
	// Await waits until a server is known or ctx is done.
	Await(ctx context.Context)
	// Write appends a command to the replicated log.
	Write(ctx context.Context, cmd []byte) (state.Result, error)
	// Registered returns a node's entries in the catalog. The result is never stale.
	Registered(ctx context.Context, node string) (local.View, error)
	// Locate reports the network coordinate of a node. The report may be lost.
	Locate(ctx context.Context, node string, coord coordinate.Coordinate) error
}

var _ Cluster = (*Servers)(nil)

// Errors returned by a client agent that has no usable server.
var (
	errNoServers = errors.New("No known Consul servers: this agent has not discovered any server through gossip; start it with -join=ADDRESS, or run 'praetor join ADDRESS'")
	errForming   = fmt.Errorf("%w: the known servers have not formed a cluster yet; see their logs for what they are waiting for", state.ErrNoLeader)
)

// Servers is a client agent's view of the cluster. It sends requests to one server, and
// fails over to the next.
type Servers struct {
	*sender
	datacenter string
	hold       time.Duration // how long a request waits for a server that has a leader

	file    string             // stores the cluster identity; "" means no file
	changed chan []swim.Member // the latest members, until Run receives them

	// Recovered, if set before Run, is called when the agent's cluster has a new epoch.
	Recovered func(roster.Identity)

	sent, failed atomic.Uint64 // request counters

	// Guarded by sender.mu.
	list  roster.ServerList
	pool  forward.Pool
	known chan struct{} // closed when the first server is known
}

// NewServers returns a Servers that does not know any servers yet.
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
	// If only servers of other clusters are alive, try the servers that gossip has
	// marked failed, once each.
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

// Proxy returns a handler that forwards user requests to a server and streams the
// responses back.
func (r *Servers) Proxy() http.Handler { return r.proxy(r) }

// Requests returns the number of requests sent to servers, and how many of them got no
// response.
func (r *Servers) Requests() (sent, failed uint64) { return r.sent.Load(), r.failed.Load() }

// SetMembers passes the latest members to Run. It does not block.
func (r *Servers) SetMembers(ms []swim.Member) {
	select {
	case <-r.changed: // discard an update that Run has not received yet
	default:
	}
	r.changed <- ms
}

// Run updates the server list whenever the members change, until ctx is done. It writes
// to disk, so it must not run on the gossip pool's loop.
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

// update selects the live servers of the agent's cluster from the gossip members. When
// the agent joins a cluster, the cluster's identity is written to disk before any
// request is sent to its servers.
func (r *Servers) update(ms []swim.Member, id string) {
	r.mu.Lock()
	next := r.list
	r.mu.Unlock()
	old, oldWarning := next.OwnCluster, next.ForeignWarning()
	next.Update(ms, r.datacenter, id)
	if !next.OwnCluster.Equal(old) {
		if err := writeClusterFile(r.file, next.OwnCluster); err != nil {
			r.log.Warn("agent: failed to save the cluster identity", "error", err)
		}
	}
	if old.Cluster != 0 && next.OwnCluster.Cluster != old.Cluster {
		r.log.Warn("agent: this agent's cluster is permanently gone; switching to the servers of another cluster",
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
