package check

import (
	"slices"
	"strings"
	"time"

	"praetor/internal/acl"
)

var (
	ruleTokenPermissions = NewRule("a token's permissions follow its rules", "Consul, ACL rules",
		"An exact rule takes precedence, then the longest prefix; for the same label, deny overrides write and write overrides read; deleting a tree requires permission for every key in it.")
	ruleRevoked = NewRule("a revoked token stops working", "praetor, access control",
		"Requests that go to the leader are denied once the revocation is acknowledged; with the deny down policy, all other requests are denied after the TTL.")
	ruleStaysRevoked = NewRule("a revoked token stays revoked", "praetor, access control",
		"An agent that has rejected a revoked token never accepts it again, even if it lags or restarts.")
)

// A Token is the actual state of an ACL token in the workload. Its rules do not change
// until it is revoked.
type Token struct {
	Secret   string
	Rules    []acl.Rule
	Revoking bool          // revocation has been requested
	Revoked  time.Duration // when the revocation was acknowledged, or 0

	rejectedAt map[string]time.Duration // by host: when it first rejected the revoked token
}

// A Use is one request with a token, and the agent's authorization decision.
type Use struct {
	*Token
	acl.Question
	Begin   time.Duration
	Current bool // the token was read after a read barrier, so it is up to date
	Trust   acl.CachePolicy

	Allowed bool
	Known   bool // the agent found the token and its rules
}

// Used checks an agent's authorization decision.
func (c *Checkers) Used(h Host, u Use) {
	w, maxCacheAge := c.World, u.Trust.TTL+u.Trust.TTL/10 // allow for clock drift
	mustKnow := u.Current && u.Begin > u.Revoked || u.Trust.Down == acl.DownDeny && u.Begin > u.Revoked+maxCacheAge
	switch rejectedAt, hasRejected := u.rejectedAt[h.Name()]; {
	case (u.Known || !u.Revoking && u.Current) && u.Allowed != u.allows(u.Question):
		w.Fail(ruleTokenPermissions, hostNames(h),
			"%s requests %v (recursive: %v) and gets allowed=%v, contrary to its rules: %s",
			u.Secret, u.Question, u.Tree, u.Allowed, u.formatRules())
	case !u.Known && u.Revoking && u.Current && !hasRejected:
		if u.rejectedAt == nil {
			u.rejectedAt = map[string]time.Duration{}
		}
		u.rejectedAt[h.Name()] = w.Now()
	case !u.Allowed:
	case hasRejected && u.Begin > rejectedAt:
		w.Fail(ruleStaysRevoked, hostNames(h), "%s rejected %s at %.6fs, but now accepts it",
			h.Name(), u.Secret, rejectedAt.Seconds())
	case u.Revoked > 0 && mustKnow:
		w.Fail(ruleRevoked, hostNames(h),
			"%s was revoked at %.6fs, but %s accepts a request that started at %.6fs; the TTL is %v",
			u.Secret, u.Revoked.Seconds(), h.Name(), u.Begin.Seconds(), u.Trust.TTL)
	}
}

func (t *Token) formatRules() string {
	var all []string
	for _, r := range t.Rules {
		all = append(all, r.String())
	}
	return strings.Join(all, "; ")
}

// allows is a naive reference implementation of authorization. For a request on a whole
// tree, it tests the name in each rule and a key just below it, formed by appending
// "z". This works because no rule in the workload contains a "z".
func (t *Token) allows(q acl.Request) bool {
	if !q.Tree {
		return t.level(q.Name) >= q.Access
	}
	keys := []string{q.Name, q.Name + "z"}
	for _, r := range t.Rules {
		keys = append(keys, r.Name, r.Name+"z")
	}
	return !slices.ContainsFunc(keys, func(key string) bool {
		return strings.HasPrefix(key, q.Name) && t.level(key) < q.Access
	})
}

// level returns the access level for a key by trying all labels and levels in order of
// precedence.
func (t *Token) level(key string) acl.Access {
	// The first iteration tries the exact rule. The others try prefix rules, longest
	// first.
	for n := len(key) + 1; n >= 0; n-- {
		label := acl.Label{Resource: acl.Key, Prefix: n <= len(key), Name: key[:min(n, len(key))]}
		for _, level := range []acl.Access{acl.Deny, acl.Write, acl.List, acl.Read} {
			if slices.ContainsFunc(t.Rules, func(r acl.Rule) bool { return r.Label == label && r.Access == level }) {
				return level
			}
		}
	}
	return acl.Deny
}
