package localcatalog

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"praetor/catalog"
	"praetor/internal/dev/testdepth"
)

// The test makes random additions, removals and reports while calls fail, are slow, or
// take effect despite appearing to fail. The agent restarts, and the servers lose all
// their data. Once the faults stop, the catalog must match the agent's desired state
// exactly.
func TestCatalogConvergesAfterFaults(t *testing.T) {
	for seed := range testdepth.Pick[uint64](5, 30, 120) {
		t.Run(fmt.Sprint("seed", seed), func(t *testing.T) { runRandomWorkload(t, seed) })
	}
}

func runRandomWorkload(t *testing.T, seed uint64) {
	rng := rand.New(rand.NewPCG(seed, 1))
	h := newHarness(Config{Rand: rng, OutputDelay: time.Duration(rng.IntN(2)) * time.Minute})
	injectFaults := true
	h.shouldFail = func() bool { return injectFaults && rng.IntN(4) == 0 }
	h.loseResponse = func() bool { return rng.IntN(2) == 0 }
	for step := range 200 {
		h.latency = time.Duration(rng.IntN(3)) * 500 * time.Millisecond
		randomStep(h, rng)
		h.applyEffects()
		if rng.IntN(2) == 0 {
			h.run(h.now + time.Duration(rng.Int64N(int64(20*time.Second))))
		}
		if err := h.state.checkInvariants(); err != nil {
			t.Fatalf("step %d: %v", step, err)
		}
		checkRunning(t, h)
	}

	injectFaults = false
	h.run(h.now + 5*time.Minute)
	if d := h.diff(); d != "" {
		t.Fatalf("%s\n%s", d, h.output())
	}
	// Without faults, the agent's own changes reach the catalog without a full sync.
	h.state.cfg.OutputDelay = 0
	h.state.cfg.SyncInterval = time.Hour
	h.state.SyncSoon(h.now, 0)
	h.run(h.now + 10*time.Second)
	h.output()
	for range 50 {
		h.latency = time.Duration(rng.IntN(3)) * 500 * time.Millisecond
		randomStepOfKind(h, rng, rng.IntN(12))
		h.run(h.now + time.Duration(rng.Int64N(int64(2*time.Second))))
	}
	h.run(h.now + 2*time.Minute) // long enough to deregister all critical services
	if d := h.diff(); d != "" {
		t.Fatalf("%s\n%s", d, h.output())
	}
	for _, s := range h.state.Services() {
		if !s.Synced {
			t.Errorf("service %s matches the catalog but is not marked as synced", s.Service.ID)
		}
	}
	if len(h.catalog.checks)+len(h.catalog.services) < len(h.state.checks)+len(h.state.services) {
		t.Errorf("agent still tracks removed items: %d services, %d checks", len(h.state.services), len(h.state.checks))
	}
}

// randomStep performs one random action. It uses no TTL checks, because they would
// expire and change the state again.
func randomStep(h *harness, rng *rand.Rand) { randomStepOfKind(h, rng, rng.IntN(16)) }

// randomStepOfKind performs a random action of the given kind. Kinds 0 to 11 are the
// agent's own operations. The others change the catalog directly or restart the agent.
func randomStepOfKind(h *harness, rng *rand.Rand, kind int) {
	svc := fmt.Sprint("s", rng.IntN(4))
	chk := fmt.Sprint("c", rng.IntN(6))
	status := []string{catalog.Passing, catalog.Warning, catalog.Critical}[rng.IntN(3)]
	switch kind {
	case 0, 1, 2:
		def := Service{Spec: catalog.Service{ID: svc, Service: svc, Port: rng.IntN(3), EnableTagOverride: rng.IntN(3) == 0}}
		for i := range rng.IntN(3) {
			def.Checks = append(def.Checks, randomCheck(fmt.Sprint(svc, "-", i), rng))
		}
		h.state.AddService(h.now, def, rng.IntN(2) == 0)
	case 3, 4:
		def := randomCheck(chk, rng)
		def.Source = Source(rng.IntN(2)) // a check from a file may change its owner
		if rng.IntN(2) == 0 {
			def.ServiceID = svc
		}
		h.state.AddCheck(h.now, def)
	case 5:
		h.state.RemoveService(h.now, svc)
	case 6:
		h.state.RemoveCheck(h.now, chk)
	case 7, 8, 9:
		h.state.SetCheck(h.now, chk, status, fmt.Sprint("output ", rng.IntN(3)))
		h.state.SetCheck(h.now, svc+"-0", status, "")
	case 10:
		h.state.SetMaintenance(h.now, []string{"", svc}[rng.IntN(2)], rng.IntN(2) == 0, "")
	case 11:
		h.state.ReplaceFileDefinitions(h.now, []Service{{Spec: catalog.Service{ID: svc, Service: svc}}}, []Check{randomCheck(chk, rng)})
	case 12:
		h.catalog.services[svc] = catalog.Service{ID: svc, Service: svc, Tags: []string{"foreign"}}
	case 13:
		h.catalog.checks[chk] = catalog.Check{CheckID: chk, Status: status}
	case 14:
		if rng.IntN(4) == 0 {
			h.catalog.wipe()
		}
		h.state.SyncSoon(h.now, time.Second)
	case 15:
		if rng.IntN(4) == 0 {
			h.running = map[string]bool{}
			h.start(h.state.cfg)
			for range rng.IntN(6) { // before the first full sync
				randomStepOfKind(h, rng, rng.IntN(5))
			}
		}
	}
}

