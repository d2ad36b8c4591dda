package api_test

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	"praetor/api"
	"praetor/api/apitest"
	"praetor/internal/access"
	"praetor/internal/acl"
	"praetor/internal/header"
	"praetor/internal/state"
	"praetor/swim/keyring"
)

// otherDatacenters stands in for dc2 and dc3, and records the requests that they receive.
type otherDatacenters struct {
	api.Datacenters
	respond func(dc string, r *http.Request) (status int, body string) // status 0 means unreachable

	mu       sync.Mutex
	requests []string
}

func (*otherDatacenters) Names() []string { return []string{"dc1", "dc2", "dc3"} }

func (o *otherDatacenters) Forward(dc string) (http.Handler, error) {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		b, _ := io.ReadAll(r.Body)
		r.Body = io.NopCloser(strings.NewReader(string(b)))
		o.mu.Lock()
		o.requests = append(o.requests, fmt.Sprintf("%s %s %s [%s] %s", dc, r.Method, r.URL.RequestURI(), access.CredentialOf(r).Secret, b))
		o.mu.Unlock()
		status, body := http.StatusOK, "{}"
		if o.respond != nil {
			status, body = o.respond(dc, r)
		}
		w.WriteHeader(cmp.Or(status, http.StatusBadGateway))
		io.WriteString(w, body)
	}), nil
}

func (o *otherDatacenters) ask(dc string, r *http.Request) (*http.Response, error) {
	h, _ := o.Forward(dc)
	rec := httptest.NewRecorder()
	if h.ServeHTTP(rec, r); rec.Code == http.StatusBadGateway {
		return nil, errors.New("connection refused")
	}
	return rec.Result(), nil
}

// took returns and clears the requests, sorted.
func (o *otherDatacenters) took() string {
	defer func() { o.requests = nil }()
	return strings.Join(slices.Sorted(slices.Values(o.requests)), "\n")
}

// federate connects w to two other datacenters.
func (w *world) federate(agent api.Agent) *otherDatacenters {
	o := &otherDatacenters{}
	w.api = api.New(api.Config{Datacenter: "dc1", Agent: agent, Store: w.store, Access: w.guard, Datacenters: o, AskDatacenter: o.ask})
	return o
}

// poolsAgent reports the given pools for a change of keys, and counts the changes.
type poolsAgent struct {
	*apitest.Agent
	listed, changed []api.Keyring
	changes         int
}

func (a *poolsAgent) Keyring(_ context.Context, req keyring.Request, _ bool) ([]api.Keyring, error) {
	if req.Op == keyring.List {
		return a.listed, nil
	}
	a.changes++
	return a.changed, nil
}

// A key is used or removed only if every datacenter can do so. Each fault is tried in each position.
func TestKeyringChangeRequiresEveryDatacenter(t *testing.T) {
	const key = "AAECAwQFBgcICQoLDA0ODw=="
	for _, test := range []struct {
		method, fault string
		ok            bool
		local, remote int // changes that are requested
	}{
		{"POST", "", true, 1, 2}, {"PUT", "", true, 1, 2}, {"DELETE", "", true, 1, 2},
		{"POST", "unreachable", false, 1, 2}, {"PUT", "unreachable", false, 0, 0}, {"DELETE", "unreachable", false, 0, 0},
		{"PUT", "read-only", false, 0, 0}, {"DELETE", "read-only", false, 0, 0}, {"PUT", "bad list", false, 0, 0},
		{"PUT", "lacking", false, 0, 0}, {"DELETE", "lacking", true, 1, 2}, {"PUT", "primary", true, 1, 2},
		{"DELETE", "primary", false, 0, 0}, {"DELETE", "silent member", false, 0, 0}, {"PUT", "local list", false, 0, 0},
		{"POST", "local change", false, 1, 2}, {"PUT", "local change", false, 1, 0}, {"DELETE", "local change", false, 1, 0},
		{"PUT", "failed member", true, 1, 2}, {"DELETE", "failed member", false, 1, 2}, {"PUT", "remote change", false, 1, 2},
	} {
		for position, faulty := range []string{"dc2", "dc3"} {
			w, agent := newWorld(), &poolsAgent{listed: make([]api.Keyring, 2), changed: make([]api.Keyring, 2)}
			switch test.fault {
			case "local list":
				agent.listed[position].Error = "failure"
			case "local change":
				agent.changed[position].Error = "failure"
			case "failed member":
				agent.changed[position].Failed = []string{"n2"}
			}
			others := w.federate(agent)
			others.respond = func(dc string, r *http.Request) (int, string) {
				return respondToKeyring(r, key, map[string]string{faulty: test.fault}[dc])
			}
			rec := w.send("", test.method+` operator/keyring {"Key":"`+key+`"}`)
			remote := strings.Count(others.took(), test.method+` /v1/operator/keyring [] {"Key":"`+key)
			if (rec.Code == http.StatusOK) != test.ok || agent.changes != test.local || remote != test.remote {
				t.Errorf("%+v in %s: got %d %s after %d local and %d remote changes",
					test, faulty, rec.Code, rec.Body, agent.changes, remote)
			}
		}
	}
}

