package state

import (
	"context"
	"fmt"
	"time"
)

// A Replica is a server's copy of the state.
type Replica interface {
	// Barrier waits until the replica is fresh enough for the read mode. While the
	// replica's staleness is unknown, even a stale read waits or fails with
	// ErrNoLeader.
	Barrier(ctx context.Context, mode ReadMode) error
	// Contact reports whether a leader is known, and how stale the replica may be.
	Contact() (knownLeader bool, age time.Duration)
}

// AdmitRead waits until r may serve a read, and returns the mode in which the read is
// served. Every read on behalf of a client or another agent must call it first. If
// maxStale is nonzero and the replica is older than that, a stale read is upgraded to a
// default read.
func AdmitRead(ctx context.Context, r Replica, mode ReadMode, maxStale time.Duration) (ReadMode, error) {
	if err := r.Barrier(ctx, mode); err != nil || mode != Stale || maxStale == 0 {
		return mode, err
	}
	if _, age := r.Contact(); age <= maxStale {
		return Stale, nil
	}
	return Default, r.Barrier(ctx, Default)
}

// errNotCaughtUp is returned by ConfirmAbsence.
var errNotCaughtUp = fmt.Errorf("%w: this server has not caught up since its start, and its disk has no such data",
	ErrNoLeader)

// ConfirmAbsence returns an error if a read that found nothing must not report the data
// as absent. After a restart, a replica may serve reads from its disk before it has
// caught up. It can return the data that it has, but data that it lacks may have been
// written while it was down.
func ConfirmAbsence(r Replica) error {
	if disk, ok := r.(interface{ Resumed() bool }); ok && disk.Resumed() {
		return errNotCaughtUp
	}
	return nil
}
