package diagnosis

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"praetor/internal/acl"
	"praetor/internal/agenttags"
	"praetor/internal/apitypes"
	"praetor/internal/guard"
	"praetor/raft"
	"praetor/swim"
)

// RecoveryDocs points operators to the recovery instructions, for when waiting will not
// help.
const RecoveryDocs = "docs/manual/recover.md and 'praetor operator raft recover -h'"

// Cluster is an agent's view of the servers.
type Cluster struct {
	Self    string        // the agent's node name
	Members []swim.Member // the LAN gossip pool

	// IsClient is true for a client agent, which has only gossip to go by.
	IsClient bool
	// ID is the client's cluster, or 0 if it has none. Servers of others do not count.
	ID raft.ClusterID

	Config       raft.Configuration // empty until the server is in a cluster
	Leader       raft.NodeID        // "" if none is known
	Unresponsive []raft.NodeID      // servers that have stopped responding to the leader
	Waiting      string             // what a server that is in no cluster is waiting for

	Refusal string // the message of a guard that is stopping the agent; see package guard
}

// The values of apitypes.QuorumServer.State.
const (
	stateLeader       = "leader"
	stateFollower     = "follower"
	stateAlive        = "alive"
	stateFailed       = "failed"
	stateLeft         = "left"
	stateUnknown      = "unknown"
	stateUnresponsive = "unresponsive"
	stateEmpty        = "empty"
)

// unreachableStates lists the states in which a server does not count toward the quorum,
// with the words that follow the names of such servers in a summary.
var unreachableStates = []struct{ state, words string }{
	{stateFailed, "failed"},
	{stateLeft, "left"},
	{stateUnknown, "not seen by gossip"},
	{stateUnresponsive, "not responding to the leader"},
	{stateEmpty, "lost the Raft log"},
}

func isReachable(state string) bool {
	return state == stateLeader || state == stateFollower || state == stateAlive
}

// Quorum returns the part of the diagnosis that concerns the servers.
func (in *Input) Quorum() apitypes.Quorum {
	q := apitypes.Quorum{
		OK: in.Leader != "", Leader: string(in.Leader), Failed: []string{}, Servers: []apitypes.QuorumServer{},
	}
	servers, expected := in.servers()
	slices.SortFunc(servers, func(a, b apitypes.QuorumServer) int { return cmp.Compare(a.Name, b.Name) })
	empty := 0
	for _, s := range servers {
		readable := in.Caller.May(acl.Node.Read(s.Name))
		if readable {
			q.Servers = append(q.Servers, s)
		}
		if s.State == stateLeader {
			if q.Leader = s.Name; !readable {
				leader, _ := in.Config.Peer(in.Leader)
				q.Leader = leader.Addr // /v1/status/leader reveals it to anyone
			}
		}
		if !s.Voter {
			continue
		}
		q.Voters++
		if isReachable(s.State) {
			q.Reachable++
		} else if readable {
			q.Failed = append(q.Failed, s.Name)
		}
		if s.State == stateEmpty {
			empty++
		}
	}
	q.Needed = q.Voters/2 + 1
	if expected > 0 {
		q.Voters = max(q.Voters, expected)
		q.Needed = expected
	}
	q.Summary, q.Advice = in.explain(q, expected > 0, empty)
	switch {
	case q.OK:
	case in.Refusal != "":
		q.Advice = in.refusal()
	case in.Waiting != "" && in.Caller.May(acl.AllNodes): // it may name servers
		q.Advice = in.Waiting
	}
	return q
}

// refusal returns in.Refusal. That names members and files, so a caller who may not read all
// nodes learns only which guard it comes from.
func (in *Input) refusal() string {
	if in.Refusal == "" || in.Caller.May(acl.AllNodes) {
		return in.Refusal
	}
	g, _ := guard.Of(in.Refusal)
	return fmt.Sprintf("the guard %q is stopping this agent; its log has the cause and the way out", g.Name)
}

func (in *Input) peers() []raft.Peer {
	peers := slices.Concat(in.Config.Voters, in.Config.Learners)
	for _, p := range in.Config.Outgoing {
		if !slices.ContainsFunc(peers, func(o raft.Peer) bool { return o.ID == p.ID }) {
			peers = append(peers, p)
		}
	}
	return peers
}

