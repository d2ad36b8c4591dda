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

// LockKind says what somebody asks for who uses sessions and locks.
type LockKind uint8

// The kinds of lock requests.
const (
	LockCreate LockKind = iota // begin a session
	LockRenew
	LockDestroy
	LockAcquire
	LockRelease
	LockDelete     // the key, with its lock
	LockDeleteTree // all keys that begin with it, with their locks
	LockWrite      // the key, as who knows nothing of locks does
	LockCAS        // the same, if the key is at an index
)

var lockKindNames = [...]string{
	LockCreate: "create session", LockRenew: "renew", LockDestroy: "destroy",
	LockAcquire: "acquire", LockRelease: "release", LockDelete: "delete",
	LockDeleteTree: "delete tree", LockWrite: "write", LockCAS: "cas",
}

// LockOp is one request about a session or a lock, from its beginning to its
// end.
type LockOp struct {
	Kind    LockKind
	Session kv.Session // of which all but the ID counts only for a create
	Key     string     // of a lock
	Value   string     // that LockWrite and LockCAS write
	Want    uint64     // the index that LockCAS names
	Flags   int        // that LockAcquire writes

	Client, Via string
	Begin, End  time.Duration
	Outcome     history.Outcome
	Index       uint64 // of the log, at which it was carried out
	Err         error
}

// Command returns what is submitted.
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
		return state.KVCommand(kv.Command{Op: kv.OpAcquire, Key: o.Key, Flags: uint64(o.Flags), Value: []byte(id), Session: id})
	case LockRelease:
		return state.KVCommand(kv.Command{Op: kv.OpRelease, Key: o.Key, Value: []byte(id), Session: id})
	}
	op := map[LockKind]kv.Op{LockDelete: kv.OpDelete, LockDeleteTree: kv.OpDeleteTree, LockWrite: kv.OpSet, LockCAS: kv.OpCAS}[o.Kind]
	return state.KVCommand(kv.Command{Op: op, Key: o.Key, Value: []byte(o.Value), CAS: o.Want})
}

// String tells what was asked for and how it ended.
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

// Mix adds to the hash of a trace how the request ended.
func (o *LockOp) Mix(t Hash) { t.Mix(uint64(o.Kind)<<8 | uint64(o.Outcome)) }

// Line returns the step that makes the request of a locker.
func (o *LockOp) Line() string {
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
		return fmt.Sprintf("cas %s %s index=%d", o.Key, o.Value, o.Want) + via
	case LockWrite:
		return "put " + o.Key + " " + o.Value + via
	case LockDelete:
		return "delete " + o.Key + via
	case LockDeleteTree:
		return "delete-tree " + o.Key + via
	}
	return "release " + o.Key + " " + o.Session.ID + via
}

// sessionArgs returns the arguments of a step that begins the session.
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
