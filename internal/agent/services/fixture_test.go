package services

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"praetor/api"
	"praetor/catalog"
	"praetor/internal/access"
	"praetor/internal/acl"
	"praetor/internal/agent/loop"
	"praetor/internal/agent/services/definition"
	"praetor/internal/apitypes"
	"praetor/internal/datadir"
	"praetor/internal/lib/slowlock"
	"praetor/internal/localcatalog"
	"praetor/internal/state"
)

// memoryFS holds files in memory, and can fail one change to a definition.
type memoryFS struct {
	datadir.FS
	mu     sync.Mutex
	files  map[string][]byte
	failOp string // the operation that fails, after it has succeeded skip times
	skip   int

	statDelay time.Duration
}

var errDisk = errors.New("disk error")

func (m *memoryFS) failNext(op string, skip int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.failOp, m.skip = op, skip
}

func (m *memoryFS) clone() *memoryFS {
	m.mu.Lock()
	defer m.mu.Unlock()
	return &memoryFS{files: maps.Clone(m.files)}
}

func (m *memoryFS) change(op, path string, f func()) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if op == m.failOp && filepath.Dir(path) != "/data" {
		if m.skip--; m.skip == -1 {
			return errDisk
		}
	}
	if _, ok := m.files[path]; !ok && op != "write" {
		return fs.ErrNotExist
	}
	f()
	return nil
}

func (m *memoryFS) WriteFile(path string, b []byte, _ fs.FileMode) error {
	return m.change("write", path, func() { m.files[path] = b })
}

func (m *memoryFS) Rename(from, to string) error {
	return m.change("rename", from, func() { m.files[to] = m.files[from]; delete(m.files, from) })
}

func (m *memoryFS) Remove(path string) error {
	return m.change("remove", path, func() { delete(m.files, path) })
}

func (m *memoryFS) ReadFile(path string) (b []byte, err error) {
	err = m.change("read", path, func() { b = m.files[path] })
	return b, err
}

func (m *memoryFS) Mode(path string) (fs.FileMode, error) {
	time.Sleep(m.statDelay)
	_, err := m.ReadFile(path)
	return 0o600, err
}

func (m *memoryFS) List(dir string) (names []string, _ error) {
	for path := range m.clone().files {
		if filepath.Dir(path) == dir {
			names = append(names, filepath.Base(path))
		}
	}
	slices.Sort(names)
	return names, nil
}

func (*memoryFS) Mkdir(string) error { return nil }
func (*memoryFS) Sync(string) error  { return nil }

// fakeServers applies writes to a real state machine.
type fakeServers struct {
	mu     sync.Mutex
	view   *state.View
	delay  time.Duration // of a write
	denied string        // a token without permissions
	writes []string      // the token and the subject of each successful write
}

func newView() *state.View { return state.NewMachine().View }

func (s *fakeServers) with(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}

func (*fakeServers) Await(context.Context) {}

