package check

import (
	"slices"

	"praetor/catalog"
	"praetor/internal/local"
)

var ruleAlias = NewRule("an alias follows its service", "Consul, alias checks",
	"An alias check has the worst status among the checks of its target and of the node, and is critical without the target.")

// aliases compares the alias checks of agents with the checks that they follow.
type aliases struct{ World }

// Sampled looks at all aliases of an agent.
func (c *aliases) Sampled(a Agent) {
	checks := a.Checks()
	for _, chk := range checks {
		if !isAlias(chk) {
			continue
		}
		target, want := chk.Definition.Probe.Target, catalog.Critical
		if target == "" || slices.ContainsFunc(a.Services(), func(s local.ServiceState) bool { return s.Service.ID == target }) {
			want = catalog.Passing
		}
		for _, other := range checks {
			if !isAlias(other) && affectsInstance(other, target) && want != catalog.Critical && other.Check.Status != catalog.Passing {
				want = other.Check.Status
			}
		}
		if chk.Check.Status != want {
			c.Fail(ruleAlias, hostNames(a.Host()), "%s follows %s and must be %s, but the agent has %s", chk.Check.CheckID, target, want, formatList(describeChecks(checks)))
		}
	}
}

func isAlias(k local.CheckState) bool { return k.Definition.Probe.Kind == local.KindAlias }

// affectsInstance reports whether a check counts for the health of an instance.
func affectsInstance(k local.CheckState, instance string) bool {
	return k.Check.ServiceID == "" || k.Check.ServiceID == instance
}

// hasAliasCheck reports whether an alias counts for the health of the instance. It may then be
// critical although the instance itself is well.
func (i *Instance) hasAliasCheck() bool {
	a := i.Host.Agent()
	return a != nil && slices.ContainsFunc(a.Checks(), func(k local.CheckState) bool { return isAlias(k) && affectsInstance(k, i.Definition.Spec.ID) })
}
