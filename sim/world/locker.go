package world

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"praetor/catalog"
	"praetor/internal/server"
	"praetor/internal/state"
	"praetor/kv"
	"praetor/sim/check"
	"praetor/sim/history"
	"praetor/sim/kernel"
	"praetor/sim/model"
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
	world   *world
	name    string
	group   int
	rand    *rand.Rand
	hand    *rand.Rand // what strays
	made    int        // sessions so far
	writes  int        // that strayed, so far
	has     *leash     // nil: no session
	stopped bool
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

// leash is what a locker knows of its session.
type leash struct {
	session kv.Session
	since   time.Duration // when the last request began whose answer said that it lives
	locks   []taken       // that it holds
}

// taken is a lock that was acquired, with the index of the log entry that did it.
type taken struct {
	key   string
	index uint64
}

func (l *leash) holds(key string) bool {
	return slices.ContainsFunc(l.locks, func(t taken) bool { return t.key == key })
}

// trusts reports whether the session's TTL certainly has not run out.
func (l *leash) trusts(now time.Duration) bool { return now < l.since+l.session.TTL }

// addLocker starts a locker.
func (w *world) addLocker(group int, s lockerSpec) {
	name := fmt.Sprintf("l%d", len(w.lockers)+1)
	l := &locker{lockerSpec: s, world: w, name: name, group: group, rand: kernel.Stream(w.seed, "locker "+name), hand: kernel.Stream(w.seed, "strays "+name)}
	w.check.Sessions.Use()
	w.lockers = append(w.lockers, l)
	l.rest()
}

func (l *locker) rest() { l.world.after(kernel.Uniform(l.rand, 0, l.think), l.next) }

// next makes one request.
func (l *locker) next() {
	if l.stopped {
		return
	}
	if l.has != nil && !l.has.trusts(l.world.now) && l.rand.IntN(4) == 0 {
		l.has = nil // it gives it up
	}
	pick := l.rand.Uint64()
	servers := l.world.liveIn(l.group)
	if len(servers) == 0 {
		l.rest()
		return
	}
	via := servers[pick%uint64(len(servers))]
	o := l.draw(via)
	if o == nil {
		l.rest()
		return
	}
	l.request(via, o)
}

// draw makes up a request, or nil.
func (l *locker) draw(via *host) *lockOp {
	o := &lockOp{client: l.name}
	if l.strays > 0 && l.hand.IntN(100) < l.strays {
		l.writes++
		o.kind = []lockKind{lockWrite, lockWrite, lockDelete, lockDeleteTree}[l.hand.IntN(4)]
		o.key, o.value = fmt.Sprintf("lock%d", 1+l.hand.IntN(l.keys)), fmt.Sprintf("%s-%d", l.name, l.writes)
		if e, _ := via.proc.server.View().KV.Get(o.key, nil); l.cas && e != nil && o.kind == lockWrite && l.hand.IntN(2) == 0 {
			o.kind, o.want = lockCAS, e.ModifyIndex
		}
		return o
	}
	if l.has == nil {
		o.kind, o.session = lockCreate, l.newSession(via)
		return o
	}
	o.session = l.has.session
	key := fmt.Sprintf("lock%d", 1+l.rand.IntN(l.keys))
	holds := len(l.has.locks) > 0
	switch roll := l.rand.IntN(100); {
	case roll < 40 || !l.has.trusts(l.world.now): // perhaps it lives still
		o.kind = lockRenew
	case roll < 75:
		o.kind, o.key = lockAcquire, key
		if l.flags {
			o.flags = l.hand.IntN(3)
		}
	case roll < 88 && holds:
		o.kind, o.key = lockRelease, l.has.locks[0].key
	case roll < 90:
		o.kind = lockDestroy
	case roll < 93:
		o.kind, o.key = lockRelease, key // perhaps another's
	case roll < 95:
		l.has = nil // it crashes, and another begins in its place
		return nil
	default:
		return nil
	}
	return o
}

