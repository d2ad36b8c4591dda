package api_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"praetor/api"
	"praetor/api/apitest"
	"praetor/catalog"
	"praetor/internal/access"
	"praetor/internal/dev/script"
	"praetor/internal/state"
	"praetor/kv"
)

// TestScripts runs testdata/*.txt, which list requests and their complete responses. In
// addition to the HTTP methods, scripts can use these commands:
//
//	store [known=BOOL] [age=DURATION] [error=noleader|busy|lost|toolarge|none]
//	upload PATH bytes=N [chunked=true]   PUT a body of N bytes and print how many were read
//	calls                                print the calls to the agent since the last "calls"
//	acl allow|deny [list=true]           reset with ACLs enabled and use the token "root"; fresh=true skips bootstrapping
//	as [SECRET]                          switch to this token, creating it if rules follow
//	unwell                               mark server n3 as failed
//	filter PATH                          GET with the ?filter that follows and print the names of the matches
//	from DC PATH                         GET through an agent in DC that translates addresses
//	reap INDEX                           remove tombstones up to INDEX
//	modes                                print the barriers requested since the last "modes"
func TestScripts(t *testing.T) {
	script.RunDir(t, "testdata", "*.txt", func(*testing.T) func(script.Command) string { return newWorld().run })
}

// world is an API with a fake store, a fake agent and a fixed clock.
type world struct {
	store *apitest.Store
	agent *apitest.Agent
	api   *api.API

	guard  *access.Guard // nil if ACLs are disabled
	secret string        // the token that script requests send
}

func newWorld() *world {
	w := &world{store: apitest.NewStore(), agent: &apitest.Agent{}}
	seedCount := byte(0)
	w.api = api.New(api.Config{Datacenter: "dc1", Agent: w.agent, Store: w.store,
		Seed:      func() (seed [32]byte) { seedCount++; seed[15] = seedCount; return seed },
		Elsewhere: remoteDatacenters,
		Jitter:    func(time.Duration) time.Duration { return 0 },
		Now:       func() time.Time { return time.Date(2030, 1, 2, 13, 0, 0, 0, time.UTC) }})
	return w
}

// remoteDatacenters simulates two other datacenters: dc2 is unreachable, and dc3 has an
// instance of every service.
func remoteDatacenters(context.Context) catalog.RemoteDatacenters {
	return catalog.RemoteDatacenters{Nearest: []string{"dc2", "dc3"}, Ask: func(dc string, q *catalog.Query) ([]catalog.Instance, error) {
		if dc == "dc2" {
			return nil, errors.New("connection refused")
		}
		return []catalog.Instance{{
			Node: &catalog.Node{Node: "far", Address: "10.3.0.1", Datacenter: dc,
				TaggedAddresses: map[string]string{"wan": "192.0.2.3"}},
			Service: &catalog.Service{ID: q.Service.Service, Service: q.Service.Service},
		}}, nil
	}}
}

// run executes one script command.
func (w *world) run(c script.Command) string {
	switch c.Verb {
	case "store":
		return runStore(w.store, c)
	case "acl":
		*w = *newACLWorld(context.Background(), c.Arg(0) == "allow", c.Has("list"))
		if !c.Has("fresh") {
			w.bootstrap()
		}
		return ""
	case "as":
		if w.secret = strings.Join(c.Args, ""); c.Input != "" {
			w.grant(w.secret, c.Input)
		}
		return ""
	case "calls":
		return strings.Join(append(w.agent.Took(), w.store.Took()...), "\n")
	case "unwell":
		server := &w.store.Health.Servers[2]
		server.Healthy, server.Gossip, server.LastContact, server.StableFor = false, "failed", 9*time.Second, 8*time.Second
		w.store.Health.Healthy, w.store.Health.FailureTolerance = false, 0
		return ""
	case "modes":
		return runModes(w.store)
	case "upload":
		return runUpload(w.api, c)
	case "from":
		return serveAndRender(api.TranslateAddresses(c.Arg(0), w.api), httptest.NewRequest("GET", requestTarget(c, 1), nil))
	case "filter":
		return runFilter(w.api, c)
	case "reap":
		return runReap(w.store, c.Arg(0))
	}
	r := httptest.NewRequest(c.Verb, requestTarget(c, 0), strings.NewReader(c.Input))
	r.Header.Set("X-Consul-Token", w.secret)
	return serveAndRender(w.api, r)
}

// requestTarget returns the request's path and query, which is argument i. The script
// parser treats an argument that contains "=" as a named argument, so requestTarget
// reassembles it.
func requestTarget(c script.Command, i int) string {
	for k, v := range c.Named {
		if strings.HasPrefix(k, "/") {
			return k + "=" + v
		}
	}
	return c.Arg(i)
}

// serveAndRender serves a request and returns the rendered response.
func serveAndRender(h http.Handler, r *http.Request) string {
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	return render(w)
}

