package check

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"praetor/catalog"
	"praetor/dns"
	"praetor/internal/local"
	"praetor/internal/state"
)

var (
	// RuleDNSCatalog is also checked by the engine, which sees whether the catalog could be read.
	RuleDNSCatalog = NewRule("DNS answers what the catalog says", "praetor, DNS",
		"An answer holds just those instances without a critical check, their own or their node's, that the server's catalog has.")
	ruleDNSAvailable = NewRule("DNS answers", "praetor, DNS",
		"As long as some server can be reached, each question has an answer.")
	ruleDNSCritical = NewRule("DNS never answers a critical instance for long", "praetor, DNS",
		"An instance that is critical, was taken back or is on a dead host is in no answer once its check or gossip must have found out.")
	ruleDNSHealthy = NewRule("DNS answers every healthy instance", "praetor, DNS",
		"An instance that is registered and not critical is in every answer once its check must have found out.")

	ruleQueryCatalog = NewRule("a query answers what the catalog says", "Consul, prepared queries",
		"A prepared query gives the instances of its service of which no check is critical, and no others.")
	ruleQueryCritical = NewRule("a query never gives a critical instance for long", "Consul, prepared queries",
		"What is known to be critical, gone or dead is no answer to a prepared query once its agent, or gossip, must have noticed.")
	ruleQuerySession = NewRule("a query ends with its session", "Consul, prepared queries, session",
		"A prepared query that is bound to a session is removed by the entry of the log that ends the session.")
)

// discovery judges answers about where a service is, of DNS and of prepared queries. It
// does so twice: it compares each with what the server that gave it knows, at any time;
// and with what is true, once nothing has gone wrong for so long that everybody must know.
type discovery struct{ World }

// Answer is where a client was told that a service is.
type Answer struct {
	Places []dns.Place // sorted
	Err    error
}

// String lists where the answer sends the client.
func (a Answer) String() string {
	switch {
	case a.Err != nil:
		return a.Err.Error()
	case len(a.Places) == 0:
		return "nowhere"
	}
	var addrs []string
	for _, p := range a.Places {
		addrs = append(addrs, fmt.Sprintf("%s:%d", p.Node, p.Port))
	}
	return strings.Join(addrs, " ")
}

// ComparePlaces is the order of the places in an Answer.
func ComparePlaces(a, b dns.Place) int {
	return cmp.Or(strings.Compare(a.Node, b.Node), cmp.Compare(a.Port, b.Port))
}

// LookedUp judges what DNS on a host answered to a question that began some time ago.
// The agent may have ended meanwhile.
func (c *discovery) LookedUp(h Host, service string, start time.Duration, got Answer) {
	if a := h.Agent(); a.Server() != nil && got.Err == nil {
		if want := Usable(a.Server().View().Catalog, service); !slices.Equal(want, got.Places) {
			c.Fail(RuleDNSCatalog, hostNames(h), "%s: answered %v, but the catalog has %v", service, got, Answer{Places: want})
			return
		}
	}
	if !c.Calm() {
		return
	}
	if got.Err != nil {
		c.Fail(ruleDNSAvailable, hostNames(h), "%s: no answer since %.6fs, though nothing fails", service, start.Seconds())
	}
	for _, i := range c.instances(h, service) {
		c.checkInstance(h, i, start, got)
	}
}

