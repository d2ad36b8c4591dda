package kv

import (
	"fmt"
	"strings"

	"praetor/internal/dev/script"
)

// session runs the verbs about sessions; ok is false for any other.
func (p *player) session(c script.Command) (out string, ok bool) {
	switch c.Verb {
	case "session":
		return p.create(c), true
	case "invalidate":
		return p.change(func(txn *Txn) string {
			txn.Invalidate(p.index, c.Arg(0), c.Arg(1))
			return "done"
		}), true
	case "info":
		x, index := p.state.Session(c.Arg(0), p.waiter(c))
		if x == nil {
			return fmt.Sprintf("absent\nindex %d", index), true
		}
		return renderSessions([]*Session{x}, index), true
	case "node":
		return renderSessions(p.state.NodeSessions(c.Arg(0), p.waiter(c))), true
	case "sessions":
		return renderSessions(p.state.Sessions(p.waiter(c))), true
	case "held":
		return strings.Join(p.state.Held(c.Arg(0)), " "), true
	case "timers":
		for _, t := range p.state.Timers() {
			out += renderTimer(t) + "\n"
		}
		return out, true
	case "keep":
		p.kept = p.state
		return "kept", true
	case "replace":
		return p.change(func(txn *Txn) string {
			txn.Replace(p.index, p.kept)
			return "done"
		}), true
	}
	return "", false
}

// create begins a session: session ID on=NODE ttl=10s delay=15s behavior=delete
// checks=a,b services=c
func (p *player) create(c script.Command) string {
	list := func(key string) []string {
		return strings.FieldsFunc(text(c, key, ""), func(r rune) bool { return r == ',' })
	}
	x := &Session{
		ID: c.Arg(0), Node: text(c, "on", "n1"), Behavior: Behavior(text(c, "behavior", "release")),
		TTL: c.Duration("ttl", 0), LockDelay: c.Duration("delay", 0), NodeChecks: list("checks"),
	}
	for _, id := range list("services") {
		x.ServiceChecks = append(x.ServiceChecks, ServiceCheck{ID: id})
	}
	return p.write(Command{Op: OpSessionCreate, Create: x})
}

func renderSessions(all []*Session, index uint64) string {
	var b strings.Builder
	for _, x := range all {
		fmt.Fprintf(&b, "%s on %s created %d, checks %q", x.ID, x.Node, x.CreateIndex, x.Checks())
		if x.TTL > 0 {
			fmt.Fprintf(&b, ", TTL %v", x.TTL)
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

// text returns the named argument, or def if it was not given.
func text(c script.Command, key, def string) string {
	if c.Has(key) {
		return c.Named[key]
	}
	return def
}
