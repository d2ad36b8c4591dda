package lookup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"praetor/api"
	"praetor/dns"
	"praetor/internal/access"
	"praetor/internal/lib/inprocess"
	"praetor/internal/state"
)

// maxResponseBytes is the maximum size of a response.
const maxResponseBytes = 64 << 20

// get sends a request to the agent's HTTP API and decodes the response into dst. It
// returns the response's index, or 0 if it has none. If the datacenter is unknown, the
// error wraps dns.ErrUnknownDatacenter.
func (s *Source) get(ctx context.Context, path string, q url.Values, dst any) (index uint64, err error) {
	r := &http.Request{
		Method: http.MethodGet, URL: &url.URL{Path: path, RawQuery: q.Encode()},
		Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1, Header: http.Header{}, Body: http.NoBody,
	}
	access.FromContext(ctx).AddTo(r.Header)
	resp, err := inprocess.Do(ctx, s.API, r, maxResponseBytes)
	if err != nil {
		return 0, err
	}
	text := strings.TrimSpace(string(resp.Body))
	switch {
	case strings.HasPrefix(text, "No path to datacenter") && resp.Status != http.StatusOK:
		return 0, fmt.Errorf("%w: %s", dns.ErrUnknownDatacenter, text)
	case resp.Status == http.StatusForbidden:
		return 0, access.ErrorFromResponse(resp.Status, text)
	case resp.Status != http.StatusOK:
		return 0, &statusError{resp.Status, text}
	case resp.Header.Get(api.HeaderIncomplete) != "":
		return 0, errIncomplete
	}
	if err := json.Unmarshal(resp.Body, dst); err != nil {
		return 0, fmt.Errorf("decode response from %s: %w", path, err)
	}
	staleness, _ := time.ParseDuration(resp.Header.Get("X-Consul-Lastcontact") + "ms")
	state.ReportStaleness(ctx, staleness)
	index, _ = strconv.ParseUint(resp.Header.Get("X-Consul-Index"), 10, 64)
	return index, nil
}

var errIncomplete = errors.New("a failover datacenter did not respond")

// statusError is a response whose status is not 200.
type statusError struct {
	status int
	text   string
}

func (e *statusError) Error() string { return e.text }

// isNotFound reports whether err is a 404 response.
func isNotFound(err error) bool {
	var e *statusError
	return errors.As(err, &e) && e.status == http.StatusNotFound
}
