package acl

import (
	"bytes"
	"cmp"
	"slices"
)

// A RestoreTarget describes the datacenter in which a backup is restored.
type RestoreTarget struct {
	Secondary bool // it is a secondary datacenter
	Renamed   bool // its name differs from that of the datacenter that saved the backup
}

// A scope is a group of rows that a restore takes from the same state.
type scope int

const (
	policyScope scope = iota // policies and roles
	globalScope              // global tokens
	localScope               // local tokens, auth methods and binding rules: never replicated
	numScopes
)

func scopeOf(r Row) scope {
	switch r := r.(type) {
	case *Policy, *Role:
		return policyScope
	case *Token:
		if !r.Local {
			return globalScope
		}
	}
	return localScope
}

// isReplica reports whether the global rows of s were replicated from another datacenter.
func (s *State) isReplica() bool { return s.Copied > s.Bootstrap }

// keepReasons returns, for each scope, the reason why a restore keeps the current rows,
// or "" if it uses the rows from the backup.
func (s *State) keepReasons(saved *State, target RestoreTarget) (reasons [numScopes]string) {
	if !saved.WasModified() || saved.ResetIndex() == 0 && s.ResetIndex() > 0 {
		const tooOld = "the backup predates the first token"
		return [numScopes]string{tooOld, tooOld, tooOld}
	}
	if target.Renamed && target.Secondary != saved.isReplica() {
		reasons[localScope] = "it is local to a datacenter, and the backup is from another one"
	}
	switch {
	case target.Secondary && s.isReplica(): // an older copy would resurrect revoked tokens
		reasons[policyScope] = "the primary datacenter owns it"
		reasons[globalScope] = reasons[policyScope]
	case target.Secondary || !saved.isReplica():
	case saved.Copy.Index == 0: // a partially replicated change may grant too much
		reasons[policyScope] = "the backup is from a secondary datacenter in the middle of replication"
		reasons[globalScope] = reasons[policyScope]
	case !saved.Copy.Tokens:
		reasons[globalScope] = "the backup is from a secondary datacenter without token replication, and has no global tokens"
	}
	return reasons
}

// Merge restores a backup at index, and returns the state that replaces s. saved is the
// state in the backup. Merge calls note for each row that ends up different from the
// backup. The result never allows a second bootstrap.
func (s *State) Merge(
	index uint64, saved *State, target RestoreTarget, note func(name, what string),
) (*State, Notifier) {
	if s == nil {
		s = New()
	}
	reasons := s.keepReasons(saved, target)
	t := saved.begin()
	for _, r := range saved.rows.All(rowPrefix, nil) {
		if reason := reasons[scopeOf(r)]; reason != "" {
			if t.remove(RefOf(r)); !s.has(r) {
				note(labelOf(r), "ACL "+string(r.Kind())+" left out: "+reason)
			}
		}
	}
	for _, r := range s.rows.All(rowPrefix, nil) {
		if reason := reasons[scopeOf(r)]; reason != "" {
			if t.putReplacing(r, note); !saved.has(r) {
				note(labelOf(r), "ACL "+string(r.Kind())+" kept: "+reason)
			}
		}
	}
	switch {
	case !slices.Contains(reasons[:], ""):
		return s, replacedState{}
	case reasons[policyScope] != "":
		t.Header = s.Header
	case !target.Secondary && saved.isReplica():
		t.keepBootstrap(index, s, note)
	}
	t.Index = index
	next := t.commit()
	if reasons != [numScopes]string{} {
		next.reportBrokenLinks(s, saved, note)
	}
	return next, replacedState{s}
}

// has reports whether s has a row with the same content.
func (s *State) has(r Row) bool {
	own := find[Row](s, RefOf(r).key(), nil)
	return own != nil && bytes.Equal(own.stamp().Hash, r.stamp().Hash)
}

// labelOf returns the name that identifies a row to an operator. It is never a secret.
func labelOf(r Row) string {
	switch r := r.(type) {
	case *Policy:
		return r.Name
	case *Role:
		return r.Name
	}
	return r.id()
}

// putReplacing stores a row and removes any rows with the same ID or secret.
func (t *txn) putReplacing(r Row, note func(name, what string)) {
	for _, key := range append(r.indexKeys(), RefOf(r).key()) {
		if other, ok := t.rows.Get(key); ok {
			t.remove(RefOf(other))
			note(labelOf(other), "ACL "+string(other.Kind())+" left out: a retained row has the same ID or secret")
		}
	}
	t.put(r)
}

// keepBootstrap converts a secondary's state into a primary's. A secondary does not
// know which token was the bootstrap token, so the current bootstrap and its token are
// retained.
func (t *txn) keepBootstrap(index uint64, current *State, note func(name, what string)) {
	t.Header = Header{Bootstrap: cmp.Or(current.Bootstrap, index), First: current.First}
	bootstrapToken := Get[*Token](current, current.First, nil)
	if bootstrapToken == nil {
		return
	}
	if existing, ok := t.rows.Get(secretKey(bootstrapToken.SecretID)); ok {
		t.First = existing.id()
		return
	}
	t.putReplacing(bootstrapToken, note)
	note(bootstrapToken.AccessorID, "ACL token kept: it is this datacenter's bootstrap token, and the backup is from a secondary datacenter")
}

// reportBrokenLinks calls note for each token in s that has lost a policy or role. s is
// the merge of current and saved, and a link breaks if the token came from one of them
// and the policies from the other.
func (s *State) reportBrokenLinks(current, saved *State, note func(name, what string)) {
	lost := func(kind Kind, links []Link) bool {
		return slices.ContainsFunc(links, func(l Link) bool {
			existsIn := func(s *State) bool { return find[Row](s, Ref{kind, l.ID}.key(), nil) != nil }
			return !existsIn(s) && (existsIn(current) || existsIn(saved))
		})
	}
	for _, t := range All[*Token](s, nil) {
		if lost(new(Policy).Kind(), t.Policies) || lost(new(Role).Kind(), t.Roles) {
			note(t.AccessorID, "ACL token links to a policy or role that no longer exists")
		}
	}
}
