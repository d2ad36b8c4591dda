package check

import (
	"fmt"
	"slices"
	"strings"

	"praetor/catalog"
	"praetor/internal/localcatalog"
)

var (
	ruleRegistered = NewRule("an agent retains its registrations", "praetor, local state",
		"A service or check stays registered with its agent, even across restarts, until it is deregistered explicitly or by its check's policy.")
	ruleStatus = NewRule("check status reflects service health", "praetor, local state",
		"A check's status reflects the actual health of the service within the check's interval or TTL.")
	ruleCatalogMatchesAgent = NewRule("agent and catalog agree", "praetor, anti-entropy",
		"The agent is the source of truth: the catalog's entries for a node converge to those of the node's agent.")
	ruleSyncRetry = NewRule("failed catalog writes are retried", "praetor, anti-entropy",
		"An agent retries a failed write to the catalog.")
	ruleDeregisters = NewRule("an agent never deregisters a registered service", "praetor, anti-entropy",
		"An agent removes a service from the catalog only after the service has been deregistered from the agent.")
)

// serviceChecker compares the services in the agents and in the catalog with the actual
// instances.
type serviceChecker struct {
	World
	calls perAgent[int] // number of calls to the servers
}

// Quiet checks that the leader's catalog matches every running agent, and that each
// agent matches the actual instances on its host. The agent is the source of truth; see
// package localcatalog.
func (c *serviceChecker) Quiet() {
	for _, leader := range runningServers(c) {
		if !leader.Server().Status().Leading {
			continue
		}
		l := leader.Host()
		for _, a := range runningAgents(c) {
			if h := a.Host(); h.Pool() == l.Pool() && h.Group() == l.Group() && !c.Failed() {
				c.checkAgent(a)
				c.checkCatalog(leader, a)
			}
		}
	}
}

// checkAgent checks that an agent has the registered instances of its host, with the
// correct health.
func (c *serviceChecker) checkAgent(a Agent) {
	h, checks, agentServices := a.Host(), a.Checks(), a.Services()
	for _, i := range h.Instances() {
		id := i.Definition.Spec.ID
		found := slices.ContainsFunc(agentServices, func(s localcatalog.ServiceState) bool {
			return s.Service.ID == id
		})
		if found != (i.Registered > 0) {
			c.Fail(ruleRegistered, hostNames(h), "%s should be registered: %v, but the agent has it: %v",
				id, i.Registered > 0, found)
			return
		}
		if chk := i.healthCheck(); chk != nil && found {
			n := slices.IndexFunc(checks, func(s localcatalog.CheckState) bool { return s.Definition.ID == chk.ID })
			if n < 0 || checks[n].Check.Status != i.wantStatus() && !c.Early(ruleStatus, boundStatus(chk)) {
				c.Fail(ruleStatus, hostNames(h), "%s is %s, but the agent has %v",
					id, i.wantStatus(), describeChecks(checks))
				return
			}
		}
	}
}

// checkCatalog compares a node's entries in the leader's catalog with those of its
// agent.
func (c *serviceChecker) checkCatalog(leader, a Agent) {
	h := a.Host()
	got, want := describeCatalog(leader.Server().View().Catalog, h.Name()), describeAgent(a)
	if !slices.Equal(got, want) && !c.Early(ruleCatalogMatchesAgent, BoundCatalog) {
		c.Fail(ruleCatalogMatchesAgent, hostNames(h, leader.Host()), "the agent has %s, but the catalog has %s",
			formatList(want), formatList(got))
	}
	nodes := leader.Server().View().Catalog
	if n, _ := nodes.Node(h.Name(), nil); n != nil && (n.ID != a.Self().ID ||
		n.Address != a.Self().Addr.Addr().String()) && !c.Early(ruleCatalogMatchesAgent, BoundCatalog) {
		c.Fail(ruleCatalogMatchesAgent, hostNames(h, leader.Host()),
			"the agent is %s at %v, but the catalog has %s at %s", a.Self().ID, a.Self().Addr, n.ID, n.Address)
	}
	for _, chk := range a.Checks() {
		if inCatalog := nodes.Check(h.Name(), chk.Check.CheckID); inCatalog != nil &&
			inCatalog.Output != chk.Check.Output && !c.Early(ruleCatalogMatchesAgent, BoundCatalog) {
			c.Fail(ruleCatalogMatchesAgent, hostNames(h, leader.Host()),
				"the output of %s is %q in the agent, but %q in the catalog",
				inCatalog.CheckID, chk.Check.Output, inCatalog.Output)
		}
	}
}

