package workload

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"praetor/catalog"
	"praetor/kv"
	"praetor/sim/check"
	"praetor/sim/history"
	"praetor/sim/kernel"
	"praetor/sim/model"
	"praetor/sim/scenario"
)

// A locker is a client that uses locks. It creates and renews a session, acquires and
// releases locks, destroys the session, and sometimes crashes while holding locks.
//
// It is conservative: if the outcome of a request is unknown, it assumes that it has
// lost all its locks, and it trusts a lock for only one TTL after sending the last
// renewal. It also makes mistakes, such as releasing locks that it does not hold and
// renewing late.
type locker struct {
	lockerSpec
	*Set
	name      string
	group     int
	rand      *rand.Rand
	strayRand *rand.Rand    // for stray writes (see strayPercent) and flags
	sessions  int           // number of sessions created so far
	writes    int           // number of stray writes so far
	lease     *sessionLease // nil if it has no session
	stopped   bool
}

// lockerSpec configures a locker.
type lockerSpec struct {
	keys     int           // number of keys, named lock1, lock2, and so on
	maxPause time.Duration // maximum pause between requests
	ttl      time.Duration // maximum session TTL; the minimum is a third of this
	delay    time.Duration // maximum lock-delay

	strayPercent int  // percentage of requests that write or delete a lock's key without a session
	cas          bool // make half of the stray writes check-and-set
	flags        bool // acquire with flags, so that some writes change only the flags
}

// A sessionLease is a locker's view of its session.
type sessionLease struct {
	session     kv.Session
	confirmedAt time.Duration // start of the last request that confirmed the session is alive
	locks       []heldLock    // the locks that it holds
}

// A heldLock is an acquired lock and the log index at which it was acquired.
type heldLock struct {
	key   string
	index uint64
}

func (l *sessionLease) holds(key string) bool {
	return slices.ContainsFunc(l.locks, func(lock heldLock) bool { return lock.key == key })
}

// valid reports whether the session's TTL is certain not to have expired.
func (l *sessionLease) valid(now time.Duration) bool { return now < l.confirmedAt+l.session.TTL }

// StartLockers runs the "lockers" step, which starts clients that acquire locks.
func (s *Set) StartLockers(st scenario.Step) (err error) {
	n, err := strconv.Atoi(st.Args[0])
	if err != nil || n < 1 || n > 1000 {
		return fmt.Errorf("%q is not a number from 1 to 1000", st.Args[0])
	}
	spec := lockerSpec{cas: st.Named["cas"] == "1", flags: st.Named["flags"] == "1"}
	if spec.keys, err = st.Number("keys"); err != nil {
		return err
	}
	spec.keys = cmp.Or(spec.keys, 2)
	if spec.maxPause, err = st.Duration("think", 200*time.Millisecond); err != nil {
		return err
	}
	if spec.ttl, err = st.Duration("ttl", 3*time.Second); err != nil {
		return err
	}
	if spec.delay, err = st.Duration("delay", time.Second); err != nil {
		return err
	}
	if spec.strayPercent, err = st.Number("strays"); err != nil || spec.strayPercent > 100 {
		return fmt.Errorf("strays=%s: must be a number up to 100", st.Named["strays"])
	}
	for range n {
		s.addLocker(s.world.Group(), spec)
	}
	return nil
}

// addLocker starts a locker.
func (s *Set) addLocker(group int, spec lockerSpec) {
	name := fmt.Sprintf("l%d", len(s.lockers)+1)
	l := &locker{
		lockerSpec: spec, Set: s, name: name, group: group, rand: kernel.Stream(s.seed, "locker "+name),
		strayRand: kernel.Stream(s.seed, "strays "+name),
	}
	s.check.Sessions.Use()
	s.lockers = append(s.lockers, l)
	l.scheduleNext()
}

func (l *locker) scheduleNext() { l.world.After(kernel.Uniform(l.rand, 0, l.maxPause), l.next) }

// next makes one request.
func (l *locker) next() {
	if l.stopped {
		return
	}
	if l.lease != nil && !l.lease.valid(l.world.Now()) && l.rand.IntN(4) == 0 {
		l.lease = nil // abandon the session
	}
	pick := l.rand.Uint64()
	servers := l.runningServersIn(l.group)
	if len(servers) == 0 {
		l.scheduleNext()
		return
	}
	via := servers[pick%uint64(len(servers))]
	op := l.newRequest(via)
	if op == nil {
		l.scheduleNext()
		return
	}
	l.request(via, op)
}

