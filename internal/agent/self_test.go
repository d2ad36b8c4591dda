package agent

import (
	"testing"

	"praetor/raft"
)

// Scripts for Consul look for "state = Leader" in what 'info' prints.
func TestRaftStateMatchesConsul(t *testing.T) {
	for role, want := range map[raft.Role]string{
		raft.Follower: "Follower", raft.PreCandidate: "Candidate", raft.Candidate: "Candidate", raft.Leader: "Leader",
	} {
		if got := raftState(role); got != want {
			t.Errorf("%v is called %q, want %q", role, got, want)
		}
	}
}