func randomCheck(id string, rng *rand.Rand) Check {
	kinds := []Probe{
		{Kind: KindTCP, Target: "localhost:1", Interval: 10 * time.Second},
		{Kind: KindScript, Args: []string{"true"}, Interval: 10 * time.Second},
		{Kind: KindAlias, Target: "s1"},
		{Kind: KindAlias},
	}
	return Check{ID: id, Probe: kinds[rng.IntN(len(kinds))], Policy: Policy{DeregisterAfter: time.Duration(rng.IntN(2)) * time.Minute}}
}

// checkRunning verifies that the running checks are exactly the active ones.
func checkRunning(t *testing.T, h *harness) {
	t.Helper()
	want := matchingKeys(h.state.checks, func(c *check) bool { return !c.removed && c.def.Probe.Kind.RunsPeriodically() })
	if got := sortedKeys(h.running); !slices.Equal(got, want) {
		t.Fatalf("running checks = %v, want %v", got, want)
	}
}

// While nothing changes, an agent reads the catalog once a minute and makes no
// other calls.
func TestIdleAgentMakesNoWrites(t *testing.T) {
	h := newHarness(Config{})
	h.state.AddService(0, Service{
		Spec: catalog.Service{Service: "web"}, Checks: []Check{{Probe: Probe{Kind: KindTCP, Target: "a:1", Interval: time.Second}}},
	}, false)
	h.state.SetCheck(h.now, "service:web", catalog.Critical, "connection refused")
	h.run(10 * time.Second)
	if startup := h.output(); !strings.Contains(startup, "-> register") {
		t.Fatalf("no registration at startup:\n%s", startup)
	}
	for range 3600 {
		h.state.SetCheck(h.now, "service:web", catalog.Critical, "connection refused")
		h.applyEffects()
		h.run(h.now + time.Second)
	}
	out := h.output()
	writes := strings.Count(out, "-> register") + strings.Count(out, "-> deregister")
	// Allow 3 calls at startup and a full sync every 30 s, the shortest jittered
	// interval.
	if id := h.state.sync.lastID; writes > 0 || id > 3+2*60 {
		t.Errorf("%d writes and %d calls in an hour, want no writes and at most 123 calls", writes, id)
	}
}

func TestDefinitionsRoundTrip(t *testing.T) {
	rng := rand.New(rand.NewPCG(7, 7))
	for i := range 100 {
		def := Service{
			Spec: catalog.Service{ID: fmt.Sprint(i), Service: "web", Tags: []string{"a", "b"}, Meta: map[string]string{"k": "v"}},
		}
		def.Checks = []Check{randomCheck("x", rng), randomCheck("y", rng)}
		want, _, err := def.Normalized()
		if err != nil {
			t.Fatal(err)
		}
		b, err := EncodeService(want)
		if err != nil {
			t.Fatal(err)
		}
		got, err := DecodeService(b)
		if err != nil || fmt.Sprintf("%+v", got) != fmt.Sprintf("%+v", want) {
			t.Fatalf("got %+v, %v\nwant %+v", got, err, want)
		}
		b, err = EncodeCheck(want.Checks[0])
		if err != nil {
			t.Fatal(err)
		}
		check, err := DecodeCheck(b)
		if err != nil || fmt.Sprintf("%+v", check) != fmt.Sprintf("%+v", want.Checks[0]) {
			t.Fatalf("got %+v, %v\nwant %+v", check, err, want.Checks[0])
		}
	}
}

func FuzzDecode(f *testing.F) {
	b, _ := EncodeService(Service{Spec: catalog.Service{Service: "web"}, Checks: []Check{{ID: "c", Probe: Probe{Kind: KindTTL, TTL: 1}}}})
	f.Add(b)
	f.Add([]byte(`{"Version":1,"Check":{"ID":"a","Probe":{"Kind":"http","Target":"http://x","Interval":1000000000}}}`))
	f.Fuzz(func(t *testing.T, b []byte) {
		if d, err := DecodeService(b); err == nil {
			s := newHarness(Config{}).state
			if err := s.AddService(0, d, true); err != nil {
				t.Errorf("AddService rejected a decoded definition: %v", err)
			}
		}
		if d, err := DecodeCheck(b); err == nil {
			d.ServiceID = ""
			if err := newHarness(Config{}).state.AddCheck(0, d); err != nil {
				t.Errorf("AddCheck rejected a decoded definition: %v", err)
			}
		}
	})
}
