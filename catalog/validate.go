package catalog

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Normalize returns r with defaults filled in. A service's ID defaults to its name and
// its weights to 1. A check's ID defaults to its name, its node to the node of r, and
// its status to critical. If several checks have the same ID, the last one wins.
// Normalize does not modify the values that r points to.
func (r Registration) Normalize() Registration {
	if r.Service != nil {
		s := *r.Service
		s.ID = cmp.Or(s.ID, s.Service)
		s.Weights = cmp.Or(s.Weights, Weights{Passing: 1, Warning: 1})
		r.Service = &s
	}
	r.Checks = slices.Clone(r.Checks)
	last := map[string]int{} // check ID -> position of its last occurrence; never iterated
	for i := range r.Checks {
		c := &r.Checks[i]
		c.CheckID = cmp.Or(c.CheckID, c.Name)
		c.Node = cmp.Or(c.Node, r.Node.Node)
		c.Status = cmp.Or(c.Status, Critical)
		last[c.CheckID] = i
	}
	// DeleteFunc visits the checks in order, so i tracks the position of c.
	i := -1
	r.Checks = slices.DeleteFunc(r.Checks, func(c Check) bool { i++; return last[c.CheckID] != i })
	return r
}

// Validate returns an error that wraps ErrInvalid if r is invalid regardless of the
// state. r must be normalized.
func (r Registration) Validate() error {
	if err := r.Node.validate(); err != nil {
		return fmt.Errorf("register node %q: %w", abbreviate(r.Node.Node), err)
	}
	if r.Service != nil {
		if err := r.Service.validate(); err != nil {
			return fmt.Errorf("register service %q: %w", abbreviate(r.Service.ID), err)
		}
	}
	if len(r.Checks) > MaxChecks {
		return fmt.Errorf("register node %q: %w: %d checks, limit is %d",
			abbreviate(r.Node.Node), ErrInvalid, len(r.Checks), MaxChecks)
	}
	for i := range r.Checks {
		c := &r.Checks[i]
		err := c.validate()
		if err == nil && foldName(c.Node) != foldName(r.Node.Node) {
			err = fmt.Errorf("%w: check belongs to node %q, not %q",
				ErrInvalid, abbreviate(c.Node), abbreviate(r.Node.Node))
		}
		if err != nil {
			return fmt.Errorf("register check %q: %w", abbreviate(c.CheckID), err)
		}
	}
	return nil
}

func (n *Node) validate() error {
	return cmp.Or(
		validateName("name", n.Node),
		validateOptionalName("ID", n.ID),
		validateLength("address", n.Address, MaxName),
		validateLength("datacenter", n.Datacenter, MaxName),
		validateStringMap("tagged address", n.TaggedAddresses),
		validateStringMap("meta", n.Meta),
	)
}

func (s *Service) validate() error {
	err := cmp.Or(
		validateName("name", s.Service),
		validateName("ID", s.ID),
		validateLength("kind", s.Kind, MaxName),
		validateLength("address", s.Address, MaxName),
		validateUint16("port", s.Port),
		validateUint16("passing weight", s.Weights.Passing),
		validateUint16("warning weight", s.Weights.Warning),
		validateStringMap("meta", s.Meta),
		validateCount("tags", len(s.Tags), MaxTags),
		validateCount("tagged addresses", len(s.TaggedAddresses), MaxMeta),
	)
	for _, tag := range s.Tags {
		err = cmp.Or(err, validateOptionalName("tag", tag))
	}
	for _, k := range sortedKeys(s.TaggedAddresses) {
		a := s.TaggedAddresses[k]
		err = cmp.Or(err, validateName("tagged address", k), validateLength("tagged address", a.Address, MaxName),
			validateUint16("tagged port", a.Port))
	}
	if err == nil && s.Weights.Passing == 0 {
		err = fmt.Errorf("%w: the passing weight must not be 0", ErrInvalid)
	}
	return err
}

func (c *Check) validate() error {
	err := cmp.Or(
		validateName("ID", c.CheckID),
		validateOptionalName("name", c.Name),
		validateOptionalName("service ID", c.ServiceID),
		validateLength("notes", c.Notes, MaxText),
		validateLength("output", c.Output, MaxOutput),
		validateLength("type", c.Type, MaxName),
		validateLength("interval", c.Interval, MaxName),
		validateLength("timeout", c.Timeout, MaxName),
		validateLength("definition", c.Definition, MaxText),
	)
	if err == nil && c.Status != Passing && c.Status != Warning && c.Status != Critical {
		err = fmt.Errorf("%w: status %q is not %s, %s or %s",
			ErrInvalid, abbreviate(c.Status), Passing, Warning, Critical)
	}
	return err
}

// validateName checks a required name or ID. Names appear in keys, URLs, DNS queries
// and terminal output, so they must not contain control characters.
func validateName(field, s string) error {
	if s == "" {
		return fmt.Errorf("%w: %s is empty", ErrInvalid, field)
	}
	return validateOptionalName(field, s)
}

func validateOptionalName(field, s string) error {
	switch {
	case !utf8.ValidString(s):
		return fmt.Errorf("%w: %s %q is not valid UTF-8", ErrInvalid, field, abbreviate(s))
	case strings.ContainsFunc(s, unicode.IsControl):
		return fmt.Errorf("%w: %s %q contains a control character", ErrInvalid, field, abbreviate(s))
	}
	return validateLength(field, s, MaxName)
}

// validateLength checks the length of a free-form field.
func validateLength(field, s string, limit int) error {
	return validateCount("bytes of "+field, len(s), limit)
}

func validateCount(noun string, n, limit int) error {
	if n > limit {
		return fmt.Errorf("%w: %d %s, limit is %d", ErrInvalid, n, noun, limit)
	}
	return nil
}

// validateUint16 checks a port or a weight. Both are 16-bit values in DNS.
func validateUint16(field string, n int) error {
	if n < 0 || n > 65535 {
		return fmt.Errorf("%w: %s %d is not in 0..65535", ErrInvalid, field, n)
	}
	return nil
}

func validateStringMap(field string, m map[string]string) error {
	err := validateCount(field+" pairs", len(m), MaxMeta)
	for _, k := range sortedKeys(m) {
		err = cmp.Or(err, validateName(field+" key", k), validateLength(field+" value", m[k], MaxText))
	}
	return err
}

// abbreviate shortens a name for use in an error message.
func abbreviate(s string) string {
	const maxLen = 64
	if len(s) <= maxLen {
		return s
	}
	return s[:maxLen] + "..."
}
