package trust

import (
	"crypto/x509"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"praetor/internal/agent/config"
	"praetor/internal/agent/pki"
)

func TestCachedVerificationMatchesFreshOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := writeCertificates(t)
		load := func(ca, cert string) *portCerts {
			cert = filepath.Join(dir, cert)
			return new(must(loadPortCerts(config.TLSPort{CAFile: filepath.Join(dir, ca), CertFile: cert, KeyFile: cert})))
		}
		own, other := load("ca", "brief"), load("other", "brief")
		peer, expiry := peerChain{chain: own.chain, usage: x509.ExtKeyUsageServerAuth}, own.chain[0].NotAfter
		for i, step := range []struct {
			certs *portCerts
			at    time.Time
		}{{own, time.Now()}, {other, time.Now()}, {own, expiry.Add(-time.Minute)}, {own, expiry}, {own, expiry.Add(time.Second)}} {
			time.Sleep(time.Until(step.at))
			got, want := peer.verify(step.certs), pki.Verify(peer.chain, step.certs.pool, peer.usage, time.Now())
			if (got == nil) != (want == nil) {
				t.Errorf("step %d: verify() = %v, want %v", i, got, want)
			}
		}
	})
}

// Connections are replaced exactly when something that they depend on has changed.
func TestCredentialsDifferWheneverSettingsDo(t *testing.T) {
	dir, seen := writeCertificates(t), map[Credentials]string{}
	for _, spec := range []string{
		"", "lan=ab", "lan=ba", "lan=ab wan=a", "lan=ab wan=b", "lan=ab auto", "out", "name", "ca=other", "cert=client", "cert=server",
	} {
		p := must(newTestPolicy(dir, spec))
		c := p.Credentials()
		if other, ok := seen[c]; ok {
			t.Errorf("%q and %q have the same credentials", spec, other)
		}
		if seen[c] = spec; p.Reload(p.cfg.TLS) != nil || p.Credentials() != c {
			t.Errorf("%q: a reload without changes failed or changed the credentials", spec)
		}
	}
}
