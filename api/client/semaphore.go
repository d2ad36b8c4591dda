package client

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"praetor/kv"
)

// semaphoreFlags marks a key as part of a semaphore. The flags and key layout are the
// same as in Consul's clients:
//
//	PREFIX/SESSION   locked by each session that holds or is waiting for a slot
//	PREFIX/.lock     {"Limit": 3, "Holders": {"SESSION": true}}
//
// Every update to .lock is a check-and-set, so two clients cannot both take the last
// slot. If a holder's key is no longer locked, its session has ended and the next
// contender may take its slot.
const semaphoreFlags = 0xe0f69a2baa414de0

// semaphoreState is the state of a semaphore. Its exported fields are the value of the
// .lock key.
type semaphoreState struct {
	Limit   int
	Holders map[string]bool // keyed by session ID

	modifyIndex uint64          // of .lock; 0 if it does not exist
	alive       map[string]bool // the sessions that hold or are waiting for a slot
}

// Semaphore blocks until it acquires one of n slots under prefix or ctx is done. All
// users of the prefix must pass the same n; otherwise the error is an *Error with
// status 409. While no slot is held, the next client may choose a different n. A slot's
// Fence is greater than that of every slot released or lost earlier.
//
// A slot becomes free as soon as its session ends, with no lock-delay. A failed
// health check could end the session before the holder notices, so the session has no
// checks. It expires only by its TTL, which the holder can track.
func (c *Client) Semaphore(ctx context.Context, prefix string, n int, o LockOptions) (*Lock, error) {
	prefix = strings.TrimSuffix(prefix, "/") + "/"
	if n < 1 {
		return nil, fmt.Errorf("semaphore %s: the number of slots must be at least 1, not %d", prefix, n)
	}
	s := NewSession{Name: o.Name, TTL: o.TTL, LockDelay: NoLockDelay, Behavior: "delete"}
	return c.acquireWithSession(ctx, prefix, s, o, func(l *Lock, ctx context.Context) error {
		sem := &semaphore{c: c, prefix: prefix, limit: n, session: l.lease.ID}
		l.release = sem.release
		l.remove = sem.remove
		index, err := sem.acquire(ctx, o)
		if err == nil {
			l.Fence = sem.fence
			go sem.watch(l, index)
		}
		return err
	})
}

// semaphore is one session's handle on a semaphore.
type semaphore struct {
	c       *Client
	prefix  string // ends in "/"
	limit   int
	session string
	fence   uint64 // ModifyIndex of .lock when the session was first seen in it
}

func (s *semaphore) lockKey() string { return s.prefix + ".lock" }

// read returns the semaphore's state, without the holders whose sessions have ended.
func (s *semaphore) read(ctx context.Context, o QueryOptions) (semaphoreState, QueryMeta, error) {
	list, meta, err := s.c.KV.List(ctx, s.prefix, o)
	alive := map[string]bool{}
	for _, e := range list {
		if e.Session != "" && e.Key == s.prefix+e.Session {
			alive[e.Session] = true
		}
	}
	state := semaphoreState{Limit: s.limit, Holders: map[string]bool{}, alive: alive}
	if i := slices.IndexFunc(list, func(e kv.Entry) bool { return e.Key == s.lockKey() }); i >= 0 {
		state, err = s.decodeState(&list[i], alive)
	}
	return state, meta, err
}

// decodeState decodes .lock and removes holders whose sessions have ended. If .lock was
// overwritten with an invalid value, the holders are unknown. That is an error while
// any other session is alive, because it may hold a slot. Otherwise the state is reset.
func (s *semaphore) decodeState(lock *kv.Entry, alive map[string]bool) (state semaphoreState, err error) {
	corrupt := json.Unmarshal(lock.Value, &state) != nil || state.Limit < 1
	others := len(alive)
	if alive[s.session] {
		others--
	}
	switch {
	case lock.Flags != semaphoreFlags && (lock.Flags != 0 || lock.Session != ""):
		// a plain write has no flags or session, and counts as an overwrite
		return state, conflictError(lock.Key, "is used for something other than a semaphore")
	case corrupt && others > 0:
		return state, conflictError(lock.Key, "was overwritten, so the slot holders are unknown")
	case corrupt || state.Holders == nil: // null in JSON
		state.Holders = map[string]bool{}
	}
	maps.DeleteFunc(state.Holders, func(id string, _ bool) bool { return !alive[id] })
	if len(state.Holders) > 0 && state.Limit != s.limit {
		return state, conflictError(lock.Key, fmt.Sprintf("belongs to a semaphore with %d slots, not %d",
			state.Limit, s.limit))
	}
	state.Limit, state.modifyIndex, state.alive = s.limit, lock.ModifyIndex, alive
	return state, nil
}

