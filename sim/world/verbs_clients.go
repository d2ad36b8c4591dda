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

// via returns the server that a step sends its request to.
func (p *runner) via(st scenario.Step) (*host, error) {
	h, err := p.viaAgent(st)
	if h != nil && err == nil && h.proc.server == nil {
		err = fmt.Errorf("%s is not a server", h.name)
	}
	return h, err
}

// viaAgent returns the agent that a step sends its request to: the one named by "via",
// or else the first running server.
func (p *runner) viaAgent(st scenario.Step) (*host, error) {
	if word, ok := st.Named["via"]; ok {
		if h := p.hostNamed(word); h != nil && h.proc == nil && st.Named["outcome"] == "any" {
			return nil, nil // the agent is down, which outcome=any allows
		}
		return p.oneRunningHost(word)
	}
	if hs := p.runningServersIn(p.group); len(hs) > 0 {
		return hs[0], nil
	}
	return nil, fmt.Errorf("no server is running")
}

// stopClients stops all workloads. Requests in flight still complete.
func (p *runner) stopClients(scenario.Step) error {
	p.workloads().Stop()
	return nil
}

// requestTimeout is how long a step waits for a request to complete. Servers respond
// within their HoldTimeout.
const requestTimeout = 30 * time.Second

// repeat resubmits the last write of a key. That write must come from a scenario step,
// and its value must still be current.
func (p *runner) repeat(st scenario.Step) error {
	via, err := p.via(st)
	if err != nil {
		return err
	}
	op := p.check.History.Last(st.Args[0])
	if op == nil || op.Kind != history.Put {
		return fmt.Errorf("the last acknowledged write of %s was not a put", st.Args[0])
	}
	op.Repeats++
	via.proc.submit(op.Command, func(resp server.Response) {
		p.logf("client", "repeats %v: %v", op.Request(), cmp.Or(resp.Err, errors.New("ok")))
	})
	return nil
}

// runOp executes one client operation and compares its result with what the step
// expects.
func (p *runner) runOp(st scenario.Step, kind history.Kind) error {
	selectHost := p.viaAgent
	if st.Verb == "watch" {
		selectHost = p.via
	}
	via, err := selectHost(st)
	if via == nil || err != nil {
		return err
	}
	a, err := p.parseRequest(st, kind, via)
	if err != nil {
		return err
	}
	timeout, err := st.Duration("within", requestTimeout)
	if err != nil {
		return err
	}
	finished := false
	onDone := func(op *history.Op) {
		finished = true
		p.logf("client", "%v", op)
		p.updateKnown(op)
		p.expectReply(st, op)
		if took := op.End - op.Begin; took > timeout {
			p.Fail(ruleExpectations, []string{via.name}, "line %d: %v took %v", st.Line, op, took)
		}
	}
	if st.Named["nowait"] == "1" {
		op := p.startOp("client", via, a, onDone)
		p.logf("client", "sends %s", op.Request())
		return nil
	}
	p.startOp("client", via, a, onDone)
	wait := requestTimeout + a.Wait
	if a.Datacenter != "" {
		wait += wanRequestTimeout
	}
	if !p.runUntil(p.now+wait, func() bool { return finished }) {
		p.Fail(check.RuleOneAnswer, nil, "line %d: %q: no response within %v", st.Line, st.Text, wait)
	}
	return nil
}

// parseRequest returns the request that a step describes.
func (p *runner) parseRequest(st scenario.Step, kind history.Kind, via *host) (a history.Ask, err error) {
	a = history.Ask{Kind: kind, Key: st.Args[0], Datacenter: st.Named["dc"]}
	if a.Datacenter != "" && p.datacenterNamed(a.Datacenter) == 0 {
		return a, fmt.Errorf("dc=%s: unknown datacenter", a.Datacenter)
	}
	if len(st.Args) > 1 {
		if a.Value, err = p.newValue(st); err != nil {
			return a, err
		}
	}
	mode := cmp.Or(st.Named["mode"], modeNames[state.Default])
	if !slices.Contains(modeNames[:], mode) {
		return a, fmt.Errorf("mode=%s: unknown read mode", mode)
	}
	a.Mode = state.ReadMode(slices.Index(modeNames[:], mode))
	k := p.known[a.Key]
	if s := cmp.Or(st.Named["index"], "last"); s != "last" {
		if k.Written, err = strconv.ParseUint(s, 10, 64); err != nil {
			return a, fmt.Errorf("index=%s: not a number", s)
		}
		k.ResponseIndex = k.Written
	}
	switch {
	case kind.Conditional():
		a.Want = k.Written
	case st.Verb == "watch":
		return a, makeBlocking(st, &a, k, via)
	case st.Named["wait"] != "":
		a.Past = k.ResponseIndex
		a.Wait, err = st.Duration("wait", 0)
	}
	return a, err
}

