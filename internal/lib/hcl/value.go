package hcl

import (
	"encoding/json"
	"fmt"
	"strings"
)

// MaxDepth is the maximum nesting depth of objects and lists.
const MaxDepth = 32

// Kind is the type of a Value.
type Kind uint8

// The kinds correspond to JSON's types.
const (
	Null Kind = iota
	Bool
	Number
	String
	List
	Object
)

// String returns the name of the kind for use in a sentence, such as "a list".
func (k Kind) String() string {
	return [...]string{"null", "a boolean", "a number", "a string", "a list", "an object"}[k]
}

// A Value is a node in the parsed tree.
type Value struct {
	Kind    Kind
	Offset  int      // byte offset in the input
	Text    string   // value of a String, or a Number in JSON syntax
	True    bool     // value of a Bool
	Items   []*Value // elements of a List
	Members []Member // members of an Object, in input order
	Block   bool     // written as a block, so it may represent a one-element list
}

// A Member is a key-value pair in an object.
type Member struct {
	Key    string
	Offset int // byte offset of the key
	Value  *Value
}

// String describes the value for an error message.
func (v *Value) String() string {
	switch v.Kind {
	case Bool:
		return fmt.Sprint(v.True)
	case Number:
		return "the number " + v.Text
	case String:
		return fmt.Sprintf("the string %.60q", v.Text)
	}
	return v.Kind.String()
}

// MarshalJSON encodes the value as JSON. If a key appears twice, the last value wins,
// as in JSON decoders.
func (v *Value) MarshalJSON() ([]byte, error) {
	switch v.Kind {
	case Bool:
		return json.Marshal(v.True)
	case Number:
		if whole, fraction, _ := strings.Cut(v.Text, "."); strings.Trim(fraction, "0") == "" {
			return []byte(whole), nil // encoding/json cannot decode 80.0 into an integer
		}
		return []byte(v.Text), nil
	case String:
		return json.Marshal(v.Text)
	case List:
		// Copy into a non-nil slice so that an empty list encodes as [], not null.
		return json.Marshal(append([]*Value{}, v.Items...))
	case Object:
		object := make(map[string]*Value, len(v.Members))
		for _, m := range v.Members {
			object[m.Key] = m.Value
		}
		return json.Marshal(object)
	}
	return []byte("null"), nil
}

// An Error is a syntax error at a position in the input.
type Error struct {
	Offset  int // byte offset in the input
	Problem string
}

// ErrorAt returns an [*Error] at an offset in the input.
func ErrorAt(offset int, format string, args ...any) error {
	return &Error{offset, fmt.Sprintf(format, args...)}
}

func (e *Error) Error() string { return e.Problem }
