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

// maxInFlight limits the requests to one datacenter that are under way. If the
// datacenter is dark, each of them takes a while to fail. Client agents send them over
// the connections that local requests use as well, and these have room for four times
// as many. Blocking queries do not count: they use other connections.
const maxInFlight = 4096

// Traffic has the figures of the requests to one datacenter since the agent started.
type Traffic struct {
	Datacenter string
	Latency    metric.Distribution // how long each took until its answer began, without blocking queries
	Requests   atomic.Uint64
	Errors     atomic.Uint64 // requests that were not answered

	inFlight atomic.Int64
}

// traffic has the figures of all datacenters.
type traffic struct {
	mu  sync.Mutex
	all map[string]*Traffic // by name in lower case
}

// get returns the figures of a datacenter.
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

// trackedRequest is a request under way.
type trackedRequest struct {
	*Traffic
	start    time.Time
	blocking bool
}

// begin counts a request. It returns an error if too many are under way.
func (t *traffic) begin(datacenter string, blocking bool) (trackedRequest, error) {
	p := trackedRequest{t.get(datacenter), time.Now(), blocking}
	p.Requests.Add(1)
	if !blocking && p.inFlight.Add(1) > maxInFlight {
		p.inFlight.Add(-1)
		p.Errors.Add(1)
		return p, fmt.Errorf("datacenter %q: %w", datacenter, state.ErrBusy)
	}
	return p, nil
}

// end counts the outcome. That a client did not wait for the answer is no error.
func (p trackedRequest) end(err error, canceled bool) {
	if !p.blocking {
		p.inFlight.Add(-1)
	}
	switch {
	case canceled:
	case err != nil:
		p.Errors.Add(1)
	case !p.blocking:
		p.Latency.Since(p.start)
	}
}

// Traffic returns the figures of all datacenters that requests were sent to, by name.
func (d *Datacenters) Traffic() []*Traffic {
	d.traffic.mu.Lock()
	defer d.traffic.mu.Unlock()
	return slices.SortedFunc(maps.Values(d.traffic.all), func(a, b *Traffic) int { return strings.Compare(a.Datacenter, b.Datacenter) })
}
