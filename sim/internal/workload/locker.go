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

// locker is a client that uses locks. It creates a session and renews it,
// acquires and releases locks, ends the session, and sometimes crashes while it
// holds locks.
//
// It is careful. If the outcome of a request is unknown, it assumes that it has
// lost all its locks. It trusts a lock only for one TTL after it sent the last
// renewal. But it also makes mistakes: it releases locks that it does not hold,
// and renews late.
type locker struct {
	lockerSpec
	*Set
	name      string
	group     int
	rand      *rand.Rand
	strayRand *rand.Rand    // what strays
	sessions  int           // sessions so far
	writes    int           // that strayed, so far
	lease     *sessionLease // nil: no session
	stopped   bool
}

// lockerSpec configures a locker.
type lockerSpec struct {
	keys  int           // it uses the keys lock1, lock2 and so on
	think time.Duration // the longest time between two requests
	ttl   time.Duration // of its sessions, at most; a third of that at least
	delay time.Duration // their lock-delays, at most

	strays int  // of a hundred requests, so many write or delete a lock's key without a session
	cas    bool // half of those writes are a check-and-set
	flags  bool // it acquires with flags, so that some writes change nothing else
}

// sessionLease is what a locker knows of its session.
type sessionLease struct {
	session kv.Session
	since   time.Duration // when the last request began whose answer said that it lives
	locks   []heldLock    // that it holds
}

// heldLock is a lock that was acquired, with the index of the log entry that did it.
type heldLock struct {
	key   string
	index uint64
}

func (l *sessionLease) holds(key string) bool {
	return slices.ContainsFunc(l.locks, func(t heldLock) bool { return t.key == key })
}

// valid reports whether the session's TTL certainly has not run out.
func (l *sessionLease) valid(now time.Duration) bool { return now < l.since+l.session.TTL }

// StartLockers starts clients that take locks.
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
	if spec.think, err = st.Duration("think", 200*time.Millisecond); err != nil {
		return err
	}
	if spec.ttl, err = st.Duration("ttl", 3*time.Second); err != nil {
		return err
	}
	if spec.delay, err = st.Duration("delay", time.Second); err != nil {
		return err
	}
	if spec.strays, err = st.Number("strays"); err != nil || spec.strays > 100 {
		return fmt.Errorf("strays=%s: not a number up to 100", st.Named["strays"])
	}
	for range n {
		s.addLocker(s.world.Group(), spec)
	}
	return nil
}

// addLocker starts a locker.
func (s *Set) addLocker(group int, spec lockerSpec) {
	name := fmt.Sprintf("l%d", len(s.lockers)+1)
	l := &locker{lockerSpec: spec, Set: s, name: name, group: group, rand: kernel.Stream(s.seed, "locker "+name), strayRand: kernel.Stream(s.seed, "strays "+name)}
	s.check.Sessions.Use()
	s.lockers = append(s.lockers, l)
	l.scheduleNext()
}

func (l *locker) scheduleNext() { l.world.After(kernel.Uniform(l.rand, 0, l.think), l.next) }

// next makes one request.
func (l *locker) next() {
	if l.stopped {
		return
	}
	if l.lease != nil && !l.lease.valid(l.world.Now()) && l.rand.IntN(4) == 0 {
		l.lease = nil // it gives it up
	}
	pick := l.rand.Uint64()
	servers := l.runningServersIn(l.group)
	if len(servers) == 0 {
		l.scheduleNext()
		return
	}
	via := servers[pick%uint64(len(servers))]
	o := l.newRequest(via)
	if o == nil {
		l.scheduleNext()
		return
	}
	l.request(via, o)
}

