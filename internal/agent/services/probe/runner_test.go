package probe

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"praetor/catalog"
	"praetor/internal/localcatalog"
)

// recorder records a Runner's reports and their times.
type recorder struct {
	start time.Time
	mu    sync.Mutex
	times []time.Duration
	last  string
}

func (r *recorder) report(id, status, output string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.times = append(r.times, time.Since(r.start))
	r.last = id + " " + status + " " + output
}

func (r *recorder) count() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.times)
}

// newTestRunner returns a Runner whose checks take the given time and pass.
func newTestRunner(runTime time.Duration) (*Runner, *recorder) {
	rec := &recorder{start: time.Now()}
	r := New(Options{Scripts: true, Report: rec.report})
	r.probe = func(ctx context.Context, def localcatalog.Check) (string, string) {
		select {
		case <-time.After(runTime):
			return catalog.Passing, "ok"
		case <-ctx.Done():
			return catalog.Critical, "interrupted"
		}
	}
	return r, rec
}

func periodicCheck(id string, interval time.Duration) localcatalog.Check {
	return localcatalog.Check{ID: id, Probe: localcatalog.Probe{Kind: localcatalog.KindTCP, Interval: interval, Timeout: time.Minute}}
}

func TestCheckStartsWithinOneSecondAndRepeatsAtInterval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, rec := newTestRunner(2 * time.Second)
		r.Start(periodicCheck("c", 10*time.Second))
		time.Sleep(61 * time.Second) // virtual time
		r.Close()
		if len(rec.times) != 6 {
			t.Fatalf("%d results in 61 s, want 6: %v", len(rec.times), rec.times)
		}
		if first := rec.times[0]; first < 2*time.Second || first >= 3*time.Second {
			t.Errorf("first result after %v, want between 2 s and 3 s", first)
		}
		for i := 1; i < len(rec.times); i++ {
			if d := rec.times[i] - rec.times[i-1]; d != 10*time.Second {
				t.Errorf("result %d came %v after the previous one, want 10 s", i, d)
			}
		}
	})
}

func TestFirstRunsAreStaggered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, rec := newTestRunner(0)
		for i := range 50 {
			r.Start(periodicCheck(fmt.Sprint(i), time.Hour))
		}
		time.Sleep(time.Minute)
		r.Close()
		seen := map[time.Duration]bool{}
		for _, at := range rec.times {
			seen[at.Round(100*time.Millisecond)] = true
		}
		if len(rec.times) != 50 || len(seen) < 5 {
			t.Errorf("got %d first runs in %d distinct 100 ms slots, want 50 runs in at least 5", len(rec.times), len(seen))
		}
	})
}

func TestRunsNeverOverlap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, rec := newTestRunner(0)
		running := 0
		r.probe = func(ctx context.Context, _ localcatalog.Check) (string, string) {
			if running++; running > 1 {
				t.Error("two runs at the same time")
			}
			time.Sleep(25 * time.Second)
			running--
			return catalog.Passing, ""
		}
		r.Start(periodicCheck("slow", 10*time.Second))
		time.Sleep(101 * time.Second)
		r.Stop("slow")
		r.Close()
		if rec.count() != 4 { // back to back
			t.Errorf("%d runs of 25 s in 101 s, want 4", rec.count())
		}
		time.Sleep(25 * time.Second) // the fake probe ignores cancellation
	})
}

