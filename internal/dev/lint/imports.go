package lint

import (
	_ "embed"
	"slices"
	"strings"
)

// layersText lists the package layers, from top to bottom.
//
//go:embed layers.txt
var layersText string

// ranks maps each package in layers.txt to its layer; a higher rank is a higher layer.
// An unlisted package has the rank of its closest listed parent directory.
var ranks = readLayers(layersText)

func readLayers(text string) map[string]int {
	ranks, rank := map[string]int{}, 0
	for line := range strings.Lines(text) {
		name, packages, _ := strings.Cut(line, "|")
		if strings.TrimSpace(name) != "" { // an unnamed line continues the previous layer
			rank--
		}
		for _, p := range strings.Fields(packages) {
			ranks[p] = rank
		}
	}
	return ranks
}

// cores lists the packages that are deterministic state machines, or helpers for them.
// Their subdirectories are not cores unless they are also listed.
var cores = []string{
	"raft", "internal/smallraft", "swim", "swim/coordinate", "swim/keyring", "kv", "catalog",
	"internal/state", "internal/history", "internal/acl", "internal/server", "internal/localcatalog",
	"internal/agenttags", "internal/serverlist", "internal/security", "internal/guard", "internal/wan",
	"internal/iopolicy/blocking", "internal/iopolicy/join", "internal/iopolicy/forward",
	"internal/lib/hcl", "internal/lib/spelling", "internal/lib/pattern", "internal/lib/shell",
	"internal/lib/radix", "internal/lib/wire", "internal/lib/tracepoint", "internal/lib/sizes",
	"sim/disk",
}

func isCore(dir string) bool { return slices.Contains(cores, dir) }

// isSimulated reports whether the package is not a core but still runs on one goroutine
// under a virtual clock.
func isSimulated(dir string) bool {
	return within(dir, "sim") && !isCore(dir) && !slices.Contains(simulatorRunners, dir)
}

// simulatorRunners lists the packages that run many simulations concurrently, in real
// time.
var simulatorRunners = []string{"sim/search", "sim/shrink", "sim/command", "sim/internal/raftlab"}

// allowedImports lists deliberate exceptions to the layering.
var allowedImports = map[string][]string{
	"sim/disk":        {"raft/wal"},             // implements the log's Disk interface
	"api/filter":      {"internal/lib/pattern"}, // pattern is in the lowest layer
	"swim/coordinate": {"internal/lib/wire"},    // wire is in the lowest layer
}

// allowedTestImports lists additional exceptions for tests.
var allowedTestImports = map[string][]string{
	// the table of routes also runs through a client agent's proxy
	"api":                  {"internal/agent/transport"},
	"raft/wal":             {"sim/disk"},                  // for a disk that can crash
	"internal/consulsnap":  {"api/archive"},               // for the archive that wraps a snapshot
	"api/filter":           {"internal/dev/cost"},         // to measure allocations
	"internal/lib/pattern": {"internal/dev/cost"},         // to measure allocations
	"kv":                   {"internal/dev/snapshottest"}, // to restart from a snapshot
	"catalog":              {"internal/dev/snapshottest"}, // to restart from a snapshot
	"sim/story":            {"sim"},                       // for runs to draw
	"sim/random":           {"sim/world"},                 // to run generated scenarios
	"sim/world":            {"sim/random"},                // to generate scenarios
}

// thirdParty lists the permitted third-party modules, each with the packages that may
// import it anywhere (files) and those that may import it only in tests.
var thirdParty = []struct {
	module       string
	files, tests []string
}{
	{"github.com/miekg/dns", []string{"dns", "cmd/bench", "sim/model"},
		[]string{"dns", "internal/agent", "internal/faulttest", "sim", "cmd", "docs"}},
	{"github.com/google/go-cmp", nil, []string{""}},
}

// impureRemedies maps the standard packages that perform I/O or are nondeterministic to
// the remedy for importing them. Cores may not import them.
var impureRemedies = map[string]string{
	"net":         "take addresses as strings or net/netip values, and let the driver do the I/O",
	"os":          "take a small interface, and let the driver open files",
	"syscall":     "let the driver make system calls",
	"crypto/rand": "take a *rand.Rand from math/rand/v2",
	"math/rand":   "take a *rand.Rand from math/rand/v2",
}

