package services

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"praetor/api"
	"praetor/catalog"
	"praetor/internal/access"
	"praetor/internal/apitypes"
	"praetor/internal/datadir"
	"praetor/internal/localcatalog"
)

func (f *fixture) expectCatalog(want string) {
	f.t.Helper()
	if synctest.Wait(); f.catalog() != want {
		f.t.Errorf("the catalog has %q, want %q", f.catalog(), want)
	}
}

// expectWrites checks the writes since the last call, in any order.
func (f *fixture) expectWrites(want ...string) {
	f.t.Helper()
	time.Sleep(time.Second)
	f.cluster.with(func() {
		slices.Sort(want)
		if slices.Sort(f.cluster.writes); !slices.Equal(slices.Compact(f.cluster.writes), want) {
			f.t.Errorf("writes = %q, want %q", f.cluster.writes, want)
		}
		f.cluster.writes = nil
	})
}

func TestRequestsWaitForCatalogUnlessServersAreSilent(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		const fast = syncTimeout / 4
		ctx, last := t.Context(), time.Now()
		took := func(err error, want time.Duration) {
			t.Helper()
			if err != nil || time.Since(last) != want {
				t.Errorf("got %v after %v, want nil after %v", err, time.Since(last), want)
			}
			synctest.Wait()
			last = time.Now()
		}
		for range 2 {
			f.cluster.with(func() { f.cluster.delay = fast })
			took(f.RegisterService(ctx, api.ServiceDefinition{ID: "id", Name: "a"}, false), fast)
			took(f.RegisterCheck(ctx, ttlCheck("c", "id", time.Hour)), fast)
			took(f.Maintenance(ctx, "id", true, ""), fast)
			took(f.Maintenance(ctx, "id", false, ""), fast)
			took(f.DeregisterService(ctx, "id"), fast)
			time.Sleep(time.Second)
			f.cluster.with(func() { f.cluster.delay = 3 * syncTimeout })
			last = time.Now()
			took(f.RegisterService(ctx, service("b", 1), false), syncTimeout)
			took(f.DeregisterService(ctx, "b"), 0)
			time.Sleep(10 * syncTimeout)
			f.expectCatalog("")
			f.must(f.loop.Call(ctx, func(time.Duration) {
				if len(f.waiters.list) > 0 {
					t.Errorf("%d requests are still listed as waiting", len(f.waiters.list))
				}
			}))
			last = time.Now()
		}
	})
}

func TestEachItemIsWrittenWithItsOwnToken(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		f.expectWrites("agent writes the node")
		f.must(f.reload(service("file", 1, ttlCheck("file/1", "", time.Hour))))
		f.expectWrites("files writes file", "files writes file/1")
		implied := access.Credential{Secret: "former default", Origin: "acl.tokens.default"}.NewContext(t.Context())
		f.must(f.RegisterService(implied, service("b", 1), false))
		f.expectWrites("default writes b")
		f.must(f.RegisterService(f.withToken("x"), service("a", 1, ttlCheck("a/1", "", time.Hour)), false))
		f.must(f.RegisterCheck(f.withToken("y"), ttlCheck("a/2", "a", time.Hour)))
		f.must(f.Maintenance(f.withToken("z"), "", true, ""))
		own := []string{"x writes a", "x writes a/1", "y writes a/2", "z writes " + localcatalog.MaintenanceCheck("", "").ID}
		f.expectWrites(own...)

		f.cluster.with(func() { f.cluster.view = newView() })
		f.SyncNow()
		f.expectWrites(append(own, "agent writes the node", "default writes b", "files writes file", "files writes file/1")...)

		f.must(f.DeregisterService(t.Context(), "b"))
		f.expectWrites("agent removes b")
		f.cluster.with(func() { f.cluster.denied = "agent" })
		f.must(f.DeregisterCheck(t.Context(), "a/2"))
		f.expectWrites("y removes a/2")
	})
}

func TestDeniedItemDoesNotHoldBackOthers(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		f.must(f.RegisterService(f.withToken("denied"), service("a", 1, ttlCheck("a/1", "", time.Hour)), false))
		f.must(f.RegisterService(f.withToken("x"), service("b", 1), false))
		f.must(f.RegisterCheck(f.withToken("denied"), ttlCheck("b/1", "b", time.Hour)))
		f.must(f.RegisterCheck(f.withToken("y"), ttlCheck("b/2", "b", time.Hour)))
		f.cluster.with(func() { f.cluster.view = newView() })
		time.Sleep(3 * time.Minute)
		f.expectCatalog("b/2=critical b:1")
		f.cluster.with(func() { f.cluster.denied = "agent" }) // which may not even read the node
		time.Sleep(3 * time.Minute)
		f.expectCatalog("a/1=critical a:1 b/1=critical b/2=critical b:1")
	})
}

