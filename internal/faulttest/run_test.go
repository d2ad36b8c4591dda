package faulttest

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"praetor/internal/dev/testdepth"
)

// An invariant is a guarantee that users can rely on.
type invariant string

const (
	linearizable     invariant = "histories are linearizable"
	durable          invariant = "no acknowledged write is lost"
	appliedOnce      invariant = "no write is applied twice"
	singleLockHolder invariant = "a lock never has two holders"
	neverAbsent      invariant = "no read reports long-committed data as absent"
	boundedStale     invariant = "a stale read is no older than its staleness limit"
	revoked          invariant = "a revoked credential stops working within the documented time"
	authorized       invariant = "a credential grants exactly its permissions"
	available        invariant = "a request succeeds if a healthy server is reachable"
	survivesOutage   invariant = "DNS serves the last known result while no server responds"
	recovers         invariant = "the cluster becomes healthy after the faults end"
	staysUp          invariant = "an agent does not exit unexpectedly"
	noPanic          invariant = "no request makes a handler panic"
	quorumServes     invariant = "no non-voter stops a healthy quorum from serving"
	sameState        invariant = "running servers hold the same state at the same index"
	adviceWorks      invariant = "following an agent's advice ends its refusal to serve"
	wholeResponses   invariant = "a partial response is never presented as complete"
	progresses       invariant = "a transfer that makes progress finishes"
	independent      invariant = "a slow transfer does not hold up other requests"
	released         invariant = "an agent releases the requests that users abandon or stall"
	catchesUp        invariant = "cached results catch up within seconds of an outage"
	noStampede       invariant = "a failover costs each agent few connections and requests"
	stableLeader     invariant = "only the loss or transfer of leadership causes an election"
	queriesSurvive   invariant = "a blocking query survives any single failure"
	detectsFailures  invariant = "agents that fail together are soon critical"
	monotonic        invariant = "a query's index never decreases, and identifies its result"
	wakesPromptly    invariant = "a blocking query returns soon after a change that its agent can see"
	boundedLag       invariant = "stale reads and DNS are current while a server with a leader is reachable"
	truthfulHealth   invariant = "a check's status in the catalog follows its target"
	noLeaks          invariant = "an idle agent holds no goroutine, connection or waiter without an owner"
	documented       invariant = "the API behaves as documented"
)

// A violation is evidence that an invariant does not hold.
type violation struct {
	invariant invariant
	detail    string
}

// A run is the execution of one seed. It records the timeline and the violation that
// ended it.
type run struct {
	layout
	seed      uint64
	dir       string // directory for the agents' files
	startTime time.Time
	logs      io.Writer // receives the agents' logs; may be nil

	ctx   context.Context // canceled at the end of the run or at the first violation
	abort context.CancelFunc

	mu             sync.Mutex
	schedule       []string  // the faults and other actions so far, for the failure report
	injected       []string  // names of the faults injected so far
	stableSince    time.Time // when the cluster last became healthy; zero during a fault
	rollbackSeq    int       // incremented when allowRollback starts and ends, so odd while it runs
	postconditions []*postcondition
	warnings       map[string][]string // what each agent has logged at level Warn or above since it started
	failure        *failure
}

// A failure is a violation with the requests that led to it.
type failure struct {
	violation
	at    time.Duration
	trace []string
	known *knownFailure
}

func (r *run) now() time.Duration { return time.Since(r.startTime) }

func (r *run) formatLine(format string, args ...any) string {
	return fmt.Sprintf("%8.3fs  ", r.now().Seconds()) + fmt.Sprintf(format, args...)
}

// logAction adds a line to the fault schedule that a failure report shows.
func (r *run) logAction(format string, args ...any) {
	line := r.formatLine(format, args...)
	r.locked(func() {
		if r.ctx.Err() == nil {
			r.schedule = append(r.schedule, line)
		}
	})
	if r.logs != nil {
		fmt.Fprintln(r.logs, line)
	}
}

func (r *run) locked(f func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f()
}

// report records a violation and ends the run, unless the violation is a known
// transient failure.
func (r *run) report(v violation, trace []string) {
	r.locked(func() {
		if r.ctx.Err() != nil {
			return
		}
		f := &failure{v, r.now(), trace, r.matchKnownFailure(v)}
		if r.failure = f; f.known == nil || !f.known.transient {
			r.abort()
		}
	})
}

// isStableSince reports whether the cluster has been healthy and free of faults from
// time t until now.
func (r *run) isStableSince(t time.Time) (stable bool) {
	r.locked(func() { stable = !r.stableSince.IsZero() && !r.stableSince.After(t) })
	return stable
}

