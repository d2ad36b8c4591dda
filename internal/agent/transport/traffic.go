package transport

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"praetor/internal/lib/metric"
	"praetor/internal/state"
)

// maxInFlight limits the concurrent requests to one datacenter. If the datacenter is
// unreachable, each request takes a long time to fail. Client agents send these
// requests over the same connections as local requests, so without a limit they could
// crowd out the local ones. Each such connection allows four times this many requests.
// Blocking queries do not count, because they use other connections.
const maxInFlight = 4096

// Traffic holds statistics for the requests to one datacenter since the agent started.
type Traffic struct {
	Datacenter string
	Latency    metric.Distribution // time until the response starts, excluding blocking queries
	Requests   atomic.Uint64
	Errors     atomic.Uint64 // requests that got no response

	inFlight atomic.Int64
}

// traffic holds the statistics for all datacenters.
type traffic struct {
	mu  sync.Mutex
	all map[string]*Traffic // by lower-case name
}

// get returns the statistics for a datacenter, creating them if necessary.
func (t *traffic) get(datacenter string) *Traffic {
	name := strings.ToLower(datacenter)
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.all[name] == nil {
		if t.all == nil {
			t.all = map[string]*Traffic{}
		}
		t.all[name] = &Traffic{Datacenter: name}
	}
	return t.all[name]
}

// trackedRequest is a request in flight.
type trackedRequest struct {
	*Traffic
	start    time.Time
	blocking bool
}

// begin records the start of a request. It returns an error if too many are in flight.
func (t *traffic) begin(datacenter string, blocking bool) (trackedRequest, error) {
	req := trackedRequest{t.get(datacenter), time.Now(), blocking}
	req.Requests.Add(1)
	if !blocking && req.inFlight.Add(1) > maxInFlight {
		req.inFlight.Add(-1)
		req.Errors.Add(1)
		return req, fmt.Errorf("datacenter %q: %w", datacenter, state.ErrBusy)
	}
	return req, nil
}

// end records the outcome of the request. A request that the client canceled does not
// count as an error.
func (r trackedRequest) end(err error, canceled bool) {
	if !r.blocking {
		r.inFlight.Add(-1)
	}
	switch {
	case canceled:
	case err != nil:
		r.Errors.Add(1)
	case !r.blocking:
		r.Latency.AddSince(r.start)
	}
}

// Traffic returns the statistics for all datacenters that requests were sent to, sorted
// by name.
func (d *Datacenters) Traffic() []*Traffic {
	d.traffic.mu.Lock()
	defer d.traffic.mu.Unlock()
	return slices.SortedFunc(maps.Values(d.traffic.all), func(a, b *Traffic) int {
		return strings.Compare(a.Datacenter, b.Datacenter)
	})
}
