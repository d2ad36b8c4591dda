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
	answerWithin  = 30 * time.Second
	archiveWithin = 40 * time.Minute // for a snapshot that is restored: it must arrive first
	longestWait   = 10 * time.Minute // of a blocking query
	defaultWait   = 5 * time.Minute
)

// withinOf returns how long a request may take until its answer begins, apart from
// the wait of a blocking query.
func withinOf(req *http.Request) time.Duration {
	switch {
	case req.URL.Path == "/v1/snapshot" && !reads(req):
		return archiveWithin
	case isStream(req):
		return 2 * answerWithin // the client may still be sending
	}
	return answerWithin
}

// waitOf returns how long a blocking query may wait. For other requests, it is 0.
func waitOf(req *http.Request) time.Duration {
	if !waits(req) {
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
	return min(wait, longestWait)
}

// withWaitReduced returns a blocking query without the time that it has already waited
// on other servers, so that it still ends when its client expects.
func withWaitReduced(req *http.Request, waited time.Duration) *http.Request {
	query, err := url.ParseQuery(req.URL.RawQuery)
	if _, invalid := time.ParseDuration(cmp.Or(query.Get("wait"), "0")); err != nil || invalid != nil {
		return req // the server reports the error
	}
	query.Set("wait", max(requestedWait(req)-waited, time.Millisecond).String())
	req = req.Clone(req.Context())
	req.URL.RawQuery = query.Encode()
	return req
}