// A script may block on a network file system whose server is down.
func TestUnkillableRunIsCritical(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, rec := newTestRunner(0)
		unblock := make(chan struct{})
		var runs atomic.Int64
		r.probe = func(context.Context, localcatalog.Check) (string, string) {
			runs.Add(1)
			<-unblock
			return catalog.Passing, "ok"
		}
		def := periodicCheck("nfs", 10*time.Second)
		def.Probe.Kind = localcatalog.KindScript
		for i := range maxScripts { // stuck scripts must not block other scripts
			r.Start(def)
			def.ID = fmt.Sprint("nfs", i)
		}
		time.Sleep(10 * time.Minute)
		if rec.count() != maxScripts || runs.Load() != maxScripts || !strings.Contains(rec.last, "critical Timed out (1m0s)") {
			t.Errorf("got %d reports from %d runs, last %q; want one run and one critical report per check",
				rec.count(), runs.Load(), rec.last)
		}
		if len(r.scriptSlots) > 0 {
			t.Errorf("%d scripts still count as running", len(r.scriptSlots))
		}
		before := time.Now()
		r.Close()
		if d := time.Since(before); d != 0 {
			t.Errorf("Close took %v", d)
		}
		close(unblock)
	})
}

func TestStopCancelsCurrentRunWithoutReport(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, rec := newTestRunner(30 * time.Second)
		r.Start(periodicCheck("c", 10*time.Second))
		time.Sleep(5 * time.Second)
		r.Stop("c")
		r.Stop("c")
		r.Stop("unknown")
		synctest.Wait()
		before := time.Now()
		r.Close()
		if rec.count() != 0 || time.Since(before) != 0 {
			t.Errorf("got %d reports and Close took %v, want no reports and no delay", rec.count(), time.Since(before))
		}
	})
}

func TestStartReplacesCheckWithSameID(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, rec := newTestRunner(0)
		r.Start(periodicCheck("c", 10*time.Second))
		r.Start(periodicCheck("c", time.Hour))
		time.Sleep(10 * time.Minute)
		r.Close()
		if rec.count() != 1 {
			t.Errorf("got %d runs, want 1 from the new definition", rec.count())
		}
	})
}

func TestRunStopsAtTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, rec := newTestRunner(time.Hour)
		def := periodicCheck("c", time.Hour)
		def.Probe.Timeout = 5 * time.Second
		r.Start(def)
		time.Sleep(10 * time.Second)
		r.Close()
		if rec.last != "c critical interrupted" || rec.times[0] < 5*time.Second || rec.times[0] > 6*time.Second {
			t.Errorf("got %q at %v", rec.last, rec.times)
		}
	})
}

func TestConcurrentScriptsAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, rec := newTestRunner(10 * time.Second)
		for i := range maxScripts + 5 {
			def := periodicCheck(fmt.Sprint(i), time.Hour)
			def.Probe.Kind = localcatalog.KindScript
			r.Start(def)
		}
		time.Sleep(12 * time.Second)
		synctest.Wait()
		if n := rec.count(); n != maxScripts {
			t.Errorf("%d scripts ran concurrently, want %d", n, maxScripts)
		}
		time.Sleep(12 * time.Second)
		r.Close()
		if n := rec.count(); n != maxScripts+5 {
			t.Errorf("%d scripts have run, want all", n)
		}
	})
}

func TestScriptsRunOnlyIfAllowed(t *testing.T) {
	file := localcatalog.Check{
		ID: "c", Source: localcatalog.FromFile,
		Probe: localcatalog.Probe{Kind: localcatalog.KindScript, Interval: time.Hour, Timeout: time.Minute},
	}
	api := file
	api.Source = localcatalog.FromAPI
	dockerDef := file
	dockerDef.Probe.Kind = localcatalog.KindDocker
	for _, c := range []struct {
		opt     Options
		def     localcatalog.Check
		wantRun bool
	}{
		{Options{}, file, false},
		{Options{}, api, false},
		{Options{}, dockerDef, false},
		{Options{LocalScripts: true}, dockerDef, true},
		{Options{LocalScripts: true}, file, true},
		{Options{LocalScripts: true}, api, false},
		{Options{Scripts: true}, file, true},
		{Options{Scripts: true}, api, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			r, rec := newTestRunner(0)
			r.opt.Scripts, r.opt.LocalScripts = c.opt.Scripts, c.opt.LocalScripts
			warning := r.Start(c.def)
			time.Sleep(time.Minute)
			r.Close()
			want := "c passing ok"
			if !c.wantRun {
				want = "c warning " + DisabledOutput // a node check; see disabledStatus
			}
			if rec.last != want || rec.count() != 1 || (warning == "") != c.wantRun {
				t.Errorf("%+v, from %v: got %q and warning %q, want %q", c.opt, c.def.Source, rec.last, warning, want)
			}
		})
	}
}

