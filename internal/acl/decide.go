package acl

import (
	"fmt"
	"slices"
	"strings"

	"praetor/internal/lib/radix"
)

// A Request asks for one kind of access to one resource.
type Request struct {
	Resource Resource
	Access   Access
	Name     string
	Tree     bool // the request covers all names with the prefix Name
}

// Question is an alias that keeps the name of an embedded field in the released type
// sim/check.Use.
type Question = Request

// DeleteTree returns a request to delete all keys with a prefix.
func DeleteTree(prefix string) Request { return Request{Key, Write, prefix, true} }

func (q Request) String() string {
	s := fmt.Sprintf("'%s:%v'", q.Resource, q.Access)
	if q.Resource.takesName() {
		s += fmt.Sprintf(" on %q", q.Name)
	}
	return s
}

// A Decision is the result of authorizing a Request.
type Decision struct {
	Allow bool
	Rule  *Rule // the deciding rule; nil if no rule matches
}

// Reason explains the decision.
func (d Decision) Reason() string {
	switch {
	case d.Rule != nil:
		return fmt.Sprintf("the rule %v applies", d.Rule)
	case d.Allow:
		return "no rule covers it, and the default policy is allow"
	}
	return "no rule grants it"
}

// Decide authorizes a request. A single rule decides, regardless of which set it is in.
// If no rule matches, the default policy applies, except that it never grants access to
// the ACL resource.
func Decide(sets []*Ruleset, allowByDefault bool, q Request) Decision {
	l := Label{q.Resource, q.Tree, q.Resource.normalizeName(q.Name)}
	d := Decision{Allow: allowByDefault && q.Resource != ACL}
	if r := decidingRule(sets, l); r != nil {
		d = Decision{r.Access >= q.Access, r}
	}
	if d.Allow && q.Tree {
		if r := stricterRuleBelow(sets, l, q.Access); r != nil {
			return Decision{false, r}
		}
	}
	return d
}

// decidingRule returns the rule with the highest precedence that matches l, or nil.
func decidingRule(sets []*Ruleset, l Label) (best *Rule) {
	for _, s := range sets {
		if r := s.bestMatch(l); r != nil && (best == nil || r.precedes(best)) {
			best = r
		}
	}
	return best
}

// precedes reports whether r takes precedence over another rule that matches the same
// name.
func (r *Rule) precedes(other *Rule) bool {
	switch {
	case r.Prefix != other.Prefix:
		return !r.Prefix // an exact rule wins over every prefix
	case len(r.Name) != len(other.Name):
		return len(r.Name) > len(other.Name) // the longer prefix wins
	}
	return r.Access.overrides(other.Access) // deny, then write, list and read
}

// stricterRuleBelow returns a rule under the prefix l that grants less than need, or
// nil.
func stricterRuleBelow(sets []*Ruleset, l Label, need Access) *Rule {
	for _, s := range sets {
		for _, r := range s.rules {
			if r.Resource != l.Resource || !strings.HasPrefix(r.Name, l.Name) {
				continue
			}
			if winner := decidingRule(sets, r.Label); winner.Access < need {
				return winner
			}
		}
	}
	return nil
}

// ShadowedRules returns the rules that would allow q if no other rule took precedence
// over them.
func ShadowedRules(sets []*Ruleset, q Request) (shadowed []*Rule) {
	name := q.Resource.normalizeName(q.Name)
	for _, s := range sets {
		for _, r := range s.rules {
			covers := r.Name == name || r.Prefix && strings.HasPrefix(name, r.Name)
			if r.Resource == q.Resource && covers && r.Access >= q.Access {
				shadowed = append(shadowed, r)
			}
		}
	}
	return shadowed
}

// ShadowWarnings returns a warning for each rule that overrides access granted by
// another set. Users tend to assume that adding a policy can only add permissions.
func ShadowWarnings(sets []*Ruleset) (warnings []string) {
	// For each label, keep the two rules of highest precedence. They are from different
	// sets, so one of them is the best among the sets other than any given one.
	type ranked struct {
		*Rule
		set int
	}
	best := map[Label][2]ranked{}
	for i, s := range sets {
		for _, r := range s.rules {
			if top := best[r.Label]; top[0].Rule == nil || r.precedes(top[0].Rule) {
				best[r.Label] = [2]ranked{{r, i}, top[0]}
			} else if top[1].Rule == nil || r.precedes(top[1].Rule) {
				best[r.Label] = [2]ranked{top[0], {r, i}}
			}
		}
	}
	for i, s := range sets {
		for _, r := range s.rules {
			var o *Rule
			for n, l := len(r.Name), r.Label; o == nil && n >= 0; l.Prefix = true { // from the most specific label
				l.Name = r.Name[:n]
				top := best[l]
				if o = top[0].Rule; top[0].set == i {
					o = top[1].Rule
				}
				if l.Prefix {
					n--
				}
			}
			if o != nil && o.Access > r.Access && r.precedes(o) {
				warnings = append(warnings, fmt.Sprintf("the rule %v hides %v", r, o))
			}
		}
	}
	return warnings
}

// WildcardWarnings returns a warning for each rule in a policy's text whose name contains
// "*". Such a rule is valid, but the asterisk matches only itself.
func WildcardWarnings(text string) (warnings []string) {
	s, err := Parse("this policy", text)
	if err != nil {
		return nil
	}
	for _, r := range s.rules {
		if strings.Contains(r.Name, "*") {
			warnings = append(warnings, fmt.Sprintf(
				"* is not a wildcard in the rule %v; to match many names, use %s_prefix without it", r, r.Resource))
		}
	}
	return warnings
}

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
