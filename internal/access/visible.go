package access

import (
	"slices"

	"praetor/internal/acl"
)

// Visible returns the elements of list that the caller may read. It does not modify list.
func Visible[T any](caller *acl.Caller, list []T, mayRead func(*acl.Caller, T) bool) []T {
	if caller == nil {
		return list
	}
	return slices.DeleteFunc(slices.Clone(list), func(x T) bool { return !mayRead(caller, x) })
}
