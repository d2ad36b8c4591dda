package acl

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// A Template makes the rules for a common purpose.
type Template struct {
	TemplateName string
	Schema       string // of its variables, as a JSON schema; "" if it has none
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

// Templates are all templates, sorted by name.
var Templates = []Template{
	{"builtin/api-gateway", nameSchema, "mesh = \"read\"\n" + ruleForAll(Node, Read) + ruleForAll(Service, Read) + formatRule("service", nameVariable, Write),
		"Registers a gateway and finds all services."},
	{"builtin/dns", "", ruleForAll(Node, Read) + ruleForAll(Service, Read) + ruleForAll(Query, Read),
		"Answers DNS questions about all nodes, services and prepared queries."},
	{nodeTemplate, nameSchema, formatRule("node", nameVariable, Write) + ruleForAll(Service, Read),
		"Keeps the node of an agent in the catalog."},
	{"builtin/nomad-client", "", ruleForAll(Agent, Read) + ruleForAll(Node, Read) + ruleForAll(Service, Write) + ruleForAll(Key, Read),
		"Serves a client of Nomad."},
	{"builtin/nomad-server", "", "acl = \"write\"\n" + ruleForAll(Agent, Read) + ruleForAll(Node, Read) + ruleForAll(Service, Write),
		"Serves a server of Nomad."},
	{serviceTemplate, nameSchema, formatRule("service", nameVariable, Write) + formatRule("service", nameVariable+"-sidecar-proxy", Write) + ruleForAll(Service, Read) + ruleForAll(Node, Read),
		"Registers one service and finds all others."},
	{"builtin/workload-identity", nameSchema, formatRule("identity", nameVariable, Write),
		"Belongs to Consul's service mesh, and grants nothing here."},
}

// FindTemplate returns the template with that name.
func FindTemplate(name string) (Template, error) {
	i := slices.IndexFunc(Templates, func(t Template) bool { return t.TemplateName == name })
	if i < 0 {
		return Template{}, fmt.Errorf("Invalid templated policy Name: %.100q; 'praetor acl templated-policy list' shows them", name)
	}
	return Templates[i], nil
}

// identityName has no character that means something in a rule. A name may come
// from the claims of somebody who logs in.
var identityName = regexp.MustCompile(`^[A-Za-z0-9]([A-Za-z0-9_.-]{0,254}[A-Za-z0-9])?$`)

// Render returns the template's rules for a name.
func (t Template) Render(name string) (string, error) {
	if t.Schema != "" && !identityName.MatchString(name) {
		return "", fmt.Errorf("%s has an invalid name %.100q: use letters and digits, with '-', '_' and '.' between them", t.TemplateName, name)
	}
	return strings.ReplaceAll(t.Template, nameVariable, name), nil
}

// Everything returns rules that grant one level on all resources.
func Everything(a Access) string {
	var b strings.Builder
	for _, r := range resources {
		if r.named() {
			b.WriteString(ruleForAll(r, a))
		} else {
			fmt.Fprintf(&b, "%s = %q\n", r, a)
		}
	}
	return b.String()
}

// Recovery returns the identity of acl.tokens.agent_recovery, which needs no server.
func Recovery(node string) Identity {
	s := &Ruleset{From: "acl.tokens.agent_recovery", byLabel: map[Label]*Rule{}}
	s.add(Label{Agent, false, node}, Write)
	s.add(Label{Node, true, ""}, Read)
	return Identity{Token: &Token{AccessorID: "agent-recovery:" + node, Local: true}, Rules: []*Ruleset{s}}
}

// IsRecovery reports whether the identity is that of an agent's recovery token.
func (id Identity) IsRecovery() bool {
	return id.Token != nil && strings.HasPrefix(id.Token.AccessorID, "agent-recovery:")
}
