package check

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"praetor/catalog"
	"praetor/dns"
	"praetor/internal/localcatalog"
	"praetor/internal/state"
)

var (
	// RuleDNSCatalog is also checked by the engine, which sees whether the catalog could be read.
	RuleDNSCatalog = NewRule("DNS responses match the catalog", "praetor, DNS",
		"A DNS response contains exactly the instances in the server's catalog that have no critical service check or node check.")
	ruleDNSAvailable = NewRule("DNS stays available", "praetor, DNS",
		"Every DNS query gets a response as long as some server is reachable.")
	ruleDNSCritical = NewRule("DNS stops returning critical instances", "praetor, DNS",
		"An instance that is critical, deregistered or on a dead host appears in no response once its check or gossip has had time to detect that.")
	ruleDNSHealthy = NewRule("DNS returns every healthy instance", "praetor, DNS",
		"An instance that is registered and not critical appears in every response once its check has had time to detect that.")

	ruleQueryCatalog = NewRule("prepared query results match the catalog", "Consul, prepared queries",
		"A prepared query returns exactly the instances of its service that have no critical check.")
	ruleQueryCritical = NewRule("prepared queries stop returning critical instances", "Consul, prepared queries",
		"A prepared query does not return a critical, deregistered or dead instance once its agent or gossip has had time to detect that.")
	ruleQuerySession = NewRule("a prepared query is deleted with its session", "Consul, prepared queries, session",
		"A prepared query that is bound to a session is deleted by the log entry that invalidates the session.")
)

// discoveryChecker checks the results of DNS lookups and prepared queries in two ways. It
// always compares a result with the responding server's catalog. Once the cluster has
// been healthy long enough to converge, it also compares the result with the actual
// state of the instances.
type discoveryChecker struct{ World }

// Answer is the result of a service lookup.
type Answer struct {
	Places []dns.Place // sorted
	Err    error
}

// String lists the instances in the result as node:port.
func (a Answer) String() string {
	switch {
	case a.Err != nil:
		return a.Err.Error()
	case len(a.Places) == 0:
		return "no instances"
	}
	var addrs []string
	for _, p := range a.Places {
		addrs = append(addrs, fmt.Sprintf("%s:%d", p.Node, p.Port))
	}
	return strings.Join(addrs, " ")
}

// ComparePlaces defines the sort order of Answer.Places.
func ComparePlaces(a, b dns.Place) int {
	return cmp.Or(strings.Compare(a.Node, b.Node), cmp.Compare(a.Port, b.Port))
}

// LookedUp checks the result of a DNS query that was sent to host h at time start. The
// host's agent must be running.
func (c *discoveryChecker) LookedUp(h Host, service string, start time.Duration, got Answer) {
	if a := h.Agent(); a.Server() != nil && got.Err == nil {
		if want := Usable(a.Server().View().Catalog, service); !slices.Equal(want, got.Places) {
			c.Fail(RuleDNSCatalog, hostNames(h), "%s: got %v, but the catalog has %v",
				service, got, Answer{Places: want})
			return
		}
	}
	if !c.Calm() {
		return
	}
	if got.Err != nil {
		c.Fail(ruleDNSAvailable, hostNames(h), "%s: no response since %.6fs, although the cluster is healthy",
			service, start.Seconds())
	}
	for _, i := range c.instances(h, service) {
		c.checkInstance(h, i, start, got)
	}
}

// instances returns the instances of a service in h's gossip pool.
func (c *discoveryChecker) instances(h Host, service string) (list []Instance) {
	for _, other := range c.Hosts() {
		if other.Pool() != h.Pool() {
			continue
		}
		for _, i := range other.Instances() {
			if i.Definition.Spec.Service == service {
				list = append(list, i)
			}
		}
	}
	return list
}

// checkInstance compares a lookup result with the actual state of one instance.
func (c *discoveryChecker) checkInstance(h Host, i Instance, start time.Duration, got Answer) {
	since, usable, detectWithin := c.availability(i)
	if slices.Contains(got.Places, i.endpoint()) == usable ||
		start <= since+detectWithin+boundPropagation || usable && i.hasAliasCheck() {
		return
	}
	hosts, id, node := hostNames(h, i.Host), i.Definition.Spec.ID, i.Host.Name()
	if usable {
		c.Fail(ruleDNSHealthy, hosts, "%s on %s has been healthy since %.6fs, which should be visible within %v; got %v",
			id, node, since.Seconds(), detectWithin+boundPropagation, got)
		return
	}
	c.Fail(ruleDNSCritical, hosts, "%s on %s has been unusable since %.6fs, which should be visible within %v; got %v",
		id, node, since.Seconds(), detectWithin+boundPropagation, got)
}

