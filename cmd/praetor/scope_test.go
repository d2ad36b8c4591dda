package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"praetor/api"
	"praetor/api/apitest"
)

// fakeAgent serves the real API of dc1, which knows no other datacenter, and records the
// requests. Every run starts from the same state.
type fakeAgent struct {
	t       *testing.T
	addr    string
	prepare [][]string // commands that create the state

	mu       sync.Mutex
	api      http.Handler
	requests []string
}

func newFakeAgent(t *testing.T, prepare ...[]string) *fakeAgent {
	f := &fakeAgent{t: t, prepare: prepare}
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		r.Body = io.NopCloser(strings.NewReader(string(body)))
		f.mu.Lock()
		f.requests = append(f.requests, fmt.Sprintf("%s %s %q", r.Method, r.URL, body))
		h := f.api
		f.mu.Unlock()
		h.ServeHTTP(w, r)
	}))
	t.Cleanup(srv.Close)
	for _, name := range []string{"CONSUL_HTTP_TOKEN_FILE", "CONSUL_HTTP_TOKEN", "CONSUL_HTTP_SSL", "CONSUL_NAMESPACE"} {
		t.Setenv(name, "")
	}
	f.addr = srv.Listener.Addr().String()
	t.Chdir(t.TempDir())
	for name, text := range map[string]string{"web.json": `{"service": {"name": "web"}}`, "jwt": "x", "token": "x", "dns.token": "x"} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if out := f.run([]string{"snapshot", "save", "backup.snap"}); out.code != 0 {
		t.Fatalf("%+v", out)
	}
	return f
}

// outcome is everything that a run of a command did.
type outcome struct {
	code           int
	stdout, stderr string
	requests       []string
}

// run runs a command line with extra flags inserted after the command's name.
func (f *fakeAgent) run(line []string, extra ...string) outcome {
	f.mu.Lock()
	f.api = api.New(api.Config{Context: f.t.Context(), Datacenter: "dc1", Store: apitest.NewStore(), Agent: &apitest.Agent{},
		Now: func() time.Time { return time.Date(2030, 1, 2, 13, 0, 0, 0, time.UTC) }})
	f.mu.Unlock()
	for _, line := range f.prepare {
		if out := f.runOnce(line, nil); out.code != 0 {
			f.t.Fatalf("%q: %+v", line, out)
		}
	}
	return f.runOnce(line, extra)
}

func (f *fakeAgent) runOnce(line, extra []string) outcome {
	cmd, args, _ := findCommand(line)
	ctx, cancel := context.WithCancel(f.t.Context())
	defer cancel()
	var stdout strings.Builder
	stderr := cancelOnText{new(strings.Builder), "retrying", cancel}
	code := cmd.run(ctx, slices.Concat([]string{"-http-addr=" + f.addr}, extra, args), newStreams(strings.NewReader(""), &stdout, stderr))
	f.mu.Lock()
	defer f.mu.Unlock()
	requests := f.requests
	f.requests = nil
	return outcome{code, stdout.String(), stderr.String(), requests}
}

// cancelOnText interrupts a command that would wait forever, once it prints text.
type cancelOnText struct {
	*strings.Builder
	text   string
	cancel func()
}

func (w cancelOnText) Write(b []byte) (int, error) {
	if strings.Contains(string(b), w.text) {
		w.cancel()
	}
	return w.Builder.Write(b)
}

// commandModes has a command line for each mode of the commands whose flags interact. All
// of them succeed against a fakeAgent with fixtureData.
var commandModes = []string{
	"members", "join 10.0.0.1", "leave", "force-leave web1", "event -name=deploy", "maint", "maint -enable",
	"watch -type=key -key=a/b", "watch -type=keyprefix -prefix=a/", "watch -type=services", "watch -type=nodes",
	"watch -type=service -service=web", "watch -type=checks", "watch -type=event",
	"kv get a/b", "kv get -keys", "kv get -recurse", "kv put a/b YQ==", "kv delete a/b", "kv delete -recurse a/", "kv export",
	`kv import [{"key":"a","value":""}]`, "session list",
	"services register -name=web", "services register web.json",
	"catalog datacenters", "catalog nodes", "catalog services", "operator raft list-peers", "operator autopilot get-config",
	"operator usage instances", "operator usage instances -all-datacenters", "keyring -list", "info", "reload",
}

