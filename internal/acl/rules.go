package acl

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
)

// A Resource is a kind of thing that rules protect.
type Resource string

// The resources. Rules for Agent and Session name a node. Rules for ACL, Keyring
// and Operator name nothing.
const (
	ACL      Resource = "acl"
	Agent    Resource = "agent"
	Event    Resource = "event"
	Key      Resource = "key"
	Keyring  Resource = "keyring"
	Node     Resource = "node"
	Operator Resource = "operator"
	Query    Resource = "query"
	Service  Resource = "service"
	Session  Resource = "session"
)

// resources are all that a rule may name. The last three belong to Consul's
// service mesh. Policies from there have them, and nothing here asks for them.
var resources = []Resource{ACL, Agent, Event, Key, Keyring, Node, Operator, Query, Service, Session, "identity", "mesh", "peering"}

// named reports whether there are many things of this kind, each with a name.
func (r Resource) named() bool {
	return r != ACL && r != Keyring && r != Operator && r != "mesh" && r != "peering"
}

// fold returns a name in the form in which it is compared. The catalog ignores
// letter case, so its rules must too: a rule that denies the service "db" would
// otherwise let "DB" in.
func (r Resource) fold(name string) string {
	if r == Key || r == Event {
		return name
	}
	return strings.ToLower(name)
}

// Read returns the question whether the thing with this name may be read.
func (r Resource) Read(name string) Request { return Request{Resource: r, Access: Read, Name: name} }

// Write returns the question whether the thing with this name may be changed.
func (r Resource) Write(name string) Request {
	return Request{Resource: r, Access: Write, Name: name}
}

// Access is what a rule grants. Each level includes those before it.
type Access uint8

// The levels. Only keys have List.
const (
	Deny Access = iota
	Read
	List
	Write
)

var accessNames = []string{"deny", "read", "list", "write"}

func (a Access) String() string { return accessNames[a] }

// overrides reports whether a wins over b when both are given for the same label.
func (a Access) overrides(b Access) bool { return b != Deny && (a == Deny || a > b) }

// A Label says what a rule is about.
type Label struct {
	Resource Resource
	Prefix   bool // it is about all names that begin with Name
	Name     string
}

// A Rule grants access to what its label covers.
type Rule struct {
	Label
	Access Access
	From   string // where it stands, such as `policy "app"`
}

func (r *Rule) String() string {
	label := string(r.Resource)
	if r.Prefix {
		label += "_prefix"
	}
	if r.Resource.named() {
		label += fmt.Sprintf(" %q", r.Name)
	}
	return fmt.Sprintf("%s = %v of %s", label, r.Access, r.From)
}

// A Ruleset is the parsed text of one policy. It never changes.
type Ruleset struct {
	From, Text string
	// Ignored describes the parts that Consul accepts and that have no effect. Agents
	// below level 4 cannot parse them.
	Ignored []string `json:"-"`

	rules         []*Rule // in the order of the text
	byLabel       map[Label]*Rule
	prefixLengths []int // of the prefixes, sorted, each once
}

// add adds a rule while the text is parsed.
func (s *Ruleset) add(l Label, a Access) {
	l.Name = l.Resource.fold(l.Name)
	if old := s.byLabel[l]; old != nil {
		if a.overrides(old.Access) {
			old.Access = a
		}
		return
	}
	r := &Rule{l, a, s.From}
	s.rules, s.byLabel[l] = append(s.rules, r), r
	if i, found := slices.BinarySearch(s.prefixLengths, len(l.Name)); l.Prefix && !found {
		s.prefixLengths = slices.Insert(s.prefixLengths, i, len(l.Name))
	}
}

// bestMatch returns the most specific rule that covers all of l, or nil.
func (s *Ruleset) bestMatch(l Label) *Rule {
	if r := s.byLabel[l]; r != nil {
		return r
	}
	for _, n := range slices.Backward(s.prefixLengths) {
		if n > len(l.Name) {
			continue
		}
		if r := s.byLabel[Label{l.Resource, true, l.Name[:n]}]; r != nil {
			return r
		}
	}
	return nil
}

// UnmarshalJSON parses the text that another agent has sent.
func (s *Ruleset) UnmarshalJSON(b []byte) error {
	var sent struct{ From, Text string }
	if err := json.Unmarshal(b, &sent); err != nil {
		return err
	}
	parsed, err := Parse(sent.From, sent.Text)
	if err == nil {
		*s = *parsed
	}
	return err
}
