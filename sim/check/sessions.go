package check

import (
	"time"

	"praetor/internal/server"
	"praetor/kv"
	"praetor/raft"
)

var (
	ruleTTL = NewRule("a session never expires before its TTL", "Consul, sessions; Chubby 2.8",
		"No session expires before its TTL has elapsed since the last acknowledged renewal, even if the leader changes.")
	ruleTwiceTTL = NewRule("an unrenewed session expires within twice its TTL", "Consul, sessions",
		"A session that is not renewed expires within twice its TTL, unless the leader changes.")
	ruleDelay = NewRule("a lock-delay never ends early", "Consul, sessions, lock-delay",
		"A lock-delay lasts for its full duration, even if the leader changes.")
	ruleDelayEnds = NewRule("every lock-delay expires", "Consul, sessions, lock-delay",
		"Once the faults end, the leader eventually ends every lock-delay.")
	ruleLeaseOverlap = NewRule("client lock leases never overlap", "praetor, leases of the client",
		"Whatever happens to a holder's node, checks or keys, no other session acquires the lock while the holder may still rely on it: for its TTL, or for its lock-delay if it has checks and that is shorter.")
	ruleHeldLock = NewRule("a held lock is not granted to another client", "Chubby 2.4",
		"While a client renews its session in time and the session's node and checks are healthy, no other client is granted its lock.")
)

// sessionChecker checks session lifetimes and lock-delays against the world's clock. The
// servers use their own clocks, which drift.
type sessionChecker struct {
	World
	disks   *diskChecker
	stores  *storeChecker
	tenures perCluster[leaderTenure]

	destroyed      map[string]bool          // sessions that a client asked to destroy
	invalidated    map[string]bool          // sessions invalidated by a failed node or check
	renewedAt      map[string]time.Duration // by session: start of the last successful renewal
	attemptedAt    map[string]time.Duration // by session: end of the last renewal attempt
	delayStartedAt map[string]time.Duration // by key: start of its lock-delay
	deletedIndex   map[string]uint64        // by key: index of its last deletion
	lastHolder     map[string]*kv.Session   // by key: the last session invalidated while holding the lock
}

func newSessions(w World, d *diskChecker) *sessionChecker {
	return &sessionChecker{
		World: w, disks: d, destroyed: map[string]bool{}, invalidated: map[string]bool{},
		renewedAt: map[string]time.Duration{}, attemptedAt: map[string]time.Duration{},
		delayStartedAt: map[string]time.Duration{},
		deletedIndex:   map[string]uint64{}, lastHolder: map[string]*kv.Session{},
	}
}

// Use enables the session and lock checks, which are off by default.
func (c *sessionChecker) Use() { c.stores.enabled = true }

// Destroys is called when a client asks to destroy a session.
func (c *sessionChecker) Destroys(session string) { c.destroyed[session] = true }

// Renewed is called with the outcome of a request that creates or renews a session,
// whether or not the client is still waiting for the response.
func (c *sessionChecker) Renewed(session string, start time.Duration, succeeded bool) {
	c.attemptedAt[session] = c.Now() // even a failed request may have renewed it
	if succeeded {
		c.renewedAt[session] = max(c.renewedAt[session], start)
	}
}

// leaderTenure is a period in which one leader holds its lease without interruption.
// Reelection starts a new tenure and resets the session timers.
type leaderTenure struct {
	host            Host
	startCount      int
	term            raft.Term
	since, lastSeen time.Duration
}

// maxLeaseGap is the longest time between two observations of a leader's lease that
// does not end its tenure.
const maxLeaseGap = 500 * time.Millisecond

// After tracks the leader's tenure.
func (c *sessionChecker) After(a Agent, st *server.Status) {
	if !a.Server().Current(a.Now()) {
		return
	}
	t := c.tenures.of(c.disks.clusterOf(a))
	if t.host != a.Host() || t.startCount != a.Life() || t.term != st.Term || c.Now()-t.lastSeen > maxLeaseGap {
		*t = leaderTenure{host: a.Host(), startCount: a.Life(), term: st.Term, since: c.Now()}
	}
	t.lastSeen = c.Now()
}

// boundExpiry limits how long a session's expiry may take to commit, allowing for slow
// links, slow disks and an election.
const boundExpiry = 5 * time.Second

