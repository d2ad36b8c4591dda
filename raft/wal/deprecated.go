package wal

import (
	"fmt"
	"io"

	"praetor/raft"
)

// SaveSnapshot writes a snapshot and makes it the log's current snapshot.
//
// Deprecated: Use [WAL.NewSnapshot] and [WAL.UseSnapshot].
func (w *WAL) SaveSnapshot(meta raft.SnapshotMeta, body io.WriterTo) error {
	if err := w.checkSnapshot(meta); err != nil {
		return err
	}
	s, err := w.NewSnapshot(meta)
	if err != nil {
		return err
	}
	defer s.Abort()
	if _, err := body.WriteTo(s); err != nil {
		return fmt.Errorf("wal: write a snapshot: %w", err)
	}
	if err := s.Commit(); err != nil {
		return err
	}
	return w.UseSnapshot(meta)
}

// Rest is the former name of [Outgoing.CloseIdle].
//
// Deprecated: Use [Outgoing.CloseIdle].
func (o *Outgoing) Rest() { o.CloseIdle() }