// respondToKeyring responds as a datacenter of three members that has the given fault.
func respondToKeyring(r *http.Request, key, fault string) (int, string) {
	ring := api.Keyring{NumNodes: 3, Keys: map[string]int{key: 3}}
	switch fault {
	case "lacking":
		ring.Keys[key] = 2
	case "primary":
		ring.PrimaryKeys = map[string]int{key: 1}
	}
	list, _ := json.Marshal([]api.Keyring{ring})
	body, _ := io.ReadAll(r.Body)
	switch isList := r.Method == "GET"; {
	case fault == "unreachable":
		return 0, ""
	case fault == "bad list" && isList:
		return http.StatusOK, "[]"
	case fault == "silent member" && isList:
		return http.StatusInternalServerError, "2/3 nodes responded"
	case isList:
		return http.StatusOK, string(list)
	case fault == "read-only":
		return http.StatusForbidden, "Permission denied"
	case string(body) == "{}":
		return http.StatusBadRequest, "Invalid key"
	case fault == "remote change":
		return http.StatusInternalServerError, ""
	}
	return http.StatusOK, ""
}

func TestLocalTokenStaysInItsDatacenter(t *testing.T) {
	w := newACLWorld(t.Context(), true, false).bootstrap()
	w.write(acl.Put(acl.OpCreate, &acl.Token{AccessorID: "local-accessor", SecretID: "local", Local: true}))
	others := w.federate(w.agent)
	for request, want := range map[string]string{
		"GET kv/a?dc=dc2":                 "dc2 GET /v1/kv/a?dc=dc2 [TOKEN] ",
		"PUT event/fire/e?dc=dc3 payload": "dc3 PUT /v1/event/fire/e?dc=dc3 [TOKEN] payload",
		"GET operator/usage?global":       "dc2 GET /v1/operator/usage?dc=dc2 [TOKEN] \ndc3 GET /v1/operator/usage?dc=dc3 [TOKEN] ",
		"GET operator/keyring?local-only": "",
		"GET catalog/nodes?dc=DC1":        "",

		`PUT catalog/deregister {"Datacenter":"dc2"}`: `dc2 PUT /v1/catalog/deregister [TOKEN] {"Datacenter":"dc2"}`,
		`PUT catalog/register {"Datacenter":"dc2"}`:   `dc2 PUT /v1/catalog/register [TOKEN] {"Datacenter":"dc2"}`,
		`PUT coordinate/update {"Datacenter":"dc2"}`:  `dc2 PUT /v1/coordinate/update [TOKEN] {"Datacenter":"dc2"}`,
		"GET operator/keyring": "dc2 GET /v1/operator/keyring?local-only=true [TOKEN] \n" +
			"dc3 GET /v1/operator/keyring?local-only=true [TOKEN] ",
	} {
		for secret, sent := range map[string]string{"root": "root", "local": ""} {
			w.send(secret, request)
			if got, want := others.took(), strings.ReplaceAll(want, "TOKEN", sent); got != want {
				t.Errorf("%s with the token %s: sent %q, want %q", request, secret, got, want)
			}
		}
	}
}

