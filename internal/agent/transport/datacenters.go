package transport

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"praetor/internal/agenttags"
	"praetor/internal/header"
	"praetor/internal/iopolicy/forward"
	"praetor/internal/state"
	"praetor/internal/wan"
	"praetor/raft"
	"praetor/swim"
)

// Datacenters forwards a server's requests to other datacenters. The remote server
// handles them like requests from one of its own client agents.
type Datacenters struct {
	*sender
	leaderWait time.Duration // how long a request waits for a server that has a leader
	localDC    string
	traffic    traffic

	// Self returns the identity of this server's cluster. Set it before first use.
	Self func() agenttags.Identity

	// Guarded by sender.mu.
	directory *wan.Directory
	changed   chan struct{} // closed and replaced by Change
}

// NewDatacenters returns a Datacenters that initially knows only localDC. serverID is
// this server's ID.
func NewDatacenters(
	ctx context.Context, d Dialer, localDC, serverID string, leaderWait time.Duration, log *slog.Logger,
) *Datacenters {
	return &Datacenters{
		sender: newSender(ctx, d, log), leaderWait: leaderWait, localDC: localDC, Self: func() agenttags.Identity {
			return agenttags.Identity{}
		},
		directory: wan.New(localDC, serverID), changed: make(chan struct{}),
	}
}

// View calls f with the directory, which f must not retain. It returns a channel that
// is closed by the next Change.
func (d *Datacenters) View(f func(*wan.Directory)) (changed <-chan struct{}) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.directory.Self = d.Self()
	f(d.directory)
	return d.changed
}

// Change is like View, but also wakes the requests that are waiting for the directory
// to change.
func (d *Datacenters) Change(f func(*wan.Directory)) {
	d.View(func(dir *wan.Directory) {
		f(dir)
		close(d.changed)
		d.changed = make(chan struct{})
	})
}

// Await waits until ready returns true, ctx is done or the timeout expires. It reports
// whether ready returned true.
func (d *Datacenters) Await(ctx context.Context, timeout time.Duration, ready func(*wan.Directory) bool) (ok bool) {
	for deadline := time.Now().Add(timeout); ; {
		changed := d.View(func(dir *wan.Directory) { ok = ready(dir) })
		if ok {
			return true
		}
		select {
		case <-changed:
		case <-time.After(time.Until(deadline)):
			return false
		case <-ctx.Done():
			return false
		}
	}
}

// Update refreshes the servers from the members of the WAN pool; see
// [wan.Directory.Update].
func (d *Datacenters) Update(members []swim.Member, rtt func(member string) time.Duration) {
	d.Change(func(dir *wan.Directory) { dir.Update(members, rtt) })
}

// Names returns all known datacenters: the local one first, then the others by
// distance.
func (d *Datacenters) Names() (names []string) {
	d.View(func(dir *wan.Directory) { names = dir.Names() })
	return names
}

// Forward returns a handler that forwards user requests to a datacenter. If none of its
// servers is known, the error is a [wan.NoPathError].
func (d *Datacenters) Forward(datacenter string) (_ http.Handler, err error) {
	d.View(func(dir *wan.Directory) { _, err = dir.Route(datacenter, "") })
	if err != nil && !errors.Is(err, wan.ErrOwnerUnknown) {
		return nil, err
	}
	return proxy(datacenterTransport{d, datacenter}), nil
}

// datacenterTransport sends requests to one datacenter.
type datacenterTransport struct {
	*Datacenters
	name string
}

// RoundTrip implements http.RoundTripper.
func (t datacenterTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	return t.Do(t.name, req)
}

// Do sends an HTTP request to another datacenter and returns the response. Only the
// path and query of the URL are used. The remote server serves the paths of the HTTP
// API and of [Handler].
//
// The request has a timeout even if its context has no deadline; see [requestTimeout].
// If no server responds, the error lists the servers that were tried. A request that
// may have changed state is never sent twice.
func (d *Datacenters) Do(datacenter string, req *http.Request) (*http.Response, error) {
	pool, id, err := d.route(req.Context(), datacenter, req.Header.Get(header.FromDatacenter))
	if err != nil {
		return nil, err
	}
	tracked, err := d.traffic.begin(datacenter, isBlockingQuery(req))
	if err != nil {
		return nil, err
	}
	resp, err := d.send(pool, id, datacenter, req)
	tracked.end(err, req.Context().Err() != nil)
	return resp, err
}