var fixtureData = [][]string{{"kv", "put", "a/b", "1"}, {"kv", "put", "a/c", "2"}}

// sampleLines returns command lines for every command that contacts an agent: its
// commandModes, or else the first example in its help.
func sampleLines() (lines [][]string) {
	for _, line := range commandModes {
		lines = append(lines, strings.Fields(line))
	}
	overrides := map[string]string{ // these examples run for long, or need more than a fakeAgent has
		"debug": "debug -capture=agent -archive=false -output=debug", "lock": "lock -shell=false a true",
		"kv track":          "kv track",
		"acl policy create": "acl policy create -name=app", "acl policy update": "acl policy update -name=app",
		"acl auth-method create":  "acl auth-method create -name=ci -type=jwt",
		"acl binding-rule create": "acl binding-rule create -method=ci -bind-name=web",
	}
	for _, cmd := range commands() {
		hasMode := slices.ContainsFunc(commandModes, func(line string) bool { return strings.HasPrefix(line+" ", cmd.name+" ") })
		if cmd.local || cmd.runRaw != nil || hasMode {
			continue
		}
		line := overrides[cmd.name]
		if line == "" {
			line = regexp.MustCompile(`\$ praetor (` + cmd.name + `[^\n>|]*)`).FindStringSubmatch(cmd.about)[1]
		}
		lines = append(lines, strings.Fields(line))
	}
	return lines
}

// With -datacenter=dc2, no command may act on dc1. It either sends its requests to dc2,
// which is unreachable here, or refuses.
func TestNoCommandIgnoresDatacenter(t *testing.T) {
	f := newFakeAgent(t)
	for _, line := range append(sampleLines(), []string{"members", "-wan"}, []string{"members", "-check"},
		[]string{"rtt", "n1"}, []string{"rtt", "-wan", "n1.dc1"}) {
		out := f.run(line, "-datacenter=dc2")
		// The fake has no ACL system, and says so before it looks at ?dc.
		forwarded := strings.Contains(out.stderr, "No path to datacenter") ||
			strings.Contains(out.stderr, "ACL support disabled") && strings.Contains(out.requests[0], " /v1/acl/") &&
				strings.Contains(out.requests[0], "dc=dc2")
		refused := strings.Contains(out.stderr, "cannot use -datacenter=dc2") && len(out.requests) == 1 &&
			strings.HasPrefix(out.requests[0], "GET ")
		if out.code == exitOK || !forwarded && !refused {
			t.Errorf("%q: %+v", line, out)
		}
	}
}

func TestOwnDatacenterIsAccepted(t *testing.T) {
	f := newFakeAgent(t, fixtureData...)
	for _, line := range commandModes {
		if out := f.run(strings.Fields(line), "-datacenter=DC1"); out.code != 0 || strings.Contains(out.stderr, "Warning") {
			t.Errorf("%s: %+v", line, out)
		}
	}
}

// A token that may register a service usually lacks agent:read.
func TestOwnDatacenterNeedsNoPermission(t *testing.T) {
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/v1/agent/self":
			http.Error(w, "Permission denied", http.StatusForbidden)
		case "/v1/catalog/datacenters":
			fmt.Fprint(w, `["west","east"]`)
		}
	}))
	defer srv.Close()
	for dc, want := range map[string]int{"west": exitOK, "east": exitFailed} {
		args := []string{"services", "register", "-http-addr=" + srv.URL, "-datacenter=" + dc, "-name=web"}
		if code := run(t.Context(), args, newStreams(nil, io.Discard, io.Discard)); code != want {
			t.Errorf("-datacenter=%s: exit %d, want %d", dc, code, want)
		}
	}
}

