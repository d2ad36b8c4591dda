package kv

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"praetor/internal/dev/script"
	"praetor/internal/lib/radix"
)

func TestScripts(t *testing.T) {
	script.RunDir(t, "testdata", "*.txt", func(t *testing.T) func(script.Command) string {
		r := &scriptRunner{state: New()}
		return r.run
	})
}

// A scriptRunner runs script commands against a store. Each write is one log entry,
// with indexes counting up from 1.
type scriptRunner struct {
	state   *State
	index   uint64
	waiters []namedWaiter
	saved   *State // set by the keep verb, used by the replace verb
}

// A namedWaiter is a waiter registered by the script that has not fired yet.
type namedWaiter struct {
	name string
	w    *radix.Waiter
}

var ops = map[string]Op{
	"set": OpSet, "cas": OpCAS, "delete": OpDelete, "delete-cas": OpDeleteCAS, "delete-tree": OpDeleteTree, "reap": OpReap,
	"acquire": OpAcquire, "release": OpRelease, "destroy": OpSessionDestroy, "delay-over": OpDelayOver,
}

func (r *scriptRunner) run(c script.Command) string {
	if op, ok := ops[c.Verb]; ok {
		return r.write(Command{
			Op: op, Key: c.Arg(0), Value: []byte(c.Arg(1)),
			Flags: uint64(c.Int("flags", 0)), CAS: uint64(c.Int("index", 0)), Session: stringArg(c, "session", c.Arg(0)),
		})
	}
	if out, ok := r.runSessionVerb(c); ok {
		return out
	}
	switch c.Verb {
	case "get":
		e, index := r.state.Get(c.Arg(0), r.waiter(c))
		if e == nil {
			return fmt.Sprintf("absent\nindex %d", index)
		}
		return fmt.Sprintf("%s\nindex %d", renderEntry(e), index)
	case "list":
		entries, index := r.state.List(c.Arg(0), r.waiter(c))
		var b strings.Builder
		for _, e := range entries {
			b.WriteString(renderEntry(e) + "\n")
		}
		return fmt.Sprintf("%sindex %d", b.String(), index)
	case "keys":
		keys, index := r.state.Keys(c.Arg(0), c.Arg(1), r.waiter(c))
		return fmt.Sprintf("%s\nindex %d", strings.Join(keys, " "), index)
	case "restore":
		return r.restore()
	}
	return "unknown verb " + c.Verb
}

// write applies one command and returns the script output for it.
func (r *scriptRunner) write(c Command) string {
	return r.applyEntry(func(txn *Txn) string {
		ok, err := txn.Apply(r.index, c)
		if err != nil {
			return err.Error()
		}
		return fmt.Sprint(ok)
	})
}

// applyEntry runs fn as the next log entry. It returns the script output: the result,
// the timers that started and the waiters that fired.
func (r *scriptRunner) applyEntry(fn func(*Txn) string) string {
	r.index++
	txn := r.state.Txn()
	out := fmt.Sprintf("%d: %s", r.index, fn(txn))
	r.state = txn.Commit()
	txn.Notify()
	for _, timer := range txn.StartedTimers() {
		if r.state.Running(timer) {
			out += fmt.Sprintf("\nbegins %s", renderTimer(timer))
		}
	}
	var pending []namedWaiter
	for _, n := range r.waiters {
		if n.w.Fired() {
			out += fmt.Sprintf("\nwakes %s", n.name)
			n.w.Stop()
		} else {
			pending = append(pending, n)
		}
	}
	r.waiters = pending
	return out
}

// restore replaces the state with one that is loaded from its own snapshot.
func (r *scriptRunner) restore() string {
	var b bytes.Buffer
	if err := r.state.Save(&b); err != nil {
		return err.Error()
	}
	loaded, err := Load(&b)
	if err != nil {
		return err.Error()
	}
	same := loaded.Hash() == r.state.Hash()
	r.state = loaded
	return fmt.Sprintf("same hash: %v", same)
}

// waiter returns a new waiter if the command's last argument is "wait", and nil
// otherwise.
func (r *scriptRunner) waiter(c script.Command) *radix.Waiter {
	if last := len(c.Args) - 1; last < 0 || c.Args[last] != "wait" {
		return nil
	}
	w := radix.NewWaiter(nil)
	r.waiters = append(r.waiters, namedWaiter{c.Verb + " " + c.Arg(0), w})
	return w
}

func renderEntry(e *Entry) string {
	s := fmt.Sprintf("%s = %q created %d modified %d", e.Key, e.Value, e.CreateIndex, e.ModifyIndex)
	if e.Flags != 0 {
		s += fmt.Sprintf(" flags %d", e.Flags)
	}
	if e.LockIndex != 0 {
		s += fmt.Sprintf(" lock %d", e.LockIndex)
	}
	if e.Session != "" {
		s += " of " + e.Session
	}
	return s
}
