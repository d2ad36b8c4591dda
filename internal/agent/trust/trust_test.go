package trust

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"praetor/internal/agent/config"
	"praetor/internal/agent/pki"
	"praetor/internal/dev/testdepth"
	"praetor/internal/security"
	"praetor/swim"
	"praetor/swim/keyring"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// writeCertificates writes two CAs and several certificates to a new directory, each in
// one file together with its key.
func writeCertificates(t testing.TB) (dir string) {
	dir = t.TempDir()
	r := pki.Request{Name: "CA", Lifetime: 24 * time.Hour}
	ca, other := must(pki.NewCA(r)), must(pki.NewCA(r))
	issue := func(ca *tls.Certificate, name string, lifetime time.Duration) *tls.Certificate {
		return must(pki.Issue(ca, pki.Request{Name: name + ".consul", Lifetime: lifetime}))
	}
	for name, c := range map[string]*tls.Certificate{
		"ca": ca, "other": other, "server": issue(ca, "server.dc1", r.Lifetime), "client": issue(ca, "client.dc1", r.Lifetime),
		"dc2": issue(ca, "server.dc2", r.Lifetime), "foreign": issue(other, "server.dc1", r.Lifetime),
		"brief": issue(ca, "server.dc1", time.Hour),
	} {
		cert, key, err := pki.Encode(c)
		if err := cmp.Or(err, os.WriteFile(filepath.Join(dir, name), append(cert, key...), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

var serverAddr = netip.MustParseAddrPort("127.0.0.1:8300")

// newTestPolicy returns the policy described by spec, a list of these options:
//
//	lan=ab, wan=ab   the keys of a pool, one letter each, primary first
//	cert=, ca=NAME   a file from writeCertificates
//	in, out, name    verify_incoming, verify_outgoing, verify_server_hostname
//	auto, lax        auto_encrypt; encrypt_verify_incoming = false
//	old, dead        the only other member has no Tag; it has failed
//	peer=kc          the cluster's security mode
//	server           this agent verifies its own certificate as a server does
func newTestPolicy(dir, spec string) (*Policy, error) {
	opts := map[string]string{}
	for word := range strings.FieldsSeq(spec) {
		k, v, _ := strings.Cut(word, "=")
		opts[k] = v
	}
	has := func(k string) bool { _, ok := opts[k]; return ok }
	c := &config.Config{TLS: config.TLS{VerifyOutgoing: has("out") || has("name"), VerifyServerName: has("name"), AutoEncrypt: has("auto")}}
	c.Node.Datacenter, c.DNS.Domain, c.Encrypt.VerifyIncoming, c.Server.Enabled = "dc1", "consul.", !has("lax"), has("server")
	c.TLS.RPC = config.TLSPort{CAFile: filepath.Join(dir, cmp.Or(opts["ca"], "ca")), VerifyIncoming: has("in")}
	if has("cert") {
		c.TLS.RPC.CertFile, c.TLS.RPC.KeyFile = filepath.Join(dir, opts["cert"]), filepath.Join(dir, opts["cert"])
	}
	m := swim.Member{Addr: serverAddr, State: swim.Alive, Tags: map[string]string{"port": "8300", "dc": "dc2", Tag: "1"}}
	if has("old") {
		delete(m.Tags, Tag)
	}
	if has("dead") {
		m.State = swim.Dead
	}
	pool := func(letters string) Pool {
		var keys []keyring.Key
		for _, l := range []byte(letters) {
			keys = append(keys, must(keyring.NewKey(bytes.Repeat([]byte{l}, 32))))
		}
		return Pool{func() []keyring.Key { return keys }, func() []swim.Member { return []swim.Member{m} }}
	}
	p, err := New(c, pool(opts["lan"]), pool(opts["wan"]), slog.New(slog.DiscardHandler))
	if err == nil {
		p.SetMode(security.ParseLetters(opts["peer"]))
	}
	return p, err
}

// connect connects caller to server. It returns "TLS" or "plain" on success. On
// failure, it returns the caller's error, or the server's if the caller has none. kind
// is "request", "raft" or "wan".
func connect(caller, server *Policy, kind string) string {
	near, far := net.Pipe()
	defer near.Close()
	handshake, protocol := caller.HandshakeLAN, byte('F')
	if kind == "raft" {
		protocol = ProtocolRaft
	} else if kind == "wan" {
		handshake = caller.HandshakeWAN
	}
	callerErr := make(chan error)
	go func() {
		_, err := handshake(near, serverAddr, protocol)
		callerErr <- err
	}()
	_, peer, err := server.Accept(far)
	far.Close()
	if err := cmp.Or(<-callerErr, err); err != nil || peer.Protocol != protocol {
		return fmt.Sprint("error: ", err)
	}
	return map[bool]string{true: "TLS", false: "plain"}[peer.tls]
}

func TestConnectionAdmission(t *testing.T) {
	const strict = "cert=server in name"
	synctest.Test(t, func(t *testing.T) {
		dir := writeCertificates(t)
		time.Sleep(2 * time.Hour) // virtual time: "brief" expires
		for _, c := range []struct{ caller, server, kind, want string }{
			{"", "", "raft", "plain"},
			{"lan=a", "lan=a", "raft", "TLS"},
			{"lan=ba", "lan=ab", "raft", "TLS"}, // in the middle of a rotation
			{"lan=a", "lan=b", "request", "server does not have this agent's gossip key"},
			{"lan=a", "", "request", "server does not have this agent's gossip key"},
			{"", "lan=a", "request", "accepts only TLS"},
			{"out cert=client", "lan=a cert=server", "request", "none of the server's gossip keys"},
			{"out lan=a", "lan=a cert=server", "request", "TLS"},
			{"lan=a wan=w", "lan=b wan=w", "wan", "TLS"},
			{"lan=w", "lan=b wan=w", "raft", "none of the server's gossip keys"},

			{"", "lan=a lax", "raft", "plain"},
			{"", "lan=a old", "raft", "plain"},
			{"", "lan=a old dead", "raft", "accepts only TLS"},
			{"lan=a old", "", "raft", "plain"},
			{"lan=a old dead", "", "raft", "server does not have"},
			{"lan=a old auto", "", "request", "server does not have"},
			{"out old", "", "request", "server has no cert_file"},
			{"", strict + " lan=a old", "request", "needs verify_outgoing"},

			{"", "lan=a lax peer=k", "raft", "accepts only TLS"},
			{"out lan=a", "lan=a cert=server peer=kc", "request", "no certificate was presented"},
			{"out lan=a", "lan=a cert=server peer=kca", "request", "TLS"},
			{"out cert=client", "cert=server in peer=cn", "raft", "may speak Raft"},

			{strict, strict, "raft", "TLS"},
			{"name cert=client", strict, "request", "TLS"},
			{"name cert=client", strict, "raft", "may speak Raft"},
			{"name cert=dc2", strict, "raft", "may speak Raft"},
			{"name", strict, "request", "no certificate was presented"},
			{"name cert=foreign", strict, "request", "unknown authority"},
			{"name cert=brief", strict, "request", "has expired"},
			{"out", "cert=client", "request", "TLS"},
			{"name", "cert=client", "request", "not server.dc1.consul"},
			{"out", "cert=foreign", "request", "unknown authority"},
			{"out", "cert=brief", "request", "has expired"},
			{strict, "cert=dc2 in", "wan", "TLS"},
			{strict, strict, "wan", "not server.dc2.consul"},

			{"name lan=a", strict + " lan=a", "request", "no certificate was presented"},
			{"name lan=a auto", strict + " lan=a auto", "request", "TLS"},
			{"name lan=a auto", strict + " lan=a auto", "raft", "no certificate was presented"},
			{"name lan=b auto", strict + " lan=a auto", "request", "no certificate was presented"},
		} {
			got := connect(must(newTestPolicy(dir, c.caller)), must(newTestPolicy(dir, c.server)), c.kind)
			// A want that contains a space is part of an error message; "TLS" and
			// "plain" must match exactly.
			if wantErr := strings.Contains(c.want, " "); got != c.want && !(wantErr && strings.Contains(got, c.want)) {
				t.Errorf("%s from %q to %q: got %q, want %q", c.kind, c.caller, c.server, got, c.want)
			}
		}
	})
}

// A proxy that terminates TLS cannot reuse a proof in its own session with the server.
// Nor can a server pass by echoing the caller's proof.
func TestProofIsBoundToSessionAndRole(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := must(newTestPolicy(writeCertificates(t), "lan=a"))
		near, in := net.Pipe()
		out, far := net.Pipe()
		errs := make(chan error, 2)
		go func() { _, err := p.HandshakeLAN(near, serverAddr, 'F'); errs <- err }()
		must(in.Read(make([]byte, 1)))
		toCaller, hello := tls.Server(in, p.serverConfig(&pacedConn{})), make([]byte, 1+len(proof{}))
		must(io.ReadFull(toCaller, hello))
		// Echo the caller's proof, followed by an empty rejection frame.
		must(toCaller.Write(append(hello[1:], 0, 0, 0, 0)))
		// Replay the caller's protocol byte and proof in a new session with the server.
		go func() { _, _, err := p.Accept(far); errs <- err }()
		must(out.Write([]byte{startTLS}))
		must(tls.Client(out, &tls.Config{InsecureSkipVerify: true}).Write(hello))
		for range 2 {
			if err := <-errs; !strings.Contains(fmt.Sprint(err), "gossip key") {
				t.Errorf("got %v, want a gossip key error", err)
			}
		}
	})
}

func TestNewRejectsUnenforceableSettings(t *testing.T) {
	dir := writeCertificates(t)
	for spec, want := range map[string]string{
		"server name cert=client": "no agent would accept",
		"auto":                    "needs a gossip key",
		"out cert=missing":        "no such file",
		"cert=missing":            "<nil>",
	} {
		if _, err := newTestPolicy(dir, spec); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %q", spec, err, want)
		}
	}
}

func TestRunWarnsAboutExpiry(t *testing.T) {
	testdepth.SkipIfShort(t, "simulates a certificate's lifetime")
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		p := must(newTestPolicy(writeCertificates(t), "cert=brief"))
		p.log = slog.New(slog.NewTextHandler(&log, nil))
		go p.Run(t.Context())
		time.Sleep(expiryCheckInterval)
		synctest.Wait()
		if got := log.String(); strings.Count(got, "level=INFO") != 1 || strings.Count(got, "expired at") != 1 {
			t.Error(got)
		}
	})
}

// A caller without a key or certificate is never admitted, whatever bytes it sends,
// inside or outside TLS.
func FuzzFirstBytes(f *testing.F) {
	dir := writeCertificates(f)
	for _, seed := range []string{
		"", "P", "T\x16\x03\x01\x00\x01\x01", "\x16\x03\x01", "GET / HTTP/1.1", "F" + strings.Repeat("\x00", 32),
	} {
		f.Add([]byte(seed), false)
		f.Add([]byte(seed), true)
	}
	servers := []*Policy{must(newTestPolicy(dir, "lan=a")), must(newTestPolicy(dir, "cert=server in"))}
	f.Fuzz(func(t *testing.T, b []byte, inTLS bool) {
		synctest.Test(t, func(t *testing.T) {
			for _, p := range servers {
				near, far := net.Pipe()
				go func() {
					if inTLS {
						near.Write([]byte{startTLS})
						near = tls.Client(near, &tls.Config{InsecureSkipVerify: true})
					}
					near.Write(b)
					io.Copy(io.Discard, near)
				}()
				if _, caller, err := p.Accept(far); err == nil {
					t.Errorf("admitted %+v", caller)
				}
				far.Close()
			}
		})
	})
}
