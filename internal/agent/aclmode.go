package agent

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"praetor/internal/datadir"
	"praetor/internal/state"
)

// An agent started with weaker ACL settings than its cluster must not expose the
// cluster. Servers therefore gossip their ACL mode in the tag tagACL, and the strictest
// mode wins:
//
//	this agent's setting    if a server denies by default   otherwise
//	default_policy allow    denies by default               allows by default
//	client, no ACL setting  checks tokens, denies           checks nothing
//	server, ACLs off        rejects all requests            see Agent.checkACLMode
//
// A failed server still counts until it is removed. Otherwise a crash could expose the
// cluster.
const tagACL = "acl"

// aclUnset is the tagACL value of a server that has lost its ACL settings. It implies
// nothing about the cluster's mode.
const aclUnset = "unset"

// aclMode is what an agent knows about its cluster's access control.
type aclMode struct {
	startedEmpty bool        // the server started without a log
	inUse        atomic.Bool // the value stored in datadir.ACLInUse
}

// aclTag returns this agent's value of tagACL.
func (a *Agent) aclTag() string {
	switch {
	case a.cfg.ACL.Enabled:
		return a.cfg.ACL.DefaultPolicy
	case a.aclMode.inUse.Load():
		return aclUnset
	}
	return "off"
}

// serversDeny reports whether another server has default_policy deny.
func (a *Agent) serversDeny() bool { return a.peerSecurity.get().ACL == aclDeny }

// adoptsACLs reports whether this is a client agent that takes its ACL mode from the
// servers, because its configuration neither enables nor disables ACLs.
func (a *Agent) adoptsACLs() bool {
	return !a.cfg.Server.Enabled && !a.cfg.ACL.Enabled && !a.cfg.ACL.ExplicitlyDisabled
}

// checksTokens reports whether the agent's own endpoints currently require tokens.
func (a *Agent) checksTokens() bool { return a.cfg.ACL.Enabled || a.adoptsACLs() && a.serversDeny() }

var (
	errACLsDisabled = errors.New("this server rejects all requests because it has ACLs disabled while other servers have default_policy deny; start it with -secure or with the same acl settings as the other servers")
	errACLsUnset    = errors.New("this server rejects all requests because it was started without access control in a cluster that checks tokens; start it with -secure or acl.enabled = true, or set acl.enabled = false if you intend to disable ACLs")
)

// checkACLMode returns an error if this server must reject all requests because its
// cluster checks tokens and it does not. Stored tokens alone do not prove that the
// cluster checks them: a cluster without access control acquires tokens by restoring
// another cluster's backup.
func (a *Agent) checkACLMode() error {
	switch {
	case a.server == nil || a.cfg.ACL.Enabled:
		return nil
	case !a.cfg.ACL.ExplicitlyDisabled && (a.aclMode.inUse.Load() || a.peersMayCheckTokens() && a.server.driver.View().ACL.WasModified()):
		return errACLsUnset
	case a.serversDeny():
		return errACLsDisabled
	}
	return nil
}

// peersMayCheckTokens reports whether other servers may be checking tokens. Servers
// running older releases do not advertise their mode. A new server that joins them
// assumes that they check tokens, while a server that was upgraded in place relies on
// its existing settings.
func (a *Agent) peersMayCheckTokens() bool {
	mode := a.peerSecurity.get().ACL
	return mode >= aclAllow || mode == aclUnknown && a.aclMode.startedEmpty
}

// loadACLInUse reads datadir.ACLInUse. Older releases did not write that file, so it falls
// back to checking for the bootstrap token's file.
func (a *Agent) loadACLInUse() error {
	if a.data == nil || !a.cfg.Server.Enabled {
		return nil
	}
	if a.cfg.ACL.ExplicitlyDisabled {
		return a.storeACLInUse(false)
	}
	text, err := a.data.Read(datadir.ACLInUse)
	if errors.Is(err, fs.ErrNotExist) {
		_, err = a.data.Mode(datadir.BootstrapToken)
	}
	// The cluster checks tokens if either file exists, unless datadir.ACLInUse says
	// "false".
	a.aclMode.inUse.Store(!errors.Is(err, fs.ErrNotExist) && strings.TrimSpace(string(text)) != "false")
	return nil
}

func (a *Agent) storeACLInUse(inUse bool) error {
	a.aclMode.inUse.Store(inUse)
	return a.data.Write(datadir.ACLInUse, []byte(strconv.FormatBool(inUse)+"\n"))
}

// watchACLs records on disk that the cluster checks tokens, and logs an error once a
// minute while checkACLMode fails. It returns when ctx is canceled. If ACLs are enabled
// on this server, it returns as soon as the record is written.
func (a *serverAgent) watchACLs(ctx context.Context) {
	var lastLogged time.Time
	for recorded := a.cfg.ACL.ExplicitlyDisabled; ; {
		mayCheck := a.cfg.ACL.Enabled || a.peersMayCheckTokens()
		if !recorded && mayCheck && (a.driver.View().ACL.WasModified() || a.serversDeny() || a.aclTag() == "deny") {
			if err := a.storeACLInUse(true); err != nil {
				a.log.Warn("acl: cannot record that the cluster checks tokens", "error", err)
			}
			recorded = true
		}
		if err := a.checkACLMode(); err != nil && time.Since(lastLogged) > time.Minute {
			a.log.Error("acl: " + err.Error())
			lastLogged = time.Now()
		}
		if recorded && a.cfg.ACL.Enabled || !sleep(ctx, time.Second) {
			return
		}
	}
}

// withACLModeCheck rejects user requests while checkACLMode returns an error. The
// status routes are exempt because they never require a token.
func (a *Agent) withACLModeCheck(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := a.checkACLMode(); err != nil && !strings.HasPrefix(a.routes.Resolve(r), "/v1/status/") {
			http.Error(w, "Permission denied: "+err.Error(), http.StatusForbidden)
			return
		}
		h.ServeHTTP(w, r)
	})
}

// aclModeStore fails all reads while checkACLMode returns an error.
type aclModeStore struct {
	*driver
	checkACLMode func() error
}

// Barrier implements state.Replica.
func (s aclModeStore) Barrier(ctx context.Context, mode state.ReadMode) error {
	return cmp.Or(s.driver.Barrier(ctx, mode), s.checkACLMode()) // order matters: catching up may add tokens
}
