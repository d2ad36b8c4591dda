package acl

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"praetor/internal/lib/radix"
)

// An Identity is a token with all rules that it has in one datacenter.
type Identity struct {
	Token *Token // nil if it is not known
	Rules []*Ruleset
}

// Resolve returns the identity that a secret has in a datacenter, or ErrNotFound.
// w, which may be nil, fires when the identity changes.
func (s *State) Resolve(secret, datacenter string, now time.Time, w *radix.Waiter) (Identity, error) {
	t := s.BySecret(secret, w)
	switch {
	case t == nil && s.Bootstrap == 0 && s.Copy.Index == 0:
		return Identity{}, fmt.Errorf("ACL system must be bootstrapped before making any requests that require authorization: %w", ErrNotFound)
	case t == nil || t.Expired(now):
		return Identity{}, ErrNotFound
	}
	return Identity{t, s.RulesOf(t, datacenter, w)}, nil
}

// RulesOf returns the rules that a token has in a datacenter.
func (s *State) RulesOf(t *Token, datacenter string, w *radix.Waiter) (sets []*Ruleset) {
	add := func(x scoped) {
		here := func(dc string) bool { return strings.EqualFold(dc, datacenter) }
		if (len(x.datacenters) == 0 || slices.ContainsFunc(x.datacenters, here)) && !slices.Contains(sets, x.rules) {
			sets = append(sets, x.rules)
		}
	}
	grant := func(g *Grants) {
		for _, l := range g.Policies {
			if p := Get[*Policy](s, l.ID, w); p != nil {
				add(scoped{p.parsed, p.Datacenters})
			}
		}
		for _, x := range g.generated {
			add(x)
		}
	}
	grant(&t.Grants)
	for _, l := range t.Roles {
		if r := Get[*Role](s, l.ID, w); r != nil {
			grant(&r.Grants)
		}
	}
	return sets
}

// maxExamined is how many tokens SurprisesOf examines.
const maxExamined = 256

// SurprisesOf returns the [Surprises] of a row that was written: of a token, of
// a role, and of the tokens that have a role or a policy.
func (s *State) SurprisesOf(ref Ref, datacenter string) (sentences []string) {
	var tokens []*Token
	switch r := find[Row](s, ref.key(), nil).(type) {
	case *Token:
		tokens = append(tokens, r)
	case *Role:
		tokens = append([]*Token{{Grants: r.Grants}}, slices.DeleteFunc(All[*Token](s, nil), func(t *Token) bool { return !Links(t.Roles, r.ID) })...)
	case *Policy:
		tokens = slices.DeleteFunc(All[*Token](s, nil), func(t *Token) bool { return !slices.Contains(s.RulesOf(t, datacenter, nil), r.parsed) })
	}
	for _, t := range tokens[:min(len(tokens), maxExamined)] {
		sentences = append(sentences, Surprises(s.RulesOf(t, datacenter, nil))...)
	}
	slices.Sort(sentences)
	return slices.Compact(sentences)
}

// Links reports whether one of the links has that ID.
func Links(links []Link, id string) bool {
	return slices.ContainsFunc(links, func(l Link) bool { return strings.EqualFold(l.ID, id) })
}
