package workload

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"strconv"
	"time"

	"praetor/internal/acl"
	"praetor/internal/server"
	"praetor/internal/state"
	"praetor/sim/check"
	"praetor/sim/kernel"
	"praetor/sim/scenario"
)

// A tokenWorkload simulates an operator who creates and revokes tokens, and programs
// that use those tokens on random agents, even after they are revoked.
type tokenWorkload struct {
	*Set
	group   int
	rand    *rand.Rand
	trust   acl.CachePolicy
	created int
	issued  []*check.Token // tokens whose creation was acknowledged
	auth    Authenticator
	stopped bool
}

const (
	maxTokenInterval = time.Second            // between creating two tokens
	maxTokenLifetime = 6 * time.Second        // until a token is revoked
	maxTokenPause    = 100 * time.Millisecond // between two requests of one program
	maxRecentTokens  = 24                     // programs use only this many recent tokens
)

// ruleNames is a small set of names with shared prefixes, so that ACL rules overlap.
var ruleNames = []string{"", "a", "ab", "abc"}

// StartTokens runs the "tokens" step, which replaces any earlier token workload.
func (s *Set) StartTokens(st scenario.Step) error {
	n, err := strconv.Atoi(st.Args[0])
	if err != nil || n < 1 || n > 1000 {
		return fmt.Errorf("%q is not a number from 1 to 1000", st.Args[0])
	}
	ttl, err := st.Duration("ttl", 2*time.Second)
	if err != nil {
		return err
	}
	t := &tokenWorkload{Set: s, group: s.world.Group(), rand: kernel.Stream(s.seed, "tokens"),
		trust: acl.CachePolicy{TTL: ttl, Down: acl.DownPolicy(cmp.Or(st.Named["down"], "deny"))}}
	t.auth = s.world.NewAuthenticator(t.trust)
	if s.tokens != nil {
		s.tokens.stopped, t.created = true, s.tokens.created
	}
	s.tokens = t
	t.repeat(maxTokenInterval, t.create)
	for range n {
		t.repeat(maxTokenPause, t.use)
	}
	return nil
}

func (t *tokenWorkload) repeat(maxInterval time.Duration, do func()) {
	t.world.After(kernel.Uniform(t.rand, 0, maxInterval), func() {
		if !t.stopped {
			do()
			t.repeat(maxInterval, do)
		}
	})
}

// randomAgent returns a random running agent, or nil.
func (t *tokenWorkload) randomAgent() check.Agent {
	if hs := t.runningAgentsIn(t.group); len(hs) > 0 {
		return hs[t.rand.IntN(len(hs))].Agent()
	}
	return nil
}

// write submits commands to a server one at a time. It calls done if all of them are
// acknowledged. It gives up if agent is not a server or has stopped.
func (t *tokenWorkload) write(agent check.Agent, done func(), commands ...acl.Command) {
	if len(commands) == 0 {
		done()
	} else if cmd, err := state.ACLCommand(commands[0]); err == nil && agent != nil &&
		agent.Host().Agent() == agent && agent.Server() != nil {
		t.world.Submit(agent, cmd, func(resp server.Response) {
			if resp.Err == nil && resp.Result.OK {
				t.world.After(0, func() { t.write(agent, done, commands[1:]...) })
			}
		})
	}
}

// create creates a token with one role, which has two policies of random rules.
func (t *tokenWorkload) create() {
	t.created++
	name := fmt.Sprint("t", t.created)
	expected, role := &check.Token{Secret: name}, &acl.Role{ID: name, Name: name}
	token := &acl.Token{AccessorID: "of-" + name, SecretID: name, Roles: []acl.Link{{ID: name}}}
	var commands []acl.Command
	for _, id := range []string{name + "a", name + "b"} {
		policy := &acl.Policy{ID: id, Name: id}
		for range 3 {
			r := acl.Rule{
				Label:  acl.Label{Resource: acl.Key, Prefix: t.rand.IntN(4) > 0, Name: t.randomName()},
				Access: acl.Access(t.rand.IntN(4)), From: id,
			}
			expected.Rules = append(expected.Rules, r)
			policy.Rules += fmt.Sprintf("%s %q { policy = %q }\n",
				map[bool]string{false: "key", true: "key_prefix"}[r.Prefix], r.Name, r.Access)
		}
		role.Policies = append(role.Policies, acl.Link{ID: id})
		commands = append(commands, acl.Put(acl.OpCreate, policy))
	}
	toDelete := []acl.Ref{acl.RefOf(token), acl.RefOf(role)}[t.rand.IntN(2)]
	t.write(t.randomAgent(), func() {
		t.issued = append(t.issued, expected)
		t.revoke(expected, toDelete)
	}, append(commands, acl.Put(acl.OpCreate, role), acl.Put(acl.OpCreate, token))...)
}

func (t *tokenWorkload) randomName() string { return ruleNames[t.rand.IntN(len(ruleNames))] }

// revoke deletes a token or its role after a random delay, retrying until the deletion
// is acknowledged.
func (t *tokenWorkload) revoke(expected *check.Token, toDelete acl.Ref) {
	t.world.After(kernel.Uniform(t.rand, 0, maxTokenLifetime), func() {
		if expected.Revoked == 0 && !t.stopped {
			expected.Revoking = true
			t.write(t.randomAgent(), func() { expected.Revoked = cmp.Or(expected.Revoked, t.world.Now()) }, acl.Command{
				Op: acl.OpDelete, Delete: []acl.Ref{toDelete},
			})
			t.revoke(expected, toDelete)
		}
	})
}

// use makes one request with a token. An agent that cannot resolve the token rejects
// the request, which violates no invariant.
func (t *tokenWorkload) use() {
	agent := t.randomAgent()
	if agent == nil || len(t.issued) == 0 {
		return
	}
	u := check.Use{
		Token: t.issued[len(t.issued)-1-t.rand.IntN(min(len(t.issued), maxRecentTokens))],
		Begin: t.world.Now(), Trust: t.trust,
	}
	// Request Read, List or Write access; level 0 is Deny.
	u.Question = acl.Request{
		Resource: acl.Key, Access: acl.Access(1 + t.rand.IntN(3)), Name: t.randomName(), Tree: t.rand.IntN(4) == 0,
	}
	authorize := func(id acl.Identity, current bool) {
		u.Current, u.Known, u.Allowed = current, len(id.Rules) > 0, acl.Decide(id.Rules, false, u.Question).Allow
		t.world.LogEvent(agent.Host().Name(), aclDecision(u))
		t.check.Used(agent.Host(), u)
	}
	stale := agent.Server() != nil && t.rand.IntN(2) == 0
	t.auth.ResolveToken(agent, u.Secret, stale, authorize)
}

// aclDecision is the trace event for an authorization decision.
type aclDecision check.Use

func (d aclDecision) String() string {
	return fmt.Sprintf("acl: %s requests %v: allowed=%v", d.Secret, d.Question, d.Allowed)
}

func (d aclDecision) AddToHash(h Hash) { h.MixString(d.String()) }
