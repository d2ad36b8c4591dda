package client_test

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"praetor/api/client"
	"praetor/kv"
)

// fakeAgent is a minimal implementation of the agent's KV, lock and session endpoints
// that runs on the test's virtual clock. It models the worst permitted case: a session
// expires as soon as its TTL has elapsed.
type fakeAgent struct {
	mu         sync.Mutex
	index      uint64
	keys       map[string]kv.Entry
	sessions   map[string]*session
	delayUntil map[string]time.Time // when each key's lock-delay expires
	changed    chan struct{}        // closed and replaced on every change
}

type session struct {
	ttl, lockDelay time.Duration
	behavior       string
	checks         []string
	expiry         *time.Timer
}

func newFakeAgent() *fakeAgent {
	return &fakeAgent{
		index: 100, keys: map[string]kv.Entry{}, sessions: map[string]*session{},
		delayUntil: map[string]time.Time{}, changed: make(chan struct{}),
	}
}

// fault is a failure to inject into a request.
type fault int

const (
	noFault       fault = iota
	dropRequest         // fails before reaching the agent
	dropResponse        // applied, but the response is lost
	serverError         // status 500
	hang                // never responds
	delayResponse       // applied, but the response takes responseDelay
	leaderLost          // applied, but the response has status 500
	forbidden           // status 403
	rateLimited         // status 429
)

const responseDelay = 3 * time.Second

var errBroken = errors.New("connection broken")

// link is one client's connection to the fake agent. It can inject faults.
type link struct {
	*fakeAgent
	faultMu   sync.Mutex
	pickFault func(*http.Request) fault // guarded by faultMu
}

// setFaults sets the function that picks a fault for each later request. nil disables
// fault injection.
func (l *link) setFaults(pick func(*http.Request) fault) {
	l.faultMu.Lock()
	defer l.faultMu.Unlock()
	l.pickFault = pick
}

func (l *link) RoundTrip(r *http.Request) (*http.Response, error) {
	f := noFault
	l.faultMu.Lock()
	pick := l.pickFault
	l.faultMu.Unlock()
	if pick != nil {
		f = pick(r)
	}
	switch f {
	case dropRequest:
		return nil, errBroken
	case serverError:
		return newResponse(r, 500, "No cluster leader", 0), nil
	case forbidden:
		return newResponse(r, 403, "Permission denied", 0), nil
	case rateLimited:
		return newResponse(r, 429, "rate limit exceeded", 0), nil
	case hang:
		<-r.Context().Done()
		return nil, r.Context().Err()
	}
	resp := l.serve(r)
	if f == delayResponse {
		select {
		case <-time.After(responseDelay):
		case <-r.Context().Done():
		}
	}
	if r.Context().Err() != nil {
		return nil, r.Context().Err()
	}
	if f == dropResponse {
		return nil, errBroken
	}
	if f == leaderLost {
		return newResponse(r, 500, "leadership lost while committing log", 0), nil
	}
	return resp, nil
}

// connect returns a client that reaches the fake agent through a new link.
func (f *fakeAgent) connect(t *testing.T) (*client.Client, *link) {
	t.Helper()
	l := &link{fakeAgent: f}
	c, err := client.New(client.Config{Address: "agent:8500", HTTPClient: &http.Client{Transport: l}})
	if err != nil {
		t.Fatal(err)
	}
	return c, l
}

func newResponse(r *http.Request, status int, body string, index uint64) *http.Response {
	return &http.Response{StatusCode: status, Request: r, Header: http.Header{"X-Consul-Index": {strconv.FormatUint(index, 10)}},
		Body: io.NopCloser(strings.NewReader(body))}
}

