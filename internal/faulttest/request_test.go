package faulttest

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/miekg/dns"
)

// requestTimeout is how long a user waits for a response. It exceeds the servers' own
// timeouts.
const requestTimeout = 40 * time.Second

// A response is the outcome of an HTTP request or a DNS query.
type response struct {
	*user
	request        string
	node           *node
	sent, received time.Time

	status int // 0 if no response arrived, in which case body holds the error
	header http.Header
	body   string
}

func (r *response) String() string {
	return fmt.Sprintf("%s at %s -> %d %.200q after %v",
		r.request, r.node, r.status, r.body, r.received.Sub(r.sent).Round(time.Millisecond))
}

// agentFor returns the agent for the next request. Unless local is set, it sometimes
// picks an agent in another datacenter.
func (u *user) agentFor(local bool) *node {
	switch {
	case u.via != nil:
		return u.via
	case !local && !u.localDCOnly && u.rng.IntN(3) == 0:
		return u.pickRunning(u.nodes)
	}
	return u.pickRunning(u.dc.nodes)
}

// roundTrip calls do to send a request to the agent on n, and records the outcome.
func (u *user) roundTrip(n *node, request string, do func(context.Context, *process, *response) error) *response {
	r := &response{user: u, request: request, node: n, sent: time.Now(), body: "the agent is down"}
	if p := n.process.Load(); p != nil {
		ctx, cancel := context.WithTimeout(p.ctx, u.timeout)
		defer cancel()
		if err := do(ctx, p, r); err != nil {
			r.status, r.body = 0, err.Error()
		}
	}
	r.received = time.Now()
	u.tracef("%v", r)
	return r
}

var (
	discoveryPath   = regexp.MustCompile(`^(catalog|health|query)`) // the paths that discovery_max_stale applies to
	consistencyMode = regexp.MustCompile(`[?&](stale|max_stale|consistent|leader)`)
)

// send sends one HTTP request to a path under /v1/. A body that is not a string is
// encoded as JSON.
func (u *user) send(method, path string, body any) *response {
	u.sleep(randomDuration(u.rng, 0, u.maxThinkTime))
	n := u.agentFor(strings.HasPrefix(path, "agent/") || strings.HasPrefix(path, "event/"))
	if n.dc != u.dc {
		path = withQuery(path, "dc="+u.dc.name)
	}
	if u.StaleDiscovery && method == "GET" && discoveryPath.MatchString(path) && !consistencyMode.MatchString(path) {
		path = withQuery(path, "leader")
	}
	if !strings.HasPrefix(path, "agent/") {
		u.serverRequests.Add(int64(1 + toInt(n.dc != u.dc)))
	}
	var data []byte
	if text, ok := body.(string); ok || body == nil {
		data = []byte(text)
	} else {
		data = must(json.Marshal(body))
	}
	req := u.newRequest(n, method, "/v1/"+path, data)
	return u.roundTrip(n, fmt.Sprintf("%s /v1/%s %.200s",
		method, path, printable(data)), func(ctx context.Context, p *process, r *response) error {
		resp, err := u.transportTo(p).RoundTrip(req.WithContext(ctx))
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		b, err := io.ReadAll(resp.Body)
		r.status, r.header, r.body = resp.StatusCode, resp.Header, string(b)
		return err
	})
}

// newRequest returns a request to the agent on n, with the user's token and headers.
func (u *user) newRequest(n *node, method, path string, data []byte) *http.Request {
	req := must(http.NewRequest(method, n.url()+path, bytes.NewReader(data)))
	if u.secret != "" {
		scheme := [][2]string{{"X-Consul-Token", ""}, {"Authorization", "Bearer "}}[u.id%2]
		req.Header.Set(scheme[0], scheme[1]+u.secret)
	}
	if len(data) > 64<<10 && u.rng.IntN(2) == 0 {
		req.ContentLength = -1 // a chunked body
	}
	for pair := range slices.Chunk(u.header, 2) {
		req.Header.Set(pair[0], pair[1])
	}
	return req
}

func (u *user) transportTo(p *process) http.RoundTripper {
	if u.transport != nil {
		return u.transport
	}
	return p.http
}

func printable(b []byte) string {
	return strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) || r == unicode.ReplacementChar {
			return '?'
		}
		return r
	}, string(b[:min(len(b), 200)]))
}

