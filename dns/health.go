package dns

import (
	"cmp"
	"slices"
	"strings"

	"praetor/catalog"
)

// healthyInstances returns the instances that an answer may include. It excludes
// instances with a critical check, instances with a warning if so configured, and
// instances that lack tag if tag is not empty.
func (l *lookup) healthyInstances(all []catalog.Instance, tag string) []*catalog.Instance {
	healthy := make([]*catalog.Instance, 0, len(all))
	for i := range all {
		inst := &all[i]
		if tag != "" && !hasTag(inst, tag) {
			continue
		}
		switch worstStatus(inst) {
		case catalog.Passing:
		case catalog.Warning:
			if l.h.cfg.Instances.OnlyPassing {
				continue
			}
		default:
			continue
		}
		healthy = append(healthy, inst)
	}
	return healthy
}

func hasTag(inst *catalog.Instance, tag string) bool {
	return slices.ContainsFunc(inst.Service.Tags, func(t string) bool { return strings.EqualFold(t, tag) })
}

// worstStatus returns the worst status among an instance's checks. An unknown status
// counts as critical, because omitting a healthy instance is better than sending
// clients to a broken one.
func worstStatus(inst *catalog.Instance) string {
	worst := catalog.Passing
	for _, c := range inst.Checks {
		switch c.Status {
		case catalog.Passing:
		case catalog.Warning:
			worst = catalog.Warning
		default:
			return catalog.Critical
		}
	}
	return worst
}

// srvWeight returns the instance's SRV weight, which depends on its health. An instance
// without weights has weight 1.
func srvWeight(inst *catalog.Instance) uint16 {
	w := cmp.Or(inst.Service.Weights, catalog.Weights{Passing: 1, Warning: 1})
	weight := w.Passing
	if worstStatus(inst) == catalog.Warning {
		weight = w.Warning
	}
	return uint16(min(max(weight, 0), 1<<16-1))
}
