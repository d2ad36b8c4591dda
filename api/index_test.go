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

// reading is a URL whose index is watched.
type reading struct {
	target string
	exact  bool // its index moves with its answer, and with nothing else

	body     string
	index    uint64
	expected uint64 // of the last write that changed the body
}

// readings are URLs of every kind of read. Those that leave something out of
// what they watch (values, checks) wake for nothing at times.
func readings() (list []*reading) {
	for _, target := range []string{
		"/v1/kv/a", "/v1/kv/a/x", "/v1/kv/b", "/v1/kv/a?recurse", "/v1/kv/a/?recurse", "/v1/kv/?recurse", "/v1/kv/zzz?recurse",
		"/v1/catalog/nodes", "/v1/catalog/services", "/v1/catalog/node/n1", "/v1/catalog/node-services/n2", "/v1/health/node/n1", "/v1/health/node/n2",
		"/v1/health/checks/web", "/v1/health/state/any", "/v1/health/service/web", "/v1/health/service/db",
		"/v1/session/list", "/v1/session/node/n1", "/v1/session/info/00000000-0000-4000-8000-000000000001", "/v1/query",
	} {
		list = append(list, &reading{target: target, exact: true})
	}
	for _, target := range []string{
		"/v1/catalog/service/web", "/v1/catalog/service/db", "/v1/kv/?keys", "/v1/kv/a?keys&separator=/", "/v1/health/service/web?passing", "/v1/catalog/service/web?tag=v1",
		"/v1/health/state/critical", "/v1/health/state/passing", "/v1/catalog/nodes?node-meta=rack:a",
	} {
		list = append(list, &reading{target: target})
	}
	return list
}

// history is a cluster under random writes.
type history struct {
	*world
	t     *testing.T
	rng   *rand.Rand
	ids   []string // of sessions and queries, which may have ended
	calm  bool     // nothing is forgotten or replaced, or comes and goes at once: indexes are exact
	saved []byte   // a snapshot of some time ago
}

// ask makes a request, which must succeed or name what is missing.
func (h *history) ask(method, target, body string) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	h.api.ServeHTTP(w, httptest.NewRequest(method, target, strings.NewReader(body)))
	if w.Code != 200 && w.Code != 404 && w.Code != 409 {
		h.t.Fatalf("%s %s %.100q: %d %s", method, target, body, w.Code, w.Body)
	}
	return w
}

func (h *history) pick(list ...string) string { return list[h.rng.IntN(len(list))] }

// try makes a request that may well be refused.
func (h *history) try(method, target, body string) string {
	w := httptest.NewRecorder()
	h.api.ServeHTTP(w, httptest.NewRequest(method, target, strings.NewReader(body)))
	if _, id, ok := strings.Cut(w.Body.String(), `{"ID":"`); ok {
		h.ids = append(h.ids, id[:36])
	}
	return fmt.Sprint(method, " ", target, " ", body, ": ", w.Code)
}

// session is one of the last IDs.
func (h *history) session() string { return h.pick(h.ids[max(0, len(h.ids)-4):]...) }

