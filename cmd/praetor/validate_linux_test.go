package main

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"praetor/internal/dev/testdepth"
	"praetor/internal/localcatalog"
)

// runValidate runs 'praetor validate' on a file and returns the exit code and standard
// error.
func runValidate(t *testing.T, name string) (int, string) {
	var stdout, stderr bytes.Buffer
	code := run(t.Context(), []string{"validate", name}, newStreams(strings.NewReader(""), &stdout, &stderr))
	return code, stderr.String()
}

func TestValidateEnforcesServiceLimit(t *testing.T) {
	t.Parallel()
	testdepth.SkipIfShort(t, "validates 16,000 services")
	services := make([]string, localcatalog.MaxServices+2)
	for i := range services {
		services[i] = fmt.Sprintf(`{"name": "s%d"}`, i)
	}
	for n, want := range map[int]string{
		localcatalog.MaxServices: "",
		len(services): `Error! service "s8192": this agent has reached its limit of 8192 services; ` +
			"definitions that the agent cannot use: 2\n",
	} {
		name := filepath.Join(t.TempDir(), "many.json")
		if err := os.WriteFile(name, []byte(`{"services": [`+strings.Join(services[:n], ",")+"]}"), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, stderr := runValidate(t, name); stderr != want {
			t.Errorf("%d services: %q, want %q", n, stderr, want)
		}
	}
}

// Nothing writes to the pipe, so reading it would block forever.
func TestValidateRejectsNamedPipe(t *testing.T) {
	name := filepath.Join(t.TempDir(), "pipe.json")
	if err := syscall.Mkfifo(name, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{name, filepath.Dir(name)} {
		if code, stderr := runValidate(t, path); code != 1 || !strings.Contains(stderr, "pipe.json is a named pipe") {
			t.Errorf("%s: exit %d, %q", path, code, stderr)
		}
	}
}

func TestValidateAcceptsByteOrderMark(t *testing.T) {
	name := filepath.Join(t.TempDir(), "windows.json")
	if err := os.WriteFile(name, []byte("\xef\xbb\xbf{\"service\": {\"name\": \"web\"}}\r\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if code, stderr := runValidate(t, name); code != 0 {
		t.Errorf("exit %d, %s", code, stderr)
	}
}
