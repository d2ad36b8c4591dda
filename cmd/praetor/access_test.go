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

const managementTokenJSON = `{"Policies": [{"Name": "global-management"}]}`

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

func TestEnableACLsWithoutDowntime(t *testing.T) {
	t.Parallel()
	expectElections(t, "restarts each server in turn")
	servers := startDatacenter(t, "dc1", "")
	secret, written := "", 0
	rollingRestart := func(policy string) {
		for i, p := range servers {
			p.awaitReady().awaitResponse(200, `"FailureTolerance":1`, "GET", withToken(secret, "/v1/operator/autopilot/health"), "")
			p.kill()
			p.args = append(p.args, `-hcl=acl { enabled = true, default_policy = "`+policy+`" }`)
			p.run()
			for _, q := range []*agentProcess{servers[(i+1)%3], p} {
				written++
				q.awaitReady().mustDo(200, "PUT", withToken(secret, fmt.Sprint("/v1/kv/", written)), "")
			}
		}
	}
	rollingRestart("allow")
	s := servers[0]
	secret = "5f423562-aca1-43c3-a121-cb0eb2ea1cd3"
	s.awaitResponse(403, "no longer allowed", "PUT", "/v1/acl/bootstrap", `{"BootstrapSecret": "`+secret+`"}`)
	rollingRestart("deny")
	s.mustDo(403, "GET", "/v1/kv/1", "")
	if keys := getJSON[[]string](s, withToken(secret, "/v1/kv/?keys")); len(keys) != written {
		t.Errorf("wrote %d keys, but got %v", written, keys)
	}

	// A reset file in the data directory of any server allows another bootstrap.
	reset := filepath.Join(s.flagValue("data-dir"), "acl-bootstrap-reset")
	const second = "6f423562-aca1-43c3-a121-cb0eb2ea1cd3"
	eventually(t, func() string { // an attempt consumes the file, even if the leader is then lost
		rejection := s.awaitResponse(403, "no longer allowed", "PUT", "/v1/acl/bootstrap", `{"BootstrapSecret": "`+second+`"}`).body
		if resp, _ := s.do("GET", withToken(second, "/v1/kv/1"), ""); resp.status == 200 {
			return ""
		}
		// The file must contain the reset index, which the rejection states.
		if err := os.WriteFile(reset, []byte(regexp.MustCompile(`\d+`).FindString(rejection)+"\r\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		return rejection
	})
}

func TestTokensInSeveralDatacenters(t *testing.T) {
	t.Parallel()
	ips := reserveAddrs(t, 3)
	server := func(i int, acl string) *agentProcess {
		return startAgentAt(t, ips[i], "s", "-server", "-bootstrap", fmt.Sprint("-dc=dc", i+1), "-retry-join-wan="+ips[0],
			`-hcl=primary_datacenter = "dc1", acl { enabled = true, default_policy = "deny", token_ttl = "1s", `+acl+` }`).awaitReady()
	}
	primary := server(0, `tokens { initial_management = "root" }`)
	replica := server(1, `enable_token_replication = true, tokens { replication = "root", dns = "root" }`)
	noReplica := server(2, `down_policy = "deny"`)

	// Every datacenter forwards the creation of a global token to the primary, and all
	// of them accept the token.
	global, revoked := noReplica.newToken("root", managementTokenJSON), replica.newToken("root", managementTokenJSON)
	primary.awaitResponse(500, "already exists", "PUT", "/v1/acl/role?dc=dc2&token=root", `{"Name": "there-and-back"}`)
	replica.awaitResponse(200, "there-and-back", "GET", "/v1/acl/roles?token=root", "")
	for _, dc := range []string{"dc1", "dc2", "dc3"} {
		primary.awaitResponse(200, "true", "PUT", "/v1/history/tracked/a?token=root&dc="+dc, "")
		primary.awaitResponse(200, "true", "PUT", withToken(revoked.SecretID, "/v1/kv/a?dc="+dc), "")
		primary.awaitResponse(200, revoked.AccessorID, "GET", "/v1/history/kv/a?token=root&dc="+dc, "")
		primary.awaitResponse(403, "anonymous token lacks", "GET", "/v1/kv/a?dc="+dc, "")
	}
	replica.awaitRcode(dns.RcodeSuccess, "consul.service.dc1.consul")
	noReplica.awaitRcode(dns.RcodeNameError, "consul.service.dc1.consul")
	noReplica.awaitResponse(404, "Cannot find token", "DELETE", withToken(global.SecretID, "/v1/acl/token/"+revoked.AccessorID), "")
	for _, p := range []*agentProcess{primary, replica, noReplica} {
		p.awaitResponse(403, "ACL not found", "GET", withToken(revoked.SecretID, "/v1/kv/a"), "")
	}

	// A local token is valid only in the datacenter that created it.
	const localToken = `{"Local": true, "Policies": [{"Name": "global-management"}]}`
	local := replica.newToken("root", localToken)
	replica.awaitResponse(200, "", "GET", withToken(local.SecretID, "/v1/kv/a"), "")
	replica.awaitResponse(403, "anonymous token lacks", "GET", withToken(local.SecretID, "/v1/kv/a?dc=dc1"), "")
	noReplica.awaitResponse(403, "ACL not found", "GET", withToken(primary.newToken("root", localToken).SecretID, "/v1/kv/a"), "")
	noReplica.awaitResponse(500, "Local tokens are disabled", "PUT", "/v1/acl/token?token=root", localToken)

	// With the primary down, a datacenter that replicates tokens keeps serving, even
	// after a restart. One with the down policy "deny" does not.
	replica.awaitResponse(200, global.AccessorID, "GET", withToken(local.SecretID, "/v1/acl/tokens"), "")
	primary.kill()
	replica.kill()
	replica.run()
	replica.awaitReady().mustDo(200, "PUT", withToken(global.SecretID, "/v1/kv/b"), "")
	noReplica.awaitResponse(403, "cannot be checked now", "GET", withToken(global.SecretID, "/v1/kv/a"), "")
}