func (f *fakeAgent) serve(r *http.Request) *http.Response {
	body, _ := io.ReadAll(r.Body)
	q := r.URL.Query()
	key, isKey := strings.CutPrefix(r.URL.Path, "/v1/kv/")
	if isKey && r.Method == "GET" {
		return f.read(r, key, q.Has("recurse"))
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if !isKey {
		return f.serveSession(r, body)
	}
	ok := true
	e, exists := f.keys[key]
	switch {
	case q.Has("acquire"):
		if f.sessions[q.Get("acquire")] == nil {
			return newResponse(r, 500, "invalid session", f.index)
		}
		if ok = (e.Session == "" || e.Session == q.Get("acquire")) && !time.Now().Before(f.delayUntil[key]); ok && e.Session == "" {
			e.LockIndex++
			e.Session = q.Get("acquire")
		}
	case q.Has("release"):
		if ok = e.Session != "" && e.Session == q.Get("release"); ok {
			e.Session = ""
		}
	case q.Has("cas"):
		ok = strconv.FormatUint(e.ModifyIndex, 10) == q.Get("cas")
	}
	switch {
	case ok && r.Method == "DELETE" && exists:
		delete(f.keys, key)
		f.notifyChange()
	case ok && r.Method == "PUT":
		f.index++
		e.Key, e.Value, e.ModifyIndex, e.CreateIndex = key, body, f.index, cmp.Or(e.CreateIndex, f.index)
		e.Flags, _ = strconv.ParseUint(q.Get("flags"), 10, 64)
		f.keys[key] = e
		f.notifyChange()
	}
	return newResponse(r, 200, strconv.FormatBool(ok), f.index)
}

// read serves a GET for a key or prefix, including blocking queries.
func (f *fakeAgent) read(r *http.Request, key string, recurse bool) *http.Response {
	q := r.URL.Query()
	wait, err := time.ParseDuration(q.Get("wait"))
	if err != nil {
		wait = 5 * time.Minute
	}
	timeout := time.NewTimer(wait)
	defer timeout.Stop()
	minIndex, _ := strconv.ParseUint(q.Get("index"), 10, 64)
	for timedOut := false; ; {
		f.mu.Lock()
		var list []kv.Entry
		for k, e := range f.keys {
			if k == key || recurse && strings.HasPrefix(k, key) {
				list = append(list, e)
			}
		}
		index, changed := f.index, f.changed
		f.mu.Unlock()
		if index > minIndex || timedOut {
			slices.SortFunc(list, func(a, b kv.Entry) int { return strings.Compare(a.Key, b.Key) })
			b, _ := json.Marshal(list)
			if len(list) == 0 {
				return newResponse(r, 404, "", index)
			}
			return newResponse(r, 200, string(b), index)
		}
		select {
		case <-changed:
		case <-timeout.C:
			timedOut = true
		case <-r.Context().Done():
			timedOut = true
		}
	}
}

func (f *fakeAgent) serveSession(r *http.Request, body []byte) *http.Response {
	verb, id, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/v1/session/"), "/")
	s := f.sessions[id]
	switch {
	case verb == "create":
		var req struct {
			TTL, LockDelay, Behavior string
			NodeChecks               []string
		}
		if err := json.NewDecoder(bytes.NewReader(body)).Decode(&req); err != nil {
			return newResponse(r, 400, err.Error(), 0)
		}
		f.index++
		id = fmt.Sprint("s", f.index)
		s = &session{behavior: req.Behavior, checks: req.NodeChecks, lockDelay: 15 * time.Second}
		s.ttl, _ = time.ParseDuration(req.TTL)
		if req.LockDelay != "" {
			s.lockDelay, _ = time.ParseDuration(req.LockDelay)
		}
		s.expiry = time.AfterFunc(s.ttl, func() { f.invalidate(id) })
		f.sessions[id] = s
		f.notifyChange()
		return newResponse(r, 200, fmt.Sprintf(`{"ID":%q}`, id), f.index)
	case verb == "renew" && s != nil:
		s.expiry.Reset(s.ttl)
		return newResponse(r, 200, "[{}]", f.index)
	case verb == "destroy":
		f.destroy(id)
		return newResponse(r, 200, "true", f.index)
	}
	return newResponse(r, 404, "session not found", f.index)
}

// invalidate ends a session, as TTL expiry or a failed check would.
func (f *fakeAgent) invalidate(id string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.destroy(id)
}

func (f *fakeAgent) destroy(id string) {
	s := f.sessions[id]
	if s == nil {
		return
	}
	s.expiry.Stop()
	delete(f.sessions, id)
	f.index++
	for key, e := range f.keys {
		if e.Session != id {
			continue
		}
		f.delayUntil[key] = time.Now().Add(s.lockDelay)
		if e.Session, e.ModifyIndex = "", f.index; s.behavior == "delete" {
			delete(f.keys, key)
		} else {
			f.keys[key] = e
		}
	}
	f.notifyChange()
}

func (f *fakeAgent) notifyChange() {
	f.index++
	close(f.changed)
	f.changed = make(chan struct{})
}

// holder returns the session that holds a key, or "".
func (f *fakeAgent) holder(key string) string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.keys[key].Session
}

// onlySession returns the ID of the only session. It fails the test unless there is
// exactly one.
func (f *fakeAgent) onlySession(t *testing.T) string {
	t.Helper()
	f.mu.Lock()
	defer f.mu.Unlock()
	for id := range f.sessions {
		if len(f.sessions) == 1 {
			return id
		}
	}
	t.Fatalf("got %d sessions, want 1", len(f.sessions))
	return ""
}
