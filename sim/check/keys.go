package check

import (
	"strings"
	"time"

	"praetor/kv"
	"praetor/sim/history"
)

// keys is what the committed log makes of the keys, version by version: a second
// key/value store, so simple that it is right. The checkers compare what servers
// answer with it.
type keys struct {
	byName      map[string]*timeline
	list        []*timeline // in the order of their first version
	indexOffset uint64      // how much larger the indexes are that clients see than those of the log
}

// timeline is all that a key ever was.
type timeline struct {
	key      string
	versions []version
}

// version is what a key was from one index on.
type version struct {
	index  uint64
	since  time.Duration // when a server applied it first
	exists bool
}

// apply carries out a command, and reports whether it changed something, and whether
// its condition, if it has one, was met.
func (k *keys) apply(now time.Duration, index uint64, c kv.Command) (changed, met bool) {
	if c.Op == kv.OpDeleteTree {
		for _, l := range k.list {
			if strings.HasPrefix(l.key, c.Key) && l.at(index).exists {
				l.versions = append(l.versions, version{index, now, false})
				changed = true
			}
		}
		return changed, true
	}
	l := k.timeline(c.Key)
	old := l.at(index)
	switch c.Op {
	case kv.OpSet:
	case kv.OpCAS:
		if old.exists && old.index != c.CAS || !old.exists && c.CAS != 0 {
			return false, false
		}
	case kv.OpDelete, kv.OpDeleteCAS:
		if !old.exists {
			return false, true
		}
		if c.Op == kv.OpDeleteCAS && old.index != c.CAS {
			return false, false
		}
	default:
		return false, false // no client of this history sends it
	}
	l.versions = append(l.versions, version{index, now, c.Op == kv.OpSet || c.Op == kv.OpCAS})
	return true, true
}

// timeline returns the timeline of a key.
func (k *keys) timeline(key string) *timeline {
	l := k.byName[key]
	if l == nil {
		l = &timeline{key: key}
		if k.byName == nil {
			k.byName = map[string]*timeline{}
		}
		k.byName[key] = l
		k.list = append(k.list, l)
	}
	return l
}

// read returns the timelines that an operation reads.
func (k *keys) read(op *history.Op) []*timeline {
	if op.Kind != history.List {
		return []*timeline{k.timeline(op.Key)}
	}
	var ls []*timeline
	for _, l := range k.list {
		if strings.HasPrefix(l.key, op.Key) {
			ls = append(ls, l)
		}
	}
	return ls
}

// at returns the version at an index. Before the first one a key is absent, since
// index 0.
func (l *timeline) at(index uint64) version {
	for i := len(l.versions) - 1; i >= 0; i-- {
		if l.versions[i].index <= index {
			return l.versions[i]
		}
	}
	return version{}
}

// next returns the version that follows an index, if there is one.
func (l *timeline) next(index uint64) (v version, ok bool) {
	for i := len(l.versions) - 1; i >= 0 && l.versions[i].index > index; i-- {
		v, ok = l.versions[i], true
	}
	return v, ok
}
