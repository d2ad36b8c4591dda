package ui

import (
	"bufio"
	"context"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// echoAPI stands in for the API and echoes each request's method and URL.
var echoAPI = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("X-Consul-Index", "7")
	_, _ = w.Write([]byte(`"` + r.Method + " " + r.URL.String() + `"`))
})

func serve(h http.Handler, method, target string, header ...string) *http.Response {
	r := httptest.NewRequest(method, target, nil)
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	return w.Result()
}

// All redirects to the UI are relative, so they work behind any proxy.
func TestRedirectsToIndexPage(t *testing.T) {
	for _, c := range []struct{ path, target, want string }{
		{"/ui/", "/", "ui/"},
		{"/ui/", "/ui", "ui/"},
		{"/a/b/", "/", "a/b/"},
		{"/a/b/", "/a/b", "b/"},
		{"/ui/", "/ui/services", "./#/services"},
		{"/ui/", "/ui/dc1/kv/a%2Fb/50%25", "./../../../#/dc1/kv/a%2Fb/50%25"},
	} {
		res := serve(New(Config{On: true, Path: c.path}, echoAPI), "GET", c.target)
		if got := res.Header.Get("Location"); got != c.want || res.StatusCode/100 != 3 {
			t.Errorf("content path %s: GET %s redirects to %q with status %s, want %q", c.path, c.target, got, res.Status, c.want)
		}
	}
}

func TestIndexPageHasRelativeAPIPath(t *testing.T) {
	for path, apiPath := range map[string]string{"/ui/": "../v1/", "/a/b/": "../../v1/", "/": "v1/"} {
		res := serve(New(Config{On: true, Path: path}, echoAPI), "GET", path)
		text := readBody(t, res)
		if !strings.Contains(text, `data-api="`+apiPath+`"`) {
			t.Errorf("the page at %s does not contain the API path %s:\n%s", path, apiPath, text)
		}
		if got := res.Header.Get("Content-Security-Policy"); got != Policy {
			t.Errorf("Content-Security-Policy = %q, want Policy", got)
		}
	}
}

func TestOtherPathsReachAPI(t *testing.T) {
	for _, c := range []struct{ path, target string }{{"/ui/", "/v1/kv/ui/"}, {"/ui/", "/other"}, {"/", "/v1/kv/a//b"}} {
		if got, want := readBody(t, serve(New(Config{On: true, Path: c.path}, echoAPI), "GET", c.target)),
			`"GET `+c.target+`"`; got != want {
			t.Errorf("GET %s = %s, want %s", c.target, got, want)
		}
	}
}

func TestCrossSiteWritesAreRejected(t *testing.T) {
	const target = "http://agent:8500/v1/kv/a"
	for _, c := range []struct {
		name    string
		method  string
		headers []string
		status  int
	}{
		{"a non-browser client", "PUT", nil, 200},
		{"the UI", "PUT", []string{"Origin", "http://agent:8500"}, 200},
		{"the UI behind a proxy that changes Host", "PUT", []string{"Origin", "https://consul.example", PageHeader, "1"}, 200},
		{"a bookmarklet", "PUT", []string{"Origin", "http://agent", "Sec-Fetch-Site", "same-origin"}, 200},
		{"a cross-site read", "GET", []string{"Origin", "http://evil.example"}, 200},
		{"a cross-site write", "PUT", []string{"Origin", "http://evil.example"}, 403},
		{"a write from a sandboxed page", "POST", []string{"Origin", "null"}, 403},
	} {
		if res := serve(New(Config{On: true}, echoAPI), c.method, target, c.headers...); res.StatusCode != c.status {
			t.Errorf("%s: status = %s, want %d", c.name, res.Status, c.status)
		}
	}
	cors := Config{On: true, Headers: map[string]string{"access-control-allow-origin": "*"}}
	if res := serve(New(cors, echoAPI), "PUT", target, "Origin", "http://friend.example"); res.StatusCode != 200 {
		t.Errorf("write from an allowed origin: status = %s, want 200", res.Status)
	}
}

