package api

import (
	"errors"
	"fmt"
	"net/http"
	"strings"

	"praetor/internal/access"
	"praetor/internal/acl"
	"praetor/internal/state"
)

// errorKind is the kind of an error. It determines the status of the answer.
type errorKind uint8

const (
	kindInvalid  errorKind = iota // the request is wrong, and so it will be when it is repeated
	kindMissing                   // the request names something that does not exist
	kindDisabled                  // the request is about a feature that is switched off
	kindTooLarge                  // the request's body is too long
	kindBusy                      // too many requests at the same time
)

// Error is an error that the client can correct. Its text is the body of the
// answer.
type Error struct {
	kind errorKind
	text string
}

func (e *Error) Error() string { return e.text }

// Invalidf returns an error that is answered with 400: the request is wrong,
// and repeating it unchanged is pointless. The text should say what was
// expected.
func Invalidf(format string, args ...any) error {
	return &Error{kindInvalid, fmt.Sprintf(format, args...)}
}

// Missingf returns an error that is answered with 404: the subject of the
// request does not exist.
func Missingf(format string, args ...any) error {
	return &Error{kindMissing, fmt.Sprintf(format, args...)}
}

func tooLargef(format string, args ...any) error {
	return &Error{kindTooLarge, fmt.Sprintf(format, args...)}
}

// statusOf maps errors to HTTP statuses. Every other error is a failure of the
// agent or of the cluster. It becomes 500, which tells Consul's clients to try
// again.
func statusOf(err error) int {
	var e *Error
	switch {
	case errors.As(err, &e):
		switch e.kind {
		case kindInvalid:
			return http.StatusBadRequest
		case kindMissing:
			return http.StatusNotFound
		case kindDisabled:
			return http.StatusUnauthorized // as in Consul
		case kindTooLarge:
			return http.StatusRequestEntityTooLarge
		case kindBusy:
			return http.StatusTooManyRequests
		}
	case acl.IsForbidden(err), errors.Is(err, access.ErrUnresolved):
		return http.StatusForbidden
	case errors.Is(err, state.ErrBusy):
		return http.StatusTooManyRequests
	case errors.Is(err, state.ErrTooLarge):
		return http.StatusRequestEntityTooLarge
	}
	// This is state.ErrNoLeader, ErrLeadershipLost and others. It is also a
	// context that has ended: the agent is stopping, or the client has
	// disconnected.
	return http.StatusInternalServerError
}

// errTooManyWaiting is the answer to a blocking query beyond Config.MaxWaiting.
var errTooManyWaiting = &Error{kindBusy, "Too many blocking queries are waiting on this agent, try again later"}

// errNoPath is the answer to an unknown ?dc=. The status is 500, as in Consul.
var errNoPath = errors.New("No path to datacenter")

// methodError is answered with 405 and an Allow header.
type methodError struct{ method, allow string }

func (e *methodError) Error() string { return "method " + e.method + " not allowed" }

// stoppingMessage is the answer to requests that wait while the agent stops.
const stoppingMessage = "The agent is stopping, ask another one"

// unsupportedPaths are the paths of Consul's API that Praetor does not have, by
// prefix, and the features that they belong to. Whoever asks for one has not
// mistyped the path, so the error names the feature. A prefix without a final
// "/" covers several paths, such as /v1/namespace and /v1/namespaces.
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

// errNoACL answers the paths of access control while it is off. Clients
// recognize its status and text, and go on without tokens.
var errNoACL = &Error{kindDisabled, "ACL support disabled"}

// noRouteError is the error for a path that has no route.
func noRouteError(path string) error {
	for _, a := range unsupportedPaths {
		if strings.HasPrefix(path+"/", a.prefix) {
			return Missingf("%s not supported by Praetor yet", a.feature)
		}
	}
	return Missingf("Invalid URL path: %q is not an HTTP API endpoint", path)
}

// How much an error repeats of one word, in bytes: enough to recognize the
// word.
const (
	longWord = 256
	wordHead = 100
	wordTail = 20
)

// elideLongWords cuts the middle out of long words in an error's text: a name that is
// refused because it has 100 kB need not be repeated whole.
func elideLongWords(text string) string {
	if len(text) <= longWord {
		return text
	}
	var b strings.Builder
	for word := range strings.SplitAfterSeq(text, " ") {
		if len(word) > longWord {
			word = strings.ToValidUTF8(word[:wordHead]+"..."+word[len(word)-wordTail:], "")
		}
		b.WriteString(word)
	}
	return b.String()
}