// Executed checks the result of a prepared query that was executed on v.
func (c *discoveryChecker) Executed(h Host, v *state.View, q *catalog.Query, start time.Duration, got Answer) {
	if q.Template.Type != "" {
		return // created by the randomized workload and checked against package model
	}
	service := q.Service.Service
	if want := Usable(v.Catalog, service); !slices.Equal(want, slices.Compact(slices.Clone(got.Places))) {
		c.Fail(ruleQueryCatalog, hostNames(h), "%s: got %v, but the catalog has %v", q.Name, got, Answer{Places: want})
		return
	}
	if !c.Calm() {
		return
	}
	for _, i := range c.instances(h, service) {
		if !slices.Contains(got.Places, i.endpoint()) {
			continue
		}
		if since, usable, detectWithin := c.availability(i); !usable && start > since+detectWithin+boundPropagation {
			c.Fail(ruleQueryCritical, hostNames(h, i.Host),
				"%s: %s on %s has been unusable since %.6fs, which should be visible within %v; got %v",
				q.Name, i.Definition.Spec.ID, i.Host.Name(), since.Seconds(), detectWithin+boundPropagation, got)
		}
	}
}

// Bound checks the prepared queries in v that are bound to a session. Each such session
// must exist, because a single log entry deletes both the session and its queries.
func (c *discoveryChecker) Bound(h Host, v *state.View) {
	queries, _ := v.Catalog.Queries(nil)
	for _, q := range queries {
		if sess, _ := v.KV.Session(q.Session, nil); q.Session != "" && sess == nil {
			c.Fail(ruleQuerySession, hostNames(h), "%s at index %d has query %s, but not its session %s",
				h.Name(), v.Index, q.Name, q.Session)
		}
	}
}

// Quiet checks the prepared queries on every server.
func (c *discoveryChecker) Quiet() {
	for _, a := range runningServers(c) {
		c.Bound(a.Host(), a.Server().View())
	}
}

// Usable returns the instances of a service that have no critical service check or node
// check. It is a naive reference implementation of a DNS lookup.
func Usable(c *catalog.State, service string) []dns.Place {
	var places []dns.Place
	nodes, _ := c.Nodes(nil)
	for _, n := range nodes {
		_, services, _ := c.NodeServices(n.Node, nil)
		checks, _ := c.NodeChecks(n.Node, nil)
		for _, s := range services {
			critical := slices.ContainsFunc(checks, func(chk *catalog.Check) bool {
				return chk.Status == catalog.Critical && (chk.ServiceID == "" || chk.ServiceID == s.ID)
			})
			if s.Service == service && !critical {
				places = append(places, dns.Place{Node: n.Node, Port: uint16(s.Port)})
			}
		}
	}
	slices.SortFunc(places, ComparePlaces)
	return slices.Compact(places)
}

func (i *Instance) endpoint() dns.Place {
	return dns.Place{Node: i.Host.Name(), Port: uint16(i.Definition.Spec.Port)}
}

// FirstRun is the maximum delay before a check first runs.
const FirstRun = time.Second

// availability reports whether lookups may return an instance. It also returns when
// that last changed, and how long the instance's agent or gossip may take to detect the
// change.
func (c *discoveryChecker) availability(i Instance) (since time.Duration, usable bool, detectWithin time.Duration) {
	h := i.Host
	since = max(i.Since, i.Registered, h.Changed())
	switch chk := i.healthCheck(); {
	case h.Agent() == nil:
		return h.Changed(), false, boundDetectCrash(len(c.Hosts()))
	case i.Registered == 0:
		return i.Since, false, 0
	case i.Maintained:
		return max(i.Since, h.Changed()), false, 0
	case chk == nil:
		return since, true, 0
	case chk.Probe.Kind == localcatalog.KindTTL && i.Silent:
		return since, false, chk.Probe.TTL
	case chk.Probe.Kind == localcatalog.KindTTL:
		return since, i.Status != catalog.Critical, chk.Probe.TTL / 2
	case i.Status != catalog.Critical:
		return since, true, FirstRun + time.Duration(max(1, chk.Policy.SuccessBeforePassing))*chk.Probe.Interval
	default:
		return since, false, FirstRun + time.Duration(max(1, chk.Policy.FailuresBeforeCritical))*chk.Probe.Interval
	}
}
