package check

import (
	"time"

	"praetor/internal/server"
	"praetor/kv"
	"praetor/raft"
)

var (
	ruleTTL = NewRule("a session lives for its TTL", "Consul, sessions; Chubby 2.8",
		"No session is ended before its TTL is over, counted from the last renewal that was answered, whoever leads.")
	ruleTwiceTTL = NewRule("a session without renewals ends within twice its TTL", "Consul, sessions",
		"A session that nobody renews ends before twice its TTL is over, unless the leader changes.")
	ruleDelay = NewRule("a key is held back for its lock-delay", "Consul, sessions, lock-delay",
		"A lock-delay is not over before its time has passed, whoever leads.")
	ruleDelayEnds = NewRule("a lock-delay ends", "Consul, sessions, lock-delay",
		"Once nothing fails, whoever leads declares each lock-delay over.")
	ruleLeaseOverlap = NewRule("one holder, always", "praetor, leases of the client",
		"Whatever becomes of a holder's node, its checks or the keys, nobody else gets the lock before the holder must know: for its TTL, or its lock-delay if it has checks and that is shorter.")
	ruleHeldLock = NewRule("nobody else gets a lock that is held", "Chubby 2.4",
		"While a client renews its session in time, and what that depends on is well, nobody else is told that it has the client's lock.")
)

// sessions compares sessions with the clock of the world: how long they live, and how
// long keys are held back. Servers have clocks of their own, which drift.
type sessions struct {
	World
	disks   *disks
	stores  *stores
	tenures perCluster[tenure]

	destroyed   map[string]bool          // sessions that somebody asked to end
	invalidated map[string]bool          // sessions that ended with what they depended on
	renewedAt   map[string]time.Duration // by session: when the last request began whose answer said that it lives
	attemptedAt map[string]time.Duration // by session: when the last request that may have renewed it ended
	delays      map[string]time.Duration // by key: since when it is held back
	deleted     map[string]uint64        // by key: the index at which it was deleted last
	lostBy      map[string]*kv.Session   // by key: the last session that ended while it held the lock
}

func newSessions(w World, d *disks) *sessions {
	return &sessions{
		World: w, disks: d, destroyed: map[string]bool{}, invalidated: map[string]bool{},
		renewedAt: map[string]time.Duration{}, attemptedAt: map[string]time.Duration{}, delays: map[string]time.Duration{},
		deleted: map[string]uint64{}, lostBy: map[string]*kv.Session{},
	}
}

// Use is told that somebody uses sessions or locks. Without that nothing is checked.
func (c *sessions) Use() { c.stores.enabled = true }

// Destroys is told that somebody asks for the end of a session.
func (c *sessions) Destroys(session string) { c.destroyed[session] = true }

// Renewed is told what came of a request that begins or renews a session, whether or
// not its client still waits for the answer.
func (c *sessions) Renewed(session string, start time.Duration, succeeded bool) {
	c.attemptedAt[session] = c.Now() // also if it came to nothing, for all that anybody knows
	if succeeded {
		c.renewedAt[session] = max(c.renewedAt[session], start)
	}
}

// tenure is since when one leader has a lease without a gap. A leader that is elected
// again begins anew, and so do the times of its sessions.
type tenure struct {
	host        Host
	life        int
	term        raft.Term
	since, last time.Duration
}

// leaseGap is how long a leader may seem to have no lease between two events.
const leaseGap = 500 * time.Millisecond

// After follows the tenure of the leader.
func (c *sessions) After(a Agent, st *server.Status) {
	if !a.Server().Current(a.Now()) {
		return
	}
	t := c.tenures.of(c.disks.cluster(a))
	if t.host != a.Host() || t.life != a.Life() || t.term != st.Term || c.Now()-t.last > leaseGap {
		*t = tenure{host: a.Host(), life: a.Life(), term: st.Term, since: c.Now()}
	}
	t.last = c.Now()
}

// boundExpiry is how long the end of a session may take on its way through the log, over
// slow links and disks, and how long an election may take.
const boundExpiry = 5 * time.Second

