package agent

import (
	"strings"
	"testing"

	"praetor/internal/roster"
	"praetor/raft"
	"praetor/swim"
)

// A server that is in no cluster says what was forgotten.
func TestWaitingReason(t *testing.T) {
	server := func(name, tag, value string) swim.Member {
		return swim.Member{Name: name, ID: name, Tags: map[string]string{"role": "consul", tag: value}}
	}
	client := swim.Member{Name: "web1", Tags: map[string]string{"role": "node"}}
	dead := server("s9", "expect", "3")
	dead.State = swim.Dead
	for _, c := range []struct {
		expect int
		others []swim.Member
		want   string
	}{
		{0, nil, "-retry-join=ADDRESS, or make one with -bootstrap-expect=N"},
		{3, nil, "knows 1 of the 3 servers"},
		{3, []swim.Member{client, dead, server("s2", "expect", "3")}, "knows 2 of the 3 servers"},
		{3, []swim.Member{server("s2", "expect", "3"), server("s3", "expect", "2")}, "1 of the 3 servers that it knows have another -bootstrap-expect than 3"},
		{3, []swim.Member{server("s2", "cluster", "0")}, "knows 2 of the 3 servers"},
		{1, []swim.Member{client}, "nobody that it is to join answers"},
		{0, []swim.Member{server("s2", "cluster", "7")}, "the leader of s2's cluster is to take it in"},
	} {
		self := server("s1", "expect", "3")
		if c.expect == 0 {
			self = server("s1", "dc", "dc1")
		}
		if got := waitingReason(c.expect, "s1", append(c.others, self)); !strings.Contains(got, c.want) {
			t.Errorf("-bootstrap-expect=%d with %d others: %s; want %s", c.expect, len(c.others), got, c.want)
		}
	}
}

func TestLeaderlessReason(t *testing.T) {
	c := raft.Configuration{Voters: []raft.Peer{{ID: "s1"}, {ID: "s2"}, {ID: "s3"}}}
	wiped := func(id string) swim.Member {
		return swim.Member{ID: id, Name: id, Tags: map[string]string{roster.TagCluster: "0"}}
	}
	for want, others := range map[string][]swim.Member{
		"1 of 3 voters are reachable with their logs, and 2 are needed; start the others": {{ID: "s2", State: swim.Dead}, {ID: "s9"}},
		"cannot vote: s2, s3. Put their raft directories back, or read " + recoveryDocs:   {wiped("s2"), wiped("s3")},
		"cannot vote: s2; start the others":                                               {wiped("s2")},
		"check that they can reach each other's server port":                              {{ID: "s2"}},
	} {
		if got := leaderlessReason(c, append(others, swim.Member{ID: "s1"})); !strings.Contains(got, want) {
			t.Errorf("%q does not say %q", got, want)
		}
	}
}
