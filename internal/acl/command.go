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

// Op says what a Command does.
type Op byte

// The operations.
const (
	OpCreate    Op = iota + 1 // add the one row of Put
	OpUpdate                  // replace the one row of Put
	OpDelete                  // remove the rows of Delete
	OpBootstrap               // OpCreate for a first token
	OpCopy                    // put and delete rows that were checked elsewhere, and set Copy
)

// A Command changes a State. In the log it is the version 1 and then JSON: such
// commands are rare, and their rows are what the HTTP API shows.
type Command struct {
	Op     Op
	Put    []Object `json:",omitempty"`
	Delete []Ref    `json:",omitempty"`
	After  uint64   `json:",omitempty"` // the index of the last OpBootstrap, or of the last OpCopy
	Copy   Copy     `json:",omitzero"`
}

const commandVersion = 1

// MaxRow is the size of the largest row as JSON, in bytes.
const MaxRow = 768 << 10

// Put returns a command that writes one row.
func Put(op Op, r Row) Command { return Command{Op: op, Put: []Object{{r}}} }

// An Object is a Row whose JSON says what kind it is: {"policy": {...}}.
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
	return errors.New("a row of an unknown kind")
}

// AppendCommand encodes a command. It fails for a time that JSON cannot hold.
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

// A Notifier wakes those who wait for a change, once the change is published.
type Notifier interface{ Notify() }

// Apply returns the state after a command, which is the log entry of that index.
// It completes the command's rows and keeps them. After an error nothing has changed.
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
			return nil, nil, NoBootstrap(s.ResetIndex())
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

// NoBootstrap is the error of a second bootstrap. Tools read its number.
func NoBootstrap(resetIndex uint64) error {
	return fmt.Errorf("%w: ACL bootstrap no longer allowed (reset index: %d)", ErrDenied, resetIndex)
}

// ResetIndex returns the number that allows another bootstrap, or 0 if anybody may
// bootstrap. A secondary datacenter that becomes the primary has never been
// bootstrapped, but it already has data to protect.
func (s *State) ResetIndex() uint64 { return cmp.Or(s.Bootstrap, s.Copied) }

// write checks and stores a row that a user has written.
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
	if err := seal(r, t.Index, old); err != nil {
		return err
	}
	t.put(r)
	return nil
}

// seal stamps and compiles a row. old is the row that it replaces, or nil.
func seal(r Row, index uint64, old Row) error {
	*r.stamp() = Stamp{}
	data, err := json.Marshal(r)
	if err != nil {
		return err
	}
	if len(data) > MaxRow {
		return fmt.Errorf("Invalid %s: it has %d bytes, at most %d are taken", r.Kind(), len(data), MaxRow)
	}
	sum := sha256.Sum256(data)
	*r.stamp() = Stamp{sum[:], index, index}
	if old != nil {
		r.stamp().CreateIndex = old.stamp().CreateIndex
	}
	return r.compile()
}

// delete removes rows. An auth method takes its binding rules and its tokens along.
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
		for _, token := range All[*Token](s, nil) {
			if strings.EqualFold(token.AuthMethod, method.Name) && (token.Local || !s.Copy.Tokens) {
				t.remove(RefOf(token))
			}
		}
	}
	return nil
}
