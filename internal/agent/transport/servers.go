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

	"praetor/internal/agenttags"
	"praetor/internal/datadir"
	"praetor/internal/iopolicy/forward"
	"praetor/internal/localcatalog"
	"praetor/internal/serverlist"
	"praetor/internal/state"
	"praetor/swim"
	"praetor/swim/coordinate"
)

// Cluster is the interface through which the agent keeps its own node, services and
// checks in the catalog. A server uses its local state. A client sends the requests to a
// server.
type Cluster interface {
	// Await waits until a server is known or ctx is done.
	Await(ctx context.Context)
	// Write appends a command to the replicated log.
	Write(ctx context.Context, cmd []byte) (state.Result, error)
	// NodeEntries returns a node's entries in the catalog. The result is never stale.
	NodeEntries(ctx context.Context, node string) (localcatalog.View, error)
	// UpdateCoordinate reports the network coordinate of a node. The report may be
	// lost.
	UpdateCoordinate(ctx context.Context, node string, coord coordinate.Coordinate) error
}

var _ Cluster = (*Servers)(nil)

// Errors returned by a client agent that has no usable server.
var (
	errNoServers        = errors.New("No known Consul servers: this agent has not discovered any server through gossip; start it with -join=ADDRESS, or run 'praetor join ADDRESS'")
	errClusterNotFormed = fmt.Errorf("%w: the known servers have not formed a cluster yet; see their logs for what they are waiting for",
		state.ErrNoLeader)
)

// Servers is a client agent's view of the cluster. It sends requests to one server, and
// fails over to the next.
type Servers struct {
	*sender
	datacenter string
	leaderWait time.Duration // how long a request waits for a server that has a leader

	data    *datadir.Dir       // stores the cluster identity
	changed chan []swim.Member // the latest members, until Run receives them

	// OnUpdate, if set before Run, is called with each new list before requests use it.
	OnUpdate func(members []swim.Member, old, next *serverlist.List)

	sent, failed atomic.Uint64             // request counters
	lostAt       atomic.Pointer[time.Time] // see LostAt

	// Guarded by sender.mu.
	list  serverlist.List
	pool  forward.Pool
	known chan struct{} // closed when the first server is known
}

// NewServers returns a Servers that does not know any servers yet.
func NewServers(ctx context.Context, d Dialer, datacenter string, leaderWait time.Duration, log *slog.Logger) *Servers {
	return &Servers{
		sender:     newSender(ctx, d, log),
		datacenter: datacenter,
		leaderWait: leaderWait,
		changed:    make(chan []swim.Member, 1),
		known:      make(chan struct{}),
	}
}

// Await implements services.Servers.
func (s *Servers) Await(ctx context.Context) {
	select {
	case <-s.known:
	case <-ctx.Done():
	}
}

// Servers returns the live servers, and the cluster that they must belong to.
func (s *Servers) Servers() (identity agenttags.Identity, addrs []netip.AddrPort) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.list.OwnCluster.Identity, s.list.Addrs()
}

// Refusal returns why the agent uses none of the live servers, or "".
func (s *Servers) Refusal() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if strangers := s.list.Strangers(); strangers.Awaited != nil {
		return strangers.Warning
	}
	return ""
}

// LostAt returns the time since which gossip has shown no live server, or the zero time
// if it shows one.
func (s *Servers) LostAt() time.Time {
	if t := s.lostAt.Load(); t != nil {
		return *t
	}
	return time.Time{}
}

