package radix

import "strings"

// Separator joins the names of which a key consists. No name contains it, so
// different lists of names always make different keys.
const Separator = "\x00"

// Key returns the key for a list of names, for example the key of a row in a
// table. All keys that begin with the same names are neighbours.
func Key(names ...string) string { return strings.Join(names, Separator) }

// Under returns the prefix of all keys whose first name is exactly name.
func Under(name string) string {
	if strings.Contains(name, Separator) {
		return Separator + Separator // matches no key: the name came from a client
	}
	return name + Separator
}
