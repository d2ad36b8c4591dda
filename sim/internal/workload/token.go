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

// tokenWork is an operator who makes and revokes tokens, and programs that use
// them at any agent, also after their end.
type tokenWork struct {
	*Set
	group   int
	rand    *rand.Rand
	trust   acl.Trust
	made    int
	issued  []*check.Token // whose creation was acknowledged
	auth    Authenticator
	stopped bool
}

const (
	tokenEvery = time.Second            // the longest time between two tokens
	tokenLife  = 6 * time.Second        // the longest time until one is revoked
	tokenThink = 100 * time.Millisecond // the longest time between two requests of a program
	tokensUsed = 24                     // the newest ones
)

// ruleNames are few and begin alike, so that rules compete.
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
	t := &tokenWork{Set: s, group: s.world.Group(), rand: kernel.Stream(s.seed, "tokens"),
		trust: acl.Trust{TTL: ttl, Down: acl.DownPolicy(cmp.Or(st.Named["down"], "deny"))}}
	t.auth = s.world.NewAuthenticator(t.trust)
	if s.tokens != nil {
		s.tokens.stopped, t.made = true, s.tokens.made
	}
	s.tokens = t
	t.repeat(tokenEvery, t.create)
	for range n {
		t.repeat(tokenThink, t.use)
	}
	return nil
}

func (t *tokenWork) repeat(longest time.Duration, do func()) {
	t.world.After(kernel.Uniform(t.rand, 0, longest), func() {
		if !t.stopped {
			do()
			t.repeat(longest, do)
		}
	})
}

// anyAgent returns an agent that runs, or nil.
func (t *tokenWork) anyAgent() check.Agent {
	if hs := t.upIn(t.group); len(hs) > 0 {
		return hs[t.rand.IntN(len(hs))].Agent()
	}
	return nil
}

// write sends commands to a server, one after the other. done is called if all were acknowledged.
func (t *tokenWork) write(p check.Agent, done func(), commands ...acl.Command) {
	if len(commands) == 0 {
		done()
	} else if cmd, err := state.ACLCommand(commands[0]); err == nil && p != nil && p.Host().Agent() == p && p.Server() != nil {
		t.world.Submit(p, cmd, func(a server.Answer) {
			if a.Err == nil && a.Result.OK {
				t.world.After(0, func() { t.write(p, done, commands[1:]...) })
			}
		})
	}
}

// create makes a token that has two policies of random rules through a role.
func (t *tokenWork) create() {
	t.made++
	name := fmt.Sprint("t", t.made)
	truth, role := &check.Token{Secret: name}, &acl.Role{ID: name, Name: name}
	token := &acl.Token{AccessorID: "of-" + name, SecretID: name, Roles: []acl.Link{{ID: name}}}
	var commands []acl.Command
	for _, id := range []string{name + "a", name + "b"} {
		policy := &acl.Policy{ID: id, Name: id}
		for range 3 {
			r := acl.Rule{Label: acl.Label{Resource: acl.Key, Prefix: t.rand.IntN(4) > 0, Name: t.anyName()}, Access: acl.Access(t.rand.IntN(4)), From: id}
			truth.Rules = append(truth.Rules, r)
			policy.Rules += fmt.Sprintf("%s %q { policy = %q }\n", map[bool]string{false: "key", true: "key_prefix"}[r.Prefix], r.Name, r.Access)
		}
		role.Policies, commands = append(role.Policies, acl.Link{ID: id}), append(commands, acl.Put(acl.OpCreate, policy))
	}
	end := []acl.Ref{acl.RefOf(token), acl.RefOf(role)}[t.rand.IntN(2)]
	t.write(t.anyAgent(), func() {
		t.issued = append(t.issued, truth)
		t.revoke(truth, end)
	}, append(commands, acl.Put(acl.OpCreate, role), acl.Put(acl.OpCreate, token))...)
}

func (t *tokenWork) anyName() string { return ruleNames[t.rand.IntN(len(ruleNames))] }

// revoke deletes a token or its role after a while, and tries until that is acknowledged.
func (t *tokenWork) revoke(truth *check.Token, row acl.Ref) {
	t.world.After(kernel.Uniform(t.rand, 0, tokenLife), func() {
		if truth.Revoked == 0 && !t.stopped {
			truth.Revoking = true
			t.write(t.anyAgent(), func() { truth.Revoked = cmp.Or(truth.Revoked, t.world.Now()) }, acl.Command{Op: acl.OpDelete, Delete: []acl.Ref{row}})
			t.revoke(truth, row)
		}
	})
}

// use makes one request. An agent that cannot check the token refuses, which breaks no rule.
func (t *tokenWork) use() {
	p := t.anyAgent()
	if p == nil || len(t.issued) == 0 {
		return
	}
	u := check.Use{Token: t.issued[len(t.issued)-1-t.rand.IntN(min(len(t.issued), tokensUsed))], Begin: t.world.Now(), Trust: t.trust}
	u.Question = acl.Question{Resource: acl.Key, Access: acl.Access(1 + t.rand.IntN(3)), Name: t.anyName(), Tree: t.rand.IntN(4) == 0}
	judge := func(id acl.Identity, current bool) {
		u.Current, u.Known, u.Allowed = current, len(id.Rules) > 0, acl.Decide(id.Rules, false, u.Question).Allow
		t.world.Note(p.Host().Name(), judged(u))
		t.check.Used(p.Host(), u)
	}
	stale := p.Server() != nil && t.rand.IntN(2) == 0
	t.auth.Identify(p, u.Secret, stale, judge)
}

// judged is the verdict on a request, for the trace.
type judged check.Use

func (j judged) String() string {
	return fmt.Sprintf("acl: %s asks for %v: allowed=%v", j.Secret, j.Question, j.Allowed)
}

func (j judged) Mix(t Hash) { t.Text(j.String()) }
