package world

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"praetor/catalog"
	"praetor/internal/server"
	"praetor/internal/state"
	"praetor/sim/check"
	"praetor/sim/history"
	"praetor/sim/internal/workload"
	"praetor/sim/scenario"
)

// via returns the server that a step goes through.
func (p *player) via(st scenario.Step) (*host, error) {
	h, err := p.viaAgent(st)
	if h != nil && err == nil && h.proc.server == nil {
		err = fmt.Errorf("%s is no server", h.name)
	}
	return h, err
}

// viaAgent returns the agent that a step goes through: the one that it names, or
// the first server that runs.
func (p *player) viaAgent(st scenario.Step) (*host, error) {
	if word, ok := st.Named["via"]; ok {
		if h := p.hostNamed(word); h != nil && h.proc == nil && st.Named["outcome"] == "any" {
			return nil, nil // nobody there to ask, which is any outcome
		}
		return p.one(word)
	}
	if hs := p.liveIn(p.group); len(hs) > 0 {
		return hs[0], nil
	}
	return nil, fmt.Errorf("no server runs")
}

// stopClients lets the clients end what they are doing and do no more.
func (p *player) stopClients(scenario.Step) error {
	p.workloads().Stop()
	return nil
}

// patience is how long a step waits for the end of a request. Servers answer
// within their HoldTimeout.
const patience = 30 * time.Second

// repeat sends the last write of a key once more. It must be one of the steps,
// and what it wrote must still be there.
func (p *player) repeat(st scenario.Step) error {
	via, err := p.via(st)
	if err != nil {
		return err
	}
	op := p.check.History.Last(st.Args[0])
	if op == nil || op.Kind != history.Put {
		return fmt.Errorf("no put of %s was acknowledged last", st.Args[0])
	}
	op.Repeats++
	via.proc.submit(op.Command, func(a server.Answer) {
		p.say("client", "repeats %v: %v", op.Request(), cmp.Or(a.Err, errors.New("ok")))
	})
	return nil
}

// operate does one operation of a client and holds what comes of it against
// what the step expects.
func (p *player) operate(st scenario.Step, kind history.Kind) error {
	find := p.viaAgent
	if st.Verb == "watch" {
		find = p.via
	}
	via, err := find(st)
	if via == nil || err != nil {
		return err
	}
	a, err := p.askOf(st, kind, via)
	if err != nil {
		return err
	}
	within, err := st.Duration("within", patience)
	if err != nil {
		return err
	}
	over := false
	ended := func(op *history.Op) {
		over = true
		p.say("client", "%v", op)
		p.learn(op)
		p.expectReply(st, op)
		if took := op.End - op.Begin; took > within {
			p.Fail(ruleExpected, []string{via.name}, "line %d: %v took %v", st.Line, op, took)
		}
	}
	if st.Named["nowait"] == "1" {
		op := p.ask("client", via, a, ended)
		p.say("client", "asks to %s", op.Request())
		return nil
	}
	p.ask("client", via, a, ended)
	wait := patience + a.Wait
	if a.Datacenter != "" {
		wait += answerWithin
	}
	if !p.runUntil(p.now+wait, func() bool { return over }) {
		p.Fail(check.RuleOneAnswer, nil, "line %d: %q: no answer within %v", st.Line, st.Text, wait)
	}
	return nil
}

// askOf reads what a step asks for.
func (p *player) askOf(st scenario.Step, kind history.Kind, via *host) (a history.Ask, err error) {
	a = history.Ask{Kind: kind, Key: st.Args[0], Datacenter: st.Named["dc"]}
	if a.Datacenter != "" && p.datacenterNamed(a.Datacenter) == 0 {
		return a, fmt.Errorf("dc=%s: there is no such datacenter", a.Datacenter)
	}
	if len(st.Args) > 1 {
		if a.Value, err = p.newValue(st); err != nil {
			return a, err
		}
	}
	word := cmp.Or(st.Named["mode"], modeNames[state.Default])
	if !slices.Contains(modeNames[:], word) {
		return a, fmt.Errorf("mode=%s: there is no such mode", word)
	}
	a.Mode = state.ReadMode(slices.Index(modeNames[:], word))
	k := p.known[a.Key]
	if s := cmp.Or(st.Named["index"], "last"); s != "last" {
		if k.Written, err = strconv.ParseUint(s, 10, 64); err != nil {
			return a, fmt.Errorf("index=%s: not a number", s)
		}
		k.Answer = k.Written
	}
	switch {
	case kind.Conditional():
		a.Want = k.Written
	case st.Verb == "watch":
		return a, watchFor(st, &a, k, via)
	case st.Named["wait"] != "":
		a.Past = k.Answer
		a.Wait, err = st.Duration("wait", 0)
	}
	return a, err
}

