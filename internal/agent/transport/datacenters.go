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
	"sync"
	"time"

	"praetor/internal/wan"
	"praetor/swim"
)

// Datacenters sends a server's requests to other datacenters. A server there answers
// them as it answers a client agent of its own.
type Datacenters struct {
	sender
	own     string
	traffic traffic

	mu        sync.Mutex
	directory *wan.Directory
}

// NewDatacenters returns the datacenters as a server sees them that knows only its
// own. id is the server's.
func NewDatacenters(ctx context.Context, d Dialer, own, id string, log *slog.Logger) *Datacenters {
	return &Datacenters{sender: newSender(ctx, d, log), own: own, directory: wan.New(own, id)}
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
	if _, err := d.route(datacenter, wan.Request{}); err != nil {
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
	route, err := d.route(datacenter, wan.Request{From: req.Header.Get(headerFrom), Reads: reads(req), Wait: waitOf(req)})
	if err != nil {
		return nil, err
	}
	traffic, err := d.traffic.begin(datacenter, waits(req))
	if err != nil {
		return nil, err
	}
	resp, err := d.follow(route, datacenter, req)
	traffic.end(err, req.Context().Err() != nil)
	return resp, err
}

// follow asks the servers of a route, until one answers.
func (d *Datacenters) follow(route *wan.Route, datacenter string, req *http.Request) (*http.Response, error) {
	req, err := bufferBody(req)
	if err != nil {
		return nil, err
	}
	req = req.Clone(req.Context())
	req.Header.Set(headerFrom, d.own)
	deadline := time.Now().Add(withinOf(req))
	failed := &unreachableError{datacenter: datacenter}
	for {
		server, patience, ok := route.Next(time.Until(deadline))
		if !ok {
			return nil, failed
		}
		limited, limit := withLimit(req, patience)
		resp, err := limit.begun(d.attempt(limited, 0, server))
		if err == nil || req.Context().Err() != nil || errors.As(err, new(brokenBody)) {
			return resp, err
		}
		reached := !isDialError(err)
		route.Failed(reached)
		d.failed(datacenter, server)
		failed.tried = append(failed.tried, fmt.Sprintf("%v: %v", server, dialCause(err)))
		failed.unsure = reached && !reads(req)
		d.log.Debug("forward: server of another datacenter does not answer", "datacenter", datacenter, "server", server, "error", err)
	}
}

// Reach asks one server for something small, to find out whether requests reach it.
func (d *Datacenters) Reach(ctx context.Context, server netip.AddrPort) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "/v1/status/leader", nil)
	if err != nil {
		return err
	}
	resp, err := d.attempt(req, 0, server)
	if err != nil {
		return dialCause(err)
	}
	return resp.Body.Close()
}

func (d *Datacenters) route(datacenter string, r wan.Request) (*wan.Route, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.directory.Route(datacenter, r)
}

func (d *Datacenters) failed(datacenter string, server netip.AddrPort) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.directory.Failed(datacenter, server)
}

// unreachableError says that no server of a known datacenter has answered.
type unreachableError struct {
	datacenter string
	tried      []string // the address of each server, and what went wrong
	unsure     bool     // the last one may have carried the request out
}

// Error begins with the words by which clients recognize this error.
func (e *unreachableError) Error() string {
	text := fmt.Sprintf("Remote DC has no server currently reachable: datacenter %q, tried %s", e.datacenter, strings.Join(e.tried, "; "))
	if e.unsure {
		text += "; the change may have been made there"
	}
	return text
}

// dialCause returns why a server was not reached, without its address.
func dialCause(err error) error {
	var op *net.OpError
	if errors.As(err, &op) {
		return op.Err
	}
	return err
}
