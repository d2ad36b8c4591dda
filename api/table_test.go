package api_test

import (
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"praetor/api"
	"praetor/internal/dev/script"
	"praetor/internal/state"
)

// TestRouteTable runs testdata/table/*.txt, which exercise every method of every route
// in every consistency mode. Each file covers a group of routes on its own cluster. In
// addition to the commands of TestScripts, the files can use these:
//
//	good METHOD TARGET      the request succeeds; a read is repeated in each mode,
//	                        and the differences from the default response are printed
//	missing METHOD TARGET   the target does not exist
//	bad METHOD TARGET       an argument is invalid
//	refused PATH            unsupported methods, an invalid ?wait and conflicting modes
//	                        are all rejected; prints what the route accepts
//
// The rows run once for each of the transports. The test fails if a route or method is
// not covered.
func TestRouteTable(t *testing.T) {
	for name, connect := range transports {
		t.Run(name, func(t *testing.T) {
			coverage := &routeCoverage{t: t, rows: map[string]bool{}}
			files := 0
			script.RunDir(t, "testdata/table", "*.txt", func(t *testing.T) func(script.Command) string {
				files++
				return coverage.newRunner(t, connect)
			})
			if all, _ := filepath.Glob("testdata/table/*.txt"); files < len(all) {
				return // -run selected only some of the files
			}
			for _, row := range coverage.missingRows() {
				t.Errorf("testdata/table is missing a row for: %s", row)
			}
		})
	}
}

// routeCoverage records which cases the files cover. A row is one case: a command,
// usually a method, and a route.
type routeCoverage struct {
	t     *testing.T
	api   *api.API
	front http.Handler    // sends requests to the current file's API
	rows  map[string]bool // "good GET /v1/kv/"
}

// newRunner returns the function that runs the commands of one file.
func (rc *routeCoverage) newRunner(t *testing.T, connect connector) func(script.Command) string {
	w := newWorld()
	rc.api = w.api
	// The command "acl" replaces w.api.
	rc.front = connect(t, http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) { w.api.ServeHTTP(rw, r) }))
	lastDownload := ""
	return func(c script.Command) string {
		method, target := c.Arg(0), requestTarget(c, 1)
		if c.Input == "(the download)" {
			c.Input = lastDownload
		}
		switch c.Verb {
		case "good", "missing", "bad":
			route, ok := rc.api.RouteOf(strings.Split(target, "?")[0])
			if !ok {
				t.Fatalf("%s: no route for %s", c.Pos, target)
			}
			rc.rows[c.Verb+" "+method+" "+route.Path] = true
			return rc.runRow(t, w, c, method, target, route, &lastDownload)
		case "refused":
			rc.rows["refused "+c.Arg(0)] = true
			return checkRejections(t, w.api, rc.front, c.Arg(0))
		}
		return w.run(c)
	}
}

// runRow runs a "good", "missing" or "bad" command and returns its output.
func (rc *routeCoverage) runRow(
	t *testing.T, w *world, c script.Command, method, target string, route api.Route, lastDownload *string,
) string {
	send := func(target string) (*httptest.ResponseRecorder, string) {
		w.store.Modes() // discard the barriers of earlier requests
		rec := httptest.NewRecorder()
		r := httptest.NewRequest(method, target, strings.NewReader(c.Input))
		r.Header.Set("X-Consul-Token", w.secret)
		rc.front.ServeHTTP(rec, r)
		return rec, render(rec)
	}
	rec, output := send(target)
	if rec.Header().Get("Content-Type") == "application/octet-stream" {
		*lastDownload = rec.Body.String()
		output = strings.Replace(output, *lastDownload, "(a download)", 1)
	}
	if c.Verb == "good" && rec.Code != 200 || c.Verb == "bad" && (rec.Code < 400 || rec.Code > 499 || rec.Code == 404 || rec.Code == 405) {
		t.Errorf("%s: got %d %s, which is the wrong status for a %s request", c.Pos, rec.Code, rec.Body, c.Verb)
	}
	if c.Verb != "good" || method != "GET" || route.Local {
		return output
	}
	for _, mode := range []struct {
		name string
		mode state.ReadMode
	}{{"stale", state.Stale}, {"consistent", state.Consistent}} {
		rec, got := send(withParam(target, mode.name))
		barriers := w.store.Modes()
		if w.guard != nil && mode.mode == state.Consistent && len(barriers) > 0 {
			barriers = barriers[1:] // the first barrier is for the ACL check
		}
		if len(barriers) > 1 || len(barriers) == 1 && barriers[0] != mode.mode {
			t.Errorf("%s: ?%s caused barriers %v, want at most one in that mode", c.Pos, mode.name, barriers)
		}
		if rec.Header().Get("Content-Type") == "application/octet-stream" {
			got = strings.Replace(got, rec.Body.String(), "(a download)", 1)
		}
		output = strings.TrimSuffix(output, "\n") + "\n?" + mode.name + ": " + addedLines(output, got)
	}
	return output
}

