package services

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"praetor/api"
	"praetor/catalog"
	"praetor/internal/apitypes"
	"praetor/internal/dev/testdepth"
)

// definitions lists everything about a Registry that must survive a crash. Its loop must be idle.
func definitions(r *Registry) (list []string) {
	for _, s := range r.state.Services() {
		list = append(list, fmt.Sprintf("%s:%d from %v with %v", s.Service.ID, s.Service.Port, s.Source, r.tokenOf(s.Service.ID, "")))
	}
	for _, c := range r.state.Checks() {
		list = append(list, fmt.Sprintf("%+v", c.Definition))
	}
	r.unusable.Range(func(name, _ any) bool {
		list = append(list, fmt.Sprint("unusable file ", name))
		return true
	})
	return list
}

func (f *fixture) definitions() (list []string) {
	synctest.Wait()
	f.must(f.loop.Call(f.t.Context(), func(time.Duration) { list = definitions(f.Registry) }))
	return list
}

// randomStep makes one random change, during which the disk may fail.
func (f *fixture) randomStep(rng *rand.Rand) (name string, err error) {
	pick := func(options ...string) string { return options[rng.IntN(len(options))] }
	ctx, own, owner, port := f.withToken(pick("", "x", "y")), pick("a", "b"), pick("", "a", "b", "file1", "file2"), 1+rng.IntN(2)
	check := ttlCheck(owner+pick("/1", "/2"), owner, time.Duration(port)*time.Hour)
	mayFail := func(op string, calls int) {
		if rng.IntN(4) == 0 {
			f.disk.failNext(op, rng.IntN(calls))
		}
	}
	defer f.disk.failNext("", 0)
	switch op := rng.IntN(16); {
	case op < 4:
		def := service(own, port)
		for _, suffix := range []string{"/1", "/2", "/3"} {
			if c := ttlCheck(own+suffix, "", time.Hour); rng.IntN(2) == 0 {
				c.DeregisterCriticalServiceAfter = apitypes.Duration(time.Duration(rng.IntN(2)) * time.Minute)
				def.Checks = append(def.Checks, c)
			}
		}
		mayFail(pick("write", "rename"), 3)
		return "register " + own, f.RegisterService(ctx, def, rng.IntN(2) == 0)
	case op < 5:
		mayFail("remove", 1)
		return "deregister " + own, f.DeregisterService(ctx, own)
	case op < 7:
		mayFail(pick("write", "rename"), 1)
		return "register " + check.ID, f.RegisterCheck(ctx, check)
	case op < 8:
		mayFail("remove", 1)
		return "deregister " + check.ID, f.DeregisterCheck(ctx, check.ID)
	case op < 10:
		mayFail("write", 1)
		return "begin maintenance of " + owner, f.Maintenance(ctx, owner, true, pick("", "reason"))
	case op < 11:
		mayFail("remove", 1)
		return "end maintenance of " + owner, f.Maintenance(ctx, owner, false, "")
	case op < 13:
		return "report " + check.ID, f.UpdateTTL(ctx, check.ID, pick(catalog.Passing, catalog.Warning), "")
	case op < 14:
		all := []api.ServiceDefinition{service("file1", port), service("file2", port, ttlCheck("file2/own", "", time.Hour))}
		return "reload", f.reload(all[rng.IntN(2) : 1+rng.IntN(2)]...)
	case op < 15:
		time.Sleep(70 * time.Second) // critical services are reaped
		return "wait", nil
	}
	before := describe(f.Services(), f.Checks())
	f.stop()
	if f.start(); describe(f.Services(), f.Checks()) != before {
		f.t.Fatalf("a restart changed %q to %q", before, describe(f.Services(), f.Checks()))
	}
	return "restart", nil
}

// After every step, the disk, the catalog and the watchers agree with the running Registry.
func TestRandomChangesReachDiskCatalogAndWatchers(t *testing.T) {
	for seed := range uint64(testdepth.Pick(2, 5, 15)) {
		withFixture(t, func(t *testing.T, f *fixture) {
			rng := rand.New(rand.NewPCG(seed, 1))
			for step := range 150 {
				before := f.definitions()
				watched, changed := f.WatchServices()
				name, err := f.randomStep(rng)
				name = fmt.Sprintf("seed %d, step %d (%s: %v)", seed, step, name, err)
				if after := f.definitions(); err != nil && !slices.Equal(before, after) {
					t.Fatalf("%s: a failed request had an effect:\n%s", name, cmp.Diff(before, after))
				}
				select {
				case <-changed:
				default:
					if got := describe(f.Services(), nil); got != describe(watched, nil) {
						t.Fatalf("%s: the services became %q without waking the watcher", name, got)
					}
				}
				time.Sleep(5 * time.Second)
				if live, stored := f.definitions(), definitions(f.load(t.Context(), f.disk.clone())); !slices.Equal(live, stored) {
					t.Fatalf("%s: a crash would change the definitions:\n%s", name, cmp.Diff(live, stored))
				}
				if got, want := f.catalog(), describe(f.Services(), f.Checks()); got != want {
					t.Fatalf("%s: the catalog has %q, want %q", name, got, want)
				}
			}
		})
	}
}
