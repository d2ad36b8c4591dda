package lint

import (
	"go/ast"
	"slices"
	"strings"
)

// agentCode lists the packages that run inside an agent. Their subpackages are
// included.
var agentCode = []string{"api", "dns", "ui", "internal/access", "internal/agent", "internal/localcatalog"}

// nonAgentCode lists the subpackages of agentCode that only other programs use.
var nonAgentCode = []string{"api/apitest", "api/client", "api/conformance", "internal/agent/pki"}

// allowedBypasses lists, by file, the names that are allowed even though they bypass
// agent.Options.
var allowedBypasses = map[string][]string{
	// the default of Options.Network
	"internal/agent/agent.go": {"network.System"},
	// the default of config.Environment
	"internal/agent/config/load.go": {"net.LookupHost"},
	"api/api.go":                    {"entropy.Source{}"}, // the defaults of api.Config
	// for a server outside an agent
	"dns/server.go": {"net.Listen", "net.ListenPacket", "network.System"},
}

// bypasses lists, by package, the prefixes of names that open a socket or resolve a
// name without going through a network.Network.
var bypasses = map[string][]string{
	"net":                          {"Dial", "Listen", "Lookup", "Resolve", "DefaultResolver"},
	"crypto/tls":                   {"Dial", "Listen"},
	"net/http":                     {"DefaultClient", "DefaultTransport", "Get", "Head", "Post", "ListenAndServe"},
	"github.com/miekg/dns":         {"Dial", "ExchangeContext", "ListenAndServe"},
	"praetor/internal/lib/network": {"System"},
}

// falseMatches lists the names that match a prefix in bypasses but do not use the
// network.
var falseMatches = []string{"net.Listener", "http.Header"}

// needsField maps a type to the field that its literals must set to avoid using the
// system's network.
var needsField = map[string]string{"http.Transport": "DialContext", "http.Client": "Transport"}

// CheckInjection checks that an agent gets every socket, name lookup and random number
// through the dependencies injected in agent.Options. Anything obtained another way
// would be outside the fault tests' control.
func CheckInjection(s *Source) []Finding {
	if s.IsTest() || isCore(s.Dir()) || !withinAny(s.Dir(), agentCode) || withinAny(s.Dir(), nonAgentCode) {
		return nil
	}
	c := callChecker{Source: s, importsByName: s.imports()}
	ast.Inspect(s.AST, func(n ast.Node) bool {
		if expr := c.describeBypass(n); expr != "" && !slices.Contains(allowedBypasses[s.Path], expr) {
			c.report(n.Pos(), "use Options.Network or Options.Rand", "agent bypasses agent.Options with "+expr)
		}
		return true
	})
	return c.findings
}

// describeBypass describes n if it uses the system's network or randomness directly,
// and returns "" otherwise.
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
	if expr := qualified(pkg, name); (random || socket) && !slices.Contains(falseMatches, expr) {
		return expr
	}
	return ""
}

// qualified returns a name as code usually writes it, such as "http.Client".
func qualified(pkg, name string) string {
	pkg = strings.TrimSuffix(pkg, "/v2")
	return pkg[strings.LastIndexByte(pkg, '/')+1:] + "." + name
}

// setsField reports whether a struct literal sets the given field.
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
