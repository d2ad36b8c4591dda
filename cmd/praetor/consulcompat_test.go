package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"praetor/api"
	"praetor/api/archive"
	"praetor/internal/dev/process"
	"praetor/internal/lib/hcl"
)

// Scripts and the consul CLI expect these responses from a single server.
func TestSingleServerRespondsLikeConsul(t *testing.T) {
	t.Parallel()
	p := process.StartAgent(t, "-dev", "-node=n1").AwaitReady()
	p.MustDo(200, "PUT", "/v1/agent/check/register", `{"Name": "twin", "AliasNode": "n1"}`)
	for path, want := range map[string]string{
		"/v1/agent/members?ns=team":       `"vsn"`,
		"/v1/coordinate/node/n1":          `"Vec"`,
		"/v1/coordinate/nodes":            `"Vec"`,
		"/v1/operator/raft/configuration": `"LastIndex"`,
	} {
		process.Eventually(t, func() string {
			if got := p.MustDo(200, "GET", path, "").Body; !strings.Contains(got, want) {
				return "want " + want + " in " + got
			}
			return ""
		})
	}
	process.Eventually(t, func() string {
		c := process.GetJSON[map[string]api.Check](p, "/v1/agent/checks")["twin"]
		if c.Status != "passing" || c.Type != "alias" {
			return "the alias check is not passing: " + c.Output
		}
		return ""
	})
	meta, _, err := archive.Read(strings.NewReader(p.MustDo(200, "GET", "/v1/snapshot", "").Body), 1<<20)
	if err != nil || meta.Version != archive.OwnVersion {
		t.Errorf("unexpected snapshot version %d, error %v", meta.Version, err)
	}
}

func TestDebugRecordsEveryPart(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "out")
	ip := startDevAgent(t, "-hcl=enable_debug = true").IP
	if _, stderr, code := runCLI(t, "debug", "-http-addr="+ip, "-duration=1s", "-archive=false", "-output="+dir); code != 0 ||
		stderr != "" {
		t.Fatalf("exit %d: %s", code, stderr)
	}
	for _, name := range strings.Fields(
		"index.json agent.json host.json members.json agent.log profile.prof trace.out */metrics.json */heap.prof */goroutine.prof") {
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
	t.Parallel()
	configDir, _ := filepath.Abs("testdata/production")
	const token = "00000000-0000-4000-8000-000000000001"
	d := newCADir(t)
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
		d.write(name+".json", string(b))
	}
	for format, dir := range map[string]string{".hcl": configDir, ".json": "."} {
		agents := process.NewCluster(t, "", 2)
		for i, role := range []string{"server", "client"} {
			agents[i].Setup = d.enter
			agents[i].Args = []string{"-node=" + role, "-retry-join=" + agents[0].IP,
				"-config-file=" + dir + "/all" + format, "-config-file=" + dir + "/" + role + format}
			agents[i].Start()
		}
		p := agents[1]
		p.AwaitResponse(200, `"rack":"r1"`, "GET", "/v1/health/service/web?passing&token="+token, "")
		p.MustDo(403, "PUT", "/v1/kv/a", "without a token")
	}
}
