package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"praetor/api"
	"praetor/api/archive"
	"praetor/internal/lib/hcl"
)

// Scripts and the consul CLI expect these responses from a single server.
func TestSingleServerRespondsLikeConsul(t *testing.T) {
	t.Parallel()
	ip := reserveAddrs(t, 1)[0]
	p := startAgent(t, ip, "-dev", "-node=n1", "-bind="+ip, "-client="+ip).awaitReady()
	p.mustDo(200, "PUT", "/v1/agent/check/register", `{"Name": "twin", "AliasNode": "n1"}`)
	for path, want := range map[string]string{
		"/v1/agent/members?ns=team":       `"vsn"`,
		"/v1/coordinate/node/n1":          `"Vec"`,
		"/v1/coordinate/nodes":            `"Vec"`,
		"/v1/operator/raft/configuration": `"LastIndex"`,
	} {
		eventually(t, func() string {
			if got := p.mustDo(200, "GET", path, "").body; !strings.Contains(got, want) {
				return "want " + want + " in " + got
			}
			return ""
		})
	}
	eventually(t, func() string {
		if c := getJSON[map[string]api.Check](p, "/v1/agent/checks")["twin"]; c.Status != "passing" || c.Type != "alias" {
			return "the alias check is not passing: " + c.Output
		}
		return ""
	})
	meta, _, err := archive.Read(strings.NewReader(p.mustDo(200, "GET", "/v1/snapshot", "").body), 1<<20)
	if err != nil || meta.Version != archive.OwnVersion {
		t.Errorf("unexpected snapshot version %d, error %v", meta.Version, err)
	}
}

func TestDebugRecordsEveryPart(t *testing.T) {
	t.Parallel()
	ip, dir := reserveAddrs(t, 1)[0], filepath.Join(t.TempDir(), "out")
	startAgent(t, ip, "-dev", "-bind="+ip, "-client="+ip, "-hcl=enable_debug = true").awaitReady()
	if _, stderr, code := runCLI(t, "debug", "-http-addr="+ip, "-duration=1s", "-archive=false", "-output="+dir); code != 0 || stderr != "" {
		t.Fatalf("exit %d: %s", code, stderr)
	}
	for _, name := range strings.Fields("index.json agent.json host.json members.json agent.log profile.prof trace.out */metrics.json */heap.prof */goroutine.prof") {
		found, _ := filepath.Glob(filepath.Join(dir, name))
		if len(found) == 0 {
			t.Errorf("%s is missing", name)
		} else if b, _ := os.ReadFile(found[0]); len(b) == 0 && name != "agent.log" {
			t.Errorf("%s is empty", name)
		}
	}
}

// The configuration enables TLS, ACLs, gossip encryption and the service mesh.
func TestConsulProductionConfigStartsUnchanged(t *testing.T) {
	binaryPath(t) // build before changing directory
	configDir, _ := filepath.Abs("testdata/production")
	t.Chdir(t.TempDir())
	runCLI(t, "tls", "ca", "create")
	runCLI(t, "tls", "cert", "create", "-server")
	for _, name := range []string{"all", "server", "client"} {
		text, err := os.ReadFile(filepath.Join(configDir, name+".hcl"))
		if err != nil {
			t.Fatal(err)
		}
		tree, err := hcl.Parse(text)
		if err != nil {
			t.Fatal(err)
		}
		b, _ := json.Marshal(tree)
		if err := os.WriteFile(name+".json", b, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for format, dir := range map[string]string{".hcl": configDir, ".json": "."} {
		ips := reserveAddrs(t, 2)
		var p *agentProcess
		for i, role := range []string{"server", "client"} {
			p = startAgent(t, ips[i], "-node="+role, "-bind="+ips[i], "-client="+ips[i], "-retry-join="+ips[0], "-data-dir="+t.TempDir(),
				"-config-file="+dir+"/all"+format, "-config-file="+dir+"/"+role+format)
		}
		eventually(t, func() string {
			resp, _ := p.do("GET", "/v1/health/service/web?passing&token=00000000-0000-4000-8000-000000000001", "")
			if !strings.Contains(resp.body, `"rack":"r1"`) {
				return format + ": no passing service in " + resp.body
			}
			return ""
		})
		p.mustDo(403, "PUT", "/v1/kv/a", "without a token")
	}
}
