package access

import (
	"cmp"
	"crypto/subtle"
	"hash/maphash"
	"sync/atomic"
	"time"

	"praetor/internal/acl"
	"praetor/internal/lib/radix"
)

// memoSlots is the maximum number of tokens in a memo.
const memoSlots = 1024

// A memo remembers the identities that were resolved from one acl.State. That state is
// immutable, and any change to a token, role or policy replaces it, so the memo cannot
// delay a revocation. The zero value is an empty memo.
type memo struct {
	current atomic.Pointer[memoTable]
	size    uint64 // slots in use; 0 means all
}

type memoTable struct {
	state *acl.State
	seed  maphash.Seed
	slots [memoSlots]atomic.Pointer[memoEntry] // by hash of the secret; a collision evicts
}

type memoEntry struct {
	secret     []byte
	datacenter string
	identity   acl.Identity
}

// resolve is equivalent to s.Resolve. Callers must not modify the result. Failures are
// not remembered, so guessing secrets cannot evict entries.
func (m *memo) resolve(s *acl.State, secret, datacenter string, now time.Time, w *radix.Waiter) (acl.Identity, error) {
	if w != nil { // only Resolve can register it
		return s.Resolve(secret, datacenter, now, w)
	}
	t := m.current.Load()
	if t == nil || t.state != s {
		t = &memoTable{state: s, seed: maphash.MakeSeed()}
		m.current.Store(t)
	}
	slot := &t.slots[maphash.String(t.seed, secret)%cmp.Or(m.size, memoSlots)]
	e := slot.Load()
	if e != nil && subtle.ConstantTimeCompare(e.secret, []byte(secret)) == 1 &&
		e.datacenter == datacenter && !e.identity.Token.Expired(now) {
		return e.identity, nil
	}
	id, err := s.Resolve(secret, datacenter, now, nil)
	if err == nil {
		slot.Store(&memoEntry{[]byte(secret), datacenter, id})
	}
	return id, err
}
