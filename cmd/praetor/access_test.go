package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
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

// comesTo repeats a request until its answer has the status and contains the text.
func (p *process) comesTo(status int, text, method, path, body string) (a answer) {
	p.t.Helper()
	eventually(p.t, func() string {
		var err error
		if a, err = p.do(method, path, body); err != nil || a.status != status || !strings.Contains(a.body, text) {
			return fmt.Sprintf("%s %s at %s: %d %s %v, want %d with %q", method, path, p.ip, a.status, a.body, err, status, text)
		}
		return ""
	})
	return a
}

// digComesTo repeats a DNS question until its answer has the code.
func (p *process) digComesTo(rcode int, name string) {
	p.t.Helper()
	eventually(p.t, func() string {
		if r := p.dig(name, dns.TypeA); r.Rcode != rcode {
			return fmt.Sprintf("at %s: %v", p.ip, r)
		}
		return ""
	})
}

// newToken creates a token.
func (p *process) newToken(root, body string) (token struct{ AccessorID, SecretID string }) {
	p.t.Helper()
	if err := json.Unmarshal([]byte(p.comesTo(200, "", "PUT", withToken(root, "/v1/acl/token"), body).body), &token); err != nil {
		p.t.Fatal(err)
	}
	return token
}

func agentAt(t *testing.T, ip, name string, args ...string) *process {
	return start(t, ip, append([]string{"-node=" + name, "-bind=" + ip, "-client=" + ip, "-data-dir=" + t.TempDir()}, args...)...)
}

const mayDoAll = `{"Policies": [{"Name": "global-management"}]}`

func TestASecureClusterFromAnEmptyDisk(t *testing.T) {
	t.Parallel()
	ips := ownAddrs(t, 4)
	common := []string{"-secure", "-encrypt=AAECAwQFBgcICQoLDA0ODw==", "-log-level=debug", "-retry-join=" + ips[0], "-retry-join=" + ips[1], `-hcl=acl { token_ttl = "1s" }`}
	var servers []*process
	for i, ip := range ips[:3] {
		servers = append(servers, agentAt(t, ip, fmt.Sprint("s", i), append(common, "-server", "-bootstrap-expect=3", slowElections)...))
	}
	client, s := agentAt(t, ips[3], "web1", append(common, `-hcl=enable_debug = true`)...).ready(), servers[0].ready()
	root, file := "", filepath.Join(s.option("data-dir"), "management.token")
	eventually(t, func() string {
		b, err := os.ReadFile(file)
		if root = strings.TrimSpace(string(b)); err != nil {
			return err.Error()
		}
		return ""
	})
	client.must(403, "PUT", "/v1/acl/bootstrap", "")
	for _, path := range []string{"/v1/kv/a", "/v1/agent/self", "/debug/pprof/heap"} {
		client.comesTo(403, "anonymous token lacks", "GET", path, "")
	}

	// A service reaches the catalog with its own token, and DNS with that of the agent.
	web := s.newToken(root, `{"ServiceIdentities": [{"ServiceName": "web"}]}`)
	node := s.newToken(root, `{"NodeIdentities": [{"NodeName": "web1", "Datacenter": "dc1"}]}`)
	client.comesTo(200, "", "PUT", withToken(root, "/v1/agent/token/agent"), `{"Token": "`+node.SecretID+`"}`)
	client.comesTo(403, "'service:write'", "PUT", withToken(web.SecretID, "/v1/agent/service/register"), `{"Name": "db"}`)
	client.must(200, "PUT", withToken(web.SecretID, "/v1/agent/service/register"), `{"Name": "web", "Check": {"TTL": "1h", "Status": "passing"}}`)
	s.comesTo(200, "service:web", "GET", withToken(root, "/v1/health/service/web"), "")
	for _, p := range []*process{client, s} {
		p.digComesTo(dns.RcodeNameError, "web.service.consul")
		p.digComesTo(dns.RcodeNameError, "web1.node.consul")
		p.must(200, "PUT", withToken(root, "/v1/agent/token/dns"), `{"Token": "`+web.SecretID+`"}`)
		p.digComesTo(dns.RcodeSuccess, "web.service.consul")
	}

	// The default token of a server is not that of its clients. An error names it.
	for _, p := range servers {
		p.comesTo(200, "", "PUT", withToken(root, "/v1/agent/token/default"), `{"Token": "`+node.SecretID+`"}`)
	}
	s.comesTo(403, "acl.tokens.default of agent s0", "GET", "/v1/kv/a", "")
	client.comesTo(403, "anonymous token lacks", "GET", "/v1/kv/a", "")

	// The agent keeps all tokens over a restart.
	log := client.out
	client.kill()
	client.run()
	client.ready().comesTo(200, "", "PUT", withToken(web.SecretID, "/v1/agent/check/warn/service:web?note=restarted"), "")
	s.comesTo(200, "restarted", "GET", withToken(root, "/v1/health/service/web"), "")
	client.digComesTo(dns.RcodeSuccess, "web.service.consul")

	// A deleted token is refused by every server at once. Its service can still be removed.
	backup := s.must(200, "GET", withToken(root, "/v1/snapshot"), "").body
	s.comesTo(404, "Cannot find token", "DELETE", withToken(root, "/v1/acl/token/"+web.AccessorID), "")
	for _, p := range append(servers, client) {
		p.must(403, "GET", withToken(web.SecretID, "/v1/catalog/services"), "")
	}
	client.comesTo(403, "ACL not found", "GET", withToken(web.SecretID, "/v1/agent/services"), "")
	client.digComesTo(dns.RcodeServerFailure, "web.service.consul")
	client.comesTo(200, "", "PUT", withToken(root, "/v1/agent/service/deregister/web"), "")
	s.comesTo(200, `"Services":{}`, "GET", withToken(root, "/v1/catalog/node/web1"), "")
	s.comesTo(200, "", "PUT", withToken(root, "/v1/snapshot"), backup)
	client.comesTo(200, "", "GET", withToken(web.SecretID, "/v1/catalog/services"), "")

	// Without servers, known tokens go on and unknown ones stay out.
	for _, p := range servers {
		p.kill()
	}
	self := client.must(200, "GET", withToken(root, "/v1/agent/self"), "").body
	client.must(403, "GET", withToken("guess", "/v1/agent/self"), "")

	keptSecret(t, self+log.String(), append(servers, client), root, web.SecretID, node.SecretID)
}

