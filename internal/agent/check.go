package agent

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"

	"praetor/internal/agent/config"
	"praetor/internal/agent/federation"
	"praetor/internal/agent/gossip"
	"praetor/internal/datadir"
)

// prepare performs the startup steps that come before opening the ports: it loads the
// agent's identity, keys, certificates and tokens. Start and Check both call it, so all
// configuration validation belongs here or in package config.
func (a *Agent) prepare() (err error) {
	if a.nodeID, err = a.loadNodeID(); err != nil {
		return err
	}
	if a.gossipGuard, err = gossip.NewGuard(a.encryptionConfig(a.cfg.Node.Datacenter), a.log); err != nil {
		return err
	}
	if a.trust, err = a.newTrust(); err != nil {
		return err
	}
	if a.cfg.Server.Enabled {
		if err = rejectConsulLog(a.data); err != nil {
			return err
		}
	}
	return cmp.Or(a.loadSecurity(), a.loadTokens(), a.checkGossipKey(), a.checkDNS(a.cfg.DNS), a.checkSockets())
}

// checkSockets reports problems with the Unix sockets that can be detected without
// listening.
func (a *Agent) checkSockets() error {
	for _, path := range a.cfg.Sockets.HTTP {
		_, _, err := socketOwner(a.cfg.Sockets)
		if info, statErr := os.Lstat(path); statErr == nil && info.Mode().Type() != fs.ModeSocket {
			err = errNotSocket
		}
		if err != nil {
			return fmt.Errorf("listen for HTTP on unix://%s: %w", path, err)
		}
	}
	return nil
}

// Check returns the error that Start would return for cfg, and logs the same warnings.
// It opens no ports and writes nothing, so it is safe to call while an agent is using the
// same data directory. It reads and locks the Raft log only if the node ID is lost.
func Check(cfg *config.Config, log *slog.Logger) (err error) {
	a := &Agent{cfg: cfg, log: log}
	a.opts.setDefaults()
	if dir := cfg.Storage.Dir; !cfg.Storage.InMemory && dir != config.UnknownDir {
		a.data = datadir.New(dir, datadir.Options{Log: log, ReadOnly: true})
		switch err = a.data.CheckAccess(); {
		case errors.Is(err, fs.ErrPermission): // the agent may run as another user
			a.data = nil
			log.Warn("agent: skipped checking the data directory because this user cannot access it; the agent must run as a user who can", "error", err)
		case err != nil:
			return fmt.Errorf("data directory: %w", err)
		}
	}
	for _, path := range cfg.Sockets.HTTP {
		if _, err := os.Stat(filepath.Dir(path)); err != nil { // a service manager may create it
			log.Warn("agent: the directory for a Unix socket must exist when the agent starts", "error", err)
		}
	}
	if err = a.prepare(); err == nil && cfg.Server.Enabled && cfg.Ports.SerfWAN > 0 {
		_, err = a.gossipGuard.NewSibling(a.encryptionConfig(federation.Label), log)
	}
	return err
}
