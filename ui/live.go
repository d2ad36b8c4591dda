package ui

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"hash/maphash"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"time"
)

// A browser opens at most six connections to an agent, for all its tabs. So the page
// has one, and the agent itself asks all the questions that the page has:
//
//	GET /ui/live?ask=/v1/catalog/nodes&ask=/v1/operator/autopilot/state
//
//	{"version":"5e1f0c9a2b7d4e63"}
//	{"ask":0,"status":200,"leader":true,"age":0,"index":"7","body":[{"Node":"web1", ...
//	{"ask":1,"status":200,"leader":true,"age":0,"index":"","body":{"Healthy":true, ...
//	{"ask":0,"status":200, ...        a node has changed
//	{}                                nothing has: the connection is alive
//
// What can block is asked with the index of the last answer, all else every second. An
// answer is sent only if it differs from the one before. A page that comes back gives the
// index that it has, ask=/v1/catalog/nodes?index=7, and is sent what is newer.
const (
	maxQueries        = 32
	maxBody           = 64 << 20 // bytes of one answer
	pollInterval      = time.Second
	keepaliveInterval = 5 * time.Second
)

// update is one line of the stream.
type update struct {
	Ask    int             `json:"ask"`
	Status int             `json:"status"`
	Leader bool            `json:"leader"` // the server that answered knows one
	Age    int             `json:"age"`    // milliseconds since that server heard its leader
	Index  string          `json:"index"`  // to go on with; "" where one cannot wait
	Body   json.RawMessage `json:"body,omitempty"`
	Error  string          `json:"error,omitempty"`

	Filtered bool `json:"filtered,omitempty"` // the token may not see all rows
}

// stream writes lines to the browser, whole ones and one at a time.
type stream struct {
	mu  sync.Mutex
	enc *json.Encoder
	out *http.ResponseController
}

func (s *stream) send(line any) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	_ = s.out.SetWriteDeadline(time.Now().Add(time.Minute)) // where there is none, so be it
	return errors.Join(s.enc.Encode(line), s.out.Flush())
}

// serveLive answers until the browser leaves.
func (p *page) serveLive(w http.ResponseWriter, r *http.Request) {
	queries := r.URL.Query()["ask"]
	if len(queries) > maxQueries {
		http.Error(w, "too many questions: at most "+strconv.Itoa(maxQueries), http.StatusBadRequest)
		return
	}
	for _, query := range queries {
		if !strings.HasPrefix(query, "/v1/") {
			http.Error(w, "only paths below /v1/ can be asked", http.StatusBadRequest)
			return
		}
	}
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	w.Header().Set("Content-Type", "application/x-ndjson")
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("X-Accel-Buffering", "no") // nginx would keep lines back
	s := &stream{enc: json.NewEncoder(w), out: http.NewResponseController(w)}
	s.enc.SetEscapeHTML(false)
	if s.send(map[string]string{"version": p.version}) != nil {
		return
	}
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel()
	for i, query := range queries {
		wg.Go(func() { defer cancel(); p.watch(ctx, r, i, query, s) })
	}
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(keepaliveInterval):
			if s.send(struct{}{}) != nil {
				return
			}
		}
	}
}

// watch asks one question again and again until ctx ends or the browser is gone.
func (p *page) watch(ctx context.Context, r *http.Request, number int, query string, s *stream) {
	seed := maphash.MakeSeed()
	var last uint64
	index := queryIndex(query)
	for ctx.Err() == nil {
		start := time.Now()
		result, next, ok := p.runQuery(ctx, r, query, index)
		if !ok || ctx.Err() != nil {
			return
		}
		result.Ask, result.Index = number, next
		text := append([]byte(result.Error+strconv.Itoa(result.Status)+strconv.FormatBool(result.Leader)+strconv.FormatBool(result.Filtered)), result.Body...)
		if sum := maphash.Bytes(seed, text); sum != last {
			last = sum
			if s.send(result) != nil {
				return
			}
		}
		// Where much changes all the time, a long list is sent less often.
		pause := 50*time.Millisecond + time.Duration(len(result.Body))*time.Second/(2<<20)
		if index = next; index == "" {
			pause = max(pause, pollInterval-time.Since(start))
		}
		if result.Status == http.StatusUnauthorized || result.Status == http.StatusForbidden {
			pause = keepaliveInterval // rights seldom change
		}
		select {
		case <-ctx.Done():
		case <-time.After(pause):
		}
	}
}

// queryIndex returns the index that a question has.
func queryIndex(path string) string {
	_, query, _ := strings.Cut(path, "?")
	q, _ := url.ParseQuery(query)
	return q.Get("index")
}

// runQuery asks once, in the name of the browser. With an index it waits until there is
// something newer. It returns the index to go on with, or "" where there is none.
func (p *page) runQuery(ctx context.Context, r *http.Request, path, index string) (result update, next string, ok bool) {
	u, err := url.Parse(path)
	if err != nil {
		return update{Status: http.StatusBadRequest, Error: err.Error()}, "", true
	}
	if index != "" {
		q := u.Query()
		q.Set("index", index)
		q.Set("wait", "60s")
		u.RawQuery = q.Encode()
	}
	req := r.Clone(ctx)
	req.URL, req.RequestURI = u, u.RequestURI()
	req.Header.Del("Accept-Encoding")
	rec := &responseBuffer{header: http.Header{}, status: http.StatusOK}
	p.next.ServeHTTP(rec, req)
	h := rec.header
	result = update{Status: rec.status, Leader: h.Get("X-Consul-Knownleader") != "false"}
	result.Filtered = h.Get("X-Consul-Results-Filtered-By-Acls") == "true"
	result.Age, _ = strconv.Atoi(h.Get("X-Consul-Lastcontact"))
	switch {
	case rec.status == http.StatusOK && json.Valid(rec.body.Bytes()):
		result.Body = rec.body.Bytes()
	case rec.status == http.StatusNotFound: // nothing there, yet one can wait for it
	default:
		result.Error = strings.TrimSpace(rec.body.String())
		return result, "", true
	}
	return result, h.Get("X-Consul-Index"), true
}

// responseBuffer keeps an answer in memory.
type responseBuffer struct {
	header http.Header
	status int
	body   bytes.Buffer
}

func (r *responseBuffer) Header() http.Header    { return r.header }
func (r *responseBuffer) WriteHeader(status int) { r.status = status }

func (r *responseBuffer) Write(b []byte) (int, error) {
	if r.body.Len()+len(b) > maxBody {
		return 0, errors.New("the answer is too long for the page")
	}
	return r.body.Write(b)
}
