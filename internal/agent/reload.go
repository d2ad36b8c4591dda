package agent

import (
	"context"
	"errors"
	"maps"

	"praetor/catalog"
	"praetor/internal/agent/config"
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
	if len(a.cfg.Node.Meta)+len(meta) > catalog.MaxMeta {
		return a.cfg.Node.Meta
	}
	maps.Copy(meta, a.cfg.Node.Meta)
	return meta
}

// Reload reads the configuration again. TLS, definitions and the node's metadata
// take effect at once. So does the log level, which the creator of the log
// sets. Reload logs which changes need a restart.
func (a *Agent) Reload(ctx context.Context) error {
	if a.opts.Reload == nil {
		return errors.New("this agent was started without configuration files, so there is nothing to reload")
	}
	a.reloading.Lock()
	defer a.reloading.Unlock()
	next, warnings, err := a.opts.Reload()
	if err == nil {
		err = a.trust.Reload(next.TLS)
	}
	if err != nil {
		a.log.Error("agent: reload failed, all stays as it was", "error", err)
		return err
	}
	if a.driver != nil {
		a.refreshTags(ctx)
	}
	merged, more := config.Reload(a.cfg, next)
	for _, w := range append(warnings, more...) {
		a.log.Warn("agent: " + w)
	}
	if err := a.tokens.Configure(next.ACL.Tokens); err != nil {
		return err
	}
	a.cfg.Node.Meta, a.cfg.Definitions = merged.Node.Meta, merged.Definitions
	d := next.Definitions
	if err := a.services.Redefine(ctx, a.catalogNode(), d.Services, d.Checks); err != nil {
		return err
	}
	a.log.Info("agent: configuration reloaded", "services", len(d.Services), "checks", len(d.Checks))
	return nil
}
