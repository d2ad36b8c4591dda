// Package apitest provides a fake Store and Agent for testing code that talks to an
// agent over HTTP. They need no cluster: the store runs the real state machines without
// a Raft log, and the agent records the calls it receives. The package is exported only
// for the project's own tests; applications should not import it.
//
//	store, agent := apitest.NewStore(), &apitest.Agent{}
//	a := api.New(api.Config{Datacenter: "dc1", Store: store, Agent: agent})
package apitest

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"praetor/api"
	"praetor/catalog"
	"praetor/internal/acl"
	"praetor/internal/server"
	"praetor/internal/state"
	"praetor/kv"
	"praetor/raft"
	"praetor/swim/keyring"
)

// Store is an api.Store that acts as a single-server leader. It runs the real state
// machines without a Raft log. Each write gets its own index, starting at 11.
type Store struct {
	mu    sync.Mutex // held while a command is applied
	view  atomic.Pointer[state.View]
	modes []state.ReadMode
	calls []string

	// These fields control what the methods return. Set them only between requests.
	Known bool          // whether a leader is known
	Age   time.Duration // staleness of the state, as returned by Contact
	Old   bool          // simulates a cluster in which a server runs the first release
	Fail  error         // if not nil, returned by every method that needs a leader
	// Health is the leader's server health report.
	Health server.Health
}

// NewStore returns an empty store that reports three healthy servers, with n1 as the
// leader.
func NewStore() *Store {
	s := &Store{Known: true, Health: healthyReport()}
	s.view.Store(&state.View{Index: 10, KV: kv.New(), Catalog: catalog.New(), ACL: acl.New()})
	return s
}

// View implements api.Store.
func (s *Store) View() *state.View { return s.view.Load() }

// Barrier implements api.Store: it never waits.
func (s *Store) Barrier(_ context.Context, mode state.ReadMode) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.modes = append(s.modes, mode)
	return s.Fail
}

// Modes returns the read modes passed to Barrier since the last call to Modes.
func (s *Store) Modes() (modes []state.ReadMode) {
	s.mu.Lock()
	defer s.mu.Unlock()
	modes, s.modes = s.modes, nil
	return modes
}

// Put writes a key and returns the index. It panics if the write fails.
func (s *Store) Put(key, value string) uint64 {
	res, err := s.Write(context.Background(), state.KVCommand(kv.Command{Key: key, Value: []byte(value)}))
	if err != nil || !res.OK {
		panic(fmt.Sprintf("put %q: %+v, %v", key, res, err))
	}
	return res.Index
}

// Write implements api.Store: it applies one command as one log entry. History starts
// with the first command that requires it, such as one that tracks a prefix, and its
// clock does not advance.
func (s *Store) Write(ctx context.Context, cmd []byte) (state.Result, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.Fail != nil {
		return state.Result{}, s.Fail
	}
	if max(s.View().Level, state.RequiredLevel([][]byte{cmd})) >= state.HistoryLevel &&
		s.View().NeedsStamp(cmd, false) {
		cmd = state.Stamp(cmd, time.Date(2030, 1, 2, 13, 0, 0, 0, time.UTC), state.Accessor(ctx))
	}
	view, res, notify, err := s.view.Load().Apply(cmd)
	if err != nil {
		return state.Result{}, err
	}
	s.view.Store(view)
	notify()
	return res, nil
}

// Restart saves the state and loads it again, as happens when a server restarts
// or receives a snapshot.
func (s *Store) Restart() {
	s.mu.Lock()
	defer s.mu.Unlock()
	var buf bytes.Buffer
	if err := state.SaveView(&buf, s.view.Load()); err != nil {
		panic(err)
	}
	view, err := state.LoadView(&buf)
	if err != nil {
		panic(err)
	}
	s.view.Store(view)
}

// Renew implements api.Store. Sessions never expire in this store.
func (s *Store) Renew(_ context.Context, session string) (*kv.Session, error) {
	found, _ := s.View().KV.Session(session, nil)
	return found, s.Fail
}

// Level implements api.Store.
func (s *Store) Level() state.Level {
	if s.Old {
		return state.FirstLevel
	}
	return state.NewestLevel
}