// servers returns the members of the Raft configuration or, without one, the servers in
// the gossip pool. If those have yet to form a cluster, expected is the number that
// bootstrapping requires.
func (in *Input) servers() (servers []apitypes.QuorumServer, expected int) {
	var members []swim.Member
	for _, m := range in.Members {
		if m.Tags[agenttags.TagRole] == agenttags.RoleServer {
			members = append(members, m)
		}
	}
	for _, p := range in.peers() {
		s := apitypes.QuorumServer{Name: p.Addr, State: stateUnknown, Voter: slices.Contains(in.Config.Voters, p)}
		for _, m := range members {
			// A renamed server is also in the pool under its old name.
			if m.ID == string(p.ID) && (s.State == stateUnknown || m.State.Live()) {
				s.Name, s.State = m.Name, in.stateOf(m, s.Voter)
			}
		}
		if s.State == stateUnknown && in.Catalog != nil {
			if n, _ := in.Catalog.NodeByID(string(p.ID), nil); n != nil {
				s.Name = n.Node
			}
		}
		if p.ID == in.Leader {
			s.State = stateLeader
		}
		servers = append(servers, s)
	}
	if servers != nil {
		return servers, 0
	}
	formed := in.ID != 0
	for _, m := range members {
		a := agenttags.ParseAgent(m)
		if m.State.Gone() || in.ID != 0 && a.HasClusterTag && a.Cluster != in.ID {
			continue
		}
		formed, expected = formed || a.Cluster != 0 || !a.HasClusterTag, max(expected, a.Expect)
		s := apitypes.QuorumServer{Name: m.Name, State: stateAlive, Voter: true}
		if !m.State.Live() {
			s.State = stateFailed
		}
		servers = append(servers, s)
	}
	if formed {
		expected = 0
	}
	return servers, expected
}

// stateOf returns the state of a member of the Raft configuration, other than the leader.
func (in *Input) stateOf(m swim.Member, voter bool) string {
	a := agenttags.ParseAgent(m)
	switch {
	case m.State.Gone():
		return stateLeft
	case !m.State.Live():
		return stateFailed
	case voter && in.Leader == "" && a.HasClusterTag && a.Cluster == 0: // a leader would send it the log
		return stateEmpty
	case slices.Contains(in.Unresponsive, raft.NodeID(m.ID)):
		return stateUnresponsive
	case in.Leader == "":
		return stateAlive
	}
	return stateFollower
}

// explain returns the summary and the advice for q. empty is the number of voters that
// have lost their logs.
func (in *Input) explain(q apitypes.Quorum, bootstrapping bool, empty int) (summary, advice string) {
	summary = fmt.Sprintf("%d of %d servers reachable, %d needed", q.Reachable, q.Voters, q.Needed)
	if q.Voters == 1 {
		summary = strings.Replace(summary, "servers", "server", 1)
	}
	for _, u := range unreachableStates {
		var names []string
		for _, s := range q.Servers {
			if s.Voter && s.State == u.state {
				names = append(names, s.Name)
			}
		}
		if names != nil {
			summary += "; " + joinNames(names) + " " + u.words
		}
	}
	switch {
	case q.OK:
		return summary, ""
	case q.Voters == 0:
		return "no server is known", "join the cluster with 'praetor join ADDRESS'"
	case bootstrapping:
		return "not bootstrapped yet: " + summary, "start the remaining servers, and join them to each other"
	case !in.IsClient && len(in.Config.Voters) == 0:
		return "this server is not in a cluster yet", "join it to one, or bootstrap one with -bootstrap-expect"
	case q.Reachable >= q.Needed && in.IsClient:
		return "no server responded, but gossip reports " +
			summary, "the servers may have just failed; otherwise, check that this agent can reach their server port"
	case q.Reachable >= q.Needed:
		return "no leader, but gossip reports " +
			summary, "a server may have just failed; if this lasts, check that the servers can reach each other's server port, and read their logs"
	case q.Voters-empty < q.Needed:
		return summary, "restore the raft directories of the servers that lost their logs, or read " + RecoveryDocs
	}
	return summary, "restart the missing servers or repair the network; if they are permanently lost, read " + RecoveryDocs
}

// joinNames returns "a", "a and b" or "a, b and c".
func joinNames(names []string) string {
	last := len(names) - 1
	if last == 0 {
		return names[0]
	}
	return strings.Join(names[:last], ", ") + " and " + names[last]
}
