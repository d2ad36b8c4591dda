package docs

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"praetor/api"
	"praetor/internal/dev/testdepth"
	"praetor/sim"
)

// A section is the part of the reference that documents one method of one path:
//
//	## GET /v1/kv/KEY
//
//	Handled by a server. ...
//
//	| parameter | form | default | what it does |
//	|---|---|---|---|
//	| `recurse` | flag | off | ... |
//
//	| status | text | when |
//	|---|---|---|
//	| 400 | `Missing key name` | ... |
//
// Each section also shows at least one example request.
type section struct {
	pos          string
	method, path string // placeholders in path are uppercase
	lines        []string
	parameters   []api.Parameter
	errorTexts   []string // error messages quoted in the status table
	examples     []curlRequest
}

var (
	endpointHeading = regexp.MustCompile(`^## ([A-Z]+) (/v1/\S+)$`)
	tableRow        = regexp.MustCompile(`^\| (.*) \|$`)
)

// parseSections returns the endpoint sections of a page.
func parseSections(p *page) (list []*section, err error) {
	var current *section
	table := ""
	for i, line := range p.prose() {
		if m := endpointHeading.FindStringSubmatch(line); m != nil {
			current = &section{pos: fmt.Sprintf("%s:%d", p.file, i+1), method: m[1], path: m[2]}
			list = append(list, current)
		} else if strings.HasPrefix(line, "## ") {
			current = nil
		}
		if current == nil {
			continue
		}
		current.lines = append(current.lines, line)
		table = current.parseRow(table, line)
	}
	return list, collectExamples(p, list)
}

// parseRow records line in s if it is a table row. Tables are identified by their first
// header cell. The argument table is the table that the previous line belonged to, and
// the result is the table that line belongs to, or "" if there is none.
func (s *section) parseRow(table, line string) string {
	m := tableRow.FindStringSubmatch(line)
	switch {
	case m == nil && strings.HasPrefix(line, "|-"):
		return table
	case m == nil:
		return ""
	}
	cells := strings.Split(m[1], " | ")
	switch table {
	case "":
		return cells[0]
	case "parameter":
		form := cells[1]
		if form == "string" {
			form = "text" // the name that api.Parameter uses
		}
		s.parameters = append(s.parameters, api.Parameter{Name: strings.Trim(cells[0], "`?"), Form: form})
	case "status":
		for _, m := range codeSpan.FindAllStringSubmatch(cells[1], -1) {
			s.errorTexts = append(s.errorTexts, m[1])
		}
	}
	return table
}

// collectExamples adds each curl request on the page to the section that contains it.
func collectExamples(p *page, list []*section) error {
	var problems []error
	for _, b := range p.blocks {
		// i is the first section after the block, so the block belongs to section i-1.
		i := slices.IndexFunc(list, func(s *section) bool { return lineNumber(s.pos) > b.first })
		if i < 0 {
			i = len(list)
		}
		if b.kind != "console" || i == 0 {
			continue
		}
		cmds, err := parseConsole(b.body)
		problems = append(problems, err)
		for _, c := range cmds {
			args := splitWords(c.line)
			if args[0] != "curl" {
				continue
			}
			r, err := parseCurl(args[1:])
			problems = append(problems, err)
			list[i-1].examples = append(list[i-1].examples, r)
		}
	}
	return errors.Join(problems...)
}

// lineNumber returns the line number of a "file:line" position.
func lineNumber(pos string) (n int) {
	_, _ = fmt.Sscan(pos[strings.LastIndex(pos, ":")+1:], &n)
	return n
}

// matchRoute returns the longest route that matches path, which may come from a section
// heading or a request.
func matchRoute(routes []api.Route, path string) (found api.Route) {
	for _, r := range routes {
		if path == r.Path || path+"/" == r.Path ||
			strings.HasSuffix(r.Path, "/") && strings.HasPrefix(path, r.Path) && len(r.Path) > len(found.Path) {
			found = r
			if path == r.Path {
				break
			}
		}
	}
	return found
}

