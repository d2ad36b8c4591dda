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

// client sends requests to the cluster, one after the other, with a short pause
// between them. It waits for an answer for a limited time. The checkers also
// see answers that come later, because a server's answer must be true even if
// nobody waits for it.
type client struct {
	clientSpec
	*Set
	name    string
	num     int // from 0
	group   int
	rand    *rand.Rand // draws its requests
	faults  clientFaults
	known   map[string][]Known // what it learned of each key or prefix, the newest last
	writes  int                // number of writes so far, which makes values unique
	retry   *history.Ask       // a write with an unknown outcome, which it repeats
	stopped bool
}

// Known is what a client knows of a key. It needs that for conditional writes
// and for watches.
type Known struct {
	Written       uint64 // the index at which the key was written; 0: it is absent
	ResponseIndex uint64 // the index of the answer that said so
}

// clientSpec configures a client.
type clientSpec struct {
	keys   int                 // it uses the keys k1, k2 and so on
	think  time.Duration       // the longest time between two requests
	via    func() []check.Host // the running servers that it may use
	mix    mix
	sticky bool // it always uses the same server, even while that is down
	size   int  // the least length of its values, in bytes

	datacenter string // that it asks; "any": another one each time
}

// clientFaults are the random streams for the faults of a client, one for each
// kind.
type clientFaults struct{ giveUp, retry, oldIndex, crash *rand.Rand }

// How often the faults of clients strike. Shares are in ppm.
const (
	clientTimeout = time.Second // the longest time that a client waits
	giveUpRate    = 50_000      // of the requests: the client waits only a tenth of that
	retryRate     = 500_000     // of the writes with an unknown outcome: the client repeats them
	oldIndexRate  = 200_000     // of the requests with an index: the client names an older one
	crashRate     = 5_000       // of the requests: the client forgets all that it knows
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
		hs, err := s.world.Select(word)
		if err != nil {
			return err
		}
		via = func() []check.Host {
			return slices.DeleteFunc(slices.Clone(hs), func(h check.Host) bool { return !runsServer(h) })
		}
	}
	spec := clientSpec{keys: keys, think: think, via: via, mix: defaultMix, sticky: st.Named["stick"] == "1", datacenter: st.Named["dc"]}
	if dc := spec.datacenter; dc != "" && (s.world.Datacenters() == 0 || dc != "any" && s.world.DatacenterNamed(dc) == 0) {
		return fmt.Errorf("dc=%s: there is no such datacenter", dc)
	}
	if spec.size, err = st.Number("size"); err != nil || spec.size > kv.MaxValue {
		return fmt.Errorf("size=%s: not a number up to %d", st.Named["size"], kv.MaxValue)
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
		clientSpec: spec, Set: s, name: name, num: len(s.clients), group: group, rand: kernel.Stream(s.seed, "client "+name),
		faults: clientFaults{
			kernel.Stream(s.seed, "impatience "+name), kernel.Stream(s.seed, "retry "+name),
			kernel.Stream(s.seed, "old index "+name), kernel.Stream(s.seed, "client crash "+name),
		},
	}
	c.resetState()
	s.clients = append(s.clients, c)
	c.scheduleNext()
}

// roll draws whether a fault of the client strikes, and counts the draw.
func (c *client) roll(f fault.Kind, r *rand.Rand, rate fault.PPM) bool {
	fired := fault.Chance(r, rate)
	c.ledger.Chance(f, rate, fired)
	return fired
}

// resetState simulates a crash of the client. Its last request is still under way,
// but the answer is ignored.
func (c *client) resetState() {
	c.known, c.retry = map[string][]Known{}, nil
}

// scheduleNext pauses, and then makes the next request.
func (c *client) scheduleNext() { c.world.After(kernel.Uniform(c.rand, 0, c.think), c.next) }

// next makes one request.
func (c *client) next() {
	if c.stopped {
		return
	}
	a := c.newRequest()
	via := c.pickServer()
	if via == nil {
		c.scheduleNext() // the connection was refused
		return
	}
	c.request(via, a)
}

