package agent

import (
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"praetor/internal/access"
	"praetor/internal/acl"
	"praetor/internal/agent/durable"
)

// Files in the data directory that only the agent's user may read.
const (
	fileTokens         = "acl-tokens.json"  // the agent's tokens that were set over HTTP
	fileBootstrapToken = "management.token" // with -secure, the secret of the first token
)

// buildAccess creates the agent's tokens and, if it may check tokens, its guard.
// An agent without access control still sends its tokens to the servers.
func (a *Agent) buildAccess() error {
	c := a.cfg.ACL
	if !c.Enabled && !a.adoptsACLs() {
		return nil
	}
	g := access.Config{
		Node: a.cfg.Node.Name, Datacenter: a.cfg.Node.Datacenter, Primary: c.Primary,
		AllowByDefault: c.DefaultPolicy == "allow", Trust: acl.Trust{TTL: c.TTL, Down: acl.DownPolicy(c.DownPolicy)},
		KeyList: c.KeyList, CopyTokens: c.CopyTokens, Tokens: a.tokens, Dir: a.data.file(), Now: time.Now, Log: a.log,
		Network: a.opts.Network, Rand: a.opts.Rand, Deny: a.serversDeny,
	}
	if a.server == nil {
		if a.aclTag() == "deny" {
			a.client.remote.RequireACLs()
		}
		g.Send = a.client.remote.RoundTrip
		a.access = access.New(g)
		return nil
	}
	g.Store, g.Leading = a.server.driver, func() bool { return a.server.driver.core.Status().Leading }
	g.Send = func(r *http.Request) (*http.Response, error) { return a.server.datacenters.Do(c.Primary, r) }
	if c.Secure {
		g.SaveFirstToken = a.saveBootstrapToken
	}
	a.access = access.New(g)
	a.cluster = guardedCluster{a.cluster, a.access}
	return nil
}

// checkGossipKey looks at the ports between agents. Who can speak Raft needs no token.
func (a *Agent) checkGossipKey() error {
	const problem = "without a gossip key, whoever reaches the ports between agents can become a server and read all tokens: give each agent the same -encrypt=$(praetor keygen)"
	switch {
	case a.guard.Encrypts() || !a.cfg.ACL.Enabled:
	case a.cfg.ACL.Secure && !a.cfg.Addresses.Bind.IsLoopback():
		return errors.New("-secure: " + problem)
	default:
		a.log.Warn("acl: " + problem)
	}
	return nil
}

func (a *Agent) loadTokens() error {
	a.tokens = &access.Tokens{Node: a.cfg.Node.Name}
	if path := a.data.file(fileTokens); a.cfg.ACL.KeepTokens && path != "" {
		a.tokens.Persist = func(b []byte) error { return durable.Replace(path, b) }
		saved, err := os.ReadFile(path)
		if err == nil {
			err = a.tokens.Restore(saved)
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("read %s: %w; remove it, and set the agent's tokens again", path, err)
		}
	}
	err := a.tokens.Configure(a.cfg.ACL.Tokens)
	for purpose, secret := range a.cfg.ACL.Tokens {
		if secret != "" && a.tokens.For(purpose).Secret != secret {
			a.log.Warn("acl: a token that was set over HTTP counts instead of the configured one", "token", purpose, "file", a.data.file(fileTokens))
		}
	}
	a.tokens.Changed = func() { a.services.SyncNow() }
	return err
}

func (a *Agent) saveBootstrapToken(secret string) error {
	path := a.data.file(fileBootstrapToken)
	if path == "" { // -dev has no data directory
		dir, err := os.MkdirTemp("", "praetor-")
		if err != nil {
			return err
		}
		path = filepath.Join(dir, fileBootstrapToken)
	}
	if err := durable.Replace(path, []byte(secret+"\n")); err != nil {
		return fmt.Errorf("keep the first token: %w", err)
	}
	a.log.Info("acl: the first token may do everything; use it with CONSUL_HTTP_TOKEN_FILE", "file", path)
	return nil
}

// agentToken returns the token with which this agent keeps its node in the
// catalog. A server has the whole catalog in its hands, so it needs none.
func (a *Agent) agentToken() access.Credential {
	if a.server != nil && a.access != nil {
		return access.Credential{Secret: a.access.InternalSecret}
	}
	return a.tokens.For(access.Agent)
}

// InternalToken returns a secret with which this process may read the agent's metrics.
func (a *Agent) InternalToken() string {
	if a.access == nil {
		return ""
	}
	return a.access.InternalSecret
}

// withUserTokens is what the HTTP ports do about tokens before h.
func (a *Agent) withUserTokens(h http.Handler) http.Handler {
	return a.tokens.ForUsers(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if a.checksTokens() {
			w.Header().Set("X-Consul-Default-Acl-Policy", a.access.DefaultPolicy())
		}
		h.ServeHTTP(w, r)
	}))
}

// authorizeProfile returns an error unless a request may see the profiles of Go.
func (a *Agent) authorizeProfile(r *http.Request) error {
	if !a.checksTokens() {
		return nil
	}
	caller, err := a.access.LocalCaller(r.Context(), access.CredentialOf(r))
	if err != nil {
		return err
	}
	return caller.Require(acl.Operator.Read(""))
}
