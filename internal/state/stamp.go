package state

import (
	"context"
	"fmt"
	"time"

	"praetor/catalog"
	"praetor/internal/history"
	"praetor/internal/lib/wire"
	"praetor/kv"
)

// History needs the time of a change and its author, but applying a command must not read
// a clock. The leader therefore wraps the command in an envelope that carries both:
//
//	| level | kindStamped | time in ms, varint | accessor ID | command, with its header |
//
// A follower uses the same envelope to pass the accessor ID to the leader. Servers reject
// an envelope from anyone else.

// MaxStampSize is the most that Stamp adds to a command, in bytes.
const MaxStampSize = CommandHeaderSize + 12 + history.MaxAccessor

// Stamp returns cmd in an envelope. Applying the first one starts the history.
func Stamp(cmd []byte, at time.Time, accessor string) []byte {
	accessor = accessor[:min(len(accessor), history.MaxAccessor)]
	b := NewCommandHeader(kindStamped, 12+len(accessor)+len(cmd))
	b = wire.AppendString(wire.AppendVarint(b, int64(history.TimeOf(at))), accessor)
	if len(cmd) > 0 {
		raiseLevel(b, commandLevel(cmd))
	}
	return append(b, cmd...)
}

// Unstamp is the inverse of Stamp. It returns cmd itself if cmd has no valid envelope.
func Unstamp(cmd []byte) (inner []byte, at time.Time, accessor string) {
	if IsStamped(cmd) {
		if inner, t, accessor, err := openEnvelope(cmd); err == nil {
			return inner, t.UTC(), string(accessor)
		}
	}
	return cmd, time.Time{}, ""
}

// IsStamped reports whether cmd is an envelope.
func IsStamped(cmd []byte) bool {
	return len(cmd) >= CommandHeaderSize && CommandKind(cmd[1]) == kindStamped
}

// openEnvelope decodes a command for which IsStamped is true.
func openEnvelope(cmd []byte) (inner []byte, at history.Time, accessor []byte, err error) {
	r := wire.NewReader(cmd[CommandHeaderSize:])
	at, accessor = history.Time(r.Varint()), r.Bytes(history.MaxAccessor)
	if inner = r.Next(r.Len()); IsStamped(inner) || commandLevel(cmd) < HistoryLevel {
		r.Fail(wire.ErrValue)
	}
	if err := r.Err(); err != nil {
		return nil, 0, nil, fmt.Errorf("decode command envelope: %w", err)
	}
	return inner, at, accessor, nil
}

// NeedsStamp reports whether applying cmd, which must be valid, may add to the history.
// If anyKey is true, it assumes that every key is tracked. It does not allocate, so that
// writes to untracked keys cost the same as they do without history.
func (v *View) NeedsStamp(cmd []byte, anyKey bool) bool {
	kind, payload := CommandKind(cmd[1]), cmd[CommandHeaderSize:]
	r := wire.NewReader(payload)
	switch kind {
	case kindKV:
		switch op := kv.Op(payload[1]); op {
		case kv.OpReap, kv.OpSessionCreate, kv.OpDelayOver:
			return false
		default:
			r.Next(2) // the version and the operation
			// A command that destroys a session has no key, and may delete any.
			return anyKey || v.History.mayTrack(r.Bytes(kv.MaxKey), op == kv.OpDeleteTree || op == kv.OpSessionDestroy)
		}
	case KindCatalog:
		op := catalog.Op(payload[1])
		return op == catalog.OpRegister || op == catalog.OpDeregister
	case KindTxn:
		for range r.Uvarint() {
			target, verb, _ := r.Byte(), Verb(r.Byte()), r.Uvarint()
			entry := wire.NewReader(r.Bytes(MaxCommandSize))
			if verb.IsWrite() && (target == targetRow || anyKey ||
				v.History.mayTrack(entry.Bytes(kv.MaxKey), verb == VerbDeleteTree)) {
				return true
			}
		}
	case kindRestore:
		return restoreOp(payload[0]) == restoreCommit
	case kindBackup:
		return restoreCommand{op: restoreOp(payload[0])}.restores()
	case kindHistory:
		return true
	}
	return false
}

// MayChangeTracking reports whether applying cmd, which must be valid and have no
// envelope, may change which keys are tracked.
func MayChangeTracking(cmd []byte) bool {
	return CommandKind(cmd[1]) == kindHistory || CommandKind(cmd[1]) == kindBackup
}

type accessorKey struct{}

// WithAccessor returns a context whose writes the history attributes to the token with
// the given accessor ID.
func WithAccessor(ctx context.Context, accessorID string) context.Context {
	return context.WithValue(ctx, accessorKey{}, accessorID)
}

// Accessor returns the accessor ID set by WithAccessor, or "".
func Accessor(ctx context.Context) string {
	id, _ := ctx.Value(accessorKey{}).(string)
	return id
}