// A site can make its own name resolve to 127.0.0.1, and the browser then treats its
// page as same-origin with the agent.
func TestDNSRebindingIsRejected(t *testing.T) {
	srv := httptest.NewServer(New(Config{On: true, Local: true}, echoAPI))
	defer srv.Close()
	for host, status := range map[string]int{"127.0.0.1": 200, "localhost": 200, "evil.example": 403} {
		r, err := http.NewRequest("PUT", srv.URL+"/v1/kv/a", nil)
		if err != nil {
			t.Fatal(err)
		}
		r.Host = host
		r.Header.Set("Origin", "http://"+host)
		r.Header.Set(PageHeader, "1")
		res, err := srv.Client().Do(r)
		if err != nil {
			t.Fatal(err)
		}
		_ = res.Body.Close()
		if res.StatusCode != status {
			t.Errorf("PUT with Host %s = %s, want %d", host, res.Status, status)
		}
	}
}

// Nothing is sent twice: the second query blocks on the index of the first response.
func TestLiveResumesFromLastIndex(t *testing.T) {
	waits := make(chan string, 1)
	srv := httptest.NewServer(New(Config{On: true}, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Has("wait") {
			waits <- r.URL.Query().Get("index")
			<-r.Context().Done()
			return
		}
		echoAPI(w, r)
	})))
	defer srv.Close()
	res, err := srv.Client().Get(srv.URL + "/ui/live?ask=/v1/catalog/nodes")
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	lines := bufio.NewScanner(res.Body)
	lines.Scan()
	lines.Scan()
	if want := `{"ask":0,"status":200,"leader":true,"age":0,"index":"7","body":"GET /v1/catalog/nodes"}`; lines.Text() != want {
		t.Errorf("first update = %s, want %s", lines.Text(), want)
	}
	if index := <-waits; index != "7" {
		t.Errorf("second query has index %q, want 7", index)
	}
}

// An endpoint such as /v1/operator/usage reports an index that every write advances, but
// never blocks.
func TestLivePollsEndpointThatDoesNotBlock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		requests := 0
		h := New(Config{On: true}, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			requests++
			w.Header().Set("X-Consul-Index", strconv.Itoa(requests))
			_, _ = w.Write([]byte("{}"))
		}))
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		h.ServeHTTP(httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, "GET", "/ui/live?ask=/v1/operator/usage", nil))
		if requests != 11 {
			t.Errorf("got %d requests in 10s, want the first and then one per second", requests)
		}
	})
}

// index.html must preload every module. Otherwise each level of imports costs a round
// trip.
func TestIndexPagePreloadsEveryModule(t *testing.T) {
	index, err := fs.ReadFile(embedded, "page/index.html")
	if err != nil {
		t.Fatal(err)
	}
	var modules []string
	for _, m := range regexp.MustCompile(`(?:rel="modulepreload" href|src)="(.+?)"`).FindAllStringSubmatch(string(index), -1) {
		modules = append(modules, m[1])
	}
	var want []string
	_ = fs.WalkDir(embedded, "page", func(name string, _ fs.DirEntry, _ error) error {
		if name = strings.TrimPrefix(name, "page/"); strings.HasSuffix(name, ".js") {
			want = append(want, name)
		}
		return nil
	})
	slices.Sort(modules)
	slices.Sort(want)
	if !slices.Equal(modules, want) {
		t.Errorf("index.html preloads %q, want %q", modules, want)
	}
}

func readBody(t *testing.T, res *http.Response) string {
	t.Helper()
	var b strings.Builder
	if _, err := bufio.NewReader(res.Body).WriteTo(&b); err != nil {
		t.Fatal(err)
	}
	return b.String()
}

func TestLiveDoesNotMultiplyCost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var running atomic.Int32
		h := New(Config{On: true}, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			if running.Add(1); len(r.Header) != 1 || r.Header.Get("X-Consul-Token") != "t" {
				t.Errorf("headers = %v, want only the token", r.Header)
			}
			<-r.Context().Done()
		}))
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		asks := url.Values{"ask": append(slices.Repeat([]string{"/v1/a?filter=ID+m%61tches+x"}, maxPatterns+2), "/v1/a?filter=ID+in+x")}
		r, w := httptest.NewRequestWithContext(ctx, "GET", "/ui/live?"+asks.Encode(), nil), httptest.NewRecorder()
		r.Header = http.Header{"X-Consul-Token": {"t"}, "Padding": {"x"}}
		h.ServeHTTP(w, r)
		if running.Load() != maxPatterns+1 || strings.Count(w.Body.String(), `"status":400`) != 2 {
			t.Errorf("%d queries ran, want %d and two errors:\n%s", running.Load(), maxPatterns+1, w.Body)
		}
	})
}
