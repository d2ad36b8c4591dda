package consulsnap

import (
	"encoding/json"
	"slices"
	"strings"
	"time"

	"praetor/internal/access/login"
	"praetor/internal/acl"
)

// readACL imports the tokens, including their secrets, and the related ACL objects.
// Each kind is imported after the kinds that it links to.
func (r *reader) readACL() {
	r.state.ACL = acl.New()
	for _, k := range []struct {
		kind kind
		read func(fields)
	}{{policyKind, r.readPolicy}, {roleKind, r.readRole}, {methodKind, r.readMethod}, {bindingKind,
		r.readBinding}, {tokenKind, r.readToken}} {
		for _, record := range r.records[k.kind] {
			if f := decode(record); !r.skipForeign(f, f.str("Name")) {
				k.read(f)
			}
		}
	}
	// Consul records no bootstrap index, so the snapshot's index stands in for it.
	if len(acl.All[*acl.Token](r.state.ACL, nil)) > 1 { // any token besides the anonymous one implies a bootstrap
		r.state.ACL.Bootstrap = r.index
		r.chooseBootstrapToken()
	}
}

// chooseBootstrapToken selects the token that servers running with -secure write to
// management.token. Consul does not record its bootstrap token, so this picks the
// oldest management token that does not expire, preferring a global one.
func (r *reader) chooseBootstrapToken() {
	s := r.state.ACL
	isManagement := func(l acl.Link) bool { return l.ID == acl.ManagementID }
	isManagementRole := func(l acl.Link) bool {
		role := acl.Get[*acl.Role](s, l.ID, nil)
		return role != nil && slices.ContainsFunc(role.Policies, isManagement)
	}
	tokens := slices.DeleteFunc(acl.All[*acl.Token](s, nil), func(t *acl.Token) bool {
		return t.AccessorID == acl.AnonymousID || !t.ExpirationTime.IsZero() ||
			!slices.ContainsFunc(t.Policies, isManagement) && !slices.ContainsFunc(t.Roles, isManagementRole)
	})
	if len(tokens) == 0 {
		r.note("", "ACL tokens include no management token that does not expire: creating one requires the bootstrap reset file")
		return
	}
	slices.SortStableFunc(tokens, func(a, b *acl.Token) int { return a.CreateTime.Compare(b.CreateTime) })
	global := slices.IndexFunc(tokens, func(t *acl.Token) bool { return !t.Local })
	s.First = tokens[max(global, 0)].AccessorID // the oldest token if none is global
}

// storeRow stores a row and reports whether it was valid.
func (r *reader) storeRow(op acl.Op, row acl.Row) bool {
	next, _, err := r.state.ACL.Apply(r.index, acl.Put(op, row))
	if err != nil {
		r.note(acl.RefOf(row).ID, "ACL %s left out: %v", row.Kind(), err)
		return false
	}
	r.state.ACL = next
	return true
}

// decodeInto fills a struct whose fields have the same names as Consul's. It first
// deletes from f the fields that Consul and Praetor encode differently, so callers must
// read those beforehand.
func (f fields) decodeInto(v any) {
	for _, name := range []string{"Hash", "CreateTime", "ExpirationTime", "MaxTokenTTL"} {
		delete(f, name)
	}
	data, _ := json.Marshal(f)
	_ = json.Unmarshal(data, v) // the store rejects rows that end up incomplete
}

func (r *reader) readPolicy(f fields) {
	p, op := new(acl.Policy), acl.OpCreate
	f.decodeInto(p)
	if builtIn := acl.Get[*acl.Policy](r.state.ACL, p.ID, nil); builtIn != nil {
		p.Rules, op = builtIn.Rules, acl.OpUpdate
	}
	// Replace invalid rules with deny-all and keep the original as a comment. Dropping
	// the policy would drop its deny rules, which could give its tokens more access.
	if _, err := acl.Parse("", p.Rules); err != nil {
		r.note(p.Name, "ACL policy denies everything until its rules are fixed: %v", err)
		p.Rules = acl.RulesForAllResources(acl.Deny) + "# " + strings.ReplaceAll(p.Rules, "\n", "\n# ")
	}
	r.storeRow(op, p)
}

func (r *reader) readRole(f fields) {
	role := new(acl.Role)
	f.decodeInto(role)
	role.Policies = acl.CurrentLinks[*acl.Policy](r.state.ACL, role.Policies)
	r.storeRow(acl.OpCreate, role)
}

func (r *reader) readMethod(f fields) {
	m := new(acl.AuthMethod)
	if ttl := f.duration("MaxTokenTTL"); ttl > 0 {
		m.MaxTokenTTL = ttl.String()
	}
	login.ConvertConsulLeeways(f.nested("Config"))
	if f.decodeInto(m); m.Type != "jwt" && m.Type != "kubernetes" {
		r.note(m.Name, "ACL auth method left out: only the types jwt and kubernetes are supported")
		return
	}
	// Import the method even if it cannot work, to preserve its binding rules and
	// tokens.
	if !r.storeRow(acl.OpCreate, m) {
		return
	}
	if err := login.Check(m.Type, m.Config); err != nil {
		r.note(m.Name, "ACL auth method does not work as in Consul until it is updated: %v", err)
	}
}

func (r *reader) readBinding(f fields) {
	b := new(acl.BindingRule)
	if f.decodeInto(b); r.storeRow(acl.OpCreate, b) {
		r.checkBinding(b)
	}
}

// checkBinding reports a binding rule that fails on its auth method's example claims.
func (r *reader) checkBinding(b *acl.BindingRule) {
	m := acl.Get[*acl.AuthMethod](r.state.ACL, b.AuthMethod, nil)
	method, err := login.New(nil, m.Type, m.Config)
	if err != nil {
		return // readMethod has reported it
	}
	if _, err := login.MatchesSelector(method, b.Selector, method.Example()); err != nil {
		r.note(b.ID, "ACL binding rule cannot be evaluated, so every login with %s is denied until it is updated: %v", m.Name, err)
	} else if err := b.Bind(new(acl.Token), r.state.ACL, "dc1", method.Example().Values); err != nil {
		// any datacenter will do
		r.note(b.ID, "ACL binding rule cannot be evaluated, so the logins with %s that it selects are denied until it is updated: %v", m.Name, err)
	}
}

func (r *reader) readToken(f fields) {
	t, op := &acl.Token{CreateTime: f.time("CreateTime"), ExpirationTime: f.time("ExpirationTime")}, acl.OpCreate
	f.decodeInto(t)
	t.Policies = acl.CurrentLinks[*acl.Policy](r.state.ACL, t.Policies)
	t.Roles = acl.CurrentLinks[*acl.Role](r.state.ACL, t.Roles)
	if t.AccessorID == acl.AnonymousID {
		op = acl.OpUpdate
	}
	if t.AccessorID == "" || f.str("Rules") != "" || f.str("Type") == "client" {
		r.note(t.AccessorID, "ACL token left out: it uses the legacy format from before Consul 1.4")
	} else if r.storeRow(op, t) {
		r.note("", "ACL token imported: it has no effect unless the agents set acl.enabled")
	}
}

// time returns the named field as a time, or the zero time if it is missing or invalid.
func (f fields) time(name string) (t time.Time) {
	_ = t.UnmarshalBinary([]byte(f.str(name)))
	return t.UTC()
}