// Every element of a response is translated, and the stored objects are not.
func TestTranslationCoversEveryElement(t *testing.T) {
	w := newWorld()
	for i := range 4 {
		w.mustSend(t, fmt.Sprintf(`PUT catalog/register {"Node":"n%d","Address":"10.0.0.1","TaggedAddresses":{"wan":"192.0.2.1"},`+
			`"Service":{"ID":"s%d","Service":"web","Address":"10.0.0.2","Port":1111,`+
			`"TaggedAddresses":{"wan":{"Address":"192.0.2.2","Port":2222}}}}`, i/2, i))
	}
	w.mustSend(t, `POST query {"Name":"q","Service":{"Service":"web"}}`)
	for path := range strings.FieldsSeq(`catalog/nodes catalog/node/n1 catalog/node-services/n1 catalog/service/web
		health/service/web query/q/execute`) {
		lan := func(h http.Handler) int {
			body := get(h, "/v1/"+path)
			return strings.Count(body, `Address":"10.0.0.`) + strings.Count(body, `Port":1111`)
		}
		before, translated, local := lan(w.api), lan(api.TranslateAddresses("dc2", w.api)), lan(api.TranslateAddresses("DC1", w.api))
		if before == 0 || translated > 0 || local != before {
			t.Errorf("%s has %d LAN addresses and ports, %d from another datacenter, and then %d", path, before, translated, local)
		}
	}
}

// A client agent asks a second server if the first has no quorum, and otherwise relies on itself.
func TestStatusPrefersServerWithQuorum(t *testing.T) {
	for _, test := range []struct {
		servers  []string
		want     string
		requests int
	}{
		{[]string{"good", "good"}, "good0", 1}, {[]string{"minority", "good"}, "good1", 2},
		{[]string{"minority", "minority", "good"}, "minority1", 2}, {[]string{"minority", "down"}, "minority0", 2},
		{[]string{"down", "good"}, "dc1", 1},
	} {
		w, requests := newWorld(), 0
		w.api = api.New(api.Config{Datacenter: "dc1", Forward: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			kind := test.servers[requests]
			if kind == "down" {
				w.WriteHeader(http.StatusInternalServerError)
			}
			fmt.Fprintf(w, `{"Datacenter":"%s%d","Quorum":{"OK":%v}}`, kind, requests, kind == "good")
			requests++
		})})
		if w.want(t, "", "GET agent/status", `"Datacenter":"`+test.want); requests != test.requests {
			t.Errorf("%v: sent %d requests, want %d", test.servers, requests, test.requests)
		}
	}
}

func TestUsageAddsDatacentersThatRespond(t *testing.T) {
	for _, down := range []string{"dc2", "dc3"} {
		w := newWorld()
		w.federate(w.agent).respond = func(dc string, _ *http.Request) (int, string) {
			return map[bool]int{true: 500, false: 200}[dc == down], `{"Usage":{"` + dc + `":{"Nodes":1}}}`
		}
		var got api.Usage
		rec := w.send("", "GET operator/usage?global")
		json.Unmarshal(rec.Body.Bytes(), &got)
		if _, listed := got.Usage[down]; listed || len(got.Usage) != 2 || !strings.Contains(rec.Header().Get("Warning"), down) {
			t.Errorf("with %s down: got %s with the headers %v", down, rec.Body, rec.Header())
		}
	}
}

