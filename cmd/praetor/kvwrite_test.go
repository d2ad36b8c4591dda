package main

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"

	"praetor/api"
	"praetor/api/apitest"
	"praetor/kv"
)

// A key's flags mark it as a lock, so `kv put` must preserve them when it acquires or
// releases the lock.
func TestManualLockPreservesFlags(t *testing.T) {
	srv := httptest.NewServer(api.New(api.Config{Datacenter: "dc1", Store: apitest.NewStore(), Agent: &apitest.Agent{}}))
	defer srv.Close()
	praetor := func(command string, args ...string) string {
		var stdout, stderr bytes.Buffer
		line := append(strings.Fields(command), "-http-addr="+srv.URL)
		if run(t.Context(), append(line, args...), newStreams(strings.NewReader(""), &stdout, &stderr)) != 0 {
			t.Fatalf("%s %q: %s", command, args, stderr.String())
		}
		return strings.TrimSpace(stdout.String())
	}
	registerInCatalog(t, srv.URL, `{"Node": "n1", "Address": "10.0.0.1"}`)
	praetor("kv put", "-flags=42", "l", "x")
	id := praetor("session create", "-checks=false")
	for _, test := range []struct{ option, flags string }{{"-acquire", "42"}, {"-release", "42"}, {"-acquire -flags=7", "7"}} {
		praetor("kv put "+test.option, "-session="+id, "l", "")
		if got := praetor("kv get", "-detailed", "l"); !strings.Contains(got, "Flags            "+test.flags+"\n") {
			t.Errorf("after kv put %s:\n%s", test.option, got)
		}
	}
}

// If the agent rejects a key partway through an import, the error names the key and
// reports how many were imported.
func TestFailedImportReportsProgress(t *testing.T) {
	srv := httptest.NewServer(api.New(api.Config{Datacenter: "dc1", Store: apitest.NewStore(), Agent: &apitest.Agent{}}))
	defer srv.Close()
	large := base64.StdEncoding.EncodeToString(make([]byte, kv.DefaultMaxValue+1))
	in := fmt.Sprintf(`[{"key": "i1", "value": ""}, {"key": "i2", "value": %q}, {"key": "i3", "value": ""}]`, large)
	var stdout, stderr bytes.Buffer
	code := run(t.Context(), []string{"kv", "import", "-http-addr=" + srv.URL, "-"}, newStreams(strings.NewReader(in), &stdout, &stderr))
	want := "Error! key i2: Request body is too large: the limit is 524288 bytes; 1 of 3 completed\n"
	if code != 1 || stdout.String() != "Imported: i1\n" || stderr.String() != want {
		t.Errorf("exit %d, %q\n%s\nwant\n%s", code, stdout.String(), stderr.String(), want)
	}
}
