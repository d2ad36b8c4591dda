package acl

import (
	"cmp"
	"container/list"
	"math"
	"time"
)

// DownPolicy determines what an agent does when it cannot resolve a token's current
// permissions.
type DownPolicy string

// The down policies.
const (
	DownExtend DownPolicy = "extend-cache" // keep using the cached permissions
	DownAsync  DownPolicy = "async-cache"  // like DownExtend, and never block on a cached token
	DownDeny   DownPolicy = "deny"         // reject the request
	DownAllow  DownPolicy = "allow"        // like DownExtend, and allow unknown tokens everything except ACL changes
)

// A CachePolicy determines how long an agent relies on cached token permissions.
type CachePolicy struct {
	TTL  time.Duration
	Down DownPolicy
}

// UnknownAge is the age of a server's state between startup and catching up with the
// leader.
const UnknownAge time.Duration = math.MaxInt64

// Accepts reports whether token data of the given age may be used when nothing newer is
// available. It is always false for UnknownAge, because a restarted server starts from
// its last snapshot. That snapshot may contain tokens that have since been deleted, and
// that this server rejected before the restart.
func (p CachePolicy) Accepts(age time.Duration) bool {
	if age == UnknownAge {
		return false
	}
	return age <= p.TTL || p.Down != DownDeny
}

// AllowsUnknown reports whether a token that cannot be resolved and is not cached is
// treated as if the default policy were allow.
func (p CachePolicy) AllowsUnknown(allowByDefault bool) bool {
	return p.Down == DownAllow || p.Down != DownDeny && allowByDefault
}

// MaxCachedTokens is the default capacity of a Cache. The least recently used token is evicted first.
const MaxCachedTokens = 8192

// A Cache stores tokens that servers have resolved. The zero value is an empty cache.
type Cache struct {
	Capacity int // 0 means MaxCachedTokens
	entries  map[Digest]*list.Element
	order    list.List // of *cacheEntry, most recently used first
}

type cacheEntry struct {
	secret   Digest
	identity Identity
	validAt  time.Duration
}

// Put stores the result of resolving a secret. at is a time when the result was known
// to be valid: when the request was sent, not when the response arrived.
//
// An identity without a token means that the token does not exist. Such a result is
// stored only if it replaces a cached token, so that guessing secrets cannot evict
// entries.
func (c *Cache) Put(secret Digest, id Identity, at time.Duration) {
	if e := c.entries[secret]; e != nil {
		// An older result does not replace a newer one, unless it reports a deletion.
		if old := e.Value.(*cacheEntry); at >= old.validAt || id.Token == nil {
			old.identity, old.validAt = id, max(at, old.validAt)
		}
		return
	}
	if id.Token == nil {
		return
	}
	if c.entries == nil {
		c.entries = map[Digest]*list.Element{}
	}
	if len(c.entries) == cmp.Or(c.Capacity, MaxCachedTokens) {
		delete(c.entries, c.order.Remove(c.order.Back()).(*cacheEntry).secret)
	}
	c.entries[secret] = c.order.PushFront(&cacheEntry{secret, id, at})
}

// Get returns the cached identity for a secret and its age. If there is none, the age
// is UnknownAge.
func (c *Cache) Get(secret Digest, now time.Duration) (Identity, time.Duration) {
	e := c.entries[secret]
	if e == nil {
		return Identity{}, UnknownAge
	}
	c.order.MoveToFront(e)
	entry := e.Value.(*cacheEntry)
	return entry.identity, now - entry.validAt
}
