package lint

import (
	_ "embed"
	"slices"
	"strings"
)

// layersText is the picture of the packages in their order, the top first.
//
//go:embed layers.txt
var layersText string

// ranks order the packages from the bottom up, by the lines of the picture. A
// package belongs to the longest of these names that it is or is beneath of.
var ranks = readLayers(layersText)

func readLayers(text string) map[string]int {
	ranks, rank := map[string]int{}, 0
	for line := range strings.Lines(text) {
		name, packages, _ := strings.Cut(line, "|")
		if strings.TrimSpace(name) != "" { // else the layer of the line above goes on
			rank--
		}
		for _, p := range strings.Fields(packages) {
			ranks[p] = rank
		}
	}
	return ranks
}

// cores are the packages that are deterministic step functions or made for
// such. What is beneath their folders is not, unless it is listed.
var cores = []string{
	"raft", "swim", "swim/coordinate", "swim/keyring", "kv", "catalog", "internal/state", "internal/acl", "internal/lib/hcl", "internal/lib/spelling", "internal/server", "internal/roster", "internal/wan", "internal/driver/blocking", "internal/driver/join", "internal/driver/forward", "internal/lib/radix", "internal/lib/wire", "internal/lib/tracepoint", "internal/local", "sim/disk",
}

func isCore(dir string) bool { return slices.Contains(cores, dir) }

// isSimulated reports whether the package runs in one goroutine under a
// virtual clock, though it is no core.
func isSimulated(dir string) bool {
	return within(dir, "sim") && !isCore(dir) && !slices.Contains(simulatorRunners, dir)
}

// simulatorRunners are the packages that play many runs at once, in real time.
var simulatorRunners = []string{"sim/search", "sim/shrink", "sim/command"}

// allowedImports are the imports that the ranks do not allow but that are right.
var allowedImports = map[string][]string{
	"sim/disk":        {"raft/wal"},          // it implements the log's disk
	"swim/coordinate": {"internal/lib/wire"}, // which is as low as anything can be
}

// allowedTestImports are those of tests.
var allowedTestImports = map[string][]string{
	"raft/wal":            {"sim/disk"},    // a disk that crashes
	"internal/consulsnap": {"api/archive"}, // around a state
	"sim/story":           {"sim"},         // whose runs it draws
	"sim/random":          {"sim/world"},   // which plays what was made up
	"sim/world":           {"sim/random"},  // to be played
}

// thirdParty says which packages may import a package that is not the
// project's: the module, those whose files may, those whose tests may.
var thirdParty = []struct {
	module       string
	files, tests []string
}{
	{"github.com/miekg/dns", []string{"dns", "cmd/bench", "sim/model"}, []string{"dns", "internal/agent", "internal/faulttest", "sim", "cmd", "docs"}},
	{"github.com/google/go-cmp", nil, []string{""}},
}

// impure are the standard packages that reach outside of the program or are
// different in each run. A core imports none of them.
var impure = map[string]string{
	"net":         "take addresses as strings or net/netip values, and let the edge do the talking",
	"os":          "take a small interface, and let the edge open files",
	"syscall":     "let the edge do it",
	"crypto/rand": "take a *rand.Rand of math/rand/v2",
	"math/rand":   "take a *rand.Rand of math/rand/v2",
}

// pure are the packages beneath those that are only about values.
var pure = []string{"net/netip", "net/url", "math/rand/v2"}

// within reports whether a package is name or beneath its folder. All are
// beneath "".
func within(dir, name string) bool {
	return name == "" || dir == name || strings.HasPrefix(dir, name+"/")
}

func withinAny(dir string, names []string) bool {
	return slices.ContainsFunc(names, func(n string) bool { return within(dir, n) })
}

// layerKey returns the name in ranks that a package belongs to, or "".
func layerKey(dir string) string {
	for dir != "." && dir != "" {
		if _, ok := ranks[dir]; ok {
			return dir
		}
		dir = dir[:max(strings.LastIndexByte(dir, '/'), 0)]
	}
	return ""
}

// Imports checks that every import of a file points down. Tests may also import
// internal/dev/script, internal/dev/testdepth, go-cmp, what is beneath their own
// folder, and the few in allowedTestImports.
func Imports(s *Source) []Finding {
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

// checkModuleImport checks the import of a package of the module. No rule is broken if
// it returns "".
func checkModuleImport(s *Source, to string) (rule, remedy string) {
	from := s.Dir()
	a, b := layerKey(from), layerKey(to)
	switch {
	case slices.Contains(allowedImports[from], to):
		return "", ""
	case s.IsTest() && (to == "internal/dev/script" || to == "internal/dev/testdepth" || within(to, from) || slices.Contains(allowedTestImports[from], to)):
		return "", ""
	case a == "" || b == "":
		return "package " + from + " imports " + to + ", and one of them has no place in the layout",
			"move it to a known folder, or give it a rank in internal/dev/lint"
	case to == "internal/dev/script" && !within(from, "sim") && !within(from, "cmd/sim"):
		return "package " + from + " imports internal/dev/script outside of a test", "only tests and the simulator read scripts"
	case a != b && ranks[b] >= ranks[a]:
		return "package " + from + " imports " + to + ", which is not below it",
			"move the shared type down, or take a small interface or a function"
	case isCore(from) && !isCore(to) && !s.IsTest():
		return "core " + from + " imports " + to + ", which is no core", "take what it gives as an event or a value"
	}
	return "", ""
}

// checkExternalImport checks the import of a standard or third-party package.
func checkExternalImport(s *Source, p string) (rule, remedy string) {
	if first, _, _ := strings.Cut(p, "/"); strings.Contains(first, ".") {
		return checkThirdParty(s, p)
	}
	if !isCore(s.Dir()) || s.IsTest() || withinAny(p, pure) {
		return "", ""
	}
	for _, e := range []string{"net", "os", "syscall", "crypto/rand", "math/rand"} {
		if within(p, e) {
			return "core imports " + p, impure[e]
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
		return "import of " + p + " in the wrong place", "only dns and its clients in cmd/bench and sim/model import miekg/dns, and only tests import go-cmp"
	}
	return "import of " + p + ", which is not the project's", "use the standard library, or write it"
}
