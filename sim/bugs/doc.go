// Package bugs shows what the simulator is worth: it plants a known slip into
// the production code, plays random scenarios until a checker sees it, and
// counts how many seeds that took.
//
//	NAME.txt    the slip: what it is, what it breaks, who should see it, old and new lines
//	   |  Plant; merge: all of them, each with a switch, so that one build will do
//	   v
//	go build -overlay    a simulator with the slips in it; no file of the project is touched
//	   |
//	   +-- sim run SCENARIO       does a scenario that comes with the simulator see it?
//	   +-- sim search -seeds N    and after how many seeds does a random one?
//	   |
//	   v
//	the kill matrix: bug, section, expected checker, who caught it, seeds, time
//
// The simplest use is
//
//	go run ./cmd/sim bugs -seeds 1000
//	go run ./cmd/sim bugs -only commits-an-old-term
//
// A slip is the kind that a programmer makes: a comparison off by one, a check
// forgotten, a step too early. The code with it works on a good day; a schedule
// has to be found that shows it. So a bug that nobody catches says that a fault,
// a workload or a checker is missing, and a checker that catches nothing alone
// says that nobody knows whether it works.
//
// A bug counts as caught only if the simulator without it plays the very same
// seed well. The score is that of the search; the scenarios, which were written
// by people who knew the bugs, are shown beside it.
//
// The bugs in this folder were known while the rules were written, so their score
// is too good. Those in the folder blind were written without a look at the
// simulator, and no rule or run may be tuned for them:
//
//	go run ./cmd/sim bugs -dir sim/bugs/blind -seeds 300 -scenarios=false
//
// Bugs with the scope agent are in code that the simulator does not run. For those, the
// search is the random fault tests of whole agents in internal/faulttest. The folder agents has
// such bugs, and docs/how-it-is-built.md has their score:
//
//	go run ./cmd/sim bugs -dir sim/bugs/agents -seeds 200
//
// Some rules look at what comes of it all in the end: where random faults strike,
// a nearer rule sees a slip first. A bug that is there for such a rule has a story
// of its own, in which that rule is the first to see it; to plant the bug fails
// if another one is. So each rule is the first to see some bug, which is
// TestEveryInvariantCatchesSomeBugFirst's affair.
//
// The bugs are also what the shrinker is measured by:
//
//	go run ./cmd/sim bugs -shrink -only raft
//
// shrinks the first random run that each makes fail, and tells how many faults,
// nodes and requests are left, how long the story of the failure is and how long
// that took. A scenario that the code without the bug fails as well does not
// count: it has lost what it was to show.
//
// An edit whose old lines are not in the code exactly once fails the tests of
// this package, as does one that does not compile: who changes the code moves
// the bug along.
//
// CI plants them all for 300 seeds each, with -strict: it stops at the first
// that catches a bug, and fails if nobody does. A bug that says of itself why it
// is rare may survive that.
//
// # What is not here
//
// Some classics break no promise in this design:
//
//   - A follower that commits up to the end of its log, and not of what the
//     request checked: the leader's hints let it go on exactly where the logs
//     part, so that nothing of the old log is left behind a request. The same
//     slip in the heartbeat, which checks nothing, is here.
//   - Pings in the same order in each pass: the bound of 2n-1 periods holds.
//   - The term apart from the vote: both are one record on disk. That either
//     of them is not written is here.
//   - Votes that are delivered twice: a candidate keeps them by voter.
//   - Two voters changed at once without a joint configuration: the leader
//     never asks for more than one.
//   - A segment of the log that is dropped one entry too early: the snapshot
//     covers that entry, which was kept for slow followers only.
//   - A snapshot installed over a log that reaches further: a leader sends one
//     only to a server whose log ends, or differs, before it, and on a connection
//     that keeps the order nothing overtakes it.
//   - A joiner that keeps the incarnation which the group holds for dead: the same
//     answer that tells it so is taken for an accusation, and refuted.
//   - A snapshot that is older than what was committed: on a connection
//     that keeps the order none arrives.
//   - A leader that renews sessions without a lease: it leads no longer after an
//     election timeout without a majority, and whoever follows it counts one and
//     a half TTLs from then. The tests of package server have it.
package bugs
