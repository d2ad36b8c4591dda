package agent

import (
	"context"
	"time"

	"praetor/internal/lib/slowlock"
	"praetor/internal/state"
)

// initAutopilot stores the autopilot settings from the agent's configuration if this
// server leads a cluster that has none. It returns once the cluster has autopilot
// settings. It uses check-and-set with index 0 so that it cannot overwrite an
// operator's concurrent change.
func (a *serverAgent) initAutopilot(ctx context.Context) {
	initial := a.cfg.Autopilot.AutopilotConfig
	for {
		if stored := a.driver.View().Autopilot; stored.ModifyIndex > 0 {
			if stored.Config != initial {
				a.log.Info("autopilot: the cluster's stored configuration overrides the autopilot block; change it with 'praetor operator autopilot set-config'")
			}
			return
		}
		if a.driver.core.Status().Leading {
			if _, err := a.driver.Write(ctx, state.CASAutopilotCommand(initial, 0)); err != nil {
				a.log.Debug("autopilot: cannot store the initial configuration yet", "error", err)
			}
		}
		if !slowlock.Sleep(ctx, 100*time.Millisecond) {
			return
		}
	}
}
