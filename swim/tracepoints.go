package swim

import (
	"time"

	"praetor/internal/lib/tracepoint"
)

// TraceEvent reports one step that a reader of the log wants to see.
type TraceEvent struct {
	At       time.Duration
	Node     string
	Step     *tracepoint.Kind          // identifies the step, whatever its words are: see StepSuspected
	Member   string                    // the other member that the step is about, or ""
	Accusers [confirmations + 1]string // in StepFailed: the members whose suspicions counted
	What     string                    // the step in one sentence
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
	joined      = tracepoint.New("swim: %s joined at %v")
	cameBack    = tracepoint.New("swim: %s came back at %v, was %v")
	refuted     = tracepoint.New("swim: %s refuted at incarnation %d")
	heardFailed = tracepoint.New("swim: %s failed at incarnation %d, says %s")
	heardLeft   = tracepoint.New("swim: %s %v at incarnation %d, says %s")
	forgotten   = tracepoint.New("swim: %s is forgotten, %v since %v")
	conflicts   = tracepoint.New("swim: conflict: %s of node %s at %v is also claimed by node %s at %v")

	// This member.
	joins        = tracepoint.New("swim: joined through %v at incarnation %d")
	isRefused    = tracepoint.New("swim: was not let in through %v: %s")
	cannotJoin   = tracepoint.New("swim: could not join through %v: %v")
	refutes      = tracepoint.New("swim: refutes being %v at incarnation %d")
	outlives     = tracepoint.New("swim: outlives its incarnation %d at %v")
	leaves       = tracepoint.New("swim: leaves at incarnation %d")
	takesInEvent = tracepoint.New("swim: event %s at Lamport time %d: %d bytes")
)

// Rare branches that do not appear in the log. Tests must reach each of them.
var (
	// The failure detector.
	tellsSuspect  = tracepoint.New("swim: pings a suspect and tells it of the suspicion")
	blamesItself  = tracepoint.New("swim: a probe fails and nacks are missing")
	probeConfirms = tracepoint.New("swim: a failed probe confirms a suspicion")
	getsLateAck   = tracepoint.New("swim: gets an ack that no ping waits for")
	countsNack    = tracepoint.New("swim: counts a nack")
	relaysAck     = tracepoint.New("swim: relays an ack")
	sendsNack     = tracepoint.New("swim: sends a nack")
	confirms      = tracepoint.New("swim: another accuser confirms a suspicion")
	warnsSuspect  = tracepoint.New("swim: warns a suspect before the end")
	hearsAgain    = tracepoint.New("swim: hears others again after a silence")

	// News of members.
	hearsOfDeath = tracepoint.New("swim: hears that a live member is dead")
	doubtsDeath  = tracepoint.New("swim: doubts a death in a push-pull")
	tellsAccused = tracepoint.New("swim: tells a member that pings that it is held for dead")
	refutesAgain = tracepoint.New("swim: answers an old accusation again")
	learnsEnded  = tracepoint.New("swim: learns of a member that has ended")
	reconnects   = tracepoint.New("swim: tries to reach a dead member")

	// Names.
	meetsRival     = tracepoint.New("swim: two nodes claim one name")
	nameTaken      = tracepoint.New("swim: another node takes over a free name")
	findsDuplicate = tracepoint.New("swim: joins and finds itself at another address")
	joinOutlives   = tracepoint.New("swim: joins above its former incarnation")
	keepsOut       = tracepoint.New("swim: keeps newcomers out of the group")
	leavesAlone    = tracepoint.New("swim: leaves with nobody to tell")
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
