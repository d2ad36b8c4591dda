package swim

import (
	"math"
	"slices"
	"strings"
	"time"
)

// maxConfirmations is K in lifeguard IV-B: the number of accusers beyond the first that
// reduce a suspicion to its minimum timeout.
const maxConfirmations = 3

// A suspicion is the timer that runs while a member is Suspect. When it expires, the
// member is declared dead unless it has refuted.
//
// The timeout starts long, and each independent accuser shortens it. If one slow member
// suspects all its peers, no other member confirms, and the suspects have time to
// refute. A member that is really dead is accused by every peer:
//
//	timeout   max |*
//	              |      *
//	              |           *
//	          min |_________________*______
//	               0     1     2    3 = K   confirmations
type suspicion struct {
	start               time.Duration
	min, max            time.Duration
	neededConfirmations int      // K: confirmations that bring the timeout to min
	accusers            accusers // the first accuser and up to K that confirmed
	declaredDead        bool     // another member has already declared the suspect dead

	warnBefore time.Duration // how long before expiry to warn the suspect; 0 means never
	warnedAt   time.Duration // when the suspect was warned, or Never
}

// accusers holds the names of the members that suspect a given member.
type accusers []string

// String lists the names.
func (a accusers) String() string { return strings.Join(a, ", ") }

// expiresAt returns when the suspicion expires. If another member has already declared
// the suspect dead, there is no need to wait for confirmations, and the minimum timeout
// is reduced by a tenth to allow for the time that the suspicion took to arrive.
func (s *suspicion) expiresAt() time.Duration {
	expiry := s.start + suspicionTimeout(s.min, s.max, len(s.accusers)-1, s.neededConfirmations)
	switch {
	case s.declaredDead:
		expiry = s.start + s.min*9/10
	case s.warnedAt != Never:
		expiry = max(expiry, s.warnedAt+s.warnBefore)
	}
	return expiry
}

// nextActionAt returns when to warn the suspect or, if no warning is pending, when the
// suspicion expires. Even a suspect with K confirmations is warned, because all its
// accusers may have been on the other side of a partition that has since healed.
func (s *suspicion) nextActionAt() time.Duration {
	if s.warnBefore == 0 || s.warnedAt != Never {
		return s.expiresAt()
	}
	return s.expiresAt() - s.warnBefore
}

// confirm adds an accuser. It reports whether the confirmation counts, which requires
// that the accuser is new and that fewer than K have confirmed so far.
func (s *suspicion) confirm(accuser string) bool {
	if len(s.accusers) > s.neededConfirmations || slices.Contains(s.accusers, accuser) {
		return false
	}
	s.accusers = append(s.accusers, accuser)
	return true
}

// suspicionTimeout implements the formula in lifeguard IV-B. The timeout falls from
// longest with no confirmations to shortest with k. The decrease is logarithmic, so the
// first confirmations have the most effect.
func suspicionTimeout(shortest, longest time.Duration, confirmations, k int) time.Duration {
	if k < 1 {
		return shortest
	}
	fraction := math.Log(float64(confirmations+1)) / math.Log(float64(k+1))
	return max(shortest, longest-time.Duration(fraction*float64(longest-shortest)))
}

// minSuspicionTimeout returns Min from lifeguard IV-B for a pool of n live members.
func minSuspicionTimeout(mult, n int, interval time.Duration) time.Duration {
	scale := max(1, math.Log10(float64(max(n, 1))))
	return time.Duration(float64(mult) * scale * float64(interval))
}

// newSuspicion starts a suspicion that accuser has raised.
func (p *Pool) newSuspicion(accuser string) *suspicion {
	n := p.members.live
	shortest := minSuspicionTimeout(p.cfg.SuspicionMult, n, p.cfg.ProbeInterval)
	s := &suspicion{start: p.now, min: shortest, max: shortest, accusers: []string{accuser}, warnedAt: Never}
	if !p.cfg.Disable.Buddy {
		s.warnBefore = p.cfg.ProbeTimeout
	}
	// Wait for confirmations only if the pool has at least K live members besides the
	// suspect and its first accuser.
	if !p.cfg.Disable.Suspicion && n-2 >= maxConfirmations {
		s.max, s.neededConfirmations = shortest*time.Duration(p.cfg.SuspicionMaxMult), maxConfirmations
	}
	return s
}

// suspects holds the members under suspicion, oldest suspicion first.
type suspects struct {
	list         []*member
	nextActionAt time.Duration // time of the next warning or expiry, or Never
}

func (s *suspects) add(m *member) {
	s.list = append(s.list, m)
	s.updateNextAction()
}

func (s *suspects) remove(m *member) {
	if i := slices.Index(s.list, m); i >= 0 {
		s.list = slices.Delete(s.list, i, i+1)
		s.updateNextAction()
	}
}

// updateNextAction recomputes nextActionAt after a suspicion is added, removed or
// shortened.
func (s *suspects) updateNextAction() {
	s.nextActionAt = Never
	for _, m := range s.list {
		s.nextActionAt = min(s.nextActionAt, m.suspicion.nextActionAt())
	}
}

// firstDue returns the first suspect that must be warned or declared dead now, or nil.
func (s *suspects) firstDue(now time.Duration) *member {
	if now < s.nextActionAt {
		return nil
	}
	for _, m := range s.list {
		if now >= m.suspicion.nextActionAt() {
			return m
		}
	}
	return nil
}

// tickSuspects warns suspects shortly before their suspicion expires, and declares a
// suspect dead if it has not refuted in time.
func (p *Pool) tickSuspects() {
	for {
		m := p.suspects.firstDue(p.now)
		if m == nil {
			return
		}
		// If the next action comes before the expiry, it is the warning.
		if s := m.suspicion; s.nextActionAt() != s.expiresAt() {
			p.warnSuspect(m)
			continue
		}
		p.trace(StepFailed, m, m.Incarnation, (p.now - m.suspicion.start).Round(time.Millisecond), m.suspicion.accusers)
		p.markDeadOrLeft(m, versionedState{Dead, m.Incarnation}, p.self.Name)
	}
}

// warnSuspect notifies a suspect that it is about to be declared dead. The suspicion or
// its refutation may have been lost if either member was briefly partitioned.
func (p *Pool) warnSuspect(m *member) {
	traceSuspectWarned.Hit()
	m.suspicion.warnedAt = p.now
	p.suspects.updateNextAction()
	p.sendAccusation(m)
}

// sendAccusation sends m the state that this member has on record for m, so that m can
// refute it.
func (p *Pool) sendAccusation(m *member) { p.send(m.Addr, appendClaim(nil, m, p.self.Name)) }

// isolationDetector detects periods in which this member receives no messages from any
// peer. During such a period, either all peers are down or this member is partitioned.
// If a message arrives later, the cause was a partition.
type isolationDetector struct {
	lastContact time.Duration // when the last message from a peer arrived
	isolated    bool          // whether a probe has failed since lastContact
}

// recordContact records that a message from a peer has arrived. If this member was
// isolated, the accusations that it made during the isolation never arrived and could
// not be refuted, so recordContact resends them.
func (p *Pool) recordContact() {
	previousContact := p.lastContact
	p.lastContact = p.now
	if !p.isolated {
		return
	}
	p.isolated = false
	traceIsolationEnded.Hit()
	for _, m := range p.members.ring {
		if m.State == Suspect || m.State == Dead && m.stateChangedAt > previousContact {
			p.sendAccusation(m)
		}
	}
}