// compareAndSwap writes .lock unless it has changed since state was read.
func (s *semaphore) compareAndSwap(ctx context.Context, state semaphoreState) error {
	value, err := json.Marshal(state)
	if err != nil {
		return err
	}
	_, err = s.c.KV.CAS(ctx, kv.Entry{
		Key: s.lockKey(), Value: value, Flags: semaphoreFlags, ModifyIndex: state.modifyIndex,
	})
	return err
}

// acquire waits for a slot and takes it. It returns the index from which to
// watch the slot.
func (s *semaphore) acquire(ctx context.Context, lockOpts LockOptions) (index uint64, err error) {
	o := QueryOptions{Consistency: Consistent}
	var retry backoff
	for {
		state, meta, err := s.read(ctx, o)
		o.Index = 0
		switch {
		case err != nil:
		case !state.alive[s.session]:
			_, err = s.c.KV.Acquire(ctx, kv.Entry{
				Key: s.prefix + s.session, Value: lockOpts.Value, Flags: semaphoreFlags, Session: s.session,
			})
		case state.Holders[s.session]: // held, even if the check-and-set response was lost
			s.fence = state.modifyIndex
			return meta.Index, nil
		case len(state.Holders) >= s.limit:
			lockOpts.reportHolders(slices.Sorted(maps.Keys(state.Holders))...)
			o.Index = meta.Index // block until something changes
		default:
			state.Holders[s.session] = true
			err = s.compareAndSwap(ctx, state)
		}
		switch {
		case err == nil:
			retry.reset()
		case !isTransient(err):
			return 0, err
		case !lockOpts.reportAndWait(ctx, err, &retry):
			return 0, context.Cause(ctx)
		}
	}
}

// watch marks the slot as lost when .lock no longer lists the session or the session's
// own key is no longer locked.
func (s *semaphore) watch(l *Lock, index uint64) {
	read := func(ctx context.Context, o QueryOptions) (held bool, meta QueryMeta, err error) {
		state, meta, err := s.read(ctx, o)
		return state.Holders[s.session], meta, err
	}
	for held, err := range Watch(l.ctx, QueryOptions{Index: index, Consistency: Consistent}, read) {
		if err == nil && !held || err != nil && !isTransient(err) {
			l.markLost()
			return
		}
	}
}

// release releases the slot and reports whether it was held. It rereads .lock after
// each check-and-set, and deletes the session's key once .lock no longer lists it.
func (s *semaphore) release(ctx context.Context) (held bool, err error) {
	for {
		state, _, err := s.read(ctx, QueryOptions{Consistency: Consistent})
		if err != nil {
			return false, err
		}
		held = held || state.Holders[s.session]
		if !state.Holders[s.session] {
			return held, s.c.KV.Delete(ctx, s.prefix+s.session)
		}
		delete(state.Holders, s.session)
		if err := s.compareAndSwap(ctx, state); err != nil {
			return false, err
		}
	}
}

// remove deletes .lock unless a client holds or is waiting for a slot.
func (s *semaphore) remove(ctx context.Context) error {
	state, _, err := s.read(ctx, QueryOptions{Consistency: Consistent})
	if err != nil || len(state.Holders)+len(state.alive) > 0 || state.modifyIndex == 0 {
		return err
	}
	_, err = s.c.KV.DeleteCAS(ctx, s.lockKey(), state.modifyIndex)
	return err
}
