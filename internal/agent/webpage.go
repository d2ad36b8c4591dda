package agent

import (
	"context"

	"praetor/api"
	"praetor/swim"
	"praetor/ui"
)

// uiConfig returns the configuration of the web UI.
func (a *Agent) uiConfig() ui.Config {
	uiCfg := a.cfg.HTTP.UI
	return ui.Config{
		On: uiCfg.Enabled, Path: uiCfg.Path, Dir: uiCfg.Dir, Headers: a.cfg.HTTP.Headers, Local: a.cfg.Storage.InMemory,
	}
}

// gossipMembers returns the LAN members for the web UI, including whether each is
// suspected. It returns nil while the agent is stopping.
func (a *Agent) gossipMembers(ctx context.Context) (list []api.GossipMember) {
	members, _ := a.lan.LatestMembers(ctx)
	for _, m := range members {
		if m.State != swim.Pruned {
			list = append(list, api.GossipMember{
				Name: m.Name, State: m.State.String(), Incarnation: uint64(m.Incarnation),
				Server: m.Tags["role"] == "consul",
			})
		}
	}
	return list
}
