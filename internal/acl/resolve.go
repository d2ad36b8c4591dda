package acl

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"time"

	"praetor/internal/lib/radix"
)

// An Identity is a token together with all rules that apply to it in one datacenter.
type Identity struct {
	Token *Token // nil if the token is unknown
	Rules []*Ruleset
}

// Fingerprint returns a hash of the identity's rules. See also [Caller.Fingerprint].
func (id Identity) Fingerprint() string {
	h := sha256.New()
	for _, s := range id.Rules {
		h.Write(s.digest[:])
	}
	return string(h.Sum(nil))
}

// Resolve returns the identity of a secret in a datacenter, or ErrNotFound. If w is not
// nil, it fires when the identity changes.
func (s *State) Resolve(secret, datacenter string, now time.Time, w *radix.Waiter) (Identity, error) {
	t := s.TokenBySecret(secret, w)
	switch {
	case t == nil && s.Bootstrap == 0 && s.Copy.Index == 0:
		return Identity{}, fmt.Errorf("ACL system must be bootstrapped before making any requests that require authorization: %w",
			ErrNotFound)
	case t == nil || t.Expired(now):
		return Identity{}, ErrNotFound
	}
	return Identity{t, s.RulesOf(t, datacenter, w)}, nil
}

// RulesOf returns the rules that apply to a token in a datacenter.
func (s *State) RulesOf(t *Token, datacenter string, w *radix.Waiter) (sets []*Ruleset) {
	add := func(scoped scopedRules) {
		isTarget := func(dc string) bool { return strings.EqualFold(dc, datacenter) }
		if len(scoped.datacenters) == 0 || slices.ContainsFunc(scoped.datacenters, isTarget) {
			sets = append(sets, scoped.rules)
		}
	}
	grant := func(g *Grants) {
		for _, l := range g.Policies {
			if p := Get[*Policy](s, l.ID, w); p != nil && !slices.Contains(sets, p.parsed) {
				add(scopedRules{p.parsed, p.Datacenters})
			}
		}
		for _, scoped := range g.generated {
			add(scoped)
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

// maxTokensExamined limits how many tokens ShadowWarningsFor examines.
const maxTokensExamined = 256

// ShadowWarningsFor returns the [ShadowWarnings] for a row that was just written. It
// examines the token or role itself, and the tokens that use the role or policy.
func (s *State) ShadowWarningsFor(ref Ref, datacenter string) (warnings []string) {
	var tokens []*Token
	switch r := find[Row](s, ref.key(), nil).(type) {
	case *Token:
		tokens = append(tokens, r)
	case *Role:
		tokens = append([]*Token{{Grants: r.Grants}}, s.TokensUsing(UsesRole, r.ID, nil)...)
	case *Policy:
		tokens = s.TokensUsing(UsesPolicy, r.ID, nil)
		for _, role := range All[*Role](s, nil) {
			if HasLink(role.Policies, r.ID) {
				tokens = append(tokens, s.TokensUsing(UsesRole, role.ID, nil)...)
			}
		}
		tokens = slices.DeleteFunc(tokens, func(t *Token) bool {
			return !slices.Contains(s.RulesOf(t, datacenter, nil), r.parsed)
		})
	}
	for _, t := range tokens[:min(len(tokens), maxTokensExamined)] {
		warnings = append(warnings, ShadowWarnings(s.RulesOf(t, datacenter, nil))...)
	}
	slices.Sort(warnings)
	return slices.Compact(warnings)
}

// HasLink reports whether any of the links has the given ID.
func HasLink(links []Link, id string) bool {
	return slices.ContainsFunc(links, func(l Link) bool { return strings.EqualFold(l.ID, id) })
}