// makeBlocking turns a read into a blocking query, as described by a "watch" step.
func makeBlocking(st scenario.Step, a *history.Ask, k workload.Known, via *host) error {
	if k.ResponseIndex == 0 {
		_, k.ResponseIndex = via.proc.server.View().KV.Get(a.Key, nil)
	}
	a.Past = max(k.ResponseIndex, 1)
	within, err := st.Duration("within", 0)
	if err != nil {
		return err
	}
	if a.Wait, err = st.Duration("for", within); err == nil && a.Wait == 0 {
		err = errors.New("watch needs a duration: add \"for D\" or \"within D\"")
	}
	return err
}

// modeNames holds the names that steps use for the read modes.
var modeNames = [...]string{state.Default: "default", state.Consistent: "consistent", state.Stale: "stale"}

// newValue returns the value to write, padded with dots to the step's size.
func (p *runner) newValue(st scenario.Step) (string, error) {
	v := st.Args[1]
	if s, ok := st.Named["size"]; ok {
		n, err := strconv.Atoi(s)
		if err != nil || n > 1<<18 {
			return "", fmt.Errorf("size=%s: must be a number of bytes up to 256 KiB", s)
		}
		v += strings.Repeat(".", max(0, n-len(v)))
	}
	return v, nil
}

// updateKnown records what a successful operation revealed about its keys.
func (p *runner) updateKnown(op *history.Op) {
	if op.Outcome != history.Acked {
		return
	}
	if p.known == nil {
		p.known = map[string]workload.Known{}
	}
	for key, k := range workload.Observations(op) {
		p.known[key] = k
	}
}

// expectReply compares an operation's result with what the step expects.
func (p *runner) expectReply(st scenario.Step, op *history.Op) {
	mismatch := func(want string) {
		p.Fail(ruleExpectations, []string{op.Via}, "line %d: %v, want %s", st.Line, op, want)
	}
	if want := cmp.Or(st.Named["outcome"], "ok"); want != "any" && op.Outcome.String() != want {
		mismatch(want)
	}
	if want, ok := st.Named["value"]; ok && (len(op.Found) != 1 || op.Found[0].Value != want) && (want != "" || len(op.Found) > 0) {
		mismatch(fmt.Sprintf("%q", want))
	}
	if want, ok := st.Named["keys"]; ok {
		var keys []string
		for _, f := range op.Found {
			keys = append(keys, f.Key)
		}
		if got := strings.Join(keys, ","); got != want {
			mismatch(want)
		}
	}
	if st.Verb == "watch" {
		if _, wantUnchanged := st.Named["for"]; wantUnchanged == (op.Index > op.Past) {
			mismatch(map[bool]string{true: "no change", false: "a change"}[wantUnchanged])
		}
	}
}

// createQuery stores a prepared query.
func (p *runner) createQuery(st scenario.Step) error {
	var failover []string
	if word := st.Named["failover"]; word != "" {
		failover = strings.Split(word, ",")
	}
	return p.writeCatalog(st, workload.CreateQuery("id-"+st.Args[0], st.Args[0], st.Args[1], st.Named["session"], failover...))
}

// executeStep executes a prepared query and waits for the response.
func (p *runner) executeStep(st scenario.Step) error {
	via, err := p.viaAgent(st)
	if err != nil {
		return err
	}
	finished, recordResponse := false, p.recordQuery(via, st.Args[0])
	p.execute(via, st.Args[0], p.stepRand("execute", st), func(a check.Answer) {
		finished = true
		recordResponse(a)
		p.logf("client", "query: %s via %s: %v", st.Args[0], via.name, a)
		got := fmt.Sprint(len(a.Places))
		if errors.Is(a.Err, catalog.ErrNoQuery) {
			got = "gone"
		}
		if want := cmp.Or(st.Named["answers"], got); got != want {
			p.Fail(ruleExpectations, []string{via.name}, "line %d: %q: %v, want %s", st.Line, st.Text, a, want)
		}
		for _, place := range a.Places {
			if dc := p.hostNamed(place.Node).datacenter(); dc != cmp.Or(st.Named["from"], dc) {
				p.Fail(ruleExpectations, []string{via.name}, "line %d: %q: %v is in %s", st.Line, st.Text, a, dc)
			}
		}
	})
	wait := requestTimeout + time.Duration(p.datacenters)*wanRequestTimeout
	if !p.runUntil(p.now+wait, func() bool { return finished }) {
		p.Fail(check.RuleOneAnswer, []string{via.name}, "line %d: %q: no response within %v", st.Line, st.Text, wait)
	}
	return nil
}
