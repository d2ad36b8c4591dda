package api

import (
	"encoding/json"
	"net/http/httptest"
	"reflect"
	"strings"
	"testing"

	"praetor/catalog"
	"praetor/internal/acl"
	"praetor/internal/lib/network"
)

// The router picks the longest route that is a prefix of the path. The test compares it
// with a linear scan of all routes.
func TestRouterPrefersLongestRoute(t *testing.T) {
	a := New(Config{})
	paths := []string{"", "/", "/v1/kv", "/v1/kv/", "/v1/kv//", "/v1/kv/a/b", "/v1/agent/service/register",
		"/v1/agent/service/register/x", "/v1/agent/service/deregister", "/v1/agent/checks/", "/v1/agent/check/pass/a",
		"/v1/status/leader/", "/v1/kv/" + strings.Repeat("/", 10000)}
	for _, r := range a.router.all {
		paths = append(paths, r.path, r.path+"x", strings.TrimSuffix(r.path, "/"))
	}
	for _, path := range paths {
		var want string
		for _, r := range a.router.all {
			p := r.path
			isPrefix := strings.HasSuffix(p, "/") && strings.HasPrefix(path+"/", p)
			if p == path || isPrefix && len(p) > len(want) && want != path {
				want = p
			}
		}
		got, rest := a.router.find(path)
		switch {
		case got == nil && want == "":
		case got == nil || got.path != want:
			t.Errorf("%q: got %v, want %q", path, got, want)
		case got.path+rest != path && got.path+rest != path+"/":
			t.Errorf("%q: route %q and rest %q do not add up to the path", path, got.path, rest)
		}
	}
}

// No route may match a path in unsupportedPaths, or it would hide the error that names
// the feature.
func TestUnsupportedPathsHaveNoRoute(t *testing.T) {
	a := New(Config{})
	for _, unsupported := range unsupportedPaths {
		for _, r := range a.router.all {
			if strings.HasPrefix(r.path, unsupported.prefix) {
				t.Errorf("route %s exists, but %s listed as unsupported", r.path, unsupported.feature)
			}
		}
		path := unsupported.prefix
		if strings.HasSuffix(path, "/") {
			path += "x"
		}
		if r, _ := a.router.find(path); r != nil {
			t.Errorf("%s matches route %s, but %s listed as unsupported", path, r.path, unsupported.feature)
		}
	}
}

// Every parameter that a route accepts must be in the parameters table. A misspelled
// one would never be validated.
func TestRoutesAcceptOnlyKnownParameters(t *testing.T) {
	for _, r := range New(Config{}).router.all {
		for _, m := range r.methods {
			for _, name := range strings.Fields(m.params + " " + commonParams) {
				if _, ok := knownParams[name]; !ok {
					t.Errorf("%s %s accepts %q, which is not in the table of parameters", m.name, r.path, name)
				}
			}
		}
	}
}

// Decoders must not panic on any input, and every decoded value must survive a JSON
// round trip.
func FuzzDefinitions(f *testing.F) {
	f.Add([]byte(`{"Name":"web","Tags":["a"],"Check":{"HTTP":"http://x","Interval":"10s"},"checks":[{"ttl":"1m"}]}`))
	f.Add([]byte(`{"service":{"service":"x","tagged_addresses":{"lan":{"address":"::1","port":1}}},"node":"n","check":{"name":"c"}}`))
	f.Fuzz(func(t *testing.T, b []byte) {
		var reg CatalogRegistration
		if json.Unmarshal(b, &reg) == nil {
			_, _ = toRegistration(&reg, "dc1", func(...string) {})
		}
		for _, v := range []json.Unmarshaler{new(ServiceDefinition), new(CheckDefinition), new(CheckUpdate), new(CatalogDeregistration)} {
			if json.Unmarshal(b, v) != nil {
				continue
			}
			encoded, err := json.Marshal(v)
			if err != nil {
				t.Fatal(err)
			}
			decoded := reflect.New(reflect.TypeOf(v).Elem()).Interface()
			if err := json.Unmarshal(encoded, decoded); err != nil {
				t.Fatalf("%s does not decode: %v", encoded, err)
			}
			if reencoded, _ := json.Marshal(decoded); string(reencoded) != string(encoded) {
				t.Errorf("got %s, want %s", reencoded, encoded)
			}
		}
	})
}

func FuzzQuery(f *testing.F) {
	f.Add("recurse&index=5&wait=1s&node-meta=a:b", "GET")
	f.Fuzz(func(t *testing.T, raw, name string) {
		_, _ = parseQuery(raw, method{name: name, params: "recurse tag node-meta enable cas"}, name == "DELETE")
	})
}

func TestTruncateOutputEnforcesCatalogLimit(t *testing.T) {
	long := truncateOutput(strings.Repeat("x", catalog.MaxOutput+1))
	if len(long) != catalog.MaxOutput || !strings.HasSuffix(long, " ... (cut)") {
		t.Errorf("got %d bytes ending in %q, want catalog.MaxOutput bytes ending in the marker", len(long), long[len(long)-12:])
	}
	if got := truncateOutput("short"); got != "short" {
		t.Errorf("got %q, want the input unchanged", got)
	}
}

// A browser must display a stored value as plain text. If it rendered the value as a
// page from this agent, the page's scripts could write to the agent.
func TestRawValueIsServedAsPlainText(t *testing.T) {
	w := httptest.NewRecorder()
	c := &call{w: w, r: httptest.NewRequest("GET", "/v1/kv/a?raw", nil)}
	c.respond(rawValue("<script>alert(1)</script>"))
	for name, want := range map[string]string{
		"Content-Type": "text/plain; charset=utf-8", "X-Content-Type-Options": "nosniff", "Content-Security-Policy": "sandbox",
	} {
		if got := w.Header().Get(name); got != want {
			t.Errorf("%s is %q, want %q", name, got, want)
		}
	}
}

// A selector's fields depend on the verifier's type, so the cache must not wrap it.
func TestCachedVerifierIsTheOriginal(t *testing.T) {
	var m acl.AuthMethod
	const method = `{"Name":"k","Type":"kubernetes","Config":{"Host":"kubernetes.test","ServiceAccountJWT":"x"}}`
	if err := json.Unmarshal([]byte(method), &m); err != nil {
		t.Fatal(err)
	}
	var l loginState
	first, err := l.verifier(network.System, &m)
	if second, _ := l.verifier(network.System, &m); err != nil || second != first {
		t.Errorf("got a %T and then a %T, %v", first, second, err)
	}
}
