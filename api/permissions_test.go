package api_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"praetor/api"
	"praetor/api/apitest"
	"praetor/internal/access"
	"praetor/internal/acl"
	"praetor/internal/dev/testdepth"
	"praetor/internal/diagnosis"
)

// newACLWorld returns a world with ACLs enabled.
func newACLWorld(ctx context.Context, defaultAllow, keyList bool) *world {
	w := &world{store: apitest.NewStore(), agent: &apitest.Agent{}, secret: "root"}
	seedCount, now := 0, func() time.Time { return time.Date(2030, 1, 2, 13, 0, 0, 0, time.UTC) }
	w.guard = access.New(access.Config{
		Node: "n1", Datacenter: "dc1", Primary: "dc1", AllowByDefault: defaultAllow, EnforceKeyList: keyList,
		CachePolicy: acl.CachePolicy{TTL: time.Minute, Down: acl.DownDeny},
		Tokens:      &access.Tokens{Node: "n1"}, Store: w.store, Now: func() time.Time { return now().Add(w.store.Age) },
		Log: slog.New(slog.DiscardHandler),
	})
	w.api = api.New(api.Config{Datacenter: "dc1", Agent: w.agent, Store: w.store, Access: w.guard, Now: now, Context: ctx,
		Cluster: func() diagnosis.Cluster { return diagnosis.Cluster{Self: "n1"} },
		Gossip:  func(context.Context) []api.GossipMember { return []api.GossipMember{{Name: "n1"}} },
		Seed:    func() (seed [32]byte) { seedCount++; seed[15] = byte(seedCount); return seed }})
	return w
}

// bootstrap creates the management token "root" and returns w.
func (w *world) bootstrap() *world {
	w.write(acl.Put(acl.OpBootstrap, acl.NewManagementToken("root-accessor", "root", "", w.guard.Now())))
	return w
}

func (w *world) write(c acl.Command) {
	if _, err := w.guard.Write(context.Background(), c); err != nil {
		panic(err)
	}
}

// grant creates a token and a policy with the given rules, both named after secret. It
// returns secret.
func (w *world) grant(secret, rules string) string {
	w.write(acl.Put(acl.OpCreate, &acl.Policy{ID: secret, Name: secret, Rules: rules}))
	w.write(acl.Put(acl.OpCreate, &acl.Token{
		AccessorID: secret + "-accessor", SecretID: secret, Grants: acl.Grants{Policies: []acl.Link{{ID: secret}}},
	}))
	return secret
}

// send sends a request of the form "METHOD PATH BODY", such as "PUT kv/a hello".
func (w *world) send(secret, request string) *httptest.ResponseRecorder {
	parts := append(strings.SplitN(request, " ", 3), "")
	r, rec := httptest.NewRequest(parts[0], "/v1/"+parts[1], strings.NewReader(parts[2])), httptest.NewRecorder()
	r.Header.Set("X-Consul-Token", secret)
	if strings.HasSuffix(r.URL.Path, "/stream") { // a stream ends only when the client disconnects
		canceledCtx, cancel := context.WithCancel(r.Context())
		cancel()
		r = r.WithContext(canceledCtx)
	}
	w.api.ServeHTTP(rec, r)
	return rec
}

// mustSend sends each request with the management token and fails the test unless it
// succeeds.
func (w *world) mustSend(t *testing.T, requests ...string) {
	t.Helper()
	for _, r := range requests {
		if rec := w.send("root", r); rec.Code != 200 {
			t.Fatalf("%s: %d %s", r, rec.Code, rec.Body)
		}
	}
}

const (
	testSessionID = "00000000-0000-4000-8000-000000000001"
	testQueryID   = "00000000-0000-4000-8000-000000000002"
	testNodeID    = "11111111-1111-4111-8111-111111111111"
	coordJSON     = `"Coord":{"Vec":[0,0,0,0,0,0,0,0],"Error":1}`
)

var setupRequests = []string{
	"PUT history/tracked/app/",
	`PUT catalog/register {"ID":"` + testNodeID +
		`","Node":"n1","Address":"10.0.0.1","Service":{"Service":"web"},"Checks":[{"Name":"up","ServiceID":"web","Status":"passing"},{"Name":"disk","Status":"passing"}]}`,
	`PUT session/create {"NodeChecks":[]}`, `POST query {"Name":"q","Service":{"Service":"web"}}`,
	"PUT kv/app/x 1", "PUT event/fire/deploy",
	`PUT agent/service/register {"ID":"w1","Name":"web"}`, `PUT agent/check/register {"Name":"disk","TTL":"1m"}`,
	`PUT coordinate/update {"Node":"n1",` + coordJSON + `}`,
}