// checkExpiry judges the end of a session whose TTL is over: Consul promises not to end a
// session before that, counted from the last renewal.
func (c *sessions) checkExpiry(t *tenure, sess *kv.Session, cmd kv.Command, index raft.Index) {
	if cmd.Op != kv.OpSessionDestroy || cmd.Session != sess.ID || c.destroyed[sess.ID] {
		return
	}
	since, ok := c.renewedAt[sess.ID]
	if lived := c.Now() - since; ok && lived < sess.TTL {
		c.Fail(ruleTTL, nil, "session %s with a TTL of %v was ended at index %d, %v after a client began to renew it", sess.ID, sess.TTL, index, lived)
	}
	timerStart, stableLeader := max(c.attemptedAt[sess.ID], c.Disturbed(), t.since), c.Now()-t.last < leaseGap
	if elapsed := c.Now() - timerStart; ok && stableLeader && elapsed > 2*sess.TTL+boundExpiry {
		c.Fail(ruleTwiceTTL, nil, "session %s with a TTL of %v was ended at index %d, %v after the last renewal, under one leader", sess.ID, sess.TTL, index, elapsed)
	}
}

// The share of a lock-delay that may be missing because the leader's clock runs fast,
// and by how much it may leap.
const (
	delayDrift = 10 // one tenth
	delayJump  = 100 * time.Millisecond
)

// checkDelayLength checks that a key was held back for as long as the session asked for that
// held its lock.
func (c *sessions) checkDelayLength(d kv.Delay, index raft.Index) {
	elapsed := c.Now() - c.delays[d.Key]
	if elapsed < d.For-d.For/delayDrift-delayJump {
		c.Fail(ruleDelay, nil, "%s was held back for %v, not %v, from index %d to %d", d.Key, elapsed, d.For, raft.Index(d.Index), index)
	}
}

// checkNewHolder judges that a lock has a new holder. Whatever ended the session before,
// unless a client asked for it, nobody else gets its locks before its holder knows,
// which can count on time alone. That is what a client library makes of a session
// (praetor/api/client, Lease).
func (c *sessions) checkNewHolder(e *kv.Entry) {
	prevHolder := c.lostBy[e.Key]
	delete(c.lostBy, e.Key)
	if prevHolder == nil || prevHolder.TTL == 0 || c.destroyed[prevHolder.ID] {
		return
	}
	validFor := prevHolder.TTL
	if len(prevHolder.Checks()) > 0 { // a check may end it at any time, and the lock-delay begins then
		validFor = min(prevHolder.TTL, prevHolder.LockDelay)
	}
	since, ok := c.renewedAt[prevHolder.ID]
	if elapsed := c.Now() - since; ok && elapsed < validFor-validFor/delayDrift-delayJump {
		c.Fail(ruleLeaseOverlap, nil, "session %s gets the lock of %s, %v after the last renewal of session %s, whose holder counts on %v", e.Session, e.Key, elapsed, prevHolder.ID, validFor)
	}
}

// Holding is a lock that a client was told it has.
type Holding struct {
	Client  string
	Session string
	Key     string
	Index   uint64        // of the entry of the log that gave it the lock
	Since   time.Duration // when it began to renew its session last
	Trusts  bool          // the TTL of the session is not over since then
}

// Holds judges that a client was told that it has a lock, by an answer that text
// describes, while others of its group hold locks, too. A client that renews in time
// holds its locks alone, unless its session ended with its node or with a check, or
// somebody deleted the key. A late answer may tell of what was before; a client that
// has let its TTL pass meanwhile does not trust in it.
func (c *sessions) Holds(via string, granted Holding, resp any, others []Holding) {
	for _, other := range others {
		if other.Key != granted.Key || !other.Trusts || c.invalidated[other.Session] {
			continue
		}
		superseded := granted.Index < other.Index && !granted.Trusts || c.deleted[other.Key] > min(granted.Index, other.Index)
		if !superseded {
			c.Fail(ruleHeldLock, []string{via}, "%v: but %s holds it with session %s, which it began to renew %v ago", resp, other.Client, other.Session, c.Now()-other.Since)
		}
	}
}

// Quiet checks that, because nobody renews any more, no session with a TTL is left,
// and nothing is held back.
func (c *sessions) Quiet() {
	for _, a := range servers(c) {
		if !c.stores.enabled || !a.Server().Status().Leading {
			continue
		}
		for _, t := range a.Server().View().KV.Timers() {
			switch {
			case t.Session != "" && !c.Early(ruleTwiceTTL, 2*t.After):
				c.Fail(ruleTwiceTTL, hostNames(a.Host()), "session %s is left, with a TTL of %v", t.Session, t.After)
			case t.Session == "" && !c.Early(ruleDelayEnds, t.After+BoundLeader):
				c.Fail(ruleDelayEnds, hostNames(a.Host()), "%s is held back since index %d, for %v", t.Key, raft.Index(t.Index), t.After)
			}
		}
	}
}
