package api

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"strings"

	"praetor/internal/header"
	"praetor/internal/state"
	"praetor/internal/wan"
)

// Datacenters gives a server access to the other datacenters.
type Datacenters interface {
	// Names returns all known datacenters, including this one, nearest first.
	Names() []string
	// Coordinates returns the network coordinates of the servers in all datacenters.
	Coordinates() []DatacenterCoordinates
	// Check tests whether this server can reach the other servers in every datacenter,
	// including its own. It returns within a few seconds.
	Check(ctx context.Context) ([]ServerReach, error)
	// Forward returns a handler that forwards requests to a server in another
	// datacenter. It returns an error if no such server is known.
	Forward(datacenter string) (http.Handler, error)
}

// otherDatacenterError is returned by a handler when the request must be forwarded to
// another datacenter. Its value is the datacenter's name.
type otherDatacenterError string

// Error implements error.
func (otherDatacenterError) Error() string { return errNoPathToDatacenter.Error() }

// checkDatacenter returns an otherDatacenterError if dc names another datacenter. An
// empty dc means the local datacenter.
func (a *API) checkDatacenter(dc string) error {
	if dc == "" || strings.EqualFold(dc, a.cfg.Datacenter) {
		return nil
	}
	return otherDatacenterError(dc)
}

func fromOtherDatacenter(r *http.Request) bool { return r.Header.Get(header.FromDatacenter) != "" }

// forwardable reports whether ?dc= forwards the route's requests to another datacenter.
func (r *route) forwardable() bool { return r.crossDC || !r.local && !r.global }

// forwardToDatacenter forwards the request to another datacenter. A client agent does
// not know the other datacenters, so it forwards to a local server. If
// forwardToDatacenter returns an error, no response has been written.
func (a *API) forwardToDatacenter(c *call, datacenter string) error {
	h := a.cfg.Forward
	if a.cfg.Store != nil {
		if a.cfg.Datacenters == nil {
			return errNoPathToDatacenter
		}
		var err error
		if h, err = a.cfg.Datacenters.Forward(datacenter); err != nil {
			if errors.As(err, new(*wan.NoPathError)) {
				c.w.Header().Set(header.NoPath, "true")
			}
			return err
		}
		if a.cfg.Access != nil { // the ACL state is needed to recognize a local token
			if err := a.cfg.Store.Barrier(c.r.Context(), state.Stale); err != nil {
				return err
			}
		}
		c.r = a.withoutLocalToken(c.r).Clone(c.r.Context())
		c.r.Header.Del(header.Agent) // the agent is not a node in the other datacenter
		if c.r.URL.Path == sessionCreatePath {
			if err := makeOutgoingSessionNodeless(c, datacenter); err != nil {
				return err
			}
		}
	}
	if c.bodyBytes != nil {
		c.r = c.r.WithContext(c.r.Context())
		c.r.Body = io.NopCloser(bytes.NewReader(c.bodyBytes))
	}
	c.forward(h)
	return nil
}

// catalogDatacenters returns the names of all datacenters.
func (a *API) catalogDatacenters(c *call) (any, error) {
	if a.cfg.Datacenters == nil {
		return []string{a.cfg.Datacenter}, nil
	}
	if b, ok := a.cfg.Datacenters.(DatacenterBindings); ok {
		if err := b.AwaitNames(c.r.Context()); err != nil {
			return nil, err
		}
	}
	return a.cfg.Datacenters.Names(), nil
}

// operatorWAN reports which servers in each datacenter this server can reach, and by
// which paths.
func (a *API) operatorWAN(c *call) (any, error) {
	if a.cfg.Datacenters == nil {
		return []ServerReach{}, nil
	}
	return a.cfg.Datacenters.Check(c.r.Context())
}
