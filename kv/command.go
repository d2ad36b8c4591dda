package kv

import (
	"errors"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"praetor/internal/lib/wire"
)

// Entry is a key with its value and metadata. Its JSON form matches Consul's KV API
// (Value in base64). The Value of an entry from a State is shared by all readers and
// must not be modified.
type Entry struct {
	LockIndex   uint64 // number of times the lock went from free to held
	Key         string
	Flags       uint64 // opaque to the store
	Value       []byte
	Session     string `json:",omitempty"` // the session that holds the key's lock, or ""
	CreateIndex uint64
	ModifyIndex uint64
}

// Op is the operation that a Command performs.
type Op uint8

const (
	OpSet        Op = iota // write Key
	OpCAS                  // write Key if its ModifyIndex is CAS; CAS 0: if it is absent
	OpDelete               // remove Key
	OpDeleteCAS            // remove Key if its ModifyIndex is CAS
	OpDeleteTree           // remove every key that begins with Key
	OpReap                 // discard tombstones up to index CAS

	OpAcquire        // write Key and lock it for Session, unless another session holds it
	OpRelease        // write Key and release its lock, if Session holds it
	OpSessionCreate  // create the session Create
	OpSessionDestroy // end Session, if it exists
	OpDelayOver      // end Key's lock-delay if it started at index CAS and is still active

	opMax = OpDelayOver
)

// Command is a single change to the store, as recorded in the replicated log. Fields
// that its Op does not use are ignored.
type Command struct {
	Op    Op
	Key   string
	Value []byte
	Flags uint64
	CAS   uint64

	Session string   // session ID
	Create  *Session // its indexes are ignored
}

// Size limits for a Command, enforced by DecodeCommand and the HTTP API.
const (
	MaxKey   = 2048    // bytes
	MaxValue = 1 << 20 // bytes; a value and its key fit into one log entry
)

// DefaultMaxValue is the largest value, in bytes, that an agent accepts by
// default. It is Consul's limit.
const DefaultMaxValue = 512 * 1024

// Errors returned by Validate and DecodeCommand wrap one of these errors or an error
// from package wire.
var (
	ErrInvalid  = errors.New("invalid command")
	ErrTooLarge = errors.New("too large")
)

// commandVersion is the first byte of an encoded command. A server rejects unknown
// versions, because guessing could make the replicas diverge.
const commandVersion = 1

// Validate returns an error that wraps ErrInvalid or ErrTooLarge if the command
// cannot be applied to any state.
func (c Command) Validate() error {
	switch {
	case c.Op > opMax:
		return fmt.Errorf("kv: %w: unknown operation %d", ErrInvalid, c.Op)
	case c.Op == OpReap:
		return nil
	case c.Op == OpSessionCreate:
		return c.Create.validate()
	case c.Op == OpSessionDestroy:
		return validateID(c.Session)
	case c.Op == OpDeleteTree: // the prefix may be empty
		if len(c.Key) > MaxKey {
			return fmt.Errorf("kv: prefix %q: %w: %d bytes, limit is %d",
				abbreviate(c.Key), ErrTooLarge, len(c.Key), MaxKey)
		}
		return nil
	case len(c.Value) > MaxValue:
		return fmt.Errorf("kv: value of key %q: %w: %d bytes, limit is %d",
			abbreviate(c.Key), ErrTooLarge, len(c.Value), MaxValue)
	}
	if c.Op == OpAcquire || c.Op == OpRelease {
		if err := validateID(c.Session); err != nil {
			return err
		}
	}
	return ValidateKey(c.Key)
}

// ValidateKey returns an error that wraps ErrInvalid or ErrTooLarge if key is not
// valid. A valid key is 1 to MaxKey bytes of UTF-8 with no control characters and no
// "." or ".." path segments, which clients and proxies would resolve to a different
// key.
func ValidateKey(key string) error {
	switch {
	case key == "":
		return fmt.Errorf("kv: key: %w: must not be empty", ErrInvalid)
	case len(key) > MaxKey:
		return fmt.Errorf("kv: key %q: %w: %d bytes, limit is %d", abbreviate(key), ErrTooLarge, len(key), MaxKey)
	case !utf8.ValidString(key):
		return fmt.Errorf("kv: key %q: %w: not valid UTF-8", abbreviate(key), ErrInvalid)
	case strings.ContainsFunc(key, unicode.IsControl):
		return fmt.Errorf("kv: key %q: %w: contains a control character", abbreviate(key), ErrInvalid)
	}
	for segment := range strings.SplitSeq(key, "/") {
		if segment == "." || segment == ".." {
			return fmt.Errorf("kv: key %q: %w: %q is not allowed as a path segment",
				abbreviate(key), ErrInvalid, segment)
		}
	}
	return nil
}

// abbreviate shortens a key for use in an error message.
func abbreviate(key string) string {
	const maxLen = 64
	if len(key) <= maxLen {
		return key
	}
	return key[:maxLen] + "..."
}

// AppendCommand appends the encoded form of c.
func AppendCommand(dst []byte, c Command) []byte {
	dst = append(dst, commandVersion, byte(c.Op))
	dst = wire.AppendString(dst, c.Key)
	dst = wire.AppendBytes(dst, c.Value)
	dst = wire.AppendUvarints(dst, c.Flags, c.CAS)
	switch c.Op {
	case OpAcquire, OpRelease, OpSessionDestroy:
		dst = wire.AppendString(dst, c.Session)
	case OpSessionCreate:
		dst = AppendSession(dst, c.Create)
	}
	return dst
}

// DecodeCommand is the inverse of AppendCommand. The command's Value shares memory with
// b. DecodeCommand checks only size limits; Apply checks everything else.
func DecodeCommand(b []byte) (Command, error) {
	r := wire.NewReader(b)
	if v := r.Byte(); v != commandVersion {
		r.Fail(fmt.Errorf("%w: version %d, want %d", wire.ErrNewer, v, commandVersion))
	}
	c := Command{Op: Op(r.Byte())}
	if c.Op > opMax {
		r.Fail(fmt.Errorf("%w: unknown operation %d", wire.ErrNewer, c.Op))
	}
	c.Key = r.String(MaxKey)
	c.Value = r.Bytes(MaxValue)
	c.Flags = r.Uvarint()
	c.CAS = r.Uvarint()
	switch c.Op {
	case OpAcquire, OpRelease, OpSessionDestroy:
		c.Session = r.String(MaxSessionID)
	case OpSessionCreate:
		c.Create = readSession(r)
	}
	if err := r.Close(); err != nil {
		return Command{}, fmt.Errorf("kv: decode command: %w", err)
	}
	return c, nil
}
