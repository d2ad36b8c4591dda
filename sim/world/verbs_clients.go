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

// viaServer returns the server that a step sends its request to.
func (r *runner) viaServer(st scenario.Step) (*host, error) {
	h, err := r.viaAgent(st)
	if h != nil && err == nil && h.proc.server == nil {
		err = fmt.Errorf("%s is not a server", h.name)
	}
	return h, err
}

// viaAgent returns the agent that a step sends its request to: the one named by "via",
// or else the first running server.
func (r *runner) viaAgent(st scenario.Step) (*host, error) {
	if word, ok := st.Named["via"]; ok {
		if h := r.hostNamed(word); h != nil && h.proc == nil && st.Named["outcome"] == "any" {
			return nil, nil // the agent is down, which outcome=any allows
		}
		return r.oneRunningHost(word)
	}
	if hs := r.runningServersIn(r.group); len(hs) > 0 {
		return hs[0], nil
	}
	return nil, fmt.Errorf("no server is running")
}

// stopClients stops all workloads. Requests in flight still complete.
func (r *runner) stopClients(scenario.Step) error {
	r.workloads().Stop()
	return nil
}

// requestTimeout is how long a step waits for a request to complete. Servers respond
// within their HoldTimeout.
const requestTimeout = 30 * time.Second

// repeat resubmits the last write of a key. That write must come from a scenario step,
// and its value must still be current.
func (r *runner) repeat(st scenario.Step) error {
	via, err := r.viaServer(st)
	if err != nil {
		return err
	}
	op := r.check.History.Last(st.Args[0])
	if op == nil || op.Kind != history.Put {
		return fmt.Errorf("the last acknowledged write of %s was not a put", st.Args[0])
	}
	op.Repeats++
	via.proc.submit(op.Command, func(resp server.Response) {
		r.logf("client", "repeats %v: %v", op.Request(), cmp.Or(resp.Err, errors.New("ok")))
	})
	return nil
}

// runOp executes one client operation and compares its result with what the step
// expects.
func (r *runner) runOp(st scenario.Step, kind history.Kind) error {
	selectHost := r.viaAgent
	if st.Verb == "watch" {
		selectHost = r.viaServer
	}
	via, err := selectHost(st)
	if via == nil || err != nil {
		return err
	}
	req, err := r.parseRequest(st, kind, via)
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
		r.logf("client", "%v", op)
		r.updateKnown(op)
		r.expectReply(st, op)
		if took := op.End - op.Begin; took > timeout {
			r.Fail(ruleExpectations, []string{via.name}, "line %d: %v took %v", st.Line, op, took)
		}
	}
	if st.Named["nowait"] == "1" {
		op := r.startOp("client", via, req, onDone)
		r.logf("client", "sends %s", op.Request())
		return nil
	}
	r.startOp("client", via, req, onDone)
	wait := requestTimeout + req.Wait
	if req.Datacenter != "" {
		wait += wanRequestTimeout
	}
	if !r.runUntil(r.now+wait, func() bool { return finished }) {
		r.Fail(check.RuleOneAnswer, nil, "line %d: %q: no response within %v", st.Line, st.Text, wait)
	}
	return nil
}

// parseRequest returns the request that a step describes.
func (r *runner) parseRequest(st scenario.Step, kind history.Kind, via *host) (req history.Ask, err error) {
	req = history.Ask{Kind: kind, Key: st.Args[0], Datacenter: st.Named["dc"]}
	if req.Datacenter != "" && r.datacenterNamed(req.Datacenter) == 0 {
		return req, fmt.Errorf("dc=%s: unknown datacenter", req.Datacenter)
	}
	if len(st.Args) > 1 {
		if req.Value, err = r.newValue(st); err != nil {
			return req, err
		}
	}
	mode := cmp.Or(st.Named["mode"], modeNames[state.Default])
	if !slices.Contains(modeNames[:], mode) {
		return req, fmt.Errorf("mode=%s: unknown read mode", mode)
	}
	req.Mode = state.ReadMode(slices.Index(modeNames[:], mode))
	known := r.observations[req.Key]
	if s := cmp.Or(st.Named["index"], "last"); s != "last" {
		if known.ModifyIndex, err = strconv.ParseUint(s, 10, 64); err != nil {
			return req, fmt.Errorf("index=%s: not a number", s)
		}
		known.ResponseIndex = known.ModifyIndex
	}
	switch {
	case kind.Conditional():
		req.Want = known.ModifyIndex
	case st.Verb == "watch":
		err = makeBlocking(st, &req, known, via)
	case st.Named["wait"] != "":
		req.Past = known.ResponseIndex
		req.Wait, err = st.Duration("wait", 0)
	}
	return req, err
}

