package config

import (
	"time"

	"praetor/internal/lib/hcl"
	"praetor/internal/state"
)

// History configures a server's record of changes to health and to tracked keys.
type History struct {
	Enabled         bool          `key:"enabled"`
	HealthRetention time.Duration `key:"health_retention"`
	KeyRetention    time.Duration `key:"key_retention"`
}

func defaultHistory() History {
	d := state.DefaultHistoryLimits
	return History{Enabled: true, HealthRetention: d.Health.Age, KeyRetention: d.Keys.Age}
}

// Limits converts h to the type used in the replicated state.
func (h History) Limits() state.HistoryLimits {
	l := state.DefaultHistoryLimits
	l.Health.Age, l.Keys.Age = h.HealthRetention, h.KeyRetention
	return l
}

// The range of a retention period.
const (
	minRetention = time.Minute
	maxRetention = 365 * 24 * time.Hour
)

// history returns the setting for the history block.
func (b *builder) history() Setting {
	retention := func(p *time.Duration) Setting {
		s := duration(p)
		s.set = func(d *decoder, v *hcl.Value) {
			if duration(p).set(d, v); *p < minRetention || *p > maxRetention {
				d.fail(v.Offset, "expected a duration between \"1m\" and \"8760h\", found %q", v.Text)
			}
		}
		return s
	}
	return object(table{
		"enabled":          boolean(&b.History.Enabled),
		"health_retention": retention(&b.History.HealthRetention),
		"key_retention":    retention(&b.History.KeyRetention),
	})
}
