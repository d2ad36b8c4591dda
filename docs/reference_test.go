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
)

// A section of the reference tells of one method of one path:
//
//	## GET /v1/kv/KEY
//
//	Answered by a server. ...
//
//	| parameter | form | default | what it does |
//	|---|---|---|---|
//	| `recurse` | flag | off | ... |
//
//	| status | text | when |
//	|---|---|---|
//	| 400 | `Missing key name` | ... |
//
// and shows at least one request.
type section struct {
	pos          string
	method, path string // path has capitals where a request has its own words
	lines        []string
	parameters   []api.Parameter
	texts        []string // of the answers that are errors
	asked        []request
}

var (
	endpointHeading = regexp.MustCompile(`^## ([A-Z]+) (/v1/\S+)$`)
	tableRow        = regexp.MustCompile(`^\| (.*) \|$`)
)

// sections returns the sections of a page.
func sections(p *page) (list []*section, err error) {
	var at *section
	table := ""
	for i, line := range p.prose() {
		if m := endpointHeading.FindStringSubmatch(line); m != nil {
			at = &section{pos: fmt.Sprintf("%s:%d", p.file, i+1), method: m[1], path: m[2]}
			list = append(list, at)
		} else if strings.HasPrefix(line, "## ") {
			at = nil
		}
		if at == nil {
			continue
		}
		at.lines = append(at.lines, line)
		table = at.row(table, line)
	}
	return list, asked(p, list)
}

// row takes a line in that may be the row of a table, which is named by the first
// cell of its head. It returns the name of the table that the line is of, or "".
func (s *section) row(table, line string) string {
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
		s.parameters = append(s.parameters, api.Parameter{Name: strings.Trim(cells[0], "`?"), Form: cells[1]})
	case "status":
		for _, m := range inlineText.FindAllStringSubmatch(cells[1], -1) {
			s.texts = append(s.texts, m[1])
		}
	}
	return table
}

// asked gives each section the requests that it shows.
func asked(p *page, list []*section) error {
	var problems []error
	for _, b := range p.blocks {
		i := slices.IndexFunc(list, func(s *section) bool { return line(s.pos) > b.first })
		if i < 0 {
			i = len(list)
		}
		if b.kind != "console" || i == 0 {
			continue
		}
		cmds, err := parseConsole(b.body)
		problems = append(problems, err)
		for _, c := range cmds {
			args := words(c.line)
			if args[0] != "curl" {
				continue
			}
			r, err := parseCurl(args[1:])
			problems = append(problems, err)
			list[i-1].asked = append(list[i-1].asked, r)
		}
	}
	return errors.Join(problems...)
}

// line returns the number behind the last colon.
func line(pos string) (n int) {
	_, _ = fmt.Sscan(pos[strings.LastIndex(pos, ":")+1:], &n)
	return n
}

// routeOf returns the route that a path of the reference, or of a request, is
// of: the longest.
func routeOf(routes []api.Route, path string) (found api.Route) {
	for _, r := range routes {
		if path == r.Path || path+"/" == r.Path || strings.HasSuffix(r.Path, "/") && strings.HasPrefix(path, r.Path) && len(r.Path) > len(found.Path) {
			found = r
			if path == r.Path {
				break
			}
		}
	}
	return found
}

// TestTheReferenceIsTheRouter compares the sections with the routes: each
// method of each path has one, with exactly the parameters that it accepts.
func TestTheReferenceIsTheRouter(t *testing.T) {
	routes := api.New(api.Config{}).Routes()
	told := map[string][]*section{} // by method and path of the route
	for _, s := range endpoints(t) {
		r := routeOf(routes, s.path)
		if r.Path == "" {
			t.Errorf("%s: there is no %s", s.pos, s.path)
			continue
		}
		told[s.method+" "+r.Path] = append(told[s.method+" "+r.Path], s)
		whose := "Answered by a server"
		if r.Local {
			whose = "Answered by every agent itself"
		}
		if !slices.ContainsFunc(s.lines, func(l string) bool { return strings.HasPrefix(l, whose) }) {
			t.Errorf("%s: no line begins with %q", s.pos, whose)
		}
		if !s.shows(routes, r) {
			t.Errorf("%s: no block shows such a request", s.pos)
		}
	}
	for _, r := range routes {
		for _, m := range r.Methods {
			key := m.Name + " " + r.Path
			if told[key] == nil {
				t.Errorf("no section tells of %s", key)
				continue
			}
			compareParameters(t, key, told[key], m.Parameters)
			delete(told, key)
		}
	}
	for key, list := range told {
		t.Errorf("%s: there is no %s", list[0].pos, key)
	}
}

