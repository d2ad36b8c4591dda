package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"praetor/internal/dev/process"
)

// testBasicCommands runs the commands that do not involve locks against an agent.
func testBasicCommands(t *testing.T, p *process.Agent) {
	addrFlag, dir := p.AddrFlag(), t.TempDir()
	mustSucceed(t, "Success", "kv", "put", addrFlag, "x/a", "1")
	mustSucceed(t, "Success", "kv", "put", addrFlag, "-flags=7", "x/b/c", "2")
	file := filepath.Join(dir, "x.json")
	if err := os.WriteFile(file, []byte(mustSucceed(t, `"x/b/c"`, "kv", "export", addrFlag, "x/")), 0o600); err != nil {
		t.Fatal(err)
	}
	mustSucceed(t, "Imported: copy/x/a", "kv", "import", addrFlag, "-prefix=copy/", "@"+file)
	mustSucceed(t, "x/b/\n", "kv", "get", addrFlag, "-keys", "x/")
	mustSucceed(t, "Flags            7", "kv", "get", addrFlag, "-recurse", "-detailed", "copy/")
	mustSucceed(t, "MQ==", "kv", "get", addrFlag, "-base64", "x/a")
	mustSucceed(t, "Success", "kv", "delete", addrFlag, "-recurse", "copy/")

	mustSucceed(t, "Registered service: web", "services", "register", addrFlag, "-name=web", "-port=80", "-tag=v1")
	mustSucceed(t, "is now enabled", "maint", addrFlag, "-enable", "-service=web", "-reason=why")
	mustSucceed(t, "Reason: why", "maint", addrFlag)
	mustSucceed(t, "is now disabled", "maint", addrFlag, "-disable", "-service=web")
	process.Eventually(t, func() string {
		if out, _, _ := runCLI(t, "catalog", "services", "-tags", addrFlag); !strings.Contains(out, "web ") ||
			!strings.Contains(out, " v1") {
			return "web is not in the catalog: " + out
		}
		return ""
	})
	mustSucceed(t, "dc1", "catalog", "nodes", addrFlag, "-near=_agent", "-service=web")
	mustSucceed(t, "s1", "catalog", "nodes", addrFlag, "-detailed", `-filter=Node == "s1"`)
	mustSucceed(t, `"ServiceTags"`, "watch", addrFlag, "-type=checks", "-state=any")
	mustSucceed(t, `"web"`, "watch", addrFlag, "-type=service", "-service=web", "-tag=v1")
	mustSucceed(t, `"web"`, "watch", addrFlag, "-type=services")
	mustSucceed(t, `"client"`, "watch", addrFlag, "-type=nodes")

	// The handler runs for the initial state and for every change.
	outFile := filepath.Join(dir, "seen")
	startBackground(t, "watch", addrFlag, "-type=keyprefix", "-prefix=x/", "cat >> "+outFile)
	for _, value := range []string{"a", "b/c", "new"} {
		awaitFile(t, outFile, `"Key":"x/`+value+`"`)
		mustSucceed(t, "Success", "kv", "put", addrFlag, "x/new", value)
	}
	m := startBackground(t, "monitor", addrFlag, "-log-level=debug")
	process.Eventually(t, func() string {
		mustSucceed(t, "triggered", "reload", addrFlag)
		if m.Output() == "" {
			return "monitor has printed nothing"
		}
		return ""
	})
	mustSucceed(t, "Deregistered service: web", "services", "deregister", addrFlag, "-id=web")
	mustSucceed(t, "Success", "kv", "delete", addrFlag, "-recurse", "x/")
}
