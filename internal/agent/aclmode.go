package agent

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"praetor/internal/agent/durable"
	"praetor/internal/state"
)

// An agent that is started with weaker ACL settings than its cluster must not open
// the cluster. So servers gossip their mode, and the strictest one counts:
//
//	this agent              a server has deny        otherwise
//	default_policy allow    denies by default        as configured
//	client, no ACL setting  checks tokens, denies    checks nothing
//	server, ACLs off        serves nothing           see aclMode.unguarded
//
// A failed server counts until it is removed, or a crash would open the cluster.
const tagACL = "acl"

// aclUnset is the tagACL of a server that has lost its ACL settings. It says nothing
// about the cluster.
const aclUnset = "unset"

// fileACLInUse, in a server's data directory, records that its cluster checks tokens.
const fileACLInUse = "acl-in-use"

// aclMode is what an agent knows about its cluster's access control.
type aclMode struct {
	startedEmpty bool        // the server had no log at its start
	inUse        atomic.Bool // fileACLInUse exists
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
func (a *Agent) serversDeny() bool { return a.peers.get().ACL == aclDeny }

// adoptsACLs reports whether this is a client agent that follows its servers, because
// its configuration does not say whether to check tokens.
func (a *Agent) adoptsACLs() bool {
	return !a.cfg.Server.Enabled && !a.cfg.ACL.Enabled && !a.cfg.ACL.Off
}

// checksTokens reports whether the agent's own endpoints need tokens now.
func (a *Agent) checksTokens() bool { return a.cfg.ACL.Enabled || a.adoptsACLs() && a.serversDeny() }

var (
	errWeakerServer = errors.New("this server checks no tokens, but other servers have default_policy deny, so it serves nothing: start it with -secure or the acl settings of the others")
	errACLsUnset    = errors.New("this cluster checks tokens, but this server was started without access control, so it serves nothing: start it with -secure or acl.enabled = true, or with acl.enabled = false if that is meant")
)

// checkACLMode returns an error if this server must serve nothing, because it checks no
// tokens and its cluster does. Tokens alone do not show that: a cluster without
// access control gets them by restoring the backup of another.
func (a *Agent) checkACLMode() error {
	switch {
	case a.server == nil || a.cfg.ACL.Enabled:
		return nil
	case !a.cfg.ACL.Off && (a.aclMode.inUse.Load() || a.peersMayCheckTokens() && a.server.driver.View().ACL.Used()):
		return errACLsUnset
	case a.serversDeny():
		return errWeakerServer
	}
	return nil
}

// peersMayCheckTokens reports whether other servers check tokens. Those of older releases
// do not say. A server that is new among them assumes it; one that was upgraded in
// place has the settings that it had.
func (a *Agent) peersMayCheckTokens() bool {
	mode := a.peers.get().ACL
	return mode >= aclAllow || mode == aclUnknown && a.aclMode.startedEmpty
}

// loadACLInUse reads fileACLInUse. Older releases left only the first token.
func (a *Agent) loadACLInUse() error {
	if a.data == nil || !a.cfg.Server.Enabled {
		return nil
	}
	if a.cfg.ACL.Off {
		return a.storeACLInUse(false)
	}
	text, err := os.ReadFile(a.data.file(fileACLInUse))
	if errors.Is(err, os.ErrNotExist) {
		_, err = os.Stat(a.data.file(fileBootstrapToken))
	}
	a.aclMode.inUse.Store(!errors.Is(err, os.ErrNotExist) && strings.TrimSpace(string(text)) != "false")
	return nil
}

func (a *Agent) storeACLInUse(inUse bool) error {
	a.aclMode.inUse.Store(inUse)
	if !a.data.writable() {
		return nil
	}
	return durable.Replace(a.data.file(fileACLInUse), []byte(strconv.FormatBool(inUse)+"\n"))
}

// watchACLs records that the cluster checks tokens, and logs while this server serves
// nothing for that reason. It ends with ctx.
func (a *serverAgent) watchACLs(ctx context.Context) {
	var lastLogged time.Time
	for recorded := a.cfg.ACL.Off; ; {
		mayCheck := a.cfg.ACL.Enabled || a.peersMayCheckTokens()
		if !recorded && mayCheck && (a.driver.View().ACL.Used() || a.serversDeny() || a.aclTag() == "deny") {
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

// withACLModeCheck rejects users' requests while unguarded returns an error. The
// status routes need no token in any case.
func (a *Agent) withACLModeCheck(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := a.checkACLMode(); err != nil && !strings.HasPrefix(a.routes.Resolve(r), "/v1/status/") {
			http.Error(w, "Permission denied: "+err.Error(), http.StatusForbidden)
			return
		}
		h.ServeHTTP(w, r)
	})
}

// aclModeStore fails all reads while unguarded returns an error.
type aclModeStore struct {
	*driver
	checkACLMode func() error
}

// Barrier implements state.Replica.
func (u aclModeStore) Barrier(ctx context.Context, mode state.ReadMode) error {
	return cmp.Or(u.driver.Barrier(ctx, mode), u.checkACLMode()) // in this order: catching up may bring tokens
}