// requestsByPermission maps each minimal set of permissions to the requests that it
// allows. A permission has the form RESOURCE:ACCESS:NAME. The key "nothing" marks
// requests whose token is ignored, and "" marks requests that any valid token may make.
// For list requests, the text after "=>" must appear in the response if the request is
// allowed, and must be omitted without an error if it is not.
var requestsByPermission = map[string][]string{
	"nothing": {"GET agent/version", "GET status/leader", "GET status/peers", "GET catalog/datacenters", "GET coordinate/datacenters",
		"GET acl/replication", "PUT acl/bootstrap", "POST acl/login []"},
	"": {"GET acl/token/self", "GET acl/explain", "POST internal/acl/authorize []",
		"POST acl/logout", `POST query {"Session":"` + testSessionID + `","Service":{"Service":"web"}}`},
	"agent:read:n1":  {"GET agent/self", "GET agent/metrics", "HEAD agent/metrics/stream", "GET agent/monitor", "GET acl/explain?as=dns"},
	"agent:write:n1": {"PUT agent/reload", "PUT agent/join/10.0.0.2", "PUT agent/leave", "PUT agent/token/default {}"},
	"operator:read": {"GET agent/host", "GET operator/raft/configuration",
		"GET operator/autopilot/configuration", "GET operator/autopilot/health",
		"GET operator/autopilot/state", "GET operator/usage", "GET operator/wan", "GET operator/datacenters"},
	"operator:write": {"PUT agent/force-leave/n2", "PUT agent/leave-wan", "DELETE operator/raft/peer?id=x",
		"PUT operator/raft/transfer-leader",
		"POST operator/raft/transfer-leader", "PUT operator/autopilot/configuration {}", "PUT operator/datacenter/accept/dc2"},
	"keyring:read":  {"GET operator/keyring"},
	"keyring:write": {"POST operator/keyring {}", "PUT operator/keyring {}", "DELETE operator/keyring {}"},
	"acl:read": {"GET acl/tokens", "GET acl/token/root-accessor",
		"GET acl/policies", "GET acl/policy/x", "GET acl/policy/name/x", "GET acl/roles", "GET acl/role/x",
		"GET acl/role/name/x", "GET acl/templated-policies", "GET acl/templated-policy/name/builtin/dns",
		"POST acl/templated-policy/preview/builtin/dns",
		"GET acl/auth-methods", "GET acl/auth-method/x", "GET acl/binding-rules", "GET acl/binding-rule/x"},
	"acl:write": {"GET snapshot", "PUT snapshot x", "PUT acl/token/ {}", "PUT acl/token/root-accessor/clone",
		"DELETE acl/token/x", "PUT acl/policy/ {}", "DELETE acl/policy/x",
		"PUT acl/role/ {}", "DELETE acl/role/x", "PUT acl/auth-method/ {}", "DELETE acl/auth-method/x",
		"PUT acl/binding-rule/ {}", "DELETE acl/binding-rule/x"},

	"key:read:app/x": {"GET kv/app/x", "GET kv/app/x?stale", "GET kv/?recurse => app/x",
		"GET kv/?keys => app/x", "GET kv/?keys&separator=/ => app/", "GET kv/?recurse&changes => app/x",
		"GET history/kv/app/x", "GET history/kv/?recurse => app/x",
		`PUT txn [{"KV":{"Verb":"get","Key":"app/x"}}] => app/x`, `PUT txn [{"KV":{"Verb":"get-tree"}}] => app/x`,
		`PUT txn [{"KV":{"Verb":"check-index","Key":"app/x"}}]`},
	"key:read:none": {"GET kv/none"},
	"key:write:app/x": {"PUT kv/app/x 2", "PUT kv/app/x?acquire=" + testSessionID, "DELETE kv/app/x", "PUT history/revert/app/x?to=12",
		`PUT txn?stale [{"KV":{"Verb":"set","Key":"app/x"}}]`, `PUT txn [{"KV":{"Verb":"check-not-exists","Key":"app/x"}}]`},
	"key_prefix:write:app/": {"DELETE kv/app/?recurse", "PUT history/tracked/app/", "PUT history/revert/app/?recurse&dry-run&to=12",
		`PUT txn [{"KV":{"Verb":"delete-tree","Key":"app/"}}]`},

	"key:read:app/":                        {"GET history/tracked => app/"},
	"key:write:app/x operator:write":       {"DELETE history/kv/app/x"},
	"key_prefix:write:app/ operator:write": {"DELETE history/kv/app/?recurse", "DELETE history/tracked/app/"},

	"node:read:n1": {"GET coordinate/node/n1", "GET agent/members => n1", "GET catalog/nodes => n1", "GET catalog/nodes?cached => n1",
		"GET coordinate/nodes => n1", "GET catalog/node/1111 => n1",
		"GET health/node/n1 => disk", "GET agent/checks => disk", "GET internal/ui/nodes => n1",
		"GET internal/ui/gossip => n1", "GET agent/status => n1",
		`PUT txn [{"Node":{"Verb":"get","Node":{"Node":"n1"}}}] => 10.0.0.1`},
	"node:write:n1": {"PUT agent/maintenance?enable=true", `PUT agent/check/register {"Name":"c","TTL":"1m"}`,
		"PUT agent/check/deregister/disk", "PUT agent/check/pass/disk",
		"PUT agent/check/warn/disk", "PUT agent/check/fail/disk", `PUT agent/check/update/disk {"Status":"passing"}`,
		`PUT coordinate/update {"Node":"n1",` + coordJSON + `}`,
		`PUT catalog/register {"Node":"N1","Address":"10.0.0.9"}`, `PUT catalog/deregister {"Node":"n1"}`,
		`PUT catalog/deregister {"Node":"n1","CheckID":"disk"}`,
		`PUT txn [{"Node":{"Verb":"delete","Node":{"Node":"other","ID":"` + testNodeID + `"}}}]`},
	"node:write:n1 node:write:n2": {`PUT catalog/register {"ID":"` + testNodeID + `","Node":"n2","Address":"10.0.0.1"}`},
	"service:read:web": {"GET agent/service/w1", "GET agent/health/service/id/w1", "GET agent/health/service/name/web",
		"GET agent/services => web", "GET catalog/services => web",
		`PUT txn [{"Service":{"Verb":"get","Node":"n1","Service":{"ID":"web"}}}] => web`},
	"service:write:web": {`PUT agent/service/register {"Name":"WEB"}`, "PUT agent/service/deregister/w1",
		"PUT agent/service/maintenance/w1?enable=true",
		`PUT agent/check/register {"Name":"c","ServiceID":"w1","TTL":"1m"}`,
		`PUT catalog/register {"Node":"n1","Address":"10.0.0.1","Service":{"Service":"web","Port":1}}`,
		`PUT txn [{"Service":{"Verb":"set","Node":"n1","Service":{"ID":"w2","Service":"web"}}},{"Check":{"Verb":"set","Check":{"Node":"n1","Name":"c","ServiceID":"w2"}}}]`},
	"service:write:web node:deny:n1": {`PUT catalog/deregister {"Node":"n1","ServiceID":"web"}`,
		`PUT catalog/deregister {"Node":"n1","CheckID":"up"}`},
	"service:write:web service:write:db": {`PUT agent/service/register {"ID":"w1","Name":"db"}`,
		`PUT catalog/register {"Node":"n1","SkipNodeUpdate":true,"Service":{"ID":"web","Service":"db"}}`},
	"service:write:db service:read:web": {`PUT agent/service/register {"Name":"db","Check":{"AliasService":"w1"}}`},
	"service:write:db node:write:n1":    {`PUT agent/service/register {"Name":"db","Check":{"CheckID":"_node_maintenance","TTL":"1m"}}`},
	"service:write:web node:write:n1": {
		`PUT catalog/register {"Node":"n1","SkipNodeUpdate":true,"Check":{"Name":"disk","ServiceID":"web"}}`,
	},
	"node:read:n1 service:read:web": {"GET catalog/service/web => web", "GET catalog/node/n1 => web",
		"GET catalog/node-services/n1 => web", "GET health/service/web => web",
		"GET health/checks/web => web", "GET health/state/any => web", "GET internal/ui/services => web", "GET query/q/execute => 10.0.0.1",
		"GET history/health => web", "GET history/service/web => n1", "GET history/node/n1 => web"},

	"session:read:n1": {"GET session/info/" + testSessionID + " => n1", "GET session/node/n1 => n1", "GET session/list => n1"},
	"session:write:n1": {`PUT session/create {"NodeChecks":[]}`,
		"PUT session/renew/" + testSessionID, "PUT session/destroy/" + testSessionID},
	"event:read:deploy":           {"GET event/list => deploy"},
	"event:write:deploy":          {"PUT event/fire/deploy"},
	"query:read:q":                {"GET query/" + testQueryID, "GET query/q/explain", "GET query => web"},
	"query:write:q":               {"DELETE query/" + testQueryID},
	"query:write:r":               {`POST query {"Name":"r","Service":{"Service":"web"}}`},
	"query:write:q query:write:r": {"PUT query/" + testQueryID + ` {"Name":"r","Service":{"Service":"web"}}`},
}

