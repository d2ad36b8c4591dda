package main

import (
	"cmp"
	"context"
	"encoding/json"
	"flag"
	"fmt"

	"praetor/api/client"
)

var authMethodKind = aclKind[client.AuthMethod]{
	subcommand: "auth-method", idFlag: "name", example: "-name=ci",
	table: func(a client.ACL) client.ACLTable[client.AuthMethod] { return a.AuthMethods },
	id:    func(m *client.AuthMethod) string { return m.Name },
	reset: func(m *client.AuthMethod) *client.AuthMethod { return &client.AuthMethod{Type: m.Type} },
	edit:  editAuthMethod, format: formatAuthMethod,
	aboutCreate: `
Creates an auth method, which defines the JWTs that 'praetor login' accepts.
Its binding rules determine the permissions that a login grants. Deleting
the method also deletes its binding rules and every token it has issued.

    $ praetor acl auth-method create -name=ci -type=jwt -config=@ci.json`,
	aboutUpdate: `
Updates an auth method. Fields that you do not specify are left unchanged.

    $ praetor acl auth-method update -name=ci -max-token-ttl=1h`,
}

// kubernetesOptions lists the flags that each set one field of an auth method's Config.
var kubernetesOptions = []struct{ name, field, usage string }{
	{"kubernetes-host", "Host", "`URL` of the Kubernetes API server"},
	{"kubernetes-ca-cert", "CACert", "CA certificate of the Kubernetes API server, as `PEM` or @FILE"},
	{"kubernetes-service-account-jwt", "ServiceAccountJWT", "`JWT` with permission to review tokens, or @FILE"},
}

func editAuthMethod(fs *flag.FlagSet, update bool) editFunc[client.AuthMethod] {
	nameFlags(fs)
	if !update {
		fs.String("type", "", "`type` of the auth method: jwt or kubernetes")
	}
	fs.String("display-name", "", "human-readable `name`")
	fs.Duration("max-token-ttl", 0, "issued tokens expire after this `duration`; 0 means never")
	fs.String("token-locality", "", "`scope` of issued tokens: local or global")
	config := fs.String("config", "", "configuration as `JSON`, @FILE, or - for standard input")
	for _, o := range kubernetesOptions {
		fs.String(o.name, "", o.usage)
	}
	return func(_ context.Context, c *invocation, m *client.AuthMethod) (err error) {
		copySetFlags(fs, map[string]*string{
			"name": &m.Name, "description": &m.Description, "type": &m.Type, "display-name": &m.DisplayName,
			"max-token-ttl": &m.MaxTokenTTL, "token-locality": &m.TokenLocality,
		})
		if m.Name == "" || m.Type == "" {
			return usageError("-name and -type are required")
		}
		m.Config, err = authMethodConfig(fs, c, cmp.Or(*config, string(m.Config), "{}"))
		return err
	}
}

// authMethodConfig reads an auth method's Config from source and merges the Kubernetes
// flags into it.
func authMethodConfig(fs *flag.FlagSet, c *invocation, source string) (json.RawMessage, error) {
	text, err := readTextFlag(c, "config", source)
	if err != nil {
		return nil, err
	}
	var config map[string]any
	if err := json.Unmarshal([]byte(text), &config); err != nil {
		return nil, fmt.Errorf("-config: expected a JSON object or @FILE: %w", err)
	}
	if config == nil {
		config = map[string]any{}
	}
	for _, o := range kubernetesOptions {
		if isFlagSet(fs, o.name) {
			if config[o.field], err = readSecret(c, fs.Lookup(o.name).Value.String()); err != nil {
				return nil, fmt.Errorf("-%s: %w", o.name, err)
			}
		}
	}
	return json.Marshal(config)
}

func formatAuthMethod(m *client.AuthMethod, meta bool) *textBlock {
	block := &textBlock{width: 15, headingLabel: "Name"}
	block.addField("Name", m.Name)
	block.addField("Type", m.Type)
	block.addOptional("DisplayName", m.DisplayName)
	block.addField("Description", m.Description)
	block.addOptional("MaxTokenTTL", m.MaxTokenTTL)
	block.addOptional("TokenLocality", m.TokenLocality)
	block.addStamp(m.Stamp, meta)
	if m.Config != nil {
		b, _ := json.MarshalIndent(m.Config, "", "  ") // cannot fail: it was decoded from JSON
		block.addText("Config", string(b))
	}
	return block
}

var bindingRuleKind = aclKind[client.BindingRule]{
	subcommand: "binding-rule", idFlag: "id", example: "-id=0ec1",
	table:   func(a client.ACL) client.ACLTable[client.BindingRule] { return a.BindingRules },
	id:      func(b *client.BindingRule) string { return b.ID },
	filters: []aclFilter{{"method", "authmethod", "list only the rules of the auth method with this `name`"}},
	reset:   func(b *client.BindingRule) *client.BindingRule { return &client.BindingRule{AuthMethod: b.AuthMethod} },
	edit:    editBindingRule, format: formatBindingRule,
	aboutCreate: `
Creates a binding rule, which defines the permissions granted by a login with
an auth method. A rule without a selector applies to every login.

    $ praetor acl binding-rule create -method=ci -bind-type=role \
        -bind-name='${value.team}' -selector='value.branch == main'`,
	aboutUpdate: `
Updates a binding rule. The change affects only future logins. Fields that
you do not specify are left unchanged.

    $ praetor acl binding-rule update -id=0ec1 -bind-name=deploy`,
}

func editBindingRule(fs *flag.FlagSet, update bool) editFunc[client.BindingRule] {
	if !update {
		fs.String("method", "", "`name` of the auth method")
	}
	fs.String("description", "", "human-readable description `text`")
	fs.String("selector", "", "`expression` that the JWT's claims must match")
	fs.String("bind-type", "", "`type` of binding: service (default), node, role, policy or\ntemplated-policy")
	fs.String("bind-name", "", "`name` to bind to; may contain variables such as ${value.team}")
	var v client.TemplateVariables
	variableFlag(fs, "bind-vars", "=", &v)
	return func(_ context.Context, _ *invocation, b *client.BindingRule) error {
		copySetFlags(fs, map[string]*string{
			"method": &b.AuthMethod, "description": &b.Description, "selector": &b.Selector,
			"bind-type": &b.BindType, "bind-name": &b.BindName,
		})
		b.BindType, b.BindVars = cmp.Or(b.BindType, "service"), cmp.Or(v, b.BindVars)
		switch {
		case b.AuthMethod == "":
			return usageError("-method is required")
		case b.BindName == "":
			return usageError("-bind-name is required")
		}
		return nil
	}
}

func formatBindingRule(b *client.BindingRule, meta bool) *textBlock {
	block := &textBlock{width: 14, headingLabel: "ID"}
	block.addField("ID", b.ID)
	block.addField("AuthMethod", b.AuthMethod)
	block.addField("Description", b.Description)
	block.addField("BindType", b.BindType)
	block.addField("BindName", b.BindName)
	if b.BindVars.Name != "" {
		block.addField("BindVars", "name="+b.BindVars.Name)
	}
	block.addField("Selector", b.Selector)
	block.addStamp(b.Stamp, meta)
	return block
}
