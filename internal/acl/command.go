package acl

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"praetor/internal/lib/wire"
)

// Op is the operation of a Command.
type Op byte

// The operations.
const (
	OpCreate    Op = iota + 1 // add the single row in Put
	OpUpdate                  // replace the single row in Put
	OpDelete                  // remove the rows in Delete
	OpBootstrap               // OpCreate for the initial management token
	OpCopy                    // put and delete rows replicated from the primary, and set Header.Copy
)

// A Command changes a State. It is encoded in the log as a version byte (1) followed by
// JSON, because these commands are rare and their rows have the same form as in the
// HTTP API.
type Command struct {
	Op     Op
	Put    []Object `json:",omitempty"`
	Delete []Ref    `json:",omitempty"`
	// expected index of the last OpBootstrap or OpCopy; a mismatch fails the command
	After uint64 `json:",omitempty"`
	Copy  Copy   `json:",omitzero"`
}

const commandVersion = 1

// MaxRowSize is the maximum size of a row's JSON encoding, in bytes.
const MaxRowSize = 768 << 10

// Put returns a command that writes one row.
func Put(op Op, r Row) Command { return Command{Op: op, Put: []Object{{r}}} }

// An Object wraps a Row so that its JSON encoding includes its kind: {"policy": {...}}.
type Object struct{ Row Row }

// MarshalJSON implements json.Marshaler.
func (o Object) MarshalJSON() ([]byte, error) { return json.Marshal(map[Kind]Row{o.Row.Kind(): o.Row}) }

// UnmarshalJSON implements json.Unmarshaler.
func (o *Object) UnmarshalJSON(b []byte) error {
	var byKind map[Kind]json.RawMessage
	if err := json.Unmarshal(b, &byKind); err != nil {
		return err
	}
	for _, r := range []Row{new(Token), new(Policy), new(Role), new(AuthMethod), new(BindingRule)} {
		if data, ok := byKind[r.Kind()]; ok {
			o.Row = r
			return json.Unmarshal(data, r)
		}
	}
	return errors.New("unknown row kind")
}

// AppendCommand appends the encoding of c to b. It fails if c contains a time that JSON
// cannot represent.
func AppendCommand(b []byte, c Command) ([]byte, error) {
	data, err := json.Marshal(c)
	return append(append(b, commandVersion), data...), err
}

// DecodeCommand is the inverse of AppendCommand.
func DecodeCommand(b []byte) (c Command, err error) {
	switch {
	case len(b) == 0:
		err = wire.ErrValue
	case b[0] != commandVersion:
		err = wire.ErrNewer
	default:
		err = json.Unmarshal(b[1:], &c)
	}
	switch {
	case err != nil:
	case c.Op < OpCreate || c.Op > OpCopy:
		err = wire.ErrNewer
	case c.Op != OpDelete && c.Op != OpCopy && len(c.Put) != 1:
		err = wire.ErrValue
	}
	if err != nil {
		return c, fmt.Errorf("acl: decode command: %w", err)
	}
	return c, nil
}

// A Notifier wakes the watchers of a change. Call Notify after the new State is visible
// to readers.
type Notifier interface{ Notify() }

// Apply applies c as the log entry at index and returns the resulting state. It fills
// in the command's rows and retains them. If it returns an error, nothing has changed.
func (s *State) Apply(index uint64, c Command) (next *State, n Notifier, err error) {
	t := s.begin()
	t.Index = index
	switch c.Op {
	case OpDelete:
		err = t.delete(s, c.Delete)
	case OpCopy:
		err = t.copy(c)
	case OpBootstrap:
		if c.After != s.Bootstrap {
			return nil, nil, BootstrapDeniedError(s.ResetIndex())
		}
		t.Bootstrap, t.First = index, c.Put[0].Row.id()
		fallthrough
	default:
		err = t.write(s, c.Put[0].Row, c.Op == OpUpdate)
	}
	if err != nil {
		return nil, nil, err
	}
	return t.commit(), &t.rows, nil
}

// BootstrapDeniedError returns the error for a repeated bootstrap. Tools parse the reset index
// from its text.
func BootstrapDeniedError(resetIndex uint64) error {
	return fmt.Errorf("%w: ACL bootstrap no longer allowed (reset index: %d)", ErrDenied, resetIndex)
}

// ResetIndex returns the index that an operator must supply to allow another bootstrap,
// or 0 if anyone may bootstrap. A secondary datacenter that is promoted to primary has
// never been bootstrapped, but it already has data to protect.
func (s *State) ResetIndex() uint64 { return cmp.Or(s.Bootstrap, s.Copied) }

// write validates and stores a row submitted by a user.
func (t *txn) write(s *State, r Row, update bool) error {
	switch _, exists := s.rows.Get(RefOf(r).key(), nil); {
	case update && !exists:
		return fmt.Errorf("Cannot find %s %.140q", r.Kind(), r.id())
	case !update && exists:
		return fmt.Errorf("Invalid %s: %.140q is already in use", r.Kind(), r.id())
	}
	if err := r.validate(s); err != nil {
		return err
	}
	return t.store(r)
}

func (t *txn) store(r Row) error {
	old, _ := t.rows.Get(RefOf(r).key())
	if err := finalizeRow(r, t.Index, old); err != nil {
		return err
	}
	t.put(r)
	return nil
}

// finalizeRow sets a row's Stamp and compiles its rules. old is the row being replaced, or
// nil.
func finalizeRow(r Row, index uint64, old Row) error {
	*r.stamp() = Stamp{}
	data, err := json.Marshal(r)
	if err != nil {
		return err
	}
	if len(data) > MaxRowSize {
		return fmt.Errorf("Invalid %s: size is %d bytes, the limit is %d", r.Kind(), len(data), MaxRowSize)
	}
	sum := sha256.Sum256(data)
	*r.stamp() = Stamp{sum[:], index, index}
	if old != nil {
		r.stamp().CreateIndex = old.stamp().CreateIndex
	}
	return r.compile()
}

// delete removes rows. Deleting an auth method also deletes its binding rules and
// tokens.
func (t *txn) delete(s *State, refs []Ref) error {
	for _, ref := range refs {
		method := find[*AuthMethod](s, ref.key(), nil)
		if method == nil && isBuiltIn(ref.ID) {
			return fmt.Errorf("Delete operation not permitted on the builtin %s %s", ref.Kind, ref.ID)
		}
		if t.remove(ref); method == nil {
			continue
		}
		for _, b := range All[*BindingRule](s, nil) {
			if strings.EqualFold(b.AuthMethod, method.Name) {
				t.remove(RefOf(b))
			}
		}
		for _, token := range s.TokensUsing(UsesAuthMethod, method.Name, nil) {
			// Replicated global tokens are left alone, because the primary datacenter
			// owns them.
			if token.Local || !s.Copy.Tokens {
				t.remove(RefOf(token))
			}
		}
	}
	return nil
}