func TestTTLContinuesAcrossRestart(t *testing.T) {
	const ttl, uptime, downtime = time.Minute, 25 * time.Second, 15 * time.Second
	for crash, want := range map[bool]time.Duration{false: ttl, true: ttl + reportsInterval} {
		withFixture(t, func(t *testing.T, f *fixture) {
			start := time.Now()
			for _, id := range []string{"1", "2"} {
				f.must(f.RegisterCheck(t.Context(), ttlCheck(id, "", ttl)))
				f.must(f.UpdateTTL(t.Context(), id, catalog.Passing, ""))
			}
			time.Sleep(uptime)
			disk := f.disk.clone()
			if f.stop(); crash {
				f.disk = disk
			}
			time.Sleep(downtime)
			f.start()
			time.Sleep(want - time.Since(start) - time.Second)
			f.expectCatalog("1=passing 2=passing")
			time.Sleep(2 * time.Second)
			f.expectCatalog("1=critical 2=critical")
		})
	}
}

// Restarts must not keep alive a service that has never reported.
func TestInitialStatusExpiresOnTimeThroughCrashes(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		c := ttlCheck("c", "", time.Minute)
		c.Status = catalog.Passing
		f.must(f.RegisterCheck(t.Context(), c))
		for _, uptime := range []time.Duration{time.Second, 28 * time.Second} {
			time.Sleep(uptime)
			disk := f.disk.clone()
			f.stop()
			f.disk = disk
			f.start()
		}
		time.Sleep(30 * time.Second)
		f.expectCatalog("c=passing")
		time.Sleep(2 * time.Second)
		f.expectCatalog("c=critical")
	})
}

func TestReportsOfRemovedCheckAreForgotten(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		c := ttlCheck("c", "", time.Hour)
		c.Status = catalog.Passing
		f.must(f.RegisterCheck(t.Context(), c))
		synctest.Wait()
		f.must(f.UpdateTTL(t.Context(), "c", catalog.Warning, "first report"))
		stored := func() bool {
			synctest.Wait()
			b, _ := f.dir.Read(datadir.Reports)
			return strings.Contains(string(b), "first report")
		}
		if !stored() {
			t.Error("the first report was not stored at once")
		}
		f.must(f.DeregisterCheck(t.Context(), "c"))
		if time.Sleep(reportsInterval); stored() {
			t.Error("the report of a removed check is still stored")
		}
	})
}

func TestUnusableFileKeepsCatalogEntryUntilDeregistered(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		for _, id := range []string{"a", "b"} {
			f.must(f.RegisterService(t.Context(), service(id, 1), false))
			f.must(f.dir.Write(datadir.Services.Named(fileName(id)), []byte("corrupt")))
		}
		f.stop()
		f.start()
		time.Sleep(3 * time.Minute)
		f.expectCatalog("a:1 b:1")
		f.must(f.DeregisterService(t.Context(), "a"))
		time.Sleep(3 * time.Minute)
		f.expectCatalog("b:1")
		if f.dir.Has(datadir.Services.Named(fileName("a"))) {
			t.Error("the file of the deregistered service remains")
		}
	})
}

func TestServiceRemovedFromFilesLeavesNothingStored(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		for _, id := range []string{"a", "b"} {
			f.must(f.RegisterService(t.Context(), service(id, 1), false))
		}
		f.must(f.reload(service("a", 2), service("b", 2), service("c", 2)))
		f.must(f.Maintenance(t.Context(), "c", true, ""))
		f.must(f.reload(service("c", 2)))
		f.stop()
		f.fileServices = nil // c is removed while the agent is down
		f.start()
		f.must(f.RegisterService(t.Context(), service("c", 3), false))
		f.stop()
		f.start()
		time.Sleep(3 * time.Minute)
		f.expectCatalog("c:3")
	})
}

// A new definition can make a service that is already critical due for removal at once.
func TestServiceReapedOnRegistrationStaysRemoved(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		c := ttlCheck("c", "", time.Hour)
		f.must(f.RegisterService(t.Context(), service("a", 1, c), false))
		time.Sleep(time.Minute)
		synctest.Wait()
		f.disk.statDelay, c.DeregisterCriticalServiceAfter = time.Millisecond, apitypes.Duration(time.Minute)
		f.must(f.RegisterService(t.Context(), service("a", 1, c), false))
		time.Sleep(time.Second)
		if live, stored := f.definitions(), definitions(f.load(t.Context(), f.disk.clone())); len(live)+len(stored) > 0 {
			t.Errorf("%d definitions are active and %d are stored, want none", len(live), len(stored))
		}
	})
}

func TestStopSyncWaitsBrieflyAndStartsNoCall(t *testing.T) {
	for delay, want := range map[time.Duration]string{stopSyncTimeout / 2: "a:1", 2 * stopSyncTimeout: ""} {
		withFixture(t, func(t *testing.T, f *fixture) {
			f.cluster.with(func() { f.cluster.delay = delay })
			f.must(f.reload(service("a", 1)))
			synctest.Wait()
			start := time.Now()
			f.StopSync(t.Context())
			f.cluster.with(func() { f.cluster.delay = 0 })
			f.must(f.RegisterService(t.Context(), service("b", 1), false))
			if took := time.Since(start); took != min(delay, stopSyncTimeout) {
				t.Errorf("with a delay of %v, stopping and registering took %v", delay, took)
			}
			time.Sleep(3 * time.Minute)
			f.expectCatalog(want)
		})
	}
}
