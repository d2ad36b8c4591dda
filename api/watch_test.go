package api_test

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"

	"praetor/api"
	"praetor/catalog"
	"praetor/internal/acl"
	"praetor/internal/dev/testdepth"
	"praetor/internal/header"
)

// watchedPaths has every blocking read of the stores, with each parameter that selects data.
// Paths that are joined by " == " must have equal responses.
var watchedPaths = []string{
	"kv/a", "kv/a/x?raw", "kv/a?recurse", "kv/?keys&separator=/", "kv/?recurse&limit=2", "kv/a?keys&after=a/x",
	"catalog/nodes", "catalog/nodes?node-meta=rack:a == catalog/nodes?filter=Meta.rack==a",
	"catalog/services", "catalog/services?filter=ServiceID==s2",
	"catalog/services?node-meta=rack:a == catalog/services?filter=NodeMeta.rack==a",
	"catalog/service/web?tag=v1 == catalog/service/web?filter=v1+in+ServiceTags", "catalog/service/db?node-meta=rack:b",
	"catalog/node/n1", "catalog/node/1111", "catalog/node-services/n2?filter=Service==web", "catalog/node-services/1111",
	"health/node/n1?filter=Status==passing", "health/checks/web?node-meta=rack:a", "health/checks/db?filter=Status!=critical",
	"health/state/any", "health/state/any?node-meta=rack:a", "health/state/warning?node-meta=rack:b",
	"health/state/critical == health/state/any?filter=Status==critical",
	"health/state/any?filter=Status+!=+%22passing%22 == health/state/any?filter=Status!=passing",
	"health/service/web", "health/service/db", "health/service/web?passing&tag=v2",
	"health/service/web?node-meta=rack:a == health/service/web?filter=Node.Meta.rack==a",
	"internal/ui/services", "internal/ui/nodes", "internal/ui/nodes?filter=Meta.rack==b", "coordinate/nodes", "coordinate/node/n1",
	"session/list", "session/node/n2", "session/info/" + testSessionID, "query", "query/" + testQueryID,
	"history/health?limit=2", "history/service/web?limit=1", "history/node/n1?limit=1",
	"history/kv/a/x?limit=1", "history/kv/a?recurse&limit=2", "history/tracked",
}

// A watcher follows one path with blocking queries, as a client does.
type watcher struct {
	t       *testing.T
	api     *api.API
	request *http.Request
	body    string
	index   uint64
	query   *pendingQuery
}

func newWatcher(t *testing.T, a *api.API, secret, path string) *watcher {
	w := &watcher{t: t, api: a, request: httptest.NewRequest("GET", "/v1/"+path, nil)}
	w.request.Header.Set("X-Consul-Token", secret)
	w.body, w.index = w.read()
	w.block()
	return w
}

func (w *watcher) read() (body string, index uint64) {
	rec := httptest.NewRecorder()
	w.api.ServeHTTP(rec, w.request)
	if rec.Code == http.StatusBadRequest {
		w.t.Fatalf("%s: %s", w.request.URL, rec.Body)
	}
	index, _ = strconv.ParseUint(rec.Header().Get("X-Consul-Index"), 10, 64)
	return content(rec), index
}

// content returns a response's body, followed by the header that says whether a page is the last.
func content(rec *httptest.ResponseRecorder) string {
	return rec.Body.String() + rec.Header().Get(header.More)
}

// block replaces the pending query with one that waits for a change after w.index.
func (w *watcher) block() {
	if w.query != nil {
		w.query.cancel()
	}
	ctx, cancel := context.WithCancel(w.t.Context())
	q, r := &pendingQuery{ResponseRecorder: httptest.NewRecorder(), cancel: cancel}, w.request.Clone(ctx)
	r.URL.RawQuery = strings.TrimPrefix(fmt.Sprint(r.URL.RawQuery, "&index=", w.index), "&")
	w.query = q
	go func() {
		w.api.ServeHTTP(q, r)
		q.done.Store(true)
	}()
}

