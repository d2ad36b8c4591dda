package forward

import (
	"net/netip"
	"slices"
	"time"
)

const (
	probeAfter    = 250 * time.Millisecond // how long an attempt waits before its server is probed
	probeInterval = 200 * time.Millisecond // time between probes of one server
	probeValidity = time.Second            // how long a successful probe counts as evidence that a server is up
	checkInterval = 50 * time.Millisecond  // time between ticks of a request
	maxBackoff    = time.Second            // longest pause before a busy server is tried again

	// Blocking queries are expected to wait, and there may be thousands of them.
	blockingProbeInterval = 2 * time.Second
	blockingCheckInterval = 500 * time.Millisecond

	// The grace periods say how long a server may be unresponsive or leaderless before
	// an attempt is abandoned. Two round-trip times are added to each. An abandoned
	// read is retried elsewhere, but an abandoned write fails, so a write waits much
	// longer unless a recent election explains the delay.
	readGrace     = 300 * time.Millisecond
	electionGrace = 600 * time.Millisecond
	writeGrace    = 4 * time.Second

	recentElectionWindow   = 15 * time.Second       // outlasts any connection to a dead server
	leaderPropagationDelay = 250 * time.Millisecond // time for all servers to learn of a new leader

	// An attempt that lasts settleTime has ended the previous outage; see Request.restart.
	settleTime  = time.Second
	maxRestarts = 4 // per request, not counting those within the wait time of a blocking query
	maxLosses   = 6 // per outage, in case the read itself is what breaks the attempts
)

// Options describes a request.
type Options struct {
	Read       bool          // the request has no side effects and may be resent
	Stream     bool          // the body can be sent only once
	Redial     bool          // also wait up to LeaderWait while no server is reachable
	LeaderWait time.Duration // how long one outage may last, such as the lack of a leader
	Wait       time.Duration // wait time of a blocking query; otherwise 0
	Timeout    time.Duration // total for all attempts, in addition to Wait; 0 means none
}

// Event is an input to [Request.Step]. Every event except Tick ends an attempt.
type Event uint8

// The events. Responded, RespondedLeaderless and Canceled also end the request.
const (
	Tick                Event = iota // the request is starting, or Effects.Wake was reached
	Responded                        // the server responded
	RespondedLeaderless              // the server responded (to a stale read, say) but has no leader
	Rejected                         // the server has no leader and did nothing; see Effects.MayReject
	Shed                             // the server is overloaded and did nothing
	NotSent                          // the server definitely did not receive the request
	Lost                             // the server may have received the request
	Canceled                         // the caller gave up
)

// Failure is the reason why a request ends without a response.
type Failure uint8

// The failures. A failed write can have taken effect only if the failure is Unknown.
const (
	Unreachable Failure = iota + 1 // no server could be reached
	NoLeader                       // no server that was reached had a leader
	Unknown                        // a server may have received the request
	Overloaded                     // the servers kept shedding the request
)

// Effects is what the driver must do after a step.
type Effects struct {
	Send      netip.AddrPort   // if valid, start an attempt on this server
	MayReject bool             // a leaderless server should reject the attempt rather than wait
	Abandon   bool             // cancel the attempt, then report how it ended
	Probe     []netip.AddrPort // probe these servers, then call Pool.RecordProbe
	Wake      time.Duration    // when the next Tick is due, replacing any earlier Wake; 0 means never
	Fail      Failure          // if not 0, the request has failed
}

// Request is the state of one forwarded request.
type Request struct {
	pool     *Pool
	opts     Options
	deadline optionalTime
	waitEnds time.Duration // when a blocking query is due to return
	restarts int

	server *member       // target of the current attempt, or nil
	sentAt time.Duration // when that attempt started
	outage
}

// An outage is one period in which a request seeks a working server. It holds all retry
// budgets, so a blocking query meets each failure as well prepared as a new request.
type outage struct {
	began  time.Duration
	tried  []*member // servers tried in this round
	losses int

	// If set, the request may go only to a server that has responded to a probe since.
	heldAt optionalTime
	cause  Failure // why it is held: NoLeader or Unreachable
}

// NewRequest returns a request to a server of the pool. A Tick starts it.
func (p *Pool) NewRequest(now time.Duration, o Options) Request {
	deadline := optionalTime{now + o.Timeout + o.Wait, o.Timeout > 0}
	return Request{pool: p, opts: o, deadline: deadline, waitEnds: now + o.Wait, outage: outage{began: now}}
}

