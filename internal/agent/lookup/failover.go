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
	// failoverTimeout is the total time allowed for all the datacenters that a query
	// fails over to. It is short enough that a DNS client still gets a response.
	failoverTimeout = 3500 * time.Millisecond
	// failoverMaxStale is the maximum staleness accepted from another datacenter. If
	// its servers have no leader and only older state, the next datacenter is a better
	// choice.
	failoverMaxStale = 10 * time.Second
	// After a datacenter times out, queries to it use the shorter penaltyTimeout for
	// the duration of penaltyPeriod, so that clients quickly get a result from the next
	// datacenter.
	penaltyTimeout = 400 * time.Millisecond
	penaltyPeriod  = 30 * time.Second
)

// Elsewhere returns the failover targets for a prepared query, along with a function
// that queries them. nearest lists the other datacenters, nearest first. Each
// datacenter gets at most half of the remaining time.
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
		failedAt, ok := s.lastTimeout.Load(dc)
		// A penalized timeout is not recorded below, so the penalty expires and a later
		// query gets the full timeout.
		penalized := ok && time.Since(failedAt.(time.Time)) < penaltyPeriod
		if penalized {
			timeout = min(timeout, penaltyTimeout)
		}
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		found, err := s.selectRemote(ctx, dc, &q.Service)
		switch {
		case err == nil:
			s.lastTimeout.Delete(dc)
		case !penalized && errors.Is(err, context.DeadlineExceeded):
			s.lastTimeout.Store(dc, time.Now())
		}
		return found, err
	}}
}

// selectRemote returns the instances in another datacenter that match a query.
func (s *Source) selectRemote(ctx context.Context, dc string, q *catalog.ServiceQuery) ([]catalog.Instance, error) {
	maxStale, hasLimit := state.MaxStale(ctx)
	if !hasLimit || maxStale > failoverMaxStale {
		maxStale = failoverMaxStale
	}
	var found []api.ServiceEntry
	if _, err := s.get(ctx, "/v1/health/service/"+q.Service, addQueryFilters(remoteReadParams(dc, maxStale), q), &found); err != nil {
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

// addQueryFilters adds parameters to v that let the remote datacenter filter out most
// of the instances that do not match the query.
func addQueryFilters(v url.Values, q *catalog.ServiceQuery) url.Values {
	if q.OnlyPassing && len(q.IgnoreCheckIDs) == 0 {
		v.Set("passing", "")
	}
	for _, tag := range q.Tags {
		// The API cannot express a negated tag.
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