// check compares the pending query with a plain read after an action. If the action changed
// the caller's permissions, the response may change at the same index.
func (w *watcher) check(action string, permissionsChanged bool) {
	body, index := w.read()
	changed, woke := body != w.body, w.query.done.Load()
	switch url := w.request.URL; {
	case !permissionsChanged && (index < w.index || changed && index == w.index):
		w.t.Errorf("after %s: %s went from %s at index %d to %s at index %d", action, url, w.body, w.index, body, index)
	case changed && !woke, woke && !changed && action != "restore" && body != "[]": // an empty list may replace a nil one
		w.t.Errorf("after %s: %s went from %s to %s, but woke = %v", action, url, w.body, body, woke)
	case woke && content(w.query.ResponseRecorder) != body:
		w.t.Errorf("after %s: %s woke with %s, want %s", action, url, w.query.Body, body)
	}
	if w.body, w.index = body, index; woke || changed {
		w.block()
	}
}

// watchers holds a watcher for each path.
type watchers map[string]*watcher

func watchAll(t *testing.T, a *api.API, secret string, paths []string) watchers {
	all := watchers{}
	for _, group := range paths {
		for path := range strings.SplitSeq(group, " == ") {
			all[path] = newWatcher(t, a, secret, path)
		}
	}
	synctest.Wait()
	return all
}

func (all watchers) check(t *testing.T, action string, permissionsChanged bool) {
	synctest.Wait()
	for _, w := range all {
		w.check(action, permissionsChanged)
	}
	synctest.Wait()
	if t.Failed() {
		t.FailNow()
	}
}

// checkAgreement compares the responses that present the same data in different ways.
func (all watchers) checkAgreement(t *testing.T, action string) {
	for _, group := range watchedPaths {
		if a, b, ok := strings.Cut(group, " == "); ok && all[a].body != all[b].body {
			t.Fatalf("after %s: %s is %s, but %s is %s", action, a, all[a].body, b, all[b].body)
		}
	}
	var services []api.ServiceOverview
	json.Unmarshal([]byte(all["internal/ui/services"].body), &services)
	for _, got := range services {
		var entries []api.ServiceEntry
		json.Unmarshal([]byte(all["health/service/"+got.Name].body), &entries)
		checks, worst, nodes, tags := map[string]int{}, map[string]int{}, []string{}, []string{}
		for _, e := range entries {
			status := catalog.Passing
			for _, c := range e.Checks {
				if checks[c.Status]++; status == catalog.Passing || c.Status == catalog.Critical {
					status = c.Status
				}
			}
			worst[status]++
			nodes, tags = append(nodes, e.Node.Node), append(tags, e.Service.Tags...)
		}
		slices.Sort(nodes)
		slices.Sort(tags)
		want := api.ServiceOverview{
			Name: got.Name, Datacenter: "dc1", Tags: slices.Compact(tags), Nodes: slices.Compact(nodes), InstanceCount: len(entries),
			ChecksPassing: checks[catalog.Passing], ChecksWarning: checks[catalog.Warning], ChecksCritical: checks[catalog.Critical],
			InstancesWarning: worst[catalog.Warning], InstancesCritical: worst[catalog.Critical],
		}
		if fmt.Sprint(got) != fmt.Sprint(want) {
			t.Fatalf("after %s: the overview is %+v, want %+v", action, got, want)
		}
	}
}

// writeAny makes a random change, which may also be of a kind that write does not make.
func (wl *workload) writeAny() string {
	node := wl.pick("n1", "n2")
	switch wl.rng.IntN(16) {
	case 0:
		return wl.trySend("PUT", "/v1/coordinate/update", fmt.Sprintf(`{"Node":%q,%s}`, node,
			strings.Replace(coordJSON, "0", wl.pick("0", "1", "2"), 1)))
	case 1:
		return wl.trySend(wl.pick("PUT", "PUT", "PUT", "DELETE"), "/v1/query/"+testQueryID,
			fmt.Sprintf(`{"Name":"q","Service":{"Service":%q}}`, wl.pick("web", "db")))
	case 2:
		return wl.trySend(wl.pick("PUT", "DELETE"), "/v1/history/tracked/b", "")
	case 3, 4, 5:
		return wl.trySend("PUT", "/v1/catalog/register", fmt.Sprintf(`{"Node":%q,"ID":%q,"Address":"10.0.0.1","NodeMeta":{"rack":%q}}`,
			node, wl.pick("", "", testNodeID), wl.pick("a", "b")))
	case 6, 7:
		return wl.trySend("PUT", "/v1/catalog/register", fmt.Sprintf(
			`{"Node":%q,"SkipNodeUpdate":true,"Service":{"ID":"s2","Service":%q,"Tags":["v2"]},`+
				`"Check":{"Name":"c3","ServiceID":"s2","Status":%q}}`,
			node, wl.pick("web", "db"), wl.pick(catalog.Passing, catalog.Warning, catalog.Critical)))
	}
	return wl.write()
}

