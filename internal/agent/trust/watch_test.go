package trust

import (
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"praetor/internal/dev/testdepth"
	"praetor/swim/keyring"
)

// Each case opens a connection and then changes the settings of one end. Only that end
// rechecks its connections, as if an attacker controlled the other.
func TestOpenConnectionsAreRechecked(t *testing.T) {
	testdepth.SkipIfShort(t, "performs many TLS handshakes")
	const strict = "cert=server in name"
	for _, c := range []struct {
		caller, server      string
		changedEnd, newSpec string // an empty newSpec only lets an hour pass
		closed              bool
	}{
		{"lan=a", "lan=ab", "server", "lan=b", true},
		{"lan=a", "lan=ab", "server", "lan=ba", false},
		{"lan=ab", "lan=a", "caller", "lan=b", true},
		{"lan=ab", "lan=a", "caller", "lan=ba", false},
		{"lan=w", "lan=a wan=wx", "server", "lan=a wan=x", true},
		{"name lan=a auto", strict + " lan=ab auto", "server", strict + " lan=b auto", true},
		{"name cert=client", strict, "server", "cert=foreign in name ca=other", true},
		{"name cert=client", strict, "caller", "name ca=other", true},
		{"name cert=brief", strict, "server", "", true},
		{"name", "cert=brief", "caller", "", true},
		{"name cert=client", strict, "server", "", false},
		{"name cert=client", strict, "caller", "", false},
		{"out", "cert=client", "caller", "name", true},
		{"", "", "caller", "out", true},
		{"", "", "server", strict, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			dir := writeCertificates(t)
			caller, server := must(newTestPolicy(dir, c.caller)), must(newTestPolicy(dir, c.server))
			p := map[string]*Policy{"caller": caller, "server": server}[c.changedEnd]
			var keySource atomic.Pointer[Policy] // the policy whose keys p uses
			keySource.Store(&Policy{lan: p.lan, wan: p.wan})
			p.lan.Keys = func() []keyring.Key { return keySource.Load().lan.Keys() }
			p.wan.Keys = func() []keyring.Key { return keySource.Load().wan.Keys() }
			go p.Run(t.Context())

			near, far := net.Pipe()
			defer near.Close()
			var closed atomic.Bool
			go func() {
				io.Copy(io.Discard, must(caller.HandshakeLAN(near, serverAddr, 'F')))
				closed.Store(true)
			}()
			if _, _, err := server.Accept(far); err != nil {
				t.Fatalf("%+v: %v", c, err)
			}
			if time.Sleep(time.Hour - time.Second); closed.Load() {
				t.Errorf("%+v: closed too early", c)
			}
			if time.Sleep(time.Second); c.newSpec != "" {
				next := must(newTestPolicy(dir, c.newSpec))
				keySource.Store(next)
				p.current.Store(next.current.Load())
			}
			if time.Sleep(2 * time.Second); closed.Load() != c.closed {
				t.Errorf("%+v: closed = %t, want the opposite", c, closed.Load())
			}
		})
	}
}

func TestReloadRejectsUnusableFiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := writeCertificates(t)
		ca := must(os.ReadFile(filepath.Join(dir, "ca")))
		for name, length := range map[string]int{"cut": 200, "stub": 8} {
			if err := os.WriteFile(filepath.Join(dir, name), fmt.Appendf(nil, "%s%s", ca, ca[:length]), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(2 * time.Hour) // virtual time: "brief" expires
		for _, c := range []struct{ start, ca, cert, want string }{
			{"server", "ca", "server", "<nil>"},
			{"server", "other", "foreign", "<nil>"},
			{"server", "ca", "foreign", "unknown authority"},
			{"server", "other", "server", "unknown authority"},
			{"server", "ca", "brief", "has expired"},
			{"server", "cut", "server", "truncated"},
			{"server", "stub", "server", "truncated"},
			{"foreign", "ca", "foreign", "<nil>"},
			{"brief", "ca", "server", "<nil>"},
		} {
			p := must(newTestPolicy(dir, "server in name cert="+c.start))
			before := p.current.Load()
			next := before.TLS
			next.RPC.CAFile = filepath.Join(dir, c.ca)
			next.RPC.CertFile = filepath.Join(dir, c.cert)
			next.RPC.KeyFile = filepath.Join(dir, c.cert)
			if err := p.Reload(next); !strings.Contains(fmt.Sprint(err), c.want) || err != nil && p.current.Load() != before {
				t.Errorf("%+v: unexpected result from Reload: %v", c, err)
			}
		}
	})
}
