package world

import (
	"math"
	"strings"
	"testing"

	"praetor/internal/dev/testdepth"
	"praetor/sim/fault"
	"praetor/sim/scenario"
)

// faultScenarios holds, for each fault kind, a scenario in which the fault must have an
// effect and the cluster must then recover.
var faultScenarios = map[fault.Kind]string{
	fault.Loss:      "network loss=10%\nwait 10s\nnetwork loss=0%\n",
	fault.Burst:     "network burst=2%\nwait 20s\nnetwork burst=0%\n",
	fault.Duplicate: "network duplicate=10%\nwait 10s\n",
	fault.Reorder:   "network reorder=30%\nwait 30s\n",
	fault.Tail:      "network tail=5%\nwait 10s\nnetwork tail=0%\n",
	fault.Flip:      "network flip=5%\nwait 10s\nnetwork flip=0%\n",
	fault.Garble:    "network garble=1%\nwait 10s\nnetwork garble=0%\n",
	fault.Reset:     "network reset=1%\nwait 10s\nnetwork reset=0%\n",

	fault.Delay:    "network delay=5ms jitter=10ms\nwait 5s\n",
	fault.SlowLink: "network bandwidth=20000\nput a 1 size=4000\nwait 5s\nnetwork bandwidth=0\n",
	fault.Lose:     "lose n1 -> n2 append #3\nwait 5s\n",
	fault.Double:   "double n1 -> n2 gossip #3\nwait 5s\n",
	fault.Late:     "delay all -> all append #3 by 150ms\nwait 5s\n",
	fault.Clog:     "clog n1 n2 for 2s\nwait 5s\n",
	fault.Cut:      "cut n1 n2\nwait 5s\nheal\n",
	fault.OneWay:   "cut n1 -> n2\nwait 5s\nheal\n",
	fault.Isolate:  "isolate n2\nwait 5s\nheal\n",
	fault.Halves:   "partition halves\nwait 5s\nheal\n",
	fault.Ring:     "server n4 joins n1\nwait 5s\npartition ring\nwait 5s\nheal\n",
	fault.Bridge:   "partition bridge\nwait 5s\nheal\n",

	fault.Crash:      "crash n2\nwait 5s\nrestart n2\n",
	fault.Kill:       "kill n2\nwait 5s\nrestart n2\n",
	fault.Restart:    "kill n2\nrestart n2\n",
	fault.Bounce:     "bounce all\n",
	fault.Pause:      "pause leader for 3s\nwait 5s\n",
	fault.Suspend:    "pause leader for 3s clock=set\nwait 5s\n",
	fault.SlowCPU:    "cpu n2 cost=20ms\nwait 10s\ncpu n2 cost=0s\n",
	fault.Offset:     "clock n2 offset=1h\nbounce n2\nwait 2s\n",
	fault.Drift:      "clock n2 drift=20000\nbounce n2\nwait 5s\n",
	fault.Jump:       "clock n2 jump=10s\nwait 5s\n",
	fault.Wipe:       "kill n3\nwipe n3\nrestart n3\n",
	fault.Rewind:     "backup n3\nwait 1s\nkill n3\nrewind n3\nrestart n3\n",
	fault.Replace:    "kill n3\nwait 20s\nreplace n3\nrestart n3\nwait 20s\n",
	fault.Move:       "kill n3\nmove n3\nrestart n3\n",
	fault.OldProgram: "binary n3 speaks=older\nwait 5s\nbinary n3 speaks=same\n",
	fault.NewProgram: "binary n3 speaks=newer\nwait 5s\n",
	fault.Timing:     "timing n3 multiplier=3\nbounce n3\nwait 5s\n",
	fault.Key:        "rekey n3 1\nwait 5s\nrekey n3 0\n",

	fault.SlowDisk:  "disk n1 sync=50ms\nput a 1\n",
	fault.SyncFails: "disk n2 fail=sync\nput a 1\nwait 1s\nrestart n2\n",

	fault.EIO:             "disk n2 eio=2%\nwait 5s\ndisk all fail=none\nrestart all\n",
	fault.Full:            "disk n2 full=5%\nwait 5s\ndisk all fail=none\nrestart all\n",
	fault.SyncRate:        "disk n2 fsync=5%\nwait 5s\ndisk all fail=none\nrestart all\n",
	fault.Stall:           "disk n2 stall=20%\nwait 5s\ndisk all fail=none\n",
	fault.Rot:             "kill n3\nrot n3\nrot n3\nrot n3\nrestart n3\nexpect down n3\n",
	fault.CrashOpening:    "bounce n2\ndoom n2 at=open\nbounce n2\nwait 1s\nrestart n2\n",
	fault.CrashSaving:     "doom n2 at=save\nwait 20s\nexpect down n2\nrestart n2\n",
	fault.CrashInstalling: "isolate n3\nwait 15s\ndoom n3 at=install\nheal\nwait 15s\nexpect down n3\nrestart n3\n",
	fault.CrashCompacting: "doom n2 at=compact\nwait 60s\nexpect down n2\nrestart n2\n",
	fault.UnsyncedLost:    "wait 500ms\ncrash all\nrestart all\nwait 1500ms\ncrash all\nrestart all\nwait 2s\ncrash all\nrestart all\n",
	fault.UnsyncedTorn:    "disk all sync=30ms\nwait 2s\ncrash all\nrestart all\nwait 3s\ncrash all\nrestart all\nwait 3s\ncrash all\nrestart all\nwait 3s\ncrash all\nrestart all\n",
	fault.UnsyncedKept:    "disk all sync=30ms\nwait 2s\ncrash all\nrestart all\nwait 3s\ncrash all\nrestart all\n",

	fault.Join:       "server n4 joins n1\nwait 5s\n",
	fault.Leave:      "server n4 joins n1\nwait 20s\nleave n4\n",
	fault.ForceLeave: "server n4 joins n1\nwait 20s\ncrash n4\nwait 20s\nforce-leave n4\nwait 5s\nrestart n4\n",
	fault.Resign:     "resign leader\nwait 2s\nrestart all\n",

	fault.Demote:   "server n4 joins n1\nwait 20s\ndemote n4\nwait 150s\n",
	fault.Transfer: "transfer n3\nwait 2s\n",

	fault.Dark:     twoDatacenters + "dark dc2\nwait 5s\nheal\n",
	fault.Apart:    twoDatacenters + "cut dc1 dc2\nwait 5s\nheal\n",
	fault.Firewall: twoDatacenters + "firewall dc1 dc2 drops=gossip\nwait 5s\nfirewall dc1 dc2 drops=nothing\n",

	fault.GiveUp:      "clients 20 think=10ms\nisolate leader\nwait 5s\nheal\n",
	fault.Retry:       "clients 20 think=10ms\nisolate leader\nwait 5s\nheal\n",
	fault.OldIndex:    "clients 20 think=10ms\nwait 5s\n",
	fault.ClientCrash: "clients 20 think=10ms\nwait 5s\n",
}

