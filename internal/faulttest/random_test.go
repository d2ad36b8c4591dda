package faulttest

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/pprof"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"praetor/internal/dev/testdepth"
	"praetor/internal/lib/slowlock"
)

var (
	fromFlag  = flag.Uint64("from", 1, "first seed to run")
	seedsFlag = flag.Uint64("seeds", 0, "number of seeds to run; 0 lets the test depth decide")
	logsFlag  = flag.Bool("logs", false, "print the agents' logs")
	faultFlag = flag.String("fault", "", "inject only the faults whose names contain this string")
)

func TestMain(m *testing.M) {
	// With one thread, a seed usually reproduces its run. The -cpu flag overrides this.
	runtime.GOMAXPROCS(1)
	os.Setenv("GOGC", "400") // stops each agent from tuning the garbage collector for itself
	debug.SetGCPercent(400)
	os.Setenv("GODEBUG", os.Getenv("GODEBUG")+",tracebacklabels=1")
	os.Exit(m.Run())
}

func TestRandomFaults(t *testing.T) {
	testdepth.SkipIfShort(t, "each seed takes seconds")
	seeds := cmp.Or(*seedsFlag, testdepth.Pick[uint64](1, 1, 12))
	for seed := *fromFlag; seed < *fromFlag+seeds; seed++ {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			rng := rand.New(rand.NewPCG(seed, 0))
			l := randomLayout(rng)
			r := simulateSeed(t, seed, l, rng)
			if r.failure == nil {
				return
			}
			flags := []string{fmt.Sprintf("-from %d -seeds 1", seed)}
			if *faultFlag != "" {
				flags = append(flags, fmt.Sprintf("-fault %q", *faultFlag))
			}
			report := r.failureReport(t, flags...)
			if k := r.failure.known; k != nil {
				t.Skipf("known failure: %s\n%s", k.name, report)
			}
			t.Error(report)
		})
	}
}

// simulateSeed runs the DNS outages that apply to l, one of requestFaults, and then a
// random plan. It returns the first run that fails, or else the last.
func simulateSeed(t *testing.T, seed uint64, l layout, rng *rand.Rand) *run {
	r, onlyAlone, turn := new(run), false, requestFaults
	if *faultFlag == "" {
		turn = turn[seed%uint64(len(turn)):][:1]
	}
	for _, f := range slices.Concat(dnsOutages, turn) {
		if !strings.Contains(f.name, *faultFlag) {
			continue
		}
		if onlyAlone = *faultFlag != ""; f.requires == nil || f.requires(l) {
			if r = simulateAlone(t, seed, l, f); r.failure != nil {
				return r
			}
		}
	}
	if onlyAlone {
		return r
	}
	plan := randomPlan(rng, l)
	addLinkOutages(rand.New(rand.NewPCG(seed, firstVisitorID)), plan)
	if *faultFlag != "" {
		plan = planMatching(t, rng, l, *faultFlag)
	}
	return simulate(t, seed, l.withRandomSizes(seed), func(o *operator) { o.runPlan(plan) })
}

// simulateAlone injects f into the first datacenter of a new cluster without workloads.
func simulateAlone(t *testing.T, seed uint64, l layout, f fault) *run {
	return simulate(t, seed, l, func(o *operator) {
		o.setUp()
		o.markUnstable()
		o.locked(func() { o.injected = append(o.injected, f.name) })
		in := &incident{operator: o, user: o.inDC(o.dcs[0])}
		in.leader = in.findLeader()
		f.inject(in)
	})
}

// planMatching returns a plan with a single fault whose name contains substr.
func planMatching(t *testing.T, rng *rand.Rand, l layout, substr string) []episode {
	matches := slices.DeleteFunc(slices.Concat(outages, linkOutages, procedures, mistakes, upheavals), func(f fault) bool {
		return !strings.Contains(f.name, substr)
	})
	if len(matches) == 0 {
		t.Fatalf("no fault name contains %q; see faults_test.go", substr)
	}
	f := pick(rng, matches...)
	if f.requires != nil && !f.requires(l) {
		t.Skipf("fault %q does not apply to this seed's layout", f.name)
	}
	quiet := slices.ContainsFunc(upheavals, func(u fault) bool { return u.name == f.name })
	return []episode{{[]fault{f}, randomDuration(rng, 0, 20*time.Second), quiet}}
}

// sleep waits in virtual time.
func sleep(d time.Duration) { time.Sleep(d) }

// simulate creates a cluster in a synctest bubble and calls scenario with its operator.
func simulate(t *testing.T, seed uint64, l layout, scenario func(*operator)) *run {
	r := &run{layout: l, seed: seed, dir: scratchDir(), warnings: map[string][]string{}}
	defer os.RemoveAll(r.dir)
	if *logsFlag {
		r.logs = os.Stdout
	}
	var virtualSeconds atomic.Int64
	defer watchForHang(seed, &virtualSeconds)()
	// The label adds the seed to the traceback if an agent panics.
	pprof.Do(t.Context(), pprof.Labels("seed", fmt.Sprint(seed)), func(context.Context) {
		synctest.Test(t, func(*testing.T) {
			r.startTime = time.Now()
			r.ctx, r.abort = context.WithCancel(context.Background())
			slog.SetDefault(r.logger("an agent")) // some panics are logged there
			c := newCluster(r)
			o := &operator{user: c.newUser(0).withoutThinkTime().withLocalAgents()}
			defer o.tearDown()
			go func() {
				for slowlock.Sleep(r.ctx, time.Second) {
					virtualSeconds.Add(1)
				}
			}()
			for _, dc := range c.dcs {
				go c.compareReplicas(dc)
			}
			o.runWorkload(func(*user) {
				if v, finished := attempt(func() { scenario(o) }); v != nil {
					panic(*v)
				} else if !finished {
					o.asserting(available).failf("an operator request failed, and no fault explains the failure")
				}
			})
		})
	})
	return r
}

// watchForHang panics if virtual time does not advance for two minutes of real time, until stop
// is called. Virtual time does not advance while a goroutine spins or waits for a sync.Mutex.
func watchForHang(seed uint64, virtualSeconds *atomic.Int64) (stop func()) {
	ctx, stop := context.WithCancel(context.Background())
	go func() {
		for last := int64(0); slowlock.Sleep(ctx, 2*time.Minute); last = virtualSeconds.Load() {
			if virtualSeconds.Load() == last {
				debug.SetTraceback("all")
				panic(fmt.Sprintf("seed %d hangs; look for a goroutine blocked on a sync.Mutex", seed))
			}
		}
	}()
	return stop
}

// tearDown stops all agents and users. If an agent leaks a goroutine, synctest panics
// afterward.
func (o *operator) tearDown() {
	o.abort()
	for _, n := range slices.Concat(o.nodes, o.guests) {
		n.kill()
	}
	o.activeUsers.Wait()
	o.external.stop()
	o.userHost.Kill()
	sleep(time.Minute) // let pending timeouts expire
}
