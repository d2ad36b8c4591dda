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

// catalogNode returns the catalog entry that this node should have.
func (a *Agent) catalogNode() catalog.Node {
	return catalog.Node{
		ID: a.nodeID, Node: a.cfg.Node.Name, Address: a.cfg.Addresses.Advertise.String(),
		Datacenter:      a.cfg.Node.Datacenter,
		TaggedAddresses: a.cfg.Addresses.Tagged(),
		Meta:            a.nodeMeta(),
	}
}

// nodeMeta returns the node's metadata plus the keys that every Consul agent adds.
// Those keys are omitted if the total would exceed catalog.MaxMeta.
func (a *Agent) nodeMeta() map[string]string {
	meta := map[string]string{"consul-network-segment": "", "consul-version": a.opts.Version}
	configured := a.currentConfig().Node.Meta
	if len(configured)+len(meta) > catalog.MaxMeta {
		return configured
	}
	maps.Copy(meta, configured)
	return meta
}

// currentConfig returns the configuration in effect. Read reloadable settings from it,
// because a.cfg never changes after startup.
func (a *Agent) currentConfig() *config.Config { return cmp.Or(a.reloadedCfg.Load(), a.cfg) }

func (a *Agent) connsPerClient() int { return a.currentConfig().Limits.HTTPConns }

// Reload rereads the configuration and applies the reloadable settings. It logs any
// errors, and any changes that require a restart.
func (a *Agent) Reload(ctx context.Context) error {
	_, err := a.reload(ctx, false)
	return err
}

// AutoReload is like Reload, but for file changes that no operator has confirmed. As in
// Consul, it does not change the TLS trust settings.
func (a *Agent) AutoReload(ctx context.Context) error {
	_, err := a.reload(ctx, true)
	return err
}

// reload implements Reload and AutoReload. It returns warnings for the operator who
// requested the reload.
func (a *Agent) reload(ctx context.Context, automatic bool) (report []string, err error) {
	if a.opts.Reload == nil {
		return nil, errors.New("this agent was started without configuration files, so there is nothing to reload")
	}
	a.reloadMu.Lock()
	defer a.reloadMu.Unlock()
	next, warnings, err := a.opts.Reload()
	if err == nil {
		err = a.checkDNS(next.DNS)
	}
	if err == nil {
		if running := a.currentConfig().TLS; automatic && !running.SameTrust(next.TLS) {
			next.TLS = running
			warnings = append(warnings,
				"TLS settings were not reloaded: auto_reload_config does not change verify_*, ca_file, ca_path or auto_encrypt; run 'praetor reload'")
		}
		err = a.trust.Reload(next.TLS)
	}
	if err != nil {
		a.log.Error("agent: reload failed; keeping the previous configuration", "error", err)
		return nil, err
	}
	merged, mergeWarnings := config.Reload(a.currentConfig(), next)
	for _, w := range append(warnings, mergeWarnings...) {
		a.log.Warn("agent: " + w)
	}
	a.reloadedCfg.Store(merged)
	definitionErrs, err := a.applyConfig(ctx, merged)
	if err != nil {
		a.log.Error("agent: reload was only partially applied", "error", err)
		return nil, err
	}
	a.log.Info("agent: configuration reloaded",
		"services", len(next.Definitions.Services), "checks", len(next.Definitions.Checks))
	if keys := config.KeysRequiringRestart(merged, next); len(keys) > 0 {
		report = append(report, "these changed keys need a restart: "+strings.Join(keys, ", "))
	}
	if next.Autopilot != merged.Autopilot {
		report = append(report, "the autopilot block sets only the initial configuration; to change it, use 'praetor operator autopilot set-config'")
	}
	for _, err := range definitionErrs {
		report = append(report, "a definition cannot be used: "+redact.Text(err.Error()))
	}
	return report, nil
}

// applyConfig passes the reloadable settings to the components that hold a copy of
// them. An error in one component does not prevent the others from being updated.
// definitionErrs has one error for each service or check definition that cannot be
// used.
func (a *Agent) applyConfig(ctx context.Context, next *config.Config) (definitionErrs []error, err error) {
	errs := []error{a.tokens.Configure(next.ACL.Tokens)}
	if a.server != nil {
		a.server.federation.Announce(ctx)
		errs = append(errs, a.server.driver.Call(ctx, func(time.Duration) {
			if err := a.server.driver.core.Tune(reloadableConfig(next.Raft)); err != nil {
				a.log.Error("agent: cannot apply the new Raft settings; keeping the previous ones", "error", err)
			}
		}))
	}
	a.routes.SetRates(rateLimits(next.Limits.Rate))
	a.lookups.Configure(a.lookupConfig())
	for _, s := range a.dns {
		errs = append(errs, s.Configure(a.dnsConfig(next.DNS)))
	}
	errs = append(errs, a.services.SetDiscardOutput(ctx, next.Checks.DiscardOutput))
	definitionErrs, err = a.services.ReloadDefinitions(ctx, a.catalogNode(),
		next.Definitions.Services, next.Definitions.Checks)
	if a.opts.OnReload != nil {
		a.opts.OnReload(a, next)
	}
	return definitionErrs, errors.Join(append(errs, err)...)
}