// RoundTrip implements http.RoundTripper. It sends the request to a server, and to
// others if that is necessary and safe.
func (s *Servers) RoundTrip(req *http.Request) (resp *http.Response, err error) {
	s.sent.Add(1)
	if req, err = bufferBody(req); err != nil {
		return nil, err
	}
	defer func() {
		// A caller that hangs up says nothing about the servers, but an expired deadline does.
		if err != nil && req.Context().Err() != context.Canceled && !errors.As(err, new(bodyReadError)) {
			s.failed.Add(1)
		}
	}()
	s.mu.Lock()
	list := s.list
	s.mu.Unlock()
	// If only strangers are alive, try each server once: it may have returned or caught up.
	onlyStrangers := list.Strangers().Awaited != nil
	redial := !onlyStrangers && (len(list.Servers()) > 0 || list.ClusterForming())
	resp, err = s.forward(req, &s.pool, &s.list.OwnCluster.Identity,
		forward.Options{LeaderWait: s.leaderWait, Redial: redial})
	fwdErr, ok := err.(*forwardError)
	switch {
	case !ok, fwdErr.Failure == forward.Unknown && isRead(req):
		return resp, err
	case fwdErr.Failure == forward.Unknown:
		return nil, fmt.Errorf("%w; the write may or may not take effect", err)
	case fwdErr.Failure == forward.NoLeader:
		return nil, state.ErrNoLeader
	case onlyStrangers:
		return nil, fmt.Errorf("No known Consul servers: %s", list.Strangers().Warning)
	case list.ClusterForming():
		return nil, errClusterNotFormed
	case len(fwdErr.tried) == 0:
		return nil, errNoServers
	}
	return nil, fmt.Errorf("%w: no server can be reached: %w", state.ErrNoLeader, err)
}

// Proxy returns a handler that forwards user requests to a server and streams the
// responses back.
func (s *Servers) Proxy() http.Handler { return proxy(s) }

// Requests returns the number of requests sent to servers, and how many of them got no
// response.
func (s *Servers) Requests() (sent, failed uint64) { return s.sent.Load(), s.failed.Load() }

// SetMembers passes the latest members to Run. It does not block.
func (s *Servers) SetMembers(members []swim.Member) {
	select {
	case <-s.changed: // discard an update that Run has not received yet
	default:
	}
	s.changed <- members
}

// Run updates the server list whenever the members change, until ctx is done. selfID is
// this agent's node ID. Run writes to disk, so it must not run on the event loop that
// handles gossip.
func (s *Servers) Run(ctx context.Context, selfID string) {
	for {
		select {
		case ms := <-s.changed:
			s.update(ms, selfID)
		case <-ctx.Done():
			return
		}
	}
}

// update selects the live servers of the agent's cluster from the gossip members. When
// the agent joins a cluster, the cluster's identity is written to disk before any
// request is sent to its servers.
func (s *Servers) update(members []swim.Member, selfID string) {
	s.mu.Lock()
	prev := s.list
	s.mu.Unlock()
	next, old := prev, prev.OwnCluster
	next.Update(members, s.datacenter, selfID)
	if !next.OwnCluster.Equal(old) {
		if err := writeClusterFile(s.data, next.OwnCluster); err != nil {
			s.log.Warn("agent: failed to save the cluster identity", "error", err)
		}
	}
	if old.Cluster != 0 && next.OwnCluster.Cluster != old.Cluster {
		s.log.Warn("agent: this agent's cluster is permanently gone; switching to the servers of another cluster",
			"old_cluster", fmt.Sprintf("%x", uint64(old.Cluster)), "new_cluster", fmt.Sprintf("%x",
				uint64(next.OwnCluster.Cluster)))
	}
	if old.Cluster == next.OwnCluster.Cluster && old.Epoch < next.OwnCluster.Epoch {
		s.log.Warn("agent: the cluster was recovered; servers that missed the recovery are no longer used",
			"epoch", next.OwnCluster.Epoch.String())
	}
	if s.OnUpdate != nil {
		s.OnUpdate(members, &prev, &next)
	}
	if warning := next.Strangers().Warning; warning != "" && warning != prev.Strangers().Warning {
		s.log.Warn("agent: " + warning)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.list = next
	s.pool.Update(next.Servers())
	if len(s.list.Addrs()) == 0 {
		now := time.Now()
		s.lostAt.CompareAndSwap(nil, &now)
		return
	}
	s.lostAt.Store(nil)
	select {
	case <-s.known:
	default:
		close(s.known)
	}
}
