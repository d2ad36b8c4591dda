package agent

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"praetor/internal/dev/loopback"
	"praetor/internal/dev/testdepth"
	"praetor/swim"
)

// wanFixture runs servers of several datacenters in this process, on loopback
// addresses.
type wanFixture struct {
	t          *testing.T
	addrPrefix string
	dirs       map[int]string
}

// start starts server sN at the address that ends in N. The server keeps its data
// across restarts.
func (w *wanFixture) start(n int, flags ...string) agentAPI {
	w.t.Helper()
	if w.dirs[n] == "" {
		w.dirs[n] = w.t.TempDir()
	}
	ip := w.addrPrefix + fmt.Sprint(n)
	args := append([]string{"-server", "-node=s" + fmt.Sprint(n), "-data-dir=" + w.dirs[n]}, flags...)
	a, err := startAgent(w.t, ip, args)
	if err != nil {
		w.t.Fatal(err)
	}
	return agentAPI{a, a.services}
}

// waitForMembers waits until the agent's live WAN members are exactly those in want.
func (w *wanFixture) waitForMembers(a agentAPI, want string) {
	w.t.Helper()
	var got []string
	defer func() {
		if w.t.Failed() {
			w.t.Logf("%s sees %v", a.cfg.Node.Name, got)
		}
	}()
	eventually(w.t, fmt.Sprintf("%s sees %s", a.cfg.Node.Name, want), func() bool {
		got = nil
		for _, m := range a.server.federation.Pool.Members() {
			if m.State == swim.Alive {
				got = append(got, m.Name)
			}
		}
		return slices.Equal(got, strings.Fields(want))
	})
}

func (w *wanFixture) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func TestServersJoinAndLeaveWANTogether(t *testing.T) {
	testdepth.SkipIfShort(t, "runs several datacenters of whole agents")
	w := wanFixture{t, loopback.Net(t), map[int]string{}}
	s1 := w.start(1, "-bootstrap")
	s2 := w.start(2, "-serf-wan-port=9302", "-retry-join="+w.addrPrefix+"1")
	s4 := w.start(4, "-bootstrap", "-datacenter=dc2")
	defer func() { s1.Stop(); s2.Stop(); s4.Stop() }()
	w.waitForMembers(s1, "s1.dc1 s2.dc1")
	w.must(s4.Join(t.Context(), w.addrPrefix+"1", true))
	for _, a := range []agentAPI{s1, s2, s4} {
		w.waitForMembers(a, "s1.dc1 s2.dc1 s4.dc2")
	}

	w.must(s2.LeaveWAN(t.Context()))
	w.waitForMembers(s1, "s1.dc1 s2.dc1")
	w.waitForMembers(s2, "s1.dc1 s2.dc1")
	w.waitForMembers(s4, "s4.dc2")
	if err := s4.Join(t.Context(), w.addrPrefix+"1", true); err == nil {
		t.Error("dc2 joined dc1 after dc1 left the WAN pool, want an error")
	}
	s1.Stop()
	s1 = w.start(1, "-retry-join="+w.addrPrefix+"2", "-retry-join-wan="+w.addrPrefix+"4")
	w.waitForMembers(s1, "s1.dc1 s2.dc1")

	if err := s1.Join(t.Context(), w.addrPrefix+"9", true); err == nil {
		t.Error("Join to an unused address succeeded, want an error")
	}
	w.waitForMembers(s1, "s1.dc1 s2.dc1")
	w.must(s1.Join(t.Context(), w.addrPrefix+"4", true))
	for _, a := range []agentAPI{s1, s2, s4} {
		w.waitForMembers(a, "s1.dc1 s2.dc1 s4.dc2")
	}
}

func TestClustersWithSameNameCannotJoin(t *testing.T) {
	testdepth.SkipIfShort(t, "starts several clusters")
	w := wanFixture{t, loopback.Net(t), map[int]string{}}
	s1, s9 := w.start(1, "-bootstrap"), w.start(9, "-bootstrap")
	defer func() { s1.Stop(); s9.Stop() }()
	for _, a := range []agentAPI{s1, s9} {
		eventually(t, "the tags include the cluster ID", func() bool {
			m := a.server.federation.Pool.Members()[0]
			return m.Tags["cluster"] != "0"
		})
	}
	err := s1.Join(t.Context(), w.addrPrefix+"9", true)
	if err == nil || !strings.Contains(err.Error(), "-datacenter") {
		t.Errorf("Join() = %v, want an error that mentions -datacenter", err)
	}
	w.waitForMembers(s9, "s9.dc1")
}