// newSession makes up a session, on the node of some agent, with some of the
// checks that the catalog has of it.
func (l *locker) newSession(via *host) kv.Session {
	l.made++
	x := kv.Session{
		ID: fmt.Sprintf("%s.%d", l.name, l.made), Behavior: kv.BehaviorRelease,
		TTL: l.ttl/3 + kernel.Uniform(l.rand, 0, l.ttl*2/3), LockDelay: kernel.Uniform(l.rand, 0, l.delay),
	}
	if l.rand.IntN(2) == 0 {
		x.Behavior = kv.BehaviorDelete
	}
	if l.rand.IntN(4) == 0 {
		x.LockDelay = 0
	}
	c := via.proc.server.View().Catalog
	nodes, _ := c.Nodes(nil)
	nodes = slices.DeleteFunc(nodes, func(n *catalog.Node) bool { return model.Owns(n.Node) })
	if len(nodes) == 0 {
		x.Node = via.name // which will be refused
		return x
	}
	x.Node = nodes[l.rand.IntN(len(nodes))].Node
	checks, _ := c.NodeChecks(x.Node, nil)
	for _, k := range checks {
		if l.rand.IntN(2) == 0 {
			x.NodeChecks = append(x.NodeChecks, k.CheckID)
		}
	}
	return x
}

// request asks, and goes on when the answer comes or the patience is over.
func (l *locker) request(via *host, o *lockOp) {
	has, waiting := l.has, true
	switch o.kind { // what it gives up it trusts in no more
	case lockRelease:
		has.locks = slices.DeleteFunc(has.locks, func(t taken) bool { return t.key == o.key })
	case lockDestroy:
		has.locks = nil
	}
	l.world.after(clientPatience, func() {
		if waiting {
			waiting, l.has = false, nil
			l.rest()
		}
	})
	if l.world.requests != nil {
		o.via = via.name
		l.world.made(o.line())
	}
	l.world.lock(via, o, func(o *lockOp) {
		l.world.note(l.name, o)
		if waiting {
			waiting = false
			l.learn(has, o)
			l.rest()
		}
	})
}

// learn takes in an answer.
func (l *locker) learn(has *leash, o *lockOp) {
	switch {
	case o.outcome == history.Unknown, o.outcome == history.Refused && o.kind != lockCreate, o.kind == lockDestroy:
		l.has = nil
	case o.kind == lockCreate && o.outcome == history.Acked:
		l.has = &leash{session: o.session, since: o.begin}
	case o.kind == lockRenew && o.outcome == history.Acked:
		has.since = o.begin
	case o.kind == lockRenew && o.outcome == history.Unmet:
		l.has = nil // it has ended
	case o.kind == lockAcquire && o.outcome == history.Acked && !has.holds(o.key):
		has.locks = append(has.locks, taken{o.key, o.index})
		l.world.check.Sessions.Holds(o.via, l.holding(taken{o.key, o.index}), o, l.others())
	}
}

// holding describes a lock of a locker to the checkers.
func (l *locker) holding(t taken) check.Holding {
	return check.Holding{
		Client: l.name, Session: l.has.session.ID, Key: t.key, Index: t.index,
		Since: l.has.since, Trusts: l.has.trusts(l.world.now),
	}
}

// others returns the locks that the other lockers of the group hold.
func (l *locker) others() (list []check.Holding) {
	for _, other := range l.world.lockers {
		if other == l || other.group != l.group || other.has == nil {
			continue
		}
		for _, t := range other.has.locks {
			list = append(list, other.holding(t))
		}
	}
	return list
}

// lockKind says what somebody asks for who uses sessions and locks.
type lockKind uint8

const (
	lockCreate lockKind = iota // begin a session
	lockRenew
	lockDestroy
	lockAcquire
	lockRelease
	lockDelete     // the key, with its lock
	lockDeleteTree // all keys that begin with it, with their locks
	lockWrite      // the key, as who knows nothing of locks does
	lockCAS        // the same, if the key is at an index
)

