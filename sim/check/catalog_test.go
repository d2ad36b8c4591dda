package check

import (
	"testing"
	"time"

	"praetor/catalog"
	"praetor/internal/server"
	"praetor/internal/state"
	"praetor/raft"
	"praetor/sim/kernel"
	"praetor/swim"
)

// fakeWorld is a run without faults, in which the catalog never changes.
type fakeWorld struct {
	World
	now, failedAt time.Duration
	hosts         []Host
	queue         kernel.Queue
}

func (w *fakeWorld) Now() time.Duration                   { return w.now }
func (w *fakeWorld) Hosts() []Host                        { return w.hosts }
func (w *fakeWorld) Disturbed() time.Duration             { return 0 }
func (w *fakeWorld) Fail(*Rule, []string, string, ...any) { w.failedAt = w.now }

type fakeHost struct {
	Host
	name  string
	agent Agent
}

func (h *fakeHost) Name() string    { return h.name }
func (h *fakeHost) ID() raft.NodeID { return raft.NodeID(h.name) }
func (h *fakeHost) Agent() Agent    { return h.agent }

// fakeLeader is n3. Its gossip lists n2 as dead, and n1 as dead until n1AliveAt.
type fakeLeader struct {
	Agent
	world     *fakeWorld
	server    fakeServer
	n1AliveAt time.Duration
}

func (a *fakeLeader) Host() Host                       { return a.world.hosts[2] }
func (a *fakeLeader) Server() Server                   { return a.server }
func (a *fakeLeader) Later(d time.Duration, do func()) { a.world.queue.Add(a.world.now+d, do) }

func (a *fakeLeader) Member(name string) (swim.Member, bool) {
	if name == "n1" && a.world.now >= a.n1AliveAt {
		return swim.Member{State: swim.Alive}, true
	}
	return swim.Member{State: swim.Dead}, true
}

type fakeServer struct {
	Server
	view *state.View
}

func (s fakeServer) View() *state.View { return s.view }

func (fakeServer) Status() *server.Status {
	st := &server.Status{Leading: true}
	st.Config.Voters = []raft.Peer{{ID: "n1"}, {ID: "n2"}, {ID: "n3"}}
	return st
}

// A leader whose gossip lists its only running follower as dead is allowed to delay
// recording a failure. It must still record the failure once gossip has recovered.
func TestLeaderIsolationExtendsReconcileDeadline(t *testing.T) {
	m := state.NewMachine()
	if _, _, err := m.Apply([]state.Entry{{Index: 1, Term: 1, Command: state.RegisterCommand(catalog.Registration{
		Node:   catalog.Node{Node: "n2", Address: "10.0.0.2"},
		Checks: []catalog.Check{{Node: "n2", CheckID: catalog.SerfHealth, Name: catalog.SerfHealthName, Status: catalog.Passing}},
	})}}); err != nil {
		t.Fatal(err)
	}
	for isolation, want := range map[time.Duration]time.Duration{
		0:               boundReconcile,
		8 * time.Second: 8*time.Second + server.StartupGrace + boundReconcile,
	} {
		w := new(fakeWorld)
		leader := &fakeLeader{world: w, server: fakeServer{view: m.View}, n1AliveAt: isolation}
		w.hosts = []Host{&fakeHost{name: "n1", agent: new(fakeLeader)}, &fakeHost{name: "n2"}, &fakeHost{name: "n3", agent: leader}}
		(&nodeChecker{World: w}).News(leader, w.hosts[1], swim.Event{Kind: swim.Failed})
		for _, ok := w.queue.Next(); ok; _, ok = w.queue.Next() {
			e := w.queue.Take()
			w.now = e.At
			e.Do()
		}
		if w.failedAt != want {
			t.Errorf("isolated for %v: invariant failed at %v, want %v", isolation, w.failedAt, want)
		}
	}
}
