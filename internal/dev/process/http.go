package process

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"praetor/internal/state"
)

// A Response is an HTTP response with its body read.
type Response struct {
	Status int
	Header http.Header
	Body   string
}

// transport does not reuse connections, because an agent may be killed between requests.
var transport = &http.Transport{DisableKeepAlives: true}

func request(timeout time.Duration, ip, method, path, body string) (Response, error) {
	req, err := http.NewRequest(method, "http://"+ip+":8500"+path, strings.NewReader(body))
	if err != nil {
		return Response{}, err
	}
	resp, err := (&http.Client{Transport: transport, Timeout: timeout}).Do(req)
	if err != nil {
		return Response{}, err
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	return Response{resp.StatusCode, resp.Header, string(b)}, err
}

// Leader returns the address of the leader according to the agent at ip, or "" if the
// agent names none. An error means that the agent did not respond.
func Leader(ip string) (string, error) {
	resp, err := request(Timeout, ip, "GET", "/v1/status/leader", "")
	if err != nil || resp.Status != http.StatusOK {
		return "", err
	}
	return strings.Trim(resp.Body, "\"\n"), nil
}

// Do sends a request to the agent, as in Do("PUT", "/v1/kv/a", "x").
func (a *Agent) Do(method, path, body string) (Response, error) {
	return request(Timeout, a.IP, method, path, body)
}

// DoWithin is like Do, for a request that may never get a response.
func (a *Agent) DoWithin(timeout time.Duration, method, path, body string) (Response, error) {
	return request(timeout, a.IP, method, path, body)
}

// MustDo is like Do but fails the test unless the response has the given status.
func (a *Agent) MustDo(status int, method, path, body string) (resp Response) {
	a.T.Helper()
	Eventually(a.T, func() string {
		var err error
		if resp, err = a.Do(method, path, body); err != nil {
			a.T.Fatalf("%s %s: %v", method, path, err)
		}
		if resp.Status != status && electionsExpected(a.T) && isElectionError(resp) {
			return resp.Body
		}
		return ""
	})
	if resp.Status != status {
		a.T.Fatalf("%s %s: status %d, want %d: %s", method, path, resp.Status, status, resp.Body)
	}
	return resp
}

// isElectionError reports whether an election explains a failed request: there was no
// leader, or the old leader stepped down or did not reply.
func isElectionError(resp Response) bool {
	causes := []error{state.ErrNoLeader, state.ErrLeadershipLost, state.ErrTimeout}
	mentioned := func(err error) bool { return strings.Contains(resp.Body, err.Error()) }
	return resp.Status == http.StatusInternalServerError && slices.ContainsFunc(causes, mentioned)
}

// AwaitResponse repeats a request until the response has the given status and contains
// text. Tests sometimes await the error that a write returns when it is repeated, such
// as 404 for a delete, which shows that an earlier attempt took effect.
func (a *Agent) AwaitResponse(status int, text, method, path, body string) (resp Response) {
	a.T.Helper()
	Eventually(a.T, func() string {
		var err error
		resp, err = a.Do(method, path, body)
		if err != nil || resp.Status != status || !strings.Contains(resp.Body, text) {
			return fmt.Sprintf("%s %s at %s: %d %s %v, want %d with %q",
				method, path, a.IP, resp.Status, resp.Body, err, status, text)
		}
		return ""
	})
	return resp
}

// GetJSON sends a GET request that must succeed, and decodes the response.
func GetJSON[T any](a *Agent, path string) (v T) {
	a.T.Helper()
	resp := a.MustDo(http.StatusOK, "GET", path, "")
	if err := json.Unmarshal([]byte(resp.Body), &v); err != nil {
		a.T.Fatalf("GET %s: %v in %s", path, err, resp.Body)
	}
	return v
}
