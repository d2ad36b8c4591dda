package config

import (
	"time"

	"praetor/internal/lib/hcl"
	"praetor/internal/state"
)

// Autopilot is the initial autopilot configuration, used until the cluster has stored
// one.
type Autopilot struct {
	Configured bool // a file has an autopilot block
	state.AutopilotConfig
}

// autopilot returns the setting for the autopilot block. Consul accepts any duration at
// startup, so a duration that the cluster would reject causes only a warning.
func (b *builder) autopilot() Setting {
	a := &b.Autopilot
	validatedDuration := func(p *time.Duration) Setting {
		s := duration(p)
		s.set = func(d *decoder, v *hcl.Value) {
			before := *p
			duration(p).set(d, v)
			if err := a.Validate(); err != nil {
				*p = before
				d.warn(v.Offset, "%v; using %v", err, before)
			}
		}
		return s
	}
	enterprise := unsupported("this is a feature of Consul Enterprise")
	block := object(table{
		"cleanup_dead_servers":      boolean(&a.CleanupDeadServers),
		"last_contact_threshold":    validatedDuration(&a.LastContactThreshold),
		"server_stabilization_time": validatedDuration(&a.ServerStabilizationTime),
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
