package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"praetor/internal/dev/process"
)

// withToken adds a token to a path.
func withToken(secret, path string) string {
	if strings.Contains(path, "?") {
		return path + "&token=" + secret
	}
	return path + "?token=" + secret
}

// awaitValue waits until key has the given value in the server's local state.
func awaitValue(p *process.Agent, key, value string) {
	p.T.Helper()
	process.Eventually(p.T, func() string {
		resp, err := p.Do("GET", "/v1/kv/"+key+"?raw&stale", "")
		if err != nil || resp.Status != 200 || resp.Body != value {
			return fmt.Sprintf("%s on %s: %d %q %v", key, p.IP, resp.Status, resp.Body, err)
		}
		return ""
	})
}

// awaitRcode repeats a DNS query until the response has the given code.
func awaitRcode(p *process.Agent, rcode int, name string) {
	p.T.Helper()
	process.Eventually(p.T, func() string {
		if r := dig(p, name, dns.TypeA); r.Rcode != rcode {
			return fmt.Sprintf("unexpected DNS response from %s: %v", p.IP, r)
		}
		return ""
	})
}

// newToken creates a token from the JSON in body, authenticating with managementSecret.
func newToken(p *process.Agent, managementSecret, body string) (token struct{ AccessorID, SecretID string }) {
	p.T.Helper()
	if err := json.Unmarshal([]byte(p.AwaitResponse(200, "", "PUT", withToken(managementSecret, "/v1/acl/token"), body).Body),
		&token); err != nil {
		p.T.Fatal(err)
	}
	return token
}

func TestBootstrapSecureCluster(t *testing.T) {
	t.Parallel()
	common := []string{"-secure", "-encrypt=AAECAwQFBgcICQoLDA0ODw==", "-log-level=debug",
		`-hcl=acl { token_ttl = "1s" }`}
	servers := process.StartCluster(t, 3, common...)
	s := servers[0]
	client := process.StartAgent(t, append(common, "-node=web1", "-retry-join="+s.IP, `-hcl=enable_debug = true`)...)
	client.AwaitReady()
	root := strings.TrimSpace(awaitFile(t, filepath.Join(s.Flag("data-dir"), "management.token"), "-")) // a UUID
	client.MustDo(403, "PUT", "/v1/acl/bootstrap", "")
	for _, path := range []string{"/v1/kv/a", "/v1/agent/self", "/debug/pprof/heap"} {
		client.AwaitResponse(403, "anonymous token lacks", "GET", path, "")
	}

	// A service is synced to the catalog with its own token. DNS lookups use the
	// agent's DNS token.
	web := newToken(s, root, `{"ServiceIdentities": [{"ServiceName": "web"}]}`)
	node := newToken(s, root, `{"NodeIdentities": [{"NodeName": "web1", "Datacenter": "dc1"}]}`)
	client.AwaitResponse(200, "", "PUT", withToken(root, "/v1/agent/token/agent"), `{"Token": "`+node.SecretID+`"}`)
	client.AwaitResponse(403, "'service:write'", "PUT", withToken(web.SecretID, "/v1/agent/service/register"), `{"Name": "db"}`)
	client.MustDo(200, "PUT", withToken(web.SecretID, "/v1/agent/service/register"),
		`{"Name": "web", "Check": {"TTL": "1h", "Status": "passing"}}`)
	s.AwaitResponse(200, "service:web", "GET", withToken(root, "/v1/health/service/web"), "")
	for _, p := range []*process.Agent{client, s} {
		awaitRcode(p, dns.RcodeNameError, "web.service.consul")
		awaitRcode(p, dns.RcodeNameError, "web1.node.consul")
		p.MustDo(200, "PUT", withToken(root, "/v1/agent/token/dns"), `{"Token": "`+web.SecretID+`"}`)
		awaitRcode(p, dns.RcodeSuccess, "web.service.consul")
	}

	// A server's default token does not apply to its client agents, and errors mention
	// it.
	for _, p := range servers {
		p.AwaitResponse(200, "", "PUT", withToken(root, "/v1/agent/token/default"), `{"Token": "`+node.SecretID+`"}`)
	}
	s.AwaitResponse(403, "acl.tokens.default of agent s1", "GET", "/v1/kv/a", "")
	client.AwaitResponse(403, "anonymous token lacks", "GET", "/v1/kv/a", "")

	// The agent persists all tokens across a restart.
	firstRun := client.Process
	client.Kill()
	client.Start().AwaitReady()
	client.AwaitResponse(200, "", "PUT", withToken(web.SecretID, "/v1/agent/check/warn/service:web?note=restarted"), "")
	s.AwaitResponse(200, "restarted", "GET", withToken(root, "/v1/health/service/web"), "")
	awaitRcode(client, dns.RcodeSuccess, "web.service.consul")

	// Every server rejects a deleted token immediately. The token's service can still
	// be deregistered.
	backup := s.MustDo(200, "GET", withToken(root, "/v1/snapshot"), "").Body
	s.AwaitResponse(404, "Cannot find token", "DELETE", withToken(root, "/v1/acl/token/"+web.AccessorID), "")
	for _, p := range append(servers, client) {
		p.MustDo(403, "GET", withToken(web.SecretID, "/v1/catalog/services"), "")
	}
	client.AwaitResponse(403, "ACL not found", "GET", withToken(web.SecretID, "/v1/agent/services"), "")
	awaitRcode(client, dns.RcodeServerFailure, "web.service.consul")
	client.AwaitResponse(200, "", "PUT", withToken(root, "/v1/agent/service/deregister/web"), "")
	s.AwaitResponse(200, `"Services":{}`, "GET", withToken(root, "/v1/catalog/node/web1"), "")
	s.AwaitResponse(200, "", "PUT", withToken(root, "/v1/snapshot"), backup)
	client.AwaitResponse(200, "", "GET", withToken(web.SecretID, "/v1/catalog/services"), "")

	// With all servers down, cached tokens keep working and unknown tokens are
	// rejected.
	for _, p := range servers {
		p.Kill()
	}
	self := client.MustDo(200, "GET", withToken(root, "/v1/agent/self"), "").Body
	client.MustDo(403, "GET", withToken("guess", "/v1/agent/self"), "")

	checkNoLeakedSecrets(t, self+firstRun.Output(), append(servers, client), root, web.SecretID, node.SecretID)
}

// checkNoLeakedSecrets checks that no secret appears in text, in the agents' logs, or
// in files that other users can read.
func checkNoLeakedSecrets(t *testing.T, text string, agents process.Cluster, secrets ...string) {
	for _, secret := range secrets {
		for _, p := range agents {
			if strings.Contains(text+p.Output(), secret) {
				t.Errorf("secret %s appears in a log or a response", secret)
			}
			filepath.Walk(p.Flag("data-dir"), func(path string, info os.FileInfo, _ error) error {
				if b, _ := os.ReadFile(path); info != nil && strings.Contains(string(b), secret) && info.Mode()&0o077 != 0 {
					t.Errorf("%s contains a secret but has mode %v", path, info.Mode())
				}
				return nil
			})
		}
	}
}
