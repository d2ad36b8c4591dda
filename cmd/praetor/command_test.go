package main

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"praetor/api"
	"praetor/api/apitest"
	"praetor/api/archive"
	"praetor/internal/dev/script"
	"praetor/internal/state"
)

// TestScripts runs testdata/*.txt, which contain command lines with their expected
// output and exit codes. $AGENT is an agent's address, $NOBODY is an address where
// nothing listens, and $DIR is a temporary directory. In addition to praetor, the verbs
// are:
//
//	file NAME        writes its input to a file in $DIR
//	consul NAME      writes a Consul-format snapshot to a file in $DIR
//	register         registers its JSON input in the catalog
//	calls            prints the agent's requests since the previous "calls"
//	unwell           marks server n3 as failed
//	store error=...  makes state reads and writes fail: noleader or none
//
// The lines below a praetor command are its standard input.
func TestScripts(t *testing.T) {
	t.Setenv("CONSUL_HTTP_ADDR", "")
	t.Setenv("CONSUL_HTTP_TOKEN", "")
	script.RunDir(t, "testdata", "*.txt", func(t *testing.T) func(script.Command) string {
		store, agent := apitest.NewStore(), &apitest.Agent{}
		srv := httptest.NewServer(api.New(api.Config{Datacenter: "dc1", Store: store, Agent: agent,
			Now: func() time.Time { return time.Date(2030, 1, 2, 13, 0, 0, 0, time.UTC) }}))
		t.Cleanup(srv.Close)
		dir := t.TempDir()
		placeholders := []string{"$AGENT", srv.Listener.Addr().String(), "$NOBODY", unusedAddr(t), "$DIR", dir}
		return func(c script.Command) string {
			switch c.Verb {
			case "file":
				if err := os.WriteFile(filepath.Join(dir, c.Arg(0)), []byte(c.Input+"\n"), 0o600); err != nil {
					t.Fatal(err)
				}
				return ""
			case "consul":
				writeConsulSnapshot(t, filepath.Join(dir, c.Arg(0)))
				return ""
			case "register":
				return registerInCatalog(t, srv.URL, c.Input)
			case "calls":
				return strings.Join(append(agent.Took(), store.Took()...), "\n")
			case "unwell":
				failed := &store.Health.Servers[2]
				failed.Healthy, failed.Gossip, failed.LastContact = false, "failed", 9*time.Second
				store.Health.Healthy, store.Health.FailureTolerance = false, 0
				return ""
			case "store":
				store.Fail = nil
				if c.Named["error"] == "noleader" {
					store.Fail = state.ErrNoLeader
				}
				return ""
			}
			return runScriptCommand(t, c, strings.NewReplacer(placeholders...), strings.NewReplacer(swapPairs(placeholders)...))
		}
	})
}

// writeConsulSnapshot writes an archive whose state starts like a Consul snapshot's.
func writeConsulSnapshot(t *testing.T, name string) {
	var b bytes.Buffer
	err := archive.Write(&b, archive.Meta{ID: "2-12-1603221729747", Index: 12, Term: 2}, func(w io.Writer) error {
		_, err := io.WriteString(w, "\x81\xa9LastIndex\x0c")
		return err
	})
	if err := errors.Join(err, os.WriteFile(name, b.Bytes(), 0o600)); err != nil {
		t.Fatal(err)
	}
}

func registerInCatalog(t *testing.T, url, body string) string {
	req, err := http.NewRequestWithContext(t.Context(), "PUT", url+"/v1/catalog/register", strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return resp.Status
	}
	return ""
}

// runScriptCommand runs a praetor command line from a script and returns its output and
// exit code. expand replaces placeholders such as $AGENT in the arguments, and
// abbreviate restores them in the output.
func runScriptCommand(t *testing.T, c script.Command, expand, abbreviate *strings.Replacer) string {
	var args []string
	for _, a := range scriptArgs(t, c) {
		args = append(args, expand.Replace(a))
	}
	var stdout, stderr bytes.Buffer
	code := run(t.Context(), args, newStreams(strings.NewReader(c.Input), &stdout, &stderr))
	var b strings.Builder
	b.WriteString(stdout.String())
	if stderr.Len() > 0 {
		fmt.Fprintf(&b, "[stderr]\n%s", stderr.String())
	}
	if code != 0 {
		fmt.Fprintf(&b, "[exit %d]\n", code)
	}
	return trimTrailingSpaces(agePattern.ReplaceAllString(abbreviate.Replace(b.String()), "$$AGE ago"))
}

var agePattern = regexp.MustCompile(`\d\w+ ago\b`)

