package server

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"praetor/internal/agenttags"
	"praetor/internal/security"
	"praetor/internal/serverlist"
	"praetor/internal/state"
	"praetor/raft"
	"praetor/swim"
)

// securityState connects package security, which decides the cluster's security mode, to
// gossip and the log.
type securityState struct {
	security.State
	startedEmpty bool
	stale        bool           // a server's gossip entry has changed since the last step
	inputs       securityInputs // the other inputs of the last step
	proposedAt   raft.Position  // the last record that this server proposed
}

type securityInputs struct {
	logged              *security.Record
	config              raft.Position
	caughtUp, hasTokens bool
}

// updateSecurity recomputes the security mode if one of its inputs has changed. It runs after
// every event, so it must be cheap otherwise.
func (s *Server) updateSecurity(now time.Duration) {
	sec, v := &s.security, s.machine.View
	inputs := securityInputs{
		logged: v.Security, config: raft.Position{Index: s.raft.ConfigIndex(), Term: s.raft.ConfigTerm()},
		caughtUp: s.LastContact(now) != UnknownAge, hasTokens: v.ACL.WasModified(),
	}
	if !sec.stale && inputs == sec.inputs {
		return
	}
	old := sec.Record
	if sec.startedEmpty && sec.inputs.config.Index == 0 && s.inCluster() {
		// The mode so far may be that of another cluster, which this server has merely seen.
		sec.Record = security.Record{Mode: serverlist.FollowMode(0, s.Pool.Members(), s.cfg.Datacenter, s.identity())}
	}
	sec.stale, sec.inputs = false, inputs
	if s.inCluster() {
		sec.State = sec.Step(security.Input{
			Voters: s.votersSecurity(), Logged: v.Security, CaughtUp: inputs.caughtUp,
			HasTokens: inputs.hasTokens, StartedEmpty: sec.startedEmpty,
		})
	} else {
		sec.Mode = serverlist.FollowMode(sec.Mode, s.Pool.Members(), s.cfg.Datacenter, agenttags.Identity{})
	}
	if sec.Equal(old) {
		return
	}
	record := sec.Record
	s.out.Security = &record
	if sec.Mode != old.Mode {
		s.Pool.SetTags(now, s.tags())
		sec.stale = true // this server's own tag may complete a quorum
	}
}

func (s *Server) votersSecurity() (voters []security.Member) {
	for _, p := range s.raft.Config().Voters {
		voter := security.Member{ID: string(p.ID)}
		if m, ok := s.memberOf(p.ID); ok && !s.isForeign(m) {
			voter = agenttags.ParseSecurity(m)
			voter.HasMode = voter.HasMode && agenttags.ParseAgent(m).Cluster != 0 // otherwise it is a hint
		}
		voters = append(voters, voter)
	}
	return voters
}

// recordSecurity appends the security mode to the log if it differs from the last record. A
// cluster that has never had a requirement records nothing.
func (s *Server) recordSecurity(now time.Duration) {
	sec, v := &s.security, s.machine.View
	switch {
	case !sec.Confirmed || sec.inputs.logged != v.Security:
	case sec.proposedAt.Term == s.raft.Term() && raft.Index(v.Index) < sec.proposedAt.Index:
	case v.Security != nil && sec.Equal(*v.Security):
	case v.Security == nil && (sec.Mode == 0 || !v.History.Recording() || !s.supports(state.SecurityLevel)):
	default:
		if index, term, err := s.proposeCommands(now, state.SecurityCommand(sec.Record)); err == nil {
			sec.proposedAt = raft.Position{Index: index, Term: term}
		}
	}
}

// securityMismatch returns why a new server's settings keep it out of a cluster, or "".
func securityMismatch(cluster security.Record, m swim.Member) string {
	switch newcomer := agenttags.ParseSecurity(m); {
	case !newcomer.HasSettings || cluster.Admits(newcomer.Settings):
		return ""
	case newcomer.Settings.Mode.Has(security.Deny):
		return "it has default_policy deny, but the cluster does not check tokens; remove its acl and secure settings, " +
			"and restart it with 'acl.enabled = false'"
	}
	return "it has no ACLs, but the cluster checks tokens; give it the acl settings of the other servers, " +
		"and restart it with " + cluster.Mode.ACLAdvice()
}

// notAdmittedReason returns why a cluster in the gossip pool will not add this server, which is in
// none, or "". The leader decides, but the operator looks at the new server's log.
func (s *Server) notAdmittedReason() string {
	cluster := security.Record{Mode: serverlist.FollowMode(0, s.Pool.Members(), s.cfg.Datacenter, agenttags.Identity{})}
	var names []string
	for _, m := range s.Pool.Members() {
		if a, sec := agenttags.ParseAgent(m), agenttags.ParseSecurity(m); a.Server &&
			a.Cluster != 0 && sec.Live && sec.HasSettings {
			cluster.Voters = append(cluster.Voters, security.Voter{ID: m.ID, Settings: sec.Settings})
			names = append(names, m.Name)
		}
	}
	if reason := securityMismatch(cluster, s.Pool.Self()); reason != "" && names != nil {
		slices.Sort(names)
		return fmt.Sprintf("this server cannot be added to the cluster of %s because %s",
			strings.Join(names, ", "), reason)
	}
	return ""
}
