package agent

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"syscall"

	"praetor/internal/agent/config"
	"praetor/internal/agent/gossip"
)

// prepare performs the startup steps that come before opening the ports: it loads the
// agent's identity, keys, certificates and tokens. Start and Check both call it, so all
// configuration validation belongs here or in package config.
func (a *Agent) prepare() (err error) {
	if a.nodeID, err = a.data.nodeID(a.cfg.Node.ID, a.cfg.Server.Enabled, a.opts.Rand); err != nil {
		return err
	}
	if a.gossipGuard, err = gossip.NewGuard(a.encryptionConfig(a.cfg.Node.Datacenter, gossip.RingLAN), a.log); err != nil {
		return err
	}
	if a.trust, err = a.newTrust(); err != nil {
		return err
	}
	if a.data != nil && a.cfg.Server.Enabled {
		if err = a.data.rejectConsulLog(); err != nil {
			return err
		}
	}
	return cmp.Or(a.loadACLInUse(), a.readPeerSettings(), a.loadTokens(), a.checkGossipKey(), a.checkDNS(a.cfg.DNS), a.checkSockets())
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
// It opens no ports, takes no locks and writes nothing, so it is safe to call while an
// agent is using the same data directory. It does not open the Raft log.
func Check(cfg *config.Config, log *slog.Logger) (err error) {
	a := &Agent{cfg: cfg, log: log}
	a.opts.setDefaults()
	if dir := cfg.Storage.Dir; !cfg.Storage.InMemory && dir != config.UnknownDir {
		switch a.data, err = inspectDataDir(dir); {
		case errors.Is(err, fs.ErrPermission): // the agent may run as another user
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
		_, err = a.gossipGuard.NewTwin(a.encryptionConfig(labelWAN, gossip.RingWAN), log)
	}
	return err
}

// inspectDataDir opens a data directory for reading. It need not exist.
func inspectDataDir(path string) (*dataDir, error) {
	if info, err := os.Stat(path); err == nil && !info.IsDir() {
		return nil, &fs.PathError{Op: "mkdir", Path: path, Err: syscall.ENOTDIR}
	}
	f, err := os.Open(filepath.Join(path, "lock"))
	if err == nil {
		f.Close()
	} else if !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	return &dataDir{path: path, readOnly: true}, nil
}
