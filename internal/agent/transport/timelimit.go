package transport

import (
	"cmp"
	"net/http"
	"net/url"
	"time"
)

// Timeouts for a request to another datacenter, measured from the last progress in
// sending its body until the response starts. They cover all attempts, the time on the
// network, and the time that the remote server waits for its leader.
const (
	responseTimeout = 30 * time.Second
	restoreTimeout  = 15 * time.Minute // for a snapshot restore, which includes loading the state
	maxWait         = 10 * time.Minute // for a blocking query
	defaultWait     = 5 * time.Minute
)

// requestTimeout returns how long req may take until its response starts, excluding the
// wait time of a blocking query.
func requestTimeout(req *http.Request) time.Duration {
	switch {
	case req.URL.Path == "/v1/snapshot" && !isRead(req):
		return restoreTimeout
	case isStream(req):
		return 2 * responseTimeout // part of the body may still be in transit
	}
	return responseTimeout
}

// blockingWait returns how long a blocking query may wait, or 0 for other requests.
func blockingWait(req *http.Request) time.Duration {
	if !isBlockingQuery(req) {
		return 0
	}
	wait := requestedWait(req)
	return wait + wait/16 // servers add up to 1/16 as jitter
}

func requestedWait(req *http.Request) time.Duration {
	wait, err := time.ParseDuration(req.URL.Query().Get("wait"))
	if err != nil || wait <= 0 {
		wait = defaultWait
	}
	return min(wait, maxWait)
}

// withWaitReduced returns a copy of a blocking query whose wait time is reduced by the
// time already spent on other servers, so that it still ends when the client expects.
func withWaitReduced(req *http.Request, waited time.Duration) *http.Request {
	query, err := url.ParseQuery(req.URL.RawQuery)
	if _, waitErr := time.ParseDuration(cmp.Or(query.Get("wait"), "0")); err != nil || waitErr != nil {
		return req // the server reports the error
	}
	query.Set("wait", max(requestedWait(req)-waited, time.Millisecond).String())
	req = req.Clone(req.Context())
	req.URL.RawQuery = query.Encode()
	return req
}
