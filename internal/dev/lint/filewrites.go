package lint

import (
	"go/ast"
	"slices"
)

// fileWriters lists the functions in package os that change the file system, or return a
// handle that can.
var fileWriters = []string{
	"Chmod", "Chown", "Chtimes", "CopyFS", "Create", "CreateTemp", "Lchown", "Link", "Mkdir", "MkdirAll", "MkdirTemp",
	"OpenFile", "OpenRoot", "Remove", "RemoveAll", "Rename", "Symlink", "Truncate", "WriteFile",
}

// allowedFileWriters lists, by file, the calls that do not touch the data directory.
var allowedFileWriters = map[string][]string{
	"internal/agent/acl.go":    {"MkdirTemp"},                // for the bootstrap token of -dev
	"internal/agent/listen.go": {"Chmod", "Chown", "Remove"}, // Unix sockets
}

// CheckFileWrites checks that an agent writes files only through package datadir. Any
// other file would be missing from the manual, and from the fault tests' simulated disk.
func CheckFileWrites(s *Source) []Finding {
	if s.IsTest() || !withinAny(s.Dir(), agentCode) || withinAny(s.Dir(), nonAgentCode) {
		return nil
	}
	c := callChecker{Source: s, importsByName: s.imports()}
	ast.Inspect(s.AST, func(n ast.Node) bool {
		pkg, name := c.resolveSelector(n)
		if pkg == "os" && slices.Contains(fileWriters, name) && !slices.Contains(allowedFileWriters[s.Path], name) {
			c.report(n.Pos(), "declare the file in package datadir, and use a datadir.Dir", "agent calls os."+name)
		}
		return true
	})
	return c.findings
}