// watchFor makes of a read one that waits, as a step says.
func watchFor(st scenario.Step, a *history.Ask, k workload.Known, via *host) error {
	if k.Answer == 0 {
		_, k.Answer = via.proc.server.View().KV.Get(a.Key, nil)
	}
	a.Past = max(k.Answer, 1)
	within, err := st.Duration("within", 0)
	if err != nil {
		return err
	}
	if a.Wait, err = st.Duration("for", within); err == nil && a.Wait == 0 {
		err = errors.New("for how long?")
	}
	return err
}

// modeNames are how a step calls the modes of reads.
var modeNames = [...]string{state.Default: "default", state.Consistent: "consistent", state.Stale: "stale"}

// newValue returns the value to be written, with so many dots behind it that it has
// the size that the step names.
func (p *player) newValue(st scenario.Step) (string, error) {
	v := st.Args[1]
	if s, ok := st.Named["size"]; ok {
		n, err := strconv.Atoi(s)
		if err != nil || n > 1<<18 {
			return "", fmt.Errorf("size=%s: not a number of bytes up to 256 KiB", s)
		}
		v += strings.Repeat(".", max(0, n-len(v)))
	}
	return v, nil
}

// learn notes what the steps were told.
func (p *player) learn(op *history.Op) {
	if op.Outcome != history.Acked {
		return
	}
	if p.known == nil {
		p.known = map[string]workload.Known{}
	}
	for key, k := range workload.Told(op) {
		p.known[key] = k
	}
}

// expectReply holds what came of a request against what should have.
func (p *player) expectReply(st scenario.Step, op *history.Op) {
	not := func(want string) {
		p.Fail(ruleExpected, []string{op.Via}, "line %d: %v, not %s", st.Line, op, want)
	}
	if want := cmp.Or(st.Named["outcome"], "ok"); want != "any" && op.Outcome.String() != want {
		not(want)
	}
	if want, ok := st.Named["value"]; ok && (len(op.Found) != 1 || op.Found[0].Value != want) && (want != "" || len(op.Found) > 0) {
		not(fmt.Sprintf("%q", want))
	}
	if want, ok := st.Named["keys"]; ok {
		var keys []string
		for _, f := range op.Found {
			keys = append(keys, f.Key)
		}
		if got := strings.Join(keys, ","); got != want {
			not(want)
		}
	}
	if st.Verb == "watch" {
		if _, still := st.Named["for"]; still == (op.Index > op.Past) {
			not(map[bool]string{true: "what it was", false: "something new"}[still])
		}
	}
}

// prepare stores a prepared query.
func (p *player) prepare(st scenario.Step) error {
	var failover []string
	if word := st.Named["failover"]; word != "" {
		failover = strings.Split(word, ",")
	}
	return p.writeCatalog(st, workload.CreateQuery("id-"+st.Args[0], st.Args[0], st.Args[1], st.Named["session"], failover...))
}

// executeStep executes a prepared query and waits for the answer.
func (p *player) executeStep(st scenario.Step) error {
	via, err := p.viaAgent(st)
	if err != nil {
		return err
	}
	over, answered := false, p.inquires(via, st.Args[0])
	p.execute(via, st.Args[0], p.draw("execute", st), func(a check.Answer) {
		over = true
		answered(a)
		p.say("client", "query: %s via %s: %v", st.Args[0], via.name, a)
		got := fmt.Sprint(len(a.Places))
		if errors.Is(a.Err, catalog.ErrNoQuery) {
			got = "gone"
		}
		if want := cmp.Or(st.Named["answers"], got); got != want {
			p.Fail(ruleExpected, []string{via.name}, "line %d: %q: %v, which is not %s", st.Line, st.Text, a, want)
		}
		for _, place := range a.Places {
			if dc := p.hostNamed(place.Node).datacenter(); dc != cmp.Or(st.Named["from"], dc) {
				p.Fail(ruleExpected, []string{via.name}, "line %d: %q: %v is in %s", st.Line, st.Text, a, dc)
			}
		}
	})
	wait := patience + time.Duration(p.datacenters)*answerWithin
	if !p.runUntil(p.now+wait, func() bool { return over }) {
		p.Fail(check.RuleOneAnswer, []string{via.name}, "line %d: %q: no answer within %v", st.Line, st.Text, wait)
	}
	return nil
}
