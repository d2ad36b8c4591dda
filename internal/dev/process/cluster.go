package process

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"praetor/internal/dev/loopback"
)

// A Cluster is a list of agents that belong to one test.
type Cluster []*Agent

// StartCluster starts n servers with the given flags, and waits until they are ready.
func StartCluster(t testing.TB, n int, args ...string) Cluster {
	t.Helper()
	return NewCluster(t, "", n).Start(args...)
}

// NewCluster returns n agents of a binary, with consecutive addresses. It does not start them.
func NewCluster(t testing.TB, binary string, n int) Cluster {
	t.Helper()
	c, net := make(Cluster, n), loopback.Net(t)
	for i := range c {
		c[i] = &Agent{T: t, IP: fmt.Sprint(net, i+1), Binary: binary}
	}
	return c
}

// Start starts the agents as the servers s1, s2 and so on, waits until they are ready, and
// returns c. The servers get [SlowElections], unless the test expects elections.
func (c Cluster) Start(args ...string) Cluster {
	c[0].T.Helper()
	common := []string{"-server", fmt.Sprint("-bootstrap-expect=", len(c))}
	for _, seed := range c[:min(2, len(c))] {
		common = append(common, "-retry-join="+seed.IP)
	}
	if !electionsExpected(c[0].T) {
		common = append(common, SlowElections)
	}
	for i, a := range c {
		a.Args = slices.Concat(common, []string{fmt.Sprint("-node=s", i+1)}, args, a.Args)
		a.Start()
		if i == 0 {
			a.AwaitHTTP() // Consul stops retrying once it has joined itself
		}
	}
	for _, a := range c {
		a.AwaitReady()
	}
	return c
}

// AwaitLeader waits until an agent of c reports an agent of c as the leader, and returns it.
func (c Cluster) AwaitLeader() (leader *Agent) {
	c[0].T.Helper()
	Eventually(c[0].T, func() string {
		for _, a := range c {
			addr, _ := Leader(a.IP)
			if i := slices.IndexFunc(c, func(b *Agent) bool { return strings.HasPrefix(addr, b.IP+":") }); i >= 0 {
				leader = c[i]
				return ""
			}
		}
		return "no leader"
	})
	return leader
}

// Except returns a copy of c without the excluded agent.
func (c Cluster) Except(excluded *Agent) Cluster {
	return slices.DeleteFunc(slices.Clone(c), func(a *Agent) bool { return a == excluded })
}

// SlowElections is a flag that multiplies the Raft timeouts by five, as Consul does by
// default, so that a busy machine does not trigger an election.
const SlowElections = "-hcl=performance { raft_multiplier = 5 }"

// electionTests holds the names of the top-level tests that expect elections.
var electionTests sync.Map

// ExpectElections declares that t deliberately causes elections from now until it ends,
// which allows [Agent.MustDo] to retry a request that an election interrupts. In any other
// test, such a failure reveals an unnecessary election. Servers started afterward have
// the default election timeouts, so a busy machine may cause further elections. A test
// whose steps cannot all be repeated must therefore pass [SlowElections].
func ExpectElections(t testing.TB, reason string) {
	t.Helper()
	t.Log("elections are expected:", reason)
	name, _, _ := strings.Cut(t.Name(), "/")
	electionTests.Store(name, true)
	t.Cleanup(func() { electionTests.Delete(name) })
}

func electionsExpected(t testing.TB) bool {
	name, _, _ := strings.Cut(t.Name(), "/")
	_, ok := electionTests.Load(name)
	return ok
}
