package agenttags

import (
	"praetor/internal/security"
	"praetor/internal/state"
	"praetor/swim"
)

// Tags in which a server gossips its security settings and its cluster's mode.
const (
	TagACL     = "acl"     // its ACL settings; one of the values below
	TagDemands = "demands" // its settings for connections, as security.Mode letters
	TagMode    = "mode"    // the cluster's security mode, as security.Mode letters; absent if none
)

// The values of TagACL. Release a62e9952 reads all of them, but sends aclOff for aclDisabled.
const (
	aclDeny     = "deny"
	aclAllow    = "allow"
	aclDisabled = "disabled" // acl.enabled = false
	aclOff      = "off"      // no ACL settings
	aclMissing  = "unset"    // no ACL settings, although the cluster checks tokens
)

// SetSecurityTags adds a server's settings to its tags.
func SetSecurityTags(tags map[string]string, s security.Settings) {
	switch {
	case s.Mode.Has(security.Deny):
		tags[TagACL] = aclDeny
	case s.Mode.Has(security.Tokens):
		tags[TagACL] = aclAllow
	case s.ACLUnset:
		tags[TagACL] = aclOff
	default:
		tags[TagACL] = aclDisabled
	}
	if demands := s.Mode & security.Transport; demands != 0 {
		tags[TagDemands] = demands.Letters()
	}
}

// SetModeTags adds the cluster's mode to a server's tags. Call it after SetSecurityTags.
func SetModeTags(tags map[string]string, mode security.Mode) {
	if mode != 0 {
		tags[TagMode] = mode.Letters()
	}
	if tags[TagACL] == aclOff && mode.Has(security.Tokens) {
		tags[TagACL] = aclMissing
	}
}

// ParseSecurity returns what a server's tags say about security.
func ParseSecurity(m swim.Member) security.Member {
	acl := m.Tags[TagACL]
	mode := security.Tokens.If(acl == aclAllow) | security.ACL.If(acl == aclDeny) |
		security.ParseLetters(m.Tags[TagDemands])&security.Transport
	return security.Member{
		ID: m.ID, Live: m.State.Live(),
		Settings: security.Settings{Mode: mode, ACLUnset: acl == aclOff || acl == aclMissing}, HasSettings: acl != "",
		Mode: security.ParseLetters(m.Tags[TagMode]), HasMode: parseLevel(m.Tags[TagLevel]) >= state.SecurityLevel,
	}
}
