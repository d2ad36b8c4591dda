package api

import (
	"cmp"
	"context"
	"reflect"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"time"

	"praetor/internal/access"
	"praetor/internal/iopolicy/blocking"
	"praetor/internal/lib/progress"
	"praetor/internal/lib/radix"
	"praetor/internal/state"
)

// A readFunc computes a result and its index from a view. If w is not nil, the function
// must register w on all the data it reads, because only changes to that data wake a
// blocking query. It must not block.
type readFunc func(v *state.View, w *radix.Waiter) (value any, index uint64)

// Wait times for blocking queries.
const (
	defaultWait   = 5 * time.Minute
	maxWait       = 10 * time.Minute
	jitterDivisor = 16 // up to 1/16 of the wait time is added as jitter
)

// read performs a read of the replicated state in the requested consistency mode. The
// read may be a blocking query.
//
//	client                        agent
//	GET /v1/kv/a          --->    evaluate: "x" at index 7
//	                      <---    X-Consul-Index: 7, "x"
//	GET /v1/kv/a?index=7  --->    evaluate: still index 7. Watch key a.
//	                              ... a write to b does not wake the query ...
//	                              ... a write to a: evaluate again: "y" at index 9
//	                      <---    X-Consul-Index: 9, "y"
func (a *API) read(c *call, eval readFunc) (any, error) {
	if _, err := a.viewForRead(c); err != nil {
		return nil, err
	}
	value, index, err := a.evalBlocking(c, a.withAuthorization(c, c.withSlot(eval)))
	if r, ok := value.(abortRead); ok {
		err = r.error
	}
	// A server that has not caught up since its restart cannot report data as absent.
	if absenceErr := state.ConfirmAbsence(a.cfg.Store); absenceErr != nil && isEmpty(reflect.ValueOf(value)) {
		err = cmp.Or(err, absenceErr)
	}
	if err != nil {
		return nil, err
	}
	if changes, ok := value.(changesResponse); ok {
		index = changes.index
	}
	a.setReadHeaders(c, index)
	return value, nil
}

// isEmpty reports whether the result of a read contains no data.
func isEmpty(v reflect.Value) bool {
	switch v.Kind() {
	case reflect.Invalid:
		return true
	case reflect.Slice, reflect.Map:
		// an empty raw value still means that the key exists
		return v.Len() == 0 && v.Type() != reflect.TypeFor[rawValue]()
	case reflect.Struct:
		for i := range v.NumField() {
			if !isEmpty(v.Field(i)) {
				return false
			}
		}
		return true
	}
	return v.IsZero()
}

// viewForRead waits until this server may serve the read (see state.AdmitRead) and
// returns the state to read. It sets c.mode to the mode in which the read is served.
func (a *API) viewForRead(c *call) (_ *state.View, err error) {
	mode, maxStale := a.readMode(c)
	if c.passedBarrier && mode == state.Default { // the ACL check has already waited for this barrier
		c.mode = mode
	} else if c.mode, err = state.AdmitRead(c.r.Context(), a.cfg.Store, mode, maxStale); err != nil {
		return nil, err
	}
	if time.Since(c.entered) > time.Millisecond { // it may have waited with thousands of others for a leader
		c.lane.Wait()
	}
	return a.cfg.Store.View(), nil
}

// readMode returns the requested consistency mode and the staleness limit, or 0 if
// there is no limit. If Config.DiscoveryMaxStale is set, catalog and health reads
// default to stale.
func (a *API) readMode(c *call) (state.ReadMode, time.Duration) {
	maxStale := c.params.duration("max_stale")
	if c.params.mode == state.Default && c.isDiscovery && !c.params.flag("leader") {
		maxStale = a.cfg.DiscoveryMaxStale
	}
	if maxStale == 0 {
		return c.params.mode, 0
	}
	return state.Stale, maxStale
}

// canServeStale reports whether the read could be served now without a leader.
func (a *API) canServeStale(c *call) bool {
	mode, maxStale := a.readMode(c)
	if mode != state.Stale || maxStale == 0 {
		return mode == state.Stale
	}
	_, age := a.cfg.Store.Contact()
	return age <= maxStale
}

// isDiscoveryPath reports whether path concerns nodes, services or checks.
func isDiscoveryPath(path string) bool {
	return strings.HasPrefix(path, "/v1/catalog/") || strings.HasPrefix(path, "/v1/health/") ||
		strings.HasPrefix(path, queryPath)
}

// evalBlocking runs eval on the latest view, and again whenever the data that eval read
// changes. It returns when the index exceeds ?index and the result differs from the
// client's, or when ?wait expires.
//
// A single barrier before the first evaluation ensures that the first view is at least
// as recent as the request. Every later view is newer and was the cluster's latest
// state at some point after the request began, so the result is linearizable.
func (a *API) evalBlocking(c *call, eval readFunc) (any, uint64, error) {
	q := blocking.Query{Index: c.params.number("index")}
	if !a.mustWait(c, &q) {
		value, index := eval(a.cfg.Store.View(), nil)
		return value, index, nil
	}
	var value any
	var index uint64
	var changed bool
	var w *watch
	defer func() { w.stop() }()
	err := a.await(c, func() (<-chan struct{}, bool) {
		w.stop()
		w = newWatch(&a.waker)
		view, prevCaller := a.cfg.Store.View(), c.caller
		value, index = eval(view, w.waiter)
		_, aborted := value.(abortRead)
		changed = aborted || q.Changed(view, value, index, prevCaller.Fingerprint() != c.caller.Fingerprint())
		return w.changed, changed
	})
	if err == nil && !changed {
		// the cluster may have been recovered without this server during the wait
		err = a.cfg.Store.Barrier(c.r.Context(), state.Stale)
	}
	if err == nil && !changed {
		value, index = eval(a.cfg.Store.View(), nil) // the same result may now have a higher index
	}
	return value, index, err
}

