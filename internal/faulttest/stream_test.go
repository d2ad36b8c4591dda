package faulttest

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"
)

// A stream is a response that a user reads bit by bit.
type stream struct {
	*response
	reader *bufio.Reader
	leave  func() // abandons the response, as a browser does when it leaves a page
}

// open sends a GET request to the user's agent and waits for the response's headers. The
// caller must call leave.
func (u *user) open(path string) *stream {
	s, req := &stream{leave: func() {}}, u.newRequest(u.via, "GET", path, nil)
	s.response = u.roundTrip(u.via, "GET "+path, func(headerCtx context.Context, p *process, r *response) error {
		ctx, cancel := context.WithCancel(p.ctx)
		defer context.AfterFunc(headerCtx, cancel)()
		resp, err := u.transportTo(p).RoundTrip(req.WithContext(ctx))
		if err != nil {
			cancel()
			return err
		}
		r.status, r.header, r.body = resp.StatusCode, resp.Header, ""
		s.reader, s.leave = bufio.NewReader(resp.Body), cancel
		return nil
	})
	s.requireDefinite().wantOK()
	return s
}

// readLines passes each complete line to accept, and reports whether accept returned
// true within timeout. If not, the stream has ended or has been abandoned.
func (s *stream) readLines(timeout time.Duration, accept func(line []byte) bool) bool {
	defer time.AfterFunc(timeout, s.leave).Stop()
	for {
		line, err := s.reader.ReadBytes('\n')
		if err != nil {
			s.tracef("the stream at %s ends: %v", s.node, err)
			return false
		}
		if accept(line) {
			return true
		}
	}
}

// A liveUpdate is a line of the web UI's stream.
type liveUpdate struct {
	Ask, Status int
	Body        json.RawMessage
	Error       string
}

// openLive opens the web UI's stream with queries, which are paths under /v1/.
func (u *user) openLive(queries ...string) *stream {
	params := url.Values{}
	for _, q := range queries {
		if u.via.dc != u.dc {
			q = withQuery(q, "dc="+u.dc.name)
		}
		params.Add("ask", "/v1/"+q)
	}
	return u.open("/ui/live?" + params.Encode())
}

// readResults is like readLines for the successful results in a UI stream. It checks that
// every line is valid, and that a success has a body.
func (s *stream) readResults(timeout time.Duration, accept func(ask int, body string) bool) bool {
	return s.readLines(timeout, func(line []byte) bool {
		var update liveUpdate
		if err := json.Unmarshal(line, &update); err != nil || update.Status == 200 && (update.Body == nil || update.Error != "") {
			s.asserting(wholeResponses).failf("%v; got the line %.300q", s.response, line)
		}
		s.tracef("the stream at %s has the line %.200s", s.node, printable(line[:len(line)-1]))
		return update.Status == 200 && accept(update.Ask, string(update.Body))
	})
}

// watchInUI watches a key in the web UI of any agent, and leaves at a random moment. Until
// then, the page must follow the key's changes.
func watchInUI(u *user) {
	key, start := "kv/"+u.uniqueName("live"), time.Now()
	padding := strings.Repeat("x", pick(u.rng, 10, 10, 3000, 70_000))
	viewer := u.withoutThinkTime()
	viewer.via = u.pickRunning(u.nodes)
	u.put(key, "0"+padding)
	s := viewer.openLive(key, pick(u.rng, "catalog/nodes", "health/state/any?stale", "catalog/services?cached", "status/leader"))
	defer s.leave()
	written := []string{encodeBase64("0" + padding)}
	showsLatest := func(ask int, body string) bool {
		if ask != 0 {
			return false
		}
		i := slices.IndexFunc(written, func(value string) bool { return strings.Contains(body, `"Value":"`+value+`"`) })
		if i < 0 {
			u.asserting(wholeResponses).failf("%v; the result %.300q has a value that was never written", s.response, body)
		}
		return i == len(written)-1
	}
	for range u.rng.IntN(4) {
		if !s.readResults(propagationTimeout, showsLatest) {
			if u.isStableSince(start) {
				u.asserting(available).failf("%v; version %d of the key did not arrive within %v",
					s.response, len(written)-1, propagationTimeout)
			}
			return
		}
		u.sleep(randomDuration(u.rng, 0, 4*time.Second))
		value := fmt.Sprint(len(written), padding)
		written = append(written, encodeBase64(value))
		u.put(key, value)
	}
	s.readResults(randomDuration(u.rng, 0, pick(u.rng, time.Millisecond, 3*u.WANDelay)), showsLatest)
	s.leave()
	u.delete(key)
}

// abandonStreams opens UI streams with large results and blocking queries at several
// agents, and abandons them while the results are on their way.
func abandonStreams(in *incident) {
	in.storeBulkData()
	// Slow responses between agents leave time to interrupt them.
	in.impair(in.nodes, in.nodes, bulkLink(pick(in.rng, 1<<20, 8<<20)))
	agents := []*node{
		in.client(), pick(in.rng, in.dc.servers...), pick(in.rng, in.otherDC().nodes...), pick(in.rng, in.otherDC().servers...),
	}
	before := make([]uint64, len(in.nodes))
	for i, n := range in.nodes {
		before[i] = in.viaAgent(n).gauge("consul.http.blocking_queries")
	}
	queries := []string{
		"kv/" + bulkKeys + "?recurse", "kv/" + bulkKeys + "0?index=1", "health/service/bulk", "health/service/bulk?index=1&stale",
	}
	in.concurrently(len(agents), func(u *user, i int) {
		u = u.viaAgent(agents[i]).targeting(in.dc)
		for range 3 {
			s := u.openLive(pick(u.rng, queries...), "catalog/nodes?index=1", "kv/"+baselineKey)
			defer s.leave()
			s.readResults(randomDuration(u.rng, 0, pick(u.rng, 5*time.Millisecond, 100*time.Millisecond, 500*time.Millisecond)),
				func(int, string) bool { return false })
		}
	})
	for i, n := range in.nodes {
		u := in.viaAgent(n).asserting(released)
		u.within(3*time.Second, func() { u.wantGaugeAtMost("consul.http.blocking_queries", before[i]) })
		u.asserting(available).do("GET", "kv/"+baselineKey+"?raw", nil).wantBody(n.dc.name)
	}
}

// gauge returns a metric of the user's agent.
func (u *user) gauge(name string) uint64 {
	r := u.do("GET", "agent/metrics", nil)
	i := slices.Index(strings.Fields(r.field("Gauges.*.Name")), name)
	if i < 0 {
		u.failf("%v; want the gauge %s", r, name)
	}
	return r.number(fmt.Sprint("Gauges.", i, ".Value"))
}

func (u *user) wantGaugeAtMost(name string, limit uint64) {
	if got := u.gauge(name); got > limit {
		u.failf("%s at %s is %d, want at most %d", name, u.via, got, limit)
	}
}