// rulesFor returns ACL rules that grant perms. The permission at index weakened, if
// any, is lowered by one level.
func rulesFor(perms []string, weakened int) (text string) {
	for i, perm := range perms {
		p := strings.Split(perm, ":")
		if i == weakened {
			p[1] = map[string]string{"write": "read", "read": "deny"}[p[1]]
		}
		if len(p) == 2 {
			text += fmt.Sprintf("%s = %q\n", p[0], p[1])
		} else {
			text += fmt.Sprintf("%s %q { policy = %q }\n", p[0], p[2], p[1])
		}
	}
	return text
}

func TestEveryRouteRequiresExactPermissions(t *testing.T) {
	testdepth.SkipIfShort(t, "builds a fresh state for every route and token")
	for perms, requests := range requestsByPermission {
		for _, request := range requests {
			for _, allow := range []bool{false, true} {
				t.Run(fmt.Sprintf("%.50s allow=%v", request, allow), func(t *testing.T) { tryWithAllTokens(t, request, perms, allow) })
			}
		}
	}
}

// tryWithAllTokens sends a request with the management token, a token that has exactly
// the required permissions, no token, tokens that each lack one of the permissions, and
// an unknown token. It checks that only the authorized requests succeed.
func tryWithAllTokens(t *testing.T, request, required string, defaultAllow bool) {
	request, wantText, isList := strings.Cut(request, " => ")
	perms := strings.Fields(strings.TrimPrefix(required, "nothing"))
	try := func(secret string, weakened int) (rec *httptest.ResponseRecorder, changed bool) {
		w := newACLWorld(t.Context(), defaultAllow, false).bootstrap()
		w.mustSend(t, setupRequests...)
		w.grant("own", rulesFor(perms, weakened))
		w.agent.Took()
		before := w.store.View()
		rec = w.send(secret, request)
		return rec, w.store.View() != before || len(w.agent.Took())+len(w.store.Took()) > 0
	}
	rootResp, _ := try("root", -1)
	expect := func(secret string, weakened int, allowed bool) {
		rec, changed := try(secret, weakened)
		body := rec.Body.String()
		denied := strings.Contains(body, "lacks permission") && (rec.Code == 403 || rec.Code == 409)
		ok := !denied && rec.Code == rootResp.Code && strings.Contains(body, wantText)
		if !allowed && isList {
			flagged := rec.Header().Get("X-Consul-Results-Filtered-By-ACLs") == "true"
			ok = (rec.Code == 200 || rec.Code == 404) && !strings.Contains(body, wantText) && flagged == (secret != "")
		} else if !allowed {
			ok = denied && !changed
		}
		if !ok {
			t.Errorf("token %q with permission %d weakened: want allowed=%v, got %d %.300s", secret, weakened, allowed, rec.Code, body)
		}
	}
	expect("root", -1, true)
	expect("own", -1, true)
	expect("", -1, len(perms) == 0 || defaultAllow && !strings.HasPrefix(required, "acl:"))
	for i, perm := range perms {
		if !strings.Contains(perm, ":deny") {
			expect("own", i, false)
		}
	}
	// An unknown token must be rejected, unless the route ignores tokens.
	if rec, changed := try("wrong", -1); changed || (rec.Code == 403 && rec.Body.String() == "ACL not found\n") == (required == "nothing") {
		t.Errorf("unexpected result for an unknown token: %d %s", rec.Code, rec.Body)
	}
}

