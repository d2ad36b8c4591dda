package workload

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"praetor/internal/server"
	"praetor/internal/state"
	"praetor/kv"
	"praetor/sim/history"
)

// A LockKind is a kind of session or lock request.
type LockKind uint8

// The kinds of lock requests.
const (
	LockCreate LockKind = iota // create a session
	LockRenew
	LockDestroy
	LockAcquire
	LockRelease
	LockDelete     // delete the key, including its lock
	LockDeleteTree // delete all keys with this prefix, including their locks
	LockWrite      // write the key, ignoring its lock
	LockCAS        // like LockWrite, but only if the key is at a given index
)

var lockKindNames = [...]string{
	LockCreate: "create session", LockRenew: "renew", LockDestroy: "destroy",
	LockAcquire: "acquire", LockRelease: "release", LockDelete: "delete",
	LockDeleteTree: "delete tree", LockWrite: "write", LockCAS: "cas",
}

// A LockOp is a session or lock request together with its result.
type LockOp struct {
	Kind     LockKind
	Session  kv.Session // only ID is used, except by LockCreate
	Key      string     // the lock's key
	Value    string     // for LockWrite and LockCAS
	CASIndex uint64     // expected index, for LockCAS
	Flags    int        // for LockAcquire

	Client, Via string
	Begin, End  time.Duration
	Outcome     history.Outcome
	Index       uint64 // log index at which it was applied
	Err         error
}

// Command returns the encoded log command for the request.
func (o *LockOp) Command() []byte {
	id := o.Session.ID
	switch o.Kind {
	case LockCreate:
		return state.KVCommand(kv.Command{Op: kv.OpSessionCreate, Create: &o.Session})
	case LockRenew:
		return server.RenewCommand(id)
	case LockDestroy:
		return state.KVCommand(kv.Command{Op: kv.OpSessionDestroy, Session: id})
	case LockAcquire:
		return state.KVCommand(kv.Command{
			Op: kv.OpAcquire, Key: o.Key, Flags: uint64(o.Flags), Value: []byte(id), Session: id,
		})
	case LockRelease:
		return state.KVCommand(kv.Command{Op: kv.OpRelease, Key: o.Key, Value: []byte(id), Session: id})
	}
	op := map[LockKind]kv.Op{
		LockDelete: kv.OpDelete, LockDeleteTree: kv.OpDeleteTree, LockWrite: kv.OpSet, LockCAS: kv.OpCAS,
	}[o.Kind]
	return state.KVCommand(kv.Command{Op: op, Key: o.Key, Value: []byte(o.Value), CAS: o.CASIndex})
}

// String describes the request and its outcome.
func (o *LockOp) String() string {
	text := lockKindNames[o.Kind]
	switch o.Kind {
	case LockCreate:
		text += fmt.Sprintf(" %s on %s, TTL %v", o.Session.ID, o.Session.Node, o.Session.TTL)
	case LockRenew, LockDestroy:
		text += " " + o.Session.ID
	case LockDelete, LockDeleteTree, LockWrite, LockCAS:
		text += " " + o.Key
	default:
		text += fmt.Sprintf(" %s for %s", o.Key, o.Session.ID)
	}
	text += " via " + o.Via + ": " + o.Outcome.String()
	if o.Err != nil {
		text += ": " + o.Err.Error()
	}
	return text
}

// AddToHash adds the request's outcome to the trace hash.
func (o *LockOp) AddToHash(h Hash) { h.Mix(uint64(o.Kind)<<8 | uint64(o.Outcome)) }

// Step returns a scenario step that makes the same request.
func (o *LockOp) Step() string {
	via := fmt.Sprintf(" via %s", o.Via)
	switch o.Kind {
	case LockCreate:
		return "session " + sessionArgs(&o.Session) + via
	case LockRenew:
		return "renew " + o.Session.ID + via
	case LockDestroy:
		return "destroy " + o.Session.ID + via
	case LockAcquire:
		if o.Flags > 0 {
			via = fmt.Sprintf(" flags=%d", o.Flags) + via
		}
		return "acquire " + o.Key + " " + o.Session.ID + via
	case LockCAS:
		return fmt.Sprintf("cas %s %s index=%d", o.Key, o.Value, o.CASIndex) + via
	case LockWrite:
		return "put " + o.Key + " " + o.Value + via
	case LockDelete:
		return "delete " + o.Key + via
	case LockDeleteTree:
		return "delete-tree " + o.Key + via
	}
	return "release " + o.Key + " " + o.Session.ID + via
}

// sessionArgs returns the arguments of a "session" step that creates the session.
func sessionArgs(session *kv.Session) string {
	args := fmt.Sprintf("%s on=%s ttl=%v", session.ID, session.Node, session.TTL)
	if session.LockDelay > 0 {
		args += fmt.Sprintf(" delay=%v", session.LockDelay)
	}
	if session.Behavior == kv.BehaviorDelete {
		args += " behavior=delete"
	}
	return args + " checks=" + cmp.Or(strings.Join(session.NodeChecks, ","), "none")
}
