package check

import (
	"fmt"
	"slices"
	"strings"

	"praetor/catalog"
	"praetor/internal/local"
)

var (
	ruleRegistered = NewRule("an agent knows what was registered with it", "praetor, local state",
		"What was registered with an agent is there until somebody takes it back or its check asks for that, over restarts of the agent, too.")
	ruleStatus = NewRule("an agent knows how its services are", "praetor, local state",
		"The status of a check follows what is true of the service, within its interval or TTL.")
	ruleCatalogMatchesAgent = NewRule("agent and catalog agree", "praetor, anti-entropy",
		"The agent is the truth and the catalog the copy: what the catalog has of a node becomes what the node's agent has.")
	ruleSyncRetry = NewRule("what is not written yet is written soon", "praetor, anti-entropy",
		"An agent repeats a write to the catalog that failed.")
	ruleDeregisters = NewRule("no agent deregisters a service that is registered with it", "praetor, anti-entropy",
		"An agent takes a service out of the catalog only after it was taken back from the agent.")
)

// services compares what agents and the catalog have of services with what is true.
type services struct {
	World
	calls perAgent[int] // to the servers
}

// Quiet checks that the leader's catalog has of every node whose agent runs just what
// that agent has, and that the agent has what is true ("the agent is the truth and the
// catalog the copy": package local).
func (c *services) Quiet() {
	for _, leader := range servers(c) {
		if !leader.Server().Status().Leading {
			continue
		}
		l := leader.Host()
		for _, a := range agents(c) {
			if h := a.Host(); h.Pool() == l.Pool() && h.Group() == l.Group() && !c.Failed() {
				c.checkAgent(a)
				c.checkCatalog(leader, a)
			}
		}
	}
}

// checkAgent checks that an agent knows the instances on its host that are registered, and
// how they are.
func (c *services) checkAgent(a Agent) {
	h, checks, agentServices := a.Host(), a.Checks(), a.Services()
	for _, i := range h.Instances() {
		id := i.Definition.Spec.ID
		found := slices.ContainsFunc(agentServices, func(s local.ServiceState) bool { return s.Service.ID == id })
		if found != (i.Registered > 0) {
			c.Fail(ruleRegistered, hostNames(h), "%s is registered: %v; but the agent has it: %v", id, i.Registered > 0, found)
			return
		}
		if k := i.check(); k != nil && found {
			n := slices.IndexFunc(checks, func(s local.CheckState) bool { return s.Definition.ID == k.ID })
			if n < 0 || checks[n].Check.Status != i.wantStatus() && !c.Early(ruleStatus, boundStatus(k)) {
				c.Fail(ruleStatus, hostNames(h), "%s is %s, but the agent has %v", id, i.wantStatus(), describeChecks(checks))
				return
			}
		}
	}
}

// checkCatalog compares what the catalog of the leader has of a node with what its agent has.
func (c *services) checkCatalog(leader, a Agent) {
	h := a.Host()
	got, want := describeCatalog(leader.Server().View().Catalog, h.Name()), describeAgent(a)
	if !slices.Equal(got, want) && !c.Early(ruleCatalogMatchesAgent, BoundCatalog) {
		c.Fail(ruleCatalogMatchesAgent, hostNames(h, leader.Host()), "the agent has %s, the catalog %s", formatList(want), formatList(got))
	}
	nodes := leader.Server().View().Catalog
	if n, _ := nodes.Node(h.Name(), nil); n != nil && (n.ID != a.Self().ID || n.Address != a.Self().Addr.Addr().String()) && !c.Early(ruleCatalogMatchesAgent, BoundCatalog) {
		c.Fail(ruleCatalogMatchesAgent, hostNames(h, leader.Host()), "the agent is %s at %v, the catalog has %s at %s", a.Self().ID, a.Self().Addr, n.ID, n.Address)
	}
	for _, k := range a.Checks() {
		if inCatalog := nodes.Check(h.Name(), k.Check.CheckID); inCatalog != nil && inCatalog.Output != k.Check.Output && !c.Early(ruleCatalogMatchesAgent, BoundCatalog) {
			c.Fail(ruleCatalogMatchesAgent, hostNames(h, leader.Host()), "the output of %s is %q, and in the catalog %q", inCatalog.CheckID, k.Check.Output, inCatalog.Output)
		}
	}
}

