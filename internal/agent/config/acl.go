package config

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"praetor/internal/access"
	"praetor/internal/acl"
	"praetor/internal/lib/hcl"
)

// ACL configures access control.
type ACL struct {
	Enabled       bool           `key:"acl.enabled"`
	Off           bool           `key:"acl.enabled, set to false"` // explicitly disabled, not just unset
	Secure        bool           `key:"secure"`                    // servers create the first token automatically
	Primary       string         `key:"primary_datacenter"`
	DefaultPolicy string         `key:"acl.default_policy"`
	DownPolicy    string         `key:"acl.down_policy"`
	TTL           time.Duration  `key:"acl.token_ttl"`
	KeyList       bool           `key:"acl.enable_key_list_policy"`
	CopyTokens    bool           `key:"acl.enable_token_replication"`
	KeepTokens    bool           `key:"acl.enable_token_persistence"`
	Tokens        access.Secrets `key:"acl.tokens"`
}

// aclBuilder holds the raw settings that finishACL resolves.
type aclBuilder struct {
	enabled            *bool
	policyTTL, roleTTL time.Duration
	legacy             ACL // keys from before Consul 1.4; the current keys take precedence
}

const defaultTokenTTL = 30 * time.Second

func (c *builder) aclKeys() table {
	a, legacy := &c.ACL, &c.acl.legacy
	tokens := table{
		"master": renamed("initial_management", legacy.token(access.Initial)), "agent_master": renamed("agent_recovery", legacy.token(access.Recovery)),
		"managed_service_provider": unsupported(noTenant),
	}
	for _, p := range []access.Purpose{access.Default, access.Agent, access.DNS, access.Files, access.Recovery, access.Replication, access.Initial} {
		tokens[string(p)] = a.token(p)
	}
	return table{
		"secure": boolean(&a.Secure), "primary_datacenter": text(&a.Primary),
		"acl": object(table{
			"enabled": optionalBool(&c.acl.enabled), "default_policy": a.defaultPolicy(), "down_policy": a.downPolicy(),
			"token_ttl": duration(&a.TTL), "policy_ttl": duration(&c.acl.policyTTL), "role_ttl": duration(&c.acl.roleTTL),
			"enable_key_list_policy":   boolean(&a.KeyList),
			"enable_token_replication": boolean(&a.CopyTokens),
			"enable_token_persistence": boolean(&a.KeepTokens),
			"tokens":                   object(tokens),
			"disabled_ttl":             unsupported(notConfigurable), "msp_disable_bootstrap": unsupported(noTenant),
		}),
		"acl_datacenter":             renamed("primary_datacenter with acl.enabled", text(&legacy.Primary)),
		"acl_default_policy":         renamed("acl.default_policy", legacy.defaultPolicy()),
		"acl_down_policy":            renamed("acl.down_policy", legacy.downPolicy()),
		"acl_ttl":                    renamed("acl.token_ttl", duration(&legacy.TTL)),
		"acl_enable_key_list_policy": renamed("acl.enable_key_list_policy", boolean(&legacy.KeyList)),
		"enable_acl_replication":     renamed("acl.enable_token_replication", boolean(&legacy.CopyTokens)),
		"acl_token":                  renamed("acl.tokens.default", legacy.token(access.Default)),
		"acl_agent_token":            renamed("acl.tokens.agent", legacy.token(access.Agent)),
		"acl_agent_master_token":     renamed("acl.tokens.agent_recovery", legacy.token(access.Recovery)),
		"acl_master_token":           renamed("acl.tokens.initial_management", legacy.token(access.Initial)),
		"acl_replication_token":      renamed("acl.tokens.replication", legacy.token(access.Replication)),
		"acl_enforce_version_8":      unsupported(notConfigurable), "acl_disabled_ttl": unsupported(notConfigurable),
	}
}

// renamed wraps s for a deprecated key, and warns that the key is now called newName.
func renamed(newName string, s setting) setting {
	set := s.set
	s.set = func(d *decoder, v *hcl.Value) {
		d.warn(v.Offset, "is a deprecated name for %s", newName)
		set(d, v)
	}
	return s
}

func (a *ACL) defaultPolicy() setting { return oneOf(&a.DefaultPolicy, "allow", "deny") }

func (a *ACL) downPolicy() setting {
	return oneOf(&a.DownPolicy, string(acl.DownExtend), string(acl.DownAsync), string(acl.DownDeny), string(acl.DownAllow))
}