// send forwards a request to the servers of a datacenter.
func (d *Datacenters) send(
	pool *forward.Pool, id *agenttags.Identity, datacenter string, req *http.Request,
) (*http.Response, error) {
	req, err := bufferBody(req)
	if err != nil {
		return nil, err
	}
	req = req.Clone(req.Context())
	req.Header.Set(header.FromDatacenter, d.localDC)
	req.Header.Set(header.FromCluster, strconv.FormatUint(uint64(d.Self().Cluster), 16))
	resp, err := d.forward(req, pool, id, forward.Options{LeaderWait: d.leaderWait, Timeout: requestTimeout(req)})
	fwdErr, ok := err.(*forwardError)
	if !ok {
		return resp, err
	}
	if fwdErr.Failure == forward.NoLeader {
		return nil, state.ErrNoLeader
	}
	var tried []string
	for _, a := range fwdErr.tried {
		tried = append(tried, fmt.Sprintf("%v: %v", a.server, dialCause(a.err)))
	}
	if fwdErr.Failure == forward.Unknown && !isRead(req) {
		tried = append(tried, "the write may have been applied there")
	}
	d.View(func(dir *wan.Directory) {
		if errors.Is(fwdErr, errOtherCluster) || dir.HasUnacceptedClaim(datacenter) {
			tried = append(tried, dir.UnacceptedReason(datacenter).Error())
		}
	})
	// Clients recognize this error by its prefix.
	return nil, fmt.Errorf("Remote DC has no server currently reachable: datacenter %q, tried %s",
		datacenter, strings.Join(tried, "; "))
}

// Ping sends a small request to one server to test whether it is reachable. If id is
// nonzero, Ping also fails if the server has a different identity.
func (d *Datacenters) Ping(ctx context.Context, server netip.AddrPort, id agenttags.Identity) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, pathProbe, nil)
	if err != nil {
		return err
	}
	var out outgoing
	d.prepare(ctx, &out, req, id, server)
	resp, err := d.transport.RoundTrip(&out.Request)
	if err == nil {
		err = checkAccepted(&out.Request, resp, false)
	}
	if err != nil {
		return dialCause(err)
	}
	return resp.Body.Close()
}

// Identify discovers the identity of a server that runs an older release. Such a server
// reveals its identity when it rejects a request meant for another cluster. Identify
// returns zero on failure.
func (d *Datacenters) Identify(ctx context.Context, server netip.AddrPort) agenttags.Identity {
	// the URL is valid
	req, _ := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+server.String()+pathProbe, nil)
	setCluster(req.Header, agenttags.Identity{Cluster: wan.UnknownCluster})
	resp, err := d.transport.RoundTrip(req)
	if err != nil {
		return agenttags.Identity{}
	}
	defer resp.Body.Close()
	id, _ := clusterOf(resp.Header) // a malformed header gives zero
	return id
}

// bindingWait is how long a request waits for this server to learn which cluster owns a
// datacenter name.
const bindingWait = 4 * time.Second

// route returns the servers of a datacenter and the identity that they must have.
func (d *Datacenters) route(
	ctx context.Context, datacenter, from string,
) (pool *forward.Pool, id *agenttags.Identity, err error) {
	d.Await(ctx, bindingWait, func(dir *wan.Directory) bool {
		if pool, err = dir.Route(datacenter, from); err == nil {
			id = dir.Identity(datacenter)
		}
		return !errors.Is(err, wan.ErrOwnerUnknown)
	})
	return pool, id, err
}

// RequireAcceptedCluster wraps h to reject requests from a cluster whose datacenter
// name is bound to a different cluster.
func (d *Datacenters) RequireAcceptedCluster(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var err error
		if cluster, _ := strconv.ParseUint(r.Header.Get(header.FromCluster), 16, 64); cluster != 0 {
			d.View(func(dir *wan.Directory) {
				err = dir.CheckCaller(r.Header.Get(header.FromDatacenter), raft.ClusterID(cluster))
			})
		}
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		h.ServeHTTP(w, r)
	})
}

// dialCause returns the cause of a dial error, without the server's address.
func dialCause(err error) error {
	var op *net.OpError
	if errors.As(err, &op) {
		return op.Err
	}
	return err
}
