package main

import (
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"praetor/internal/agent/pki"
	"praetor/internal/dev/loopback"
	"praetor/internal/dev/process"
)

// workDir is a directory in which a test runs commands.
type workDir struct {
	t   *testing.T
	dir string
	env []string
}

// newCADir returns a workDir that contains a CA and one certificate of each kind.
func newCADir(t *testing.T) *workDir {
	d := &workDir{t: t, dir: t.TempDir()}
	for _, line := range []string{"ca create", "cert create -server", "cert create -client", "cert create -cli"} {
		d.expect(0, "Saved", "tls "+line)
	}
	return d
}

// enter makes c run in the directory.
func (d *workDir) enter(c *exec.Cmd) { c.Dir, c.Env = d.dir, append(c.Environ(), d.env...) }

func (d *workDir) run(line string) (out string, code int) {
	c := process.Praetor(d.t, strings.Fields(line)...)
	d.enter(c)
	p := process.Background(d.t, c)
	code = p.Wait(d.t)
	return p.Output(), code
}

// expect runs a command once, checks its exit code and output, and returns the output.
func (d *workDir) expect(code int, want, line string) string {
	d.t.Helper()
	out, got := d.run(line)
	if got != code || !strings.Contains(out, want) {
		d.t.Errorf("%s: exit %d, want %d and %q:\n%s", line, got, code, want, out)
	}
	return out
}

// await repeats a command until its output contains want.
func (d *workDir) await(want, line string) {
	d.t.Helper()
	process.Eventually(d.t, func() string {
		if out, _ := d.run(line); !strings.Contains(out, want) {
			return fmt.Sprintf("%s: no %q in %s", line, want, out)
		}
		return ""
	})
}

func (d *workDir) path(name string) string { return filepath.Join(d.dir, name) }

// write writes a file and returns the -config-file flag for it.
func (d *workDir) write(name string, lines ...string) string {
	if err := os.WriteFile(d.path(name), []byte(strings.Join(lines, "\n")), 0o600); err != nil {
		d.t.Fatal(err)
	}
	return "-config-file=" + d.path(name)
}

func (d *workDir) caConfig() string {
	return fmt.Sprintf("ca_file = %q\n", d.path("consul-agent-ca.pem"))
}

// certConfig returns the agent configuration for the CA and the certificate named stem.
func (d *workDir) certConfig(stem string) string {
	return d.caConfig() + fmt.Sprintf("cert_file = %q\nkey_file = %q\n", d.path(stem+".pem"), d.path(stem+"-key.pem"))
}

// awaitWrite waits until a write through the agent succeeds.
func awaitWrite(p *process.Agent, path string) {
	p.T.Helper()
	p.AwaitResponse(200, "", "PUT", path, "x")
}

// awaitPlaintext waits until the server port responds to a plaintext connection or, if
// want is false, closes it without sending anything.
func awaitPlaintext(p *process.Agent, want bool) {
	p.T.Helper()
	process.Eventually(p.T, func() string {
		c, err := net.Dial("tcp", p.IP+":8300")
		if err != nil {
			return err.Error()
		}
		defer c.Close()
		c.SetDeadline(time.Now().Add(process.Timeout))
		// "F" is the first byte of a framed RPC connection.
		c.Write([]byte("F"))
		if n, _ := c.Read(make([]byte, 1)); (n == 1) != want {
			return fmt.Sprintf("%s responded to plaintext with %d bytes", p.IP, n)
		}
		return ""
	})
}

func TestTLSCommandsCreateAndCheckCertificates(t *testing.T) {
	t.Parallel()
	d := newCADir(t)
	d.expect(0, "dc1-cli-consul-1-key.pem", "tls cert create -cli -dc=DC1 -additional-dnsname=*.example.com -additional-ipaddress=10.0.0.7")
	d.expect(0, "is valid.", "tls cert check -name=a.example.com -name=10.0.0.7 -key-file=dc1-cli-consul-1-key.pem dc1-cli-consul-1.pem")
	d.expect(0, "corp-agent-ca.pem", "tls ca create -domain=corp -name-constraint")
	before, _ := os.ReadDir(d.dir)
	for line, want := range map[string]string{
		"ca create":              "consul-agent-ca.pem: file already exists",
		"ca create -domain=../x": "not a valid DNS name",
		"ca create -additional-name-constraint=x":                         "requires -name-constraint",
		"cert create -server -cli":                                        "exactly one",
		"cert create -cli -days=0":                                        "-days must",
		"cert create -cli -node=n":                                        "requires -server",
		"cert create -cli -additional-ipaddress=x":                        "one IP address",
		"cert create -cli -domain=none":                                   "tls ca create",
		"cert create -cli -domain=corp -additional-dnsname=a.org":         "not authorized",
		"cert check -server dc1-client-consul-0.pem":                      "not server.dc1.consul",
		"cert check -domain=corp dc1-cli-consul-0.pem":                    "unknown authority",
		"cert check -key-file=corp-agent-ca-key.pem dc1-cli-consul-0.pem": "is not the private key",
		"cert check corp-agent-ca-key.pem":                                "no PEM certificate",
	} {
		d.expect(1, want, "tls "+line)
	}
	if after, _ := os.ReadDir(d.dir); len(after) != len(before) {
		t.Errorf("a failed command changed the files: %v", after)
	}
	if info, err := os.Stat(d.path("consul-agent-ca-key.pem")); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("CA key file: got %v, %v; want mode 0600", info, err)
	}
}

