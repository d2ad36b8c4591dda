package lookup

import (
	"context"
	"errors"
	"net/url"
	"strings"
	"time"

	"praetor/api"
	"praetor/catalog"
	"praetor/internal/state"
)

const (
	// failoverTimeout is how long all datacenters that a query fails over to may take
	// together. A DNS client gets an answer even then.
	failoverTimeout = 3500 * time.Millisecond
	// failoverMaxStale is how old the state may be from which another datacenter
	// answers. If its servers have no leader and know nothing newer, the next
	// datacenter is better.
	failoverMaxStale = 10 * time.Second
	// A datacenter that has not answered in its time has only penaltyTimeout for a while,
	// so that its clients soon get their answer from the next one.
	penaltyTimeout = 400 * time.Millisecond
	penaltyPeriod  = 30 * time.Second
)

// Elsewhere returns how a prepared query reaches other datacenters. nearest has
// their names, nearest first. Each datacenter that is asked has at most half of the
// time that is left.
func (s *Source) Elsewhere(ctx context.Context, nearest []string) catalog.Elsewhere {
	if len(nearest) == 0 {
		return catalog.Elsewhere{}
	}
	deadline := time.Now().Add(failoverTimeout)
	if d, ok := ctx.Deadline(); ok && d.Before(deadline) {
		deadline = d
	}
	return catalog.Elsewhere{Nearest: nearest, Ask: func(dc string, q *catalog.Query) ([]catalog.Instance, error) {
		timeout := time.Until(deadline) / 2
		failedAt, ok := s.timedOut.Load(dc)
		penalized := ok && time.Since(failedAt.(time.Time)) < penaltyPeriod
		if penalized {
			timeout = min(timeout, penaltyTimeout)
		}
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		found, err := s.selectRemote(ctx, dc, &q.Service)
		switch {
		case err == nil:
			s.timedOut.Delete(dc)
		case !penalized && errors.Is(err, context.DeadlineExceeded):
			s.timedOut.Store(dc, time.Now())
		}
		return found, err
	}}
}

// selectRemote returns the instances in another datacenter that a query selects.
func (s *Source) selectRemote(ctx context.Context, dc string, q *catalog.ServiceQuery) ([]catalog.Instance, error) {
	maxStale, hasLimit := state.MaxStale(ctx)
	if !hasLimit || maxStale > failoverMaxStale {
		maxStale = failoverMaxStale
	}
	var found []api.ServiceEntry
	if err := s.get(ctx, "/v1/health/service/"+q.Service, addQueryFilters(remoteReadParams(dc, maxStale), q), &found); err != nil {
		return nil, err
	}
	var selected []catalog.Instance
	for _, i := range toInstances(found) {
		if q.Selects(i) {
			selected = append(selected, i)
		}
	}
	return selected, nil
}

// addQueryFilters adds to v the parameters that leave out, over there, most of what the query
// does not select.
func addQueryFilters(v url.Values, q *catalog.ServiceQuery) url.Values {
	if q.OnlyPassing && len(q.IgnoreCheckIDs) == 0 {
		v.Set("passing", "")
	}
	for _, tag := range q.Tags {
		if tag != "" && !strings.HasPrefix(tag, "!") {
			v.Add("tag", tag)
		}
	}
	for key, value := range q.NodeMeta {
		if !strings.Contains(key, ":") {
			v.Add("node-meta", key+":"+value)
		}
	}
	return v
}