func TestNoCommandIgnoresConnectionFlags(t *testing.T) {
	f := newFakeAgent(t)
	for _, line := range sampleLines() {
		cmd, _, _ := findCommand(line)
		if out := f.run(line, "-partition=team"); out.code == exitOK || len(out.requests) > 0 {
			t.Errorf("%q with -partition: %+v", line, out)
		}
		out := f.run(line, "-datacenter=dc2", "-stale", "-rpc-addr="+f.addr, "-tls-server-name=x", "-token=x", "-token-file=token")
		for _, name := range []string{"rpc-addr", "tls-server-name", "token"} {
			if !strings.Contains(out.stderr, "Warning: -"+name+" has no effect") {
				t.Errorf("%q: no warning about -%s: %+v", line, name, out)
			}
		}
		listed := strings.Contains(f.run(line, "-h").stdout, "\n  -stale")
		sent := slices.ContainsFunc(out.requests, func(r string) bool { return strings.Contains(r, "stale=") })
		warned := strings.Contains(out.stderr, "Warning: -stale has no effect")
		if needsLeader := cmd.scope != ownAgent && cmd.scope != allDatacenters; sent != listed || warned != (needsLeader && !listed) {
			t.Errorf("%q: -stale is listed: %v, sent: %v, reported: %v", line, listed, sent, warned)
		}
		if out := f.run(line, "-datacenter=dc2", "-namespace=team"); !strings.Contains(out.stderr, "-namespace") {
			t.Errorf("%q with -namespace: %+v", line, out)
		}
	}
}

// In every mode of a command, each of its own flags changes the requests or the output,
// which includes an error or a warning.
func TestNoCommandIgnoresItsOwnFlags(t *testing.T) {
	f := newFakeAgent(t, fixtureData...)
	invisible := []string{
		"operator usage instances -billable",                // selects the only counts there are
		"catalog nodes -detailed", "catalog services -tags", // the catalog is empty; see catalog.txt
	}
	for _, line := range commandModes {
		args := strings.Fields(line)
		cmd, _, _ := findCommand(args)
		without := f.run(args)
		fs := flag.NewFlagSet(cmd.name, flag.ContinueOnError)
		cmd.defineFlags(&invocation{flags: fs})
		fs.VisitAll(func(fl *flag.Flag) {
			name := " -" + fl.Name
			if strings.Contains(line, name) || slices.Contains(invisible, cmd.name+name) {
				return
			}
			values := []string{"json", "7", "7s", "true", "false", "a=10.0.0.1:80"}
			i := slices.IndexFunc(values, func(v string) bool { return fl.Value.Set(v) == nil && v != fl.DefValue })
			if with := f.run(args, "-"+fl.Name+"="+values[i]); withoutIDs(with) == withoutIDs(without) {
				t.Errorf("%s: -%s=%s changes nothing", line, fl.Name, values[i])
			}
		})
	}
}

func withoutIDs(o outcome) string { return printedIDPattern.ReplaceAllString(fmt.Sprint(o), "ID") }

// listModes has the modes of commands that print a list but are not named "list".
var listModes = []string{
	"members", "members -wan", "members -status=nobody", "members -wan -check", "catalog datacenters", "catalog nodes", "catalog services",
	"catalog services -node=nobody", "kv get -keys", "kv get -recurse", "keyring -list", "keyring -list-primary", "maint",
}

func TestEveryListPrintsJSON(t *testing.T) {
	lines := slices.Clone(listModes)
	for _, cmd := range commands() {
		if strings.Contains(cmd.name, " list") {
			lines = append(lines, cmd.name)
		}
	}
	for _, f := range []*fakeAgent{newFakeAgent(t), newFakeAgent(t, fixtureData...)} {
		for _, line := range lines {
			out := f.run(strings.Fields(line), "-format=json")
			if strings.Contains(out.stderr, "ACL support disabled") {
				continue // the flag was accepted; TestACLCommands checks the output
			}
			var list []any
			if err := json.Unmarshal([]byte(out.stdout), &list); err != nil || list == nil || out.stderr != "" {
				t.Errorf("%s: %v: %+v", line, err, out)
			}
		}
	}
}