// Contact implements api.Store.
func (s *Store) Contact() (bool, time.Duration) { return s.Known, s.Age }

// Leader implements api.Store.
func (s *Store) Leader() string {
	if !s.Known {
		return ""
	}
	return "10.0.0.1:8300"
}

// Peers implements api.Store. It returns three servers.
func (s *Store) Peers() []string {
	return []string{"10.0.0.1:8300", "10.0.0.2:8300", "10.0.0.3:8300"}
}

// healthyReport returns a health report for three healthy servers.
func healthyReport() server.Health {
	h := server.Health{Healthy: true, FailureTolerance: 1}
	for i := 1; i <= 3; i++ {
		h.Servers = append(h.Servers, server.ServerHealth{
			ID: raft.NodeID(fmt.Sprintf("id-%d", i)), Name: fmt.Sprintf("n%d", i),
			Address: fmt.Sprintf("10.0.0.%d:8300", i),
			Gossip:  "alive", Version: "0.1.0", Leader: i == 1, Voter: true, Healthy: true,
			StableFor: time.Hour, LastContact: time.Duration(i-1) * 12500 * time.Microsecond,
			LastTerm: 4, LastIndex: 10,
		})
	}
	return h
}

// RaftServers implements api.Operator. It returns the servers in Health.
func (s *Store) RaftServers() (servers []api.RaftServer, index uint64) {
	for _, h := range s.Health.Servers {
		servers = append(servers, api.RaftServer{
			ID: string(h.ID), Node: h.Name, Address: h.Address, Leader: h.Leader, Voter: h.Voter,
		})
	}
	return servers, 7
}

// ServerHealth implements api.Operator.
func (s *Store) ServerHealth(context.Context) (server.Health, error) { return s.Health, s.Fail }

// Transfer implements api.Operator. It fails for the unknown voter "id-9".
func (s *Store) Transfer(_ context.Context, id string) error {
	s.record("transfer to %q", id)
	if id == "id-9" {
		return api.Invalidf("transfer leadership: no voter has the ID %q", id)
	}
	return s.Fail
}

// RemovePeer implements api.Operator. It fails for the unknown server "id-9".
func (s *Store) RemovePeer(_ context.Context, id, addr string) error {
	s.record("remove peer id=%q address=%q", id, addr)
	if id == "id-9" {
		return api.Invalidf("remove peer: no server in the Raft configuration has the ID %q", id)
	}
	return s.Fail
}

func (s *Store) record(format string, args ...any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.calls = append(s.calls, fmt.Sprintf(format, args...))
}

// Took returns and clears the recorded operator calls, one line each.
func (s *Store) Took() (calls []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	calls, s.calls = s.calls, nil
	return calls
}

// Agent is an api.Agent that stores registrations in memory and records the calls it
// receives. The zero value is ready to use.
type Agent struct {
	mu              sync.Mutex
	calls           []string
	services        []*catalog.Service
	checks          []*catalog.Check
	events          []api.UserEvent
	eventAdded      chan struct{} // closed when an event arrives; nil if there are no waiters
	servicesChanged chan struct{} // closed when the services change; nil if there are no waiters
}

func (a *Agent) record(format string, args ...any) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.calls = append(a.calls, fmt.Sprintf(format, args...))
}

// Took returns and clears the recorded calls, one line each.
func (a *Agent) Took() (calls []string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	calls, a.calls = a.calls, nil
	return calls
}

// Members implements api.Agent. It returns a live server and a failed client.
func (a *Agent) Members(wan bool) []api.Member {
	if wan {
		return nil
	}
	return []api.Member{
		{Name: "n1", Addr: "10.0.0.1", Port: 8301, Status: api.MemberAlive,
			ProtocolMin: 1, ProtocolMax: 1, ProtocolCur: 1,
			Tags: map[string]string{"role": "consul", "dc": "dc1", "build": "0.1.0:abc", "port": "8300"}},
		{Name: "web1", Addr: "10.0.0.11", Port: 8301, Status: api.MemberFailed,
			ProtocolMin: 1, ProtocolMax: 1, ProtocolCur: 1},
	}
}

