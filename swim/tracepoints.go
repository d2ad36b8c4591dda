package swim

import (
	"time"

	"praetor/internal/lib/tracepoint"
)

// TraceEvent describes a protocol step that is worth logging.
type TraceEvent struct {
	At       time.Duration
	Node     string
	Step     *tracepoint.Kind             // identifies the step independently of its text; see StepSuspected
	Member   string                       // the peer that the step concerns, or ""
	Accusers [maxConfirmations + 1]string // for StepFailed: the accusers that were counted
	What     string                       // a one-sentence description
}

// Steps that experiments and the simulator's invariants match on.
var (
	// StepSuspected marks the start of a suspicion of Member.
	StepSuspected = tracepoint.New("swim: %s is suspected by %s at incarnation %d")
	// StepFailed marks the expiry of a suspicion: this member declares Member dead.
	StepFailed = tracepoint.New("swim: %s failed at incarnation %d: suspected for %v, accused by %s")
)

// The remaining logged steps.
var (
	// Other members.
	traceMemberJoined   = tracepoint.New("swim: %s joined at %v")
	traceMemberRejoined = tracepoint.New("swim: %s rejoined at %v, previously %v")
	traceMemberRefuted  = tracepoint.New("swim: %s refuted at incarnation %d")
	traceMemberFailed   = tracepoint.New("swim: %s failed at incarnation %d, reported by %s")
	traceMemberLeft     = tracepoint.New("swim: %s %v at incarnation %d, reported by %s")
	traceMemberReaped   = tracepoint.New("swim: reaped %s, %v since %v")
	traceConflict       = tracepoint.New(
		"swim: conflict: name %s, held by node %s at %v, is also claimed by node %s at %v")

	// This member.
	traceJoined              = tracepoint.New("swim: joined through %v at incarnation %d")
	traceJoinRejected        = tracepoint.New("swim: join through %v was rejected: %s")
	traceJoinFailed          = tracepoint.New("swim: could not join through %v: %v")
	traceRefute              = tracepoint.New("swim: refuting %v claim at incarnation %d")
	traceSupersedeFormerSelf = tracepoint.New("swim: superseding own previous incarnation %d at %v")
	traceLeave               = tracepoint.New("swim: leaving at incarnation %d")
	traceUserEvent           = tracepoint.New("swim: event %s at Lamport time %d: %d bytes")
)

// Rare branches that do not appear in the log. Tests must reach each of them.
var (
	// The failure detector.
	traceBuddyPing          = tracepoint.New("swim: includes the suspicion in a ping to the suspect")
	traceMissingNacks       = tracepoint.New("swim: a probe fails and no helper sends a nack")
	traceProbeConfirms      = tracepoint.New("swim: a failed probe confirms a suspicion")
	traceUnmatchedAck       = tracepoint.New("swim: receives an ack that matches no ping")
	traceNackReceived       = tracepoint.New("swim: counts a nack")
	traceAckRelayed         = tracepoint.New("swim: relays an ack")
	traceNackSent           = tracepoint.New("swim: sends a nack")
	traceSuspicionConfirmed = tracepoint.New("swim: another accuser confirms a suspicion")
	traceSuspectWarned      = tracepoint.New("swim: warns a suspect before the suspicion expires")
	traceIsolationEnded     = tracepoint.New("swim: receives a message after being isolated")

	// Membership updates.
	traceDeadClaim            = tracepoint.New("swim: receives a dead claim about a live member")
	traceDeadRecordDowngraded = tracepoint.New("swim: treats a dead record in a push-pull as a suspicion")
	traceAccusationInAck      = tracepoint.New("swim: notifies a pinging member that it is considered dead")
	traceRefutationResent     = tracepoint.New("swim: resends the refutation of a stale accusation")
	traceAddDeadOrLeft        = tracepoint.New("swim: learns of a member that has already failed or left")
	traceReconnect            = tracepoint.New("swim: tries to reach a dead member")

	// Names.
	traceNameConflict          = tracepoint.New("swim: two nodes claim one name")
	traceNameReclaimed         = tracepoint.New("swim: another node takes over a free name")
	traceDuplicateFound        = tracepoint.New("swim: finds its own name or ID at another address while joining")
	traceJoinRaisesIncarnation = tracepoint.New("swim: raises its incarnation while joining")
	traceAdmissionRejected     = tracepoint.New("swim: rejects new members")
	traceLeaveAlone            = tracepoint.New("swim: leaves with no peers to notify")
)

// trace reports a step to Config.Trace.
func (p *Pool) trace(step *tracepoint.Kind, args ...any) {
	step.Hit()
	if p.cfg.Trace == nil {
		return
	}
	e := TraceEvent{At: p.now, Node: p.self.Name, Step: step, What: step.Sentence(args...)}
	for _, a := range args {
		switch a := a.(type) {
		case *member:
			e.Member = a.Name
		case accusers:
			copy(e.Accusers[:], a)
		}
	}
	p.cfg.Trace(e)
}

// String returns the member's name, for use in trace messages.
func (m *member) String() string { return m.Name }
