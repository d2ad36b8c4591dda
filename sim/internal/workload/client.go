package workload

import (
	"fmt"
	"iter"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"praetor/internal/state"
	"praetor/kv"
	"praetor/sim/check"
	"praetor/sim/fault"
	"praetor/sim/history"
	"praetor/sim/kernel"
	"praetor/sim/scenario"
)

// A client sends requests to the cluster one at a time, with a short pause between
// them, and waits a limited time for each response. The checkers also see responses
// that arrive after the timeout, because a response must be correct even if no client
// is waiting for it.
type client struct {
	clientSpec
	*Set
	name         string
	num          int // zero-based
	group        int
	rand         *rand.Rand // generates requests
	faults       clientFaults
	observations map[string][]Observation // observations of each key or prefix, oldest first
	writes       int                      // number of writes so far, used to make values unique
	retry        *history.Ask             // a write with an unknown outcome, to be retried
	stopped      bool
}

// An Observation is what a response revealed about a key. A client needs it for
// conditional writes and watches.
type Observation struct {
	ModifyIndex   uint64 // index at which the key was written; 0 if it is absent
	ResponseIndex uint64 // index of the response that reported this
}

// clientSpec configures a client.
type clientSpec struct {
	keys     int                 // number of keys, named k1, k2, and so on
	maxPause time.Duration       // maximum pause between requests
	via      func() []check.Host // the running servers that it may use
	mix      mix
	sticky   bool // always use the same server, even while it is down
	size     int  // minimum value length, in bytes

	datacenter string // target datacenter; "any" picks one at random for each request
}

// clientFaults holds one random stream for each kind of client fault.
type clientFaults struct{ giveUp, retry, oldIndex, crash *rand.Rand }

// Client timeouts and fault rates. Rates are in parts per million.
const (
	clientTimeout = time.Second // how long a client waits for a response
	giveUpRate    = 50_000      // per request: use a tenth of the timeout
	retryRate     = 500_000     // per write with an unknown outcome: retry it
	oldIndexRate  = 200_000     // per request with an index: use an older index
	crashRate     = 5_000       // per request: crash and lose all state
	maxWatchWait  = 2 * time.Second
)

// StartClients runs the "clients" step, which starts key-value clients.
func (s *Set) StartClients(st scenario.Step) error {
	n, err := strconv.Atoi(st.Args[0])
	if err != nil || n < 0 || n > 1000 {
		return fmt.Errorf("%q is not a number up to 1000", st.Args[0])
	}
	keys := 4
	if word, ok := st.Named["keys"]; ok {
		if keys, err = strconv.Atoi(word); err != nil || keys < 1 {
			return fmt.Errorf("keys=%s: not a positive number", word)
		}
	}
	think, err := st.Duration("think", 50*time.Millisecond)
	if err != nil {
		return err
	}
	group := s.world.Group()
	via := func() []check.Host { return s.runningServersIn(group) }
	if s.world.Datacenters() > 0 {
		via = func() []check.Host { return s.runningAgentsIn(group) } // client agents, too
	}
	if word, ok := st.Named["via"]; ok {
		hs, err := s.world.SelectHosts(word)
		if err != nil {
			return err
		}
		via = func() []check.Host {
			return slices.DeleteFunc(slices.Clone(hs), func(h check.Host) bool { return !runsServer(h) })
		}
	}
	spec := clientSpec{
		keys: keys, maxPause: think, via: via, mix: defaultMix,
		sticky: st.Named["stick"] == "1", datacenter: st.Named["dc"],
	}
	if dc := spec.datacenter; dc != "" &&
		(s.world.Datacenters() == 0 || dc != "any" && s.world.DatacenterNamed(dc) == 0) {
		return fmt.Errorf("dc=%s: unknown datacenter", dc)
	}
	if spec.size, err = st.Number("size"); err != nil || spec.size > kv.MaxValue {
		return fmt.Errorf("size=%s: must be a number up to %d", st.Named["size"], kv.MaxValue)
	}
	if word, ok := st.Named["mix"]; ok {
		if spec.mix, err = parseMix(word); err != nil {
			return err
		}
	}
	for range n {
		s.addClient(group, spec)
	}
	return nil
}

// addClient starts a client.
func (s *Set) addClient(group int, spec clientSpec) {
	name := fmt.Sprintf("c%d", len(s.clients)+1)
	c := &client{
		clientSpec: spec, Set: s, name: name, num: len(s.clients), group: group,
		rand: kernel.Stream(s.seed, "client "+name),
		faults: clientFaults{
			kernel.Stream(s.seed, "impatience "+name), kernel.Stream(s.seed, "retry "+name),
			kernel.Stream(s.seed, "old index "+name), kernel.Stream(s.seed, "client crash "+name),
		},
	}
	c.resetState()
	s.clients = append(s.clients, c)
	c.scheduleNext()
}

