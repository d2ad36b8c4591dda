package transport

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"time"

	"praetor/internal/driver/forward"
	"praetor/internal/roster"
	"praetor/internal/state"
	"praetor/internal/wan"
	"praetor/swim"
)

// Datacenters sends a server's requests to other datacenters. A server there answers
// them as it answers a client agent of its own.
type Datacenters struct {
	*sender
	hold    time.Duration // how long a request waits for a server that has a leader
	own     string
	traffic traffic

	directory *wan.Directory // guarded by sender.mu
}

// NewDatacenters returns the datacenters as a server sees them that knows only its
// own. id is the server's.
func NewDatacenters(ctx context.Context, d Dialer, own, id string, hold time.Duration, log *slog.Logger) *Datacenters {
	return &Datacenters{sender: newSender(ctx, d, log), hold: hold, own: own, directory: wan.New(own, id)}
}

// Update takes the servers from the members of the WAN pool; see
// [wan.Directory.Update].
func (d *Datacenters) Update(members []swim.Member, rtt func(member string) time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.directory.Update(members, rtt)
}

// Names returns all known datacenters, the own one first, the others by distance.
func (d *Datacenters) Names() []string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.directory.Names()
}

// Forward returns a handler that forwards users' requests to a datacenter. If none of
// its servers is known, the error is a [wan.NoPathError].
func (d *Datacenters) Forward(datacenter string) (http.Handler, error) {
	if _, err := d.route(datacenter, ""); err != nil {
		return nil, err
	}
	return d.proxy(toDatacenter{d, datacenter}), nil
}

// toDatacenter sends requests to one datacenter.
type toDatacenter struct {
	*Datacenters
	name string
}

// RoundTrip implements http.RoundTripper.
func (t toDatacenter) RoundTrip(req *http.Request) (*http.Response, error) { return t.Do(t.name, req) }

// headerFrom is a header of forwarded requests. It names the datacenter that the
// request comes from.
const headerFrom = "X-Praetor-Datacenter"

// Do makes an HTTP request in another datacenter and returns the answer. Of the URL,
// it uses only the path and the query. A server there answers the paths of the HTTP
// API and those of [Handler].
//
// The request has a time limit, even if its context has no deadline; see [withinOf].
// If no server answers, the error says which were asked. Nothing is sent twice that
// may have changed something.
func (d *Datacenters) Do(datacenter string, req *http.Request) (*http.Response, error) {
	pool, err := d.route(datacenter, req.Header.Get(headerFrom))
	if err != nil {
		return nil, err
	}
	traffic, err := d.traffic.begin(datacenter, waits(req))
	if err != nil {
		return nil, err
	}
	resp, err := d.send(pool, datacenter, req)
	traffic.end(err, req.Context().Err() != nil)
	return resp, err
}

// send forwards a request to the servers of a datacenter.
func (d *Datacenters) send(pool *forward.Pool, datacenter string, req *http.Request) (*http.Response, error) {
	req, err := bufferBody(req)
	if err != nil {
		return nil, err
	}
	req = req.Clone(req.Context())
	req.Header.Set(headerFrom, d.own)
	resp, err := d.forward(req, pool, new(roster.Identity), forward.Options{Hold: d.hold, Timeout: withinOf(req)})
	failed, ok := err.(*forwardError)
	if !ok {
		return resp, err
	}
	if failed.Failure == forward.NoLeader {
		return nil, state.ErrNoLeader
	}
	var tried []string
	for _, a := range failed.tried {
		tried = append(tried, fmt.Sprintf("%v: %v", a.server, dialCause(a.err)))
	}
	if failed.Failure == forward.Unknown && !reads(req) {
		tried = append(tried, "the change may have been made there")
	}
	// Clients recognize this error by its first words.
	return nil, fmt.Errorf("Remote DC has no server currently reachable: datacenter %q, tried %s", datacenter, strings.Join(tried, "; "))
}

// Reach asks one server for something small, to find out whether requests reach it.
func (d *Datacenters) Reach(ctx context.Context, server netip.AddrPort) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, pathProbe, nil)
	if err != nil {
		return err
	}
	resp, err := d.attempt(ctx, req, roster.Identity{}, server, false)
	if err != nil {
		return dialCause(err)
	}
	return resp.Body.Close()
}

func (d *Datacenters) route(datacenter, from string) (*forward.Pool, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.directory.Route(datacenter, from)
}

// dialCause returns why a server was not reached, without its address.
func dialCause(err error) error {
	var op *net.OpError
	if errors.As(err, &op) {
		return op.Err
	}
	return err
}
