package main

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"slices"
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
	datacenters.define(fs, false, "valid-datacenter", "restrict the policy to this `datacenter`; may be repeated",
		func(s string) (string, error) { return s, nil })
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

var templateListCommand = command{
	name:     "acl templated-policy list",
	synopsis: "list the policy templates",
	json:     true,
	stale:    true,
	about: `
Lists the built-in policy templates, which provide rules for common uses.

    $ praetor acl templated-policy list`,
	action: func(ctx context.Context, c *invocation) error {
		all, err := c.client.ACL.Templates(ctx)
		return c.show(all, err, func() { c.stdout.lines(slices.Sorted(maps.Keys(all))) })
	},
}

var templateReadCommand = command{
	name:     "acl templated-policy read",
	synopsis: "read a policy template",
	json:     true,
	stale:    true,
	about: `
Prints a template's description and rules.

    $ praetor acl templated-policy read -name=builtin/dns`,
	options: func(fs *flag.FlagSet) action {
		name := fs.String("name", "", "`name` of the template")
		meta := fs.Bool("meta", false, "also print the schema of the template's variables")
		return func(ctx context.Context, c *invocation) error {
			all, err := c.client.ACL.Templates(ctx)
			t, ok := all[*name]
			if err == nil && !ok {
				err = usageError("-name must be one of " + strings.Join(slices.Sorted(maps.Keys(all)), ", "))
			}
			return c.show(t, err, func() { formatTemplate(&t, *meta).print(c.stdout, "") })
		}
	},
}

func formatTemplate(t *client.PolicyTemplate, meta bool) *textBlock {
	block := &textBlock{width: 17}
	block.addField("Name", t.TemplateName)
	block.addField("Description", t.Description)
	if t.Schema != "" {
		block.addField("Input variables", "-var=name:VALUE")
	}
	if meta {
		block.addText("Schema", t.Schema)
	}
	block.addText("Raw Template", t.Template)
	return block
}

var templatePreviewCommand = command{
	name:     "acl templated-policy preview",
	synopsis: "preview the policy that a template generates",
	json:     true,
	about: `
Prints the rules that a template generates, without changing anything.

    $ praetor acl templated-policy preview -name=builtin/node -var=name:n1`,
	options: func(fs *flag.FlagSet) action {
		name, out := fs.String("name", "", "`name` of the template"), policyKind.printer(fs)
		var v client.TemplateVariables
		variableFlag(fs, "var", ":", &v)
		return func(ctx context.Context, c *invocation) error {
			if *name == "" {
				return usageError("-name is required")
			}
			p, err := c.client.ACL.Preview(ctx, *name, v)
			return out.printResult(c, p, nil, err)
		}
	},
}
