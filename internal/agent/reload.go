package agent

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"strings"
	"time"

	"praetor/catalog"
	"praetor/internal/agent/config"
	"praetor/internal/lib/redact"
)

// catalogNode returns this node in the form that the catalog must hold.
func (a *Agent) catalogNode() catalog.Node {
	return catalog.Node{
		ID: a.id, Node: a.cfg.Node.Name, Address: a.cfg.Addresses.Advertise.String(), Datacenter: a.cfg.Node.Datacenter,
		TaggedAddresses: a.cfg.Addresses.Tagged(),
		Meta:            a.nodeMeta(),
	}
}

// nodeMeta returns the node's metadata with what every agent of Consul adds to
// it. If there is no room for that, it is left out.
func (a *Agent) nodeMeta() map[string]string {
	meta := map[string]string{"consul-network-segment": "", "consul-version": a.opts.Version}
	configured := a.currentConfig().Node.Meta
	if len(configured)+len(meta) > catalog.MaxMeta {
		return configured
	}
	maps.Copy(meta, configured)
	return meta
}

// currentConfig returns the configuration in force. Read reloadable settings from it;
// a.cfg stays as it was at the start.
func (a *Agent) currentConfig() *config.Config { return cmp.Or(a.reloaded.Load(), a.cfg) }

func (a *Agent) connsPerClient() int { return a.currentConfig().Limits.HTTPConns }

// Reload reads the configuration again and applies the reloadable settings. It logs
// its errors, and the changes that need a restart.
func (a *Agent) Reload(ctx context.Context) error {
	_, err := a.reload(ctx, false)
	return err
}

// AutoReload is Reload for a change of files that no operator has confirmed. As in
// Consul, it does not change whom the agent trusts.
func (a *Agent) AutoReload(ctx context.Context) error {
	_, err := a.reload(ctx, true)
	return err
}

// reload returns warnings for the operator who asked for it.
func (a *Agent) reload(ctx context.Context, automatic bool) (report []string, err error) {
	if a.opts.Reload == nil {
		return nil, errors.New("this agent was started without configuration files, so there is nothing to reload")
	}
	a.reloading.Lock()
	defer a.reloading.Unlock()
	next, warnings, err := a.opts.Reload()
	if err == nil {
		err = a.checkDNS(next.DNS)
	}
	if err == nil {
		if running := a.currentConfig().TLS; automatic && !running.SameTrust(next.TLS) {
			next.TLS = running
			warnings = append(warnings, "the TLS settings stay as they were: auto_reload_config does not change verify_*, ca_file, ca_path or auto_encrypt; run 'praetor reload'")
		}
		err = a.trust.Reload(next.TLS)
	}
	if err != nil {
		a.log.Error("agent: reload failed, all stays as it was", "error", err)
		return nil, err
	}
	merged, mergeWarnings := config.Reload(a.currentConfig(), next)
	for _, w := range append(warnings, mergeWarnings...) {
		a.log.Warn("agent: " + w)
	}
	a.reloaded.Store(merged)
	unusable, err := a.applyConfig(ctx, merged)
	if err != nil {
		a.log.Error("agent: reload was applied only in part", "error", err)
		return nil, err
	}
	a.log.Info("agent: configuration reloaded", "services", len(next.Definitions.Services), "checks", len(next.Definitions.Checks))
	if keys := config.NeedRestart(merged, next); len(keys) > 0 {
		report = append(report, "these changed keys need a restart: "+strings.Join(keys, ", "))
	}
	if next.Autopilot != merged.Autopilot {
		report = append(report, "autopilot is only the initial configuration: use 'praetor operator autopilot set-config'")
	}
	for _, err := range unusable {
		report = append(report, "a definition cannot be used: "+redact.Text(err.Error()))
	}
	return report, nil
}

// applyConfig passes the reloadable settings to the parts that keep a copy of them. One
// part's error does not keep the others from getting theirs.
func (a *Agent) applyConfig(ctx context.Context, next *config.Config) (unusable []error, err error) {
	errs := []error{a.tokens.Configure(next.ACL.Tokens)}
	if a.server != nil {
		a.server.refreshTags(ctx)
		errs = append(errs, a.server.driver.Call(ctx, func(time.Duration) {
			if err := a.server.driver.core.Tune(reloadableConfig(next.Raft)); err != nil {
				a.log.Error("agent: the Raft settings stay as they were", "error", err)
			}
		}))
	}
	a.routes.SetRates(rateLimits(next.Limits.Rate))
	a.lookups.Configure(a.lookupConfig())
	for _, s := range a.dns {
		errs = append(errs, s.Configure(a.dnsConfig(next.DNS)))
	}
	errs = append(errs, a.services.SetDiscardOutput(ctx, next.Checks.DiscardOutput))
	unusable, err = a.services.Redefine(ctx, a.catalogNode(), next.Definitions.Services, next.Definitions.Checks)
	if a.opts.Reloaded != nil {
		a.opts.Reloaded(next)
	}
	return unusable, errors.Join(append(errs, err)...)
}
