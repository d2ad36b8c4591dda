package config

import (
	"time"

	"praetor/internal/lib/hcl"
	"praetor/internal/state"
)

// Autopilot is the initial autopilot configuration of a cluster that has none stored.
type Autopilot struct {
	Given           bool // the files have an autopilot block
	Cleanup         bool
	LastContact     time.Duration
	Stabilization   time.Duration
	MaxTrailingLogs int
	MinQuorum       int
}

func defaultAutopilot() Autopilot {
	d := state.DefaultAutopilot
	return Autopilot{
		Cleanup: d.CleanupDeadServers, LastContact: d.LastContactThreshold, Stabilization: d.ServerStabilizationTime,
		MaxTrailingLogs: int(d.MaxTrailingLogs), MinQuorum: int(d.MinQuorum),
	}
}

// Stored returns the configuration in the form of the replicated state.
func (a Autopilot) Stored() state.AutopilotConfig {
	return state.AutopilotConfig{
		CleanupDeadServers: a.Cleanup, LastContactThreshold: a.LastContact, ServerStabilizationTime: a.Stabilization,
		MaxTrailingLogs: uint64(a.MaxTrailingLogs), MinQuorum: uint64(a.MinQuorum),
	}
}

// autopilot reads the autopilot block. Consul starts with any duration, so one that
// the cluster would reject is a warning.
func (c *builder) autopilot() setting {
	a := &c.Autopilot
	validatedDuration := func(p *time.Duration) setting {
		s := duration(p)
		s.set = func(d *decoder, v *hcl.Value) {
			before := *p
			duration(p).set(d, v)
			if err := a.Stored().Validate(); err != nil {
				*p = before
				d.warn(v.Offset, "%v, so %v is used", err, before)
			}
		}
		return s
	}
	enterprise := unsupported("this is a feature of Consul Enterprise")
	block := object(table{
		"cleanup_dead_servers":      boolean(&a.Cleanup),
		"last_contact_threshold":    validatedDuration(&a.LastContact),
		"server_stabilization_time": validatedDuration(&a.Stabilization),
		"max_trailing_logs":         number(&a.MaxTrailingLogs, 1, 1<<31-1),
		"min_quorum":                number(&a.MinQuorum, 0, 1<<31-1),

		"redundancy_zone_tag": enterprise, "disable_upgrade_migration": enterprise, "upgrade_version_tag": enterprise,
	})
	read := block.set
	block.set = func(d *decoder, v *hcl.Value) {
		a.Given = true
		read(d, v)
	}
	return block
}