func TestDisabledServiceScriptIsCritical(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, rec := newTestRunner(0)
		r.opt.Scripts, r.opt.LocalScripts = false, false
		r.Start(localcatalog.Check{
			ID: "c", ServiceID: "web", Probe: localcatalog.Probe{Kind: localcatalog.KindScript, Interval: time.Second},
		})
		synctest.Wait()
		r.Close()
		if want := "c critical " + DisabledOutput; rec.last != want {
			t.Errorf("got %q, want %q", rec.last, want)
		}
	})
}

func TestNothingStartsAfterClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, rec := newTestRunner(0)
		r.Close()
		r.Start(periodicCheck("c", time.Second))
		r.Stop("c")
		time.Sleep(time.Minute)
		if rec.count() != 0 {
			t.Errorf("%d runs after Close", rec.count())
		}
	})
}

// A script gives back its slot however it ends, and one that only waited takes none with it.
func TestInterruptedScriptsReleaseTheirSlots(t *testing.T) {
	for name, interrupt := range map[string]func(*Runner, string){
		"stopped":   (*Runner).Stop,
		"replaced":  func(r *Runner, id string) { r.Start(periodicCheck(id, time.Hour)) },
		"timed out": func(*Runner, string) {},
	} {
		synctest.Test(t, func(t *testing.T) {
			r, _ := newTestRunner(time.Hour)
			defer r.Close()
			for i := range maxScripts + 5 {
				def := periodicCheck(fmt.Sprint(i), time.Hour)
				def.Probe.Kind = localcatalog.KindScript
				r.Start(def)
			}
			if time.Sleep(5 * time.Second); len(r.scriptSlots) != maxScripts {
				t.Errorf("%s: %d slots are in use, want all", name, len(r.scriptSlots))
			}
			for i := range maxScripts + 5 {
				interrupt(r, fmt.Sprint(i))
			}
			if time.Sleep(3 * time.Minute); len(r.scriptSlots) != 0 {
				t.Errorf("%s: %d slots are still in use", name, len(r.scriptSlots))
			}
			for i := range maxScripts + 5 {
				r.Stop(fmt.Sprint(i))
			}
			if len(r.runs) != 0 {
				t.Errorf("%s: %d stopped checks are still listed", name, len(r.runs))
			}
		})
	}
}

func TestWaitForSlotDoesNotCountTowardTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, rec := newTestRunner(50 * time.Second)
		for i := range maxScripts + 1 {
			def := periodicCheck(fmt.Sprint(i), time.Hour)
			def.Probe.Kind = localcatalog.KindScript
			r.Start(def)
		}
		time.Sleep(5 * time.Minute)
		r.Close()
		if rec.count() != maxScripts+1 || !strings.HasSuffix(rec.last, " passing ok") {
			t.Errorf("%d reports, the last being %q; want %d that pass", rec.count(), rec.last, maxScripts+1)
		}
	})
}

func TestCheckResumesAfterOverdueRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, rec := newTestRunner(0)
		var runs atomic.Int64
		r.probe = func(context.Context, localcatalog.Check) (string, string) {
			if runs.Add(1) == 1 {
				time.Sleep(5 * time.Minute)
			}
			return catalog.Passing, "ok"
		}
		r.Start(periodicCheck("c", time.Hour))
		time.Sleep(90 * time.Minute)
		r.Close()
		if rec.count() != 2 || rec.last != "c passing ok" {
			t.Errorf("%d reports, the last being %q; want a timeout and a success", rec.count(), rec.last)
		}
	})
}