func oneOf(p *string, choices ...string) setting {
	return parsed(p, func(s string) error {
		if *p = strings.ToLower(s); s != "" && !slices.Contains(choices, *p) {
			return fmt.Errorf("%q is not one of %s", s, strings.Join(choices, ", "))
		}
		return nil
	})
}

// token returns the setting for the token with purpose p. finishACL validates the
// token.
func (a *ACL) token(p access.Purpose) setting {
	return secret(parsed(nil, func(s string) error { a.setToken(p, s); return nil }))
}

func (a *ACL) setToken(p access.Purpose, secret string) {
	if a.Tokens == nil {
		a.Tokens = access.Secrets{}
	}
	a.Tokens[p] = strings.TrimSpace(secret)
}

// mergeLegacy fills in the values that were set only through legacy keys.
func (a *ACL) mergeLegacy(legacy ACL) {
	a.Primary, a.TTL = cmp.Or(a.Primary, legacy.Primary), cmp.Or(a.TTL, legacy.TTL)
	a.DefaultPolicy, a.DownPolicy = cmp.Or(a.DefaultPolicy, legacy.DefaultPolicy), cmp.Or(a.DownPolicy, legacy.DownPolicy)
	a.Enabled, a.KeyList = legacy.Primary != "", a.KeyList || legacy.KeyList
	a.CopyTokens = a.CopyTokens || legacy.CopyTokens || legacy.Tokens[access.Replication] != ""
	for p, secret := range legacy.Tokens {
		a.setToken(p, cmp.Or(a.Tokens[p], secret))
	}
}

// aclEnabled reports whether finishACL will enable access control.
func (c *builder) aclEnabled() bool {
	if c.acl.enabled != nil {
		return *c.acl.enabled
	}
	return c.ACL.Secure || c.acl.legacy.Primary != ""
}

func (c *builder) finishACL(Environment) (warnings []string, _ error) {
	a, enabled := &c.ACL, c.acl.enabled
	if a.mergeLegacy(c.acl.legacy); enabled != nil {
		a.Enabled, a.Off = *enabled, !*enabled
	}
	a.Off = a.Off || !a.Enabled && c.allowUnprotected
	if a.Secure {
		if enabled != nil && !*enabled || a.DefaultPolicy == "allow" {
			return nil, errors.New("-secure enables ACLs with default_policy deny, which conflicts with the acl settings: remove those settings, or replace -secure with an explicit acl.enabled")
		}
		a.Enabled, a.DefaultPolicy, a.KeepTokens, a.CopyTokens = true, "deny", true, true
	}
	a.Primary = strings.ToLower(cmp.Or(a.Primary, c.Node.Datacenter))
	a.DefaultPolicy, a.DownPolicy = cmp.Or(a.DefaultPolicy, "allow"), cmp.Or(a.DownPolicy, string(acl.DownExtend))
	a.TTL = cmp.Or(a.TTL, defaultTokenTTL) // a token is cached together with its roles and policies
	a.TTL = max(time.Second, min(a.TTL, cmp.Or(c.acl.policyTTL, a.TTL), cmp.Or(c.acl.roleTTL, a.TTL)))
	for p, secret := range a.Tokens {
		if err := access.CheckSecret(secret); err != nil {
			return nil, fmt.Errorf("acl.tokens.%s: %w", p, err)
		}
	}
	switch {
	case slices.Contains([]string{"anonymous", "allow", "deny", "manage"}, a.Tokens[access.Initial]):
		return nil, errors.New("acl.tokens.initial_management is a reserved word: use a random UUID")
	case !a.Enabled && a.DefaultPolicy == "deny" && enabled == nil && !c.allowUnprotected:
		return nil, errors.New("acl.default_policy is deny, but ACLs are disabled, so all requests would be allowed: set acl.enabled to true, or to false if this is intended")
	case a.Enabled && a.Primary != c.Node.Datacenter && c.Server.Enabled && c.Ports.SerfWAN <= 0:
		return nil, fmt.Errorf("ports.serf_wan is -1, so this server cannot fetch tokens from primary_datacenter %s", a.Primary)
	case a.Enabled && a.Tokens[access.Initial] != "" && (!c.Server.Enabled || a.Primary != c.Node.Datacenter):
		warnings = append(warnings, "acl.tokens.initial_management is used only by servers in the primary datacenter: remove this secret from this machine")
	}
	return warnings, nil
}
