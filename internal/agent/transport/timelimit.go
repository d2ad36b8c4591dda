package transport

import (
	"cmp"
	"net/http"
	"net/url"
	"time"
)

// How long a request to another datacenter may take until its answer begins. This
// covers the whole way: all attempts, the time on the network, and the time that a
// server there waits for its leader.
const (
	responseTimeout = 30 * time.Second
	restoreTimeout  = 40 * time.Minute // for a snapshot that is restored: it must arrive first
	maxWait         = 10 * time.Minute // of a blocking query
	defaultWait     = 5 * time.Minute
)

// requestTimeout returns how long a request may take until its answer begins, apart from
// the wait of a blocking query.
func requestTimeout(req *http.Request) time.Duration {
	switch {
	case req.URL.Path == "/v1/snapshot" && !isRead(req):
		return restoreTimeout
	case isStream(req):
		return 2 * responseTimeout // the client may still be sending
	}
	return responseTimeout
}

// blockingWait returns how long a blocking query may wait. For other requests, it is 0.
func blockingWait(req *http.Request) time.Duration {
	if !isBlockingQuery(req) {
		return 0
	}
	wait := requestedWait(req)
	return wait + wait/16 // servers add up to a sixteenth
}

func requestedWait(req *http.Request) time.Duration {
	wait, err := time.ParseDuration(req.URL.Query().Get("wait"))
	if err != nil || wait <= 0 {
		wait = defaultWait
	}
	return min(wait, maxWait)
}

// withWaitReduced returns a blocking query without the time that it has already waited
// on other servers, so that it still ends when its client expects.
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