// Reloads is called before an agent reloads configuration files that define the given
// number of services. The returned function checks the outcome.
func (c *serviceChecker) Reloads(a Agent, services int) func() {
	split := func() (fromAPI []string, fromFiles int) {
		for _, s := range a.Services() {
			if s.Source == localcatalog.FromFile {
				fromFiles++
			} else {
				fromAPI = append(fromAPI, s.Service.ID)
			}
		}
		for _, chk := range a.Checks() {
			if chk.Definition.Source == localcatalog.FromAPI {
				fromAPI = append(fromAPI, chk.Definition.ID)
			}
		}
		return fromAPI, fromFiles
	}
	before, _ := split()
	return func() {
		if after, fromFiles := split(); !slices.Equal(before, after) || fromFiles != services {
			c.Fail(ruleRegistered, hostNames(a.Host()),
				"had %v from the API; after reloading %d services it has %v from the API and %d from files",
				before, services, after, fromFiles)
		}
	}
}

// Calls checks a call that an agent makes to the servers. An agent deregisters a
// service from the catalog only if the service is no longer registered locally. A
// health change never causes that, except through deregister_critical_service_after.
// The service may be registered again before the call is sent, in which case another
// call follows.
func (c *serviceChecker) Calls(a Agent, call localcatalog.Call) {
	*c.calls.of(a)++
	d := call.Deregistration
	if call.Kind != localcatalog.Deregister || d.ServiceID == "" {
		return
	}
	for _, i := range a.Host().Instances() {
		if i.Definition.Spec.ID == d.ServiceID && i.Registered > 0 {
			c.Fail(ruleDeregisters, hostNames(a.Host()),
				"deregisters %s, which has been registered since %.6fs and %s since %.6fs",
				d.ServiceID, i.Registered.Seconds(), i.wantStatus(), i.Since.Seconds())
		}
	}
}

// Called checks that an agent promptly retries a failed catalog write, instead of
// waiting a minute or two for the next full sync.
func (c *serviceChecker) Called(a Agent, call localcatalog.Call, err error) {
	h, calls := a.Host(), *c.calls.of(a)
	if call.Kind == localcatalog.Fetch || h.Leaving() {
		return
	}
	if err != nil {
		a.Later(boundRetry, func() {
			if *c.calls.of(a) == calls && !h.Leaving() {
				c.Fail(ruleSyncRetry, hostNames(h), "%s has not called the servers since its write failed %v ago: %v",
					h.Name(), boundRetry, err)
			}
		})
	}
}

// describeCatalog returns sorted descriptions of the services and checks that a node's
// agent has synced to the catalog.
func describeCatalog(nodes *catalog.State, node string) (descs []string) {
	_, services, _ := nodes.NodeServices(node, nil)
	checks, _ := nodes.NodeChecks(node, nil)
	for _, s := range services {
		if s.ID != "consul" {
			descs = append(descs, describeService(s))
		}
	}
	for _, chk := range checks {
		if chk.CheckID != catalog.SerfHealth {
			descs = append(descs, describeCheck(chk))
		}
	}
	slices.Sort(descs)
	return descs
}

// describeAgent returns sorted descriptions of an agent's services and checks.
func describeAgent(a Agent) []string {
	descs := describeChecks(a.Checks())
	for _, s := range a.Services() {
		descs = append(descs, describeService(&s.Service))
	}
	slices.Sort(descs)
	return descs
}

// describeService formats all fields of a service that the agent controls.
func describeService(s *catalog.Service) string {
	text := fmt.Sprintf("service %s (%s, port %d, tags %v", s.ID, s.Service, s.Port, s.Tags)
	if s.Address != "" {
		text += ", at " + s.Address
	}
	if len(s.Meta)+len(s.TaggedAddresses) > 0 || s.Kind != "" || s.EnableTagOverride ||
		s.Weights != (catalog.Weights{Passing: 1, Warning: 1}) {
		text += fmt.Sprintf(", kind %q, %v, %v, weights %v, tag override %v",
			s.Kind, s.Meta, s.TaggedAddresses, s.Weights, s.EnableTagOverride)
	}
	return text + ")"
}

// describeCheck formats all fields of a check that the agent controls, except the
// output, which may be synced late.
func describeCheck(c *catalog.Check) string {
	return fmt.Sprintf("check %s of %q: %s (%s)",
		c.CheckID, c.ServiceID, c.Status, strings.Join([]string{c.Name, c.Type, c.Interval, c.Timeout, c.Notes}, "|"))
}

func describeChecks(cs []localcatalog.CheckState) (descs []string) {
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
