package api_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"

	"praetor/catalog"
	"praetor/internal/dev/testdepth"
	"praetor/internal/state"
	"praetor/kv"
)

// trackedURL is a URL whose index the test monitors.
type trackedURL struct {
	target string
	exact  bool // the index changes only when the response does

	body       string
	index      uint64
	lastChange uint64 // index of the last write that changed the body
}

// trackedURLs returns URLs for every kind of read. Reads that omit part of the data
// they watch, such as values or checks, may have spurious wakeups.
func trackedURLs() (list []*trackedURL) {
	for _, target := range []string{
		"/v1/kv/a", "/v1/kv/a/x", "/v1/kv/b", "/v1/kv/a?recurse", "/v1/kv/a/?recurse", "/v1/kv/?recurse", "/v1/kv/zzz?recurse",
		"/v1/catalog/nodes", "/v1/catalog/services", "/v1/catalog/node/n1", "/v1/catalog/node-services/n2",
		"/v1/health/node/n1", "/v1/health/node/n2",
		"/v1/health/checks/web", "/v1/health/state/any", "/v1/health/service/web", "/v1/health/service/db",
		"/v1/session/list", "/v1/session/node/n1", "/v1/session/info/00000000-0000-4000-8000-000000000001", "/v1/query",
	} {
		list = append(list, &trackedURL{target: target, exact: true})
	}
	for _, target := range []string{
		"/v1/catalog/service/web", "/v1/catalog/service/db", "/v1/kv/?keys", "/v1/kv/a?keys&separator=/",
		"/v1/health/service/web?passing", "/v1/catalog/service/web?tag=v1",
		"/v1/health/state/critical", "/v1/health/state/passing", "/v1/catalog/nodes?node-meta=rack:a",
	} {
		list = append(list, &trackedURL{target: target})
	}
	return list
}

// workload applies random writes to a cluster.
type workload struct {
	*world
	t            *testing.T
	rng          *rand.Rand
	ids          []string // session and query IDs, which may no longer exist
	exactIndexes bool     // true until the workload starts reaps, restores and set-then-delete transactions
	snapshot     []byte   // an earlier snapshot
}

// send sends a request and fails the test unless the status is 200, 404 or 409.
func (wl *workload) send(method, target, body string) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	wl.api.ServeHTTP(w, httptest.NewRequest(method, target, strings.NewReader(body)))
	if w.Code != 200 && w.Code != 404 && w.Code != 409 {
		wl.t.Fatalf("%s %s %.100q: %d %s", method, target, body, w.Code, w.Body)
	}
	return w
}

func (wl *workload) pick(list ...string) string { return list[wl.rng.IntN(len(list))] }

// trySend sends a request that is allowed to fail, and returns a description of it. It
// records the ID of any session or query that the request creates.
func (wl *workload) trySend(method, target, body string) string {
	w := httptest.NewRecorder()
	wl.api.ServeHTTP(w, httptest.NewRequest(method, target, strings.NewReader(body)))
	if _, id, ok := strings.Cut(w.Body.String(), `{"ID":"`); ok {
		wl.ids = append(wl.ids, id[:36])
	}
	return fmt.Sprint(method, " ", target, " ", body, ": ", w.Code)
}

// recentID returns one of the most recently created IDs.
func (wl *workload) recentID() string { return wl.pick(wl.ids[max(0, len(wl.ids)-4):]...) }

// write makes a random change and returns a description of it.
func (wl *workload) write() string {
	key, node := wl.pick("a", "a/x", "a/y", "ab", "b"), wl.pick("n1", "n2")
	service, check := wl.pick("web", "db"), wl.pick("c1", "c2", "serfHealth")
	status := wl.pick(catalog.Passing, catalog.Warning, catalog.Critical)
	var method, target, body string
	switch wl.rng.IntN(16) {
	case 12, 13:
		return wl.trySend("PUT", "/v1/session/create", fmt.Sprintf(`{"Node":%q,"NodeChecks":[%s],"Behavior":%q,"TTL":"1h"}`,
			node, wl.pick("", `"c1"`), wl.pick("release", "delete")))
	case 14:
		return wl.trySend("PUT", "/v1/kv/"+key+"?"+wl.pick("acquire", "acquire", "release")+"="+wl.recentID(), "locked")
	case 15:
		if wl.rng.IntN(2) == 0 {
			return wl.trySend("PUT", "/v1/session/destroy/"+wl.recentID(), "")
		}
		return wl.trySend("POST", "/v1/query", fmt.Sprintf(`{"Name":%q,"Session":%q,"Service":{"Service":"web"}}`,
			wl.pick("", "x", "y"), wl.pick("", wl.recentID())))
	case 0, 1, 2:
		method, target, body = "PUT", "/v1/kv/"+key, wl.pick("1", "2", "3")
	case 3, 4:
		method, target = "DELETE", "/v1/kv/"+key
	case 5:
		method, target = "DELETE", "/v1/kv/"+wl.pick("a", "a/", "")+"?recurse"
	case 6:
		method, target = "PUT", "/v1/catalog/register"
		body = fmt.Sprintf(`{"Node":%q,"Address":"10.0.0.%s","NodeMeta":{"rack":%q}}`, node, wl.pick("1", "2"), wl.pick("a", "b"))
	case 7:
		method, target = "PUT", "/v1/catalog/register"
		body = fmt.Sprintf(`{"Node":%q,"Address":"10.0.0.1","Service":{"ID":%q,"Service":%q,"Tags":[%q]}}`,
			node, wl.pick("s1", "s2"), service, wl.pick("v1", "v2"))
	case 8:
		method, target = "PUT", "/v1/catalog/register"
		body = fmt.Sprintf(`{"Node":%q,"Address":"10.0.0.1","Service":{"ID":"s1","Service":%q},"Check":{"CheckID":%q,"Status":%q,"ServiceID":%q}}`,
			node, service, check, status, wl.pick("", "s1"))
	case 9:
		method, target = "PUT", "/v1/catalog/deregister"
		body = fmt.Sprintf(`{"Node":%q,%s}`,
			node, wl.pick(`"ServiceID":"s1"`, `"ServiceID":"s2"`, `"CheckID":"c1"`, `"CheckID":"serfHealth"`, `"CheckID":""`))
	default:
		last := wl.pick("get", "check-not-exists", "delete")
		if wl.exactIndexes && last == "delete" {
			last = "get" // avoid setting and deleting a key in one transaction
		}
		method, target = "PUT", "/v1/txn"
		body = fmt.Sprintf(`[{"KV":{"Verb":%q,"Key":%q,"Value":"MQ=="}},{"Node":{"Verb":"set","Node":{"Node":%q,"Address":"10.0.0.3"}}},{"KV":{"Verb":%q,"Key":%q}}]`,
			wl.pick("set", "delete", "delete-tree"), key, node, last, wl.pick("a", "b"))
	}
	wl.send(method, target, body)
	return method + " " + target + " " + body
}