func TestPermissionTableCoversEveryRoute(t *testing.T) {
	routes, tried := api.New(api.Config{}).Routes(), map[string]bool{}
	for _, requests := range requestsByPermission {
		for _, request := range requests {
			words := strings.FieldsFunc(request, func(r rune) bool { return r == ' ' || r == '?' })
			longest := ""
			for _, r := range routes {
				if strings.HasPrefix("/v1/"+words[1], r.Path) && len(r.Path) > len(longest) {
					longest = r.Path
				}
			}
			tried[strings.Replace(words[0], "HEAD", "GET", 1)+" "+longest] = true // the table uses HEAD for endless streams
		}
	}
	for _, r := range routes {
		for _, m := range r.Methods {
			if !tried[m.Name+" "+r.Path] {
				t.Errorf("add a request for %s %s to requestsByPermission", m.Name, r.Path)
			}
		}
	}
}

// An ACL-filtered list must equal the unfiltered list of a cluster in which the hidden
// objects never existed.
func TestFilteredListMatchesClusterWithoutHiddenObjects(t *testing.T) {
	lists := strings.Fields(`kv/?recurse kv/?keys kv/?keys&separator=/ catalog/nodes catalog/services catalog/service/a catalog/node/a catalog/node-services/b
		coordinate/nodes health/service/b health/checks/a health/node/a health/state/any internal/ui/nodes internal/ui/services
		session/list session/node/c query event/list agent/services`)
	for seed := range testdepth.Pick[uint64](4, 40, 40) {
		rng, hidden, rules := rand.New(rand.NewPCG(seed, 0)), map[string]bool{}, ""
		for _, object := range strings.Fields(
			"node:a node:b service:a service:b key:a/a key:a/b key:b/a key:b/b session:c query:a query:b event:a event:b") {
			if hidden[object] = rng.IntN(3) == 0; hidden[object] {
				rules += rulesFor([]string{strings.Replace(object, ":", ":deny:", 1)}, -1)
			}
		}
		full, visibleOnly := newACLWorld(t.Context(), true, false).bootstrap(), newACLWorld(t.Context(), true, false).bootstrap()
		add := func(request string, objects ...string) {
			if full.mustSend(t, request); !slices.ContainsFunc(objects, func(x string) bool { return hidden[x] }) {
				visibleOnly.mustSend(t, request)
			}
		}
		for _, x := range []string{"a", "b", "c"} {
			add(`PUT catalog/register {"Node":"`+x+`","Address":"10.0.0.1","Check":{"Name":"disk"}}`, "node:"+x)
			add(`PUT coordinate/update {"Node":"`+x+`",`+coordJSON+`}`, "node:"+x)
			add(`POST query {"Name":"`+x+`","Service":{"Service":"s"}}`, "query:"+x)
			add("PUT event/fire/"+x, "event:"+x)
			add(`PUT agent/service/register {"Name":"`+x+`"}`, "service:"+x)
			for _, y := range []string{"a", "b"} {
				add("PUT kv/"+x+"/"+y, "key:"+x+"/"+y)
				add(fmt.Sprintf(`PUT catalog/register {"Node":%q,"SkipNodeUpdate":true,"Service":{"Service":%q},"Check":{"Name":%[2]q,"ServiceID":%[2]q}}`, x, y),
					"node:"+x, "service:"+y)
			}
		}
		add(`PUT session/create {"Node":"c","NodeChecks":[]}`, "session:c")
		full.grant("own", rules)
		for _, path := range lists {
			got, want := full.send("own", "GET "+path), visibleOnly.send("root", "GET "+path)
			if got.Code != want.Code ||
				sequenceNumbers.ReplaceAllString(got.Body.String(), "") != sequenceNumbers.ReplaceAllString(want.Body.String(), "") {
				t.Fatalf("GET %s with rules\n%sgot %s, want %s", path, rules, got.Body, want.Body)
			}
		}
	}
}

