package keyring

import (
	"crypto/aes"
	"crypto/cipher"
	"errors"
	"fmt"
	"slices"
)

// MaxKeys is the maximum number of keys in a ring.
const MaxKeys = 8

// Errors returned when a change to a ring is rejected.
var (
	ErrPrimary = errors.New("it is the primary key and cannot be removed; make another key primary first")
	ErrUnknown = errors.New("key is not installed")
	ErrFull    = fmt.Errorf("keyring already has %d keys; remove an unused key first", MaxKeys)
	errEmpty   = errors.New("keyring: no keys")
)

// Ring is an immutable set of keys. The first key is the primary, which is used for
// encryption.
type Ring struct{ keys []sealer }

// sealer is a key with its cipher.
type sealer struct {
	key  Key
	aead cipher.AEAD
}

// New returns a ring of 1 to MaxKeys keys, with the first as the primary. Duplicate
// keys are ignored.
func New(keys ...Key) (*Ring, error) {
	r := &Ring{}
	for _, k := range keys {
		next, err := r.install(k)
		if err != nil {
			return nil, fmt.Errorf("keyring: %w", err)
		}
		r = next
	}
	if len(r.keys) == 0 {
		return nil, errEmpty
	}
	return r, nil
}

// Keys returns all keys, the primary first.
func (r *Ring) Keys() []Key {
	keys := make([]Key, len(r.keys))
	for i := range r.keys {
		keys[i] = r.keys[i].key
	}
	return keys
}

// Primary returns the key that is used for encryption.
func (r *Ring) Primary() Key { return r.keys[0].key }

// Has reports whether k is in the ring.
func (r *Ring) Has(k Key) bool { return r.find(k) >= 0 }

func (r *Ring) find(k Key) int {
	return slices.IndexFunc(r.keys, func(s sealer) bool { return s.key == k })
}

// Do applies req and returns the resulting ring, which may be r itself if nothing
// changes. It returns an error if the request is rejected.
func (r *Ring) Do(req Request) (*Ring, error) {
	switch req.Op {
	case List:
		return r, nil
	case Install:
		return r.install(req.Key)
	case Use:
		return r.use(req.Key)
	case Remove:
		return r.remove(req.Key)
	}
	return r, fmt.Errorf("unknown operation %d", req.Op)
}

// install adds a key for decryption.
func (r *Ring) install(k Key) (*Ring, error) {
	if r.Has(k) {
		return r, nil
	}
	if len(r.keys) >= MaxKeys {
		return r, ErrFull
	}
	block, err := aes.NewCipher([]byte(k.secret))
	if err != nil {
		return r, err
	}
	aead, err := cipher.NewGCM(block)
	if err != nil {
		return r, err
	}
	return &Ring{append(slices.Clip(r.keys), sealer{k, aead})}, nil
}

// use makes an installed key the primary.
func (r *Ring) use(k Key) (*Ring, error) {
	i := r.find(k)
	if i < 0 {
		return r, ErrUnknown
	}
	return &Ring{slices.Concat(r.keys[i:i+1], r.keys[:i], r.keys[i+1:])}, nil
}

// remove removes a key. If the ring does not have the key, nothing changes.
func (r *Ring) remove(k Key) (*Ring, error) {
	switch i := r.find(k); i {
	case -1:
		return r, nil
	case 0:
		return r, ErrPrimary
	default:
		return &Ring{slices.Concat(r.keys[:i], r.keys[i+1:])}, nil
	}
}