// Reloads is told that an agent is about to read files with so many services. The
// function that it returns judges the outcome.
func (c *services) Reloads(a Agent, services int) func() {
	split := func() (fromAPI []string, fromFiles int) {
		for _, s := range a.Services() {
			if s.Source == local.FromFile {
				fromFiles++
			} else {
				fromAPI = append(fromAPI, s.Service.ID)
			}
		}
		for _, k := range a.Checks() {
			if k.Definition.Source == local.FromAPI {
				fromAPI = append(fromAPI, k.Definition.ID)
			}
		}
		return fromAPI, fromFiles
	}
	before, _ := split()
	return func() {
		if after, fromFiles := split(); !slices.Equal(before, after) || fromFiles != services {
			c.Fail(ruleRegistered, hostNames(a.Host()), "it had %v from the API; after a reload of %d services it has %v, and %d from files", before, services, after, fromFiles)
		}
	}
}

// Calls judges that an agent calls the servers. It takes a service out of the catalog
// only if it is not registered with it any more; a change of health never does that, but
// for a check that says so (deregister_critical_service_after). The call may leave later,
// when the service is there again: then another one follows.
func (c *services) Calls(a Agent, call local.Call) {
	*c.calls.of(a)++
	d := call.Deregistration
	if call.Kind != local.Deregister || d.ServiceID == "" {
		return
	}
	for _, i := range a.Host().Instances() {
		if i.Definition.Spec.ID == d.ServiceID && i.Registered > 0 {
			c.Fail(ruleDeregisters, hostNames(a.Host()),
				"it takes %s out, which is registered since %.6fs and %s since %.6fs", d.ServiceID, i.Registered.Seconds(), i.wantStatus(), i.Since.Seconds())
		}
	}
}

// Called judges what an agent makes of the end of a call: a write to the catalog that
// failed is tried again soon. That the agent finds out in a minute or two what the catalog lacks is no reason
// to wait for it.
func (c *services) Called(a Agent, call local.Call, err error) {
	h, calls := a.Host(), *c.calls.of(a)
	if call.Kind == local.Fetch || h.Leaving() {
		return
	}
	if err != nil {
		a.Later(boundRetry, func() {
			if *c.calls.of(a) == calls && !h.Leaving() {
				c.Fail(ruleSyncRetry, hostNames(h), "%s has not called the servers again since a write of it failed %v ago: %v", h.Name(), boundRetry, err)
			}
		})
	}
}

// describeCatalog describes the services and checks that a node's agent has put into a
// catalog, sorted.
func describeCatalog(nodes *catalog.State, node string) (descs []string) {
	_, services, _ := nodes.NodeServices(node, nil)
	checks, _ := nodes.NodeChecks(node, nil)
	for _, s := range services {
		if s.ID != "consul" {
			descs = append(descs, describeService(s))
		}
	}
	for _, k := range checks {
		if k.CheckID != catalog.SerfHealth {
			descs = append(descs, describeCheck(k))
		}
	}
	slices.Sort(descs)
	return descs
}

// describeAgent describes the services and checks of an agent, sorted.
func describeAgent(a Agent) []string {
	descs := describeChecks(a.Checks())
	for _, s := range a.Services() {
		descs = append(descs, describeService(&s.Service))
	}
	slices.Sort(descs)
	return descs
}

// describeService describes all that an agent decides of a service.
func describeService(s *catalog.Service) string {
	text := fmt.Sprintf("service %s (%s, port %d, tags %v", s.ID, s.Service, s.Port, s.Tags)
	if s.Address != "" {
		text += ", at " + s.Address
	}
	if len(s.Meta)+len(s.TaggedAddresses) > 0 || s.Kind != "" || s.EnableTagOverride || s.Weights != (catalog.Weights{Passing: 1, Warning: 1}) {
		text += fmt.Sprintf(", kind %q, %v, %v, weights %v, tag override %v", s.Kind, s.Meta, s.TaggedAddresses, s.Weights, s.EnableTagOverride)
	}
	return text + ")"
}

// describeCheck describes all that an agent decides of a check, but for its output, which may
// come late.
func describeCheck(c *catalog.Check) string {
	return fmt.Sprintf("check %s of %q: %s (%s)", c.CheckID, c.ServiceID, c.Status, strings.Join([]string{c.Name, c.Type, c.Interval, c.Timeout, c.Notes}, "|"))
}

func describeChecks(cs []local.CheckState) (descs []string) {
	for _, c := range cs {
		descs = append(descs, describeCheck(&c.Check))
	}
	return descs
}

func formatList(items []string) string {
	if len(items) == 0 {
		return "nothing"
	}
	return strings.Join(items, "; ")
}
