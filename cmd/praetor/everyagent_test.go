package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// testBasicCommands runs the commands that do not involve locks against an agent.
func testBasicCommands(t *testing.T, p *agentProcess) {
	addrFlag, dir := "-http-addr="+p.ip+":8500", t.TempDir()
	mustRun := func(want string, args ...string) string {
		t.Helper()
		out, stderr, code := runCLI(t, args...)
		if code != 0 || !strings.Contains(out, want) {
			t.Errorf("%s: %q: exit %d, want %q\n%s%s", p.ip, args, code, want, out, stderr)
		}
		return out
	}
	mustRun("Success", "kv", "put", addrFlag, "x/a", "1")
	mustRun("Success", "kv", "put", addrFlag, "-flags=7", "x/b/c", "2")
	file := filepath.Join(dir, "x.json")
	if err := os.WriteFile(file, []byte(mustRun(`"x/b/c"`, "kv", "export", addrFlag, "x/")), 0o600); err != nil {
		t.Fatal(err)
	}
	mustRun("Imported: copy/x/a", "kv", "import", addrFlag, "-prefix=copy/", "@"+file)
	mustRun("x/b/\n", "kv", "get", addrFlag, "-keys", "x/")
	mustRun("Flags            7", "kv", "get", addrFlag, "-recurse", "-detailed", "copy/")
	mustRun("MQ==", "kv", "get", addrFlag, "-base64", "x/a")
	mustRun("Success", "kv", "delete", addrFlag, "-recurse", "copy/")

	mustRun("Registered service: web", "services", "register", addrFlag, "-name=web", "-port=80", "-tag=v1")
	mustRun("is now enabled", "maint", addrFlag, "-enable", "-service=web", "-reason=why")
	mustRun("Reason: why", "maint", addrFlag)
	mustRun("is now disabled", "maint", addrFlag, "-disable", "-service=web")
	eventually(t, func() string {
		if out, _, _ := runCLI(t, "catalog", "services", "-tags", addrFlag); !strings.Contains(out, "web ") || !strings.Contains(out, " v1") {
			return "web is not in the catalog: " + out
		}
		return ""
	})
	mustRun("dc1", "catalog", "nodes", addrFlag, "-near=_agent", "-service=web")
	mustRun("s1", "catalog", "nodes", addrFlag, "-detailed", `-filter=Node == "s1"`)
	mustRun(`"ServiceTags"`, "watch", addrFlag, "-type=checks", "-state=any")
	mustRun(`"web"`, "watch", addrFlag, "-type=service", "-service=web", "-tag=v1")
	mustRun(`"web"`, "watch", addrFlag, "-type=services")
	mustRun(`"client"`, "watch", addrFlag, "-type=nodes")

	// The handler runs for the initial state and for every change.
	outFile := filepath.Join(dir, "seen")
	w := startBackground(t, "watch", addrFlag, "-type=keyprefix", "-prefix=x/", "cat >> "+outFile)
	for _, value := range []string{"a", "b/c", "new"} {
		eventually(t, func() string {
			b, _ := os.ReadFile(outFile)
			if !strings.Contains(string(b), `"Key":"x/`+value+`"`) {
				return "the handler was not run: " + string(b) + w.out.String()
			}
			return ""
		})
		mustRun("Success", "kv", "put", addrFlag, "x/new", value)
	}
	m := startBackground(t, "monitor", addrFlag, "-log-level=debug")
	eventually(t, func() string {
		mustRun("triggered", "reload", addrFlag)
		if m.out.String() == "" {
			return "monitor has printed nothing"
		}
		return ""
	})
	mustRun("Deregistered service: web", "services", "deregister", addrFlag, "-id=web")
	mustRun("Success", "kv", "delete", addrFlag, "-recurse", "x/")
}
