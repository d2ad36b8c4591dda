package access

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"praetor/internal/acl"
	"praetor/internal/lib/wire"
	"praetor/internal/state"
)

// MaxResponse is the limit in bytes on a response to an agent's own request.
const MaxResponse = 64 << 20

// WriteResponse responds to an agent's own request with v as JSON, or with err.
func WriteResponse(w http.ResponseWriter, v any, err error) {
	switch _, tooLarge := errors.AsType[*http.MaxBytesError](err); {
	case err == nil:
		_ = json.NewEncoder(w).Encode(v) // an error means that the agent has disconnected
	case tooLarge:
		http.Error(w, err.Error(), http.StatusRequestEntityTooLarge)
	case acl.IsForbidden(err):
		http.Error(w, err.Error(), http.StatusForbidden)
	case errors.Is(err, state.ErrBusy):
		http.Error(w, err.Error(), http.StatusTooManyRequests)
	default:
		http.Error(w, err.Error(), http.StatusInternalServerError)
	}
}

// ReadResponse reads and closes the body of another agent's response, which must not exceed
// limit bytes. A status other than 200 is an error; see StatusOf.
func ReadResponse(resp *http.Response, limit int64) (body []byte, err error) {
	defer resp.Body.Close()
	if n := resp.ContentLength; n >= 0 && n <= limit {
		body, err = wire.ReadIncremental(resp.Body, nil, int(n))
	} else {
		body, err = io.ReadAll(http.MaxBytesReader(nil, resp.Body, limit))
	}
	switch {
	case err != nil:
		return nil, fmt.Errorf("read the server's response: %w", err)
	case resp.StatusCode != http.StatusOK:
		return nil, &statusError{resp.StatusCode, strings.TrimSpace(string(body))}
	}
	return body, nil
}

// StatusOf returns the status of the response for which ReadResponse returned err, or 0.
func StatusOf(err error) int {
	if e, ok := errors.AsType[*statusError](err); ok {
		return e.status
	}
	return 0
}

// A statusError is another agent's error response.
type statusError struct {
	status int
	text   string
}

func (e *statusError) Error() string { return e.text }

// Is recognizes state.ErrBusy and the two errors of package acl. Each shares its status with
// other errors, so the text decides.
func (e *statusError) Is(target error) bool {
	forbidden := e.status == http.StatusForbidden && (target == acl.ErrDenied || target == acl.ErrNotFound)
	busy := e.status == http.StatusTooManyRequests && target == state.ErrBusy
	return (forbidden || busy) && strings.Contains(e.text, target.Error())
}
