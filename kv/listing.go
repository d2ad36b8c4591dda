package kv

import (
	"iter"
	"strings"

	"praetor/internal/lib/radix"
)

// A Listing selects names under a prefix, in order. A name is a key or a folder.
type Listing struct {
	Prefix string
	// Separator, if not empty, truncates each key after the first separator that
	// follows Prefix. The keys that then have the same name form one folder.
	Separator string
	// After, if not empty, omits the names up to and including it.
	After string
	// Visible, if not nil, hides keys. A folder is visible if any key in it is.
	Visible Visibility
	// NamesOnly makes Scan yield nil entries, which saves decoding them.
	NamesOnly bool
}

// A Visibility reports whether a reader may see key. The same must hold for every key
// from key up to, but not including, until. An empty until means all later keys.
type Visibility func(key string) (visible bool, until string)

// Scan iterates over the names that l selects, each with its first visible entry. It
// seeks past folders and hidden ranges, so its cost depends on the number of names
// that the caller consumes and not on the number of keys. Use PrefixIndex to get the
// index of the result and to wait for a change.
func (s *State) Scan(l Listing) iter.Seq2[string, *Entry] {
	return func(yield func(string, *Entry) bool) {
		end := radix.PrefixEnd(l.Prefix)
		for from, more := l.start(); more; more = from != "" {
			rest := s.entries.Range(from, end)
			from = "" // stop, unless the loop sets a position to seek to
			for key, r := range rest {
				if l.Visible != nil {
					if visible, until := l.Visible(key); !visible {
						from = until
						break
					}
				}
				name, isFolder := l.nameOf(key)
				var e *Entry
				if !l.NamesOnly {
					e = new(r.entry(key))
				}
				if !yield(name, e) {
					return
				}
				if isFolder {
					from = radix.PrefixEnd(name)
					break
				}
			}
		}
	}
}

// start returns the smallest key that l can select. ok is false if there is none.
func (l Listing) start() (from string, ok bool) {
	if l.After == "" || l.After < l.Prefix {
		return l.Prefix, true
	}
	if !strings.HasPrefix(l.After, l.Prefix) {
		return "", false
	}
	if name, isFolder := l.nameOf(l.After); isFolder {
		from = radix.PrefixEnd(name)
		return from, from != ""
	}
	return l.After + "\x00", true
}

// nameOf returns the name under which key is listed. key must begin with l.Prefix.
func (l Listing) nameOf(key string) (name string, isFolder bool) {
	if i := strings.Index(key[len(l.Prefix):], l.Separator); l.Separator != "" && i >= 0 {
		return key[:len(l.Prefix)+i+len(l.Separator)], true
	}
	return key, false
}

// Hides reports whether visible hides any key that begins with prefix. It examines one
// key in each range of equal visibility.
func (s *State) Hides(prefix string, visible Visibility) bool {
	hidden := func(key string) (bool, string) {
		ok, until := visible(key)
		return !ok, until
	}
	for range s.Scan(Listing{Prefix: prefix, Visible: hidden, NamesOnly: true}) {
		return true
	}
	return false
}

// PrefixIndex returns the same index as List, and registers w in the same way, without
// visiting every key.
func (s *State) PrefixIndex(prefix string, w *radix.Waiter) uint64 {
	s.entries.All(prefix, w) // registers w
	return s.newest(prefix, record.modifyIndex)
}

// newest returns the index of the newest entry or tombstone under prefix, or the floor
// of the tombstones. It calls ofEntry for each entry that it visits.
//
// A search must enter every branch that is newer than its best result so far, and
// removing a key from a tree makes a branch newer without giving it a newer record.
// Searching one tree after the other would therefore be slow after many deletions or
// re-creations. Instead, both are searched within a window that starts at the last
// change and doubles until it contains a result.
func (s *State) newest(prefix string, ofEntry func(record) uint64) uint64 {
	last := s.entries.LastTouched(prefix)
	for window := uint64(15); ; window = 2*window + 1 {
		oldest := last - min(window, last)
		index := s.deleted.newest(prefix, oldest)
		if index = s.entries.Newest(prefix, index, ofEntry); index > oldest || oldest == 0 {
			return index
		}
	}
}
