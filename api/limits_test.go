package api_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"praetor/api"
	"praetor/catalog"
	"praetor/internal/state"
	"praetor/kv"
)

// want sends a request and checks that "STATUS BODY" contains text.
func (w *world) want(t *testing.T, secret, request, text string) {
	t.Helper()
	if rec := w.send(secret, request); !strings.Contains(fmt.Sprint(rec.Code, ": ", rec.Body), text) {
		t.Errorf("%.200s: got %d %.400s, want %s", request, rec.Code, rec.Body, text)
	}
}

func TestLimitsAreExact(t *testing.T) {
	w := newACLWorld(t.Context(), true, false).bootstrap()
	w.mustSend(t, setupRequests...)
	longKey, longName := strings.Repeat("k", kv.MaxKey), strings.Repeat("n", catalog.MaxName)
	for _, test := range []struct{ format, accepted, rejected string }{
		{`PUT session/create {"NodeChecks":[],"TTL":%q}`, "10s", "9.999s"},
		{`PUT session/create {"NodeChecks":[],"TTL":%q}`, kv.MaxSessionTTL.String(), (kv.MaxSessionTTL + 1).String()},
		{`PUT session/create {"NodeChecks":[],"LockDelay":%s}`, "0", "-1"},
		{`PUT agent/service/register {"Name":"a","Port":%s}`, "65535", "65536"},
		{`PUT agent/service/register {"Name":"a","Checks":[{"TTL":"1s"},{"TTL":"1s","Status":%q},{"TTL":"1s"}]}`, "Warning", "x"},
		{`PUT catalog/register {"Node":"a","Address":"a","Service":{"Service":"a","Port":%s}}`, "0", "-1"},
		{`PUT acl/token {"ExpirationTTL":%q}`, "1m", "59.999s"},
		{strings.Replace(putAuthMethod("name"), `"1h"`, "%q", 1), "1m", "59.999s"},
		{"GET operator/keyring?relay-factor=%s", "5", "6"},
		{"GET history/health?limit=%s", "1", "0"},
		{"PUT kv/%s", longKey, longKey + "k"},
		{`PUT txn [{"KV":{"Verb":"get-tree","Key":%q}}]`, longKey, longKey + "k"},
		{`PUT txn [{"Node":{"Verb":"delete","Node":{"Node":%q}}}]`, longName, longName + "n"},
	} {
		w.want(t, "root", fmt.Sprintf(test.format, test.accepted), "200: ")
		if rec := w.send("root", fmt.Sprintf(test.format, test.rejected)); rec.Code < 400 {
			t.Errorf("%s with %.20s: got %d, want an error", test.format, test.rejected, rec.Code)
		}
	}
	for delay, want := range map[string]time.Duration{"999": kv.MaxLockDelay, "1000": time.Microsecond} {
		id := strings.Split(w.send("root", `PUT session/create {"NodeChecks":[],"LockDelay":`+delay+`}`).Body.String(), `"`)[3]
		w.want(t, "root", "GET session/info/"+id, fmt.Sprintf(`"LockDelay":%d,`, want))
	}
}

func TestRatesApplySeparatelyAndCanBeReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, rates := newWorld(), api.Rates{Read: 2, Write: 0.05}
		w.api = api.New(api.Config{Datacenter: "dc1", Agent: w.agent, Store: w.store, Rates: rates})
		wantServed := func(request string, want int) {
			t.Helper()
			served := 0
			for range 25 {
				if w.send("", request).Code != http.StatusTooManyRequests {
					served++
				}
			}
			if served != want {
				t.Errorf("%s: served %d of 25 requests, want %d", request, served, want)
			}
		}
		const metrics, exceeded = "GET agent/metrics?format=prometheus", `limit_type="global/%s",mode="%s"} %d` + "\n"
		wantServed("HEAD kv/a", 20)
		wantServed("PUT kv/a", 1)
		wantServed("GET agent/version", 25)
		w.api.SetRates(rates)
		w.want(t, "", metrics, fmt.Sprintf(exceeded, "read", "enforcing", 5))
		w.want(t, "", metrics, fmt.Sprintf(exceeded, "write", "enforcing", 24))
		time.Sleep(time.Second)
		wantServed("GET catalog/nodes", 2)
		wantServed("DELETE kv/a", 0)
		time.Sleep(time.Hour)
		wantServed("GET kv/a", 20)
		w.api.SetRates(api.Rates{Read: 2, Write: 0.05, Count: true})
		wantServed("GET kv/a", 25)
		w.want(t, "", metrics, fmt.Sprintf(exceeded, "read", "permissive", 5))
		w.api.SetRates(api.Rates{Write: 1})
		wantServed("GET kv/a", 25)
		wantServed("PUT kv/a", 10)
	})
}