// pickServer picks whom to ask, or returns nil if nobody answers there.
func (c *client) pickServer() check.Host {
	pick := c.rand.Uint64()
	servers := c.via()
	if c.sticky {
		all := c.members(c.group)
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

// pendingRequest is a request of a client on its way.
type pendingRequest struct {
	history.Ask
	client       *client
	shortTimeout bool
	finished     bool // the client waits no longer
}

// request asks, and goes on when the answer comes or the patience is over.
func (c *client) request(via check.Host, a history.Ask) {
	timeout := clientTimeout + a.Wait
	t := &pendingRequest{Ask: a, client: c, shortTimeout: c.roll(fault.GiveUp, c.faults.giveUp, giveUpRate)}
	if t.shortTimeout {
		timeout /= 10
	}
	c.world.After(timeout, t.onTimeout)
	c.world.Ask(c.name, via, a, t.onResponse)
}

// onTimeout ends the wait, if there was no answer yet.
func (t *pendingRequest) onTimeout() {
	if !t.finished && t.shortTimeout {
		t.client.ledger.Effect(fault.GiveUp)
	}
	t.finish(history.Unknown)
}

// onResponse takes in the answer, which may come late.
func (t *pendingRequest) onResponse(op *history.Op) {
	t.client.world.Note(t.client.name, opResult{op})
	if !t.finished {
		t.client.updateKnown(op)
	}
	t.finish(op.Outcome)
}

// finish lets the client go on, unless it has.
func (t *pendingRequest) finish(o history.Outcome) {
	if t.finished {
		return
	}
	t.finished = true
	c := t.client
	retry := c.roll(fault.Retry, c.faults.retry, retryRate)
	if o == history.Unknown && t.Kind.Writes() && retry {
		c.retry = &t.Ask
		c.ledger.Effect(fault.Retry)
	}
	if c.roll(fault.ClientCrash, c.faults.crash, crashRate) {
		c.resetState()
		c.ledger.Effect(fault.ClientCrash)
	}
	c.scheduleNext()
}

// updateKnown notes what an answer told. What a stale read told may be older than what
// is known, unless it is always the same server that is asked.
func (c *client) updateKnown(op *history.Op) {
	if op.Outcome != history.Acked || !op.Kind.Writes() && op.Mode == state.Stale && !c.sticky {
		return
	}
	for key, k := range Observations(op) {
		if old := c.known[key]; len(old) == 0 || old[len(old)-1] != k {
			c.known[key] = append(old, k)
		}
	}
}

// Observations returns what an answer tells of the keys.
func Observations(o *history.Op) iter.Seq2[string, Known] {
	return func(yield func(string, Known) bool) {
		for _, f := range o.Found {
			if !yield(f.Key, Known{f.Index, f.Index}) {
				return
			}
		}
		switch {
		case o.Kind.Puts():
			yield(o.Key, Known{o.Index, o.Index})
		case o.Kind.Writes() || o.Kind == history.List || len(o.Found) == 0:
			yield(o.Key, Known{0, o.Index})
		}
	}
}

// pickKnown returns what the client knows of a key: the last that it was told, or,
// now and then, what it was told before.
func (c *client) pickKnown(key string) Known {
	all, n := c.known[key], c.faults.oldIndex.Uint64()
	useOld := c.roll(fault.OldIndex, c.faults.oldIndex, oldIndexRate)
	if len(all) == 0 {
		return Known{}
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

// newRequest makes up a request, or the one that the client is not sure of, as a new
// one with the same intent.
func (c *client) newRequest() history.Ask {
	a := history.Ask{Key: "k" + strconv.Itoa(1+c.rand.IntN(c.keys))}
	task := c.mix.pick(c.rand)
	if c.retry != nil {
		a, c.retry = *c.retry, nil
		a.Value = c.newValue()
		return a
	}
	a.Kind, a.Mode, a.Datacenter = task.kind, task.mode, c.datacenter
	if c.datacenter == "any" {
		a.Datacenter = fmt.Sprintf("dc%d", 1+c.rand.IntN(c.world.Datacenters()))
	}
	if a.Kind.Puts() {
		a.Value = c.newValue()
	}
	switch a.Kind {
	case history.List:
		a.Key = "k"
	case history.Txn, history.TxnGet:
		a.Key = "p" + a.Key[1:]
	}
	if a.Kind.Conditional() {
		a.Want = c.pickKnown(a.Key).Written
	}
	if task.blocking {
		a.Past, a.Wait = c.pickKnown(a.Key).ResponseIndex, kernel.Uniform(c.rand, 0, maxWatchWait)
	}
	return a
}

// newValue makes up a value that nobody else writes.
func (c *client) newValue() string {
	c.writes++
	v := c.name + "." + strconv.Itoa(c.writes)
	return v + strings.Repeat(".", max(c.size-len(v), 0))
}

// opResult is the end of an operation, for the trace.
type opResult struct{ *history.Op }

// Mix adds to the hash of a trace how the operation ended.
func (o opResult) Mix(t Hash) {
	t.Mix(uint64(o.ID)<<16 | uint64(o.Kind)<<8 | uint64(o.Outcome))
	t.Mix(o.Index)
	for _, f := range o.Found {
		t.Mix(f.Index)
		t.Mix(uint64(f.ID))
	}
}

// task is a kind of request that clients make.
type task struct {
	name     string
	kind     history.Kind
	mode     state.ReadMode
	blocking bool // it is a blocking query
}

var tasks = []task{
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

// mix is how often a client makes each kind of request: a weight for each task.
type mix []int

// defaultMix is the mix of clients of which nothing else is said. It has no weights
// for the last tasks.
var defaultMix = mix{8, 4, 2, 4, 4, 2, 2, 1, 1, 1}

// pick picks a task.
func (m mix) pick(r *rand.Rand) task {
	sum := 0
	for _, w := range m {
		sum += w
	}
	n := r.IntN(sum)
	for i, w := range m {
		if n -= w; n < 0 {
			return tasks[i]
		}
	}
	panic("sim: a mix without weights")
}

// CheckMix returns an error if s is not a valid "mix" argument of the "clients" step.
func CheckMix(s string) error {
	_, err := parseMix(s)
	return err
}

// parseMix reads a mix such as put:2,get:1. What it does not name has no weight.
func parseMix(s string) (mix, error) {
	m, sum := make(mix, len(tasks)), 0
	for part := range strings.SplitSeq(s, ",") {
		name, weight, _ := strings.Cut(part, ":")
		i := slices.IndexFunc(tasks, func(j task) bool { return j.name == name })
		var n int
		if _, err := fmt.Sscanf(weight, "%d", &n); i < 0 || err != nil || n < 0 || n > 1000 {
			var names []string
			for _, j := range tasks {
				names = append(names, j.name)
			}
			return nil, fmt.Errorf("mix=%s: %q is no KIND:WEIGHT; kinds are %s", s, part, strings.Join(names, ", "))
		}
		m[i] = n
		sum += n
	}
	if sum == 0 {
		return nil, fmt.Errorf("mix=%s: nothing has a weight", s)
	}
	return m, nil
}