// Step advances the request.
func (r *Request) Step(now time.Duration, event Event) (e Effects) {
	switch {
	case event != Tick:
		r.endAttempt(now, event, &e)
	case r.server != nil:
		r.monitorAttempt(now, &e)
	default:
		r.dispatch(now, &e)
	}
	if r.deadline.set {
		e.Wake = min(e.Wake, r.deadline.at)
	}
	return e
}

// RestartTimeout makes Options.Timeout count from now. The driver calls it while a
// request's body is being sent, so that the timeout limits only a stall.
func (r *Request) RestartTimeout(now time.Duration) {
	r.deadline.at = now + r.opts.Timeout + r.opts.Wait
}

func (r *Request) expired(now time.Duration) bool { return r.deadline.set && now >= r.deadline.at }

// mayWait reports whether the current outage has time left.
func (r *Request) mayWait(now time.Duration) bool {
	return now < r.began+r.opts.LeaderWait && !r.expired(now)
}

// restart begins a new outage, unless the request has had too many. It reports whether
// it did.
func (r *Request) restart(now time.Duration) bool {
	if now >= r.waitEnds {
		if r.restarts == maxRestarts {
			return false
		}
		r.restarts++
	}
	r.outage = outage{began: now}
	return true
}

// endAttempt records how an attempt ended, and starts another if that is safe.
func (r *Request) endAttempt(now time.Duration, event Event, e *Effects) {
	p, m := r.pool, r.server
	r.server = nil
	// Only a blocking query has a reason to wait long for a rejection.
	interrupted := event == Lost || now < r.waitEnds && (event == Rejected || event == Shed)
	if interrupted && now-max(r.sentAt, r.began) >= settleTime {
		r.restart(now)
	}
	switch event {
	case Responded:
		p.recordResponse(m)
		// If other servers failed first, send later requests straight to this one.
		if len(r.tried) > 0 {
			p.reorder(m, promote)
		}
	case RespondedLeaderless:
		p.recordResponse(m)
		m.leaderlessSince.setIfUnset(now)
		p.probeAll(now, e)
	case Rejected:
		p.recordResponse(m)
		m.leaderlessSince.setIfUnset(now)
		r.heldAt, r.cause, e.Wake = optionalTime{now, true}, NoLeader, now+checkInterval
	case Shed:
		p.recordResponse(m)
		p.reorder(m, demote)
		if !r.mayWait(now) {
			e.Fail = Overloaded
			return
		}
		// The pause doubles the age of the outage, so requests that began at different
		// times drift apart.
		r.outage = outage{began: r.began, losses: r.losses}
		e.Wake = now + min(max(now-r.began, checkInterval), maxBackoff)
	case Canceled:
		if m.probeOverdue(now) {
			p.reorder(m, demote)
		} else if r.opts.Wait == 0 && len(p.members) > 1 {
			m.probe(now, probeInterval, e) // demotes the server if it fails
		}
	case NotSent, Lost:
		p.reorder(m, demote)
		r.tried = append(r.tried, m)
		if event == Lost {
			if r.losses++; !r.mayResend(now) {
				e.Fail = Unknown
				return
			}
		}
		r.dispatch(now, e)
	}
}

// mayResend reports whether a request that one server may have received can be sent to
// another. A write cannot, because it could be applied twice.
func (r *Request) mayResend(now time.Duration) bool {
	if !r.opts.Read {
		return false
	}
	mayRetry := !r.opts.Stream && !r.expired(now) && r.losses < maxLosses
	return mayRetry && (r.firstUntried() != nil || r.mayRedial(now))
}

// mayRedial reports whether the request waits for a server to become reachable. A blocking
// query that has lost its server always does, because that server may be restarting.
func (r *Request) mayRedial(now time.Duration) bool {
	return (r.opts.Redial || r.opts.Wait > 0 && r.losses > 0) && r.mayWait(now)
}

func (r *Request) firstUntried() *member {
	for _, m := range r.pool.members {
		if !slices.Contains(r.tried, m) {
			return m
		}
	}
	return nil
}