// putAuthMethod returns a request for an auth method that accepts loginRequest, and gives the
// claim "sub": "web" the given name.
func putAuthMethod(claim string) string {
	const key = `-----BEGIN PUBLIC KEY-----\nMCowBQYDK2VwAyEA03VdDCEwwlljhdqqHPNgouqzUqFcBoYQ5/HrK3o6pu0=\n-----END PUBLIC KEY-----\n`
	return `PUT acl/auth-method/ci {"Type":"jwt","MaxTokenTTL":"1h","Config":{"JWTValidationPubKeys":["` + key +
		`"],"ClaimMappings":{"sub":"` + claim + `"}}}`
}

const loginRequest = `POST acl/login {"AuthMethod":"ci","BearerToken":"eyJhbGciOiJFZERTQSJ9.eyJzdWIiOiJ3ZWIiLCJleHAiOjQxMDI0NDQ4MDB9.` +
	`Bj7CC5MagpfcKLZ1SCl8fQLYaLRioRLBSVRpNeoJGM4UK5CSdDhdApDVxj5afa0zXceYETXjhArRxVTqgPtICw"}`

func TestLoginUsesCurrentMethodAndAllItsRules(t *testing.T) {
	w := newACLWorld(t.Context(), false, false).bootstrap()
	const rule = `PUT acl/binding-rule {"AuthMethod":%q,"Selector":%q,"BindType":"service","BindName":%q}`
	w.mustSend(t, putAuthMethod("name"), strings.Replace(putAuthMethod("name"), "/ci ", "/cd ", 1),
		fmt.Sprintf(rule, "ci", "", "a"), fmt.Sprintf(rule, "ci", "value.name == db", "b"), fmt.Sprintf(rule, "cd", "", "c"),
		fmt.Sprintf(rule, "ci", "", "${value.name}"))
	w.api.SetFreeLogins(1)
	w.want(t, "", loginRequest, `"ServiceIdentities":[{"ServiceName":"a"},{"ServiceName":"web"}]`)
	w.want(t, "", strings.Replace(loginRequest, "ICw", "IAA", 1), "403: ")
	w.want(t, "", strings.Replace(loginRequest, `"ci"`, `"none"`, 1), "not found")
	w.want(t, "", loginRequest, "200: ")
	w.api.SetFreeLogins(0)
	for range 2 {
		w.want(t, "", loginRequest, "429: ")
	}
	if held := w.api.Held(); held != "logins: 256; " {
		t.Errorf("after two rejections, the API holds %s", held)
	}
	w.api.SetFreeLogins(1)
	w.mustSend(t, putAuthMethod("other"))
	w.want(t, "", loginRequest, "403: ")
	w.mustSend(t, "DELETE acl/auth-method/ci", putAuthMethod("new"), fmt.Sprintf(rule, "ci", "", "x-${value.new}"))
	w.want(t, "", loginRequest, `"ServiceIdentities":[{"ServiceName":"x-web"}]`)
}

