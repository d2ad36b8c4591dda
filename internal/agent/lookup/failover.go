package lookup

import (
	"context"
	"errors"
	"net/url"
	"slices"
	"strings"
	"time"

	"praetor/catalog"
	"praetor/internal/access"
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

// FailoverTargets returns the datacenters that a prepared query with that token can fail
// over to, along with a function that queries them.
func (s *Store) FailoverTargets(ctx context.Context, token access.Credential) catalog.RemoteDatacenters {
	return s.failoverTargets(ctx, Request{Subject: Subject{Token: token}, MaxStale: anyAge}, new(time.Duration))
}

// failoverTargets is like FailoverTargets for the lookup r. Each datacenter gets at most
// half of the remaining time. *oldest is raised to the age of each response.
func (s *Store) failoverTargets(ctx context.Context, r Request, oldest *time.Duration) catalog.RemoteDatacenters {
	nearest, incomplete := s.Others.OthersByDistance()
	if len(nearest) == 0 {
		return catalog.RemoteDatacenters{Incomplete: incomplete}
	}
	deadline := time.Now().Add(failoverTimeout)
	if d, ok := ctx.Deadline(); ok && d.Before(deadline) {
		deadline = d
	}
	return catalog.RemoteDatacenters{Nearest: nearest, Incomplete: incomplete,
		Ask: func(dc string, q *catalog.Query) ([]catalog.Instance, error) {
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
			service := Subject{Kind: Service, Datacenter: dc, Name: q.Service.Service, Token: r.Token}
			a, err := s.lookupRemote(ctx, Request{Subject: service, MaxStale: min(r.MaxStale, failoverMaxStale)},
				queryFilters(&q.Service))
			*oldest = max(*oldest, a.Age)
			switch {
			case err == nil:
				s.lastTimeout.Delete(dc)
			case !penalized && errors.Is(err, context.DeadlineExceeded):
				s.lastTimeout.Store(dc, time.Now())
			}
			return slices.DeleteFunc(a.Instances, func(i catalog.Instance) bool { return !q.Service.Selects(i) }), err
		}}
}

// queryFilters returns parameters that let the remote datacenter filter out most of the
// instances that do not match the query.
func queryFilters(q *catalog.ServiceQuery) url.Values {
	v := url.Values{}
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