// keptSecret looks for secrets in a text, in the agents' logs, and in files that other users can read.
func keptSecret(t *testing.T, text string, agents []*process, secrets ...string) {
	for _, secret := range secrets {
		for _, p := range agents {
			if strings.Contains(text+p.out.String(), secret) {
				t.Errorf("the secret %s is in a log or in an answer", secret)
			}
			filepath.Walk(p.option("data-dir"), func(path string, info os.FileInfo, _ error) error {
				if b, _ := os.ReadFile(path); info != nil && strings.Contains(string(b), secret) && info.Mode()&0o077 != 0 {
					t.Errorf("%s has a secret and the mode %v", path, info.Mode())
				}
				return nil
			})
		}
	}
}

func TestAnOpenClusterIsClosedWithoutAStop(t *testing.T) {
	t.Parallel()
	expectElections(t, "restarts each server in turn")
	servers := datacenter(t, "dc1", "")
	secret, written := "", 0
	roll := func(policy string) {
		for i, p := range servers {
			p.ready().comesTo(200, `"FailureTolerance":1`, "GET", withToken(secret, "/v1/operator/autopilot/health"), "")
			p.kill()
			p.args = append(p.args, `-hcl=acl { enabled = true, default_policy = "`+policy+`" }`)
			p.run()
			for _, q := range []*process{servers[(i+1)%3], p} {
				written++
				q.ready().must(200, "PUT", withToken(secret, fmt.Sprint("/v1/kv/", written)), "")
			}
		}
	}
	roll("allow")
	s := servers[0]
	secret = "5f423562-aca1-43c3-a121-cb0eb2ea1cd3"
	s.comesTo(403, "no longer allowed", "PUT", "/v1/acl/bootstrap", `{"BootstrapSecret": "`+secret+`"}`)
	roll("deny")
	s.must(403, "GET", "/v1/kv/1", "")
	if keys := get[[]string](s, withToken(secret, "/v1/kv/?keys")); len(keys) != written {
		t.Errorf("%d keys were written, and these are there: %v", written, keys)
	}

	// A reset file in the data directory of any server allows another bootstrap.
	reset := filepath.Join(s.option("data-dir"), "acl-bootstrap-reset")
	const second = "6f423562-aca1-43c3-a121-cb0eb2ea1cd3"
	eventually(t, func() string { // an attempt uses the file up, even if it then loses its leader
		refusal := s.comesTo(403, "no longer allowed", "PUT", "/v1/acl/bootstrap", `{"BootstrapSecret": "`+second+`"}`).body
		if a, _ := s.do("GET", withToken(second, "/v1/kv/1"), ""); a.status == 200 {
			return ""
		}
		if err := os.WriteFile(reset, []byte(regexp.MustCompile(`\d+`).FindString(refusal)+"\r\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		return refusal
	})
}

func TestTokensInSeveralDatacenters(t *testing.T) {
	t.Parallel()
	ips := ownAddrs(t, 3)
	server := func(i int, acl string) *process {
		return agentAt(t, ips[i], "s", "-server", "-bootstrap", fmt.Sprint("-dc=dc", i+1), "-retry-join-wan="+ips[0],
			`-hcl=primary_datacenter = "dc1", acl { enabled = true, default_policy = "deny", token_ttl = "1s", `+acl+` }`).ready()
	}
	primary := server(0, `tokens { initial_management = "root" }`)
	copies := server(1, `enable_token_replication = true, tokens { replication = "root", dns = "root" }`)
	asks := server(2, `down_policy = "deny"`)

	// Every datacenter lets the primary create a global token, and all accept it.
	global, doomed := asks.newToken("root", mayDoAll), copies.newToken("root", mayDoAll)
	primary.comesTo(500, "already exists", "PUT", "/v1/acl/role?dc=dc2&token=root", `{"Name": "there-and-back"}`)
	copies.comesTo(200, "there-and-back", "GET", "/v1/acl/roles?token=root", "")
	for _, dc := range []string{"dc1", "dc2", "dc3"} {
		primary.comesTo(200, "true", "PUT", withToken(doomed.SecretID, "/v1/kv/a?dc="+dc), "")
		primary.comesTo(403, "anonymous token lacks", "GET", "/v1/kv/a?dc="+dc, "")
	}
	copies.digComesTo(dns.RcodeSuccess, "consul.service.dc1.consul")
	asks.digComesTo(dns.RcodeNameError, "consul.service.dc1.consul")
	asks.comesTo(404, "Cannot find token", "DELETE", withToken(global.SecretID, "/v1/acl/token/"+doomed.AccessorID), "")
	for _, p := range []*process{primary, copies, asks} {
		p.comesTo(403, "ACL not found", "GET", withToken(doomed.SecretID, "/v1/kv/a"), "")
	}

	// A local token counts only where it was made.
	const localToken = `{"Local": true, "Policies": [{"Name": "global-management"}]}`
	local := copies.newToken("root", localToken)
	copies.comesTo(200, "", "GET", withToken(local.SecretID, "/v1/kv/a"), "")
	copies.comesTo(403, "anonymous token lacks", "GET", withToken(local.SecretID, "/v1/kv/a?dc=dc1"), "")
	asks.comesTo(403, "ACL not found", "GET", withToken(primary.newToken("root", localToken).SecretID, "/v1/kv/a"), "")
	asks.comesTo(500, "Local tokens are disabled", "PUT", "/v1/acl/token?token=root", localToken)

	// Without the primary a copy serves, also after a restart. The down policy deny does not.
	copies.comesTo(200, global.AccessorID, "GET", withToken(local.SecretID, "/v1/acl/tokens"), "")
	primary.kill()
	copies.kill()
	copies.run()
	copies.ready().must(200, "PUT", withToken(global.SecretID, "/v1/kv/b"), "")
	asks.comesTo(403, "cannot be checked now", "GET", withToken(global.SecretID, "/v1/kv/a"), "")
}
