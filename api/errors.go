package api

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"praetor/internal/access"
	"praetor/internal/acl"
	"praetor/internal/state"
)

// Error is an error that the client can correct. Its message becomes the response body.
type Error struct {
	status int
	text   string
}

func (e *Error) Error() string { return e.text }

// Invalidf returns an error with status 400: the request is invalid and should not be
// retried unchanged. The message should say what was expected.
func Invalidf(format string, args ...any) error {
	return &Error{http.StatusBadRequest, fmt.Sprintf(format, args...)}
}

// invalid gives err the status 400. It returns nil if err is nil.
func invalid(err error) error {
	if err == nil {
		return nil
	}
	return Invalidf("%v", err)
}

// NotFoundf returns an error with status 404: the requested object does not exist.
func NotFoundf(format string, args ...any) error {
	return &Error{http.StatusNotFound, fmt.Sprintf(format, args...)}
}

func tooLargef(format string, args ...any) error {
	return &Error{http.StatusRequestEntityTooLarge, fmt.Sprintf(format, args...)}
}

// statusOf returns the HTTP status code for err. An unrecognized error is a failure of
// the agent or the cluster and maps to 500, which tells Consul clients to retry.
func statusOf(err error) int {
	if e, ok := errors.AsType[*Error](err); ok {
		return cmp.Or(e.status, http.StatusBadRequest)
	}
	switch {
	case acl.IsForbidden(err), errors.Is(err, access.ErrUnresolved):
		return http.StatusForbidden
	case errors.Is(err, state.ErrBusy):
		return http.StatusTooManyRequests
	case errors.Is(err, state.ErrTooLarge):
		return http.StatusRequestEntityTooLarge
	}
	// This covers state.ErrNoLeader, ErrLeadershipLost and similar errors, as well as a
	// context that was canceled because the agent is stopping or the client
	// disconnected.
	return http.StatusInternalServerError
}

// errTooManyWaiting rejects a blocking query that would exceed Config.MaxWaiting.
var errTooManyWaiting = &Error{
	http.StatusTooManyRequests, "Too many blocking queries are waiting on this agent, try again later",
}

// errNoPathToDatacenter is returned for an unknown ?dc=. Its status is 500, as in
// Consul.
var errNoPathToDatacenter = errors.New("No path to datacenter")

// stoppingMessage is the response to requests that are still waiting when the agent
// stops.
const stoppingMessage = "The agent is stopping, try another agent"

// unsupportedPaths lists the path prefixes of Consul features that Praetor does not
// implement. A request for one of them is not a typo, so the error names the feature. A
// prefix without a trailing slash covers several paths, such as /v1/namespace and
// /v1/namespaces.
var unsupportedPaths = []struct{ prefix, feature string }{
	{"/v1/operator/utilization", "utilization reports are"},
	{"/v1/operator/area", "network areas are"},
	{"/v1/operator/segment", "network segments are"},
	{"/v1/operator/license", "licenses are"},
	{"/v1/config", "configuration entries are"},
	{"/v1/connect/", "the service mesh is"},
	{"/v1/agent/connect/", "the service mesh is"},
	{"/v1/catalog/connect/", "the service mesh is"},
	{"/v1/catalog/gateway-services/", "the service mesh is"},
	{"/v1/health/connect/", "the service mesh is"},
	{"/v1/health/ingress/", "the service mesh is"},
	{"/v1/discovery-chain/", "the service mesh is"},
	{"/v1/exported-services", "cluster peering is"},
	{"/v1/imported-services", "cluster peering is"},
	{"/v1/peering", "cluster peering is"},
	{"/v1/namespace", "namespaces are"},
	{"/v1/partition", "admin partitions are"},
}

// errACLDisabled is returned for ACL paths when ACLs are disabled. Clients recognize
// its status and message, which are Consul's, and continue without tokens.
var errACLDisabled = &Error{http.StatusUnauthorized, "ACL support disabled"}

// noRouteError returns the error for a path that has no route.
func noRouteError(path string) error {
	for _, unsupported := range unsupportedPaths {
		if strings.HasPrefix(path+"/", unsupported.prefix) {
			return NotFoundf("%s not supported by Praetor yet", unsupported.feature)
		}
	}
	return NotFoundf("Invalid URL path: %q is not an HTTP API endpoint", path)
}

// In error messages, a word longer than maxWordBytes is reduced to its first
// wordHeadBytes and last wordTailBytes, which is enough to recognize it.
const (
	maxWordBytes  = 256
	wordHeadBytes = 100
	wordTailBytes = 20
)

// elideLongWords removes the middle of each long word in an error message, so that a
// 100 kB name that was rejected for its length is not echoed in full.
func elideLongWords(text string) string {
	if len(text) <= maxWordBytes {
		return text
	}
	var b strings.Builder
	for word := range strings.SplitAfterSeq(text, " ") {
		if len(word) > maxWordBytes {
			word = strings.ToValidUTF8(word[:wordHeadBytes]+"..."+word[len(word)-wordTailBytes:], "")
		}
		b.WriteString(word)
	}
	return b.String()
}
