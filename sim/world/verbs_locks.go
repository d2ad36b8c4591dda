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
func (r *runner) lockStep(st scenario.Step, kind workload.LockKind) error {
	via, err := r.viaServer(st)
	if via == nil || err != nil {
		return err
	}
	r.check.Sessions.Use()
	op := &workload.LockOp{Kind: kind, Client: "client"}
	switch kind {
	case workload.LockCreate:
		if op.Session, err = r.newSession(st); err != nil {
			return err
		}
	case workload.LockRenew, workload.LockDestroy:
		op.Session.ID = st.Args[0]
	default:
		op.Key, op.Session.ID = st.Args[0], st.Args[1]
		r.check.Locks(op.Key)
		if op.Flags, err = st.Number("flags"); err != nil {
			return err
		}
	}
	timeout, err := st.Duration("within", requestTimeout)
	if err != nil {
		return err
	}
	finished := false
	r.startLockOp(via, op, func(op *workload.LockOp) {
		finished = true
		r.logf("client", "%v", op)
		if took := op.End - op.Begin; took > timeout {
			r.Fail(ruleExpectations, []string{via.name}, "line %d: %v took %v", st.Line, op, took)
		}
		if want := cmp.Or(st.Named["outcome"], "ok"); want != "any" && op.Outcome.String() != want {
			r.Fail(ruleExpectations, []string{via.name}, "line %d: %v, want %s", st.Line, op, want)
		}
	})
	if st.Named["nowait"] != "1" && !r.runUntil(r.now+requestTimeout, func() bool { return finished }) {
		r.Fail(check.RuleOneAnswer, nil, "line %d: %q: no response within %v", st.Line, st.Text, requestTimeout)
	}
	return nil
}

// newSession returns the session that a step describes.
func (r *runner) newSession(st scenario.Step) (session kv.Session, err error) {
	session = kv.Session{
		ID: st.Args[0], Behavior: kv.Behavior(cmp.Or(st.Named["behavior"], string(kv.BehaviorRelease))),
	}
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
	if r.hostNamed(node) == nil {
		h, err := r.oneRunningHost(node)
		if err != nil {
			return session, err
		}
		node = h.name
	}
	session.Node = node // the node need not be running, only in the catalog
	return session, nil
}

// startLockOp executes a session or lock request through a running server. It calls
// done once, with the completed request.
func (w *world) startLockOp(via *host, op *workload.LockOp, done func(*workload.LockOp)) {
	op.Via, op.Begin = via.name, w.now
	if op.Kind == workload.LockDestroy {
		w.check.Sessions.Destroys(op.Session.ID)
	}
	done = w.recordLock(via, op, done)
	via.proc.submit(op.Command(), func(resp server.Response) {
		op.End, op.Outcome, op.Index, op.Err = w.now, lockOutcome(resp), resp.Result.Index, resp.Err
		if resp.Result.Err != "" {
			op.Err = fmt.Errorf("%s", resp.Result.Err)
		}
		if op.Kind == workload.LockCreate || op.Kind == workload.LockRenew {
			w.check.Sessions.Renewed(op.Session.ID, op.Begin, op.Outcome == history.Acked)
		}
		done(op)
	})
}

// lockOutcome returns what a client may conclude from the response to a lock request.
func lockOutcome(resp server.Response) history.Outcome {
	if resp.Err == nil && !resp.Result.OK && resp.Result.Err == "" {
		return history.Unmet
	}
	return outcomeOf(history.Put, resp)
}
