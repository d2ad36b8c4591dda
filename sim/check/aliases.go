package check

import (
	"slices"

	"praetor/catalog"
	"praetor/internal/localcatalog"
)

var ruleAlias = NewRule("an alias check mirrors its target", "Consul, alias checks",
	"An alias check has the worst status among the checks of its target and of the node, and is critical if the target does not exist.")

// aliasChecker compares each agent's alias checks with the checks that they mirror.
type aliasChecker struct{ World }

// Sampled verifies all alias checks of an agent.
func (c *aliasChecker) Sampled(a Agent) {
	checks := a.Checks()
	for _, chk := range checks {
		if !isAlias(chk) {
			continue
		}
		target, want := chk.Definition.Probe.Target, catalog.Critical
		isTarget := func(s localcatalog.ServiceState) bool { return s.Service.ID == target }
		if target == "" || slices.ContainsFunc(a.Services(), isTarget) {
			want = catalog.Passing
		}
		for _, other := range checks {
			if !isAlias(other) && affectsInstance(other, target) && want != catalog.Critical &&
				other.Check.Status != catalog.Passing {
				want = other.Check.Status
			}
		}
		if chk.Check.Status != want {
			c.Fail(ruleAlias, hostNames(a.Host()), "%s is an alias of %s and should be %s, but the agent has %s",
				chk.Check.CheckID, target, want, formatList(describeChecks(checks)))
		}
	}
}

func isAlias(chk localcatalog.CheckState) bool {
	return chk.Definition.Probe.Kind == localcatalog.KindAlias
}

// affectsInstance reports whether a check contributes to the health of an instance.
func affectsInstance(chk localcatalog.CheckState, instance string) bool {
	return chk.Check.ServiceID == "" || chk.Check.ServiceID == instance
}

// hasAliasCheck reports whether an alias check contributes to the instance's health. If
// so, the instance may be reported critical even though it is healthy itself.
func (i *Instance) hasAliasCheck() bool {
	a := i.Host.Agent()
	return a != nil && slices.ContainsFunc(a.Checks(), func(chk localcatalog.CheckState) bool {
		return isAlias(chk) && affectsInstance(chk, i.Definition.Spec.ID)
	})
}
