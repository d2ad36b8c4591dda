package transport

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"strings"

	"praetor/internal/header"
	"praetor/internal/state"
)

// Reasons to try another server although one has responded.
var (
	errLeaderless = errors.New("the server has no leader")
	errStopping   = errors.New("the server is stopping")
)

// A shedError is the response of an overloaded server.
type shedError string

// Error implements error.
func (e shedError) Error() string { return string(e) }

// Unwrap returns state.ErrBusy.
func (shedError) Unwrap() error { return state.ErrBusy }

// checkAccepted returns an error, and closes the response, if the server did not serve req
// and another one might. Every release uses the same texts, which is why they are compared.
//
// A rate limit counts only for a query that has moved, because the failover caused the burst.
func checkAccepted(req *http.Request, resp *http.Response, moved bool) (err error) {
	switch resp.StatusCode {
	case http.StatusMisdirectedRequest:
		if resp.Header.Get(header.Cluster) != "" {
			err = misdirectedError(req, resp)
		}
	case http.StatusInternalServerError, http.StatusTooManyRequests:
		if isStream(req) {
			break // it cannot be resent
		}
		var body []byte
		body, err = peek(resp, maxProbeResponse)
		switch text := strings.TrimSpace(string(body)); {
		case req.Header[header.NoHold] != nil && resp.Header[header.Leaderless] != nil &&
			strings.Contains(text, state.ErrNoLeader.Error()):
			err = errLeaderless
		case text == state.ErrBusy.Error(), strings.HasPrefix(text, "Too many blocking queries"),
			moved && strings.HasPrefix(text, "rate limit exceeded"):
			err = shedError(text)
		case strings.HasPrefix(strings.ToLower(text), "the agent is stopping"):
			err = errStopping
		}
	}
	if err != nil {
		resp.Body.Close()
	}
	return err
}

// maxLargePrefetches bounds the memory of prefetch when thousands of queries return at once.
const maxLargePrefetches = 16

// prefetch reads a response ahead, as far as memory allows. It closes the response if that fails.
func (s *sender) prefetch(resp *http.Response) error {
	limit := int64(maxFrameSize)
	if s.prefetches.Add(1) <= maxLargePrefetches {
		limit = maxUnread
	}
	defer s.prefetches.Add(-1)
	_, err := peek(resp, limit)
	if err != nil {
		resp.Body.Close()
	}
	return err
}

// peek returns up to limit bytes from the start of the response body, which remains
// readable as a whole.
func peek(resp *http.Response, limit int64) ([]byte, error) {
	start, err := io.ReadAll(io.LimitReader(resp.Body, limit))
	resp.Body = struct {
		io.Reader
		io.Closer
	}{io.MultiReader(bytes.NewReader(start), resp.Body), resp.Body}
	return start, err
}
