package main

import (
	"context"
	"flag"
	"fmt"
	"slices"
	"strings"

	"praetor/api"
	"praetor/api/client"
	"praetor/internal/lib/textfile"
)

// aclCommands returns the commands of access control.
func aclCommands() []command {
	return slices.Concat(
		[]command{aclBootstrapCommand, aclExplainCommand, aclSetAgentTokenCommand},
		tokenCommands(), policyKind.commands(), roleKind.commands(), methodKind.commands(), bindingKind.commands(),
		[]command{templateListCommand, templateReadCommand, templatePreviewCommand, loginCommand, logoutCommand},
	)
}

var aclBootstrapCommand = command{
	name:     "acl bootstrap",
	usage:    "[options] [SECRET|FILE|-]",
	synopsis: "create the first token",
	about: `
Creates the first token, which may do everything. This works once. Its secret
is random, or the UUID in the argument, in a file or on the standard input.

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
		return "", usageError("at most one argument is allowed, after the options")
	case c.args[0] == "-" || uuidPattern.MatchString(c.args[0]):
		return readSecret(c, c.args[0])
	}
	return readSecret(c, "@"+strings.TrimPrefix(c.args[0], "@"))
}

// readSecret is readData for a secret. An empty file or input is an error; an empty argument is not.
func readSecret(c *invocation, arg string) (string, error) {
	b, err := readData(arg, c.stdin)
	if err != nil || arg == "" {
		return "", err
	}
	return textfile.Secret(b)
}

var aclSetAgentTokenCommand = command{
	name:     "acl set-agent-token",
	usage:    "[options] TYPE SECRET|@FILE|-",
	synopsis: "give the agent one of its own tokens",
	about: `
Sets a token that the agent uses itself. TYPE is default, agent, dns,
recovery, replication or config_file_service_registration. "" clears it.

    $ praetor acl set-agent-token dns @dns.token
    ACL token "dns" set successfully`,
	options: func(*flag.FlagSet) action { return setAgentToken },
}

func setAgentToken(ctx context.Context, c *invocation) error {
	if len(c.args) != 2 || uuidPattern.MatchString(c.args[0]) { // a secret must not get into the URL
		return usageError("a type and then a secret are needed, after the options")
	}
	secret, err := readSecret(c, c.args[1])
	if err != nil {
		return err
	}
	warnings, err := c.client.ACL.SetAgentToken(ctx, apiTokenType(c.args[0]), secret)
	if err != nil {
		return err
	}
	c.warn(warnings)
	fmt.Fprintf(c.stdout, "ACL token %q set successfully\n", c.args[0])
	return nil
}

// apiTokenType returns the API's name for a type of the command line.
func apiTokenType(name string) string {
	if name == "recovery" || name == "master" {
		return "agent_recovery"
	}
	return name
}

var aclExplainCommand = command{
	name:     "acl explain",
	usage:    "[options] [RESOURCE:ACCESS [NAME]]",
	synopsis: "say which token counts, what it may do, and why",
	about: `
Says which token a request would have at this agent, and where it comes from.
With a question, says which rule decides it. The exit code is 2 if the answer
is no. Every token may ask about itself.

    $ praetor acl explain key:write app/config
    $ praetor acl explain -as=dns service:read web`,
	options: func(fs *flag.FlagSet) action {
		as := fs.String("as", "", "ask about the agent's token of this `type`, such as dns or agent")
		asJSON := formatFlag(fs)
		return func(ctx context.Context, c *invocation) error { return aclExplain(ctx, c, apiTokenType(*as), *asJSON) }
	},
}

func aclExplain(ctx context.Context, c *invocation, as string, asJSON bool) error {
	q := client.Question{As: as}
	if len(c.args) > 0 {
		q.Resource, q.Access, _ = strings.Cut(c.args[0], ":")
		if q.Name = strings.Join(c.args[1:], ""); q.Access == "" || len(c.args) > 2 {
			return usageError("expected a question such as 'key:write app/config', after the options")
		}
	}
	e, err := c.client.ACL.Explain(ctx, q)
	if err != nil {
		return err
	}
	if as == "" && c.tokenOrigin != "" {
		e.Origin = c.tokenOrigin
	}
	if asJSON {
		err = printJSON(c.stdout, e)
	} else {
		formatExplanation(e).print(c.stdout, "")
		c.warn(e.Warnings)
	}
	if err == nil && e.Allow != nil && !*e.Allow {
		return errNegativeResult
	}
	return err
}

func formatExplanation(e api.Explanation) *textBlock {
	s := &textBlock{width: 16}
	s.addField("AccessorID", e.AccessorID)
	s.addOptional("Description", e.Description)
	s.addField("Token from", e.Origin)
	s.addField("Default policy", e.DefaultPolicy)
	s.addList("Rules from", e.Sources)
	if e.Allow != nil {
		s.addField(map[bool]string{true: "Allowed", false: "Denied"}[*e.Allow], e.Question)
		s.addField("Reason", e.Reason)
		s.addList("Rules that would allow it, but lose", e.Hidden)
	}
	return s
}
