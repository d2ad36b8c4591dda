package agent

import (
	"testing"

	"praetor/raft"
)

// Scripts written for Consul look for "state = Leader" in the output of 'info'.
func TestRaftStateMatchesConsul(t *testing.T) {
	for role, want := range map[raft.Role]string{
		raft.Follower: "Follower", raft.PreCandidate: "Candidate", raft.Candidate: "Candidate", raft.Leader: "Leader",
	} {
		if got := raftState(role); got != want {
			t.Errorf("raftState(%v) = %q, want %q", role, got, want)
		}
	}
}
