package kv

import (
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"praetor/internal/lib/radix"
	"praetor/internal/lib/wire"
)

// A Session can hold locks. It ends when its node is removed, when one of its
// checks becomes critical or is removed, or when it is not renewed within its
// TTL. It never changes.
type Session struct {
	ID        string // a UUID. The proposer draws it, because applying the log must be deterministic
	Name      string // for people
	Node      string // in the catalog's spelling, or NoNode
	Behavior  Behavior
	LockDelay time.Duration // how long nobody can lock its keys after its end; at most MaxLockDelay
	TTL       time.Duration // 0 if it has none

	NodeChecks    []string // IDs of checks of the node
	ServiceChecks []ServiceCheck

	CreateIndex uint64
	ModifyIndex uint64 // equals CreateIndex
}

// NoNode is the stored Node of a session that belongs to no node and ends by its
// TTL. The command that creates one has an empty Node. The stored name is not
// empty so that older releases, which require one, can load a backup.
const NoNode = "(no node)"

// ServiceCheck names a check of a service on the session's node.
type ServiceCheck struct {
	ID        string
	Namespace string // stored, but without effect
}

// Behavior says what happens to a session's keys when the session ends.
type Behavior string

const (
	BehaviorRelease Behavior = "release" // their locks are released
	BehaviorDelete  Behavior = "delete"  // they are deleted
)

// A Delay is the lock-delay of a key: no session can acquire the key until
// OpDelayOver ends the delay.
type Delay struct {
	Key   string
	For   time.Duration
	Index uint64 // at which it began
}

// The limits of sessions.
const (
	MaxLockDelay     = 60 * time.Second
	MaxSessionTTL    = 24 * time.Hour
	MaxNodeSessions  = 65536 // on one node
	MaxSessionChecks = 64    // of each kind
	MaxSessionID     = 64    // bytes
	maxSessionName   = 1024  // bytes; also for the names of its node and checks
)

// validate returns an error that wraps ErrInvalid or ErrTooLarge if the session
// is not allowed in any state.
func (s *Session) validate() error {
	if s == nil {
		return fmt.Errorf("kv: %w: a session is created without saying which", ErrInvalid)
	}
	if err := validateID(s.ID); err != nil {
		return err
	}
	fail := func(format string, args ...any) error {
		return fmt.Errorf("kv: session %s: %w: %s", s.ID, ErrInvalid, fmt.Sprintf(format, args...))
	}
	switch {
	case s.Node == "" && !s.Timed():
		return fail("it has no node")
	case s.Behavior != BehaviorRelease && s.Behavior != BehaviorDelete:
		return fail("its behavior is %q, which is neither %q nor %q", s.Behavior, BehaviorRelease, BehaviorDelete)
	case s.LockDelay < 0 || s.LockDelay > MaxLockDelay:
		return fail("its lock-delay is %v, at most %v is possible", s.LockDelay, MaxLockDelay)
	case s.TTL < 0 || s.TTL > MaxSessionTTL:
		return fail("its TTL is %v, at most %v is possible", s.TTL, MaxSessionTTL)
	case len(s.NodeChecks) > MaxSessionChecks || len(s.ServiceChecks) > MaxSessionChecks:
		return fail("it has more than %d checks", MaxSessionChecks)
	}
	names := append([]string{s.Name, s.Node}, s.NodeChecks...)
	for _, c := range s.ServiceChecks {
		names = append(names, c.ID, c.Namespace)
	}
	for _, name := range names {
		if len(name) > maxSessionName || !utf8.ValidString(name) || strings.ContainsFunc(name, unicode.IsControl) {
			return fail("%q is no name: at most %d bytes of UTF-8 without control characters", abbreviate(name), maxSessionName)
		}
	}
	if slices.Contains(s.Checks(), "") {
		return fail("it has a check without an ID")
	}
	return nil
}

// validateID returns an error unless id can be the ID of a session.
func validateID(id string) error {
	if id == "" || len(id) > MaxSessionID || strings.ContainsFunc(id, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return fmt.Errorf("kv: session %q: %w: an ID is 1 to %d printable ASCII characters", abbreviate(id), ErrInvalid, MaxSessionID)
	}
	return nil
}