// newRequest makes up a request, or nil.
func (l *locker) newRequest(via check.Host) *LockOp {
	o := &LockOp{Client: l.name}
	if l.strays > 0 && l.strayRand.IntN(100) < l.strays {
		l.writes++
		o.Kind = []LockKind{LockWrite, LockWrite, LockDelete, LockDeleteTree}[l.strayRand.IntN(4)]
		o.Key, o.Value = fmt.Sprintf("lock%d", 1+l.strayRand.IntN(l.keys)), fmt.Sprintf("%s-%d", l.name, l.writes)
		if e, _ := view(via).KV.Get(o.Key, nil); l.cas && e != nil && o.Kind == LockWrite && l.strayRand.IntN(2) == 0 {
			o.Kind, o.Want = LockCAS, e.ModifyIndex
		}
		return o
	}
	if l.lease == nil {
		o.Kind, o.Session = LockCreate, l.newSession(via)
		return o
	}
	o.Session = l.lease.session
	key := fmt.Sprintf("lock%d", 1+l.rand.IntN(l.keys))
	holdsLock := len(l.lease.locks) > 0
	switch roll := l.rand.IntN(100); {
	case roll < 40 || !l.lease.valid(l.world.Now()): // perhaps it lives still
		o.Kind = LockRenew
	case roll < 75:
		o.Kind, o.Key = LockAcquire, key
		if l.flags {
			o.Flags = l.strayRand.IntN(3)
		}
	case roll < 88 && holdsLock:
		o.Kind, o.Key = LockRelease, l.lease.locks[0].key
	case roll < 90:
		o.Kind = LockDestroy
	case roll < 93:
		o.Kind, o.Key = LockRelease, key // perhaps another's
	case roll < 95:
		l.lease = nil // it crashes, and another begins in its place
		return nil
	default:
		return nil
	}
	return o
}

// newSession makes up a session, on the node of some agent, with some of the
// checks that the catalog has of it.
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
	nodes = slices.DeleteFunc(nodes, func(n *catalog.Node) bool { return model.Owns(n.Node) })
	if len(nodes) == 0 {
		session.Node = via.Name() // which will be refused
		return session
	}
	session.Node = nodes[l.rand.IntN(len(nodes))].Node
	checks, _ := c.NodeChecks(session.Node, nil)
	for _, k := range checks {
		if l.rand.IntN(2) == 0 {
			session.NodeChecks = append(session.NodeChecks, k.CheckID)
		}
	}
	return session
}

// request asks, and goes on when the answer comes or the patience is over.
func (l *locker) request(via check.Host, o *LockOp) {
	lease, waiting := l.lease, true
	switch o.Kind { // what it gives up it trusts in no more
	case LockRelease:
		lease.locks = slices.DeleteFunc(lease.locks, func(t heldLock) bool { return t.key == o.Key })
	case LockDestroy:
		lease.locks = nil
	}
	l.world.After(clientTimeout, func() {
		if waiting {
			waiting, l.lease = false, nil
			l.scheduleNext()
		}
	})
	l.world.Lock(via, o, func(o *LockOp) {
		l.world.Note(l.name, o)
		if waiting {
			waiting = false
			l.handleResponse(lease, o)
			l.scheduleNext()
		}
	})
}

// handleResponse takes in an answer.
func (l *locker) handleResponse(lease *sessionLease, o *LockOp) {
	switch {
	case o.Outcome == history.Unknown, o.Outcome == history.Refused && o.Kind != LockCreate, o.Kind == LockDestroy:
		l.lease = nil
	case o.Kind == LockCreate && o.Outcome == history.Acked:
		l.lease = &sessionLease{session: o.Session, since: o.Begin}
	case o.Kind == LockRenew && o.Outcome == history.Acked:
		lease.since = o.Begin
	case o.Kind == LockRenew && o.Outcome == history.Unmet:
		l.lease = nil // it has ended
	case o.Kind == LockAcquire && o.Outcome == history.Acked && !lease.holds(o.Key):
		lease.locks = append(lease.locks, heldLock{o.Key, o.Index})
		l.check.Sessions.Holds(o.Via, l.holding(heldLock{o.Key, o.Index}), o, l.otherHoldings())
	}
}

// holding describes a lock of a locker to the checkers.
func (l *locker) holding(t heldLock) check.Holding {
	return check.Holding{
		Client: l.name, Session: l.lease.session.ID, Key: t.key, Index: t.index,
		Since: l.lease.since, Trusts: l.lease.valid(l.world.Now()),
	}
}

// otherHoldings returns the locks that the other lockers of the group hold.
func (l *locker) otherHoldings() (list []check.Holding) {
	for _, other := range l.lockers {
		if other == l || other.group != l.group || other.lease == nil {
			continue
		}
		for _, t := range other.lease.locks {
			list = append(list, other.holding(t))
		}
	}
	return list
}
