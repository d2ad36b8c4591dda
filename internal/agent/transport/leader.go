package transport

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/netip"
	"time"

	"praetor/internal/access"
	"praetor/internal/agenttags"
	"praetor/internal/header"
	"praetor/internal/iopolicy/forward"
)

const (
	pathProbe        = "/v1/status/leader" // every release serves it, without a token
	probeTimeout     = 10 * time.Second
	maxProbeResponse = 1 << 10 // bytes read from a probe response or an error response
)

// headerTrue is the value of a header that serves as a flag, such as header.NoHold.
var headerTrue = []string{"1"}

type leaderlessKey struct{}

// Leaderless reports whether ctx belongs to a request that must fail with
// state.ErrNoLeader wherever it needs the leader, even if a leader has since been
// elected. The sending agent relies on this to retry the request on another server.
func Leaderless(ctx context.Context) bool { return ctx.Value(leaderlessKey{}) != nil }

// ReportLeader wraps h to tell agents whether this server has a leader. The leader
// function returns the leader's address, or "", and how long it has been known.
func ReportLeader(leader func() (string, time.Duration), h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header[header.NoHold] != nil {
			switch addr, age := leader(); {
			case r.URL.Path == pathProbe && r.Header.Get(header.NoHold) == "probe": // exempt from the API's rate limits
				w.Header().Set(header.LeaderAge, age.String())
				access.WriteResponse(w, addr, nil)
				return
			case addr == "":
				w.Header().Set(header.Leaderless, "1")
				r = r.WithContext(context.WithValue(r.Context(), leaderlessKey{}, true))
			}
		}
		h.ServeHTTP(w, r)
	})
}

// probe queries a server for its current leader.
func (s *sender) probe(identity agenttags.Identity, server netip.AddrPort) forward.ProbeResult {
	ctx, cancel := context.WithTimeout(s.ctx, probeTimeout)
	defer cancel()
	// the URL is valid
	req, _ := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+server.String()+pathProbe, nil)
	req.Header.Set(header.NoHold, "probe")
	setCluster(req.Header, identity)
	if s.needsACL {
		req.Header[header.NeedsACL] = headerTrue
	}
	resp, err := s.transport.RoundTrip(req)
	if err != nil {
		return forward.ProbeResult{}
	}
	defer resp.Body.Close()
	var result forward.ProbeResult
	result.OK = json.NewDecoder(io.LimitReader(resp.Body, maxProbeResponse)).Decode(&result.Leader) == nil
	if resp.StatusCode == http.StatusTooManyRequests {
		// an older server that is rate limiting; assume that it has a leader
		result = forward.ProbeResult{OK: true, Leader: server}
	}
	if result.LeaderAge, err = time.ParseDuration(resp.Header.Get(header.LeaderAge)); err != nil {
		// A negative age means unknown: older releases do not send the header.
		result.LeaderAge = -1
	}
	return result
}
