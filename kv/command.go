package kv

import (
	"errors"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"praetor/internal/lib/wire"
)

// Entry is a key with its value and metadata. The JSON form is that of Consul's
// KV API (Value in base64). All readers of a State share its entries, so nobody
// may write to one.
type Entry struct {
	LockIndex   uint64 // how many times a session has taken the free lock of the key
	Key         string
	Flags       uint64 // opaque to the store
	Value       []byte
	Session     string `json:",omitempty"` // the session that holds the key's lock, or ""
	CreateIndex uint64
	ModifyIndex uint64
}

// Op is what a Command does.
type Op uint8

const (
	OpSet        Op = iota // write Key
	OpCAS                  // write Key if its ModifyIndex is CAS; CAS 0: if it is absent
	OpDelete               // remove Key
	OpDeleteCAS            // remove Key if its ModifyIndex is CAS
	OpDeleteTree           // remove every key that begins with Key
	OpReap                 // forget tombstones of deletions up to index CAS

	OpAcquire        // write Key and take its lock for Session, unless another has it
	OpRelease        // write Key and release its lock, if Session holds it
	OpSessionCreate  // create the session Create
	OpSessionDestroy // end Session, if it exists
	OpDelayOver      // end the lock-delay of Key that began at index CAS, if it still runs

	opMax = OpDelayOver
)

// Command is one change of the store, as the replicated log has it. Fields that
// its Op does not use are ignored.
type Command struct {
	Op    Op
	Key   string
	Value []byte
	Flags uint64
	CAS   uint64

	Session string   // an ID
	Create  *Session // its indexes are ignored
}

// The limits of a Command. The decoder and the HTTP API enforce both.
const (
	MaxKey   = 2048    // bytes
	MaxValue = 1 << 20 // bytes; a value and its key fit into one log entry
)

// DefaultMaxValue is the largest value, in bytes, that an agent accepts by
// default. It is Consul's limit.
const DefaultMaxValue = 512 * 1024

// The errors of Validate and DecodeCommand wrap one of these, or an error of
// package wire.
var (
	ErrInvalid  = errors.New("invalid command")
	ErrTooLarge = errors.New("too large")
)

// commandVersion is the first byte of an encoded command. A server refuses a
// version that it does not know: if it guessed, the replicas could differ.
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
			return fmt.Errorf("kv: prefix %q: %w: %d bytes, at most %d", abbreviate(c.Key), ErrTooLarge, len(c.Key), MaxKey)
		}
		return nil
	case len(c.Value) > MaxValue:
		return fmt.Errorf("kv: value of key %q: %w: %d bytes, at most %d", abbreviate(c.Key), ErrTooLarge, len(c.Value), MaxValue)
	}
	if c.Op == OpAcquire || c.Op == OpRelease {
		if err := validateID(c.Session); err != nil {
			return err
		}
	}
	return ValidateKey(c.Key)
}

// ValidateKey returns an error that wraps ErrInvalid or ErrTooLarge unless key
// can name an entry: 1 to MaxKey bytes of UTF-8, without control characters,
// and without the path segments "." and "..", which clients and proxies would
// resolve to another key.
func ValidateKey(key string) error {
	switch {
	case key == "":
		return fmt.Errorf("kv: key: %w: it is empty", ErrInvalid)
	case len(key) > MaxKey:
		return fmt.Errorf("kv: key %q: %w: %d bytes, at most %d", abbreviate(key), ErrTooLarge, len(key), MaxKey)
	case !utf8.ValidString(key):
		return fmt.Errorf("kv: key %q: %w: it is not UTF-8", abbreviate(key), ErrInvalid)
	case strings.ContainsFunc(key, unicode.IsControl):
		return fmt.Errorf("kv: key %q: %w: it has a control character", abbreviate(key), ErrInvalid)
	}
	for segment := range strings.SplitSeq(key, "/") {
		if segment == "." || segment == ".." {
			return fmt.Errorf("kv: key %q: %w: %q is no path segment", abbreviate(key), ErrInvalid, segment)
		}
	}
	return nil
}

// abbreviate shortens a key for a message.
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
	dst = wire.AppendUvarint(dst, c.Flags)
	dst = wire.AppendUvarint(dst, c.CAS)
	switch c.Op {
	case OpAcquire, OpRelease, OpSessionDestroy:
		dst = wire.AppendString(dst, c.Session)
	case OpSessionCreate:
		dst = AppendSession(dst, c.Create)
	}
	return dst
}

// DecodeCommand is the inverse of AppendCommand. The command's Value shares
// memory with b. DecodeCommand checks only bounds; Apply checks the rest.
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