// mustWait reports whether a query must wait for a change.
func (a *API) mustWait(c *call, q *blocking.Query) bool {
	action := q.Begin(c.mode, a.cfg.Store.View())
	if action == blocking.AskLeader {
		ctx, cancel := context.WithTimeout(c.r.Context(), blocking.LeaderTimeout)
		defer cancel()
		err := a.cfg.Store.Barrier(ctx, state.Default)
		action = q.AfterLeaderCheck(err, a.cfg.Store.View())
	}
	return action == blocking.Wait
}

// await implements the waiting part of a blocking query. It calls poll, and calls it
// again each time the returned channel is ready, until poll reports done or ?wait
// expires or the client stops sending. It returns an error if the request is canceled.
func (a *API) await(c *call, poll func() (changed <-chan struct{}, done bool)) error {
	defer a.waiting.Add(-1)
	if a.waiting.Add(1) > int64(a.cfg.MaxWaiting) {
		return errTooManyWaiting
	}
	c.waited = true
	timeout := time.NewTimer(a.waitTime(c))
	defer timeout.Stop()
	changed, done := poll()
	for !done {
		select {
		case <-changed:
			c.lane.Wait()
			changed, done = poll()
		case <-timeout.C:
			c.lane.Wait()
			return nil
		case <-progress.UntilHangup(c.w, c.r).Done():
			c.lane.Wait()              // all the queries of an agent end with its connection
			return c.r.Context().Err() // nil if the client may still be waiting for a response
		}
	}
	return nil
}

// waitTime returns how long a blocking query may wait, including jitter.
func (a *API) waitTime(c *call) time.Duration {
	wait := min(cmp.Or(c.params.duration("wait"), defaultWait), maxWait)
	if maxJitter := wait / jitterDivisor; maxJitter > 0 {
		wait += a.cfg.Jitter(maxJitter)
	}
	return wait
}

// setReadHeaders sets the headers that describe the response's freshness. The index is
// never 0, because a query with ?index=0 does not block.
func (a *API) setReadHeaders(c *call, index uint64) {
	knownLeader, age := a.cfg.Store.Contact()
	h := c.w.Header()
	values := []string{ // one allocation for all headers
		strconv.FormatUint(max(index, 1), 10), strconv.FormatBool(knownLeader),
		strconv.FormatInt(age.Milliseconds(), 10), modeNames[c.mode],
	}
	h["X-Consul-Index"], h["X-Consul-Knownleader"] = values[0:1:1], values[1:2:2]
	h["X-Consul-Lastcontact"], h["X-Consul-Effective-Consistency"] = values[2:3:3], values[3:4:4]
	if c.params.flag("cached") {
		h.Set("X-Cache", "MISS")
	}
}

// modeNames holds the query parameter that selects each mode.
var modeNames = [...]string{state.Default: "leader", state.Stale: "stale", state.Consistent: "consistent"}

// submit appends a command to the log on behalf of the caller, whose accessor ID history
// records as the writer. If the state machine rejects the command, submit returns an
// Invalidf error along with the result.
func (a *API) submit(c *call, cmd []byte) (state.Result, error) {
	res, err := a.cfg.Store.Write(access.WithWriter(c.r.Context(), c.caller), cmd)
	if err == nil && res.Err != "" {
		err = Invalidf("%s", res.Err)
	}
	return res, err
}

// write is like submit, but reports only whether the command's condition held.
func (a *API) write(c *call, cmd []byte) (bool, error) {
	res, err := a.submit(c, cmd)
	return res.OK, err
}

// A watch notifies a blocking query, at most once, that data it read from the Store has
// changed.
type watch struct {
	waiter  *radix.Waiter
	changed chan struct{} // buffered, so the single send never blocks
}

// newWatch returns a watch that is woken through w.
func newWatch(w *waker) *watch {
	wt := &watch{changed: make(chan struct{}, 1)}
	wt.waiter = radix.NewWaiter(func() { w.wake(wt) })
	return wt
}

// stop cancels the watch. It does nothing if wt is nil.
func (wt *watch) stop() {
	if wt != nil {
		wt.waiter.Stop()
	}
}

// A waker wakes blocking queries in small batches. One write may affect thousands of
// queries. If they all became runnable at once, every other goroutine in the agent
// would queue behind them, including the one that runs Raft and wakes them. Writes
// would stall for seconds, and the other servers might conclude that the leader had
// failed.
type waker struct {
	mu      sync.Mutex
	queue   []*watch // guarded by mu
	running bool     // guarded by mu; whether a goroutine is draining queue
}

// wakeBatchSize is the number of watches to wake before yielding to other goroutines.
const wakeBatchSize = 64

// wake queues a notification for wt. It never blocks.
func (w *waker) wake(wt *watch) {
	w.mu.Lock()
	w.queue = append(w.queue, wt)
	start := !w.running
	w.running = true
	w.mu.Unlock()
	if start {
		go w.run()
	}
}

// run wakes the queued watches and returns when the queue is empty.
func (w *waker) run() {
	for {
		w.mu.Lock()
		batch := w.queue
		w.queue = nil
		w.running = len(batch) > 0
		w.mu.Unlock()
		if len(batch) == 0 {
			return
		}
		for i, wt := range batch {
			wt.changed <- struct{}{}
			if i%wakeBatchSize == wakeBatchSize-1 {
				runtime.Gosched()
			}
		}
	}
}
