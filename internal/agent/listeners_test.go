package agent

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"praetor/api"
	"praetor/internal/agent/config"
	"praetor/internal/agent/pki"
	"praetor/internal/agent/transport/mux"
	"praetor/internal/agent/trust"
	"praetor/internal/dev/loopback"
	"praetor/internal/dev/testdepth"
	"praetor/swim"
	"praetor/swim/keyring"
)

const (
	rootToken         = "11111111-1111-4111-8111-111111111111"
	unprivilegedToken = "22222222-2222-4222-8222-222222222222" // valid, but has no policies
	unknownToken      = "33333333-3333-4333-8333-333333333333"
	gossipKey         = "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8="
)

// publicRoutes work without a token. Other routes that return lists also succeed
// without one, but the lists are empty.
var publicRoutes = []string{"/v1/status/leader", "/v1/status/peers", "/v1/agent/version", "/v1/catalog/datacenters",
	"/v1/coordinate/datacenters", "/v1/acl/replication", "/v1/acl/login", "/v1/acl/bootstrap",
	"/v1/acl/explain",      // for the caller's own token
	"/v1/session/destroy/", // for a nonexistent session
}

// secureServer is a server with every listener and every security feature enabled.
type secureServer struct {
	*testing.T
	agent   *Agent
	ip, dir string
	ca      *tls.Certificate
}

func (s *secureServer) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s *secureServer) writeCert(name string, pair *tls.Certificate) (cert, key string) {
	certPEM, keyPEM, err := pki.Encode(pair)
	cert, key = filepath.Join(s.dir, name+".pem"), filepath.Join(s.dir, name+".key")
	s.must(errors.Join(err, os.WriteFile(cert, certPEM, 0o600), os.WriteFile(key, keyPEM, 0o600)))
	return cert, key
}

// tlsConfig returns the HCL TLS settings for a machine with a certificate for name, or
// with no certificate if name is empty.
func (s *secureServer) tlsConfig(name string) string {
	ca, _ := s.writeCert("ca", s.ca)
	text := fmt.Sprintf("ca_file = %q, verify_outgoing = true", ca)
	if name != "" {
		pair, err := pki.Issue(s.ca, pki.Request{Name: name, Lifetime: time.Hour})
		s.must(err)
		cert, key := s.writeCert(name, pair)
		text += fmt.Sprintf(", cert_file = %q, key_file = %q", cert, key)
	}
	return "tls { defaults { " + text + " } }"
}

func newSecureServer(t *testing.T) *secureServer {
	dir, err := os.MkdirTemp("", "") // short enough for a socket path
	s := &secureServer{T: t, ip: loopback.Net(t) + "1", dir: dir}
	s.must(err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	s.ca, err = pki.NewCA(pki.Request{Name: "ca", Lifetime: time.Hour})
	s.must(err)
	s.agent, err = startAgent(t, s.ip, []string{
		"-server", "-bootstrap", "-node=private-node", "-data-dir=" + dir, "-secure", "-encrypt=" + gossipKey,
		"-hcl", s.tlsConfig("server.dc1.consul"), "-hcl", fmt.Sprintf(`
			tls { internal_rpc { verify_incoming = true, verify_server_hostname = true } }
			auto_encrypt { allow_tls = true }
			ports { https = 8501 }
			addresses { http = "%s unix://%s/http" }
			acl { tokens { initial_management = %q } }`, s.ip, dir, rootToken),
	})
	s.must(err)
	t.Cleanup(s.agent.Stop)
	for path, body := range map[string]string{"/v1/kv/private-key": "x", "/v1/acl/token": `{"SecretID": "` + unprivilegedToken + `"}`} {
		if status, text := s.send(s.userListeners()["HTTP"], "PUT", path, rootToken, body); status != 200 {
			t.Fatalf("PUT %s: %d %s", path, status, text)
		}
	}
	return s
}

// send sends a request through via. It returns status 0 if there is no response.
func (s *secureServer) send(via http.RoundTripper, method, path, token, body string) (status int, text string) {
	r, err := http.NewRequestWithContext(s.Context(), method, "http://"+s.ip+":8300"+path, strings.NewReader(body))
	s.must(err)
	if token != "" {
		r.Header.Set("X-Consul-Token", token)
	}
	resp, err := via.RoundTrip(r)
	if err != nil {
		return 0, err.Error()
	}
	defer resp.Body.Close()
	b, _ := io.ReadAll(resp.Body)
	return resp.StatusCode, string(b)
}

func (s *secureServer) userListeners() map[string]http.RoundTripper {
	newTransport := func(dial func() (net.Conn, error)) http.RoundTripper {
		t := &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) { return dial() }}
		s.Cleanup(t.CloseIdleConnections)
		return t
	}
	return map[string]http.RoundTripper{
		"HTTP": newTransport(func() (net.Conn, error) { return net.Dial("tcp", s.ip+":8500") }),
		"HTTPS": newTransport(func() (net.Conn, error) {
			return tls.Dial("tcp", s.ip+":8501", &tls.Config{InsecureSkipVerify: true})
		}),
		"Unix socket": newTransport(func() (net.Conn, error) { return net.Dial("unix", s.dir+"/http") }),
	}
}