// The other datacenter may run a release that would tie the session to its server's health.
func TestOutgoingSessionHasNoNodeOrChecks(t *testing.T) {
	w := newWorld()
	others := w.federate(w.agent)
	others.respond = func(_ string, r *http.Request) (int, string) {
		var s struct {
			Node, Name, TTL string
			LockDelay       any
			NodeChecks      []string
		}
		json.NewDecoder(io.LimitReader(r.Body, r.ContentLength)).Decode(&s)
		return http.StatusOK, fmt.Sprintf("%s,%s,%s,%.0f,%v,%s.", s.Node, s.Name, s.TTL, s.LockDelay, s.NodeChecks != nil,
			r.Header.Get(header.Agent))
	}
	w.want(t, "", `PUT session/create?dc=dc2 {"Name":"a","TTL":"10s","LockDelay":2}`, "200: ,a,10s,2000000000,true,.")
	w.want(t, "", `PUT session/create?dc=dc2 {"Node":"far","LockDelay":2}`, "200: far,,,2,false,.")
	w.want(t, "", `PUT session/create?dc=dc2 {}`, "needs a TTL")
}

// replicaStore is a store whose ACLs were replicated from the primary datacenter.
type replicaStore struct {
	*apitest.Store
	progress acl.Copy
}

func (s *replicaStore) View() *state.View {
	v, rows := *s.Store.View(), *s.Store.View().ACL
	rows.Copy, v.ACL = s.progress, &rows
	return &v
}

func TestSecondaryForwardsWhatPrimaryOwns(t *testing.T) {
	w := newACLWorld(t.Context(), false, false).bootstrap()
	for _, name := range []string{"local", "spare"} {
		w.write(acl.Put(acl.OpCreate, &acl.Token{AccessorID: name + "-accessor", SecretID: name, Local: true,
			Grants: acl.Grants{Policies: []acl.Link{{ID: acl.ManagementID}}}}))
	}
	store, others := &replicaStore{w.store, acl.Copy{Index: 1, Tokens: true}}, &otherDatacenters{}
	w.guard.Primary, w.guard.ReplicateTokens, w.guard.Store, w.guard.CachePolicy.Down = "dc2", true, store, acl.DownExtend
	w.api = api.New(api.Config{Datacenter: "dc1", Agent: w.agent, Store: store, Access: w.guard, Datacenters: others})
	others.respond = func(dc string, r *http.Request) (int, string) {
		return http.StatusTeapot, fmt.Sprintf("%s %s (%s)", dc, r.Header.Get(header.Primary), r.URL.RawQuery)
	}
	const forwarded = "418: dc2 true ()"
	for _, request := range []string{
		"PUT acl/bootstrap", "PUT acl/policy?dc=dc1 {}", "DELETE acl/policy/x", "PUT acl/role {}", "DELETE acl/role/x", "PUT acl/token {}",
		"PUT acl/token/root-accessor {}", "PUT acl/token/root-accessor/clone", "DELETE acl/token/root-accessor", "DELETE acl/token/x",
	} {
		w.want(t, "local", request, forwarded)
	}
	reads := []string{"GET acl/policies", "GET acl/policy/" + acl.ManagementID, "GET acl/policy/name/global-management", "GET acl/roles"}
	for _, request := range append(reads, "GET acl/tokens", "GET acl/token/root-accessor", "GET acl/token/self", putAuthMethod("name"),
		`PUT acl/token {"Local":true}`, `PUT acl/token/spare-accessor {"Local":true}`, "PUT acl/token/spare-accessor/clone",
		"DELETE acl/token/spare-accessor") {
		w.want(t, "local", request, "200: ")
	}
	w.want(t, "local", strings.Replace(putAuthMethod("name"), "{", `{"TokenLocality":"global",`, 1), "only the primary")
	store.progress.Index = 0
	for _, request := range append(reads, "GET acl/role/x", "GET acl/role/name/x") {
		w.want(t, "local", request, forwarded)
	}
	r, rec := newRequest(t.Context(), "PUT acl/bootstrap"), httptest.NewRecorder()
	r.Header.Set(header.Primary, "true")
	if w.api.ServeHTTP(rec, r); rec.Code == http.StatusTeapot || rec.Code == http.StatusOK {
		t.Errorf("a request that was meant for the primary: got %d %s, want an error", rec.Code, rec.Body)
	}
}