// TestReferenceMatchesRoutes checks that every method of every route has a section that
// lists exactly the parameters it accepts.
func TestReferenceMatchesRoutes(t *testing.T) {
	routes := api.New(api.Config{}).Routes()
	documented := map[string][]*section{} // keyed by method and route path
	for _, s := range loadEndpointSections(t) {
		r := matchRoute(routes, s.path)
		if r.Path == "" {
			t.Errorf("%s: no route matches %s", s.pos, s.path)
			continue
		}
		documented[s.method+" "+r.Path] = append(documented[s.method+" "+r.Path], s)
		wantPrefix := "Handled by a server"
		if r.Local {
			wantPrefix = "Served by the local agent"
		}
		if !slices.ContainsFunc(s.lines, func(l string) bool { return strings.HasPrefix(l, wantPrefix) }) {
			t.Errorf("%s: no line begins with %q", s.pos, wantPrefix)
		}
		if !s.hasExample(routes, r) {
			t.Errorf("%s: section has no example request for its endpoint", s.pos)
		}
	}
	for _, r := range routes {
		for _, m := range r.Methods {
			key := m.Name + " " + r.Path
			if documented[key] == nil {
				t.Errorf("no section documents %s", key)
				continue
			}
			compareParameters(t, key, documented[key], m.Parameters)
			delete(documented, key)
		}
	}
	for key, list := range documented {
		t.Errorf("%s: documented endpoint %s does not exist", list[0].pos, key)
	}
}

// hasExample reports whether the section has an example request with its method and the
// given route.
func (s *section) hasExample(routes []api.Route, route api.Route) bool {
	return slices.ContainsFunc(s.examples, func(r curlRequest) bool {
		_, path, _ := strings.Cut(r.url, "/v1/")
		path, _, _ = strings.Cut("/v1/"+path, "?")
		method := r.method
		if method == http.MethodHead {
			method = http.MethodGet
		}
		return method == s.method && matchRoute(routes, path).Path == route.Path
	})
}

// compareParameters compares the parameters documented in a route's sections with those
// that the route accepts.
func compareParameters(t *testing.T, key string, list []*section, want []api.Parameter) {
	t.Helper()
	var documented []api.Parameter
	for _, s := range list {
		for _, p := range s.parameters {
			documented = append(documented, p)
			if !slices.Contains(want, p) {
				t.Errorf("%s: %s does not accept the documented parameter %q (%s)", s.pos, key, p.Name, p.Form)
			}
		}
	}
	for _, p := range want {
		if !slices.Contains(documented, p) {
			t.Errorf("%s: %s accepts parameter %q (%s), which is missing from its table", list[0].pos, key, p.Name, p.Form)
		}
	}
}

// loadEndpointSections returns the sections of all reference pages.
func loadEndpointSections(t *testing.T) (all []*section) {
	t.Helper()
	files, err := filepath.Glob("reference/*.md")
	if err != nil || len(files) == 0 {
		t.Fatalf("no pages: %v", err)
	}
	for _, file := range files {
		p, err := readPage(file)
		if err != nil {
			t.Fatal(err)
		}
		list, err := parseSections(p)
		if err != nil {
			t.Errorf("%s: %v", file, err)
		}
		all = append(all, list...)
	}
	return all
}

// TestReferenceListsCommonParameters checks the table of parameters that every endpoint
// accepts.
func TestReferenceListsCommonParameters(t *testing.T) {
	p, err := readPage("reference/README.md")
	if err != nil {
		t.Fatal(err)
	}
	s, table := section{pos: p.file}, ""
	for _, line := range p.prose() {
		table = s.parseRow(table, line)
	}
	compareParameters(t, "every endpoint", []*section{&s}, api.CommonParameters())
}