// roll reports whether a client fault fires, and counts the trial in the ledger.
func (c *client) roll(f fault.Kind, r *rand.Rand, rate fault.PPM) bool {
	fired := fault.Chance(r, rate)
	c.ledger.Chance(f, rate, fired)
	return fired
}

// resetState simulates a client crash. The last request stays in flight, but its
// response is ignored.
func (c *client) resetState() {
	c.observations, c.retry = map[string][]Observation{}, nil
}

// scheduleNext schedules the next request after a random pause.
func (c *client) scheduleNext() { c.world.After(kernel.Uniform(c.rand, 0, c.maxPause), c.next) }

// next makes one request.
func (c *client) next() {
	if c.stopped {
		return
	}
	req := c.newRequest()
	via := c.pickServer()
	if via == nil {
		c.scheduleNext() // the connection was refused
		return
	}
	c.request(via, req)
}

// pickServer picks the server for the next request. It returns nil if that server is
// down.
func (c *client) pickServer() check.Host {
	pick := c.rand.Uint64()
	servers := c.via()
	if c.sticky {
		all := c.groupHosts(c.group)
		if len(all) == 0 {
			return nil
		}
		h := all[c.num%len(all)]
		if !slices.Contains(servers, h) {
			return nil
		}
		return h
	}
	if len(servers) == 0 {
		return nil
	}
	return servers[pick%uint64(len(servers))]
}

// A pendingRequest is a client request in flight.
type pendingRequest struct {
	history.Ask
	client       *client
	shortTimeout bool
	finished     bool // the client has stopped waiting
}

// request sends a request. The client continues when the response arrives or the
// timeout expires.
func (c *client) request(via check.Host, a history.Ask) {
	timeout := clientTimeout + a.Wait
	req := &pendingRequest{Ask: a, client: c, shortTimeout: c.roll(fault.GiveUp, c.faults.giveUp, giveUpRate)}
	if req.shortTimeout {
		timeout /= 10
	}
	c.world.After(timeout, req.onTimeout)
	c.world.StartOp(c.name, via, a, req.onResponse)
}

// onTimeout stops waiting if no response has arrived yet.
func (req *pendingRequest) onTimeout() {
	if !req.finished && req.shortTimeout {
		req.client.ledger.Effect(fault.GiveUp)
	}
	req.finish(history.Unknown)
}

// onResponse handles the response, which may arrive after the timeout.
func (req *pendingRequest) onResponse(op *history.Op) {
	req.client.world.LogEvent(req.client.name, opResult{op})
	if !req.finished {
		req.client.recordObservations(op)
	}
	req.finish(op.Outcome)
}

// finish moves the client on to its next request, unless it has already moved on.
func (req *pendingRequest) finish(outcome history.Outcome) {
	if req.finished {
		return
	}
	req.finished = true
	c := req.client
	retry := c.roll(fault.Retry, c.faults.retry, retryRate)
	if outcome == history.Unknown && req.Kind.Writes() && retry {
		c.retry = &req.Ask
		c.ledger.Effect(fault.Retry)
	}
	if c.roll(fault.ClientCrash, c.faults.crash, crashRate) {
		c.resetState()
		c.ledger.Effect(fault.ClientCrash)
	}
	c.scheduleNext()
}

// recordObservations records what a response revealed. It ignores stale reads, which
// may be older than what the client already knows, unless the client always uses the
// same server.
func (c *client) recordObservations(op *history.Op) {
	if op.Outcome != history.Acked || !op.Kind.Writes() && op.Mode == state.Stale && !c.sticky {
		return
	}
	for key, k := range Observations(op) {
		if old := c.observations[key]; len(old) == 0 || old[len(old)-1] != k {
			c.observations[key] = append(old, k)
		}
	}
}

// Observations returns what a completed operation revealed about each key.
func Observations(op *history.Op) iter.Seq2[string, Observation] {
	return func(yield func(string, Observation) bool) {
		for _, f := range op.Found {
			if !yield(f.Key, Observation{f.Index, f.Index}) {
				return
			}
		}
		switch {
		case op.Kind.Puts():
			yield(op.Key, Observation{op.Index, op.Index})
		case op.Kind.Writes() || op.Kind == history.List || len(op.Found) == 0:
			yield(op.Key, Observation{0, op.Index})
		}
	}
}

// pickObservation returns the client's latest observation of a key or, occasionally, an
// earlier one.
func (c *client) pickObservation(key string) Observation {
	all, n := c.observations[key], c.faults.oldIndex.Uint64()
	useOld := c.roll(fault.OldIndex, c.faults.oldIndex, oldIndexRate)
	if len(all) == 0 {
		return Observation{}
	}
	last := all[len(all)-1]
	if !useOld {
		return last
	}
	k := all[n%uint64(len(all))]
	if k != last {
		c.ledger.Effect(fault.OldIndex)
	}
	return k
}

