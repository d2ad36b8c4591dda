package acl

import (
	"container/list"
	"math"
	"time"
)

// DownPolicy says what an agent does when it cannot find out what a token may do now.
type DownPolicy string

// The down policies.
const (
	DownExtend DownPolicy = "extend-cache" // go on with what was known last
	DownAsync  DownPolicy = "async-cache"  // the same, and never wait for a known token
	DownDeny   DownPolicy = "deny"         // refuse
	DownAllow  DownPolicy = "allow"        // go on, and let unknown tokens do all but change access control
)

// Trust says for how long an agent acts on what it knows of a token.
type Trust struct {
	TTL  time.Duration
	Down DownPolicy
}

// UnknownAge is the age of a server's state from its start until it has caught up.
const UnknownAge time.Duration = math.MaxInt64

// Accepts reports whether knowledge of that age may decide when nothing newer
// can be had. A server that has restarted never may: it begins at its last
// snapshot, which can have tokens that the same server has already refused.
func (t Trust) Accepts(age time.Duration) bool {
	if age == UnknownAge {
		return false
	}
	return age <= t.TTL || t.Down != DownDeny
}

// AllowsUnknown returns the default policy for a token of which nothing is known.
func (t Trust) AllowsUnknown(allowByDefault bool) bool {
	return t.Down == DownAllow || t.Down != DownDeny && allowByDefault
}

// MaxCached is how many tokens a Cache keeps. The least recently used one goes first.
const MaxCached = 8192

// A Cache keeps what servers have said about tokens. The zero value is empty.
type Cache struct {
	entries map[Digest]*list.Element
	order   list.List // of *cached, the most recently used first
}

type cacheEntry struct {
	secret  Digest
	id      Identity
	validAt time.Duration
}

// Put keeps an answer. at is when it was certainly true: when the question was
// sent, not when the answer came.
//
// An identity without a token says that there is none. It is kept only in the
// place of a token that was known, so that guessing pushes nothing out.
func (c *Cache) Put(secret Digest, id Identity, at time.Duration) {
	if e := c.entries[secret]; e != nil {
		if old := e.Value.(*cacheEntry); at >= old.validAt || id.Token == nil {
			old.id, old.validAt = id, max(at, old.validAt)
		}
		return
	}
	if id.Token == nil {
		return
	}
	if c.entries == nil {
		c.entries = map[Digest]*list.Element{}
	}
	if len(c.entries) == MaxCached {
		delete(c.entries, c.order.Remove(c.order.Back()).(*cacheEntry).secret)
	}
	c.entries[secret] = c.order.PushFront(&cacheEntry{secret, id, at})
}

// Get returns the last answer about a secret and its age. Without one, the age
// is UnknownAge.
func (c *Cache) Get(secret Digest, now time.Duration) (Identity, time.Duration) {
	e := c.entries[secret]
	if e == nil {
		return Identity{}, UnknownAge
	}
	c.order.MoveToFront(e)
	entry := e.Value.(*cacheEntry)
	return entry.id, now - entry.validAt
}
