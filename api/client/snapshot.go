package client

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
)

// Snapshot saves and restores archives of the whole state (package archive).
type Snapshot struct{ c *Client }

// Save copies an archive of the state to w. With stale, the server that is
// asked saves its own state, which needs no leader. After an error, w may
// contain a part of the archive. Verify an archive with archive.Read before you
// rely on it.
func (s Snapshot) Save(ctx context.Context, stale bool, w io.Writer) error {
	const path = "/v1/snapshot"
	resp, err := s.stream(ctx, "GET", path, flagQuery("stale", stale), nil)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if _, err := io.Copy(w, resp.Body); err != nil {
		return fmt.Errorf("GET %s: read the answer: %w", path, err)
	}
	return nil
}

// Restore replaces the whole state by the one in an archive from Save.
// Everything that is not in the archive is deleted. If there is an error,
// nothing has changed, unless the answer was lost on its way.
func (s Snapshot) Restore(ctx context.Context, r io.Reader) error {
	_, err := s.RestoreWithReport(ctx, r)
	return err
}

// RestoreWithReport is Restore. It also returns one line for each kind of data that
// the restore left out, or kept from the present state.
func (s Snapshot) RestoreWithReport(ctx context.Context, r io.Reader) (notes []string, err error) {
	const path = "/v1/snapshot"
	resp, err := s.stream(ctx, "PUT", path, nil, r)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	if b, err := io.ReadAll(io.LimitReader(resp.Body, 200)); err != nil || len(b) > 0 {
		return nil, fmt.Errorf("PUT %s: what answers here is no agent, and nothing was restored: it says %q", path, b)
	}
	notes = parseWarnings(resp.Header)
	if resp.Header.Get("X-Praetor-Restore-Notes") == "" {
		notes = append(notes, "the server runs an older release that does not report what it skips: locked keys may have "+
			"changed, and tokens may be missing. To avoid this, upgrade all servers before a restore")
	}
	return notes, nil
}

// stream sends a request without holding the bodies in memory. The caller
// must close the answer's body.
func (s Snapshot) stream(ctx context.Context, method, path string, query url.Values, body io.Reader) (*http.Response, error) {
	resp, err := s.c.open(ctx, method, path, query, body)
	if err == nil && resp.StatusCode != http.StatusOK {
		return nil, readError(method, path, resp)
	}
	return resp, err
}
