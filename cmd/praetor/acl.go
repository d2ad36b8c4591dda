package main

import (
	"context"
	"flag"
	"slices"
	"strings"

	"praetor/api"
	"praetor/api/client"
	"praetor/internal/lib/textfile"
)

// aclCommands returns the ACL commands, including login and logout.
func aclCommands() []command {
	return slices.Concat(
		[]command{aclBootstrapCommand, aclExplainCommand, aclSetAgentTokenCommand},
		tokenCommands(), policyKind.commands(), roleKind.commands(),
		authMethodKind.commands(), bindingRuleKind.commands(),
		[]command{templateListCommand, templateReadCommand, templatePreviewCommand, loginCommand, logoutCommand},
	)
}

var aclBootstrapCommand = command{
	name:     "acl bootstrap",
	args:     "[SECRET|FILE|-]",
	synopsis: "create the initial management token",
	json:     true,
	about: `
Creates the initial management token, which has every permission. This works
only once. The secret is random unless you supply a UUID as the argument, in
a file, or on standard input.

    $ praetor acl bootstrap
    AccessorID:       4d123dff-f460-73c3-02c4-8dd64d136e01
    SecretID:         86cddfb9-2760-d947-358d-a2811156bf31
    ...`,
	options: func(fs *flag.FlagSet) action {
		out := tokenKind.printer(fs)
		return func(ctx context.Context, c *invocation) error {
			secret, err := bootstrapSecret(c)
			if err != nil {
				return err
			}
			t, err := c.client.ACL.Bootstrap(ctx, secret)
			return out.printResult(c, t, nil, err)
		}
	},
}

func bootstrapSecret(c *invocation) (string, error) {
	switch {
	case len(c.args) == 0:
		return "", nil
	case len(c.args) > 1:
		return "", usageError("expected at most one argument, after the options")
	case c.args[0] == "-" || uuidPattern.MatchString(c.args[0]):
		return readSecret(c, c.args[0])
	}
	return readSecret(c, "@"+strings.TrimPrefix(c.args[0], "@"))
}

// readSecret is like readData, but for a secret. An empty file or empty standard input
// is an error; an empty argument is not.
func readSecret(c *invocation, arg string) (string, error) {
	b, err := readData(arg, c.stdin)
	if err != nil || arg == "" {
		return "", err
	}
	return textfile.ParseSecret(b)
}

var aclSetAgentTokenCommand = command{
	name:     "acl set-agent-token",
	args:     "TYPE SECRET|@FILE|-",
	synopsis: "set one of the agent's own tokens",
	scope:    ownAgent,
	about: `
Sets a token that the agent itself uses. TYPE is default, agent, dns,
recovery, replication or config_file_service_registration. Pass "" as the
secret to clear the token.

    $ praetor acl set-agent-token dns @dns.token
    ACL token "dns" set successfully`,
	action: func(ctx context.Context, c *invocation) error {
		if len(c.args) != 2 || uuidPattern.MatchString(c.args[0]) { // keep a misplaced secret out of the URL
			return usageError("expected a token type followed by a secret, after the options")
		}
		secret, err := readSecret(c, c.args[1])
		if err != nil {
			return err
		}
		warnings, err := c.client.ACL.SetAgentToken(ctx, apiTokenType(c.args[0]), secret)
		c.warn(warnings...)
		return c.confirm(err, "ACL token %q set successfully\n", c.args[0])
	},
}

// apiTokenType converts a token type from the command line to its name in the API.
func apiTokenType(name string) string {
	if name == "recovery" || name == "master" {
		return "agent_recovery"
	}
	return name
}

var aclExplainCommand = command{
	name:     "acl explain",
	args:     "[RESOURCE:ACCESS [NAME]]",
	synopsis: "explain a token's permissions",
	json:     true,
	about: `
Shows which token this agent would use for a request, and where that token
comes from. Given a resource and an access level, also shows the rule that
allows or denies the access, and exits with status 2 if it is denied. Any
token can explain itself.

    $ praetor acl explain key:write app/config
    $ praetor acl explain -as=dns service:read web`,
	options: func(fs *flag.FlagSet) action {
		as := fs.String("as", "", "explain the agent's own token of this `type`, such as dns or agent")
		return func(ctx context.Context, c *invocation) error {
			q := client.Question{As: apiTokenType(*as)}
			if len(c.args) > 0 {
				q.Resource, q.Access, _ = strings.Cut(c.args[0], ":")
				if q.Name = strings.Join(c.args[1:], ""); q.Access == "" || len(c.args) > 2 {
					return usageError(
						"expected RESOURCE:ACCESS [NAME] after the options, such as 'key:write app/config'")
				}
			}
			e, err := c.client.ACL.Explain(ctx, q)
			if *as == "" && c.tokenOrigin != "" {
				e.Origin = c.tokenOrigin
			}
			err = c.show(e, err, func() {
				formatExplanation(e).print(c.stdout, "")
				c.warn(e.Warnings...)
			})
			if err == nil && e.Allow != nil && !*e.Allow {
				return errNegativeResult
			}
			return err
		}
	},
}

func formatExplanation(e api.Explanation) *textBlock {
	block := &textBlock{width: 16}
	block.addField("AccessorID", e.AccessorID)
	block.addOptional("Description", e.Description)
	block.addField("Token from", e.Origin)
	block.addField("Default policy", e.DefaultPolicy)
	block.addList("Rules from", e.Sources)
	if e.Allow != nil {
		block.addField(map[bool]string{true: "Allowed", false: "Denied"}[*e.Allow], e.Question)
		block.addField("Reason", e.Reason)
		block.addList("Overridden rules that would allow it", e.Hidden)
	}
	return block
}
