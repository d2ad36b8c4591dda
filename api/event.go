package api

import (
	"cmp"
	"context"
	"encoding/binary"
	"encoding/hex"
	"slices"
	"strconv"
	"strings"

	"praetor/internal/acl"
	"praetor/internal/lib/pattern"
	"praetor/swim"
)

// Events sends and receives an agent's user events.
type Events interface {
	// Fire broadcasts an event to all members and returns it with its ID set.
	Fire(ctx context.Context, e UserEvent) (UserEvent, error)
	// Events returns the most recent events addressed to this agent (at most 256),
	// oldest first. changed is closed when another event arrives.
	Events() (list []UserEvent, changed <-chan struct{})
}

// eventRoutes returns the routes for user events. Every agent serves them locally.
func (a *API) eventRoutes() []route {
	return []route{
		{path: "/v1/event/fire/", audience: anyone, local: true, crossDC: true, missing: noEvent,
			methods: put("node service tag", eventWrite, a.eventFire)},
		{path: "/v1/event/list", audience: users, local: true,
			methods: get("name node service tag", perEventRead, a.eventList)},
	}
}

func (a *API) eventFire(c *call) (any, error) {
	e := UserEvent{
		Name: c.pathArg, Version: 1,
		NodeFilter: c.params.text("node"), ServiceFilter: c.params.text("service"), TagFilter: c.params.text("tag"),
	}
	if err := checkSingleLine("Name", e.Name); err != nil {
		return nil, err
	}
	if e.TagFilter != "" && e.ServiceFilter == "" {
		return nil, Invalidf("Cannot provide tag filter without service filter")
	}
	for _, f := range []struct{ name, value string }{
		{"node", e.NodeFilter}, {"service", e.ServiceFilter}, {"tag", e.TagFilter},
	} {
		if _, err := pattern.Compile(f.value); err != nil {
			return nil, Invalidf("Invalid %s filter: %v", f.name, err)
		}
	}
	payload, err := c.body(swim.MaxEventPayload)
	if err != nil {
		return nil, err
	}
	if len(payload) > 0 {
		e.Payload = payload
	}
	e, err = a.cfg.Agent.Fire(c.r.Context(), e)
	// As in Consul, the response to firing an event has no Lamport time.
	e.LTime = 0
	return e, err
}

// eventList returns the events that this agent has received, oldest first. The index is
// not monotonic: it is a hash of the newest event's ID. A blocking query waits until
// the index changes.
func (a *API) eventList(c *call) (any, error) {
	knownIndex := c.params.number("index")
	list, index, _ := a.matchingEvents(c)
	if knownIndex > 0 && index == knownIndex {
		err := a.await(c, func() (<-chan struct{}, bool) {
			_, index, changed := a.matchingEvents(c)
			return changed, index != knownIndex
		})
		if err = cmp.Or(err, a.checkPermission(c, nil)); err != nil {
			return nil, err
		}
		list, index, _ = a.matchingEvents(c)
	}
	c.w.Header().Set("X-Consul-Index", strconv.FormatUint(index, 10))
	return list, nil
}

// matchingEvents returns the agent's events whose name and filters match the query
// parameters, along with the list's index. changed is closed when another event
// arrives.
func (a *API) matchingEvents(c *call) (list []UserEvent, index uint64, changed <-chan struct{}) {
	all, changed := a.cfg.Agent.Events()
	q := c.params
	all = filterByACL(c, all, func(e UserEvent) bool { return c.caller.May(acl.Event.Read(e.Name)) })
	all = slices.DeleteFunc(all, func(e UserEvent) bool {
		return mismatches(q.text("name"), e.Name) || mismatches(q.text("node"), e.NodeFilter) ||
			mismatches(q.text("service"), e.ServiceFilter) || mismatches(q.text("tag"), e.TagFilter)
	})
	if len(all) == 0 {
		return []UserEvent{}, 1, changed // not 0: a query with ?index=0 would not block
	}
	return all, eventIndex(all[len(all)-1].ID), changed
}

// mismatches reports whether want is set and differs from got.
func mismatches(want, got string) bool { return want != "" && want != got }

// eventIndex computes the index of an event list from the ID of its last event. Consul
// clients use the same formula to wait for the event that follows a known one.
func eventIndex(id string) uint64 {
	b, err := hex.DecodeString(strings.ReplaceAll(id, "-", ""))
	if err != nil || len(b) != 16 {
		return 1
	}
	return max(1, binary.BigEndian.Uint64(b[:8])^binary.BigEndian.Uint64(b[8:]))
}
