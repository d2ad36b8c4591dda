package server

import (
	"math/rand/v2"
	"net/netip"
	"testing"

	"praetor/raft"
	"praetor/swim"
)

// If a server enters a term before it receives entries from that term's leader, a
// configuration from an earlier leader can be replaced at the same index without any
// other status field changing.
func TestStatusReportsConfigurationReplacedAtSameIndex(t *testing.T) {
	gossip := swim.DefaultLAN()
	gossip.Addr = netip.MustParseAddrPort("10.0.0.1:8301")
	s, err := New(0, Config{ID: "a", Name: "a", Datacenter: "dc1", Gossip: gossip, Rand: rand.New(rand.NewPCG(1, 1)),
		Level: comparisonLevel - 1}, // the leaders of this test compare no logs
		raft.Stored{Hard: raft.HardState{Cluster: 1, Term: 1}}, nil) // with an empty disk it would query its peers first
	if err != nil {
		t.Fatal(err)
	}
	receive := func(from raft.NodeID, term raft.Term, b raft.Body) {
		s.ReceivePeer(0, from, PeerBody{Raft: &raft.Message{From: from, To: "a", Cluster: 1, Term: term, Body: b}})
		s.Effects(0)
	}
	appendConfig := func(term raft.Term, learner raft.NodeID) raft.AppendRequest {
		c := raft.Configuration{Voters: []raft.Peer{{ID: "a"}, {ID: "b"}, {ID: "c"}}, Learners: []raft.Peer{{ID: learner}}}
		return raft.AppendRequest{
			Entries: []raft.Entry{{Index: 1, Term: term, Kind: raft.EntryConfig, Data: raft.AppendConfiguration(nil, c)}},
		}
	}
	receive("b", 1, appendConfig(1, "d"))
	receive("c", 2, raft.Heartbeat{})
	receive("c", 2, appendConfig(2, "e"))
	if c := s.Status().Config; !c.IsLearner("e") || c.IsLearner("d") {
		t.Errorf("Status().Config = %s, want learner e instead of d", c)
	}
}
