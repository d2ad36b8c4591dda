package agent

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"time"

	"praetor/internal/access"
	"praetor/internal/acl"
	"praetor/internal/datadir"
	"praetor/internal/security"
)

// buildAccess creates the ACL guard if the agent may need to check tokens. That includes a client
// agent without ACL settings, which checks them while its cluster denies by default. An agent
// without access control still sends its own tokens to the servers.
func (a *Agent) buildAccess() error {
	c := a.cfg.ACL
	if !c.Enabled && (a.server != nil || c.ExplicitlyDisabled) {
		return nil
	}
	guardCfg := access.Config{
		Node: a.cfg.Node.Name, Datacenter: a.cfg.Node.Datacenter, Primary: c.Primary,
		AllowByDefault: c.DefaultPolicy == "allow",
		CachePolicy:    acl.CachePolicy{TTL: c.TokenTTL, Down: acl.DownPolicy(c.DownPolicy)},
		EnforceKeyList: c.KeyListPolicy, ReplicateTokens: c.ReplicateTokens,
		Tokens: a.tokens, Dir: a.data, Now: time.Now, Log: a.log,
		Network: a.opts.Network, Rand: a.opts.Rand, OnlyIfForced: !c.Enabled, Sizes: a.opts.Sizes,
	}
	defer func() { a.aclGuard.SetForceDeny(a.enforcer.current.Load().Mode.Has(security.Deny)) }()
	if a.server == nil {
		if a.securitySettings().Mode.Has(security.Deny) {
			a.client.servers.RequireACLs()
		}
		guardCfg.Send = a.client.servers.RoundTrip
		a.aclGuard = access.New(guardCfg)
		return nil
	}
	guardCfg.Store, guardCfg.IsLeader = a.server.driver, func() bool { return a.server.driver.core.Status().Leading }
	guardCfg.Send = func(r *http.Request) (*http.Response, error) { return a.server.federation.Do(c.Primary, r) }
	if c.Secure {
		guardCfg.SaveBootstrapToken = a.saveBootstrapToken
	}
	a.aclGuard = access.New(guardCfg)
	a.cluster = guardedCluster{a.cluster, a.aclGuard}
	return nil
}

// checkGossipKey logs a warning if ACLs are enabled without a gossip key. With -secure
// and a non-loopback address, it returns an error instead. Raft traffic needs no token,
// so unprotected ports would bypass the ACLs.
func (a *Agent) checkGossipKey() error {
	const problem = "without a gossip key, anyone who can reach the gossip and server ports can become a server and read all tokens; start every agent with the same -encrypt=$(praetor keygen)"
	switch {
	case a.gossipGuard.Encrypts() || !a.cfg.ACL.Enabled:
	case a.cfg.ACL.Secure && !a.cfg.Addresses.Bind.IsLoopback():
		return errors.New("-secure: " + problem)
	default:
		a.log.Warn("acl: " + problem)
	}
	return nil
}

func (a *Agent) loadTokens() error {
	a.tokens = &access.Tokens{Node: a.cfg.Node.Name}
	if a.cfg.ACL.PersistTokens && a.data != nil {
		a.tokens.Persist = func(b []byte) error { return a.data.Write(datadir.Tokens, b) }
		if _, err := a.data.Load(datadir.Tokens, a.tokens.Restore); err != nil {
			return err
		}
	}
	err := a.tokens.Configure(a.cfg.ACL.Tokens)
	for purpose, secret := range a.cfg.ACL.Tokens {
		if secret != "" && a.tokens.For(purpose).Secret != secret {
			a.log.Warn("acl: a token set through the HTTP API overrides the configured token",
				"token", purpose, "file", a.data.Path(datadir.Tokens))
		}
	}
	a.tokens.OnChange = func() { a.services.SyncNow() }
	return err
}

func (a *Agent) saveBootstrapToken(secret string) error {
	data := a.data
	if data == nil { // -dev has no data directory
		dir, err := os.MkdirTemp("", "praetor-")
		if err != nil {
			return err
		}
		data = datadir.New(dir, datadir.Options{})
	}
	if err := data.Write(datadir.BootstrapToken, []byte(secret+"\n")); err != nil {
		return fmt.Errorf("save bootstrap token: %w", err)
	}
	a.log.Info("acl: saved the bootstrap token, which has all permissions; use it with CONSUL_HTTP_TOKEN_FILE",
		"file", data.Path(datadir.BootstrapToken))
	return nil
}

// agentToken returns the token that this agent uses to sync its node to the catalog. A
// server already holds the whole catalog, so it needs no configured token.
func (a *Agent) agentToken() access.Credential {
	if a.server != nil && a.aclGuard != nil {
		return access.Credential{Secret: a.aclGuard.InternalSecret}
	}
	return a.tokens.For(access.Agent)
}

// InternalToken returns a secret that allows this process to read the agent's metrics.
func (a *Agent) InternalToken() string {
	if a.aclGuard == nil {
		return ""
	}
	return a.aclGuard.InternalSecret
}

// withUserTokens wraps h with the token handling for the user-facing HTTP ports.
func (a *Agent) withUserTokens(h http.Handler) http.Handler {
	return a.tokens.WithDefaultToken(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if a.aclGuard.ChecksTokens() {
			w.Header()["X-Consul-Default-Acl-Policy"] = []string{a.aclGuard.DefaultPolicy()}
		}
		h.ServeHTTP(w, r)
	}))
}

// authorizeProfile returns an error unless r may read the pprof profiles.
func (a *Agent) authorizeProfile(r *http.Request) error {
	if !a.aclGuard.ChecksTokens() {
		return nil
	}
	caller, err := a.aclGuard.LocalCaller(r.Context(), access.CredentialOf(r))
	if err != nil {
		return err
	}
	return caller.Require(acl.Operator.Read(""))
}