// withParam appends a query parameter to target.
func withParam(target, parameter string) string {
	if strings.Contains(target, "?") {
		return target + "&" + parameter
	}
	return target + "?" + parameter
}

// addedLines returns the lines of b that are not in a, or "the same" if there are none.
func addedLines(a, b string) string {
	known := strings.Split(strings.TrimSuffix(a, "\n"), "\n")
	var added []string
	for _, line := range strings.Split(strings.TrimSuffix(b, "\n"), "\n") {
		if !slices.Contains(known, line) {
			added = append(added, line)
		}
	}
	if len(added) == 0 {
		return "the same"
	}
	return strings.Join(added, "; ")
}

// checkRejections verifies that a route rejects unsupported methods and invalid
// parameters. It returns a description of what the route accepts.
func checkRejections(t *testing.T, a *api.API, front http.Handler, path string) string {
	route, ok := a.RouteOf(path)
	if !ok {
		t.Fatalf("no route for %s", path)
	}
	send := func(method, target string, status int) *httptest.ResponseRecorder {
		w := httptest.NewRecorder()
		front.ServeHTTP(w, httptest.NewRequest(method, target, nil))
		if w.Code != status || status != 200 && w.Body.Len() == 0 {
			t.Errorf("%s %s: %d %q, want %d and a reason", method, target, w.Code, w.Body, status)
		}
		return w
	}
	allow := send("OPTIONS", path, 200).Header().Get("Allow")
	for _, method := range []string{"GET", "PUT", "POST", "DELETE", "PATCH"} {
		if slices.Contains(route.MethodNames(), method) {
			continue
		}
		if w := send(method, path, 405); w.Header().Get("Allow") != allow {
			t.Errorf("%s %s: Allow = %q, want %q as for OPTIONS", method, path, w.Header().Get("Allow"), allow)
		}
	}
	lines := []string{"Allow: " + allow}
	for _, method := range route.Methods {
		send(method.Name, path+"?wait=soon", 400)
		send(method.Name, path+"?stale&consistent", 400)
		params := "only the common parameters"
		for i, p := range method.Parameters {
			// Append the name after a comma, or replace the default text if it is the
			// first.
			params = map[bool]string{true: "", false: params + ", "}[i == 0] + p.Name
		}
		lines = append(lines, method.Name+" takes "+params)
	}
	return strings.Join(lines, "\n")
}

// exemptRows lists the rows that the table cannot contain, with the reason for each.
var exemptRows = map[string]string{
	"good PUT /v1/operator/datacenter/accept/": "it needs several datacenters; package agent tests it",
	"good GET /v1/agent/metrics/stream":        "it never ends; see TestMetricsAreStreamedUntilClientDisconnects",
}

// missingRows returns the required rows that no file contains, sorted.
func (rc *routeCoverage) missingRows() (rows []string) {
	require := func(row string) {
		if !rc.rows[row] && exemptRows[row] == "" {
			rows = append(rows, row)
		}
	}
	for _, r := range rc.api.Routes() {
		require("refused " + r.Path)
		for _, method := range r.MethodNames() {
			require("good " + method + " " + r.Path)
			if strings.HasSuffix(r.Path, "/") {
				require("missing " + method + " " + r.Path)
				require("bad " + method + " " + r.Path)
			}
		}
	}
	slices.Sort(rows)
	return rows
}