// sequenceNumbers matches the indexes and IDs, which depend on the number of earlier
// writes.
var sequenceNumbers = regexp.MustCompile(`(Index|LTime)":\d+|-0000000000\w\w`)

func TestBlockingQueryFailsWhenTokenIsDeleted(t *testing.T) {
	for _, path := range []string{"kv/app/x?", "kv/?recurse&", "catalog/nodes?", "catalog/nodes?cached&", "event/list?"} {
		synctest.Test(t, func(t *testing.T) {
			w := newACLWorld(t.Context(), true, false).bootstrap()
			w.mustSend(t, setupRequests...)
			index := w.send(w.grant("own", ""), "GET "+path).Header().Get("X-Consul-Index")
			respCh := make(chan *httptest.ResponseRecorder)
			go func() { respCh <- w.send("own", "GET "+path+"index="+index) }()
			synctest.Wait()
			w.mustSend(t, "DELETE acl/token/own-accessor", "PUT event/fire/secret")
			startTime := time.Now()
			if rec := <-respCh; rec.Code != 403 || time.Since(startTime) > 0 {
				t.Errorf("%s returned after %v with %d %s, want an immediate 403", path, time.Since(startTime), rec.Code, rec.Body)
			}
		})
	}
}

func TestBlockingQueryWakesWhenPolicyGrantsAccess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newACLWorld(t.Context(), false, false).bootstrap()
		w.mustSend(t, setupRequests...)
		index := w.send(w.grant("own", ""), "GET kv/?keys").Header().Get("X-Consul-Index")
		respCh := make(chan *httptest.ResponseRecorder)
		go func() { respCh <- w.send("own", "GET kv/?keys&index="+index) }()
		synctest.Wait()
		body, _ := json.Marshal(acl.Policy{Name: "own", Rules: `key_prefix "" { policy = "read" }`})
		w.mustSend(t, "PUT acl/policy/own "+string(body))
		startTime := time.Now()
		if rec := <-respCh; !strings.Contains(rec.Body.String(), "app/x") || time.Since(startTime) > 0 {
			t.Errorf("query returned after %v with %d %s, want app/x immediately", time.Since(startTime), rec.Code, rec.Body)
		}
	})
}

