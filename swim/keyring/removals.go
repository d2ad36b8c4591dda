package keyring

import (
	"crypto/sha256"
	"fmt"
	"slices"

	"praetor/internal/lib/wire"
)

// Removals is a removal log: it records which keys were removed, but not the keys. It
// is immutable, and the zero value is empty.
//
// Each key has a counter of its removals and reinstallations, so an odd count means
// that the key is removed. When two removal logs are merged, the higher count wins because
// it is more recent. Members therefore converge regardless of the order of merges. This
// structure is known as a causal-length set.
type Removals struct{ records []record } // least recently changed first

type record struct {
	digest  digest
	changes uint64
}

// A digest identifies a key. Keys are random, so a digest does not help to guess one.
type digest [16]byte

const (
	// maxRecords is the number of keys that a removal log tracks. The oldest record is
	// dropped to make room.
	maxRecords = 1024
	// MaxRemovalsSize is the maximum size of an encoded Removals, in bytes. It allows for a
	// short header and, per record, a length byte, a digest and a 10-byte uvarint.
	MaxRemovalsSize = 8 + maxRecords*(1+len(digest{})+10)

	removalsVersion = 1
)

func (k Key) digest() digest {
	sum := sha256.Sum256([]byte("praetor removed key 1: " + k.secret))
	return digest(sum[:len(digest{})])
}

func (h Removals) changeCount(d digest) uint64 {
	for _, r := range h.records {
		if r.digest == d {
			return r.changes
		}
	}
	return 0
}

func (h Removals) withRecord(r record) Removals {
	others := slices.DeleteFunc(slices.Clone(h.records), func(old record) bool { return old.digest == r.digest })
	return Removals{append(others[max(0, len(others)-maxRecords+1):], r)}
}

// Removed reports whether k has been removed and not reinstalled since.
func (h Removals) Removed(k Key) bool { return h.changeCount(k.digest())%2 == 1 }

// Equal reports whether two removal logs have the same records in the same order.
func (h Removals) Equal(other Removals) bool { return slices.Equal(h.records, other.records) }

// After returns the removal log that results from applying req.
func (h Removals) After(req Request) Removals {
	if removed := h.Removed(req.Key); req.Op == Remove && !removed || req.Op == Install && removed {
		d := req.Key.digest()
		return h.withRecord(record{d, h.changeCount(d) + 1})
	}
	return h
}

// CatchUp merges a peer's keys (primary first) and removal log into a member's ring and
// removal log, and returns the results. It applies the removals and reinstallations that
// the member missed. If the member's primary key was removed, the peer's primary
// replaces it. If the keys do not change, CatchUp returns r itself.
func (r *Ring) CatchUp(local Removals, peerKeys []Key, peer Removals) (*Ring, Removals) {
	merged := local
	for _, rec := range peer.records {
		localCount := merged.changeCount(rec.digest)
		// If the removal log is full, add a record only for a key in the ring. Otherwise
		// two full removal logs would keep evicting each other's records.
		canAdd := localCount > 0 || len(merged.records) < maxRecords ||
			slices.ContainsFunc(r.keys, func(s sealer) bool { return s.key.digest() == rec.digest })
		if rec.changes > localCount && canAdd {
			merged = merged.withRecord(rec)
		}
	}
	keys := r.Keys()
	if merged.Removed(keys[0]) {
		if len(peerKeys) == 0 || merged.Removed(peerKeys[0]) {
			return r, local // keep the removed primary; there is no usable replacement
		}
		keys[0] = peerKeys[0]
	}
	for _, k := range peerKeys {
		if local.Removed(k) {
			keys = append(keys, k) // deleted again below unless the peer has seen it reinstalled
		}
	}
	next, err := New(slices.DeleteFunc(keys, merged.Removed)...)
	switch {
	case err != nil: // too many keys
		return r, local
	case slices.Equal(next.Keys(), r.Keys()):
		return r, merged
	}
	return next, merged
}

// AppendRemovals appends the encoded form of a removal log.
func AppendRemovals(dst []byte, h Removals) []byte {
	dst = wire.AppendUvarint(append(dst, removalsVersion), uint64(len(h.records)))
	for _, r := range h.records {
		dst = wire.AppendUvarint(wire.AppendString(dst, string(r.digest[:])), r.changes)
	}
	return dst
}

// DecodeRemovals is the inverse of AppendRemovals.
func DecodeRemovals(b []byte) (h Removals, err error) {
	r := wire.NewReader(b)
	if v := r.Byte(); v != removalsVersion {
		r.Fail(fmt.Errorf("%w: version %d", wire.ErrValue, v))
	}
	// The shortest record is a length byte, a digest and a one-byte count.
	for range r.CountUpTo(2+len(digest{}), maxRecords, "records") {
		var rec record
		if got := copy(rec.digest[:], r.Bytes(len(rec.digest))); got != len(rec.digest) {
			r.Fail(fmt.Errorf("%w: %d-byte digest", wire.ErrValue, got))
		}
		rec.changes = r.Uvarint()
		h.records = append(h.records, rec)
	}
	if err := r.Close(); err != nil {
		return Removals{}, fmt.Errorf("keyring: decode removals: %w", err)
	}
	return h, nil
}