// pureSubpackages lists the exceptions to impureRemedies: subpackages that have no side
// effects and that cores may import.
var pureSubpackages = []string{"net/netip", "net/url", "math/rand/v2"}

// within reports whether dir is name or a subdirectory of it. Every directory is within
// "".
func within(dir, name string) bool {
	return name == "" || dir == name || strings.HasPrefix(dir, name+"/")
}

func withinAny(dir string, names []string) bool {
	return slices.ContainsFunc(names, func(n string) bool { return within(dir, n) })
}

// layerKey returns the key in ranks that covers a package, or "" if there is none.
func layerKey(dir string) string {
	for dir != "." && dir != "" {
		if _, ok := ranks[dir]; ok {
			return dir
		}
		dir = dir[:max(strings.LastIndexByte(dir, '/'), 0)]
	}
	return ""
}

// CheckImports checks that a file imports only packages in lower layers and approved
// external packages. Tests may also import internal/dev/script, internal/dev/testdepth,
// go-cmp, packages under their own directory, and the packages in allowedTestImports.
func CheckImports(s *Source) []Finding {
	var out []Finding
	for _, spec := range s.AST.Imports {
		p := importPath(spec)
		var remedy, rule string
		if dir, ok := strings.CutPrefix(p, module+"/"); ok {
			rule, remedy = checkModuleImport(s, dir)
		} else {
			rule, remedy = checkExternalImport(s, p)
		}
		if rule != "" {
			out = append(out, s.newFinding(spec.Pos(), remedy, "%s", rule))
		}
	}
	return out
}

// checkModuleImport checks an import of a package in this module. It returns empty
// strings if the import is allowed.
func checkModuleImport(s *Source, to string) (rule, remedy string) {
	from := s.Dir()
	fromKey, toKey := layerKey(from), layerKey(to)
	testLibrary := to == "internal/dev/script" || to == "internal/dev/testdepth"
	switch {
	case slices.Contains(allowedImports[from], to):
		return "", ""
	case s.IsTest() && (testLibrary || within(to, from) || slices.Contains(allowedTestImports[from], to)):
		return "", ""
	case fromKey == "" || toKey == "":
		return "package " + from + " imports " + to + ", and one of them is not in any layer",
			"move it to a known directory, or add it to internal/dev/lint/layers.txt"
	case to == "internal/dev/script" && !within(from, "sim") && !within(from, "cmd/sim"):
		return "package " + from + " imports internal/dev/script outside of a test",
			"only tests and the simulator read scripts"
	case fromKey != toKey && ranks[toKey] >= ranks[fromKey]:
		return "package " + from + " imports " + to + ", which is not below it",
			"move the shared type down, or take a small interface or a function"
	case isCore(from) && !isCore(to) && !s.IsTest():
		return "core " + from + " imports " + to + ", which is not a core", "pass its results in as an event or a value"
	}
	return "", ""
}

// checkExternalImport checks an import of a standard or third-party package.
func checkExternalImport(s *Source, p string) (rule, remedy string) {
	if first, _, _ := strings.Cut(p, "/"); strings.Contains(first, ".") {
		return checkThirdParty(s, p)
	}
	if !isCore(s.Dir()) || s.IsTest() || withinAny(p, pureSubpackages) {
		return "", ""
	}
	for _, e := range []string{"net", "os", "syscall", "crypto/rand", "math/rand"} {
		if within(p, e) {
			return "core imports " + p, impureRemedies[e]
		}
	}
	return "", ""
}

func checkThirdParty(s *Source, p string) (rule, remedy string) {
	for _, t := range thirdParty {
		if !within(p, t.module) {
			continue
		}
		if withinAny(s.Dir(), t.files) || s.IsTest() && withinAny(s.Dir(), t.tests) {
			return "", ""
		}
		return "import of " + p + " is not allowed in this package",
			"only dns and its clients in cmd/bench and sim/model import miekg/dns, and only tests import go-cmp"
	}
	return "import of " + p + ", which is not an approved dependency",
		"use the standard library, or implement it in this module"
}
