package radix

import "strings"

// Separator joins the names that make up a key. Names never contain it, so different
// lists of names always produce different keys.
const Separator = "\x00"

// Key joins names into a key, such as the key of a table row. Keys that start with the
// same names are adjacent in the tree.
func Key(names ...string) string { return strings.Join(names, Separator) }

// KeyPrefix returns the prefix of all keys whose first name is exactly name.
func KeyPrefix(name string) string {
	if strings.Contains(name, Separator) {
		return Separator + Separator // invalid name from a client; match no key
	}
	return name + Separator
}

// PrefixEnd returns the smallest string that sorts after every string that starts with
// prefix, or "" if there is none. [Tree.Range] accepts it as an upper bound.
func PrefixEnd(prefix string) string {
	for i := len(prefix) - 1; i >= 0; i-- {
		if prefix[i] < 0xff {
			return prefix[:i] + string([]byte{prefix[i] + 1})
		}
	}
	return ""
}
