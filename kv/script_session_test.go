package kv

import (
	"fmt"
	"strings"

	"praetor/internal/dev/script"
)

// runSessionVerb runs a session-related verb. ok is false for any other verb.
func (r *scriptRunner) runSessionVerb(c script.Command) (out string, ok bool) {
	switch c.Verb {
	case "session":
		return r.createSession(c), true
	case "invalidate":
		return r.applyEntry(func(txn *Txn) string {
			txn.Invalidate(r.index, c.Arg(0), c.Arg(1))
			return "done"
		}), true
	case "info":
		sess, index := r.state.Session(c.Arg(0), r.waiter(c))
		if sess == nil {
			return fmt.Sprintf("absent\nindex %d", index), true
		}
		return renderSessions([]*Session{sess}, index), true
	case "node":
		return renderSessions(r.state.NodeSessions(c.Arg(0), r.waiter(c))), true
	case "sessions":
		return renderSessions(r.state.Sessions(r.waiter(c))), true
	case "held":
		return strings.Join(r.state.Held(c.Arg(0)), " "), true
	case "timers":
		for _, t := range r.state.Timers() {
			out += renderTimer(t) + "\n"
		}
		return out, true
	case "keep":
		r.saved = r.state
		return "kept", true
	case "replace":
		return r.applyEntry(func(txn *Txn) string {
			txn.Replace(r.index, r.saved)
			return "done"
		}), true
	}
	return "", false
}

// createSession runs the session verb:
//
//	session ID on=NODE ttl=10s delay=15s behavior=delete checks=a,b services=c
func (r *scriptRunner) createSession(c script.Command) string {
	list := func(key string) []string {
		return strings.FieldsFunc(stringArg(c, key, ""), func(r rune) bool { return r == ',' })
	}
	sess := &Session{
		ID: c.Arg(0), Node: stringArg(c, "on", "n1"), Behavior: Behavior(stringArg(c, "behavior", "release")),
		TTL: c.Duration("ttl", 0), LockDelay: c.Duration("delay", 0), NodeChecks: list("checks"),
	}
	for _, id := range list("services") {
		sess.ServiceChecks = append(sess.ServiceChecks, ServiceCheck{ID: id})
	}
	return r.write(Command{Op: OpSessionCreate, Create: sess})
}

func renderSessions(all []*Session, index uint64) string {
	var b strings.Builder
	for _, sess := range all {
		fmt.Fprintf(&b, "%s on %s created %d, checks %q", sess.ID, sess.Node, sess.CreateIndex, sess.Checks())
		if sess.TTL > 0 {
			fmt.Fprintf(&b, ", TTL %v", sess.TTL)
		}
		b.WriteString("\n")
	}
	return fmt.Sprintf("%sindex %d", b.String(), index)
}

func renderTimer(t Timer) string {
	if t.Session != "" {
		return fmt.Sprintf("TTL of %s since %d: %v", t.Session, t.Index, t.After)
	}
	return fmt.Sprintf("delay of %s since %d: %v", t.Key, t.Index, t.After)
}

// stringArg returns the named argument, or def if it is absent.
func stringArg(c script.Command, key, def string) string {
	if c.Has(key) {
		return c.Named[key]
	}
	return def
}
