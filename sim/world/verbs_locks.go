package world

import (
	"cmp"
	"fmt"
	"strings"

	"praetor/catalog"
	"praetor/internal/server"
	"praetor/kv"
	"praetor/sim/check"
	"praetor/sim/history"
	"praetor/sim/internal/workload"
	"praetor/sim/scenario"
)

// lockStep executes a single session or lock request.
func (p *runner) lockStep(st scenario.Step, kind workload.LockKind) error {
	via, err := p.via(st)
	if via == nil || err != nil {
		return err
	}
	p.check.Sessions.Use()
	o := &workload.LockOp{Kind: kind, Client: "client"}
	switch kind {
	case workload.LockCreate:
		if o.Session, err = p.newSession(st); err != nil {
			return err
		}
	case workload.LockRenew, workload.LockDestroy:
		o.Session.ID = st.Args[0]
	default:
		o.Key, o.Session.ID = st.Args[0], st.Args[1]
		p.check.Locks(o.Key)
		if o.Flags, err = st.Number("flags"); err != nil {
			return err
		}
	}
	timeout, err := st.Duration("within", requestTimeout)
	if err != nil {
		return err
	}
	finished := false
	p.lock(via, o, func(o *workload.LockOp) {
		finished = true
		p.logf("client", "%v", o)
		if took := o.End - o.Begin; took > timeout {
			p.Fail(ruleExpectations, []string{via.name}, "line %d: %v took %v", st.Line, o, took)
		}
		if want := cmp.Or(st.Named["outcome"], "ok"); want != "any" && o.Outcome.String() != want {
			p.Fail(ruleExpectations, []string{via.name}, "line %d: %v, want %s", st.Line, o, want)
		}
	})
	if st.Named["nowait"] != "1" && !p.runUntil(p.now+requestTimeout, func() bool { return finished }) {
		p.Fail(check.RuleOneAnswer, nil, "line %d: %q: no response within %v", st.Line, st.Text, requestTimeout)
	}
	return nil
}

// newSession returns the session that a step describes.
func (p *runner) newSession(st scenario.Step) (session kv.Session, err error) {
	session = kv.Session{ID: st.Args[0], Behavior: kv.Behavior(cmp.Or(st.Named["behavior"], string(kv.BehaviorRelease)))}
	if session.TTL, err = st.Duration("ttl", 0); err != nil {
		return session, err
	}
	if session.LockDelay, err = st.Duration("delay", 0); err != nil {
		return session, err
	}
	if s := cmp.Or(st.Named["checks"], catalog.SerfHealth); s != "none" {
		session.NodeChecks = strings.Split(s, ",")
	}
	node := cmp.Or(st.Named["on"], "n1")
	if p.hostNamed(node) == nil {
		h, err := p.oneRunningHost(node)
		if err != nil {
			return session, err
		}
		node = h.name
	}
	session.Node = node // the node need not be running, only in the catalog
	return session, nil
}

// lock executes a session or lock request through a running server. It calls done once,
// with the completed request.
func (w *world) lock(via *host, o *workload.LockOp, done func(*workload.LockOp)) {
	o.Via, o.Begin = via.name, w.now
	if o.Kind == workload.LockDestroy {
		w.check.Sessions.Destroys(o.Session.ID)
	}
	done = w.recordLock(via, o, done)
	via.proc.submit(o.Command(), func(resp server.Response) {
		o.End, o.Outcome, o.Index, o.Err = w.now, lockOutcome(resp), resp.Result.Index, resp.Err
		if resp.Result.Err != "" {
			o.Err = fmt.Errorf("%s", resp.Result.Err)
		}
		if o.Kind == workload.LockCreate || o.Kind == workload.LockRenew {
			w.check.Sessions.Renewed(o.Session.ID, o.Begin, o.Outcome == history.Acked)
		}
		done(o)
	})
}

// lockOutcome returns what a client may conclude from the response to a lock request.
func lockOutcome(resp server.Response) history.Outcome {
	if resp.Err == nil && !resp.Result.OK && resp.Result.Err == "" {
		return history.Unmet
	}
	return outcomeOf(history.Put, resp)
}