// shows reports whether one of the section's requests is of its route and
// method.
func (s *section) shows(routes []api.Route, route api.Route) bool {
	return slices.ContainsFunc(s.asked, func(r request) bool {
		_, path, _ := strings.Cut(r.url, "/v1/")
		path, _, _ = strings.Cut("/v1/"+path, "?")
		method := r.method
		if method == http.MethodHead {
			method = http.MethodGet
		}
		return method == s.method && routeOf(routes, path).Path == route.Path
	})
}

// compareParameters compares what the tables of a route's sections have with
// what it accepts.
func compareParameters(t *testing.T, key string, list []*section, want []api.Parameter) {
	t.Helper()
	var told []api.Parameter
	for _, s := range list {
		for _, p := range s.parameters {
			told = append(told, p)
			if !slices.Contains(want, p) {
				t.Errorf("%s: %s does not take %q, a %s", s.pos, key, p.Name, p.Form)
			}
		}
	}
	for _, p := range want {
		if !slices.Contains(told, p) {
			t.Errorf("%s: %s takes %q, a %s, and its table does not have it", list[0].pos, key, p.Name, p.Form)
		}
	}
}

// endpoints returns the sections of all pages.
func endpoints(t *testing.T) (all []*section) {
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
		list, err := sections(p)
		if err != nil {
			t.Errorf("%s: %v", file, err)
		}
		all = append(all, list...)
	}
	return all
}

// TestTheReferenceHasTheParametersOfAll compares the table of the parameters
// that are accepted everywhere.
func TestTheReferenceHasTheParametersOfAll(t *testing.T) {
	p, err := readPage("reference/README.md")
	if err != nil {
		t.Fatal(err)
	}
	s, table := section{pos: p.file}, ""
	for _, line := range p.prose() {
		table = s.row(table, line)
	}
	compareParameters(t, "every endpoint", []*section{&s}, api.Everywhere())
}

// TestTheTextsOfErrorsAreInTheSource looks for the texts that the reference
// quotes: each part of them between marks is in a literal of the source.
func TestTheTextsOfErrorsAreInTheSource(t *testing.T) {
	var source strings.Builder
	for _, dir := range []string{"api", "kv", "catalog", "swim", "internal"} {
		err := filepath.WalkDir(filepath.Join(root, dir), func(file string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(file, ".go") || strings.HasSuffix(file, "_test.go") {
				return err
			}
			b, err := os.ReadFile(file)
			source.Write(b)
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, s := range endpoints(t) {
		for _, text := range s.texts {
			for part := range strings.SplitSeq(text, textMark) {
				if part = strings.TrimSpace(part); !strings.Contains(source.String(), part) {
					t.Errorf("%s: no text of the source has %q", s.pos, part)
				}
			}
		}
	}
}

// TestTheFieldsOfAnswersAreInTheReference takes the names of fields out of the
// answers that the pages show. Names in lower case are of somebody's own making.
func TestTheFieldsOfAnswersAreInTheReference(t *testing.T) {
	files, err := filepath.Glob("reference/*.md")
	if err != nil {
		t.Fatal(err)
	}
	fieldOf := regexp.MustCompile(`"([A-Z]\w+)": ?`)
	word := regexp.MustCompile(`[A-Z]\w+`)
	told, shown := map[string]bool{}, map[string]string{}
	for _, file := range files {
		p, err := readPage(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range word.FindAllString(strings.Join(inProse(p), "\n"), -1) {
			told[m] = true
		}
		for _, b := range p.blocks {
			for _, m := range fieldOf.FindAllStringSubmatch(strings.Join(b.body, "\n"), -1) {
				shown[m[1]] = b.pos
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(shown)) {
		if !told[name] {
			t.Errorf("%s: no page tells of the field %s", shown[name], name)
		}
	}
}

// TestEveryCommandIsInTheReference asks the program for its commands.
func TestEveryCommandIsInTheReference(t *testing.T) {
	testdepth.SkipIfShort(t, "builds and runs the praetor binary")
	bin, err := programs()
	if err != nil {
		t.Fatal(err)
	}
	p, err := readPage("reference/commands.md")
	if err != nil {
		t.Fatal(err)
	}
	var have []string
	for _, b := range p.blocks {
		if line, ok := strings.CutPrefix(b.body[0], "$ praetor "); ok {
			name := strings.TrimSuffix(line, " -h")
			have = append(have, name)
			if p.lines[b.first-3] != "## praetor "+name {
				t.Errorf("%s: does not stand below \"## praetor %s\"", b.pos, name)
			}
		}
	}
	want := listedCommands(t, bin["praetor"])
	slices.Sort(have)
	slices.Sort(want)
	if !slices.Equal(have, want) {
		t.Errorf("the commands are\n%q, and the page has\n%q", want, have)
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
