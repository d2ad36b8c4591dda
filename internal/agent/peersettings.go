package agent

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"sync/atomic"

	"praetor/internal/agent/trust"
	"praetor/internal/datadir"
	"praetor/internal/roster"
	"praetor/raft"
	"praetor/swim"
)

// securitySettings holds the strictest security settings among the other servers. An
// agent persists them, because it may not hear from any server for some time after a
// restart.
type securitySettings struct {
	ACL     aclStrictness
	Demands string // TLS and encryption requirements, one letter each; see trust.TagRequirements
}

// aclStrictness orders the values of tagACL from least to most strict. The numeric
// values are stored on disk.
type aclStrictness int

const (
	aclOff     aclStrictness = iota
	aclUnknown               // the server runs an older release, which has no tag
	aclAllow
	aclDeny
)

var strictnessByTag = map[string]aclStrictness{"off": aclOff, "": aclUnknown, "allow": aclAllow, "deny": aclDeny}

// peerSettings holds the current securitySettings and the copy on disk.
type peerSettings struct {
	current atomic.Value
	stored  securitySettings
	changed chan struct{}
}

func (p *peerSettings) get() securitySettings {
	s, _ := p.current.Load().(securitySettings)
	return s
}

func (a *Agent) readPeerSettings() error {
	a.peerSecurity.changed = make(chan struct{}, 1)
	parse := func(b []byte) error { return json.Unmarshal(b, &a.peerSecurity.stored) }
	if _, err := a.data.Load(datadir.PeerSettings, parse); err != nil {
		return err
	}
	a.applyPeerSettings(a.peerSecurity.stored)
	return nil
}

// updatePeerSettings recomputes the securitySettings. It is called on the LAN pool's
// event loop when its membership changes. If no other server is among the members, the
// previous settings remain in effect, unless this is the cluster's only server.
func (a *Agent) updatePeerSettings(members []swim.Member) {
	var s securitySettings
	var requirements []byte
	foundServer := false
	for _, m := range members {
		if m.Tags[roster.TagRole] == roster.RoleServer && m.ID != a.nodeID && !m.State.Gone() && m.Tags[tagACL] != aclUnset {
			foundServer, s.ACL = true, max(s.ACL, strictnessByTag[m.Tags[tagACL]])
			requirements = append(requirements, m.Tags[trust.TagRequirements]...)
		}
	}
	slices.Sort(requirements)
	if s.Demands = string(slices.Compact(requirements)); s != a.peerSecurity.get() && (foundServer || a.isOnlyServer()) {
		a.applyPeerSettings(s)
	}
}

func (a *Agent) isOnlyServer() bool {
	if a.server == nil {
		return false
	}
	c := a.server.driver.core.Status().Config
	return len(c.Voters)+len(c.Learners) == 1 && c.IsVoter(raft.NodeID(a.nodeID))
}

func (a *Agent) applyPeerSettings(s securitySettings) {
	if s.ACL == aclDeny && !a.serversDeny() && a.aclTag() != "deny" && (a.cfg.ACL.Enabled || a.adoptsACLs()) {
		a.log.Warn("acl: a server has default_policy deny, so this agent also denies by default; start it with the same acl settings or with -secure")
	}
	// Trim leaves a nonempty string if some old requirement letter is missing from the
	// new set.
	if old := a.peerSecurity.get(); old.ACL == aclDeny && s.ACL != aclDeny || strings.Trim(old.Demands, s.Demands) != "" {
		a.log.Warn("agent: the other servers' security settings have become weaker; if this is unintended, check their acl, tls and encrypt settings")
	}
	a.peerSecurity.current.Store(s)
	a.trust.SetPeerRequirements(s.Demands)
	a.gossipGuard.SetRejectPlaintext(a.trust.PeersRequireKey())
	select {
	case a.peerSecurity.changed <- struct{}{}:
	default:
	}
}

// storePeerSettings writes the settings to disk whenever they change, until ctx is
// canceled.
func (a *Agent) storePeerSettings(ctx context.Context) {
	for a.data != nil {
		select {
		case <-a.peerSecurity.changed:
		case <-ctx.Done():
			return
		}
		if s := a.peerSecurity.get(); s != a.peerSecurity.stored {
			text, _ := json.Marshal(s) // cannot fail for a number and a string
			if err := a.data.Write(datadir.PeerSettings, text); err != nil {
				a.log.Warn("agent: cannot store the servers' security settings", "error", err)
				continue
			}
			a.peerSecurity.stored = s
		}
	}
}
