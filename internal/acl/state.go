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
	indexKeys() []string   // the row's secondary index keys
	validate(*State) error // checks a user-supplied row and fills in derived fields
	compile() error        // parses the row's rules
}

// Kind names the type of a Row.
type Kind string

// A Stamp is the metadata that the store adds to each row.
type Stamp struct {
	Hash        []byte // hash of the row's other fields
	CreateIndex uint64
	ModifyIndex uint64
}

func (s *Stamp) stamp() *Stamp { return s }

// A Ref identifies a row.
type Ref struct {
	Kind Kind
	ID   string
}

// RefOf returns the Ref that identifies r.
func RefOf(r Row) Ref { return Ref{r.Kind(), r.id()} }

func (r Ref) key() string { return rowPrefix + string(r.Kind) + "/" + strings.ToLower(r.ID) }

const rowPrefix = "row/"

func nameKey(k Kind, name string) string { return "name/" + string(k) + "/" + strings.ToLower(name) }

// State is an immutable snapshot of all rows. A single tree stores each row under its
// ID and under its secondary index keys:
//
//	row/policy/ID      name/policy/NAME
//	row/token/ID       secret/DIGEST       expires/TIME/ID     uses/USE/NAME/ID
type State struct {
	Header
	rows radix.Tree[Row]
}

// Header is the metadata of a State.
type Header struct {
	Index     uint64 // index of the last change; 0 if none
	Bootstrap uint64 // index of the last bootstrap; 0 if none
	First     string // accessor ID of the token created by that bootstrap
	Copy      Copy   // replication progress, in a secondary datacenter
	Copied    uint64 // index of the last OpCopy
}

// builtIns are the rows in every new State.
var builtIns = func() []Row {
	rows := []Row{
		&Policy{
			ID: ManagementID, Name: "global-management", Description: "May read and write everything",
			Rules: RulesForAllResources(Write),
		},
		&Policy{
			ID: ReadOnlyID, Name: "builtin/global-read-only",
			Description: "May read everything but the secrets of tokens", Rules: RulesForAllResources(Read),
		},
		&Token{AccessorID: AnonymousID, SecretID: anonymousSecret, Description: "Anonymous Token"},
	}
	for _, r := range rows {
		if err := finalizeRow(r, 1, nil); err != nil {
			panic(err)
		}
	}
	return rows
}()

// New returns a state that contains only the built-in rows.
func New() *State {
	t := (&State{rows: radix.New[Row]()}).begin()
	for _, r := range builtIns {
		t.put(r)
	}
	return t.commit()
}

// WasModified reports whether the state has ever been modified. s may be nil.
func (s *State) WasModified() bool { return s != nil && s.Index > 0 }

// WakeAll wakes all watchers of s. Call it when another state has replaced s.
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

// Get returns the row with the given ID, or nil. In this and the following functions, w
// may be nil. If it is not, it fires when the result changes.
func Get[R Row](s *State, id string, w *radix.Waiter) (r R) {
	return find[R](s, Ref{r.Kind(), id}.key(), w)
}

// GetByName returns the policy or role with the given name, or nil.
func GetByName[R Row](s *State, name string, w *radix.Waiter) (r R) {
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

// TokenBySecret returns the token with the given secret, or nil. The token may have expired.
func (s *State) TokenBySecret(secret string, w *radix.Waiter) *Token {
	return find[*Token](s, secretKey(secret), w)
}

// maxExpiredPerCommand limits how many expired tokens one command deletes.
const maxExpiredPerCommand = 1024

// ExpiredTokens returns up to maxExpiredPerCommand tokens that have expired.
func (s *State) ExpiredTokens(now time.Time) (refs []Ref) {
	for _, r := range s.rows.All(expiryPrefix, nil) {
		if !r.(*Token).Expired(now) || len(refs) == maxExpiredPerCommand {
			break
		}
		refs = append(refs, RefOf(r))
	}
	return refs
}

// A txn builds the next State.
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
		if holder, _ := t.rows.Get(key); holder == old { // during replication, another row may already have the name
			t.rows.Delete(key)
		}
	}
}
