package check

import (
	"strings"
	"time"

	"praetor/kv"
	"praetor/sim/history"
)

// keyVersions holds every version of every key, derived from the committed log. It is a
// minimal reference key/value store that the checkers compare server responses with.
type keyVersions struct {
	byName      map[string]*keyTimeline
	list        []*keyTimeline // in creation order
	indexOffset uint64         // offset from log indexes to client-visible indexes
}

// keyTimeline is the version history of a key.
type keyTimeline struct {
	key      string
	versions []keyVersion
}

// keyVersion is the state of a key starting at some index.
type keyVersion struct {
	index     uint64
	appliedAt time.Duration // when a server first applied it
	exists    bool
}

// apply applies a command. It reports whether the command changed anything and whether
// its condition, if any, held.
func (k *keyVersions) apply(now time.Duration, index uint64, c kv.Command) (changed, conditionHeld bool) {
	if c.Op == kv.OpDeleteTree {
		for _, t := range k.list {
			if strings.HasPrefix(t.key, c.Key) && t.at(index).exists {
				t.versions = append(t.versions, keyVersion{index, now, false})
				changed = true
			}
		}
		return changed, true
	}
	t := k.timeline(c.Key)
	old := t.at(index)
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
	t.versions = append(t.versions, keyVersion{index, now, c.Op == kv.OpSet || c.Op == kv.OpCAS})
	return true, true
}

// timeline returns the timeline of a key.
func (k *keyVersions) timeline(key string) *keyTimeline {
	t := k.byName[key]
	if t == nil {
		t = &keyTimeline{key: key}
		if k.byName == nil {
			k.byName = map[string]*keyTimeline{}
		}
		k.byName[key] = t
		k.list = append(k.list, t)
	}
	return t
}

// readBy returns the timelines that an operation reads.
func (k *keyVersions) readBy(op *history.Op) []*keyTimeline {
	if op.Kind != history.List {
		return []*keyTimeline{k.timeline(op.Key)}
	}
	var timelines []*keyTimeline
	for _, t := range k.list {
		if strings.HasPrefix(t.key, op.Key) {
			timelines = append(timelines, t)
		}
	}
	return timelines
}

// at returns the version in effect at an index. Before its first version, a key is
// absent as of index 0.
func (t *keyTimeline) at(index uint64) keyVersion {
	for i := len(t.versions) - 1; i >= 0; i-- {
		if t.versions[i].index <= index {
			return t.versions[i]
		}
	}
	return keyVersion{}
}

// next returns the version that follows an index, if there is one.
func (t *keyTimeline) next(index uint64) (v keyVersion, ok bool) {
	for i := len(t.versions) - 1; i >= 0 && t.versions[i].index > index; i-- {
		v, ok = t.versions[i], true
	}
	return v, ok
}