// dispatch starts an attempt, schedules a later retry, or fails the request.
func (r *Request) dispatch(now time.Duration, e *Effects) {
	m := r.firstUntried()
	if m == nil && !r.heldAt.set && r.mayRedial(now) {
		r.heldAt, r.cause = optionalTime{now, true}, Unreachable
	}
	if r.heldAt.set {
		// An election may be in progress, and the next server may be the dead leader. A
		// write sent there would fail with an unknown outcome. Probes are also cheaper
		// than attempts, because all requests share them.
		if !r.mayWait(now) {
			e.Fail = r.cause
			return
		}
		if m = r.pool.findResponsive(now, r.heldAt.at, nil, r.cause == NoLeader); m == nil ||
			slices.Contains(r.tried, m) {
			r.hold(now, e)
			return
		}
	}
	if m == nil || r.expired(now) {
		e.Fail = Unreachable
		return
	}
	m.forgetOldSilence(now)
	r.server, r.sentAt = m, now
	e.Send, e.MayReject, e.Wake = m.Addr, !r.opts.Stream && len(r.pool.members) > 1, now+probeAfter
	if r.opts.Wait > 0 {
		e.Wake = now + blockingProbeInterval
	}
}

// hold waits for probes to find a server. If attempts have failed since the last probes,
// it waits for new ones.
func (r *Request) hold(now time.Duration, e *Effects) {
	if r.tried != nil {
		r.tried, r.heldAt.at = nil, now
	}
	r.pool.probeAll(now, e)
	e.Wake = now + checkInterval
	if r.opts.Wait > 0 {
		e.Wake = now + probeInterval
	}
}

// monitorAttempt probes the server of a waiting attempt. If that server is unresponsive
// or leaderless, it probes the others and may abandon the attempt.
func (r *Request) monitorAttempt(now time.Duration, e *Effects) {
	p, m := r.pool, r.server
	probeEvery, checkEvery := probeInterval, checkInterval
	if r.opts.Wait > 0 {
		probeEvery, checkEvery = blockingProbeInterval, blockingCheckInterval
	}
	e.Wake = now + checkEvery
	hasOthers := slices.ContainsFunc(p.members, func(o *member) bool { return o != m })
	switch {
	case r.expired(now):
		e.Abandon, e.Wake = true, 0
	case hasOthers && (m.probeOverdue(now) || m.leaderlessSince.set):
		p.probeAll(now, e)
		if other := r.findReplacement(now); other != nil && r.restart(now) {
			p.reorder(other, promote)
			e.Abandon, e.Wake = true, 0
		}
	case hasOthers:
		if m.probe(now, probeEvery, e); !m.probing {
			e.Wake = max(e.Wake, m.probeSentAt.at+probeEvery)
		}
	default:
		e.Wake = now + blockingProbeInterval // another server may join
	}
}

// findReplacement returns a responsive server to switch to if the current attempt
// should be abandoned, or nil if the attempt should continue.
func (r *Request) findReplacement(now time.Duration) *member {
	m := r.server
	var unhealthyFor time.Duration // how long the server has been unresponsive or leaderless
	if m.probeOverdue(now) {
		unhealthyFor = now - max(m.silentSince.at, r.sentAt)
	}
	if m.leaderlessSince.set && m.probeRespondedAt.atOrAfter(r.sentAt) {
		unhealthyFor = max(unhealthyFor, m.probeRespondedAt.at-max(m.leaderlessSince.at, r.sentAt))
	}
	repeatable := r.opts.Read && !r.opts.Stream
	other := r.pool.findResponsive(now, r.sentAt, m, true)
	if other == nil && repeatable && m.probeOverdue(now) {
		other = r.pool.findResponsive(now, r.sentAt, m, false) // it can serve a stale read
	}
	if other == nil {
		return nil
	}
	grace, leaderAge := writeGrace, now-other.leaderKnownAt
	switch {
	case repeatable:
		grace = readGrace
	case leaderAge < leaderPropagationDelay:
		// The current server may not have learned of the new leader yet.
		return nil
	case leaderAge < recentElectionWindow && other.leader != m.Addr:
		// Another server was elected recently, which explains the delay.
		grace = electionGrace
	case r.opts.Stream:
		return nil // the upload itself may be delaying the probes
	}
	if unhealthyFor < grace+2*other.rtt {
		return nil
	}
	return other
}