// write makes a random change, and returns what it was.
func (h *history) write() string {
	key, node := h.pick("a", "a/x", "a/y", "ab", "b"), h.pick("n1", "n2")
	service, check := h.pick("web", "db"), h.pick("c1", "c2", "serfHealth")
	status := h.pick(catalog.Passing, catalog.Warning, catalog.Critical)
	var method, target, body string
	switch h.rng.IntN(16) {
	case 12, 13:
		return h.try("PUT", "/v1/session/create", fmt.Sprintf(`{"Node":%q,"NodeChecks":[%s],"Behavior":%q,"TTL":"1h"}`,
			node, h.pick("", `"c1"`), h.pick("release", "delete")))
	case 14:
		return h.try("PUT", "/v1/kv/"+key+"?"+h.pick("acquire", "acquire", "release")+"="+h.session(), "locked")
	case 15:
		if h.rng.IntN(2) == 0 {
			return h.try("PUT", "/v1/session/destroy/"+h.session(), "")
		}
		return h.try("POST", "/v1/query", fmt.Sprintf(`{"Name":%q,"Session":%q,"Service":{"Service":"web"}}`, h.pick("", "x", "y"), h.pick("", h.session())))
	case 0, 1, 2:
		method, target, body = "PUT", "/v1/kv/"+key, h.pick("1", "2", "3")
	case 3, 4:
		method, target = "DELETE", "/v1/kv/"+key
	case 5:
		method, target = "DELETE", "/v1/kv/"+h.pick("a", "a/", "")+"?recurse"
	case 6:
		method, target = "PUT", "/v1/catalog/register"
		body = fmt.Sprintf(`{"Node":%q,"Address":"10.0.0.%s","NodeMeta":{"rack":%q}}`, node, h.pick("1", "2"), h.pick("a", "b"))
	case 7:
		method, target = "PUT", "/v1/catalog/register"
		body = fmt.Sprintf(`{"Node":%q,"Address":"10.0.0.1","Service":{"ID":%q,"Service":%q,"Tags":[%q]}}`,
			node, h.pick("s1", "s2"), service, h.pick("v1", "v2"))
	case 8:
		method, target = "PUT", "/v1/catalog/register"
		body = fmt.Sprintf(`{"Node":%q,"Address":"10.0.0.1","Service":{"ID":"s1","Service":%q},"Check":{"CheckID":%q,"Status":%q,"ServiceID":%q}}`,
			node, service, check, status, h.pick("", "s1"))
	case 9:
		method, target = "PUT", "/v1/catalog/deregister"
		body = fmt.Sprintf(`{"Node":%q,%s}`, node, h.pick(`"ServiceID":"s1"`, `"ServiceID":"s2"`, `"CheckID":"c1"`, `"CheckID":"serfHealth"`, `"CheckID":""`))
	default:
		last := h.pick("get", "check-not-exists", "delete")
		if h.calm && last == "delete" {
			last = "get" // a key that is set and deleted in one transaction
		}
		method, target = "PUT", "/v1/txn"
		body = fmt.Sprintf(`[{"KV":{"Verb":%q,"Key":%q,"Value":"MQ=="}},{"Node":{"Verb":"set","Node":{"Node":%q,"Address":"10.0.0.3"}}},{"KV":{"Verb":%q,"Key":%q}}]`,
			h.pick("set", "delete", "delete-tree"), key, node, last, h.pick("a", "b"))
	}
	h.ask(method, target, body)
	return method + " " + target + " " + body
}

// upheaval is what changes how the state is kept, or all of it at once.
func (h *history) upheaval() string {
	switch h.rng.IntN(4) {
	case 0:
		upTo := h.store.View().Index - h.rng.Uint64N(20)
		for _, cmd := range [][]byte{
			state.KVCommand(kv.Command{Op: kv.OpReap, CAS: upTo}), state.CatalogCommand(catalog.Command{Op: catalog.OpReap, UpTo: upTo}),
		} {
			if _, err := h.store.Write(h.t.Context(), cmd); err != nil {
				h.t.Fatal(err)
			}
		}
		return fmt.Sprint("reap up to ", upTo)
	case 1:
		h.store.Restart()
		return "restart from a snapshot"
	case 2:
		h.saved = bytes.Clone(h.ask("GET", "/v1/snapshot", "").Body.Bytes())
		return "save"
	}
	if h.saved != nil {
		h.ask("PUT", "/v1/snapshot", string(h.saved))
	}
	return "restore"
}

// observe reads everything again after what was done: an index never goes
// backwards, and moves when the answer changes.
func (h *history) observe(list []*reading, did string) {
	for _, r := range list {
		w := h.ask("GET", r.target, "")
		index, err := strconv.ParseUint(w.Header().Get("X-Consul-Index"), 10, 64)
		body := w.Body.String()
		if err != nil || index == 0 {
			h.t.Fatalf("%s: index %q", r.target, w.Header().Get("X-Consul-Index"))
		}
		changed := body != r.body
		if changed {
			r.expected = h.store.View().Index
		}
		switch {
		case index < r.index:
			h.t.Errorf("after %s: the index of %s went back from %d to %d", did, r.target, r.index, index)
		case changed && index <= r.index && r.index > 0:
			h.t.Errorf("after %s: %s has changed from %s to %s, and its index stayed at %d", did, r.target, r.body, body, index)
		case h.calm && r.exact && index != max(1, r.expected):
			h.t.Errorf("after %s: %s last changed at %d, and its index is %d", did, r.target, r.expected, index)
		}
		r.body, r.index = body, index
	}
}

// Whatever happens to the state, a client that waits with the index that it has
// misses nothing; and as long as nothing was forgotten or replaced, it does not
// wake for nothing either.
func TestIndexChangesWithAnswerAndNeverDecreases(t *testing.T) {
	for seed := range testdepth.Pick[uint64](1, 2, 5) {
		h := &history{world: newWorld(), t: t, rng: rand.New(rand.NewPCG(seed, 2)), ids: []string{"none"}}
		list := readings()
		for _, r := range list { // an absent answer is no change
			w := h.ask("GET", r.target, "")
			r.body, r.index = w.Body.String(), 1
		}
		for step := range 240 {
			h.calm = step < 120
			if !h.calm && h.rng.IntN(6) == 0 {
				h.observe(list, h.upheaval())
			} else {
				h.observe(list, h.write())
			}
		}
		if t.Failed() {
			t.Fatalf("seed %d", seed)
		}
	}
}
