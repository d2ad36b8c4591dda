package main

import (
	"context"
	"flag"
	"maps"
	"slices"
	"strings"

	"praetor/api/client"
)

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