func TestUnauthorizedRequestsDoNotWriteToLog(t *testing.T) {
	w := newACLWorld(t.Context(), false, false).bootstrap()
	before := w.store.View()
	for _, request := range []string{"PUT session/destroy/" + testSessionID, "DELETE query/" + testQueryID,
		"PUT acl/bootstrap", `PUT catalog/deregister {"Node":"n9"}`,
		`POST query {"Service":{"Service":"web"}}`, `POST query {"Session":"` + testSessionID + `","Service":{"Service":"web"}}`} {
		if rec := w.send("", request); w.store.View() != before {
			t.Fatalf("anonymous %s changed the state: %d %s", request, rec.Code, rec.Body)
		}
	}
}

func TestCheckRegisteredDuringRequestIsProtected(t *testing.T) {
	w := newACLWorld(t.Context(), false, false).bootstrap()
	body, pw := io.Pipe()
	defer body.Close()
	go func() {
		defer pw.Close()
		io.WriteString(pw, `{"Status":`) // returns when the handler reads
		w.send("root", `PUT agent/check/register {"Name":"disk","TTL":"1m"}`)
		io.WriteString(pw, `"passing"}`)
	}()
	rec := httptest.NewRecorder()
	if w.api.ServeHTTP(rec, httptest.NewRequest("PUT", "/v1/agent/check/update/disk", body)); rec.Code != 403 {
		t.Errorf("got %d %s, want 403", rec.Code, rec.Body)
	}
}

func TestEachBootstrapTokenIsSavedOnce(t *testing.T) {
	w, saved := newACLWorld(t.Context(), false, false).bootstrap(), ""
	w.guard.SaveBootstrapToken = func(secret string) error { saved += secret + " "; return nil }
	w.guard.SetUp(t.Context())
	again := acl.Put(acl.OpBootstrap, acl.NewManagementToken("other-accessor", "other", "", w.guard.Now()))
	again.After = w.store.View().ACL.Bootstrap
	w.write(again)
	for range 2 {
		if err := w.guard.SetUp(t.Context()); err != nil || saved != "root other " {
			t.Errorf("saved %q with error %v, want both tokens saved once", saved, err)
		}
	}
}

// BenchmarkACLCheck measures a key read with and without ACLs, excluding the network.
func BenchmarkACLCheck(b *testing.B) {
	withACLs := newACLWorld(b.Context(), false, false)
	withACLs.grant("own", `key_prefix "app/" { policy = "read" }`)
	for name, w := range map[string]*world{"without ACLs": newWorld(), "with ACLs": withACLs} {
		w.store.Put("app/x", "1")
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				if w.send("own", "GET kv/app/x").Code != 200 {
					b.Fatal("request was rejected")
				}
			}
		})
	}
}