// TestQuotedErrorsExistInSource checks that the error messages quoted in the reference
// appear in the source, outside comments. Messages are split at ellipses, and each part
// is searched for separately.
func TestQuotedErrorsExistInSource(t *testing.T) {
	commentLine := regexp.MustCompile(`(?m)^\s*//.*$`)
	var source strings.Builder
	for _, dir := range []string{"api", "kv", "catalog", "swim", "internal"} {
		err := filepath.WalkDir(filepath.Join(root, dir), func(file string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(file, ".go") || strings.HasSuffix(file, "_test.go") {
				return err
			}
			b, err := os.ReadFile(file)
			source.Write(commentLine.ReplaceAll(b, nil))
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, s := range loadEndpointSections(t) {
		for _, text := range s.errorTexts {
			for part := range strings.SplitSeq(text, textEllipsis) {
				if part = strings.TrimSpace(part); !strings.Contains(source.String(), part) {
					t.Errorf("%s: quoted error %q does not appear in the source", s.pos, part)
				}
			}
		}
	}
}

// TestReferenceDescribesResponseFields checks that every JSON field in the example
// responses is described in the reference. Lowercase names are user-defined keys and
// are ignored.
func TestReferenceDescribesResponseFields(t *testing.T) {
	files, err := filepath.Glob("reference/*.md")
	if err != nil {
		t.Fatal(err)
	}
	jsonField := regexp.MustCompile(`"([A-Z]\w+)": ?`)
	word := regexp.MustCompile(`[A-Z]\w+`)
	described, examplePos := map[string]bool{}, map[string]string{}
	for _, file := range files {
		p, err := readPage(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range word.FindAllString(strings.Join(codeSpansByLine(p), "\n"), -1) {
			described[m] = true
		}
		for _, b := range p.blocks {
			for _, m := range jsonField.FindAllStringSubmatch(strings.Join(b.body, "\n"), -1) {
				examplePos[m[1]] = b.pos
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(examplePos)) {
		if !described[name] {
			t.Errorf("%s: no page describes the field %s", examplePos[name], name)
		}
	}
}

// TestReferenceListsEveryInvariant compares the table that ends the scenario syntax with
// the simulator's invariants.
func TestReferenceListsEveryInvariant(t *testing.T) {
	const file = "reference/scenario-syntax.md"
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	_, table, _ := strings.Cut(string(text), "| topic | invariants |")
	listed := map[string]bool{}
	for _, m := range codeSpan.FindAllStringSubmatch(table, -1) {
		listed[m[1]] = true
	}
	for _, r := range sim.Rules() {
		if !listed[r.Name] {
			t.Errorf("%s does not list the invariant %q", file, r.Name)
		}
		delete(listed, r.Name)
	}
	for name := range listed {
		t.Errorf("%s lists %q, which is not an invariant", file, name)
	}
}

// TestReferenceListsEveryCommand compares the reference with the commands in praetor's
// help output.
func TestReferenceListsEveryCommand(t *testing.T) {
	testdepth.SkipIfShort(t, "builds and runs the praetor binary")
	bin, err := programs()
	if err != nil {
		t.Fatal(err)
	}
	p, err := readPage("reference/commands.md")
	if err != nil {
		t.Fatal(err)
	}
	var documented []string
	for _, b := range p.blocks {
		if line, ok := strings.CutPrefix(b.body[0], "$ praetor "); ok {
			name := strings.TrimSuffix(line, " -h")
			documented = append(documented, name)
			// The heading is followed by a blank line and then the opening fence.
			if p.lines[b.first-3] != "## praetor "+name {
				t.Errorf("%s: block must directly follow the heading \"## praetor %s\"", b.pos, name)
			}
		}
	}
	want := listedCommands(t, bin["praetor"])
	slices.Sort(documented)
	slices.Sort(want)
	if !slices.Equal(documented, want) {
		t.Errorf("praetor has the commands\n%q\nbut the page documents\n%q", want, documented)
	}
}

// listedCommands returns the commands in the program's help for a group, or in its
// top-level help, where a group appears as "NAME ...".
func listedCommands(t *testing.T, program string, group ...string) []string {
	help, err := exec.CommandContext(t.Context(), program, append(group, "-h")...).Output()
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, m := range regexp.MustCompile(`(?m)^  ([a-z-]+(?: [a-z-]+)*)( \.\.\.)?  `).FindAllStringSubmatch(string(help), -1) {
		if m[2] != "" {
			names = append(names, listedCommands(t, program, m[1])...)
		} else {
			names = append(names, m[1])
		}
	}
	return names
}
