package main

import (
	"cmp"
	"context"
	"flag"

	"praetor/api/client"
	"praetor/internal/acl"
)

var tokenKind = aclKind[client.Token]{
	subcommand: "token", idFlag: "accessor-id", example: "-accessor-id=4d12",
	table:   func(a client.ACL) client.ACLTable[client.Token] { return a.Tokens },
	id:      func(t *client.Token) string { return t.AccessorID },
	aliases: map[string]string{"anonymous": acl.AnonymousID},
	filters: []aclFilter{
		{"method", "authmethod", "list only tokens issued by the auth method with this `name`"},
		{"service", "servicename", "list only tokens that have a service identity with this `name`"},
	},
	edit: editToken, format: formatToken,
	aboutCreate: `
Creates a token with at least one policy, role, identity or template. The
options that add these may be repeated. Clients authenticate with the
SecretID. The AccessorID only identifies the token and is not secret.

    $ praetor acl token create -description=shop -service-identity=web`,
	aboutUpdate: `
Updates a token. An option for policies, roles, identities or templates
replaces the corresponding list; prefix it with -append- to add to the list
instead. Fields that you do not specify are left unchanged.

    $ praetor acl token update -accessor-id=4d12 -append-policy-name=app`,
}

func tokenCommands() []command {
	k := tokenKind
	return []command{
		k.command("create", k.aboutCreate, createToken),
		k.command("read", "Prints one token.\n\n    $ praetor acl token read -self -expanded", readToken),
		k.update(),
		k.command("clone", "Creates a token with the same permissions as an existing one.\n\n    $ praetor acl token clone "+k.example,
			cloneToken),
		k.delete(), k.list(),
	}
}

func editToken(fs *flag.FlagSet, update bool) editFunc[client.Token] {
	fs.String("description", "", "human-readable description `text`")
	grants, roles := grantFlags(fs, update), new(listOption[client.Link])
	linkFlags(fs, roleKind, update, roles)
	if update { // legacy alternatives to -append-*
		fs.BoolVar(&grants.policies.merge, "merge-policies", false, "")
		fs.BoolVar(&grants.services.merge, "merge-service-identities", false, "")
		fs.BoolVar(&grants.nodes.merge, "merge-node-identities", false, "")
		fs.BoolVar(&roles.merge, "merge-roles", false, "")
	}
	return func(ctx context.Context, c *invocation, t *client.Token) error {
		copySetFlags(fs, map[string]*string{"description": &t.Description})
		if err := cmp.Or(roles.apply(&t.Roles, false), grants.apply(ctx, c, &t.Grants, false)); err != nil {
			return err
		}
		return roleKind.resolveLinks(ctx, c, t.Roles)
	}
}

func createToken(fs *flag.FlagSet) action {
	t, applyFlags, out := new(client.Token), editToken(fs, false), tokenKind.printer(fs)
	fs.StringVar(&t.AccessorID, "accessor", "", "`UUID` to use as the AccessorID (default: random)")
	fs.StringVar(&t.SecretID, "secret", "", "`UUID` to use as the SecretID (default: random)")
	fs.BoolVar(&t.Local, "local", false, "make the token valid only in this datacenter")
	ttl := fs.Duration("expires-ttl", 0, "expire the token after this `duration`, at least 1m (default: never)")
	return func(ctx context.Context, c *invocation) error {
		if err := applyFlags(ctx, c, t); err != nil {
			return err
		}
		if t.Empty() {
			return usageError("a token requires at least one policy, role, identity or template")
		}
		stored, warnings, err := c.client.ACL.CreateToken(ctx, t, *ttl)
		return out.printResult(c, stored, warnings, err)
	}
}

func cloneToken(fs *flag.FlagSet) action {
	find, out := tokenKind.finder(fs, false), tokenKind.printer(fs)
	description := fs.String("description", "", "description `text` (default: the original token's)")
	return func(ctx context.Context, c *invocation) error {
		t, err := find(ctx, c)
		if err != nil {
			return err
		}
		t, warnings, err := c.client.ACL.CloneToken(ctx, t.AccessorID, *description)
		return out.printResult(c, t, warnings, err)
	}
}

func readToken(fs *flag.FlagSet) action {
	find, out := tokenKind.finder(fs, false), tokenKind.printer(fs)
	self := fs.Bool("self", false, "read the token that this command authenticates with")
	expand := fs.Bool("expanded", false, "also print the token's policies and roles")
	return func(ctx context.Context, c *invocation) error {
		accessor, o := client.Self, client.QueryOptions{}
		switch {
		case !*self:
			t, err := find(ctx, c)
			if err != nil || !*expand {
				return out.printResult(c, t, nil, err)
			}
			accessor = t.AccessorID
		case isFlagSet(fs, "accessor-id") || isFlagSet(fs, "id"):
			return usageError("cannot specify both -self and -accessor-id")
		case !*expand:
			t, _, err := c.client.ACL.Tokens.Get(ctx, accessor, o)
			return out.printResult(c, t, nil, err)
		}
		t, _, err := c.client.ACL.ExpandToken(ctx, accessor, o)
		return aclPrinter[client.ExpandedToken]{formatExpandedToken, out.meta}.printResult(c, &t, nil, err)
	}
}

func formatToken(t *client.Token, meta bool) *textBlock {
	block := &textBlock{width: 18}
	block.addField("AccessorID", t.AccessorID)
	block.addField("SecretID", t.SecretID)
	block.addField("Description", t.Description)
	block.addField("Local", t.Local)
	block.addOptional("Auth Method", t.AuthMethod)
	block.addField("Create Time", t.CreateTime)
	if !t.ExpirationTime.IsZero() {
		block.addField("Expiration Time", t.ExpirationTime)
	}
	block.addStamp(t.Stamp, meta)
	block.addGrants(t.Grants, t.Roles)
	return block
}

func formatExpandedToken(t *client.ExpandedToken, meta bool) *textBlock {
	block := formatToken(&t.Token, meta)
	for _, r := range t.ExpandedRoles {
		block.addBlock("Role "+r.Name, formatRole(&r, meta))
	}
	for _, p := range t.ExpandedPolicies {
		block.addBlock("Policy "+p.Name, formatPolicy(&p, meta))
	}
	block.addField("Default Policy", t.AgentACLDefaultPolicy)
	block.addField("Down Policy", t.AgentACLDownPolicy)
	block.addField("Resolved By", t.ResolvedByAgent)
	return block
}
