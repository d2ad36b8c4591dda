package transport

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"slices"
	"time"

	"praetor/internal/agenttags"
	"praetor/internal/header"
	"praetor/internal/iopolicy/forward"
	"praetor/internal/lib/progress"
	"praetor/internal/state"
)

// forwarder drives one forward.Request.
type forwarder struct {
	*sender
	pool   *forward.Pool
	upload *reusableBody // nil unless the body can be read only once
	moved  bool          // the request is a blocking query that is being resent

	// Guarded by sender.mu.
	identity *agenttags.Identity // required cluster; zero means any; may change while the request waits
	request  forward.Request
}

// forwardError is returned when the forwarding policy gives up on a request.
type forwardError struct {
	forward.Failure
	tried []attemptError // the last error from each server, newest last
}

type attemptError struct {
	server netip.AddrPort
	err    error
}

// Error implements error.
func (e *forwardError) Error() string {
	if len(e.tried) == 0 {
		return "no server is known"
	}
	last := e.tried[len(e.tried)-1]
	return fmt.Sprintf("request to server %v: %v", last.server, last.err)
}

// Unwrap returns the errors of the attempts.
func (e *forwardError) Unwrap() (errs []error) {
	for _, a := range e.tried {
		errs = append(errs, a.err)
	}
	return errs
}

// hangupWait is how long a request may start attempts if its client has stopped sending. That
// client has probably given up, and a late attempt could overwrite its next write.
const hangupWait = 250 * time.Millisecond

// forward sends req to the servers in pool until one responds, as directed by package
// forward. req must have been passed through bufferBody.
func (s *sender) forward(
	req *http.Request, pool *forward.Pool, identity *agenttags.Identity, o forward.Options,
) (*http.Response, error) {
	o.Read, o.Stream, o.Wait = isRead(req), isStream(req), blockingWait(req)
	start := s.now()
	f := &forwarder{sender: s, pool: pool, identity: identity, request: pool.NewRequest(start, o)}
	if o.Stream {
		f.upload = &reusableBody{Reader: req.Body}
		req = req.WithContext(req.Context())
		req.Body = f.upload
	}
	var tried []attemptError
	e := f.step(forward.Tick)
	for e.Fail == 0 {
		if s.now()-start > hangupWait && progress.HungUp(req.Context()) {
			if e.Send.IsValid() {
				f.step(forward.Canceled)
			}
			return nil, &forwardError{forward.NoLeader, tried}
		}
		if !e.Send.IsValid() {
			select {
			case <-time.After(e.Wake - s.now()):
				e = f.step(forward.Tick)
				continue
			case <-req.Context().Done():
				return nil, errors.Join(req.Context().Err(), &forwardError{tried: tried})
			}
		}
		attempt := req
		if f.moved = o.Wait > 0 && tried != nil; f.moved {
			attempt = withWaitReduced(req, s.now()-start)
		}
		server := e.Send
		resp, err := f.try(attempt, e)
		if err != nil && errors.As(err, new(bodyReadError)) {
			return nil, err
		}
		event := eventOf(req, resp, err)
		if e = f.step(event); err == nil {
			return resp, nil
		}
		tried = append(slices.DeleteFunc(tried, func(a attemptError) bool { return a.server == server }),
			attemptError{server, err})
		if event == forward.Canceled {
			return nil, fmt.Errorf("request to server %v: %w", server, err)
		}
		s.log.Debug("forward: attempt failed", "server", server, "error", err)
	}
	if e.Fail == forward.Overloaded {
		return nil, tried[len(tried)-1].err
	}
	return nil, &forwardError{e.Fail, tried}
}

// eventOf classifies the result of an attempt.
func eventOf(req *http.Request, resp *http.Response, err error) forward.Event {
	switch {
	case err == nil && resp.Header[header.Leaderless] != nil:
		delete(resp.Header, header.Leaderless)
		return forward.RespondedLeaderless
	case err == nil:
		return forward.Responded
	case req.Context().Err() != nil:
		return forward.Canceled
	case err == errLeaderless:
		return forward.Rejected
	case errors.Is(err, state.ErrBusy):
		return forward.Shed
	case isDialError(err):
		return forward.NotSent
	}
	return forward.Lost
}

