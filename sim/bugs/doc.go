// Package bugs measures how good the simulator is at finding bugs. It plants a
// known bug in the production code, runs random scenarios until a checker detects
// it, and counts how many seeds that took. The package is exported only for the
// project's own commands, so users should not import it.
//
//	NAME.txt    the bug: description, broken guarantee, expected checker, and diff
//	   |  Plant applies one bug; merge puts all in one build, each behind a switch
//	   v
//	go build -overlay    a simulator with the bugs; no project file is modified
//	   |
//	   +-- sim run SCENARIO       does a built-in scenario catch it?
//	   +-- sim search -seeds N    how many random seeds does it take?
//	   |
//	   v
//	the kill matrix: bug, section, expected checker, actual checker, seeds, time
//
// The simplest use is
//
//	go run ./cmd/sim bugs -seeds 1000
//	go run ./cmd/sim bugs -only commits-an-old-term
//
// Planted bugs are realistic mistakes: an off-by-one comparison, a missing check,
// or a step done too early. The buggy code usually works, and the simulator has to
// find a schedule that exposes it. A bug that is never caught means that a fault, a
// workload, or a checker is missing. A checker that never catches a bug on its own
// is untested.
//
// A bug counts as caught only if the same seed passes without the bug. The score
// counts only random search. The scenarios, whose authors knew the bugs, are
// reported separately.
//
// The bugs in this directory were known when the invariants were written, so their
// score is optimistic. The bugs in the blind directory were written without looking
// at the simulator, and no invariant or run may be tuned for them:
//
//	go run ./cmd/sim bugs -dir sim/bugs/blind -seeds 300 -scenarios=false
//
// Bugs with the scope "agent" are in code that the simulator does not run. For them,
// the search uses the random fault tests of whole agents in internal/faulttest. Bugs with
// the scope "tests" first face the tests of every package that contains them, and the
// simulator's first 100 seeds and its scenarios. In both cases, -seeds is the number of
// seeds for the fault tests:
//
//	go run ./cmd/sim bugs -dir sim/bugs/agents -seeds 32
//
// These tests are slow, so each runs once with all surviving bugs enabled, and a failure
// is bisected until one bug causes it alone. Bugs can mask each other, so the score is a
// lower bound. To try a survivor by itself, use -only.
//
// Some invariants check end-to-end results, so under random faults a lower-level
// invariant detects a bug first. A bug that is meant for an end-to-end invariant
// therefore comes with its own scenario, called its story. In the story, that invariant
// must be the first to fail; otherwise planting the bug is an error. As a result, every
// invariant is the first to detect some bug.
//
// The bugs are also the benchmark for the shrinker. The command
//
//	go run ./cmd/sim bugs -shrink -only raft
//
// shrinks the first failing random run of each bug. It reports how many faults,
// nodes, and requests remain, the length of the failure's explanation, and the time
// taken. A shrunk scenario that also fails without the bug does not count, because
// it no longer demonstrates the bug.
//
// This package's tests fail if an edit's old lines do not occur exactly once in the
// code, or if the edit does not compile. When you change the code, update the bugs
// that touch it.
//
// # The record
//
// The file record.tsv lists the runs that catch each bug, and the kill matrix is
// generated from it. CI repeats only those runs:
//
//	go run ./cmd/sim bugs -replay -strict    # check
//	go run ./cmd/sim bugs -replay -record    # refresh what has changed
//	go run ./cmd/sim bugs -record            # search for every bug from seed 1
//
// A change to a core shifts the schedules, so some recorded runs stop catching their
// bugs. That is not a failure: the replay searches for those bugs alone, and prints the
// command that refreshes the record. With -strict, it fails if nothing catches a bug that
// is not marked as rare, or if an invariant is not the first to catch any bug.
//
// # Bugs that are not included
//
// Some classic bugs violate no guarantee in this design:
//
//   - A follower commits up to the end of its log instead of the last entry that
//     the request verified. The leader's hints make it resume exactly where the
//     logs diverge, so no stale entries remain after a request. The same bug in
//     heartbeats, which verify nothing, is included.
//   - Members are pinged in the same order on every pass. The bound of 2n-1
//     periods still holds.
//   - The term and the vote are persisted separately. Both are in one record on
//     disk. Bugs that fail to write either one are included.
//   - Votes are delivered twice. A candidate tracks votes by voter.
//   - Two voters change at the same time without a joint configuration. The leader
//     never changes more than one.
//   - A log segment is dropped one entry too early. The snapshot covers that
//     entry, which was retained only for slow followers.
//   - A snapshot is installed over a longer log. A leader sends a snapshot only to
//     a server whose log ends or diverges before it, and nothing overtakes it on
//     an ordered connection.
//   - A joining member keeps an incarnation that the pool considers dead. When the join
//     response reports the member as dead, the member refutes it like any other report
//     of its death.
//   - A leader renews sessions without a lease. It steps down after an election
//     timeout without a majority, and its successor waits one and a half TTLs from
//     then. The tests in package server cover this case.
package bugs
