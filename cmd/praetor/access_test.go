package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/miekg/dns"
)

// withToken adds a token to a path.
func withToken(secret, path string) string {
	if strings.Contains(path, "?") {
		return path + "&token=" + secret
	}
	return path + "?token=" + secret
}

// awaitResponse repeats a request until the response has the given status and contains
// text. Tests sometimes await the error that a write returns when it is repeated, such
// as 404 for a delete, which shows that an earlier attempt took effect.
func (p *agentProcess) awaitResponse(status int, text, method, path, body string) (resp response) {
	p.t.Helper()
	eventually(p.t, func() string {
		var err error
		if resp, err = p.do(method, path, body); err != nil || resp.status != status || !strings.Contains(resp.body, text) {
			return fmt.Sprintf("%s %s at %s: %d %s %v, want %d with %q", method, path, p.ip, resp.status, resp.body, err, status, text)
		}
		return ""
	})
	return resp
}

// awaitValue waits until key has the given value in the server's local state.
func (p *agentProcess) awaitValue(key, value string) {
	p.t.Helper()
	eventually(p.t, func() string {
		resp, err := p.do("GET", "/v1/kv/"+key+"?raw&stale", "")
		if err != nil || resp.status != 200 || resp.body != value {
			return fmt.Sprintf("%s on %s: %d %q %v", key, p.ip, resp.status, resp.body, err)
		}
		return ""
	})
}

// awaitRcode repeats a DNS query until the response has the given code.
func (p *agentProcess) awaitRcode(rcode int, name string) {
	p.t.Helper()
	eventually(p.t, func() string {
		if r := p.dig(name, dns.TypeA); r.Rcode != rcode {
			return fmt.Sprintf("unexpected DNS response from %s: %v", p.ip, r)
		}
		return ""
	})
}

// newToken creates a token from the JSON in body, authenticating with managementSecret.
func (p *agentProcess) newToken(managementSecret, body string) (token struct{ AccessorID, SecretID string }) {
	p.t.Helper()
	if err := json.Unmarshal([]byte(p.awaitResponse(200, "", "PUT", withToken(managementSecret, "/v1/acl/token"), body).body), &token); err != nil {
		p.t.Fatal(err)
	}
	return token
}

func startAgentAt(t *testing.T, ip, name string, args ...string) *agentProcess {
	return startAgent(t, ip, append([]string{"-node=" + name, "-bind=" + ip, "-client=" + ip, "-data-dir=" + t.TempDir()}, args...)...)
}

