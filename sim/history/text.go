package history

import (
	"fmt"
	"strings"

	"praetor/internal/state"
)

// String describes the operation and its outcome.
func (o *Op) String() string {
	req := o.Request()
	switch {
	case o.Outcome == Unmet:
		return fmt.Sprintf("%s: unmet at index %d", req, o.Index)
	case o.Outcome == Pending:
		return fmt.Sprintf("%s: pending", req)
	case o.Outcome != Acked:
		return fmt.Sprintf("%s: %s: %v", req, o.Outcome, o.Err)
	case o.Kind.Writes():
		return fmt.Sprintf("%s: ok at index %d", req, o.Index)
	case o.Kind == List:
		return fmt.Sprintf("%s: %s at index %d", req, formatRows(o.Found), o.Index)
	case len(o.Found) == 0:
		return fmt.Sprintf("%s: %q at index %d", req, "", o.Index)
	}
	return fmt.Sprintf("%s: %q at index %d", req, Short(o.Found[0].Value), o.Found[0].Index)
}

func formatRows(list []Row) string {
	if len(list) == 0 {
		return "nothing"
	}
	var words []string
	for _, f := range list {
		words = append(words, fmt.Sprintf("%s=%s@%d", f.Key, Short(f.Value), f.Index))
	}
	return strings.Join(words, " ")
}

// Request describes the operation's request.
func (o *Op) Request() string {
	req := o.Kind.String() + " " + o.Key
	if o.Kind.Puts() {
		req += "=" + Short(o.Value)
	}
	if o.Kind.Conditional() {
		req += fmt.Sprintf(" if at %d", o.Want)
	}
	if o.Past > 0 {
		req += fmt.Sprintf(" past %d", o.Past)
	}
	if !o.Kind.Writes() && o.Mode == state.Stale {
		req += " stale"
	}
	if o.Datacenter != "" {
		req += " in " + o.Datacenter
	}
	return req + " via " + o.Via
}

// Short truncates a long value for display.
func Short(v string) string {
	if len(v) > 32 {
		return v[:32] + "..."
	}
	return v
}
