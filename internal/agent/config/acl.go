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
	Enabled            bool           `key:"acl.enabled"`
	ExplicitlyDisabled bool           `key:"acl.enabled, set to false"` // explicitly disabled, not just unset
	Secure             bool           `key:"secure"`                    // servers create the first token automatically
	Primary            string         `key:"primary_datacenter"`
	DefaultPolicy      string         `key:"acl.default_policy"`
	DownPolicy         string         `key:"acl.down_policy"`
	TokenTTL           time.Duration  `key:"acl.token_ttl"`
	KeyListPolicy      bool           `key:"acl.enable_key_list_policy"`
	ReplicateTokens    bool           `key:"acl.enable_token_replication"`
	PersistTokens      bool           `key:"acl.enable_token_persistence"`
	Tokens             access.Secrets `key:"acl.tokens"`
}

// aclBuilder holds the raw settings that finishACL resolves.
type aclBuilder struct {
	enabled            *bool
	policyTTL, roleTTL time.Duration
	legacy             ACL // keys from before Consul 1.4; the current keys take precedence
}

const defaultTokenTTL = 30 * time.Second

func (b *builder) aclKeys() table {
	a, legacy := &b.ACL, &b.acl.legacy
	tokens := table{
		"master":                   renamed("initial_management", legacy.tokenSetting(access.InitialManagement)),
		"agent_master":             renamed("agent_recovery", legacy.tokenSetting(access.Recovery)),
		"managed_service_provider": unsupported(noTenant),
	}
	for _, p := range []access.Purpose{
		access.Default, access.Agent, access.DNS, access.ServiceRegistration,
		access.Recovery, access.Replication, access.InitialManagement,
	} {
		tokens[string(p)] = a.tokenSetting(p)
	}
	return table{
		"secure": boolean(&a.Secure), "primary_datacenter": text(&a.Primary),
		"acl": object(table{
			"enabled": optionalBool(&b.acl.enabled), "default_policy": a.defaultPolicySetting(),
			"down_policy": a.downPolicySetting(),
			"token_ttl":   duration(&a.TokenTTL), "policy_ttl": duration(&b.acl.policyTTL),
			"role_ttl":                 duration(&b.acl.roleTTL),
			"enable_key_list_policy":   boolean(&a.KeyListPolicy),
			"enable_token_replication": boolean(&a.ReplicateTokens),
			"enable_token_persistence": boolean(&a.PersistTokens),
			"tokens":                   object(tokens),
			"disabled_ttl":             unsupported(notConfigurable), "msp_disable_bootstrap": unsupported(noTenant),
		}),
		"acl_datacenter":             renamed("primary_datacenter with acl.enabled", text(&legacy.Primary)),
		"acl_default_policy":         renamed("acl.default_policy", legacy.defaultPolicySetting()),
		"acl_down_policy":            renamed("acl.down_policy", legacy.downPolicySetting()),
		"acl_ttl":                    renamed("acl.token_ttl", duration(&legacy.TokenTTL)),
		"acl_enable_key_list_policy": renamed("acl.enable_key_list_policy", boolean(&legacy.KeyListPolicy)),
		"enable_acl_replication":     renamed("acl.enable_token_replication", boolean(&legacy.ReplicateTokens)),
		"acl_token":                  renamed("acl.tokens.default", legacy.tokenSetting(access.Default)),
		"acl_agent_token":            renamed("acl.tokens.agent", legacy.tokenSetting(access.Agent)),
		"acl_agent_master_token":     renamed("acl.tokens.agent_recovery", legacy.tokenSetting(access.Recovery)),
		"acl_master_token": renamed("acl.tokens.initial_management",
			legacy.tokenSetting(access.InitialManagement)),
		"acl_replication_token": renamed("acl.tokens.replication", legacy.tokenSetting(access.Replication)),
		"acl_enforce_version_8": unsupported(notConfigurable), "acl_disabled_ttl": unsupported(notConfigurable),
	}
}

// renamed wraps s for a deprecated key, and warns that the key is now called newName.
func renamed(newName string, s Setting) Setting {
	set := s.set
	s.set = func(d *decoder, v *hcl.Value) {
		d.warn(v.Offset, "is a deprecated name for %s", newName)
		set(d, v)
	}
	return s
}

func (a *ACL) defaultPolicySetting() Setting { return oneOf(&a.DefaultPolicy, "allow", "deny") }

func (a *ACL) downPolicySetting() Setting {
	return oneOf(&a.DownPolicy, string(acl.DownExtend), string(acl.DownAsync),
		string(acl.DownDeny), string(acl.DownAllow))
}

