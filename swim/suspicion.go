package swim

import (
	"math"
	"slices"
	"strings"
	"time"
)

// maxConfirmations is K of lifeguard IV-B: how many accusers beyond the first
// bring a suspicion down to its shortest time.
const maxConfirmations = 3

// A suspicion runs while a member is Suspect. At its end the member is
// declared dead, unless it has refuted.
//
// A suspicion starts long, and each independent accuser shortens it. If one
// slow member suspects everybody, nobody agrees, and the suspects have time to
// refute. A dead member is accused by all:
//
//	timeout   max |*
//	              |      *
//	              |           *
//	          min |_________________*______
//	               0     1     2    3 = K   confirmations
type suspicion struct {
	start    time.Duration
	min, max time.Duration
	k        int      // how many confirmations bring the timeout to min
	accusers accusers // the first accuser and those that confirmed, at most k+1
	declared bool     // another member has already declared the suspect dead

	warnBefore time.Duration // how long before the end the suspect is warned; 0: never
	warnedAt   time.Duration // when the suspect was warned, or Never
}

// accusers holds the names of the members that suspect another one.
type accusers []string

// String lists the names.
func (a accusers) String() string { return strings.Join(a, ", ") }

// due returns when the suspicion ends. If another member has already declared
// the suspect dead, this member need not wait for confirmations. It also takes
// a tenth off the shortest time, because the news of the suspicion took a
// while to arrive.
func (s *suspicion) due() time.Duration {
	due := s.start + suspicionTimeout(s.min, s.max, len(s.accusers)-1, s.k)
	switch {
	case s.declared:
		due = s.start + s.min*9/10
	case s.warnedAt != Never:
		due = max(due, s.warnedAt+s.warnBefore)
	}
	return due
}

// nextAction returns when to warn the suspect or, if that is not to be done, when
// the suspicion ends. A suspect that k other members have accused too gets no
// warning: it would not answer.
func (s *suspicion) nextAction() time.Duration {
	if s.warnBefore == 0 || s.warnedAt != Never || s.k > 0 && len(s.accusers) > s.k {
		return s.due()
	}
	return s.due() - s.warnBefore
}

// confirm adds an accuser. It reports whether the confirmation counts: the
// accuser is new, and fewer than k have confirmed so far.
func (s *suspicion) confirm(accuser string) bool {
	if len(s.accusers) > s.k || slices.Contains(s.accusers, accuser) {
		return false
	}
	s.accusers = append(s.accusers, accuser)
	return true
}

// suspicionTimeout is the formula of lifeguard IV-B. It falls from most
// without a confirmation to least with k of them. It falls with the logarithm,
// so the first confirmations count most.
func suspicionTimeout(shortest, longest time.Duration, confirmed, k int) time.Duration {
	if k < 1 {
		return shortest
	}
	fraction := math.Log(float64(confirmed+1)) / math.Log(float64(k+1))
	return max(shortest, longest-time.Duration(fraction*float64(longest-shortest)))
}

// minSuspicionTimeout is Min of lifeguard IV-B in a group of n live members.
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
	// Waiting for confirmations makes sense only if K others can confirm. Three
	// members cannot: the suspect, its accuser and this member.
	if !p.cfg.Disable.Suspicion && n-2 >= maxConfirmations {
		s.max, s.k = shortest*time.Duration(p.cfg.SuspicionMaxMult), maxConfirmations
	}
	return s
}

// suspects holds the members under suspicion, oldest suspicion first.
type suspects struct {
	list []*member
	due  time.Duration // when to warn one of them or declare it dead, or Never
}

func (s *suspects) add(m *member) {
	s.list = append(s.list, m)
	s.refresh()
}

func (s *suspects) remove(m *member) {
	if i := slices.Index(s.list, m); i >= 0 {
		s.list = slices.Delete(s.list, i, i+1)
		s.refresh()
	}
}

// refresh recomputes due after a suspicion has begun, ended or become shorter.
func (s *suspects) refresh() {
	s.due = Never
	for _, m := range s.list {
		s.due = min(s.due, m.suspicion.nextAction())
	}
}

// expired returns the first suspect that must be warned or declared dead now,
// or nil.
func (s *suspects) expired(now time.Duration) *member {
	if now < s.due {
		return nil
	}
	for _, m := range s.list {
		if now >= m.suspicion.nextAction() {
			return m
		}
	}
	return nil
}

// tickSuspects warns suspects shortly before the end, and declares those dead
// that did not refute in time.
func (p *Pool) tickSuspects() {
	for {
		m := p.suspects.expired(p.now)
		if m == nil {
			return
		}
		if s := m.suspicion; s.nextAction() != s.due() {
			p.warnSuspect(m)
			continue
		}
		p.trace(StepFailed, m, m.Incarnation, (p.now - m.suspicion.start).Round(time.Millisecond), m.suspicion.accusers)
		p.markDeadOrLeft(m, versionedState{Dead, m.Incarnation}, p.self.Name)
	}
}

// warnSuspect tells a suspect that it is about to be declared dead. If either member
// was cut off for a moment, the suspicion or its refutation may have been
// lost.
func (p *Pool) warnSuspect(m *member) {
	traceSuspectWarned.Hit()
	m.suspicion.warnedAt = p.now
	p.suspects.refresh()
	p.sendAccusation(m)
}

// sendAccusation tells m what this member believes about it, so that m can refute.
func (p *Pool) sendAccusation(m *member) { p.send(m.Addr, appendClaim(nil, m, p.self.Name)) }

// A silence is a time in which this member hears from nobody: neither from the
// member that it probes nor from any other. Either all others are down, or
// this member is cut off itself. The first message after the silence shows
// that it was cut off.
type silence struct {
	lastContact time.Duration // when a message of another member last arrived
	isolated    bool          // a probe has failed since then, and no message arrived during it
}

// recordContact notes that a message of another member has arrived. If that ends
// a silence, this member was the one that was cut off. The members that it
// accused meanwhile could neither hear of it nor refute it, so it tells them
// now.
func (p *Pool) recordContact() {
	since := p.lastContact
	p.lastContact = p.now
	if !p.isolated {
		return
	}
	p.isolated = false
	traceIsolationEnded.Hit()
	for _, m := range p.members.ring {
		if m.State == Suspect || m.State == Dead && m.changed > since {
			p.sendAccusation(m)
		}
	}
}
