package config

import (
	"slices"

	"praetor/internal/lib/hcl"
)

// mergeBlocks merges a list of objects into one object. A repeated HCL block is such a
// list, and HCL-to-JSON converters write each block as a list of one.
func mergeBlocks(v *hcl.Value) *hcl.Value {
	isNotObject := func(item *hcl.Value) bool { return item.Kind != hcl.Object }
	if v.Kind != hcl.List || len(v.Items) == 0 || slices.ContainsFunc(v.Items, isNotObject) {
		return v
	}
	if len(v.Items) == 1 {
		return v.Items[0]
	}
	merged := &hcl.Value{Kind: hcl.Object, Offset: v.Offset}
	for _, item := range v.Items {
		merged.Members = append(merged.Members, item.Members...)
	}
	joinRepeated(merged)
	return merged
}

// joinRepeated combines the lists and objects that share a key into one list, at every
// depth, as Consul's HCL decoder does.
func joinRepeated(v *hcl.Value) {
	for _, item := range v.Items {
		joinRepeated(item)
	}
	var members []hcl.Member
	first := map[string]int{} // index in members
	for _, m := range v.Members {
		joinRepeated(m.Value)
		if m.Value.Kind == hcl.List || m.Value.Kind == hcl.Object {
			if i, ok := first[m.Key]; ok {
				before := members[i].Value
				members[i].Value = &hcl.Value{
					Kind: hcl.List, Offset: before.Offset, Items: append(items(before), items(m.Value)...),
				}
				continue
			}
			first[m.Key] = len(members)
		}
		members = append(members, m)
	}
	v.Members = members
}

// items returns the elements of v if it is a list, and v alone otherwise.
func items(v *hcl.Value) []*hcl.Value {
	if v.Kind == hcl.List {
		return v.Items
	}
	return []*hcl.Value{v}
}

// oneOrMore adapts s to a block that may be repeated, such as a service.
func oneOrMore(s Setting) Setting {
	setOne, setList := s.set, listOf(s).set
	s.set = func(d *decoder, v *hcl.Value) {
		if v.Kind == hcl.List {
			setList(d, v)
		} else {
			setOne(d, v)
		}
	}
	return s
}

// isBlank reports whether v is "", [] or {}. Templates emit these for unset values.
func isBlank(v *hcl.Value) bool {
	return v.Kind != hcl.Bool && v.Text == "" && len(v.Items)+len(v.Members) == 0
}

// unlessBlank wraps s to keep the default if the value is blank. Do not use it for
// security settings.
func unlessBlank(s Setting) Setting {
	set := s.set
	s.set = func(d *decoder, v *hcl.Value) {
		if !isBlank(v) {
			set(d, v)
		}
	}
	return s
}