func withQuery(path, param string) string {
	if strings.Contains(path, "?") {
		return path + "&" + param
	}
	return path + "?" + param
}

// sendDNS sends one DNS query. A name without a trailing dot is resolved in the user's
// datacenter. The response's status is 200, 404 for NXDOMAIN, or 500, and its body
// holds the sorted record data.
func (u *user) sendDNS(name string, qtype uint16) *response {
	u.sleep(randomDuration(u.rng, 0, u.maxThinkTime))
	n, transport := u.agentFor(dns.IsFqdn(name)), pick(u.rng, "udp", "udp", "tcp")
	if u.dnsOverTCP {
		transport = "tcp"
	}
	if !dns.IsFqdn(name) {
		if n.dc != u.dc || u.rng.IntN(4) == 0 {
			name += "." + u.dc.name
		}
		name += ".consul."
	}
	query := new(dns.Msg).SetQuestion(name, qtype).SetEdns0(1232, false)
	return u.roundTrip(n, fmt.Sprint("DNS ", name, " ", dns.TypeToString[qtype]), func(ctx context.Context, _ *process, r *response) error {
		conn, err := u.userHost.DialContext(ctx, transport, n.addr.String()+":8600")
		if err != nil {
			return err
		}
		defer conn.Close()
		m, _, err := (&dns.Client{Timeout: 10 * time.Second}).ExchangeWithConnContext(ctx, query, &dns.Conn{Conn: conn})
		if err != nil {
			return err
		}
		var records []string
		for _, rr := range m.Answer {
			records = append(records, strings.TrimPrefix(rr.String(), rr.Header().String()))
		}
		slices.Sort(records)
		r.status, r.body = map[int]int{dns.RcodeSuccess: 200, dns.RcodeNameError: 404}[m.Rcode], strings.Join(records, ", ")
		if r.status == 0 {
			r.status, r.body = 500, dns.RcodeToString[m.Rcode]
		}
		return nil
	})
}

// failed reports whether the request ended in an error that a client would retry.
func (r *response) failed() bool {
	tokenUnverifiable := r.status == 403 && strings.Contains(r.body, "cannot be checked now")
	return r.status == 0 || r.status == 500 || tokenUnverifiable
}

// requireDefinite returns r if the request did not fail. Otherwise it reports a
// violation if the cluster is stable, or abandons the workload if it is not.
func (r *response) requireDefinite() *response {
	if !r.failed() {
		return r
	}
	if r.isStableSince(r.sent) {
		r.asserting(available).failf("%v", r)
	}
	panic(abandoned{})
}

// retryRead repeats a read that fails during a fault, up to five attempts. It passes
// the last response through requireDefinite.
func (u *user) retryRead(read func() *response) *response {
	for try := 1; ; try++ {
		if r := read(); !r.failed() || r.isStableSince(r.sent) || try == 5 {
			return r.requireDefinite()
		}
		u.sleep(time.Duration(try) * 500 * time.Millisecond)
	}
}

func (u *user) get(path string) *response {
	return u.retryRead(func() *response { return u.send("GET", path, nil) })
}

func (u *user) dig(name string, qtype uint16) *response {
	return u.retryRead(func() *response { return u.sendDNS(name, qtype) })
}

func (u *user) do(method, path string, body any) *response {
	return u.send(method, path, body).requireDefinite()
}

func (u *user) put(path string, body any) *response { return u.do("PUT", path, body).wantOK() }
func (u *user) delete(path string) *response        { return u.do("DELETE", path, nil).wantOK() }

// wantStatus asserts that the response has the given status code.
func (r *response) wantStatus(want int) *response {
	if r.status == want {
		return r
	}
	if r.status == 403 && !r.isStableSince(r.sent) && (r.secret != r.rootToken || r.node.dc != r.dcs[0] || r.dc != r.dcs[0]) {
		panic(abandoned{}) // a partitioned agent may not have the token or its policy yet
	}
	r.failf("%v; want status %d", r, want)
	return nil
}

func (r *response) wantOK() *response { return r.wantStatus(200) }

// wantBody asserts that the request succeeded with the given body.
func (r *response) wantBody(want string) *response {
	if strings.TrimSpace(r.wantOK().body) != want {
		r.failf("%v; want %.300q", r, want)
	}
	return r
}