// disrupt reaps tombstones, restarts the store, or saves or restores a snapshot. It
// returns a description of the action.
func (wl *workload) disrupt() string {
	switch wl.rng.IntN(4) {
	case 0:
		upTo := wl.store.View().Index - wl.rng.Uint64N(20)
		for _, cmd := range [][]byte{
			state.KVCommand(kv.Command{Op: kv.OpReap, CAS: upTo}), state.CatalogCommand(catalog.Command{Op: catalog.OpReap, UpTo: upTo}),
		} {
			if _, err := wl.store.Write(wl.t.Context(), cmd); err != nil {
				wl.t.Fatal(err)
			}
		}
		return fmt.Sprint("reap up to ", upTo)
	case 1:
		wl.store.Restart()
		return "restart from a snapshot"
	case 2:
		wl.snapshot = bytes.Clone(wl.send("GET", "/v1/snapshot", "").Body.Bytes())
		return "save"
	}
	if wl.snapshot != nil {
		wl.send("PUT", "/v1/snapshot", string(wl.snapshot))
	}
	return "restore"
}

// checkIndexes rereads every URL after an action. It checks that no index decreased and
// that the index increased wherever the response changed.
func (wl *workload) checkIndexes(list []*trackedURL, action string) {
	for _, tracked := range list {
		w := wl.send("GET", tracked.target, "")
		index, err := strconv.ParseUint(w.Header().Get("X-Consul-Index"), 10, 64)
		body := w.Body.String()
		if err != nil || index == 0 {
			wl.t.Fatalf("%s: index %q", tracked.target, w.Header().Get("X-Consul-Index"))
		}
		changed := body != tracked.body
		if changed {
			tracked.lastChange = wl.store.View().Index
		}
		switch {
		case index < tracked.index:
			wl.t.Errorf("after %s: the index of %s decreased from %d to %d", action, tracked.target, tracked.index, index)
		case changed && index <= tracked.index && tracked.index > 0:
			wl.t.Errorf("after %s: %s changed from %s to %s, but its index stayed at %d", action, tracked.target, tracked.body, body, index)
		case wl.exactIndexes && tracked.exact && index != max(1, tracked.lastChange):
			wl.t.Errorf("after %s: %s last changed at %d, but its index is %d", action, tracked.target, tracked.lastChange, index)
		}
		tracked.body, tracked.index = body, index
	}
}

// Whatever happens to the state, a client that blocks on its last index misses no
// change. As long as nothing is reaped or restored, it also has no spurious wakeups.
func TestIndexChangesWithResponseAndNeverDecreases(t *testing.T) {
	testdepth.SkipIfShort(t, "runs many random cases")
	for seed := range testdepth.Pick[uint64](1, 2, 5) {
		wl := &workload{world: newWorld(), t: t, rng: rand.New(rand.NewPCG(seed, 2)), ids: []string{"none"}}
		list := trackedURLs()
		for _, tracked := range list { // the initial empty response does not count as a change
			w := wl.send("GET", tracked.target, "")
			tracked.body, tracked.index = w.Body.String(), 1
		}
		for step := range 240 {
			wl.exactIndexes = step < 120
			if !wl.exactIndexes && wl.rng.IntN(6) == 0 {
				wl.checkIndexes(list, wl.disrupt())
			} else {
				wl.checkIndexes(list, wl.write())
			}
		}
		if t.Failed() {
			t.Fatalf("seed %d", seed)
		}
	}
}
