package agent

import (
	"strings"
	"testing"

	"praetor/swim"
)

// A server that is not in a cluster explains which setting or server is missing.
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
		{0, nil, "-retry-join=ADDRESS, or bootstrap one with -bootstrap-expect=N"},
		{3, nil, "found 1 of the 3 servers"},
		{3, []swim.Member{client, dead, server("s2", "expect", "3")}, "found 2 of the 3 servers"},
		{3, []swim.Member{server("s2", "expect", "3"), server("s3", "expect", "2")},
			"1 of the 3 known servers have a -bootstrap-expect value other than 3"},
		{3, []swim.Member{server("s2", "cluster", "0")}, "found 2 of the 3 servers"},
		{1, []swim.Member{client}, "former servers do not respond"},
		{0, []swim.Member{server("s2", "cluster", "7")}, "waiting for the leader of s2's cluster to add it"},
	} {
		self := server("s1", "expect", "3")
		if c.expect == 0 {
			self = server("s1", "dc", "dc1")
		}
		if got := waitingReason(c.expect, "s1", append(c.others, self)); !strings.Contains(got, c.want) {
			t.Errorf("waitingReason(expect=%d, %d other members) = %q, want it to contain %q", c.expect, len(c.others), got, c.want)
		}
	}
}