// oneOf returns a setting for a string that must be empty or one of choices, ignoring
// case.
func oneOf(p *string, choices ...string) Setting {
	return parsed(p, func(s string) error {
		if *p = strings.ToLower(s); s != "" && !slices.Contains(choices, *p) {
			return fmt.Errorf("%q is not one of %s", s, strings.Join(choices, ", "))
		}
		return nil
	})
}

// tokenSetting returns the setting for the token with purpose p. finishACL validates
// the token.
func (a *ACL) tokenSetting(p access.Purpose) Setting {
	return secret(parsed(nil, func(s string) error { a.setToken(p, s); return nil }))
}

func (a *ACL) setToken(p access.Purpose, secret string) {
	if a.Tokens == nil {
		a.Tokens = access.Secrets{}
	}
	a.Tokens[p] = strings.TrimSpace(secret)
}

// mergeLegacy fills in the values that were set only through legacy keys. It also sets
// Enabled, which the legacy key acl_datacenter implies.
func (a *ACL) mergeLegacy(legacy ACL) {
	a.Primary, a.TokenTTL = cmp.Or(a.Primary, legacy.Primary), cmp.Or(a.TokenTTL, legacy.TokenTTL)
	a.DefaultPolicy = cmp.Or(a.DefaultPolicy, legacy.DefaultPolicy)
	a.DownPolicy = cmp.Or(a.DownPolicy, legacy.DownPolicy)
	a.Enabled, a.KeyListPolicy = legacy.Primary != "", a.KeyListPolicy || legacy.KeyListPolicy
	a.ReplicateTokens = a.ReplicateTokens || legacy.ReplicateTokens || legacy.Tokens[access.Replication] != ""
	for p, secret := range legacy.Tokens {
		a.setToken(p, cmp.Or(a.Tokens[p], secret))
	}
}

// aclEnabled reports whether finishACL will enable access control.
func (b *builder) aclEnabled() bool {
	if b.acl.enabled != nil {
		return *b.acl.enabled
	}
	return b.ACL.Secure || b.acl.legacy.Primary != ""
}

func (b *builder) finishACL(Environment) (warnings []string, _ error) {
	a, enabled := &b.ACL, b.acl.enabled
	if a.mergeLegacy(b.acl.legacy); enabled != nil {
		a.Enabled, a.ExplicitlyDisabled = *enabled, !*enabled
	}
	a.ExplicitlyDisabled = a.ExplicitlyDisabled || !a.Enabled && b.allowUnprotected
	if a.Secure {
		if enabled != nil && !*enabled || a.DefaultPolicy == "allow" {
			return nil, errors.New("-secure enables ACLs with default_policy deny, which conflicts with the acl settings: remove those settings, or replace -secure with an explicit acl.enabled")
		}
		a.Enabled, a.DefaultPolicy, a.PersistTokens, a.ReplicateTokens = true, "deny", true, true
	}
	a.Primary = strings.ToLower(cmp.Or(a.Primary, b.Node.Datacenter))
	a.DefaultPolicy, a.DownPolicy = cmp.Or(a.DefaultPolicy, "allow"), cmp.Or(a.DownPolicy, string(acl.DownExtend))
	a.TokenTTL = cmp.Or(a.TokenTTL, defaultTokenTTL)
	// A token is cached together with its roles and policies, so the shortest of the
	// three TTLs applies.
	a.TokenTTL = max(time.Second, min(a.TokenTTL, cmp.Or(b.acl.policyTTL, a.TokenTTL),
		cmp.Or(b.acl.roleTTL, a.TokenTTL)))
	for p, secret := range a.Tokens {
		if err := access.CheckSecret(secret); err != nil {
			return nil, fmt.Errorf("acl.tokens.%s: %w", p, err)
		}
	}
	switch {
	case slices.Contains([]string{"anonymous", "allow", "deny", "manage"}, a.Tokens[access.InitialManagement]):
		return nil, errors.New("acl.tokens.initial_management is a reserved word: use a random UUID")
	case !a.Enabled && a.DefaultPolicy == "deny" && enabled == nil && !b.allowUnprotected:
		return nil, errors.New("acl.default_policy is deny, but ACLs are disabled, so all requests would be allowed: set acl.enabled to true, or to false if this is intended")
	case a.Enabled && a.Primary != b.Node.Datacenter && b.Server.Enabled && b.Ports.SerfWAN <= 0:
		return nil, fmt.Errorf("ports.serf_wan is -1, so this server cannot fetch tokens from primary_datacenter %s",
			a.Primary)
	case a.Enabled && a.Tokens[access.InitialManagement] != "" && (!b.Server.Enabled || a.Primary != b.Node.Datacenter):
		warnings = append(warnings, "acl.tokens.initial_management is used only by servers in the primary datacenter: remove this secret from this machine")
	}
	return warnings, nil
}