// An element that the caller may not write is rejected at any position of a request.
func TestEveryElementIsAuthorized(t *testing.T) {
	w := newACLWorld(t.Context(), false, false).bootstrap()
	w.mustSend(t, setupRequests...)
	w.mustSend(t, `PUT catalog/register {"Node":"n2","Address":"10.0.0.2"}`)
	w.grant("own", rulesFor([]string{"service:write:db", "key:write:a", "key:read:app/x", "key:write:app/"}, -1))
	const txn, setKey = "PUT txn [%s]", `{"KV":{"Verb":"set","Key":"a"}}`
	const service = `PUT agent/service/register {"Name":"db","Checks":[%s]}`
	const setCheck = `{"Check":{"Verb":"set","Check":{"Node":"n1","Name":"c","ServiceID":"web"}}}`
	for _, test := range []struct{ format, allowed, denied string }{
		{service, `{"TTL":"1m"}`, `{"AliasService":"w1"}`},
		{service, `{"TTL":"1m"}`, `{"CheckID":"_service_maintenance:w1","TTL":"1m"}`},
		{txn, setKey, `{"KV":{"Verb":"delete-cas","Key":"app/x"}}`},
		{txn, setKey, `{"KV":{"Verb":"delete-tree","Key":"app/"}}`},
		{txn, setKey, `{"KV":{"Verb":"check-session","Key":"b"}}`},
		{txn, setKey, `{"Service":{"Verb":"delete","Node":"n1","Service":{"ID":"web"}}}`},
		{txn, setKey, `{"Check":{"Verb":"delete-cas","Check":{"Node":"n1","CheckID":"up"}}}`},
		{txn, `{"Service":{"Verb":"set","Node":"n2","Service":{"ID":"web","Service":"db"}}}`, setCheck},
		{txn, `{"Service":{"Verb":"set","Node":"n1","Service":{"Service":"db"}}}`, setCheck},
		{txn, `{"Service":{"Verb":"get","Node":"n1","Service":{"ID":"web","Service":"db"}}}`, setCheck},
	} {
		w.want(t, "own", fmt.Sprintf(test.format, test.allowed), "200: ")
		w.want(t, "own", fmt.Sprintf(test.format, test.allowed+","+test.denied), "lacks permission")
		w.want(t, "own", fmt.Sprintf(test.format, test.denied+","+test.allowed), "lacks permission")
	}
	w.want(t, "own", `PUT agent/check/register {"Name":"disk","ServiceID":"db","TTL":"1m"}`, "lacks permission")
	w.want(t, "own", `PUT txn [{"KV":{"Verb":"get","Key":"hidden"}}]`, "200: ")
}

// A request that waits on the agent rather than on the store checks its permission again.
func TestLocalWaitEndsWithoutDataWhenPermissionIsLost(t *testing.T) {
	for _, change := range [][]string{
		{"DELETE acl/token/own-accessor", `PUT agent/service/register {"ID":"w1","Name":"web","Port":1}`},
		{`PUT agent/service/register {"ID":"w1","Name":"hidden"}`},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newACLWorld(t.Context(), false, false).bootstrap()
			w.mustSend(t, setupRequests...)
			w.grant("own", rulesFor([]string{"service:read:web"}, -1))
			hash := w.send("own", "GET agent/service/w1").Header().Get("X-Consul-ContentHash")
			time.AfterFunc(time.Second, func() { w.mustSend(t, change...) })
			w.want(t, "own", "GET agent/service/w1?hash="+hash, "403: ")
		})
	}
}

func TestWorstInstanceDeterminesHealthByName(t *testing.T) {
	w := newWorld()
	for _, id := range []string{"a", "b", "c"} {
		w.mustSend(t, `PUT agent/service/register {"Name":"web","ID":"`+id+`"}`)
	}
	for _, id := range []string{"a", "b", "c"} {
		w.mustSend(t, "PUT agent/check/warn/service:"+id, "PUT agent/check/pass/disk")
		w.want(t, "", "GET agent/health/service/name/web", "429: ")
		w.mustSend(t, "PUT agent/check/pass/service:"+id, "GET agent/health/service/name/web")
	}
}

// A client agent tells the server its own settings, unless the request overrides them.
func TestClientAgentForwardsItsReadSettings(t *testing.T) {
	var got string
	a := api.New(api.Config{Datacenter: "dc1", Agent: newWorld().agent, DiscoveryMaxStale: time.Second, NoCache: true,
		Forward: http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { got = r.URL.RawQuery })})
	for path, want := range map[string]string{
		"catalog/nodes": "max_stale=1s", "query/q/execute": "max_stale=1s", "health/service/web?cached": "max_stale=1s", "kv/a": "",
		"catalog/nodes?stale": "stale", "catalog/nodes?consistent": "consistent", "catalog/nodes?leader": "leader",
		"catalog/nodes?max_stale=2s": "max_stale=2s", "catalog/nodes?near=_agent": "max_stale=1s&near=n1",
	} {
		if a.ServeHTTP(httptest.NewRecorder(), newRequest(context.Background(), "GET "+path)); got != want {
			t.Errorf("%s: forwarded the query %q, want %q", path, got, want)
		}
	}
}