var lockKindNames = [...]string{
	lockCreate: "create session", lockRenew: "renew", lockDestroy: "destroy",
	lockAcquire: "acquire", lockRelease: "release", lockDelete: "delete",
	lockDeleteTree: "delete tree", lockWrite: "write", lockCAS: "cas",
}

// lockOp is one request about a session or a lock, from its beginning to its
// end.
type lockOp struct {
	kind    lockKind
	session kv.Session // of which all but the ID counts only for a create
	key     string     // of a lock
	value   string     // that lockWrite and lockCAS write
	want    uint64     // the index that lockCAS names
	flags   int        // that lockAcquire writes

	client, via string
	begin, end  time.Duration
	outcome     history.Outcome
	index       uint64 // of the log, at which it was carried out
	err         error
}

// command returns what is submitted.
func (o *lockOp) command() []byte {
	id := o.session.ID
	switch o.kind {
	case lockCreate:
		return state.KVCommand(kv.Command{Op: kv.OpSessionCreate, Create: &o.session})
	case lockRenew:
		return server.RenewCommand(id)
	case lockDestroy:
		return state.KVCommand(kv.Command{Op: kv.OpSessionDestroy, Session: id})
	case lockAcquire:
		return state.KVCommand(kv.Command{Op: kv.OpAcquire, Key: o.key, Flags: uint64(o.flags), Value: []byte(id), Session: id})
	case lockRelease:
		return state.KVCommand(kv.Command{Op: kv.OpRelease, Key: o.key, Value: []byte(id), Session: id})
	}
	op := map[lockKind]kv.Op{lockDelete: kv.OpDelete, lockDeleteTree: kv.OpDeleteTree, lockWrite: kv.OpSet, lockCAS: kv.OpCAS}[o.kind]
	return state.KVCommand(kv.Command{Op: op, Key: o.key, Value: []byte(o.value), CAS: o.want})
}

// String tells what was asked for and how it ended.
func (o *lockOp) String() string {
	what := lockKindNames[o.kind]
	switch o.kind {
	case lockCreate:
		what += fmt.Sprintf(" %s on %s, TTL %v", o.session.ID, o.session.Node, o.session.TTL)
	case lockRenew, lockDestroy:
		what += " " + o.session.ID
	case lockDelete, lockDeleteTree, lockWrite, lockCAS:
		what += " " + o.key
	default:
		what += fmt.Sprintf(" %s for %s", o.key, o.session.ID)
	}
	what += " via " + o.via + ": " + o.outcome.String()
	if o.err != nil {
		what += ": " + o.err.Error()
	}
	return what
}

// mix adds to the hash of a trace how the request ended.
func (o *lockOp) mix(t *trace) { t.mix(uint64(o.kind)<<8 | uint64(o.outcome)) }

// lock carries out a request through a server that runs. done is called once,
// with how it ended.
func (w *world) lock(via *host, o *lockOp, done func(*lockOp)) {
	o.via, o.begin = via.name, w.now
	if o.kind == lockDestroy {
		w.check.Sessions.Destroys(o.session.ID)
	}
	done = w.recordLock(via, o, done)
	via.proc.submit(o.command(), func(a server.Answer) {
		o.end, o.outcome, o.index, o.err = w.now, lockOutcome(a), a.Result.Index, a.Err
		if a.Result.Err != "" {
			o.err = fmt.Errorf("%s", a.Result.Err)
		}
		if o.kind == lockCreate || o.kind == lockRenew {
			w.check.Sessions.Renewed(o.session.ID, o.begin, o.outcome == history.Acked)
		}
		done(o)
	})
}

// lockOutcome says what may be concluded from an answer.
func lockOutcome(a server.Answer) history.Outcome {
	if a.Err == nil && !a.Result.OK && a.Result.Err == "" {
		return history.Unmet
	}
	return outcomeOf(history.Put, a)
}
