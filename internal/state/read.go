package state

import (
	"context"
	"fmt"
	"time"
)

// A Replica is a server's copy of the state.
type Replica interface {
	// Barrier waits until the copy is fresh enough for the mode. Even a stale read
	// waits, or fails with ErrNoLeader, while the age of the copy is unknown.
	Barrier(ctx context.Context, mode ReadMode) error
	// Contact returns whether a leader is known, and the age of the copy.
	Contact() (knownLeader bool, age time.Duration)
}

// AdmitRead admits a read. Every read of the state on behalf of a user or another agent
// passes it first. If maxStale is not 0, a stale read of an older copy becomes a
// default read. Gate returns the mode in which the read is served.
func AdmitRead(ctx context.Context, r Replica, mode ReadMode, maxStale time.Duration) (ReadMode, error) {
	if err := r.Barrier(ctx, mode); err != nil || mode != Stale || maxStale == 0 {
		return mode, err
	}
	if _, age := r.Contact(); age <= maxStale {
		return Stale, nil
	}
	return Default, r.Barrier(ctx, Default)
}

// errNotCaughtUp is the error of ConfirmAbsence.
var errNotCaughtUp = fmt.Errorf("%w: this server has not caught up since its start, and its disk has no such data", ErrNoLeader)

// ConfirmAbsence returns an error if a read that has found nothing must not say so.
// A replica that serves from its disk after a restart can vouch for what it has, but
// the data may have been written while it was down.
func ConfirmAbsence(r Replica) error {
	if disk, ok := r.(interface{ Resumed() bool }); ok && disk.Resumed() {
		return errNotCaughtUp
	}
	return nil
}

type maxStaleKey struct{}

// WithMaxStale returns a context for the reads of a DNS query, which accept a copy
// of at most the given age. With 0 they are default reads.
func WithMaxStale(ctx context.Context, age time.Duration) context.Context {
	return context.WithValue(ctx, maxStaleKey{}, age)
}

// MaxStale returns the age that WithMaxStale has set, if any.
func MaxStale(ctx context.Context) (age time.Duration, ok bool) {
	age, ok = ctx.Value(maxStaleKey{}).(time.Duration)
	return age, ok
}