// A machine connects to the server port with some credentials.
type machine struct {
	name      string
	settings  string // TLS settings, in HCL
	hasKey    bool
	protocols string // allowed protocols: F frames, H HTTP/2, B bindings, P Raft
	inOtherDC bool
}

func (s *secureServer) machines() []machine {
	return []machine{
		{name: "no credentials"},
		{name: "no credentials, with TLS", settings: s.tlsConfig("")},
		{"the gossip key", s.tlsConfig(""), true, "FH", false},
		{"a client's certificate", s.tlsConfig("client.dc1.consul"), true, "FH", false},
		{"a server's certificate", s.tlsConfig("server.dc1.consul"), true, "FHBP", false},
		{"a server in another datacenter", s.tlsConfig("server.dc2.consul"), true, "FHB", true},
	}
}

func (s *secureServer) dial(m machine, protocol byte) (net.Conn, error) {
	cfg, _, err := config.Load([]string{
		"-bind=" + s.ip, "-data-dir=" + s.dir, "-hcl", m.settings + "\nnode_name = \"caller\"",
	}, config.OS())
	s.must(err)
	pool := trust.Pool{Keys: func() []keyring.Key { return nil }, Members: func() []swim.Member { return nil }}
	if m.hasKey {
		pool.Keys = s.agent.gossipGuard.Keys
	}
	policy, err := trust.New(cfg, pool, pool, slog.New(slog.DiscardHandler))
	s.must(err)
	c, err := net.Dial("tcp", s.agent.serverAddr().String())
	s.must(err)
	s.Cleanup(func() { c.Close() })
	secure, err := policy.HandshakeLAN(c, s.agent.serverAddr(), protocol)
	if err == nil && m.settings == "" { // without TLS, a rejection just closes the connection
		_, err = c.Read(make([]byte, 1))
	}
	return secure, err
}

func (s *secureServer) serverPortTransports(m machine) map[string]http.RoundTripper {
	var http2 http.Protocols
	http2.SetUnencryptedHTTP2(true)
	return map[string]http.RoundTripper{
		"frames": mux.NewClient(s.Context(), func(context.Context, string) (net.Conn, error) { return s.dial(m, 'F') }),
		"HTTP/2": &http.Transport{
			Protocols: &http2, DialContext: func(context.Context, string, string) (net.Conn, error) { return s.dial(m, 'H') },
		},
	}
}