func (s *fakeServers) Write(ctx context.Context, cmd []byte) (res state.Result, err error) {
	var delay time.Duration
	if s.with(func() { delay = s.delay }); delay > 0 && !slowlock.Sleep(ctx, delay) {
		return res, ctx.Err()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	token := access.FromContext(ctx).Secret
	if token == s.denied {
		return res, acl.ErrDenied
	}
	_, payload, _ := state.SplitCommand(cmd, state.FirstLevel)
	c, _ := catalog.DecodeCommand(payload)
	if c.Op == catalog.OpDeregister {
		s.writes = append(s.writes, token+" removes "+c.Deregistration.ServiceID+c.Deregistration.CheckID)
	} else if !c.Registration.SkipNodeUpdate {
		s.writes = append(s.writes, token+" writes the node")
	}
	if c.Registration.Service != nil {
		s.writes = append(s.writes, token+" writes "+c.Registration.Service.ID)
	}
	for _, check := range c.Registration.Checks {
		s.writes = append(s.writes, token+" writes "+check.CheckID)
	}
	s.view, res, _, err = s.view.Apply(cmd)
	return res, err
}

func (s *fakeServers) NodeEntries(ctx context.Context, node string) (v localcatalog.View, _ error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if access.FromContext(ctx).Secret == s.denied {
		return v, acl.ErrDenied
	}
	v.Node, v.Services, _ = s.view.Catalog.NodeServices(node, nil)
	v.Checks, _ = s.view.Catalog.NodeChecks(node, nil)
	return v, nil
}

var testNode = catalog.Node{Node: "n", Address: "10.0.0.1"}

// A fixture is a running Registry with its disk, its configuration files and its servers.
type fixture struct {
	*Registry
	t            *testing.T
	disk         *memoryFS
	cluster      *fakeServers
	fileServices []localcatalog.Service
	stop         func()
}

func withFixture(t *testing.T, test func(*testing.T, *fixture)) {
	synctest.Test(t, func(t *testing.T) {
		f := &fixture{t: t, disk: &memoryFS{files: map[string][]byte{}}}
		f.cluster = &fakeServers{view: newView(), denied: "denied"}
		f.start()
		defer func() { f.stop() }()
		time.Sleep(time.Minute) // for the first sync
		test(t, f)
	})
}

func (f *fixture) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

// load returns a Registry that has read disk but is not running.
func (f *fixture) load(ctx context.Context, disk *memoryFS) *Registry {
	tokens := new(access.Tokens)
	f.must(tokens.Configure(access.Secrets{access.Default: "default", access.Agent: "agent", access.ServiceRegistration: "files"}))
	r, err := New(ctx, loop.NewClock(), Options{
		Local: localcatalog.Config{Node: testNode, Rand: rand.New(rand.NewPCG(1, 1))},
		Dir:   datadir.New("/data", datadir.Options{FS: disk}), Servers: f.cluster, Log: slog.New(slog.DiscardHandler),
		Tokens: tokens, AgentToken: func() access.Credential { return tokens.For(access.Agent) },
	}, f.fileServices, nil)
	f.must(err)
	return r
}

func (f *fixture) start() {
	ctx, cancel := context.WithCancel(f.t.Context())
	r := f.load(ctx, f.disk)
	var running sync.WaitGroup
	running.Go(func() { r.Run(ctx) })
	f.Registry, f.stop = r, func() { cancel(); running.Wait(); r.Close(); r.calls.Wait() }
	synctest.Wait()
}

// reload replaces the services in the configuration files.
func (f *fixture) reload(defs ...api.ServiceDefinition) error {
	f.fileServices = nil
	for _, def := range defs {
		s, _, err := definition.Service(def, localcatalog.FromFile)
		f.must(err)
		f.fileServices = append(f.fileServices, s)
	}
	unusable, err := f.ReloadDefinitions(f.t.Context(), testNode, f.fileServices, nil)
	return errors.Join(append(unusable, err)...)
}

func (f *fixture) withToken(secret string) context.Context {
	return access.Credential{Secret: secret}.NewContext(f.t.Context())
}

// catalog describes the node's entries in the catalog.
func (f *fixture) catalog() string {
	v, _ := f.cluster.NodeEntries(f.t.Context(), testNode.Node)
	return describe(v.Services, v.Checks)
}

func describe(services []*catalog.Service, checks []*catalog.Check) string {
	var items []string
	for _, s := range services {
		items = append(items, fmt.Sprintf("%s:%d", s.ID, s.Port))
	}
	for _, c := range checks {
		items = append(items, c.CheckID+"="+c.Status)
	}
	slices.Sort(items)
	return strings.Join(items, " ")
}

func ttlCheck(id, service string, ttl time.Duration) api.CheckDefinition {
	c := api.CheckDefinition{ID: id, Name: id, ServiceID: service}
	c.TTL = apitypes.Duration(ttl)
	return c
}

func service(name string, port int, checks ...api.CheckDefinition) api.ServiceDefinition {
	return api.ServiceDefinition{Name: name, Port: port, Checks: checks}
}