// wantField asserts the values at a path in the JSON body. See field for the path
// syntax.
func (r *response) wantField(path string, want ...any) *response {
	if got, want := r.field(path), strings.TrimSpace(fmt.Sprintln(want...)); got != want {
		r.failf("%v; %s is %q, want %q", r, path, got, want)
	}
	return r
}

// field returns the values at a path in the JSON body, separated by spaces. A path is a
// dot-separated list of keys and array indexes, where "*" selects all elements, "#" the
// number of elements, and "@" the keys of an object.
func (r *response) field(path string) string {
	if r.status != 409 { // a transaction that was rolled back has a body, too
		r.wantOK()
	}
	var root any
	d := json.NewDecoder(strings.NewReader(r.body))
	d.UseNumber()
	if err := d.Decode(&root); err != nil {
		r.failf("%v; %v", r, err)
	}
	values := []any{root}
	for step := range strings.SplitSeq(path, ".") {
		var next []any
		for _, v := range values {
			next = append(next, selectChildren(v, step)...)
		}
		values = slices.DeleteFunc(next, func(v any) bool { return v == nil })
	}
	return strings.TrimSpace(fmt.Sprintln(values...))
}

func selectChildren(v any, step string) (result []any) {
	list, _ := v.([]any)
	fields, _ := v.(object)
	var keys []any
	for _, key := range slices.Sorted(maps.Keys(fields)) {
		keys, list = append(keys, key), append(list, fields[key])
	}
	switch i, err := strconv.Atoi(step); {
	case step == "*":
		return list
	case step == "#":
		return []any{len(list)}
	case step == "@":
		return keys
	case err == nil && i < len(list):
		return list[i : i+1]
	}
	return []any{fields[step]}
}

func (r *response) number(path string) uint64 {
	n, err := strconv.ParseUint(r.field(path), 10, 64)
	if err != nil {
		r.failf("%v; %s: %v", r, path, err)
	}
	return n
}

// index returns the response's X-Consul-Index.
func (r *response) index() uint64 {
	n, err := strconv.ParseUint(r.header.Get("X-Consul-Index"), 10, 64)
	if err != nil || n == 0 {
		r.wantOK()
		r.failf("%v; X-Consul-Index is %q", r, r.header.Get("X-Consul-Index"))
	}
	return n
}

// wantWithin asserts that the response arrived within limit.
func (r *response) wantWithin(limit time.Duration) *response {
	if r.received.Sub(r.sent) > limit {
		r.failf("%v; want a response within %v", r, limit)
	}
	return r
}

// wantHeader asserts the value of a response header.
func (r *response) wantHeader(name, want string) *response {
	if got := r.header.Get(name); got != want {
		r.failf("%v; %s is %q, want %q", r, name, got, want)
	}
	return r
}

// watch calls change while a blocking query on path is waiting, and returns the new
// state. In a stable cluster, the query must return promptly after the change, and not
// before.
func (u *user) watch(path string, change func()) *response {
	modes := []string{"leader", "stale", "consistent"}
	if strings.HasPrefix(path, "health/") || strings.HasPrefix(path, "catalog/") {
		modes = append(modes, "cached", "cached")
	}
	before := u.get(path)
	blocking := withQuery(path, fmt.Sprintf("index=%d&wait=20s&%s", before.index(), pick(u.rng, modes...)))
	watcher, watchResult := u.fork().withoutThinkTime(), make(chan *response, 1)
	go func() {
		defer close(watchResult)
		attempt(func() { watchResult <- watcher.send("GET", blocking, nil) })
	}()
	u.sleep(randomDuration(u.rng, 300*time.Millisecond, 2*time.Second))
	changeStart := time.Now()
	change()
	changeEnd := time.Now()
	r := <-watchResult
	switch {
	case r == nil:
		panic(abandoned{})
	case !u.isStableSince(before.sent):
		return u.get(path)
	case r.requireDefinite().received.Before(changeStart):
		u.failf("%v; the blocking query returned before the change", r)
	case r.index() <= before.index() || r.received.After(changeEnd.Add(2*time.Second)):
		u.failf("%v with index %d; want a prompt response with an index above %d", r, r.index(), before.index())
	}
	r.user = u
	return r
}
