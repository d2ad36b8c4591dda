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
	// failoverTime is how long all datacenters that a query fails over to may take
	// together. A DNS client gets an answer even then.
	failoverTime = 3500 * time.Millisecond
	// failoverStale is how old the state may be from which another datacenter
	// answers. If its servers have no leader and know nothing newer, the next
	// datacenter is better.
	failoverStale = 10 * time.Second
	// A datacenter that has not answered in its time has only hastyTime for a while,
	// so that its clients soon get their answer from the next one.
	hastyTime  = 400 * time.Millisecond
	hastyAfter = 30 * time.Second
)

// Elsewhere returns how a prepared query reaches other datacenters. nearest has
// their names, nearest first. Each datacenter that is asked has at most half of the
// time that is left.
func (s *Source) Elsewhere(ctx context.Context, nearest []string) catalog.Elsewhere {
	if len(nearest) == 0 {
		return catalog.Elsewhere{}
	}
	end := time.Now().Add(failoverTime)
	if d, ok := ctx.Deadline(); ok && d.Before(end) {
		end = d
	}
	return catalog.Elsewhere{Nearest: nearest, Ask: func(dc string, q *catalog.Query) ([]catalog.Instance, error) {
		patience := time.Until(end) / 2
		failed, ok := s.silent.Load(dc)
		hasty := ok && time.Since(failed.(time.Time)) < hastyAfter
		if hasty {
			patience = min(patience, hastyTime)
		}
		ctx, cancel := context.WithTimeout(ctx, patience)
		defer cancel()
		found, err := s.selected(ctx, dc, &q.Service)
		switch {
		case err == nil:
			s.silent.Delete(dc)
		case !hasty && errors.Is(err, context.DeadlineExceeded):
			s.silent.Store(dc, time.Now())
		}
		return found, err
	}}
}

// selected returns the instances in another datacenter that a query selects.
func (s *Source) selected(ctx context.Context, dc string, q *catalog.ServiceQuery) ([]catalog.Instance, error) {
	maxStale, bounded := state.MaxStale(ctx)
	if !bounded || maxStale > failoverStale {
		maxStale = failoverStale
	}
	var found []api.ServiceEntry
	if err := s.get(ctx, "/v1/health/service/"+q.Service, narrowed(remoteRead(dc, maxStale), q), &found); err != nil {
		return nil, err
	}
	var selected []catalog.Instance
	for _, i := range instances(found) {
		if q.Selects(i) {
			selected = append(selected, i)
		}
	}
	return selected, nil
}

// narrowed adds to v the parameters that leave out, over there, most of what the query
// does not select.
func narrowed(v url.Values, q *catalog.ServiceQuery) url.Values {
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