// makeBlocking turns a read into a blocking query, as described by a "watch" step.
func makeBlocking(st scenario.Step, req *history.Ask, known workload.Observation, via *host) error {
	if known.ResponseIndex == 0 {
		_, known.ResponseIndex = via.proc.server.View().KV.Get(req.Key, nil)
	}
	req.Past = max(known.ResponseIndex, 1)
	within, err := st.Duration("within", 0)
	if err != nil {
		return err
	}
	if req.Wait, err = st.Duration("for", within); err == nil && req.Wait == 0 {
		err = errors.New("watch needs a duration: add \"for D\" or \"within D\"")
	}
	return err
}

// modeNames holds the names that steps use for the read modes.
var modeNames = [...]string{state.Default: "default", state.Consistent: "consistent", state.Stale: "stale"}

// newValue returns the value to write, padded with dots to the step's size.
func (r *runner) newValue(st scenario.Step) (string, error) {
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
func (r *runner) updateKnown(op *history.Op) {
	if op.Outcome != history.Acked {
		return
	}
	if r.observations == nil {
		r.observations = map[string]workload.Observation{}
	}
	for key, known := range workload.Observations(op) {
		r.observations[key] = known
	}
}

// expectReply compares an operation's result with what the step expects.
func (r *runner) expectReply(st scenario.Step, op *history.Op) {
	mismatch := func(want string) {
		r.Fail(ruleExpectations, []string{op.Via}, "line %d: %v, want %s", st.Line, op, want)
	}
	if want := cmp.Or(st.Named["outcome"], "ok"); want != "any" && op.Outcome.String() != want {
		mismatch(want)
	}
	// An empty value= expects the key to be absent or empty.
	if want, ok := st.Named["value"]; ok {
		matches := len(op.Found) == 1 && op.Found[0].Value == want || len(op.Found) == 0 && want == ""
		if !matches {
			mismatch(fmt.Sprintf("%q", want))
		}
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
func (r *runner) createQuery(st scenario.Step) error {
	var failover []string
	if word := st.Named["failover"]; word != "" {
		failover = strings.Split(word, ",")
	}
	return r.writeCatalog(st, workload.CreateQuery("id-"+st.Args[0],
		st.Args[0], st.Args[1], st.Named["session"], failover...))
}

// executeStep executes a prepared query and waits for the response.
func (r *runner) executeStep(st scenario.Step) error {
	via, err := r.viaAgent(st)
	if err != nil {
		return err
	}
	finished, recordResponse := false, r.recordQuery(via, st.Args[0])
	r.executeQuery(via, st.Args[0], r.stepRand("execute", st), func(a check.Answer) {
		finished = true
		recordResponse(a)
		r.logf("client", "query: %s via %s: %v", st.Args[0], via.name, a)
		got := fmt.Sprint(len(a.Places))
		if errors.Is(a.Err, catalog.ErrNoQuery) {
			got = "gone"
		}
		if want := cmp.Or(st.Named["answers"], got); got != want {
			r.Fail(ruleExpectations, []string{via.name}, "line %d: %q: %v, want %s", st.Line, st.Text, a, want)
		}
		for _, place := range a.Places {
			if dc := r.hostNamed(place.Node).datacenter(); dc != cmp.Or(st.Named["from"], dc) {
				r.Fail(ruleExpectations, []string{via.name}, "line %d: %q: %v is in %s", st.Line, st.Text, a, dc)
			}
		}
	})
	wait := requestTimeout + time.Duration(r.datacenters)*wanRequestTimeout
	if !r.runUntil(r.now+wait, func() bool { return finished }) {
		r.Fail(check.RuleOneAnswer, []string{via.name}, "line %d: %q: no response within %v", st.Line, st.Text, wait)
	}
	return nil
}