// checkExpiry checks when a session expired. Consul guarantees that a session lasts for
// at least its TTL after the last renewal.
func (c *sessionChecker) checkExpiry(t *leaderTenure, sess *kv.Session, cmd kv.Command, index raft.Index) {
	if cmd.Op != kv.OpSessionDestroy || cmd.Session != sess.ID || c.destroyed[sess.ID] {
		return
	}
	since, ok := c.renewedAt[sess.ID]
	if lived := c.Now() - since; ok && lived < sess.TTL {
		c.Fail(ruleTTL, nil, "session %s with a TTL of %v expired at index %d, only %v after a client started renewing it",
			sess.ID, sess.TTL, index, lived)
	}
	timerStart, stableLeader := max(c.attemptedAt[sess.ID], c.Disturbed(), t.since), c.Now()-t.lastSeen < maxLeaseGap
	if elapsed := c.Now() - timerStart; ok && stableLeader && elapsed > 2*sess.TTL+boundExpiry {
		c.Fail(ruleTwiceTTL, nil, "session %s with a TTL of %v expired at index %d, %v after the last renewal, with no leader change",
			sess.ID, sess.TTL, index, elapsed)
	}
}

// A lock-delay may appear shorter on the world's clock: by a fraction if the leader's
// clock runs fast, and by a fixed amount if that clock jumps.
const (
	driftDivisor = 10 // drift accounts for at most one tenth
	maxClockJump = 100 * time.Millisecond
)

// checkDelayLength checks that a lock-delay lasted as long as the session that held the
// lock had requested.
func (c *sessionChecker) checkDelayLength(d kv.Delay, index raft.Index) {
	elapsed := c.Now() - c.delayStartedAt[d.Key]
	if elapsed < d.For-d.For/driftDivisor-maxClockJump {
		c.Fail(ruleDelay, nil, "the lock-delay on %s lasted %v, want %v (index %d to %d)",
			d.Key, elapsed, d.For, raft.Index(d.Index), index)
	}
}

// checkNewHolder checks that a lock is not acquired while its previous holder may still
// rely on it. The holder does not learn immediately that its session was invalidated.
// Unless a client destroyed the session, the holder therefore relies on the lock for a
// fixed time after its last renewal. Lease in praetor/api/client depends on this
// guarantee.
func (c *sessionChecker) checkNewHolder(e *kv.Entry) {
	prevHolder := c.lastHolder[e.Key]
	delete(c.lastHolder, e.Key)
	if prevHolder == nil || prevHolder.TTL == 0 || c.destroyed[prevHolder.ID] {
		return
	}
	validFor := prevHolder.TTL
	if len(prevHolder.Checks()) > 0 { // a check may invalidate it at any time, which starts the lock-delay
		validFor = min(prevHolder.TTL, prevHolder.LockDelay)
	}
	since, ok := c.renewedAt[prevHolder.ID]
	if elapsed := c.Now() - since; ok && elapsed < validFor-validFor/driftDivisor-maxClockJump {
		c.Fail(ruleLeaseOverlap, nil, "session %s acquires the lock on %s only %v after the last renewal of session %s, whose holder relies on it for %v",
			e.Session, e.Key, elapsed, prevHolder.ID, validFor)
	}
}

// Holding is a lock that was granted to a client.
type Holding struct {
	Client  string
	Session string
	Key     string
	Index   uint64        // of the log entry that granted the lock
	Since   time.Duration // start of the last session renewal
	Trusts  bool          // the client still relies on the lock: its TTL has not elapsed
}

// Holds checks a lock grant against the locks that other clients in the same group
// hold. resp describes the response for failure messages. A client that renews in time
// holds its locks exclusively, unless its node or a check invalidated the session or
// the key was deleted. A delayed response may describe an earlier grant; a client whose
// TTL has elapsed since then does not rely on it.
func (c *sessionChecker) Holds(via string, granted Holding, resp any, others []Holding) {
	for _, other := range others {
		if other.Key != granted.Key || !other.Trusts || c.invalidated[other.Session] {
			continue
		}
		superseded := granted.Index < other.Index && !granted.Trusts ||
			c.deletedIndex[other.Key] > min(granted.Index, other.Index)
		if !superseded {
			c.Fail(ruleHeldLock, []string{via}, "%v: but %s holds it with session %s, which it started renewing %v ago",
				resp, other.Client, other.Session, c.Now()-other.Since)
		}
	}
}

// Quiet checks that all lock-delays and all sessions with a TTL have expired, now that
// renewals have stopped.
func (c *sessionChecker) Quiet() {
	for _, a := range runningServers(c) {
		if !c.stores.enabled || !a.Server().Status().Leading {
			continue
		}
		for _, t := range a.Server().View().KV.Timers() {
			switch {
			case t.Session != "" && !c.Early(ruleTwiceTTL, 2*t.After):
				c.Fail(ruleTwiceTTL, hostNames(a.Host()), "session %s with a TTL of %v has not expired",
					t.Session, t.After)
			case t.Session == "" && !c.Early(ruleDelayEnds, t.After+BoundLeader):
				c.Fail(ruleDelayEnds, hostNames(a.Host()),
					"the lock-delay on %s from index %d has not expired; its duration is %v",
					t.Key, raft.Index(t.Index), t.After)
			}
		}
	}
}