// Checks returns the IDs of all the session's checks, sorted and without
// duplicates.
func (s *Session) Checks() []string {
	ids := slices.Clone(s.NodeChecks)
	for _, c := range s.ServiceChecks {
		ids = append(ids, c.ID)
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// Timed reports whether the session ends only by its TTL or by
// OpSessionDestroy. The client then knows how long the session certainly
// exists.
func (s *Session) Timed() bool {
	return s.TTL > 0 && len(s.NodeChecks)+len(s.ServiceChecks) == 0
}

// sameSession reports whether a and b are equal except for their indexes.
func sameSession(a, b *Session) bool {
	return a.ID == b.ID && a.Name == b.Name && a.Node == b.Node && a.Behavior == b.Behavior &&
		a.LockDelay == b.LockDelay && a.TTL == b.TTL &&
		slices.Equal(a.NodeChecks, b.NodeChecks) && slices.Equal(a.ServiceChecks, b.ServiceChecks)
}

// Session returns the session with that ID, or nil, and the index of the
// answer. w, which may be nil, fires when the session is created or ends.
func (s *State) Session(id string, w *radix.Waiter) (*Session, uint64) {
	if sess, ok := s.sessions.byID.Get(id, w); ok {
		return sess, sess.ModifyIndex
	}
	return nil, s.sessions.ended.index(id)
}

// Sessions returns all sessions, sorted by ID, and the index of the answer. w,
// which may be nil, fires when a session is created or ends.
func (s *State) Sessions(w *radix.Waiter) ([]*Session, uint64) {
	return collectSessions(s.sessions.byID, "", s.sessions.endedOn.newest("", 0), w)
}

// NodeSessions returns the sessions of a node, sorted by ID, and the index of
// the answer. The case of the node's name does not matter. w, which may be nil,
// fires when a session of that node is created or ends.
func (s *State) NodeSessions(node string, w *radix.Waiter) ([]*Session, uint64) {
	return collectSessions(s.sessions.byNode, radix.Under(foldName(node)), s.sessions.endedOn.index(foldName(node)), w)
}

// collectSessions returns the sessions whose rows begin with prefix, and the index of the
// answer. ended is the index at which the last such session ended.
func collectSessions(t radix.Tree[*Session], prefix string, lastEnded uint64, w *radix.Waiter) (all []*Session, index uint64) {
	index = lastEnded
	for _, sess := range t.All(prefix, w) {
		all, index = append(all, sess), max(index, sess.ModifyIndex)
	}
	return all, index
}

// HasSessions reports whether there are any sessions.
func (s *State) HasSessions() bool { return s.sessions.byID.Len() > 0 }

// Delay returns the lock-delay of the key, if there is one.
func (s *State) Delay(key string) (Delay, bool) { return s.sessions.delays.Get(key, nil) }

// Held returns the keys whose locks a session holds, in order.
func (s *State) Held(session string) (keys []string) {
	prefix := radix.Under(session)
	for row := range s.sessions.held.All(prefix, nil) {
		keys = append(keys, row[len(prefix):])
	}
	return keys
}

// A Timer is the TTL of a session, or the lock-delay of a key. The log has no
// clock: the leader measures the time, and proposes the command Timer.End when
// it is over.
type Timer struct {
	Session string // of the TTL; "" for a lock-delay
	Key     string // of the lock-delay
	Index   uint64 // at which it began
	After   time.Duration
}

// End returns the command to propose when the time is over.
func (t Timer) End() Command {
	if t.Session != "" {
		return Command{Op: OpSessionDestroy, Session: t.Session}
	}
	return Command{Op: OpDelayOver, Key: t.Key, CAS: t.Index}
}

// Running reports whether t still runs. It may have ended early, for example
// because the session was destroyed.
func (s *State) Running(t Timer) bool {
	if t.Session != "" {
		sess, ok := s.sessions.byID.Get(t.Session, nil)
		return ok && sess.CreateIndex == t.Index
	}
	d, ok := s.sessions.delays.Get(t.Key, nil)
	return ok && d.Index == t.Index
}

// Timers returns all running timers, those of sessions first. A new leader
// starts with them.
func (s *State) Timers() (all []Timer) {
	for _, sess := range s.sessions.byID.All("", nil) {
		if sess.TTL > 0 {
			all = append(all, sess.timer())
		}
	}
	for _, d := range s.sessions.delays.All("", nil) {
		all = append(all, d.timer())
	}
	return all
}

func (s *Session) timer() Timer { return Timer{Session: s.ID, Index: s.CreateIndex, After: s.TTL} }
func (d Delay) timer() Timer    { return Timer{Key: d.Key, Index: d.Index, After: d.For} }

// AppendSession appends the encoded form of a session. nil counts as an empty
// session.
func AppendSession(dst []byte, s *Session) []byte {
	if s == nil {
		s = &Session{}
	}
	for _, text := range []string{s.ID, s.Name, s.Node, string(s.Behavior)} {
		dst = wire.AppendString(dst, text)
	}
	dst = wire.AppendUvarint(dst, uint64(s.LockDelay))
	dst = wire.AppendUvarint(dst, uint64(s.TTL))
	dst = wire.AppendUvarint(dst, uint64(len(s.NodeChecks)))
	for _, id := range s.NodeChecks {
		dst = wire.AppendString(dst, id)
	}
	dst = wire.AppendUvarint(dst, uint64(len(s.ServiceChecks)))
	for _, c := range s.ServiceChecks {
		dst = wire.AppendString(wire.AppendString(dst, c.ID), c.Namespace)
	}
	dst = wire.AppendUvarint(dst, s.CreateIndex)
	return wire.AppendUvarint(dst, s.ModifyIndex)
}

// DecodeSession is the inverse of AppendSession. It checks only bounds.
func DecodeSession(b []byte) (*Session, error) {
	r := wire.NewReader(b)
	s := readSession(r)
	if err := r.Close(); err != nil {
		return nil, fmt.Errorf("kv: decode session: %w", err)
	}
	return s, nil
}

func readSession(r *wire.Reader) *Session {
	s := &Session{
		ID: r.String(MaxSessionID), Name: r.String(maxSessionName), Node: r.String(maxSessionName),
		Behavior:  Behavior(r.String(MaxSessionID)),
		LockDelay: readDuration(r), TTL: readDuration(r),
	}
	for range readCount(r, 1) {
		s.NodeChecks = append(s.NodeChecks, r.String(maxSessionName))
	}
	for range readCount(r, 2) {
		s.ServiceChecks = append(s.ServiceChecks, ServiceCheck{ID: r.String(maxSessionName), Namespace: r.String(maxSessionName)})
	}
	s.CreateIndex, s.ModifyIndex = r.Uvarint(), r.Uvarint()
	return s
}

// readCount reads the number of checks that follow. Each takes at least size
// bytes.
func readCount(r *wire.Reader, size int) int {
	n := r.Count(size)
	if n > MaxSessionChecks {
		r.Fail(fmt.Errorf("%w: %d checks, at most %d", wire.ErrTooLong, n, MaxSessionChecks))
		return 0
	}
	return n
}

// readDuration reads a duration of at most MaxSessionTTL.
func readDuration(r *wire.Reader) time.Duration {
	d := r.Uvarint()
	if d > uint64(MaxSessionTTL) {
		r.Fail(fmt.Errorf("%w: a duration of %d ns", wire.ErrValue, d))
		return 0
	}
	return time.Duration(d)
}

func appendDelay(dst []byte, d Delay) []byte {
	dst = wire.AppendString(dst, d.Key)
	dst = wire.AppendUvarint(dst, uint64(d.For))
	return wire.AppendUvarint(dst, d.Index)
}

func readDelay(r *wire.Reader) Delay {
	return Delay{Key: r.String(MaxKey), For: readDuration(r), Index: r.Uvarint()}
}
