package conformance

import (
	"fmt"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"praetor/internal/dev/process"
)

func TestMain(m *testing.M) { process.Main(m, 16) }

type agent struct{ name, ip string }

// A cluster holds three servers and a client agent, in that order.
type cluster []*agent

// praetorBinary returns the path of praetor, even under -short.
func praetorBinary(t *testing.T) string {
	t.Helper()
	path, err := process.Build("praetor")
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// startCluster starts a cluster for one test, and waits until it is ready.
func startCluster(t *testing.T) (agents cluster) {
	t.Helper()
	all := process.NewCluster(t, praetorBinary(t), 4)
	all[:3].Start()
	all[3].Args = []string{"-node=client", "-retry-join=" + all[0].IP}
	all[3].Start()
	for _, a := range all {
		agents = append(agents, &agent{a.Flag("node"), a.IP})
	}
	if err := process.Poll(t.Context(), process.Timeout, agents.checkReady); err != nil {
		t.Fatal(err)
	}
	return agents
}

// checkReady returns nil if every agent knows the leader and all other members, and all
// four nodes are in the catalog with their checks.
func (agents cluster) checkReady() error {
	for _, a := range agents {
		c, err := a.client()
		if err != nil {
			return err
		}
		checks, _, err := c.Health().State("passing", nil)
		if err != nil || len(checks) < len(agents) {
			return fmt.Errorf("%s sees %d checks, %v", a.name, len(checks), err)
		}
		// A member may appear in the catalog before gossip has reached every agent.
		members, err := c.Agent().Members(false)
		if err != nil || len(members) < len(agents) {
			return fmt.Errorf("%s knows %d members, %v", a.name, len(members), err)
		}
	}
	return nil
}

func (a *agent) client() (*api.Client, error) {
	return api.NewClient(&api.Config{Address: a.ip + ":8500"})
}

// forEach runs f as a subtest against each agent in turn.
func (agents cluster) forEach(t *testing.T, f func(t *testing.T, a *agent, c *api.Client)) {
	for _, a := range agents {
		t.Run(a.name, func(t *testing.T) {
			c, err := a.client()
			if err != nil {
				t.Fatal(err)
			}
			f(t, a, c)
		})
	}
}

// expect marks the test as failed, without stopping it, if err is not nil or ok is
// false. It reports whether the check passed.
func expect(t *testing.T, label string, ok bool, err error) bool {
	t.Helper()
	if err != nil {
		t.Errorf("%s: %v", label, err)
	} else if !ok {
		t.Errorf("%s: unexpected result", label)
	}
	return ok && err == nil
}

// eventually polls until f returns nil. On timeout, it fails the test with the last
// error.
func eventually(t *testing.T, label string, f func() error) {
	t.Helper()
	if err := process.Poll(t.Context(), process.Timeout, f); err != nil {
		t.Errorf("%s: %v", label, err)
	}
}

// errContains reports whether err is not nil and its message contains text.
func errContains(err error, text string) bool {
	return err != nil && strings.Contains(err.Error(), text)
}
