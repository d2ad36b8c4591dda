package conformance

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"praetor/internal/dev/process"
)

const (
	libraryModule = "github.com/hashicorp/consul/api"
	helperModule  = "github.com/hashicorp/consul/sdk@v0.16.1" // starts the agents for the library's tests
)

// TestLibrary runs the client library's own tests against praetor instead of consul. It
// skips the tests listed in leftout.txt. Only the tests in retried.txt get more than
// one attempt.
func TestLibrary(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts an agent for each of more than 100 tests")
	}
	dir := t.TempDir()
	copyModule(t, libraryModule, filepath.Join(dir, "api")) // its go.mod looks for the helper in ../sdk
	copyModule(t, helperModule, filepath.Join(dir, "sdk"))
	patchHelper(t, filepath.Join(dir, "sdk", "testutil"))
	writeCertificates(t, filepath.Join(dir, "test"))
	if err := os.Symlink(praetorBinary(t), filepath.Join(dir, "consul")); err != nil {
		t.Fatal(err)
	}
	run := func(name string, args ...string) (out string, code int) {
		c := exec.Command(name, args...)
		c.Dir = filepath.Join(dir, "api")
		c.Env = append(os.Environ(), "GOFLAGS=-mod=mod "+os.Getenv("GOFLAGS"), "TMPDIR="+dir,
			"PATH="+dir+string(filepath.ListSeparator)+os.Getenv("PATH"))
		// Go's HTTP/2 client sometimes loses the TLS alert that one test expects.
		c.Env = append(c.Env, "GODEBUG=http2client=0")
		p := process.Background(t, c)
		<-p.Done()    // -test.timeout limits the run
		p.KillGroup() // a test that panics leaves agents behind
		return p.Output(), p.Wait(t)
	}
	if out, code := run("go", "test", "-c", "-o", "tests", "."); code != 0 {
		t.Fatal(out)
	}
	list, code := run("./tests", "-test.list=^Test")
	pending := slices.DeleteFunc(strings.Fields(list), regexp.MustCompile(skipPattern(t)).MatchString)
	if code != 0 || len(pending) < 100 {
		t.Fatalf("found %d tests, want at least 100; exit code %d\n%s", len(pending), code, list)
	}
	// runAndListFailures runs tests in one process. It returns those that did not pass,
	// and the output.
	runAndListFailures := func(names ...string) ([]string, string) {
		out, _ := run("./tests", "-test.v", "-test.parallel=8", "-test.timeout=20m", "-test.run=^("+strings.Join(names, "|")+")$")
		return slices.DeleteFunc(names, func(name string) bool {
			return strings.Contains(out, "--- PASS: "+name+" (") || strings.Contains(out, "--- SKIP: "+name+" (")
		}), out
	}
	retried := listedTests(t, "retried.txt")
	once := slices.DeleteFunc(pending, func(name string) bool { return slices.Contains(retried, name) })
	if failed, out := runAndListFailures(once...); len(failed) > 0 {
		t.Errorf("%v did not pass:\n%s", failed, out)
	}
	const attempts = 3
	var out string
	for i := 1; len(retried) > 0; i++ {
		if i > attempts {
			t.Fatalf("%v did not pass in %d attempts:\n%s", retried, attempts, out)
		}
		t.Logf("attempt %d: %v", i, retried)
		retried, out = runAndListFailures(retried...)
	}
}

// copyModule copies a module to a writable directory.
func copyModule(t *testing.T, module, to string) {
	t.Helper()
	out, err := process.Output(t.Context(), "", "go", "mod", "download", "-json", module)
	var m struct{ Dir string }
	if err == nil {
		err = json.Unmarshal([]byte(out), &m)
	}
	if err == nil {
		err = os.CopyFS(to, os.DirFS(m.Dir))
	}
	if err != nil {
		t.Fatalf("%s: %v", module, err)
	}
}

// patchHelper changes what the test helper waits for. The tests themselves are not
// modified.
func patchHelper(t *testing.T, dir string) {
	// Don't wait for service mesh certificates.
	insertAfter(t, dir+"/server.go", "WaitForActiveCARoot(t testing.TB) {", "if t != nil { return }")
	// On a busy machine, an agent may take more than two seconds to start, and a
	// condition more than seven seconds to become true.
	insertAfter(t, dir+"/server.go", "for !time.Now().After(deadline)", "|| failed && time.Since(deadline) < 20*time.Second")
	insertAfter(t, dir+"/retry/retryer.go", "Timeout: 7 * time.Second", "* 4")
}

// insertAfter inserts text into a file after the first occurrence of marker.
func insertAfter(t *testing.T, file, marker, text string) {
	t.Helper()
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	before, after, found := strings.Cut(string(b), marker)
	if !found {
		t.Fatalf("%s does not contain %s", file, marker)
	}
	if err := os.Chmod(file, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file, []byte(before+marker+text+after), 0o600); err != nil {
		t.Fatal(err)
	}
}

// skipPattern returns a regular expression that matches the tests listed in
// leftout.txt.
func skipPattern(t *testing.T) string {
	return "^(" + strings.Join(listedTests(t, "leftout.txt"), "|") + ")"
}

// listedTests returns the names in a file whose lines hold a name and a reason.
func listedTests(t *testing.T, file string) []string {
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for line := range strings.Lines(string(b)) {
		if name, reason, _ := strings.Cut(strings.TrimSpace(line), " "); name != "" && name != "#" {
			if strings.TrimSpace(reason) == "" {
				t.Errorf("%s gives no reason for %s", file, name)
			}
			names = append(names, name)
		}
	}
	return names
}
