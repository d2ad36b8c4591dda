package lint

import (
	"go/ast"
	"go/token"
	"slices"
)

// clockFuncs lists the functions in package time that read the clock or wait on it.
var clockFuncs = []string{"Now", "Since", "Until", "Sleep", "After", "AfterFunc", "Tick", "NewTimer", "NewTicker"}

// seededRand lists the names in math/rand/v2 that do not use the global generator.
var seededRand = []string{"New", "NewPCG", "NewChaCha8", "NewZipf", "Rand", "Source", "PCG", "ChaCha8", "Zipf"}

// CheckCalls checks that cores and the simulator do not read the clock, use global
// randomness or start goroutines, that cores do not use channels, and that tests do not
// sleep. Files that import testing/synctest may sleep, because sleeping takes no real
// time inside a synctest bubble.
func CheckCalls(s *Source) []Finding {
	c := callChecker{Source: s, importsByName: s.imports()}
	if s.IsTest() {
		ast.Inspect(s.AST, c.visitTest)
		return c.findings
	}
	if core := isCore(s.Dir()); core || isSimulated(s.Dir()) {
		c.kind = "core"
		if !core {
			c.kind = "simulator"
		}
		ast.Inspect(s.AST, c.visitCore)
	}
	return c.findings
}

// callChecker inspects the calls in one file.
type callChecker struct {
	*Source
	importsByName map[string]string // import paths by local name
	kind          string            // "core" or "simulator"
	findings      []Finding
}

func (c *callChecker) report(p token.Pos, remedy, rule string) {
	c.findings = append(c.findings, c.newFinding(p, remedy, "%s", rule))
}

// resolveSelector returns the import path and the name if n is a qualified identifier,
// such as time.Now.
func (c *callChecker) resolveSelector(n ast.Node) (pkg, name string) {
	sel, ok := n.(*ast.SelectorExpr)
	if !ok {
		return "", ""
	}
	x, ok := sel.X.(*ast.Ident)
	if !ok {
		return "", ""
	}
	return c.importsByName[x.Name], sel.Sel.Name
}

func (c *callChecker) visitTest(n ast.Node) bool {
	if pkg, name := c.resolveSelector(n); pkg == "time" && name == "Sleep" &&
		!slices.Contains(c.importPaths(), "testing/synctest") {
		c.report(n.Pos(), "wait for an event, or use a virtual clock or testing/synctest", "test calls time.Sleep")
	}
	return true
}

func (c *callChecker) importPaths() []string {
	var out []string
	for _, spec := range c.AST.Imports {
		out = append(out, importPath(spec))
	}
	return out
}

func (c *callChecker) visitCore(n ast.Node) bool {
	switch pkg, name := c.resolveSelector(n); {
	case pkg == "time" && slices.Contains(clockFuncs, name):
		c.report(n.Pos(), "take the current time as a time.Duration argument", c.kind+" calls time."+name)
	case pkg == "math/rand/v2" && !slices.Contains(seededRand, name), pkg == "math/rand":
		c.report(n.Pos(), "use a *rand.Rand that the caller passes in", c.kind+" uses the global generator: rand."+name)
	}
	if g, ok := n.(*ast.GoStmt); ok {
		c.report(g.Pos(), "let the driver own concurrency", c.kind+" starts a goroutine")
	}
	if c.kind == "core" {
		c.checkChannels(n)
	}
	return true
}

func (c *callChecker) checkChannels(n ast.Node) {
	const remedy = "return an effect, and let the driver do the waiting"
	switch n := n.(type) {
	case *ast.SelectStmt:
		c.report(n.Pos(), remedy, "core uses select")
	case *ast.SendStmt:
		c.report(n.Pos(), remedy, "core sends on a channel")
	case *ast.ChanType:
		c.report(n.Pos(), remedy, "core has a channel")
	case *ast.UnaryExpr:
		if n.Op == token.ARROW {
			c.report(n.Pos(), remedy, "core receives from a channel")
		}
	}
}
