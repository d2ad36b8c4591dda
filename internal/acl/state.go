package acl

import (
	"strings"
	"time"

	"praetor/internal/lib/radix"
)

// A Row is a *Token, *Policy, *Role, *AuthMethod or *BindingRule.
type Row interface {
	Kind() Kind // works on a nil pointer too
	id() string
	stamp() *Stamp
	indexKeys() []string   // the other keys under which it is found
	validate(*State) error // checks a row that a user writes, and completes it
	compile() error        // parses its rules
}

// Kind names the type of a Row.
type Kind string

// A Stamp is what the store adds to each row.
type Stamp struct {
	Hash        []byte // of everything else in the row
	CreateIndex uint64
	ModifyIndex uint64
}

func (s *Stamp) stamp() *Stamp { return s }

// A Ref names a row.
type Ref struct {
	Kind Kind
	ID   string
}

// RefOf returns the name of a row.
func RefOf(r Row) Ref { return Ref{r.Kind(), r.id()} }

func (r Ref) key() string { return rowPrefix + string(r.Kind) + "/" + strings.ToLower(r.ID) }

const rowPrefix = "row/"

func nameKey(k Kind, name string) string { return "name/" + string(k) + "/" + strings.ToLower(name) }

// State is all rows at one moment. It never changes. One tree has each row under
// its ID and under its aliases:
//
//	row/policy/ID      name/policy/NAME
//	row/token/ID       secret/DIGEST       expires/TIME/ID
type State struct {
	Header
	rows radix.Tree[Row]
}

// Header is what a State has beside its rows.
type Header struct {
	Index     uint64 // of the last change; 0: there was none
	Bootstrap uint64 // the index of the last bootstrap; 0: there was none
	First     string // the accessor of the token that it made
	Copy      Copy   // what a secondary datacenter has of the primary one
	Copied    uint64 // the index of the last OpCopy
}

// builtIns are in every new State.
var builtIns = func() []Row {
	rows := []Row{
		&Policy{ID: ManagementID, Name: "global-management", Description: "May read and write everything", Rules: Everything(Write)},
		&Policy{ID: ReadOnlyID, Name: "builtin/global-read-only", Description: "May read everything but the secrets of tokens", Rules: Everything(Read)},
		&Token{AccessorID: AnonymousID, SecretID: anonymousSecret, Description: "Anonymous Token"},
	}
	for _, r := range rows {
		if err := seal(r, 1, nil); err != nil {
			panic(err)
		}
	}
	return rows
}()

// New returns a state that has only what is built in.
func New() *State {
	t := (&State{rows: radix.New[Row]()}).begin()
	for _, r := range builtIns {
		t.put(r)
	}
	return t.commit()
}

// Used reports whether the state was ever changed. s may be nil.
func (s *State) Used() bool { return s != nil && s.Index > 0 }

// WakeAll wakes all who wait for a change of s, when another state has replaced it.
func (s *State) WakeAll() {
	if s != nil {
		s.rows.WakeAll()
	}
}

func find[R Row](s *State, key string, w *radix.Waiter) R {
	row, _ := s.rows.Get(key, w)
	r, _ := row.(R)
	return r
}

// Get returns the row with that ID, or nil. Here and below, w may be nil; it
// fires when the answer changes.
func Get[R Row](s *State, id string, w *radix.Waiter) (r R) {
	return find[R](s, Ref{r.Kind(), id}.key(), w)
}

// Named returns the policy or role with that name, or nil.
func Named[R Row](s *State, name string, w *radix.Waiter) (r R) {
	return find[R](s, nameKey(r.Kind(), name), w)
}

// All returns the rows of one kind, sorted by ID.
func All[R Row](s *State, w *radix.Waiter) (all []R) {
	var zero R
	for _, r := range s.rows.All(Ref{Kind: zero.Kind()}.key(), w) {
		all = append(all, r.(R))
	}
	return all
}

// BySecret returns the token with that secret, even if it has expired, or nil.
func (s *State) BySecret(secret string, w *radix.Waiter) *Token {
	return find[*Token](s, secretKey(secret), w)
}

// maxExpired is how many expired tokens one command deletes.
const maxExpired = 1024

// Expired returns some of the tokens whose time is over.
func (s *State) Expired(now time.Time) (refs []Ref) {
	for _, r := range s.rows.All(expiryPrefix, nil) {
		if !r.(*Token).Expired(now) || len(refs) == maxExpired {
			break
		}
		refs = append(refs, RefOf(r))
	}
	return refs
}

// txn makes the next State.
type txn struct {
	Header
	rows radix.Txn[Row]
}

func (s *State) begin() *txn { return &txn{s.Header, s.rows.Txn()} }

func (t *txn) commit() *State { return &State{t.Header, t.rows.Commit()} }

func (t *txn) put(r Row) {
	t.remove(RefOf(r))
	for _, key := range append(r.indexKeys(), RefOf(r).key()) {
		t.rows.Insert(key, r)
	}
}

func (t *txn) remove(ref Ref) {
	old, existed := t.rows.Delete(ref.key())
	if !existed {
		return
	}
	for _, key := range old.indexKeys() {
		if holder, _ := t.rows.Get(key); holder == old { // in a copy, another row may have taken the name first
			t.rows.Delete(key)
		}
	}
}