// TestEveryRouteOnEveryListener verifies the threat model in docs/manual/security.md.
// Its expectations are written out here rather than derived from the route table.
func TestEveryRouteOnEveryListener(t *testing.T) {
	testdepth.SkipIfShort(t, "sends thousands of requests")
	s := newSecureServer(t)
	for name, via := range s.userListeners() {
		s.checkRoutes(name, via, nil)
	}
	agentLocal := []string{"/v1/agent/", "/v1/event/list"}
	for _, m := range s.machines() {
		for _, protocol := range []byte("FHBP") {
			if _, err := s.dial(m, protocol); (err == nil) != strings.Contains(m.protocols, string(protocol)) {
				t.Errorf("%s: dial with protocol %c = %v, want success only for %q", m.name, protocol, err, m.protocols)
			}
		}
		if m.protocols == "" {
			continue
		}
		hidden := agentLocal
		if m.inOtherDC {
			hidden = append(hidden, "/v1/catalog/datacenters", "/v1/coordinate/datacenters", "/internal/")
		}
		for name, via := range s.serverPortTransports(m) {
			s.checkRoutes(m.name+", "+name, via, append(hidden, "/ui/", "/debug/"))
		}
	}
	if status, text := s.send(s.userListeners()["HTTP"], "GET", "/v1/kv/?keys", rootToken,
		""); strings.TrimSpace(text) != `["private-key"]` {
		t.Errorf("keys after all requests = %d %s, want only private-key", status, text)
	}
}

// checkRoutes requests every route with every method and token. Routes under the hidden
// prefixes must not exist, even for the management token. All other routes must exist,
// and must neither reveal nor change anything for a token without permissions.
func (s *secureServer) checkRoutes(listener string, via http.RoundTripper, hidden []string) {
	routes := s.agent.routes.Routes()
	for _, path := range []string{"/internal/registered/", "/internal/node/", "/internal/service/", "/ui/", "/debug/pprof/"} {
		routes = append(routes, api.Route{Path: path, Methods: []api.Method{{Name: "GET"}}})
	}
	routes = append(routes, api.Route{Path: "/internal/write", Methods: []api.Method{{Name: "POST"}}})
	for _, route := range routes {
		isAPI := strings.HasPrefix(route.Path, "/v1/")
		absent := slices.ContainsFunc(hidden, func(p string) bool { return strings.HasPrefix(route.Path, p) }) || hidden == nil && !isAPI
		absent = absent && route.Path != "/v1/agent/status" // it describes the cluster, so agents forward it
		tokens := []string{"", unprivilegedToken, unknownToken}
		if absent {
			tokens = append(tokens, rootToken)
		} else if status, text := s.send(via, "OPTIONS", route.Path, "", ""); isAPI && status != 200 {
			s.Errorf("%s: OPTIONS %s: %d %s", listener, route.Path, status, text)
		}
		path := route.Path
		if strings.HasSuffix(path, "/") {
			path += map[bool]string{false: "private-node", true: "private-key"}[path == "/v1/kv/"]
		}
		for _, method := range route.Methods {
			for _, token := range tokens {
				if route.Path == "/v1/acl/logout" || route.Path == "/v1/acl/token/self" && token == unprivilegedToken {
					continue // a token may read and delete itself
				}
				status, text := s.send(via, method.Name, path, token, "")
				leaks := strings.Contains(text, "private-") || strings.Contains(text, gossipKey) || strings.Contains(text, rootToken)
				// The first two cases are failures: a hidden route that exists or a
				// request with no response, and a non-public route that leaks data or
				// accepts a write.
				switch {
				case absent && status != 404, status == 0:
				case status == 200 && !slices.Contains(publicRoutes, route.Path) && (leaks || method.Name != "GET"):
				default:
					continue
				}
				s.Errorf("%s: %s %s with token %q: unexpected response %d %.100s", listener, method.Name, path, token, status, text)
			}
		}
	}
}

func TestUsersCannotSetInternalHeaders(t *testing.T) {
	r := httptest.NewRequest("GET", "/v1/kv/a", nil)
	r.Header = http.Header{"X-Praetor-Datacenter": {"dc2"}, "X-Praetor-Keyring-Relayed": {"true"}, "X-Consul-Token": {"t"}}
	var got http.Header
	next := http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { got = r.Header })
	httpAccess{config.HTTP{}, nil, next}.ServeHTTP(httptest.NewRecorder(), r)
	if len(got) != 1 || got.Get("X-Consul-Token") != "t" {
		t.Errorf("the API received headers %v, want only X-Consul-Token", got)
	}
}
