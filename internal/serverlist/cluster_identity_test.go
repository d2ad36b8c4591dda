package serverlist

import (
	"fmt"
	"strings"
	"testing"

	"praetor/internal/agenttags"
	"praetor/swim"
)

// parseServers parses the test notation for servers. "s1=7" is alive and in cluster 7,
// "s1=7.a" is in epoch a of that cluster, "s1=7/dead" has failed, "s1#b=9" is named s1
// but has another ID, "s4@1=9" has the address of s1, and "s1=?" does not advertise its
// cluster.
func parseServers(t *testing.T, text string) (members []swim.Member) {
	t.Helper()
	for _, word := range strings.Fields(text) {
		word, state, _ := strings.Cut(word, "/")
		node, cluster, _ := strings.Cut(word, "=")
		node, host, moved := strings.Cut(node, "@")
		name, id, _ := strings.Cut(node, "#")
		if !moved {
			host = name[1:]
		}
		states := map[string]swim.State{"": swim.Alive, "dead": swim.Dead, "left": swim.Left, "pruned": swim.Pruned}
		m := serverMember(name, "10.0.0."+host, states[state])
		m.ID = name + id
		if cluster != "?" {
			m.Tags[agenttags.TagCluster], m.Tags[agenttags.TagEpoch], _ = strings.Cut(cluster, ".")
		}
		members = append(members, m)
	}
	return members
}

// Each line of a test case gives the servers in gossip, followed by the cluster that
// the client then belongs to and the servers that it uses.
func TestClientStaysWithItsCluster(t *testing.T) {
	for name, steps := range map[string]string{
		"two clusters are joined by mistake, and the agent's own servers restart": `
			s1=7 s2=7                                -> 7: 1 2
			s1=7 s2=7 s3=5 s4=5 s5=5                 -> 7: 1 2
			s1=7/dead s2=7/dead s3=5 s4=5 s5=5       -> 7:
			s1=7/dead s2=7 s3=5 s4=5 s5=5            -> 7: 2`,
		"the first server comes back with an empty disk, before the others": `
			s1=7 s2=7 s3=7                           -> 7: 1 2 3
			s1#b=0 s2=7/dead s3=7/dead               -> 7: forming
			s1#b=9 s2=7/dead s3=7/dead               -> 7:
			s1#b=9                                   -> 7:
			s1#b=9 s2=7                              -> 7: 2
			s1#b=9 s2=7/dead                         -> 7:
			s1#b=9 s2=7 s3=7                         -> 7: 2 3`,
		"the only server is reinstalled": `
			s1=7                                     -> 7: 1
			s1=7/dead                                -> 7:
			s1#b=0                                   -> 7: forming
			s1#b=9                                   -> 9: 1`,
		"all servers are reinstalled with new names at the same addresses": `
			s1=7 s2=7                                -> 7: 1 2
			s1=7/dead s2=7/dead s3@1=9               -> 7:
			s1=7/dead s2=7/dead s3@1=9 s4@2=9        -> 9: 1 2`,
		"other machines take over, and an operator force-leaves the old ones": `
			s1=7 s2=7                                -> 7: 1 2
			s1=7/dead s2=7/dead s3=9 s4=9            -> 7:
			s1=7/left s2=7/dead s3=9 s4=9            -> 7:
			s1=7/left s2=7/pruned s3=9 s4=9          -> 9: 3 4
			s1=7 s2=7 s3=9 s4=9                      -> 9: 3 4`,
		"servers that were replaced one by one are dropped from the record": `
			s1=7 s2=7 s3=7                           -> 7: 1 2 3
			s2=7 s3=7 s4=7                           -> 7: 2 3 4
			s3=7 s4=7 s5=7                           -> 7: 3 4 5
			s3=7/left s4=7/left s5=7/left s9=8       -> 8: 9`,
		"a cluster is bootstrapped": `
			s1=0 s2=0                                -> 0: forming
			s1=7 s2=0                                -> 7: 1
			s1=7 s2=7                                -> 7: 1 2`,
		"servers of the first release do not advertise their cluster": `
			s1=? s2=?                                -> 0: 1 2
			s1=? s2=7                                -> 7: 2 1
			s1=? s2=7/dead                           -> 7: 1`,
		"servers that missed a recovery come last, even while the recovered one is down": `
			s1=7 s2=7 s3=7                           -> 7: 1 2 3
			s1=7/dead s2=7.a s3=7/dead               -> 7.a: 2
			s1=7 s2=7.a s3=7                         -> 7.a: 2 1 3
			s1=7 s2=7.a/dead s3=7                    -> 7.a: 1 3
			s1=7.b s2=7.a/dead s3=7                  -> 7.b: 1 3`,
		"the servers of a recovery drill do not attract the client": `
			s1=7 s2=7 s3=7                           -> 7: 1 2 3
			s1=7 s2=7 s3=7 s6=7.a s7=7.a             -> 7: 1 2 3
			s1=7 s2=7 s3=7/dead s6=7.a s7=7.a        -> 7: 1 2`,
		"a recovery by one of the client's servers does, even if the others return": `
			s1=7 s2=7 s3=7                           -> 7: 1 2 3
			s1=7 s2=7 s3=7.a                         -> 7.a: 3 1 2`,
		"a server that was recovered by mistake is wiped and joins the others again": `
			s1=7 s2=7 s3=7.a                         -> 7.a: 3 1 2
			s1=7 s2=7 s3=0                           -> 7: 1 2`,
		"a new client that sees two clusters picks the larger one": `
			s1=9 s2=8 s3=8                           -> 8: 2 3`,
	} {
		var l List
		for i, line := range strings.Split(strings.TrimSpace(steps), "\n") {
			gossip, want, _ := strings.Cut(line, "->")
			l.Update(parseServers(t, gossip), "dc1", "")
			if got := summarize(&l); got != strings.TrimSpace(want) {
				t.Errorf("%s: line %d: %s: got %s", name, i+1, strings.TrimSpace(line), got)
			}
		}
	}
}

// summarize returns the client's cluster and the last octet of each server address that
// it uses.
func summarize(l *List) string {
	text := strings.TrimSuffix(fmt.Sprintf("%x.%x", uint64(l.OwnCluster.Cluster), uint64(l.OwnCluster.Epoch)), ".0") + ":"
	if l.ClusterForming() {
		text += " forming"
	}
	for _, a := range l.Addrs() {
		text += fmt.Sprint(" ", a.Addr().As4()[3])
	}
	return text
}

func TestClientWarnsAboutForeignServers(t *testing.T) {
	var l List
	for _, c := range []struct{ gossip, want string }{
		{"s1=7 s2=7", ""},
		{"s1=7 s2=7 s3=9", "s3 at 10.0.0.3:8301 belongs to another cluster (9, not this agent's 7) and will not be used"},
		{"s1=7/dead s2=7/left s3=9", "restart s1 or, if they are permanently gone"},
	} {
		l.Update(parseServers(t, c.gossip), "dc1", "")
		if got := l.Strangers().Warning; !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%s: Strangers().Warning = %q, want it to contain %q", c.gossip, got, c.want)
		}
	}
	if addrs := l.Addrs(); len(addrs) > 0 {
		t.Errorf("Addrs() = %v, want none", addrs)
	}
}