func (f *forwarder) step(event forward.Event) forward.Effects {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.stepLocked(event)
}

func (f *forwarder) stepLocked(event forward.Event) forward.Effects {
	e := f.request.Step(f.now(), event)
	for _, server := range e.Probe {
		identity := *f.identity
		go func() {
			result := f.probe(identity, server)
			f.mu.Lock()
			defer f.mu.Unlock()
			f.pool.RecordProbe(f.now(), server, result)
		}()
	}
	return e
}

// try makes one attempt. A timer sends Tick events to the request until the response
// starts.
func (f *forwarder) try(req *http.Request, e forward.Effects) (*http.Response, error) {
	ctx, cancel := context.WithCancel(req.Context())
	a := &watchedAttempt{cancel: cancel, uploading: isStream(req) && req.ProtoMajor == 2}
	f.mu.Lock()
	identity := *f.identity
	a.start = f.now()
	a.timer = time.AfterFunc(e.Wake-a.start, func() { f.tick(a) })
	f.mu.Unlock()
	f.prepare(ctx, &a.request, req, identity, e.Send)
	if e.MayReject {
		a.request.Header[header.NoHold] = headerTrue
	}
	resp, err := f.transport.RoundTrip(&a.request.Request)
	if err == nil {
		err = checkAccepted(&a.request.Request, resp, f.moved)
	}
	f.mu.Lock()
	a.ended = true
	a.timer.Stop()
	f.mu.Unlock()
	if err == nil && a.abandoned == nil && isRead(req) && isBlockingQuery(req) {
		// The query can still be resent if the server fails while it responds.
		err = f.prefetch(resp)
	}
	switch {
	case err == nil && a.abandoned == nil:
		a.ReadCloser, resp.Body = resp.Body, a
		return resp, nil
	case err == nil:
		resp.Body.Close()
		err = a.abandoned
	case a.abandoned != nil && isDialError(err):
		err = dialError(a.abandoned)
	case a.abandoned != nil && err != errLeaderless && !errors.Is(err, state.ErrBusy):
		err = a.abandoned
	}
	cancel()
	return nil, err
}

// tick advances the request while an attempt is waiting, and may abandon the attempt.
func (f *forwarder) tick(a *watchedAttempt) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if a.ended {
		return
	}
	if f.upload != nil && f.upload.progressed.Swap(false) {
		f.request.RestartTimeout(f.now())
	}
	if e := f.stepLocked(forward.Tick); e.Abandon {
		a.abandoned = fmt.Errorf("no response within %v", (f.now() - a.start).Round(time.Millisecond))
		a.cancel()
	} else {
		a.timer.Reset(e.Wake - f.now())
	}
}

// watchedAttempt holds the state of one attempt. It also wraps the response body, so
// that closing the body cancels the attempt's context.
type watchedAttempt struct {
	io.ReadCloser
	request   outgoing
	cancel    context.CancelFunc
	uploading bool // the request body is streaming from an HTTP/2 client

	// Guarded by sender.mu.
	start     time.Duration
	timer     *time.Timer
	abandoned error
	ended     bool // a late timer must do nothing
}

// Close implements io.Closer. If an HTTP/2 client is still uploading, Close cancels the
// attempt first to avoid a deadlock. The HTTP/2 transport's Close waits for its pending
// read of the request body unless the context is canceled, while a client that sees an
// early rejection stops sending and waits for the end of the response.
//
// An HTTP/1 client does not wait, because it relies on Content-Length. For such a
// client, Close lets the read finish, because the request body must not be in use when
// the handler returns.
func (a *watchedAttempt) Close() error {
	if a.uploading {
		a.cancel()
	}
	defer a.cancel()
	return a.ReadCloser.Close()
}
