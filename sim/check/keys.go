package check

import (
	"strings"
	"time"

	"praetor/kv"
	"praetor/sim/history"
)

// keys holds every version of every key, derived from the committed log. It is a
// minimal reference key/value store that the checkers compare server responses with.
type keys struct {
	byName      map[string]*timeline
	list        []*timeline // in creation order
	indexOffset uint64      // offset from log indexes to client-visible indexes
}

// timeline is the version history of a key.
type timeline struct {
	key      string
	versions []version
}

// version is the state of a key starting at some index.
type version struct {
	index  uint64
	since  time.Duration // when a server first applied it
	exists bool
}

// apply applies a command. It reports whether the command changed anything and whether
// its condition, if any, was met.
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
		return false, false // the recorded clients send no other commands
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

// at returns the version in effect at an index. Before its first version, a key is
// absent as of index 0.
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