func newWatchedWorkload(t *testing.T, w *world, seed uint64) *workload {
	w.mustSend(t, setupRequests[1:4]...)
	w.mustSend(t, "PUT history/tracked/a", `PUT catalog/register {"Node":"n2","Address":"10.0.0.2"}`)
	return &workload{world: w, t: t, rng: rand.New(rand.NewPCG(seed, 3)), ids: []string{testSessionID}}
}

func TestEveryBlockingQueryWakesExactlyWhenItsResponseChanges(t *testing.T) {
	for seed := range testdepth.Pick[uint64](1, 2, 5) {
		synctest.Test(t, func(t *testing.T) {
			wl := newWatchedWorkload(t, newWorld(), seed)
			all := watchAll(t, wl.api, "", watchedPaths)
			for step := range testdepth.Pick(40, 150, 150) {
				act := wl.writeAny
				if step > 100 && step%4 == 0 {
					act = wl.disrupt
				}
				action := act()
				all.check(t, action, false)
				all.checkAgreement(t, action)
				if strings.HasPrefix(action, "restart") { // the queries watch the previous state
					for _, w := range all {
						w.block()
					}
					synctest.Wait()
				}
			}
		})
	}
}

// A caller that sees only some objects wakes for those, and when its policy reveals or hides one.
func TestRestrictedBlockingQueryWakesExactlyWhenItsResponseChanges(t *testing.T) {
	testdepth.SkipIfShort(t, "runs many random cases")
	synctest.Test(t, func(t *testing.T) {
		wl := newWatchedWorkload(t, newACLWorld(t.Context(), true, false).bootstrap(), 7)
		hidden := []string{"node:deny:n2", "service:deny:web", "key:deny:ab", "session:deny:n1", "service:deny:db"}
		all := watchAll(t, wl.api, wl.grant("own", rulesFor(hidden[4:], -1)), watchedPaths)
		for step := range 50 {
			if step%10 < 9 {
				all.check(t, wl.writeAny(), false)
			} else {
				rules := rulesFor(hidden[step/10:][:1], -1)
				wl.world.write(acl.Put(acl.OpUpdate, &acl.Policy{ID: "own", Name: "own", Rules: rules}))
				all.check(t, rules, true)
			}
			all.checkAgreement(t, fmt.Sprint("step ", step))
		}
	})
}

func TestBlockingQueryForACLsWakesExactlyWhenItsResponseChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newACLWorld(t.Context(), false, false).bootstrap()
		const role, rule = "00000000-0000-4000-8000-000000000001", "00000000-0000-4000-8000-000000000002"
		w.grant("p", "")
		all := watchAll(t, w.api, "root", strings.Fields(`acl/tokens acl/tokens?policy=p acl/tokens?role=`+role+`
			acl/tokens?servicename=web acl/token/p-accessor acl/token/p-accessor?expanded acl/policies acl/policy/p acl/policy/name/q
			acl/roles acl/roles?policy=p acl/role/`+role+` acl/role/name/s acl/auth-methods acl/auth-method/ci
			acl/binding-rules acl/binding-rules?authmethod=ci acl/binding-rule/`+rule))
		for _, request := range []string{
			`PUT acl/role {"Name":"r","Policies":[{"ID":"p"}]}`,
			putAuthMethod("name"),
			`PUT acl/binding-rule {"AuthMethod":"ci","BindType":"service","BindName":"web"}`,
			`PUT acl/token/p-accessor {"Policies":[{"ID":"p"}],"Roles":[{"Name":"r"}],"ServiceIdentities":[{"ServiceName":"web"}]}`,
			`PUT acl/role/` + role + ` {"Name":"s","Policies":[{"ID":"p"}]}`,
			`PUT acl/policy/p {"Name":"q"}`,
			`PUT acl/token/p-accessor {"Roles":[{"Name":"s"}]}`,
			`PUT acl/policy/p {"Name":"q","Rules":"operator = \"read\""}`,
			`PUT acl/binding-rule/` + rule + ` {"BindType":"service","BindName":"db"}`,
			putAuthMethod("other"),
			"DELETE acl/policy/p", "DELETE acl/role/" + role, "DELETE acl/auth-method/ci", "DELETE acl/token/p-accessor",
		} {
			w.mustSend(t, request)
			all.check(t, request, false)
		}
	})
}