func TestBootstrapSecureCluster(t *testing.T) {
	t.Parallel()
	ips := reserveAddrs(t, 4)
	common := []string{"-secure", "-encrypt=AAECAwQFBgcICQoLDA0ODw==", "-log-level=debug", "-retry-join=" + ips[0], "-retry-join=" + ips[1], `-hcl=acl { token_ttl = "1s" }`}
	var servers []*agentProcess
	for i, ip := range ips[:3] {
		servers = append(servers, startAgentAt(t, ip, fmt.Sprint("s", i), append(common, "-server", "-bootstrap-expect=3", slowElections)...))
	}
	client, s := startAgentAt(t, ips[3], "web1", append(common, `-hcl=enable_debug = true`)...).awaitReady(), servers[0].awaitReady()
	root, file := "", filepath.Join(s.flagValue("data-dir"), "management.token")
	eventually(t, func() string {
		b, err := os.ReadFile(file)
		if root = strings.TrimSpace(string(b)); err != nil {
			return err.Error()
		}
		return ""
	})
	client.mustDo(403, "PUT", "/v1/acl/bootstrap", "")
	for _, path := range []string{"/v1/kv/a", "/v1/agent/self", "/debug/pprof/heap"} {
		client.awaitResponse(403, "anonymous token lacks", "GET", path, "")
	}

	// A service is synced to the catalog with its own token. DNS lookups use the
	// agent's DNS token.
	web := s.newToken(root, `{"ServiceIdentities": [{"ServiceName": "web"}]}`)
	node := s.newToken(root, `{"NodeIdentities": [{"NodeName": "web1", "Datacenter": "dc1"}]}`)
	client.awaitResponse(200, "", "PUT", withToken(root, "/v1/agent/token/agent"), `{"Token": "`+node.SecretID+`"}`)
	client.awaitResponse(403, "'service:write'", "PUT", withToken(web.SecretID, "/v1/agent/service/register"), `{"Name": "db"}`)
	client.mustDo(200, "PUT", withToken(web.SecretID, "/v1/agent/service/register"), `{"Name": "web", "Check": {"TTL": "1h", "Status": "passing"}}`)
	s.awaitResponse(200, "service:web", "GET", withToken(root, "/v1/health/service/web"), "")
	for _, p := range []*agentProcess{client, s} {
		p.awaitRcode(dns.RcodeNameError, "web.service.consul")
		p.awaitRcode(dns.RcodeNameError, "web1.node.consul")
		p.mustDo(200, "PUT", withToken(root, "/v1/agent/token/dns"), `{"Token": "`+web.SecretID+`"}`)
		p.awaitRcode(dns.RcodeSuccess, "web.service.consul")
	}

	// A server's default token does not apply to its client agents, and errors mention
	// it.
	for _, p := range servers {
		p.awaitResponse(200, "", "PUT", withToken(root, "/v1/agent/token/default"), `{"Token": "`+node.SecretID+`"}`)
	}
	s.awaitResponse(403, "acl.tokens.default of agent s0", "GET", "/v1/kv/a", "")
	client.awaitResponse(403, "anonymous token lacks", "GET", "/v1/kv/a", "")

	// The agent persists all tokens across a restart.
	log := client.out
	client.kill()
	client.run()
	client.awaitReady().awaitResponse(200, "", "PUT", withToken(web.SecretID, "/v1/agent/check/warn/service:web?note=restarted"), "")
	s.awaitResponse(200, "restarted", "GET", withToken(root, "/v1/health/service/web"), "")
	client.awaitRcode(dns.RcodeSuccess, "web.service.consul")

	// Every server rejects a deleted token immediately. The token's service can still
	// be deregistered.
	backup := s.mustDo(200, "GET", withToken(root, "/v1/snapshot"), "").body
	s.awaitResponse(404, "Cannot find token", "DELETE", withToken(root, "/v1/acl/token/"+web.AccessorID), "")
	for _, p := range append(servers, client) {
		p.mustDo(403, "GET", withToken(web.SecretID, "/v1/catalog/services"), "")
	}
	client.awaitResponse(403, "ACL not found", "GET", withToken(web.SecretID, "/v1/agent/services"), "")
	client.awaitRcode(dns.RcodeServerFailure, "web.service.consul")
	client.awaitResponse(200, "", "PUT", withToken(root, "/v1/agent/service/deregister/web"), "")
	s.awaitResponse(200, `"Services":{}`, "GET", withToken(root, "/v1/catalog/node/web1"), "")
	s.awaitResponse(200, "", "PUT", withToken(root, "/v1/snapshot"), backup)
	client.awaitResponse(200, "", "GET", withToken(web.SecretID, "/v1/catalog/services"), "")

	// With all servers down, cached tokens keep working and unknown tokens are
	// rejected.
	for _, p := range servers {
		p.kill()
	}
	self := client.mustDo(200, "GET", withToken(root, "/v1/agent/self"), "").body
	client.mustDo(403, "GET", withToken("guess", "/v1/agent/self"), "")

	checkNoLeakedSecrets(t, self+log.String(), append(servers, client), root, web.SecretID, node.SecretID)
}

// checkNoLeakedSecrets checks that no secret appears in text, in the agents' logs, or
// in files that other users can read.
func checkNoLeakedSecrets(t *testing.T, text string, agents []*agentProcess, secrets ...string) {
	for _, secret := range secrets {
		for _, p := range agents {
			if strings.Contains(text+p.out.String(), secret) {
				t.Errorf("secret %s appears in a log or a response", secret)
			}
			filepath.Walk(p.flagValue("data-dir"), func(path string, info os.FileInfo, _ error) error {
				if b, _ := os.ReadFile(path); info != nil && strings.Contains(string(b), secret) && info.Mode()&0o077 != 0 {
					t.Errorf("%s contains a secret but has mode %v", path, info.Mode())
				}
				return nil
			})
		}
	}
}
