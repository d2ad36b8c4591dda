package linear

import (
	"fmt"
	"time"
)

// Kind is the type of an operation.
type Kind uint8

// The kinds of operation.
const (
	Get    Kind = iota
	Put         // write the value
	CAS         // write the value if the key's index is Want
	Delete      // remove the key if it exists
)

// Op is one client operation.
type Op struct {
	Kind   Kind
	Key    string
	Client string // used only to label the output

	// Call and Return are the times of the request and the response, on any common
	// clock. Operations that share an endpoint are considered to overlap.
	Call, Return time.Duration

	Value string // the value written by a Put or CAS, or read by a Get
	// For a write, Index is its log index, or 0 if the client did not learn it. For a
	// Get, it is the index at which the value was written, or 0 if the key was absent.
	Index  uint64
	Want   uint64 // for a CAS: the required index, or 0 for an absent key
	Failed bool   // for a CAS: the condition failed, and nothing was written

	// Unknown is set if no response arrived. Return, Index and Failed are then ignored.
	Unknown bool

	// assumeConditionHolds marks a CAS whose condition is not checked. It is set when
	// shrinking removes the write that satisfied the condition.
	assumeConditionHolds bool
}

// String describes the operation and its result.
func (o Op) String() string {
	switch s := o.request(); {
	case o.Unknown && o.Index > 0:
		return fmt.Sprintf("%s: no response, but observed at index %d", s, o.Index)
	case o.Unknown:
		return s + ": no response"
	case o.Kind == Get && o.Index == 0:
		return s + ": not found"
	case o.Kind == Get:
		return fmt.Sprintf("%s: %q at index %d", s, o.Value, o.Index)
	case o.Failed:
		return s + ": the condition failed"
	case o.Index > 0:
		return fmt.Sprintf("%s: ok at index %d", s, o.Index)
	default:
		return s
	}
}

// request describes the operation's request.
func (o Op) request() string {
	switch o.Kind {
	case Put:
		return fmt.Sprintf("put %s=%s", o.Key, o.Value)
	case CAS:
		return fmt.Sprintf("put %s=%s if at index %d", o.Key, o.Value, o.Want)
	case Delete:
		return "delete " + o.Key
	default:
		return "get " + o.Key
	}
}