// instances returns the instances of a service in the pool of a host.
func (c *discovery) instances(h Host, service string) (list []Instance) {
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

// checkInstance compares an answer with the truth about one instance.
func (c *discovery) checkInstance(h Host, i Instance, start time.Duration, got Answer) {
	since, usable, detectWithin := c.usable(i)
	if slices.Contains(got.Places, i.place()) == usable || start <= since+detectWithin+boundCall || usable && i.hasAliasCheck() {
		return
	}
	hosts, id, node := hostNames(h, i.Host), i.Definition.Spec.ID, i.Host.Name()
	if usable {
		c.Fail(ruleDNSHealthy, hosts, "%s of %s is healthy since %.6fs, which was to be known %v later; answered was %v",
			id, node, since.Seconds(), detectWithin+boundCall, got)
		return
	}
	c.Fail(ruleDNSCritical, hosts, "%s of %s is not to be used since %.6fs, which was to be known %v later; answered was %v",
		id, node, since.Seconds(), detectWithin+boundCall, got)
}

// Executed judges what a prepared query, executed on a View, came to.
func (c *discovery) Executed(h Host, v *state.View, q *catalog.Query, start time.Duration, got Answer) {
	if q.Template.Type != "" {
		return // it is a random user's, which the model judges
	}
	service := q.Service.Service
	if want := Usable(v.Catalog, service); !slices.Equal(want, slices.Compact(slices.Clone(got.Places))) {
		c.Fail(ruleQueryCatalog, hostNames(h), "%s: answered %v, but the catalog has %v", q.Name, got, Answer{Places: want})
		return
	}
	if !c.Calm() {
		return
	}
	for _, i := range c.instances(h, service) {
		if !slices.Contains(got.Places, i.place()) {
			continue
		}
		if since, usable, detectWithin := c.usable(i); !usable && start > since+detectWithin+boundCall {
			c.Fail(ruleQueryCritical, hostNames(h, i.Host), "%s: %s of %s is not to be used since %.6fs, which was to be known %v later; answered was %v",
				q.Name, i.Definition.Spec.ID, i.Host.Name(), since.Seconds(), detectWithin+boundCall, got)
		}
	}
}

// Bound checks that a View that has a query that is bound to a session has the session,
// too: one entry of the log ends both.
func (c *discovery) Bound(h Host, v *state.View) {
	queries, _ := v.Catalog.Queries(nil)
	for _, q := range queries {
		if sess, _ := v.KV.Session(q.Session, nil); q.Session != "" && sess == nil {
			c.Fail(ruleQuerySession, hostNames(h), "%s, at index %d, has the query %s of the session %s, which it has not", h.Name(), v.Index, q.Name, q.Session)
		}
	}
}

// Quiet looks at the prepared queries of every server.
func (c *discovery) Quiet() {
	for _, a := range servers(c) {
		c.Bound(a.Host(), a.Server().View())
	}
}

// Usable is the slow way to find the instances that may be answered with: no check of
// theirs, nor of their node, is critical.
func Usable(c *catalog.State, service string) []dns.Place {
	var places []dns.Place
	nodes, _ := c.Nodes(nil)
	for _, n := range nodes {
		_, services, _ := c.NodeServices(n.Node, nil)
		checks, _ := c.NodeChecks(n.Node, nil)
		for _, s := range services {
			critical := slices.ContainsFunc(checks, func(k *catalog.Check) bool {
				return k.Status == catalog.Critical && (k.ServiceID == "" || k.ServiceID == s.ID)
			})
			if s.Service == service && !critical {
				places = append(places, dns.Place{Node: n.Node, Port: uint16(s.Port)})
			}
		}
	}
	slices.SortFunc(places, ComparePlaces)
	return slices.Compact(places)
}

func (i *Instance) place() dns.Place {
	return dns.Place{Node: i.Host.Name(), Port: uint16(i.Definition.Spec.Port)}
}

// FirstRun is within which time a check runs for the first time.
const FirstRun = time.Second

// usable says whether an instance may be answered with, since when, and how long it
// takes its agent, or gossip, to find out.
func (c *discovery) usable(i Instance) (since time.Duration, usable bool, detectWithin time.Duration) {
	h := i.Host
	since = max(i.Since, i.Registered, h.Changed())
	switch k := i.check(); {
	case h.Agent() == nil:
		return h.Changed(), false, boundDead(len(c.Hosts()))
	case i.Registered == 0:
		return i.Since, false, 0
	case i.Maintained:
		return max(i.Since, h.Changed()), false, 0
	case k == nil:
		return since, true, 0
	case k.Probe.Kind == local.KindTTL && i.Silent:
		return since, false, k.Probe.TTL
	case k.Probe.Kind == local.KindTTL:
		return since, i.Status != catalog.Critical, k.Probe.TTL / 2
	case i.Status != catalog.Critical:
		return since, true, FirstRun + time.Duration(max(1, k.Policy.SuccessBeforePassing))*k.Probe.Interval
	default:
		return since, false, FirstRun + time.Duration(max(1, k.Policy.FailuresBeforeCritical))*k.Probe.Interval
	}
}