// twoDatacenters is a scenario prefix that starts a cluster in each of two datacenters.
const twoDatacenters = "datacenters 2\nexpect datacenters 2 within 60s\n"

// Every fault kind fires and has an effect, and the cluster survives it.
func TestEveryFaultKindHasEffect(t *testing.T) {
	testdepth.SkipIfShort(t, "it runs a scenario for each kind of fault")
	for f := range fault.Kinds {
		t.Run(f.String(), func(t *testing.T) {
			t.Parallel()
			text, ok := faultScenarios[f]
			if !ok {
				t.Fatal("faultScenarios has no entry for this fault")
			}
			if !strings.HasPrefix(text, twoDatacenters) {
				text = strings.Replace(threeServers, "expect=3", "expect=3 snapshot=20", 1) + "clients 2 think=50ms\n" + text
			}
			sc, err := scenario.Parse("shows", text+"expect leader within 30s\nquiet 40s\n")
			if err != nil {
				t.Fatal(err)
			}
			r, err := Play(sc, Options{Seed: 1})
			if err != nil || r.Failure != nil {
				t.Fatal(err, r.Failure)
			}
			if row := r.Ledger.Rows()[f]; row.Configured == 0 || row.Fired == 0 || row.Effective == 0 {
				t.Errorf("ledger row = %+v, want nonzero counts", row)
			}
		})
	}
}

// Given enough trials, each fault fires within 10% of its configured rate.
func TestFaultsFireAtConfiguredRate(t *testing.T) {
	testdepth.SkipIfShort(t, "it needs many packets to measure a rate")
	w := newWorld(1, "", nil, false)
	streams := faultStreams{name: "test"}
	for f := range fault.Kinds {
		if !f.IsRate() {
			continue
		}
		for _, p := range []fault.PPM{1000, 50_000, 500_000} {
			const want = 2000
			n := want * fault.Million / int(p)
			got := 0.0
			for range n {
				if streams.roll(w, f, p) {
					got++
				}
			}
			if math.Abs(got-want) > want/10 {
				t.Errorf("%s at %d ppm fired %.0f times in %d trials, want %d", f, p, got, n, want)
			}
		}
		// Each of the three rates contributes 2000 expected faults.
		if row := w.ledger.Rows()[f]; math.Abs(row.Configured-6000) > 1 || math.Abs(float64(row.Fired)-6000) > 600 {
			t.Errorf("ledger row = %+v, want about 6000 configured and fired", row)
		}
	}
}

// After "disk crash=MODE", a crash treats all unsynced writes as that mode says, until
// "crash=any" makes it random again.
func TestCrashModeControlsUnsyncedWrites(t *testing.T) {
	for mode, kind := range map[string]fault.Kind{"lost": fault.UnsyncedLost, "kept": fault.UnsyncedKept} {
		sc, err := scenario.Parse("leaves", threeServers+"disk all sync=50ms crash="+mode+
			"\nput a 1 nowait=1 outcome=any\nwait 10ms\ncrash all\ndisk all crash=any\nrestart all\nexpect leader within 5s\n")
		if err != nil {
			t.Fatal(err)
		}
		r, err := Play(sc, Options{Seed: 1})
		if err != nil || r.Failure != nil {
			t.Fatal(err, r.Failure)
		}
		for k := fault.UnsyncedLost; k <= fault.UnsyncedKept; k++ {
			if row := r.Ledger.Rows()[k]; (row.Fired > 0) != (k == kind) || row.Fired != row.Effective {
				t.Errorf("crash=%s: unexpected ledger row %+v", mode, row)
			}
		}
	}
	if sc, err := scenario.Parse("leaves", threeServers+"disk all crash=half\n"); err == nil {
		if _, err := Play(sc, Options{Seed: 1}); err == nil || !strings.Contains(err.Error(), "lost, torn, kept or any") {
			t.Error(err)
		}
	}
}
