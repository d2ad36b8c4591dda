package api

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"strings"

	"praetor/internal/state"
)

// Datacenters is what a server knows about the other datacenters.
type Datacenters interface {
	// Names returns all known datacenters, this one too, the nearest first.
	Names() []string
	// Coordinates returns the network coordinates of all their servers.
	Coordinates() []DatacenterCoordinates
	// Check finds out whether this server reaches the others: those of all
	// datacenters, this one too. It takes some seconds at most.
	Check(ctx context.Context) ([]ServerReach, error)
	// Forward returns a handler that sends requests to a server of another
	// datacenter. The error says that no such server is known.
	Forward(datacenter string) (http.Handler, error)
}

// otherDatacenterError is the error of a handler whose request is for another datacenter. Its
// value is the name of that datacenter.
type otherDatacenterError string

// Error implements error.
func (otherDatacenterError) Error() string { return errNoPath.Error() }

// checkDatacenter returns an elsewhere error if dc names another datacenter. ""
// means this one.
func (a *API) checkDatacenter(dc string) error {
	if dc == "" || strings.EqualFold(dc, a.cfg.Datacenter) {
		return nil
	}
	return otherDatacenterError(dc)
}

// headerDatacenter names the datacenter that has forwarded a request to this one.
const headerDatacenter = "X-Praetor-Datacenter"

func fromOtherDatacenter(r *http.Request) bool { return r.Header.Get(headerDatacenter) != "" }

// forwardable reports whether another datacenter answers the request if ?dc= names it.
func (r *route) forwardable() bool { return r.crossDC || !r.local && !r.global }

// forwardToDatacenter lets another datacenter answer. A client agent does not know the other
// datacenters, so it asks a server of its own. If travel returns an error, nothing
// was answered.
func (a *API) forwardToDatacenter(c *call, datacenter string) error {
	h := a.cfg.Forward
	if a.cfg.Store != nil {
		if a.cfg.Datacenters == nil {
			return errNoPath
		}
		var err error
		if h, err = a.cfg.Datacenters.Forward(datacenter); err != nil {
			return err
		}
		if a.cfg.Access != nil { // only a known state tells whether the token is local
			if err := a.cfg.Store.Barrier(c.r.Context(), state.Stale); err != nil {
				return err
			}
		}
		c.r = a.withoutLocalToken(c.r).Clone(c.r.Context())
		c.r.Header.Del(headerAgent) // that agent has no node there
		if c.r.URL.Path == sessionCreatePath {
			if err := detachOutgoing(c, datacenter); err != nil {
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

// catalogDatacenters answers the names of all datacenters.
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

// operatorWAN checks which servers of all datacenters this one reaches, and how.
func (a *API) operatorWAN(c *call) (any, error) {
	if a.cfg.Datacenters == nil {
		return []ServerReach{}, nil
	}
	return a.cfg.Datacenters.Check(c.r.Context())
}