// newRequest generates a random request. It returns nil to skip this turn.
func (l *locker) newRequest(via check.Host) *LockOp {
	op := &LockOp{Client: l.name}
	if l.strayPercent > 0 && l.strayRand.IntN(100) < l.strayPercent {
		l.writes++
		op.Kind = []LockKind{LockWrite, LockWrite, LockDelete, LockDeleteTree}[l.strayRand.IntN(4)]
		op.Key, op.Value = fmt.Sprintf("lock%d", 1+l.strayRand.IntN(l.keys)), fmt.Sprintf("%s-%d", l.name, l.writes)
		if e, _ := view(via).KV.Get(op.Key, nil); l.cas && e != nil &&
			op.Kind == LockWrite && l.strayRand.IntN(2) == 0 {
			op.Kind, op.CASIndex = LockCAS, e.ModifyIndex
		}
		return op
	}
	if l.lease == nil {
		op.Kind, op.Session = LockCreate, l.newSession(via)
		return op
	}
	op.Session = l.lease.session
	key := fmt.Sprintf("lock%d", 1+l.rand.IntN(l.keys))
	holdsLock := len(l.lease.locks) > 0
	switch roll := l.rand.IntN(100); {
	case roll < 40 || !l.lease.valid(l.world.Now()): // also renew after the TTL: the session may still be alive
		op.Kind = LockRenew
	case roll < 75:
		op.Kind, op.Key = LockAcquire, key
		if l.flags {
			op.Flags = l.strayRand.IntN(3)
		}
	case roll < 88 && holdsLock:
		op.Kind, op.Key = LockRelease, l.lease.locks[0].key
	case roll < 90:
		op.Kind = LockDestroy
	case roll < 93:
		op.Kind, op.Key = LockRelease, key // another session may hold it
	case roll < 95:
		l.lease = nil // crash; a new locker takes over
		return nil
	default:
		return nil
	}
	return op
}

// newSession generates a session on a random node, tied to a random subset of that
// node's checks in the catalog.
func (l *locker) newSession(via check.Host) kv.Session {
	l.sessions++
	session := kv.Session{
		ID: fmt.Sprintf("%s.%d", l.name, l.sessions), Behavior: kv.BehaviorRelease,
		TTL: l.ttl/3 + kernel.Uniform(l.rand, 0, l.ttl*2/3), LockDelay: kernel.Uniform(l.rand, 0, l.delay),
	}
	if l.rand.IntN(2) == 0 {
		session.Behavior = kv.BehaviorDelete
	}
	if l.rand.IntN(4) == 0 {
		session.LockDelay = 0
	}
	c := view(via).Catalog
	nodes, _ := c.Nodes(nil)
	// Skip the nodes that the "users" workload changes.
	nodes = slices.DeleteFunc(nodes, func(n *catalog.Node) bool { return model.Owns(n.Node) })
	if len(nodes) == 0 {
		session.Node = via.Name() // the request will be rejected
		return session
	}
	session.Node = nodes[l.rand.IntN(len(nodes))].Node
	checks, _ := c.NodeChecks(session.Node, nil)
	for _, chk := range checks {
		if l.rand.IntN(2) == 0 {
			session.NodeChecks = append(session.NodeChecks, chk.CheckID)
		}
	}
	return session
}

// request sends a request. The locker continues when the response arrives or the
// timeout expires.
func (l *locker) request(via check.Host, op *LockOp) {
	lease, waiting := l.lease, true
	switch op.Kind { // stop trusting a lock before giving it up
	case LockRelease:
		lease.locks = slices.DeleteFunc(lease.locks, func(lock heldLock) bool { return lock.key == op.Key })
	case LockDestroy:
		lease.locks = nil
	}
	l.world.After(clientTimeout, func() {
		if waiting {
			waiting, l.lease = false, nil
			l.scheduleNext()
		}
	})
	l.world.Lock(via, op, func(op *LockOp) {
		l.world.LogEvent(l.name, op)
		if waiting {
			waiting = false
			l.handleResponse(lease, op)
			l.scheduleNext()
		}
	})
}

// handleResponse updates the lease from a completed request.
func (l *locker) handleResponse(lease *sessionLease, op *LockOp) {
	switch {
	case op.Outcome == history.Unknown, op.Outcome == history.Refused && op.Kind != LockCreate, op.Kind == LockDestroy:
		l.lease = nil
	case op.Kind == LockCreate && op.Outcome == history.Acked:
		l.lease = &sessionLease{session: op.Session, confirmedAt: op.Begin}
	case op.Kind == LockRenew && op.Outcome == history.Acked:
		lease.confirmedAt = op.Begin
	case op.Kind == LockRenew && op.Outcome == history.Unmet:
		l.lease = nil // the session has ended
	case op.Kind == LockAcquire && op.Outcome == history.Acked && !lease.holds(op.Key):
		lease.locks = append(lease.locks, heldLock{op.Key, op.Index})
		l.check.Sessions.Holds(op.Via, l.holding(heldLock{op.Key, op.Index}), op, l.otherHoldings())
	}
}

// holding describes one of the locker's locks to the checkers.
func (l *locker) holding(lock heldLock) check.Holding {
	return check.Holding{
		Client: l.name, Session: l.lease.session.ID, Key: lock.key, Index: lock.index,
		Since: l.lease.confirmedAt, Trusts: l.lease.valid(l.world.Now()),
	}
}

// otherHoldings returns the locks held by the group's other lockers.
func (l *locker) otherHoldings() (list []check.Holding) {
	for _, other := range l.lockers {
		if other == l || other.group != l.group || other.lease == nil {
			continue
		}
		for _, lock := range other.lease.locks {
			list = append(list, other.holding(lock))
		}
	}
	return list
}
