package acl

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
)

// A Resource is a category of objects that rules protect.
type Resource string

// The resources. Rules for Agent and Session match a node name. Rules for ACL, Keyring
// and Operator take no name.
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

// resources lists every resource that a rule may name. The last three belong to
// Consul's service mesh. They are accepted in policies from Consul, but never checked.
var resources = []Resource{
	ACL, Agent, Event, Key, Keyring, Node, Operator, Query, Service, Session, "identity", "mesh", "peering",
}

// takesName reports whether rules for r take a name.
func (r Resource) takesName() bool {
	return r != ACL && r != Keyring && r != Operator && r != "mesh" && r != "peering"
}

// normalizeName normalizes a name for comparison. The catalog is case-insensitive, so its rules
// must be too. Otherwise a rule that denies the service "db" would allow "DB".
func (r Resource) normalizeName(name string) string {
	if r == Key || r == Event {
		return name
	}
	return strings.ToLower(name)
}

// Read returns a request to read the named resource.
func (r Resource) Read(name string) Request { return Request{Resource: r, Access: Read, Name: name} }

// Write returns a request to write the named resource.
func (r Resource) Write(name string) Request {
	return Request{Resource: r, Access: Write, Name: name}
}

// Access is the level of access that a rule grants. Each level includes the lower ones.
type Access uint8

// The access levels. List applies only to keys.
const (
	Deny Access = iota
	Read
	List
	Write
)

var accessNames = []string{"deny", "read", "list", "write"}

func (a Access) String() string { return accessNames[a] }

// overrides reports whether a takes precedence over b when both are given for the same
// label.
func (a Access) overrides(b Access) bool { return b != Deny && (a == Deny || a > b) }

// A Label specifies which resources a rule matches.
type Label struct {
	Resource Resource
	Prefix   bool // match all names with the prefix Name
	Name     string
}

// A Rule grants access to the resources that its label matches.
type Rule struct {
	Label
	Access Access
	From   string // the rule's source, such as `policy "app"`
}

func (r *Rule) String() string {
	label := string(r.Resource)
	if r.Prefix {
		label += "_prefix"
	}
	if r.Resource.takesName() {
		label += fmt.Sprintf(" %q", r.Name)
	}
	return fmt.Sprintf("%s = %v of %s", label, r.Access, r.From)
}

// A Ruleset is the parsed text of one policy. It is immutable.
type Ruleset struct {
	From, Text string
	// Ignored describes the parts of the text that Consul accepts but that have no
	// effect. Agents below command level 4 (see state.Level) cannot parse those parts.
	Ignored []string `json:"-"`

	digest     [sha256.Size]byte // of Text
	rules      []*Rule           // in source order
	byResource map[Resource]*ruleIndex
	keyBounds  []string // see keyBounds
}

// A ruleIndex holds the rules for one resource, by name.
type ruleIndex struct {
	exact, prefixes map[string]*Rule
	prefixLengths   []int // sorted, without duplicates
}

// add adds a rule during parsing.
func (s *Ruleset) add(l Label, a Access) {
	l.Name = l.Resource.normalizeName(l.Name)
	index := s.byResource[l.Resource]
	if index == nil {
		index = &ruleIndex{exact: map[string]*Rule{}, prefixes: map[string]*Rule{}}
		s.byResource[l.Resource] = index
	}
	byName := index.exact
	if l.Prefix {
		byName = index.prefixes
	}
	if old := byName[l.Name]; old != nil {
		if a.overrides(old.Access) {
			old.Access = a
		}
		return
	}
	r := &Rule{l, a, s.From}
	s.rules, byName[l.Name] = append(s.rules, r), r
	if i, found := slices.BinarySearch(index.prefixLengths, len(l.Name)); l.Prefix && !found {
		index.prefixLengths = slices.Insert(index.prefixLengths, i, len(l.Name))
	}
}

// bestMatch returns the most specific rule that covers all of l, or nil.
func (s *Ruleset) bestMatch(l Label) *Rule {
	index := s.byResource[l.Resource]
	if index == nil {
		return nil
	}
	if r := index.exact[l.Name]; r != nil && !l.Prefix {
		return r
	}
	for _, n := range slices.Backward(index.prefixLengths) {
		if n > len(l.Name) {
			continue
		}
		if r := index.prefixes[l.Name[:n]]; r != nil {
			return r
		}
	}
	return nil
}

// UnmarshalJSON decodes a Ruleset sent by another agent and parses its text.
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
