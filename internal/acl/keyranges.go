package acl

import (
	"slices"

	"praetor/internal/lib/radix"
)

// keyBounds returns the sorted keys at which a key rule starts or stops matching. All
// keys between two neighboring bounds match the same rules.
func keyBounds(rules []*Rule) (bounds []string) {
	for _, r := range rules {
		switch {
		case r.Resource != Key:
		case r.Prefix:
			bounds = append(bounds, r.Name, radix.PrefixEnd(r.Name))
		default:
			bounds = append(bounds, r.Name, r.Name+"\x00")
		}
	}
	slices.Sort(bounds)
	return slices.Compact(bounds)
}

// MayReadKeysFrom reports whether the caller may read key. The result also holds for
// all keys from key up to, but not including, until, so a listing can skip a denied
// range without visiting it. If until is empty, the result holds for all later keys. c
// must not be nil.
func (c *Caller) MayReadKeysFrom(key string) (allowed bool, until string) {
	for _, s := range c.Rules {
		i, found := slices.BinarySearch(s.keyBounds, key)
		if found {
			i++
		}
		if i < len(s.keyBounds) && (until == "" || s.keyBounds[i] < until) {
			until = s.keyBounds[i]
		}
	}
	return c.May(Key.Read(key)), until
}
