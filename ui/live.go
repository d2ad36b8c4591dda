package ui

import (
	"context"
	"encoding/json"
	"hash/maphash"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"praetor/internal/lib/inprocess"
	"praetor/internal/lib/panics"
	"praetor/internal/lib/pattern"
	"praetor/internal/lib/progress"
	"praetor/internal/lib/slowlock"
)

// A browser opens at most six connections to an agent across all its tabs. The UI
// therefore uses a single connection, over which the agent runs all of its queries:
//
//	GET /ui/live?ask=/v1/catalog/nodes&ask=/v1/operator/autopilot/state
//
//	{"version":"5e1f0c9a2b7d4e63"}
//	{"ask":0,"status":200,"leader":true,"age":0,"index":"7","body":[{"Node":"web1", ...
//	{"ask":1,"status":200,"leader":true,"age":0,"index":"","body":{"Healthy":true, ...
//	{"ask":0,"status":200, ...        a node has changed
//	{}                                keepalive
//
// Queries that support blocking are repeated with the index of the last response, and
// all others are polled every second. A response is sent only if it differs from the
// previous one. A page that reconnects passes the index it has, as in
// ask=/v1/catalog/nodes?index=7, and receives only newer results.
const (
	maxQueries        = 32
	maxPatterns       = 4        // queries whose filter has a regular expression, which may cost several MiB
	maxBodySize       = 64 << 20 // bytes per response
	pollInterval      = time.Second
	keepaliveInterval = 5 * time.Second
)

var tooManyPatterns = "at most " + strconv.Itoa(maxPatterns) +
	" filters that use \"matches\" can be active; close another tab"

// update is one line of the stream: the latest result of one query.
type update struct {
	// Ask is the position of the query among the request's ask parameters.
	Ask    int             `json:"ask"`
	Status int             `json:"status"`
	Leader bool            `json:"leader"` // the responding server knows a leader
	Age    int             `json:"age"`    // milliseconds since that server heard from the leader
	Index  string          `json:"index"`  // index to resume from; "" if the query cannot block
	Body   json.RawMessage `json:"body,omitempty"`
	Error  string          `json:"error,omitempty"`

	Filtered bool `json:"filtered,omitempty"` // ACLs hid some results
}

// stream writes complete lines to the browser, one at a time.
type stream struct {
	mu  slowlock.Mutex // held while a write waits for the browser
	enc *json.Encoder
}

func (s *stream) send(line any) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.enc.Encode(line)
}

// serveLive streams query results until the browser disconnects.
func (p *pageHandler) serveLive(w http.ResponseWriter, r *http.Request) {
	queries := r.URL.Query()["ask"]
	if len(queries) > maxQueries {
		http.Error(w, "too many queries: the limit is "+strconv.Itoa(maxQueries), http.StatusBadRequest)
		return
	}
	for _, query := range queries {
		if !strings.HasPrefix(query, "/v1/") {
			http.Error(w, "only paths under /v1/ can be queried", http.StatusBadRequest)
			return
		}
	}
	ctx, out := progress.Stream(w, r)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	w.Header().Set("Content-Type", "application/x-ndjson")
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("X-Accel-Buffering", "no") // stops nginx from buffering
	s := &stream{enc: json.NewEncoder(out)}
	s.enc.SetEscapeHTML(false)
	if s.send(map[string]string{"version": p.version}) != nil {
		return
	}
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel()
	patterns := 0
	for i, query := range queries {
		if slices.ContainsFunc(paramsOf(query)["filter"], pattern.MayBeIn) {
			if patterns++; patterns > maxPatterns {
				// as if the query had failed
				_ = s.send(update{Ask: i, Status: http.StatusBadRequest, Leader: true, Error: tooManyPatterns})
				continue
			}
		}
		wg.Go(func() {
			defer panics.Recover(nil, nil)
			defer cancel()
			p.watch(ctx, r, i, query, s)
		})
	}
	for slowlock.Sleep(ctx, keepaliveInterval) {
		if s.send(struct{}{}) != nil {
			return
		}
	}
}

// watch repeats one query until ctx is canceled or the browser disconnects.
func (p *pageHandler) watch(ctx context.Context, r *http.Request, position int, query string, s *stream) {
	seed := maphash.MakeSeed()
	var lastHash uint64
	index := paramsOf(query).Get("index")
	for ctx.Err() == nil {
		start := time.Now()
		result, next := p.runQuery(ctx, r, query, index)
		if ctx.Err() != nil {
			return
		}
		result.Ask, result.Index = position, next
		content := append([]byte(result.Error+strconv.Itoa(result.Status)+strconv.FormatBool(result.Leader)+
			strconv.FormatBool(result.Filtered)), result.Body...)
		sum := maphash.Bytes(seed, content)
		changed := sum != lastHash
		lastHash = sum
		if changed && s.send(result) != nil {
			return
		}
		// Limit each query to about 2 MiB per second, so that a large, frequently
		// changing list is sent less often.
		pause := 50*time.Millisecond + time.Duration(len(result.Body))*time.Second/(2<<20)
		// Some endpoints report an index but never block, so an unchanged result is
		// paced like a poll too.
		if index = next; index == "" || !changed {
			pause = max(pause, pollInterval-time.Since(start))
		}
		if result.Status == http.StatusUnauthorized || result.Status == http.StatusForbidden {
			pause = keepaliveInterval // permissions rarely change
		}
		slowlock.Sleep(ctx, pause)
	}
}

// paramsOf returns the parameters of a query.
func paramsOf(path string) url.Values {
	_, query, _ := strings.Cut(path, "?")
	q, _ := url.ParseQuery(query)
	return q
}

// runQuery runs a query once on behalf of the browser. If index is set, it blocks until
// there is a newer result. It returns the index to resume from, or "" if there is none.
func (p *pageHandler) runQuery(ctx context.Context, r *http.Request, path, index string) (result update, next string) {
	u, err := url.Parse(path)
	if err != nil {
		return update{Status: http.StatusBadRequest, Error: err.Error()}, ""
	}
	if index != "" {
		q := u.Query()
		q.Set("index", index)
		q.Set("wait", "60s")
		u.RawQuery = q.Encode()
	}
	req := r.WithContext(ctx)
	req.URL, req.RequestURI, req.Header = u, u.RequestURI(), http.Header{}
	for _, name := range []string{"X-Consul-Token", "Authorization"} { // other headers would only multiply the cost
		if value := r.Header.Get(name); value != "" {
			req.Header.Set(name, value)
		}
	}
	resp, err := inprocess.Do(ctx, p.next, req, maxBodySize)
	if err != nil {
		return update{Status: http.StatusInternalServerError, Leader: true, Error: err.Error()}, ""
	}
	result = update{
		Status: resp.Status, Age: int(resp.Staleness().Milliseconds()),
		Leader:   resp.Header.Get("X-Consul-Knownleader") != "false",
		Filtered: resp.Header.Get("X-Consul-Results-Filtered-By-Acls") == "true",
	}
	switch {
	case resp.Status == http.StatusOK && json.Valid(resp.Body):
		result.Body = resp.Body
	case resp.Status == http.StatusOK: // such as a snapshot
		result.Error = "the response is not JSON"
		return result, ""
	case resp.Status == http.StatusNotFound: // a missing item can still be watched
	default:
		result.Error = strings.TrimSpace(string(resp.Body))
		return result, ""
	}
	return result, resp.Header.Get("X-Consul-Index")
}
