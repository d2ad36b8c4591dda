package client

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"

	"praetor/internal/header"
)

// Snapshot saves and restores archives of the entire cluster state. See package archive
// for the format.
type Snapshot struct{ c *Client }

// Save writes an archive of the cluster state to w. If stale is true, any server may
// respond with its local state, so no leader is required. After an error, w may contain
// a partial archive. Verify an archive with archive.Read before relying on it.
func (s Snapshot) Save(ctx context.Context, stale bool, w io.Writer) error {
	return s.save(ctx, flagQuery("stale", stale), w)
}

// SaveWithoutHistory is like Save but leaves out health and key history, so that a
// release without history can restore the archive.
func (s Snapshot) SaveWithoutHistory(ctx context.Context, stale bool, w io.Writer) error {
	return s.save(ctx, url.Values{"no-history": {""}, "stale": {strconv.FormatBool(stale)}}, w)
}

func (s Snapshot) save(ctx context.Context, query url.Values, w io.Writer) error {
	const path = "/v1/snapshot"
	resp, err := s.stream(ctx, "GET", path, query, nil)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if _, err := io.Copy(w, resp.Body); err != nil {
		return fmt.Errorf("GET %s: read response: %w", path, err)
	}
	return nil
}

// Restore replaces the cluster state with an archive created by Save. Anything not in
// the archive is deleted, except for data with a live owner, such as an agent's node or
// a locked key; see RestoreWithReport. If Restore returns an error, the state is
// unchanged, unless the error is due to a lost response.
func (s Snapshot) Restore(ctx context.Context, r io.Reader) error {
	_, err := s.RestoreWithReport(ctx, r)
	return err
}

// RestoreWithReport is like Restore but also returns a note for each kind of data that
// the restore skipped or retained from the current state.
func (s Snapshot) RestoreWithReport(ctx context.Context, r io.Reader) (notes []string, err error) {
	const path = "/v1/snapshot"
	resp, err := s.stream(ctx, "PUT", path, nil, r)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	// An agent responds to a successful restore with an empty body.
	if b, err := io.ReadAll(io.LimitReader(resp.Body, 200)); err != nil || len(b) > 0 {
		return nil, fmt.Errorf("PUT %s: nothing was restored because the responder is not an agent: got %q", path, b)
	}
	notes = parseWarnings(resp.Header)
	if resp.Header.Get(header.RestoreNotes) == "" {
		notes = append(notes, "the server runs an older release that does not report what it skips: locked keys may have "+
			"changed, and tokens may be missing. To avoid this, upgrade all servers before a restore")
	}
	return notes, nil
}

// stream sends a request without buffering either body in memory. The caller must close
// the response body.
func (s Snapshot) stream(ctx context.Context, method, path string, query url.Values, body io.Reader) (*http.Response, error) {
	resp, err := s.c.open(ctx, method, path, query, body)
	if err == nil && resp.StatusCode != http.StatusOK {
		return nil, readError(method, path, resp)
	}
	return resp, err
}
