package acl

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"praetor/internal/lib/hcl"
	"praetor/internal/lib/spelling"
)

// Parse parses rules in HCL or JSON. from names their source, which appears in the
// reasons for decisions. Errors include the line and column.
//
//	key_prefix "app/" { policy = "write" }    {"key_prefix": {"app/": {"policy": "write"}}}
//	operator = "read"                         {"operator": "read"}
//
// Unknown keywords are errors, because a misspelled deny rule would protect nothing.
func Parse(from, text string) (*Ruleset, error) {
	s := &Ruleset{From: from, Text: text, digest: sha256.Sum256([]byte(text)), byResource: map[Resource]*ruleIndex{}}
	text = strings.TrimPrefix(text, "\ufeff")
	v, err := hcl.Parse([]byte(text))
	if err == nil {
		err = eachMember(v, s.parseRules)
	}
	if e, ok := errors.AsType[*hcl.Error](err); ok {
		before := text[:min(e.Offset, len(text))]
		column := utf8.RuneCountInString(before[strings.LastIndexByte(before, '\n')+1:]) + 1
		return nil, fmt.Errorf("Failed to parse ACL rules: line %d, column %d: %w",
			strings.Count(before, "\n")+1, column, err)
	}
	s.keyBounds = keyBounds(s.rules)
	return s, err
}

// eachMember calls f for each member of an object or of a list of objects. Repeated
// blocks are parsed as such a list.
func eachMember(v *hcl.Value, f func(hcl.Member) error) error {
	if v.Kind != hcl.Object && v.Kind != hcl.List {
		return hcl.ErrorAt(v.Offset, `expected a rule such as key "name" { policy = "read" }, found %v`, v)
	}
	for _, item := range v.Items {
		if err := eachMember(item, f); err != nil {
			return err
		}
	}
	for _, m := range v.Members {
		if err := f(m); err != nil {
			return err
		}
	}
	return nil
}

// parseRules adds the rules under one top-level keyword.
func (s *Ruleset) parseRules(m hcl.Member) error {
	word, prefix := strings.CutSuffix(strings.ToLower(m.Key), "_prefix")
	r := Resource(word)
	switch {
	case word == "namespace" || word == "partition": // ignored, as in Consul's community edition
		s.Ignored = append(s.Ignored,
			fmt.Sprintf("the rules in %s blocks have no effect, not even those that deny", word))
		return nil
	case slices.Contains(resources, r) && !r.takesName() && !prefix && m.Value.Kind == hcl.String && m.Value.Text == "":
		s.Ignored = append(s.Ignored, fmt.Sprintf("the empty rule for %s has no effect", r))
		return nil
	case !slices.Contains(resources, r) || prefix && !r.takesName():
		return hcl.ErrorAt(m.Offset, "unknown resource %.40q%s", m.Key, suggest(m.Key))
	case !r.takesName():
		return s.parseLevel(Label{Resource: r}, m.Value)
	}
	return eachMember(m.Value, func(block hcl.Member) error { return s.parseBlock(Label{r, prefix, block.Key}, block) })
}

// parseBlock adds the rule for one label.
func (s *Ruleset) parseBlock(l Label, block hcl.Member) error {
	found := false
	err := eachMember(block.Value, func(m hcl.Member) error {
		switch strings.ToLower(m.Key) {
		case "policy":
			found = true
			return s.parseLevel(l, m.Value)
		case "intentions": // applies only to the service mesh
			return nil
		}
		return hcl.ErrorAt(m.Offset, "unknown key %.40q: expected policy", m.Key)
	})
	if err == nil && !found {
		return hcl.ErrorAt(block.Offset, `the rule for %s %.100q has no policy: add policy = "read"`,
			l.Resource, l.Name)
	}
	return err
}

func (s *Ruleset) parseLevel(l Label, v *hcl.Value) error {
	level := slices.Index(accessNames, strings.ToLower(v.Text))
	if level < 0 || Access(level) == List && l.Resource != Key {
		return hcl.ErrorAt(v.Offset,
			`invalid %s policy: expected "read", "write", "deny" or, for keys, "list"; found %v`, l.Resource, v)
	}
	s.add(l, Access(level))
	return nil
}

// suggest returns a hint to append to an error about an unknown resource.
func suggest(word string) string {
	var words []string
	for _, r := range resources {
		if words = append(words, string(r)); r.takesName() {
			words = append(words, string(r)+"_prefix")
		}
	}
	hint := spelling.DidYouMean(word, words, strings.ToLower)
	return cmp.Or(hint, ": expected acl, agent, event, key, keyring, node, operator, query, service or session")
}

// ParseRequest builds a Request from user input, such as "key", "write", "app/x".
func ParseRequest(resource, access, name string) (Request, error) {
	r, level := Resource(strings.ToLower(resource)), slices.Index(accessNames, strings.ToLower(access))
	switch {
	case !slices.Contains(resources, r):
		return Request{}, fmt.Errorf("unknown resource %.40q%s", resource, suggest(resource))
	case level < int(Read) || Access(level) == List && r != Key:
		return Request{}, fmt.Errorf("unknown access %.40q: expected read, write or, for keys, list", access)
	case !r.takesName():
		name = ""
	}
	return Request{Resource: r, Access: Access(level), Name: name}, nil
}