// hasInjected reports whether the named fault has been injected in this run.
func (r *run) hasInjected(fault string) (found bool) {
	r.locked(func() { found = slices.Contains(r.injected, fault) })
	return found
}

// failsNodeChecks reports whether a fault so far gives an agent a critical node check, which
// makes all its services unhealthy.
func (r *run) failsNodeChecks() bool {
	return r.hasInjected("put a node into maintenance") || r.hasInjected("restart an agent before a TTL check reports")
}

// markUnstable records the start of a fault.
func (r *run) markUnstable() { r.locked(func() { r.stableSince = time.Time{} }) }

// allowRollback runs f, which may legitimately discard recent writes. Workloads that
// overlap f are not checked. The postconditions of workloads that finished before f
// must still hold.
func (r *run) allowRollback(f func()) {
	r.locked(func() { r.rollbackSeq++ })
	defer r.locked(func() { r.rollbackSeq++ })
	f()
}

// logger returns a logger for one run of the named agent. It records warnings, and
// prints all messages with the run's virtual time if the run has logs.
func (r *run) logger(name string) *slog.Logger {
	r.locked(func() { delete(r.warnings, name) })
	warnings := slog.NewTextHandler(warningWriter{r, name}, &slog.HandlerOptions{Level: slog.LevelWarn})
	if r.logs == nil {
		return slog.New(warnings)
	}
	return slog.New(slog.NewMultiHandler(warnings, slog.NewTextHandler(logWriter{r, name}, &slog.HandlerOptions{
		Level: slog.LevelDebug,
		ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
			if a.Key == slog.TimeKey {
				return slog.Attr{}
			}
			return a
		},
	})))
}

type warningWriter logWriter

func (w warningWriter) Write(b []byte) (int, error) {
	w.locked(func() { w.warnings[w.name] = append(w.warnings[w.name], strings.TrimSpace(string(b))) })
	if bytes.Contains(b, []byte("panic")) { // the agent survives it, and a user may see only an error
		w.report(violation{noPanic, fmt.Sprintf("%s logged %s", w.name, b)}, nil)
	}
	return len(b), nil
}

func (r *run) warningsOf(name string) (lines []string) {
	r.locked(func() { lines = slices.Clone(r.warnings[name]) })
	return lines
}

type logWriter struct {
	*run
	name string
}

func (w logWriter) Write(b []byte) (int, error) {
	return io.WriteString(w.logs, w.formatLine("    %s %s", w.name, b))
}

// failureReport describes the run's failure and how to reproduce it. flags are any
// additional flags that the test t needs to select this run.
func (r *run) failureReport(t *testing.T, flags ...string) string {
	f := r.failure
	pattern := "'^" + strings.ReplaceAll(regexp.QuoteMeta(t.Name()), "/", "$/^") + "$'"
	command := strings.Join(append([]string{"go test ./internal/faulttest -run", pattern, "-logs"}, flags...), " ")
	if testdepth.Full() {
		command = "PRAETOR_TEST=full " + command
	}
	return fmt.Sprintf("seed %d violates %q at %.3fs:\n%s\n\ncluster: %+v\n\nfault schedule:\n%s\n\nthe user's last requests:\n%s\n\n"+
		"to reproduce with the agents' logs (goroutine scheduling varies, so add -count if it passes):\n  %s",
		r.seed, f.invariant, f.at.Seconds(), f.detail, r.layout, strings.Join(r.schedule, "\n"), strings.Join(f.trace, "\n"), command)
}

// scratchDir creates a directory for the agents' small files. Because they are synced
// often, it uses an in-memory file system if one is available.
func scratchDir() string {
	if dir, err := os.MkdirTemp("/dev/shm", "praetor-"); err == nil {
		return dir
	}
	return must(os.MkdirTemp("", "praetor-"))
}

func panicOnError(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](v T, err error) T {
	panicOnError(err)
	return v
}

func pick[T any](rng *rand.Rand, choices ...T) T { return choices[rng.IntN(len(choices))] }

func shuffled[T any](rng *rand.Rand, list []T) []T {
	list = append([]T(nil), list...)
	rng.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	return list
}

func randomDuration(rng *rand.Rand, lo, hi time.Duration) time.Duration {
	return lo + time.Duration(rng.Int64N(int64(hi-lo)+1))
}

func toInt(b bool) int {
	if b {
		return 1
	}
	return 0
}
