package keyring

import (
	"errors"
	"fmt"
	"slices"

	"praetor/internal/lib/wire"
)

const (
	// version is the first byte of every encrypted message.
	version = 0x81
	// Overhead is how many bytes encryption adds to a message.
	Overhead = headerSize + tagSize

	headerSize = 2 + nonceSize
	nonceSize  = 12
	tagSize    = 16
)

// Nonce is a value that is used for only one message, regardless of the key.
type Nonce [nonceSize]byte

// Kind identifies the type of traffic that a message belongs to.
type Kind uint8

const (
	Datagram Kind = 'd' // gossip without a reply
	Exchange Kind = 'e' // gossip on a stream: a request, or its reply
	Control  Kind = 'k' // a Request or its Reply
)

// Context holds data about a message that both sides know and that is not sent. A
// message can be opened only with the context that it was sealed with.
type Context struct {
	Label    string // the cluster's label
	Kind     Kind
	Previous Nonce // nonce of the message that this one responds to; zero for the first
}

// Errors returned by Open. ErrNotEncrypted means that the message is in cleartext.
var (
	ErrNotEncrypted = errors.New("message is not encrypted")
	ErrKey          = errors.New("no installed key can decrypt the message")
	ErrMalformed    = errors.New("message is malformed")
)

// additionalData returns the bytes that are authenticated with a message but not sent.
func (c Context) additionalData() []byte {
	b := append(make([]byte, 0, 2+1+len(c.Label)+nonceSize), version, byte(c.Kind))
	return append(wire.AppendString(b, c.Label), c.Previous[:]...)
}

// IsSealed returns the kind of an encrypted message. sealed is false if the header does
// not mark the message as encrypted.
func IsSealed(b []byte) (kind Kind, sealed bool) {
	if len(b) < 2 || b[0] != version {
		return 0, false
	}
	return Kind(b[1]), true
}

// Seal encrypts plain with the primary key and appends the result to dst. The
// nonce must never have been used before.
func (r *Ring) Seal(dst []byte, c Context, n Nonce, plain []byte) []byte {
	dst = slices.Grow(dst, len(plain)+Overhead)
	dst = append(append(dst, version, byte(c.Kind)), n[:]...)
	return r.keys[0].aead.Seal(dst, n[:], plain, c.additionalData())
}

// Open authenticates and decrypts a message, trying each key in turn. The error wraps
// ErrNotEncrypted, ErrKey or ErrMalformed.
func (r *Ring) Open(c Context, b []byte) (plain []byte, n Nonce, err error) {
	kind, sealed := IsSealed(b)
	switch {
	case !sealed:
		return nil, n, ErrNotEncrypted
	case len(b) < Overhead:
		return nil, n, fmt.Errorf("%w: %d bytes", ErrMalformed, len(b))
	case kind != c.Kind:
		return nil, n, fmt.Errorf("%w: kind is %q, want %q", ErrMalformed, kind, c.Kind)
	}
	copy(n[:], b[2:])
	additional := c.additionalData()
	for _, k := range r.keys {
		if plain, err := k.aead.Open(nil, n[:], b[headerSize:], additional); err == nil {
			return plain, n, nil
		}
	}
	return nil, n, ErrKey
}