// Self implements api.Agent.
func (a *Agent) Self() api.Self {
	return api.Self{
		Config: api.SelfConfig{
			Datacenter: "dc1", NodeName: "n1", NodeID: "1b662d97-8b5c-3cc2-0ac0-96f55ad423b5",
			Server: true, Version: "0.1.0",
		},
		Member: a.Members(false)[0],
		Stats:  map[string]map[string]string{"raft": {"state": "Leader", "term": "4"}},
	}
}

// Join implements api.Agent. It fails for the unreachable address 10.9.9.9.
func (a *Agent) Join(_ context.Context, addr string, wan bool) error {
	a.record("join %s wan=%v", addr, wan)
	switch addr {
	case "10.9.9.9":
		return fmt.Errorf("join 10.9.9.9:8301: connection refused")
	case "10.9.9.9:8500":
		return fmt.Errorf("join %s: no answer over the stream in time", addr)
	}
	return nil
}

// Leave implements api.Agent.
func (a *Agent) Leave(context.Context) error { a.record("leave"); return nil }

// LeaveWAN implements api.WANPool.
func (a *Agent) LeaveWAN(context.Context) error { a.record("leave-wan"); return nil }

// ForceLeave implements api.Agent. It fails for the unknown member "nobody".
func (a *Agent) ForceLeave(_ context.Context, name string, prune bool) error {
	a.record("force-leave %s prune=%v", name, prune)
	if name == "nobody" {
		return api.NotFoundf("agent: No node found with name %q", name)
	}
	return nil
}

// Keyring implements api.Agent for a pool of two members. Both have the first key, and
// one has the second. Requests with a 24-byte key fail.
func (a *Agent) Keyring(_ context.Context, req keyring.Request, localOnly bool) ([]api.Keyring, error) {
	const one, two = "AAECAwQFBgcICQoLDA0ODw==", "Dw4NDAsKCQgHBgUEAwIBAA=="
	if req.Op != keyring.List {
		a.record("keyring %v %s", req.Op, req.Key.Encode())
	} else if localOnly {
		a.record("keyring list local-only")
	}
	ring := api.Keyring{
		Datacenter: "dc1", NumNodes: 2,
		Keys: map[string]int{one: 2, two: 1}, PrimaryKeys: map[string]int{one: 2},
	}
	// A 24-byte key is 32 characters long in base64.
	if len(req.Key.Encode()) == 32 {
		ring.Error = "1/2 nodes reported failure"
		ring.Note("n2", "it is not installed")
	}
	return []api.Keyring{ring}, nil
}

// Reload implements api.Agent.
func (a *Agent) Reload(context.Context) error { a.record("reload"); return nil }

// Fire implements api.Agent. Event IDs end in a sequence number that starts at 1.
func (a *Agent) Fire(_ context.Context, e api.UserEvent) (api.UserEvent, error) {
	a.record("fire %s node=%q service=%q tag=%q %q", e.Name, e.NodeFilter, e.ServiceFilter, e.TagFilter, e.Payload)
	a.mu.Lock()
	defer a.mu.Unlock()
	e.LTime = uint64(len(a.events) + 1)
	e.ID = fmt.Sprintf("b54fe110-7af5-cafc-d1fb-%012x", e.LTime)
	a.events = append(a.events, e)
	if a.eventAdded != nil {
		close(a.eventAdded)
		a.eventAdded = nil
	}
	return e, nil
}

// Events implements api.Agent.
func (a *Agent) Events() ([]api.UserEvent, <-chan struct{}) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.eventAdded == nil {
		a.eventAdded = make(chan struct{})
	}
	return slices.Clone(a.events), a.eventAdded
}

// Metrics implements api.Agent.
func (a *Agent) Metrics() api.Metrics {
	return api.Metrics{Gauges: []api.Gauge{{Name: "consul.raft.applied_index", Value: 10}}}
}

// Host implements api.Agent.
func (a *Agent) Host() api.Host {
	return api.Host{Host: api.HostInfo{Hostname: "n1", OS: "linux"}, CollectionTime: 1}
}