func TestTokenIsValidatedClonedAndExpires(t *testing.T) {
	w := newACLWorld(t.Context(), false, false).bootstrap()
	w.mustSend(t, putAuthMethod("name"), `PUT acl/binding-rule {"AuthMethod":"ci","BindType":"service","BindName":"web"}`,
		`PUT acl/token {"AccessorID":"`+testNodeID+`","Description":"old","Local":true,"ExpirationTTL":"1h",`+
			`"NodeIdentities":[{"NodeName":"n","Datacenter":"dc1"}]}`)
	const token = "acl/token/" + testNodeID
	loggedIn := strings.Split(w.send("", loginRequest).Body.String(), `"`)[3]
	for _, test := range [][2]string{
		{`PUT acl/token {"AccessorID":"x"}`, "AccessorID is not a valid"}, {`PUT acl/token {"SecretID":"x"}`, "SecretID is not a valid"},
		{`PUT acl/token {"AuthMethod":"ci"}`, "outside of login"}, {"PUT " + token + ` {"ExpirationTTL":"2h"}`, "Cannot change"},
		{`PUT acl/token {"ExpirationTTL":"1h","ExpirationTime":"2031-01-01T00:00:00Z"}`, "cannot both"},
		{`PUT acl/token {"ExpirationTime":"2030-01-02T13:00:59Z"}`, "cannot be less"},
		{"PUT " + token + ` {"AccessorID":"root-accessor"}`, "do not match"}, {`PUT acl/policy/x {"ID":"y"}`, "do not match"},
		{"PUT acl/token/" + loggedIn + "/clone", "Cannot clone"}, {"PUT acl/token/x/clone", "does not exist"},
		{"PUT " + token + "/clone", `"Description":"old","NodeIdentities":[{"NodeName":"n","Datacenter":"dc1"}],"Local":true,"Expiration`},
		{"PUT " + token + `/clone {"Description":"new"}`, `"Description":"new"`}, {"GET " + token, `"Description":"old"`},
		{"GET acl/tokens?policy=a&role=b", "only filter by one"}, {`PUT acl/bootstrap {"BootstrapSecret":"x"}`, "not a valid UUID"},
	} {
		w.want(t, "root", test[0], test[1])
	}
	later := func() time.Time { return w.guard.Now().Add(time.Hour + 1) }
	w.api = api.New(api.Config{Datacenter: "dc1", Agent: w.agent, Store: w.store, Access: w.guard, Now: later})
	w.want(t, "root", "GET "+token, "does not exist")
	w.want(t, "root", "PUT "+token+"/clone", "does not exist")
	if list := w.send("root", "GET acl/tokens").Body.String(); strings.Contains(list, "ExpirationTime") {
		t.Errorf("the list has an expired token: %s", list)
	}
}

// The limit of a prepared query applies to the instances that its token may read.
func TestQueryLimitAppliesAfterACLs(t *testing.T) {
	w := newACLWorld(t.Context(), false, false).bootstrap()
	for i := range 8 {
		w.mustSend(t, fmt.Sprintf(`PUT catalog/register {"Node":"n%d","Address":"10.0.0.1","Service":{"Service":"web"}}`, i))
	}
	w.grant("own", rulesFor([]string{"service:read:web", "node:read:n1", "node:read:n2", "node:read:n3"}, -1))
	w.mustSend(t, `POST query {"Name":"q","Token":"own","Service":{"Service":"web"}}`)
	for _, secret := range []string{"", "root"} {
		for limit, want := range []int{3, 1, 2, 3, 3} {
			body := w.send(secret, fmt.Sprint("GET query/q/execute?limit=", limit)).Body.String()
			if got := strings.Count(body, `"Checks"`); got != want {
				t.Errorf("token %q, limit %d: got %d instances, want %d", secret, limit, got, want)
			}
		}
	}
	w.mustSend(t, "DELETE acl/token/own-accessor")
	w.want(t, "root", "GET query/q/execute", "403: ")
}

// Tokens are current for every request that needs the leader, even one that asks for a stale read.
func TestOnlyStaleReadsSkipBarrierForTokens(t *testing.T) {
	w := newACLWorld(t.Context(), false, false).bootstrap()
	w.mustSend(t, setupRequests...)
	w.store.Age = 5 * time.Second
	for request, want := range map[string]bool{
		"GET kv/app/x": true, "GET kv/app/x?stale": false, "GET kv/app/x?max_stale=5s": false, "GET kv/app/x?max_stale=4999ms": true,
		`PUT txn?stale [{"KV":{"Verb":"get","Key":"app/x"}}]`: false, "PUT kv/b?stale": true,

		`PUT txn?stale [{"KV":{"Verb":"get","Key":"app/x"}},{"KV":{"Verb":"set","Key":"b"}}]`: true,
	} {
		w.store.Modes()
		w.mustSend(t, request)
		if modes := w.store.Modes(); slices.Contains(modes, state.Default) != want {
			t.Errorf("%s: got the barriers %v, want one with the leader = %v", request, modes, want)
		}
	}
}
