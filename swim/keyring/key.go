package keyring

import (
	"encoding/base64"
	"fmt"
)

// Key is a secret of 16, 24 or 32 bytes for AES-128, AES-192 or AES-256. Create one
// from base64 with ParseKey, or from random bytes with NewKey.
type Key struct{ secret string }

// NewKey returns the key with the given bytes, or an error if their length is invalid.
func NewKey(b []byte) (Key, error) {
	switch len(b) {
	case 16, 24, 32:
		return Key{string(b)}, nil
	}
	return Key{}, fmt.Errorf("key must be 16, 24 or 32 bytes, not %d; generate one with 'praetor keygen'", len(b))
}

// ParseKey parses a base64-encoded key, the format that Consul uses. The error does not
// include the input, which may be secret.
func ParseKey(s string) (Key, error) {
	b, err := base64.StdEncoding.DecodeString(s)
	if err != nil {
		return Key{}, fmt.Errorf("key is not valid base64; generate one with 'praetor keygen'")
	}
	return NewKey(b)
}

// Encode returns the key in base64. Use it for the keyring file and to list keys for an
// operator, never for logging.
func (k Key) Encode() string { return base64.StdEncoding.EncodeToString([]byte(k.secret)) }

// IsZero reports whether k is the zero Key.
func (k Key) IsZero() bool { return k.secret == "" }

// Format hides the key from all verbs of package fmt.
func (k Key) Format(f fmt.State, _ rune) { fmt.Fprint(f, k.String()) }

// String hides the key.
func (k Key) String() string {
	if k.IsZero() {
		return "(no key)"
	}
	return fmt.Sprintf("(a key of %d bytes)", len(k.secret))
}

// MarshalText hides the key from JSON and log handlers.
func (k Key) MarshalText() ([]byte, error) { return []byte(k.String()), nil }