// newRequest generates a random request. If a write is due to be retried, it returns
// that write with a new value instead.
func (c *client) newRequest() history.Ask {
	req := history.Ask{Key: "k" + strconv.Itoa(1+c.rand.IntN(c.keys))}
	typ := c.mix.pick(c.rand)
	if c.retry != nil {
		req, c.retry = *c.retry, nil
		req.Value = c.newValue()
		return req
	}
	req.Kind, req.Mode, req.Datacenter = typ.kind, typ.mode, c.datacenter
	if c.datacenter == "any" {
		req.Datacenter = fmt.Sprintf("dc%d", 1+c.rand.IntN(c.world.Datacenters()))
	}
	if req.Kind.Puts() {
		req.Value = c.newValue()
	}
	switch req.Kind {
	case history.List:
		// "k" is the prefix of all plain keys. Transactions use separate keys: p1, p2,
		// and so on.
		req.Key = "k"
	case history.Txn, history.TxnGet:
		req.Key = "p" + req.Key[1:]
	}
	if req.Kind.Conditional() {
		req.Want = c.pickObservation(req.Key).ModifyIndex
	}
	if typ.blocking {
		req.Past, req.Wait = c.pickObservation(req.Key).ResponseIndex, kernel.Uniform(c.rand, 0, maxWatchWait)
	}
	return req
}

// newValue returns a value that is unique within the run.
func (c *client) newValue() string {
	c.writes++
	v := c.name + "." + strconv.Itoa(c.writes)
	return v + strings.Repeat(".", max(c.size-len(v), 0))
}

// opResult is the trace event for a completed operation.
type opResult struct{ *history.Op }

// AddToHash adds the operation's result to the trace hash.
func (o opResult) AddToHash(h Hash) {
	h.Mix(uint64(o.ID)<<16 | uint64(o.Kind)<<8 | uint64(o.Outcome))
	h.Mix(o.Index)
	for _, f := range o.Found {
		h.Mix(f.Index)
		h.Mix(uint64(f.ID))
	}
}

// A requestType is a kind of client request.
type requestType struct {
	name     string
	kind     history.Kind
	mode     state.ReadMode
	blocking bool // it is a blocking query
}

var requestTypes = []requestType{
	{name: "put", kind: history.Put},
	{name: "cas", kind: history.CAS},
	{name: "delete", kind: history.Delete},
	{name: "get", kind: history.Get},
	{name: "consistent", kind: history.Get, mode: state.Consistent},
	{name: "stale", kind: history.Get, mode: state.Stale},
	{name: "list", kind: history.List},
	{name: "stale-list", kind: history.List, mode: state.Stale},
	{name: "watch", kind: history.Get, blocking: true},
	{name: "watch-list", kind: history.List, blocking: true},
	{name: "delete-cas", kind: history.DeleteCAS},
	{name: "delete-tree", kind: history.DeleteTree},
	{name: "stale-watch", kind: history.Get, mode: state.Stale, blocking: true},
	{name: "txn", kind: history.Txn},
	{name: "txn-get", kind: history.TxnGet},
	{name: "txn-consistent", kind: history.TxnGet, mode: state.Consistent},
	{name: "txn-stale", kind: history.TxnGet, mode: state.Stale},
}

// A mix gives the relative frequency of each element of requestTypes.
type mix []int

// defaultMix is the mix used when the step gives none. The request types after
// "watch-list" have weight 0.
var defaultMix = mix{8, 4, 2, 4, 4, 2, 2, 1, 1, 1}

// pick picks a random request type according to the weights.
func (m mix) pick(r *rand.Rand) requestType {
	sum := 0
	for _, w := range m {
		sum += w
	}
	n := r.IntN(sum)
	for i, w := range m {
		if n -= w; n < 0 {
			return requestTypes[i]
		}
	}
	panic("sim: the mix has no weights")
}

// CheckMix returns an error if s is not a valid "mix" argument of the "clients" step.
func CheckMix(s string) error {
	_, err := parseMix(s)
	return err
}

// parseMix parses a mix such as put:2,get:1. Request types that it omits get weight 0.
func parseMix(s string) (mix, error) {
	m, sum := make(mix, len(requestTypes)), 0
	for part := range strings.SplitSeq(s, ",") {
		name, weight, _ := strings.Cut(part, ":")
		i := slices.IndexFunc(requestTypes, func(typ requestType) bool { return typ.name == name })
		var n int
		if _, err := fmt.Sscanf(weight, "%d", &n); i < 0 || err != nil || n < 0 || n > 1000 {
			var names []string
			for _, typ := range requestTypes {
				names = append(names, typ.name)
			}
			return nil, fmt.Errorf("mix=%s: %q is not KIND:WEIGHT; the kinds are %s",
				s, part, strings.Join(names, ", "))
		}
		m[i] = n
		sum += n
	}
	if sum == 0 {
		return nil, fmt.Errorf("mix=%s: at least one weight must be positive", s)
	}
	return m, nil
}
