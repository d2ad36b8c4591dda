package lint

import (
	"go/ast"
	"slices"
	"strings"
)

// agentCode are the packages that run inside an agent, with those beneath them.
var agentCode = []string{"api", "dns", "ui", "internal/access", "internal/agent", "internal/local"}

// outsideAgents are the packages among those that only other programs use.
var outsideAgents = []string{"api/apitest", "api/client", "api/conformance", "internal/agent/pki"}

// seamDefaults are the names that a file may use although they bypass the seam.
var seamDefaults = map[string][]string{
	"internal/agent/agent.go":       {"network.System"},                                   // the default of Options.Network
	"internal/agent/config/load.go": {"net.LookupHost"},                                   // the default of config.Environment
	"api/api.go":                    {"entropy.Source{}"},                                 // the defaults of api.Config
	"internal/agent/recover.go":     {"entropy.Source{}"},                                 // never read
	"dns/server.go":                 {"net.Listen", "net.ListenPacket", "network.System"}, // for a server outside an agent
}

// bypasses are the prefixes of the names in each package that open a socket or resolve
// a name without asking a network.Network.
var bypasses = map[string][]string{
	"net":                          {"Dial", "Listen", "Lookup", "Resolve", "DefaultResolver"},
	"crypto/tls":                   {"Dial", "Listen"},
	"net/http":                     {"DefaultClient", "DefaultTransport", "Get", "Head", "Post", "ListenAndServe"},
	"github.com/miekg/dns":         {"Dial", "ExchangeContext", "ListenAndServe"},
	"praetor/internal/lib/network": {"System"},
}

// harmless are the names that only look like bypasses.
var harmless = []string{"net.Listener", "http.Header"}

// needsField says which field keeps a literal of a type from using the system's network.
var needsField = map[string]string{"http.Transport": "DialContext", "http.Client": "Transport"}

// Seam checks that an agent gets every socket, name lookup and random number through
// agent.Options. Whatever does not would escape the fault tests' control.
func Seam(s *Source) []Finding {
	if s.IsTest() || isCore(s.Dir()) || !withinAny(s.Dir(), agentCode) || withinAny(s.Dir(), outsideAgents) {
		return nil
	}
	c := callChecker{Source: s, importsByName: s.imports()}
	ast.Inspect(s.AST, func(n ast.Node) bool {
		if expr := c.describeBypass(n); expr != "" && !slices.Contains(seamDefaults[s.Path], expr) {
			c.add(n.Pos(), "use the Network or the Rand of agent.Options", "agent bypasses its seam with "+expr)
		}
		return true
	})
	return c.findings
}

// describeBypass returns the expression n if it reaches the system's network or randomness.
func (c *callChecker) describeBypass(n ast.Node) string {
	if lit, ok := n.(*ast.CompositeLit); ok {
		typ := qualified(c.resolveSelector(lit.Type))
		if typ == "entropy.Source" {
			return typ + "{}"
		}
		if field := needsField[typ]; field != "" && !setsField(lit, field) {
			return typ + " without " + field
		}
		return ""
	}
	pkg, name := c.resolveSelector(n)
	random := pkg == "crypto/rand" || pkg == "math/rand" || pkg == "math/rand/v2" && !slices.Contains(seededRand, name)
	socket := slices.ContainsFunc(bypasses[pkg], func(prefix string) bool { return strings.HasPrefix(name, prefix) })
	if expr := qualified(pkg, name); (random || socket) && !slices.Contains(harmless, expr) {
		return expr
	}
	return ""
}

// qualified returns a name as code usually writes it, such as "http.Client".
func qualified(pkg, name string) string {
	pkg = strings.TrimSuffix(pkg, "/v2")
	return pkg[strings.LastIndexByte(pkg, '/')+1:] + "." + name
}

// setsField reports whether a struct literal has a value for a field.
func setsField(lit *ast.CompositeLit, field string) bool {
	return slices.ContainsFunc(lit.Elts, func(e ast.Expr) bool {
		kv, ok := e.(*ast.KeyValueExpr)
		if !ok {
			return false
		}
		key, ok := kv.Key.(*ast.Ident)
		return ok && key.Name == field
	})
}
