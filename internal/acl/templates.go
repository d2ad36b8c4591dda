package acl

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// A Template generates the rules for a common use case.
type Template struct {
	TemplateName string
	Schema       string // JSON schema of the variables; "" if there are none
	Template     string
	Description  string
}

const (
	nameVariable = "{{.Name}}"
	nameSchema   = `{"type": "object", "properties": {"name": {"type": "string", "minLength": 1}}, "required": ["name"]}`

	serviceTemplate = "builtin/service"
	nodeTemplate    = "builtin/node"
)

func formatRule(keyword, name string, a Access) string {
	return fmt.Sprintf("%s %q {\n\tpolicy = %q\n}\n", keyword, name, a)
}

func ruleForAll(r Resource, a Access) string { return formatRule(string(r)+"_prefix", "", a) }

// Templates lists all templates, sorted by name.
var Templates = []Template{
	{"builtin/api-gateway", nameSchema, "mesh = \"read\"\n" + ruleForAll(Node, Read) + ruleForAll(Service, Read) +
		formatRule("service", nameVariable, Write),
		"Allows registering a gateway and discovering all services."},
	{"builtin/dns", "", ruleForAll(Node, Read) + ruleForAll(Service, Read) + ruleForAll(Query, Read),
		"Allows DNS queries for all nodes, services and prepared queries."},
	{nodeTemplate, nameSchema, formatRule("node", nameVariable, Write) + ruleForAll(Service, Read),
		"Allows an agent to register its node in the catalog."},
	{"builtin/nomad-client", "",
		ruleForAll(Agent, Read) + ruleForAll(Node, Read) + ruleForAll(Service, Write) + ruleForAll(Key, Read),
		"Grants the permissions that a Nomad client needs."},
	{"builtin/nomad-server", "",
		"acl = \"write\"\n" + ruleForAll(Agent, Read) + ruleForAll(Node, Read) + ruleForAll(Service, Write),
		"Grants the permissions that a Nomad server needs."},
	{serviceTemplate, nameSchema, formatRule("service", nameVariable, Write) + formatRule("service",
		nameVariable+"-sidecar-proxy", Write) + ruleForAll(Service, Read) + ruleForAll(Node, Read),
		"Allows registering one service and discovering all others."},
	{"builtin/workload-identity", nameSchema, formatRule("identity", nameVariable, Write),
		"Used by Consul's service mesh. Grants nothing in Praetor."},
}

// FindTemplate returns the template with the given name.
func FindTemplate(name string) (Template, error) {
	i := slices.IndexFunc(Templates, func(t Template) bool { return t.TemplateName == name })
	if i < 0 {
		return Template{}, fmt.Errorf("Invalid templated policy Name: %.100q; run 'praetor acl templated-policy list' to see the valid names",
			name)
	}
	return Templates[i], nil
}

// identityName matches names without any character that is special in a rule. This
// prevents injection, because a name may come from the claims of a login.
var identityName = regexp.MustCompile(`^[A-Za-z0-9]([A-Za-z0-9_.-]{0,254}[A-Za-z0-9])?$`)

// Render returns the template's rules for a name.
func (t Template) Render(name string) (string, error) {
	if t.Schema != "" && !identityName.MatchString(name) {
		return "", fmt.Errorf("%s has an invalid name %.100q: use letters and digits, with '-', '_' and '.' between them",
			t.TemplateName, name)
	}
	return strings.ReplaceAll(t.Template, nameVariable, name), nil
}

// RulesForAllResources returns rules that grant access a to all resources.
func RulesForAllResources(a Access) string {
	var b strings.Builder
	for _, r := range resources {
		if r.takesName() {
			b.WriteString(ruleForAll(r, a))
		} else {
			fmt.Fprintf(&b, "%s = %q\n", r, a)
		}
	}
	return b.String()
}

// RecoveryIdentity returns the identity of acl.tokens.agent_recovery, which works without a
// server.
func RecoveryIdentity(node string) Identity {
	s := &Ruleset{From: "acl.tokens.agent_recovery", byResource: map[Resource]*ruleIndex{}}
	s.add(Label{Agent, false, node}, Write)
	s.add(Label{Node, true, ""}, Read)
	return Identity{Token: &Token{AccessorID: "agent-recovery:" + node, Local: true}, Rules: []*Ruleset{s}}
}

// IsRecovery reports whether the identity is that of an agent's recovery token.
func (id Identity) IsRecovery() bool {
	return id.Token != nil && strings.HasPrefix(id.Token.AccessorID, "agent-recovery:")
}
