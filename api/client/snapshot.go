package client

import (
	"context"
	"fmt"
	"io"
	"strconv"

	"praetor/internal/header"
)

// Snapshot saves and restores archives of the entire cluster state. See package archive
// for the format.
type Snapshot struct{ c *Client }

const snapshotPath = "/v1/snapshot"

// Save writes an archive of the cluster state to w. If stale is true, any server may
// respond with its local state, so no leader is required. After an error, w may contain
// a partial archive. Verify an archive with archive.Read before relying on it.
func (s Snapshot) Save(ctx context.Context, stale bool, w io.Writer) error {
	return s.c.download(ctx, snapshotPath, params{}.flag("stale", stale), w)
}

// SaveWithoutHistory is like Save but leaves out health and key history, so that a
// release without history can restore the archive.
func (s Snapshot) SaveWithoutHistory(ctx context.Context, stale bool, w io.Writer) error {
	return s.c.download(ctx, snapshotPath, params{"no-history": {""}, "stale": {strconv.FormatBool(stale)}}, w)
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
	resp, err := s.c.stream(ctx, "PUT", snapshotPath, nil, r)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	// An agent responds to a successful restore with an empty body.
	if b, err := io.ReadAll(io.LimitReader(resp.Body, 200)); err != nil || len(b) > 0 {
		return nil, fmt.Errorf("PUT %s: nothing was restored because the responder is not an agent: got %q",
			snapshotPath, b)
	}
	notes = parseWarnings(resp.Header)
	if resp.Header.Get(header.RestoreNotes) == "" {
		notes = append(notes, "the server runs an older release that does not report what it skips: locked keys may have "+
			"changed, and tokens may be missing. To avoid this, upgrade all servers before a restore")
	}
	return notes, nil
}
