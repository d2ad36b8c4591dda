package main

import (
	"context"
	"flag"
	"fmt"
	"strings"

	"praetor/api/client"
	"praetor/internal/acl"
	"praetor/internal/lib/textfile"
	"praetor/kv"
)

var policyKind = aclKind[client.Policy]{
	subcommand: "policy", idFlag: "id", hasName: true, example: "-name=app",
	table:   func(a client.ACL) client.ACLTable[client.Policy] { return a.Policies },
	id:      func(p *client.Policy) string { return p.ID },
	aliases: map[string]string{"global-management": acl.ManagementID},
	reset:   func(p *client.Policy) *client.Policy { return &client.Policy{Name: p.Name} },
	edit:    editPolicy, format: formatPolicy,
	aboutCreate: `
Creates a policy: a named set of rules to attach to tokens and roles.

    $ praetor acl policy create -name=app \
        -rules='key_prefix "app/" { policy = "write" }'`,
	aboutUpdate: `
Updates a policy, which affects every token that uses it. Fields that you do
not specify are left unchanged. To rename a policy, pass both -id and -name.

    $ praetor acl policy update -name=app -rules=@app.hcl`,
}

func editPolicy(fs *flag.FlagSet, _ bool) editFunc[client.Policy] {
	nameFlags(fs)
	rules := fs.String("rules", "", "`rules` in HCL or JSON, @FILE, or - for standard input")
	var datacenters listOption[string]
	datacenters.define(fs, false, "valid-datacenter", "restrict the policy to this `datacenter`; may be repeated", func(s string) (string, error) { return s, nil })
	return func(_ context.Context, c *invocation, p *client.Policy) (err error) {
		copySetFlags(fs, map[string]*string{"name": &p.Name, "description": &p.Description})
		if p.Name == "" {
			return usageError("-name is required")
		}
		if isFlagSet(fs, "rules") {
			if p.Rules, err = readTextFlag(c, "rules", *rules); err != nil {
				return err
			}
		}
		return datacenters.apply(&p.Datacenters, false)
	}
}

// readTextFlag is like readData, but for a flag whose value is text. It returns an
// error rather than truncating, because truncated rules might allow more than intended.
func readTextFlag(c *invocation, flagName, value string) (string, error) {
	b, err := readData(value, c.stdin)
	if len(b) > kv.MaxValue {
		err = fmt.Errorf("the value is larger than %d bytes", kv.MaxValue)
	}
	if err == nil {
		b, err = textfile.ToUTF8(b)
	}
	if err != nil {
		return "", fmt.Errorf("-%s: %w", flagName, err)
	}
	return string(b), nil
}

func formatPolicy(p *client.Policy, meta bool) *textBlock {
	block := &textBlock{width: 14, headingLabel: "Name"}
	block.addField("ID", p.ID)
	block.addField("Name", p.Name)
	block.addField("Description", p.Description)
	block.addField("Datacenters", strings.Join(p.Datacenters, ", "))
	block.addStamp(p.Stamp, meta)
	block.addText("Rules", p.Rules)
	return block
}

var roleKind = aclKind[client.Role]{
	subcommand: "role", idFlag: "id", hasName: true, example: "-name=team",
	table: func(a client.ACL) client.ACLTable[client.Role] { return a.Roles },
	id:    func(r *client.Role) string { return r.ID },
	reset: func(r *client.Role) *client.Role { return &client.Role{Name: r.Name} },
	edit:  editRole, format: formatRole,
	aboutCreate: `
Creates a role: a named set of policies, identities and templates to attach
to tokens. The options that add these may be repeated.

    $ praetor acl role create -name=team -policy-name=app`,
	aboutUpdate: `
Adds policies, identities or templates to a role, which affects every token
that uses it. To rename a role, pass both -id and -name.

    $ praetor acl role update -name=team -service-identity=web`,
}

func editRole(fs *flag.FlagSet, update bool) editFunc[client.Role] {
	nameFlags(fs)
	grants := grantFlags(fs, update)
	return func(ctx context.Context, c *invocation, r *client.Role) error {
		copySetFlags(fs, map[string]*string{"name": &r.Name, "description": &r.Description})
		if r.Name == "" {
			return usageError("-name is required")
		}
		return grants.apply(ctx, c, &r.Grants, true)
	}
}

func formatRole(r *client.Role, meta bool) *textBlock {
	block := &textBlock{width: 14, headingLabel: "Name"}
	block.addField("ID", r.ID)
	block.addField("Name", r.Name)
	block.addField("Description", r.Description)
	block.addStamp(r.Stamp, meta)
	block.addGrants(r.Grants, nil)
	return block
}