// render formats a response's status, notable headers and body.
func render(w *httptest.ResponseRecorder) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%d %s\n", w.Code, http.StatusText(w.Code))
	for _, name := range []string{
		"Allow", "Connection", "Content-Type", "Content-Security-Policy", "X-Cache",
		"X-Consul-Index", "X-Consul-Knownleader", "X-Consul-Lastcontact", "X-Consul-Effective-Consistency",
		"X-Consul-Contenthash", "X-Consul-Reason", "Location", "Warning", "X-Praetor-More",
	} {
		value := w.Header().Get(name)
		switch {
		case value == "", value == "application/json",
			name == "X-Consul-Knownleader" && value == "true",
			name == "X-Consul-Lastcontact" && value == "0",
			name == "X-Consul-Effective-Consistency" && value == "leader":
			continue // omit default values to keep the output readable
		}
		fmt.Fprintf(&b, "%s: %s\n", name, value)
	}
	return b.String() + w.Body.String()
}

func runReap(s *apitest.Store, upTo string) string {
	n, err := strconv.ParseUint(upTo, 10, 64)
	if err != nil {
		return err.Error()
	}
	if _, err := s.Write(context.Background(), state.KVCommand(kv.Command{Op: kv.OpReap, CAS: n})); err != nil {
		return err.Error()
	}
	return ""
}

// runFilter sends a GET request with a filter and lists the names of the elements in
// the response.
func runFilter(h http.Handler, c script.Command) string {
	target := requestTarget(c, 0)
	sep := "?"
	if strings.Contains(target, "?") {
		sep = "&"
	}
	w := httptest.NewRecorder()
	h.ServeHTTP(w, httptest.NewRequest("GET", target+sep+"filter="+url.QueryEscape(c.Input), nil))
	if w.Code != http.StatusOK {
		return fmt.Sprintf("%d %s", w.Code, w.Body)
	}
	var resp any
	if err := json.Unmarshal(w.Body.Bytes(), &resp); err != nil {
		return err.Error()
	}
	return strings.TrimSpace("kept: " + strings.Join(elementNames(resp), " ") + "; index " + w.Header().Get("X-Consul-Index"))
}

// elementNames returns a name for each element of a response: its map key or its
// identifying fields.
func elementNames(resp any) []string {
	var names []string
	switch v := resp.(type) {
	case map[string]any:
		if services, ok := v["Services"]; ok {
			return elementNames(services)
		}
		return slices.Sorted(maps.Keys(v))
	case []any:
		for _, e := range v {
			m := e.(map[string]any)
			if node, ok := m["Node"].(map[string]any); ok {
				m = map[string]any{"Node": node["Node"], "ID": m["Service"].(map[string]any)["ID"]}
			}
			var parts []string
			for _, field := range []string{"Node", "CheckID", "ServiceID", "Service", "Name"} {
				if s, ok := m[field].(string); ok && s != "" {
					parts = append(parts, s)
				}
			}
			if len(parts) == 1 && m["ID"] != "" && m["ID"] != nil {
				parts = append(parts, m["ID"].(string))
			}
			names = append(names, strings.Join(parts[:min(2, len(parts))], "/"))
		}
	}
	return names
}

// runStore implements the script command "store", which configures the fake store.
func runStore(s *apitest.Store, c script.Command) string {
	if c.Has("known") {
		s.Known = c.Named["known"] == "true"
	}
	s.Age = c.Duration("age", s.Age)
	if c.Has("error") {
		s.Fail = map[string]error{"noleader": state.ErrNoLeader, "busy": state.ErrBusy,
			"lost": state.ErrLeadershipLost, "toolarge": state.ErrTooLarge, "none": nil}[c.Named["error"]]
	}
	return ""
}

// runModes returns the modes of the read barriers requested since the last call.
func runModes(s *apitest.Store) string {
	names := map[state.ReadMode]string{state.Default: "default", state.Stale: "stale", state.Consistent: "consistent"}
	var list []string
	for _, m := range s.Modes() {
		list = append(list, names[m])
	}
	return strings.Join(list, " ")
}

// countingReader counts the bytes read from a request body.
type countingReader struct {
	io.Reader
	n int
}

func (c *countingReader) Read(p []byte) (int, error) {
	n, err := c.Reader.Read(p)
	c.n += n
	return n, err
}

// runUpload sends a PUT request with a body of the given size. It returns the response
// and the number of bytes that the handler read.
func runUpload(h http.Handler, c script.Command) string {
	size := c.Int("bytes", 0)
	body := &countingReader{Reader: strings.NewReader(strings.Repeat("x", size))}
	r := httptest.NewRequest("PUT", requestTarget(c, 0), body)
	r.ContentLength = int64(size)
	if c.Has("chunked") {
		r.ContentLength = -1
	}
	return serveAndRender(h, r) + fmt.Sprintf("\n(%d bytes were read)", body.n)
}
