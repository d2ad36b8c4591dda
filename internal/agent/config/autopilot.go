package config

import (
	"time"

	"praetor/internal/lib/hcl"
	"praetor/internal/state"
)

// Autopilot is the initial autopilot configuration, used until the cluster has stored
// one.
type Autopilot struct {
	Configured         bool // a file has an autopilot block
	CleanupDeadServers bool
	LastContact        time.Duration
	Stabilization      time.Duration
	MaxTrailingLogs    int
	MinQuorum          int
}

func defaultAutopilot() Autopilot {
	d := state.DefaultAutopilot
	return Autopilot{
		CleanupDeadServers: d.CleanupDeadServers, LastContact: d.LastContactThreshold, Stabilization: d.ServerStabilizationTime,
		MaxTrailingLogs: int(d.MaxTrailingLogs), MinQuorum: int(d.MinQuorum),
	}
}

// StateConfig converts a to the type used in the replicated state.
func (a Autopilot) StateConfig() state.AutopilotConfig {
	return state.AutopilotConfig{
		CleanupDeadServers: a.CleanupDeadServers, LastContactThreshold: a.LastContact, ServerStabilizationTime: a.Stabilization,
		MaxTrailingLogs: uint64(a.MaxTrailingLogs), MinQuorum: uint64(a.MinQuorum),
	}
}

// autopilot returns the setting for the autopilot block. Consul accepts any duration at
// startup, so a duration that the cluster would reject causes only a warning.
func (b *builder) autopilot() setting {
	a := &b.Autopilot
	validatedDuration := func(p *time.Duration) setting {
		s := duration(p)
		s.set = func(d *decoder, v *hcl.Value) {
			before := *p
			duration(p).set(d, v)
			if err := a.StateConfig().Validate(); err != nil {
				*p = before
				d.warn(v.Offset, "%v; using %v", err, before)
			}
		}
		return s
	}
	enterprise := unsupported("this is a feature of Consul Enterprise")
	block := object(table{
		"cleanup_dead_servers":      boolean(&a.CleanupDeadServers),
		"last_contact_threshold":    validatedDuration(&a.LastContact),
		"server_stabilization_time": validatedDuration(&a.Stabilization),
		"max_trailing_logs":         number(&a.MaxTrailingLogs, 1, 1<<31-1),
		"min_quorum":                number(&a.MinQuorum, 0, 1<<31-1),

		"redundancy_zone_tag": enterprise, "disable_upgrade_migration": enterprise, "upgrade_version_tag": enterprise,
	})
	read := block.set
	block.set = func(d *decoder, v *hcl.Value) {
		a.Configured = true
		read(d, v)
	}
	return block
}
