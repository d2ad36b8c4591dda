package hcl

import (
	"encoding/json"
	"fmt"
	"strings"
)

// MaxDepth is how many objects and lists may stand inside each other.
const MaxDepth = 32

// Kind is what a value is.
type Kind uint8

// The kinds are those of JSON.
const (
	Null Kind = iota
	Bool
	Number
	String
	List
	Object
)

// String names the kind with its article.
func (k Kind) String() string {
	return [...]string{"null", "a boolean", "a number", "a string", "a list", "an object"}[k]
}

// A Value is a value of the tree, with its place in the text.
type Value struct {
	Kind    Kind
	Offset  int      // offset of its first byte
	Text    string   // a string's text; a number's digits, as JSON writes them
	True    bool     // a boolean
	Items   []*Value // of a list
	Members []Member // of an object, in their order in the text
	Block   bool     // it was written as a block, which may stand for a list of one
}

// A Member is a key of an object with its value.
type Member struct {
	Key    string
	Offset int // offset of the key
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

// MarshalJSON returns the value as JSON. Of a key that is there twice the last value
// counts, as it does for readers of JSON.
func (v *Value) MarshalJSON() ([]byte, error) {
	switch v.Kind {
	case Bool:
		return json.Marshal(v.True)
	case Number:
		if whole, fraction, _ := strings.Cut(v.Text, "."); strings.Trim(fraction, "0") == "" {
			return []byte(whole), nil // Go reads no 80.0 into an integer
		}
		return []byte(v.Text), nil
	case String:
		return json.Marshal(v.Text)
	case List:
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

// An Error says what is wrong at a place of the text.
type Error struct {
	Offset  int // offset
	Problem string
}

func (e *Error) Error() string { return e.Problem }
