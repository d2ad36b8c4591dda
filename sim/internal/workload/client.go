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
	again   *history.Ask       // a write with an unknown outcome, which it repeats
	stopped bool
}

// Known is what a client knows of a key. It needs that for conditional writes
// and for watches.
type Known struct {
	Written uint64 // the index at which the key was written; 0: it is absent
	Answer  uint64 // the index of the answer that said so
}

// clientSpec configures a client.
type clientSpec struct {
	keys  int                 // it uses the keys k1, k2 and so on
	think time.Duration       // the longest time between two requests
	via   func() []check.Host // the running servers that it may use
	mix   mix
	stick bool // it always uses the same server, even while that is down
	size  int  // the least length of its values, in bytes

	datacenter string // that it asks; "any": another one each time
}

// clientFaults are the random streams for the faults of a client, one for each
// kind.
type clientFaults struct{ impatience, retry, old, crash *rand.Rand }

// How often the faults of clients strike. Shares are in ppm.
const (
	clientPatience = time.Second // the longest time that a client waits
	shareImpatient = 50_000      // of the requests: the client waits only a tenth of that
	shareRetried   = 500_000     // of the writes with an unknown outcome: the client repeats them
	shareOld       = 200_000     // of the requests with an index: the client names an older one
	shareCrashes   = 5_000       // of the requests: the client forgets all that it knows
	clientWait     = 2 * time.Second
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
	via := func() []check.Host { return s.liveIn(group) }
	if s.world.Datacenters() > 0 {
		via = func() []check.Host { return s.upIn(group) } // client agents, too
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
	spec := clientSpec{keys: keys, think: think, via: via, mix: usual, stick: st.Named["stick"] == "1", datacenter: st.Named["dc"]}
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
	c.forget()
	s.clients = append(s.clients, c)
	c.rest()
}

// strikes draws whether a fault of the client strikes, and counts the draw.
func (c *client) strikes(f fault.Kind, r *rand.Rand, share fault.PPM) bool {
	struck := fault.Chance(r, share)
	c.ledger.Chance(f, share, struck)
	return struck
}

// forget simulates a crash of the client. Its last request is still under way,
// but the answer is ignored.
func (c *client) forget() {
	c.known, c.again = map[string][]Known{}, nil
}

// rest pauses, and then makes the next request.
func (c *client) rest() { c.world.After(kernel.Uniform(c.rand, 0, c.think), c.next) }

// next makes one request.
func (c *client) next() {
	if c.stopped {
		return
	}
	a := c.draw()
	via := c.server()
	if via == nil {
		c.rest() // the connection was refused
		return
	}
	c.request(via, a)
}

// server picks whom to ask, or returns nil if nobody answers there.
func (c *client) server() check.Host {
	pick := c.rand.Uint64()
	servers := c.via()
	if c.stick {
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

// pendingAsk is a request of a client on its way.
type pendingAsk struct {
	history.Ask
	client    *client
	impatient bool
	over      bool // the client waits no longer
}

// request asks, and goes on when the answer comes or the patience is over.
func (c *client) request(via check.Host, a history.Ask) {
	patience := clientPatience + a.Wait
	t := &pendingAsk{Ask: a, client: c, impatient: c.strikes(fault.GiveUp, c.faults.impatience, shareImpatient)}
	if t.impatient {
		patience /= 10
	}
	c.world.After(patience, t.giveUp)
	c.world.Ask(c.name, via, a, t.answered)
}

// giveUp ends the wait, if there was no answer yet.
func (t *pendingAsk) giveUp() {
	if !t.over && t.impatient {
		t.client.ledger.Effect(fault.GiveUp)
	}
	t.goOn(history.Unknown)
}

// answered takes in the answer, which may come late.
func (t *pendingAsk) answered(op *history.Op) {
	t.client.world.Note(t.client.name, ended{op})
	if !t.over {
		t.client.learn(op)
	}
	t.goOn(op.Outcome)
}

// goOn lets the client go on, unless it has.
func (t *pendingAsk) goOn(o history.Outcome) {
	if t.over {
		return
	}
	t.over = true
	c := t.client
	retry := c.strikes(fault.Retry, c.faults.retry, shareRetried)
	if o == history.Unknown && t.Kind.Writes() && retry {
		c.again = &t.Ask
		c.ledger.Effect(fault.Retry)
	}
	if c.strikes(fault.ClientCrash, c.faults.crash, shareCrashes) {
		c.forget()
		c.ledger.Effect(fault.ClientCrash)
	}
	c.rest()
}

// learn notes what an answer told. What a stale read told may be older than what
// is known, unless it is always the same server that is asked.
func (c *client) learn(op *history.Op) {
	if op.Outcome != history.Acked || !op.Kind.Writes() && op.Mode == state.Stale && !c.stick {
		return
	}
	for key, k := range Told(op) {
		if old := c.known[key]; len(old) == 0 || old[len(old)-1] != k {
			c.known[key] = append(old, k)
		}
	}
}

// Told returns what an answer tells of the keys.
func Told(o *history.Op) iter.Seq2[string, Known] {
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

// knows returns what the client knows of a key: the last that it was told, or,
// now and then, what it was told before.
func (c *client) knows(key string) Known {
	all, n := c.known[key], c.faults.old.Uint64()
	old := c.strikes(fault.OldIndex, c.faults.old, shareOld)
	if len(all) == 0 {
		return Known{}
	}
	last := all[len(all)-1]
	if !old {
		return last
	}
	k := all[n%uint64(len(all))]
	if k != last {
		c.ledger.Effect(fault.OldIndex)
	}
	return k
}

// draw makes up a request, or the one that the client is not sure of, as a new
// one with the same intent.
func (c *client) draw() history.Ask {
	a := history.Ask{Key: "k" + strconv.Itoa(1+c.rand.IntN(c.keys))}
	task := c.mix.draw(c.rand)
	if c.again != nil {
		a, c.again = *c.again, nil
		a.Value = c.value()
		return a
	}
	a.Kind, a.Mode, a.Datacenter = task.kind, task.mode, c.datacenter
	if c.datacenter == "any" {
		a.Datacenter = fmt.Sprintf("dc%d", 1+c.rand.IntN(c.world.Datacenters()))
	}
	if a.Kind.Puts() {
		a.Value = c.value()
	}
	switch a.Kind {
	case history.List:
		a.Key = "k"
	case history.Txn, history.TxnGet:
		a.Key = "p" + a.Key[1:]
	}
	if a.Kind.Conditional() {
		a.Want = c.knows(a.Key).Written
	}
	if task.waits {
		a.Past, a.Wait = c.knows(a.Key).Answer, kernel.Uniform(c.rand, 0, clientWait)
	}
	return a
}

// value makes up a value that nobody else writes.
func (c *client) value() string {
	c.writes++
	v := c.name + "." + strconv.Itoa(c.writes)
	return v + strings.Repeat(".", max(c.size-len(v), 0))
}

// ended is the end of an operation, for the trace.
type ended struct{ *history.Op }

// Mix adds to the hash of a trace how the operation ended.
func (o ended) Mix(t Hash) {
	t.Mix(uint64(o.ID)<<16 | uint64(o.Kind)<<8 | uint64(o.Outcome))
	t.Mix(o.Index)
	for _, f := range o.Found {
		t.Mix(f.Index)
		t.Mix(uint64(f.ID))
	}
}

// task is a kind of request that clients make.
type task struct {
	name  string
	kind  history.Kind
	mode  state.ReadMode
	waits bool // it is a blocking query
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
	{name: "watch", kind: history.Get, waits: true},
	{name: "watch-list", kind: history.List, waits: true},
	{name: "delete-cas", kind: history.DeleteCAS},
	{name: "delete-tree", kind: history.DeleteTree},
	{name: "stale-watch", kind: history.Get, mode: state.Stale, waits: true},
	{name: "txn", kind: history.Txn},
	{name: "txn-get", kind: history.TxnGet},
	{name: "txn-consistent", kind: history.TxnGet, mode: state.Consistent},
	{name: "txn-stale", kind: history.TxnGet, mode: state.Stale},
}

// mix is how often a client makes each kind of request: a weight for each task.
type mix []int

// usual is the mix of clients of which nothing else is said. It has no weights
// for the last tasks.
var usual = mix{8, 4, 2, 4, 4, 2, 2, 1, 1, 1}

// draw picks a task.
func (m mix) draw(r *rand.Rand) task {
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
