package check

import (
	"slices"
	"strings"
	"time"

	"praetor/internal/acl"
)

var (
	ruleTokenPermissions = NewRule("a token may do what its rules say", "Consul, ACL rules",
		"An exact rule decides, else the longest prefix; for one label deny beats write beats read; a tree is deleted only if all keys in it may be.")
	ruleRevoked = NewRule("a revoked token stops working", "praetor, access control",
		"A request that needs the leader is refused once the revocation is acknowledged; with the down policy deny, every other one after the TTL.")
	ruleStaysRevoked = NewRule("rights do not come back", "praetor, access control",
		"An agent that has refused a revoked token never accepts it again, however it lags or restarts.")
)

// A Token is the truth about a token of the workload. Its rules never change
// until it is revoked.
type Token struct {
	Secret   string
	Rules    []acl.Rule
	Revoking bool          // somebody has asked to revoke it
	Revoked  time.Duration // when that was acknowledged; 0: not yet

	rejectedAt map[string]time.Duration // by host: when it first showed that it knows of the revocation
}

// A Use is one request with a token, and how an agent has judged it.
type Use struct {
	*Token
	acl.Request
	Begin   time.Duration
	Current bool // it waited for the leader
	Trust   acl.Trust

	Allowed bool
	Known   bool // the agent had the token, with rules
}

// Used judges an agent's verdict.
func (c *Checkers) Used(h Host, u Use) {
	w, bound := c.World, u.Trust.TTL+u.Trust.TTL/10 // clocks drift
	switch rejectedAt, hasRejected := u.rejectedAt[h.Name()]; {
	case (u.Known || !u.Revoking && u.Current) && u.Allowed != u.allows(u.Request):
		w.Fail(ruleTokenPermissions, hostNames(h), "%s asks for %v (all below it: %v), and allowed is %v; its rules: %s", u.Secret, u.Request, u.Tree, u.Allowed, u.formatRules())
	case !u.Known && u.Revoking && u.Current && !hasRejected:
		if u.rejectedAt == nil {
			u.rejectedAt = map[string]time.Duration{}
		}
		u.rejectedAt[h.Name()] = w.Now()
	case !u.Allowed:
	case hasRejected && u.Begin > rejectedAt:
		w.Fail(ruleStaysRevoked, hostNames(h), "%s has refused %s at %.6fs, and accepts it now", h.Name(), u.Secret, rejectedAt.Seconds())
	case u.Revoked > 0 && (u.Current && u.Begin > u.Revoked || u.Trust.Down == acl.DownDeny && u.Begin > u.Revoked+bound):
		w.Fail(ruleRevoked, hostNames(h), "%s was revoked at %.6fs, and %s accepts a request of %.6fs; the TTL is %v", u.Secret, u.Revoked.Seconds(), h.Name(), u.Begin.Seconds(), u.Trust.TTL)
	}
}

func (t *Token) formatRules() string {
	var all []string
	for _, r := range t.Rules {
		all = append(all, r.String())
	}
	return strings.Join(all, "; ")
}

// allows is the slow way to decide. No rule of the workload has a "z".
func (t *Token) allows(q acl.Request) bool {
	if !q.Tree {
		return t.level(q.Name) >= q.Access
	}
	keys := []string{q.Name, q.Name + "z"}
	for _, r := range t.Rules {
		keys = append(keys, r.Name, r.Name+"z")
	}
	return !slices.ContainsFunc(keys, func(key string) bool { return strings.HasPrefix(key, q.Name) && t.level(key) < q.Access })
}

// level tries all labels and levels for a key, in the order in which they count.
func (t *Token) level(key string) acl.Access {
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
