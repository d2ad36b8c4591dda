package swim

import (
	"time"

	"praetor/internal/lib/tracepoint"
)

// TraceEvent reports one step that a reader of the log wants to see.
type TraceEvent struct {
	At       time.Duration
	Node     string
	Step     *tracepoint.Kind             // identifies the step, whatever its words are: see StepSuspected
	Member   string                       // the other member that the step is about, or ""
	Accusers [maxConfirmations + 1]string // in StepFailed: the members whose suspicions counted
	What     string                       // the step in one sentence
}

// The steps that experiments and the simulator's rules look for.
var (
	// StepSuspected begins a suspicion of Member.
	StepSuspected = tracepoint.New("swim: %s is suspected by %s at incarnation %d")
	// StepFailed ends a suspicion: this member declares Member dead.
	StepFailed = tracepoint.New("swim: %s failed at incarnation %d: suspected for %v, accused by %s")
)

// The other steps that appear in the log, with their sentences.
var (
	// Other members.
	traceMemberJoined   = tracepoint.New("swim: %s joined at %v")
	traceMemberRejoined = tracepoint.New("swim: %s came back at %v, was %v")
	traceMemberRefuted  = tracepoint.New("swim: %s refuted at incarnation %d")
	traceMemberFailed   = tracepoint.New("swim: %s failed at incarnation %d, says %s")
	traceMemberLeft     = tracepoint.New("swim: %s %v at incarnation %d, says %s")
	traceMemberReaped   = tracepoint.New("swim: %s is forgotten, %v since %v")
	traceConflict       = tracepoint.New("swim: conflict: %s of node %s at %v is also claimed by node %s at %v")

	// This member.
	traceJoined              = tracepoint.New("swim: joined through %v at incarnation %d")
	traceJoinRejected        = tracepoint.New("swim: was not let in through %v: %s")
	traceJoinFailed          = tracepoint.New("swim: could not join through %v: %v")
	traceRefute              = tracepoint.New("swim: refutes being %v at incarnation %d")
	traceSupersedeFormerSelf = tracepoint.New("swim: outlives its incarnation %d at %v")
	traceLeave               = tracepoint.New("swim: leaves at incarnation %d")
	traceUserEvent           = tracepoint.New("swim: event %s at Lamport time %d: %d bytes")
)

// Rare branches that do not appear in the log. Tests must reach each of them.
var (
	// The failure detector.
	traceBuddyPing          = tracepoint.New("swim: pings a suspect and tells it of the suspicion")
	traceMissingNacks       = tracepoint.New("swim: a probe fails and nacks are missing")
	traceProbeConfirms      = tracepoint.New("swim: a failed probe confirms a suspicion")
	traceUnmatchedAck       = tracepoint.New("swim: gets an ack that no ping waits for")
	traceNackReceived       = tracepoint.New("swim: counts a nack")
	traceAckRelayed         = tracepoint.New("swim: relays an ack")
	traceNackSent           = tracepoint.New("swim: sends a nack")
	traceSuspicionConfirmed = tracepoint.New("swim: another accuser confirms a suspicion")
	traceSuspectWarned      = tracepoint.New("swim: warns a suspect before the end")
	traceIsolationEnded     = tracepoint.New("swim: hears others again after a silence")

	// News of members.
	traceDeadClaim            = tracepoint.New("swim: hears that a live member is dead")
	traceDeadRecordDowngraded = tracepoint.New("swim: doubts a death in a push-pull")
	traceAccusationInAck      = tracepoint.New("swim: tells a member that pings that it is held for dead")
	traceRefutationResent     = tracepoint.New("swim: answers an old accusation again")
	traceAddDeadOrLeft        = tracepoint.New("swim: learns of a member that has ended")
	traceReconnect            = tracepoint.New("swim: tries to reach a dead member")

	// Names.
	traceNameConflict          = tracepoint.New("swim: two nodes claim one name")
	traceNameReclaimed         = tracepoint.New("swim: another node takes over a free name")
	traceDuplicateFound        = tracepoint.New("swim: joins and finds itself at another address")
	traceJoinRaisesIncarnation = tracepoint.New("swim: joins above its former incarnation")
	traceAdmissionRejected     = tracepoint.New("swim: keeps newcomers out of the group")
	traceLeaveAlone            = tracepoint.New("swim: leaves with nobody to tell")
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

// String returns the member's name, for the sentences above.
func (m *member) String() string { return m.Name }