// The agent serves only HTTPS and requires client certificates. Its watch still runs,
// and its check presents the agent's certificate.
func TestTLSOnlyAgentServesAndReloads(t *testing.T) {
	t.Parallel()
	d, p := newCADir(t), &process.Agent{T: t, IP: loopback.Net(t) + "1"}
	url := "https://" + p.IP + ":8501"
	p.Args = []string{"-dev", "-http-port=-1", "-https-port=8501",
		d.write("tls.hcl", d.certConfig("dc1-server-consul-0")), d.write("rest.hcl",
			`verify_incoming_https = true`, `enable_agent_tls_for_checks = true`, `server_name = "localhost"`,
			`watches = [{type = "key", key = "a", args = ["cat"]}]`,
			`check { name = "own", interval = "200ms", timeout = "1m", http = "`+url+`/v1/status/leader" }`)}
	p.Start()
	d.env = []string{"CONSUL_HTTP_ADDR=" + url, "CONSUL_TLS_SERVER_NAME=localhost"}
	d.await("-ca-file", "members")
	d.env = append(d.env, "CONSUL_CACERT=consul-agent-ca.pem")
	d.await("-client-cert", "members")
	d.await("expects HTTPS", "members -http-addr="+p.IP+":8501")
	p.AwaitLog("a handshake on the HTTPS port failed")
	d.env = append(d.env, "CONSUL_CLIENT_CERT=dc1-cli-consul-0.pem", "CONSUL_CLIENT_KEY=dc1-cli-consul-0-key.pem")
	d.await("Success", "kv put a 1")
	p.AwaitLog("MQ==")
	d.await(`"own"`, "watch -type=checks -state=passing")

	cas, _ := pki.Read(d.path("consul-agent-ca.pem"))
	pair, _, _ := pki.ReadPair(d.path("dc1-cli-consul-0.pem"), d.path("dc1-cli-consul-0-key.pem"))
	c := http.Client{Transport: &http.Transport{ForceAttemptHTTP2: true,
		TLSClientConfig: &tls.Config{RootCAs: pki.Pool(cas...), ServerName: "localhost", Certificates: []tls.Certificate{*pair}}}}
	resp, err := c.Get(url + "/v1/agent/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if b, _ := io.ReadAll(resp.Body); resp.ProtoMajor != 2 || !strings.Contains(string(b), "consul.agent.tls.cert.expiry") {
		t.Errorf("%s: %s", resp.Proto, b)
	}

	d.write("tls.hcl", d.certConfig("dc1-server-consul-1"))
	d.expect(1, "no such file", "reload")
	d.expect(1, "-tls-server-name", "members -tls-server-name=renewed")
	d.expect(0, "Saved", "tls cert create -server -additional-dnsname=renewed")
	d.expect(0, "", "reload")
	d.expect(0, "alive", "members -tls-server-name=renewed")
}

// This test follows the three steps in the manual, without restarting any agent.
func TestEnableTLSInRunningCluster(t *testing.T) {
	t.Parallel()
	d := newCADir(t)
	servers := startThreeServers(t, d.write("server.hcl"))
	all := append(servers, startClient(t, servers[0].IP, d.write("client.hcl")).AwaitReady())
	plainClient := startClient(t, servers[0].IP, "-node=forgotten").AwaitReady()
	for _, step := range []string{"", "verify_server_hostname = true", "verify_server_hostname = true\nverify_incoming = true"} {
		awaitWrite(plainClient, "/v1/kv/a")
		d.write("server.hcl", d.certConfig("dc1-server-consul-0"), step)
		d.write("client.hcl", d.certConfig("dc1-client-consul-0"), step)
		for _, p := range all {
			p.MustDo(200, "PUT", "/v1/agent/reload", "")
			awaitWrite(p, "/v1/kv/a")
		}
	}
	d.await("set verify_outgoing", "kv get -http-addr="+plainClient.IP+" a") // its existing connection is closed too
	for _, p := range servers {
		awaitPlaintext(p, false)
		p.AwaitLog("the caller needs verify_outgoing")
	}
	for _, p := range all {
		awaitWrite(p, "/v1/kv/a")
	}
	d.await("serves plain HTTP", "members -http-addr=https://"+plainClient.IP)
	plainClient.AwaitLog("a client attempted HTTPS")
}

// A client without a certificate writes and reads in another datacenter. The requests
// use both of the server port's protocols: framed RPC and HTTP/2.
func TestTLSBetweenClientsAndDatacenters(t *testing.T) {
	t.Parallel()
	d := newCADir(t)
	d.expect(0, "Saved", "tls cert create -server -dc=dc2")
	const verifyHostname = "verify_server_hostname = true\n"
	const serverSettings = verifyHostname + "verify_incoming = true\nauto_encrypt { allow_tls = true }"
	for kind, settings := range map[string][3]string{
		"gossip key": {},
		"auto_encrypt": {d.certConfig("dc1-server-consul-0") + serverSettings, d.certConfig("dc2-server-consul-0") + serverSettings,
			d.caConfig() + verifyHostname + "auto_encrypt { tls = true }"},
	} {
		t.Run(kind, func(t *testing.T) {
			key, servers := "-encrypt="+newGossipKey(t), process.NewCluster(t, "", 2)
			for i, s := range servers {
				s.Args = []string{"-dev", key, fmt.Sprint("-datacenter=dc", i+1), "-retry-join-wan=" + servers[0].IP,
					d.write(s.IP+".hcl", settings[i])}
				awaitPlaintext(s.Start().AwaitReady(), false)
			}
			c := startClient(t, servers[0].IP, key, d.write("client.hcl", settings[2]))
			awaitWrite(c, "/v1/kv/a?dc=dc2")
			process.Eventually(t, func() string {
				if resp, err := c.Do("GET", "/v1/kv/a?dc=dc2&raw&index=1", ""); resp.Body != "x" {
					return fmt.Sprint(resp, err)
				}
				return ""
			})
			c.AwaitLog(`to_servers="TLS, checks`)
		})
	}
}
