package serverlist

import (
	"praetor/internal/agenttags"
	"praetor/internal/security"
	"praetor/swim"
)

// deniesAlone reports whether a server denies by default although its cluster does not.
func (s gossipServer) deniesAlone() bool {
	m := agenttags.ParseSecurity(s.Member)
	return m.HasMode && m.Settings.Mode.Has(security.Deny) && !m.Mode.Has(security.Deny)
}

// FollowMode returns the mode for an agent that has no log; see security.Follow. Only the
// servers of the agent's own cluster and epoch count. If it has no cluster yet, those of the
// largest one do.
func FollowMode(
	previous security.Mode, members []swim.Member, datacenter string, own agenttags.Identity,
) security.Mode {
	servers := serversIn(members, datacenter)
	identity := ClusterIdentity{Identity: own}
	if own.Cluster == 0 {
		identity.update(servers)
	}
	var list []security.Member
	for _, s := range servers {
		if s.Cluster != 0 && s.Identity == identity.Identity && !s.State.Gone() {
			list = append(list, agenttags.ParseSecurity(s.Member))
		}
	}
	return security.Follow(previous, list)
}