// Monitor implements api.Agent. It writes one line that echoes its parameters.
func (a *Agent) Monitor(_ context.Context, level slog.Level, asJSON bool, write func(line []byte) error) {
	// A nil line signals that the subscription is active.
	_ = write(nil)
	_ = write(fmt.Appendf(nil, "level=%v json=%v\n", level, asJSON))
}

// Services implements api.Agent.
func (a *Agent) Services() []*catalog.Service {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Clone(a.services)
}

// WatchServices implements api.Agent.
func (a *Agent) WatchServices() ([]*catalog.Service, <-chan struct{}) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.servicesChanged == nil {
		a.servicesChanged = make(chan struct{})
	}
	return slices.Clone(a.services), a.servicesChanged
}

// setServices replaces the services and wakes all watchers.
func (a *Agent) setServices(services []*catalog.Service) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.services = services
	if a.servicesChanged != nil {
		close(a.servicesChanged)
		a.servicesChanged = nil
	}
}

// Checks implements api.Agent.
func (a *Agent) Checks() []*catalog.Check { return a.checks }

// RegisterService implements api.Agent.
func (a *Agent) RegisterService(_ context.Context, d api.ServiceDefinition, replace bool) error {
	b, err := json.Marshal(d)
	a.record("register service replace=%v %s", replace, b)
	s := &catalog.Service{ID: d.ID, Service: d.Name, Tags: d.Tags, Port: d.Port, Address: d.Address, Meta: d.Meta}
	if s.ID == "" {
		s.ID = d.Name
	}
	if d.Weights != nil {
		s.Weights = *d.Weights
	}
	others := slices.DeleteFunc(a.Services(), func(old *catalog.Service) bool { return old.ID == s.ID })
	a.setServices(append(others, s))
	return err
}

// DeregisterService implements api.Agent.
func (a *Agent) DeregisterService(_ context.Context, id string) error {
	a.record("deregister service %s", id)
	before := a.Services()
	after := slices.DeleteFunc(slices.Clone(before), func(s *catalog.Service) bool { return s.ID == id })
	a.setServices(after)
	if len(after) == len(before) {
		return api.NotFoundf("Unknown service ID %q. Ensure that the service ID is passed, not the service name.", id)
	}
	return nil
}

// RegisterCheck implements api.Agent.
func (a *Agent) RegisterCheck(_ context.Context, d api.CheckDefinition) error {
	b, err := json.Marshal(d)
	a.record("register check %s", b)
	a.checks = append(a.checks, &catalog.Check{Node: "n1", CheckID: d.Name, Name: d.Name, Status: catalog.Critical})
	return err
}

// DeregisterCheck implements api.Agent.
func (a *Agent) DeregisterCheck(_ context.Context, id string) error {
	a.record("deregister check %s", id)
	if id == "nothing" {
		return unknownCheck(id)
	}
	return nil
}

func unknownCheck(id string) error {
	return api.NotFoundf("Unknown check ID %q. Ensure that the check ID is passed, not the check name.", id)
}

// UpdateTTL implements api.Agent. It creates the check if necessary. An ID of the form
// "service:ID" attaches the check to that service. It fails for the unknown check
// "nothing".
func (a *Agent) UpdateTTL(_ context.Context, id, status, output string) error {
	a.record("update %s %s %d bytes: %.40q", id, status, len(output), output)
	if id == "nothing" {
		return unknownCheck(id)
	}
	service, _ := strings.CutPrefix(id, "service:")
	if service == id {
		service = ""
	}
	a.checks = slices.DeleteFunc(a.checks, func(c *catalog.Check) bool { return c.CheckID == id })
	a.checks = append(a.checks, &catalog.Check{
		Node: "n1", CheckID: id, Name: id, Status: status, Output: output, ServiceID: service,
	})
	return nil
}

// Maintenance implements api.Agent.
func (a *Agent) Maintenance(_ context.Context, service string, on bool, reason string) error {
	a.record("maintenance %q on=%v %q", service, on, reason)
	if service == "nothing" {
		return api.NotFoundf("Unknown service ID %q. Ensure that the service ID is passed, not the service name.", service)
	}
	return nil
}

var (
	_ api.Store = (*Store)(nil)
	_ api.Agent = (*Agent)(nil)
)