// scriptArgs returns the command's arguments in their original order. Package script
// separates out arguments that contain "=", so scriptArgs splits the source line again.
func scriptArgs(t *testing.T, c script.Command) []string {
	t.Helper()
	file, line, _ := strings.Cut(c.Pos, ":")
	src, err := os.ReadFile(filepath.Join("testdata", file))
	if err != nil {
		t.Fatal(err)
	}
	var n int
	fmt.Sscan(line, &n)
	var list []string
	quoted := false
	for _, w := range strings.FieldsFunc(strings.Split(string(src), "\n")[n-1], func(r rune) bool {
		if r == '"' {
			quoted = !quoted
		}
		return r == ' ' && !quoted
	})[1:] {
		list = append(list, strings.ReplaceAll(w, `"`, ""))
	}
	return list
}

// trimTrailingSpaces removes spaces at the ends of lines, as many editors do.
func trimTrailingSpaces(s string) string {
	lines := strings.Split(s, "\n")
	for i := range lines {
		lines[i] = strings.TrimRight(lines[i], " ")
	}
	return strings.Join(lines, "\n")
}

// swapPairs reverses each old, new pair in the arguments for strings.NewReplacer.
func swapPairs(pairs []string) []string {
	var list []string
	for i := 0; i < len(pairs); i += 2 {
		list = append(list, pairs[i+1], pairs[i])
	}
	return list
}

// unusedAddr returns an address on which nothing is listening.
func unusedAddr(t *testing.T) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	return l.Addr().String()
}

// Every command must have a synopsis and a help text that includes an example and fits
// in 80 columns.
func TestEveryCommandHasHelp(t *testing.T) {
	for _, c := range commands() {
		if c.runRaw != nil {
			continue // it has its own help
		}
		var stdout, stderr bytes.Buffer
		code := run(t.Context(), append(strings.Fields(c.name), "-h"), newStreams(nil, &stdout, &stderr))
		help := stdout.String()
		switch {
		case code != 0 || stderr.Len() > 0:
			t.Errorf("%s -h: exit %d, stderr %q", c.name, code, stderr.String())
		case c.synopsis == "" || len(c.synopsis) > 60:
			t.Errorf("%s: synopsis %q", c.name, c.synopsis)
		case c.name != "version" && !strings.Contains(help, "\n      $ praetor "+c.name):
			t.Errorf("%s -h shows no example:\n%s", c.name, help)
		case !c.local && !strings.Contains(help, "-http-addr"):
			t.Errorf("%s -h does not mention -http-addr", c.name)
		}
		for i, line := range strings.Split(help, "\n") {
			if len(line) > 80 {
				t.Errorf("%s -h line %d has %d columns: %s", c.name, i+1, len(line), line)
			}
		}
	}
}

func TestLegacyRPCAddrMapsToHTTPAddr(t *testing.T) {
	for _, test := range []struct{ http, rpc, want string }{
		{"", "", "127.0.0.1:8500"},
		{"", "10.0.0.1:8400", "10.0.0.1:8500"},
		{"", "[::1]:18400", "[::1]:18500"},
		{"10.0.0.2:80", "10.0.0.1:8400", "10.0.0.2:80"}, // -http-addr overrides -rpc-addr
		{"http://10.0.0.2", "", "10.0.0.2:8500"},
		{"", "10.0.0.1", ""},
		{"", "10.0.0.1:http", ""},
		{"", "10.0.0.1:65500", ""},
		{"unix:///run/agent.sock", "", "unix"},
		{"unix://", "", ""},
	} {
		t.Setenv("CONSUL_HTTP_ADDR", "")
		c := connection{address: test.http, rpcAddress: test.rpc}
		cl, err := c.newClient(new(flag.FlagSet))
		switch {
		case test.want == "" && err == nil:
			t.Errorf("%q, %q: got %s, want an error", test.http, test.rpc, cl.Address())
		case test.want != "" && (err != nil || cl.Address() != test.want):
			t.Errorf("%q, %q: got %v, %v, want %s", test.http, test.rpc, cl, err, test.want)
		}
	}
}

// Without flags, the agent's address and the token come from the environment.
func TestConnectionSettingsFromEnvironment(t *testing.T) {
	var tokens []string
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		tokens = append(tokens, r.Header.Get("X-Consul-Token"))
		fmt.Fprint(w, `["dc9"]`)
	}))
	defer srv.Close()
	t.Setenv("CONSUL_HTTP_ADDR", srv.URL)
	t.Setenv("CONSUL_HTTP_TOKEN", "secret")
	var stdout, stderr bytes.Buffer
	code := run(t.Context(), []string{"catalog", "datacenters"}, newStreams(nil, &stdout, &stderr))
	if code != 0 || stdout.String() != "dc9\n" || len(tokens) != 1 || tokens[0] != "secret" {
		t.Errorf("exit %d, %q, %q, tokens %q", code, stdout.String(), stderr.String(), tokens)
	}
}
