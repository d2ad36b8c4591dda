package pki

import (
	"crypto/x509"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"
)

const day = 24 * time.Hour

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// The files in testdata were created by 'consul tls' from Consul 1.7.3.
func TestConsulCertificatesAreAccepted(t *testing.T) {
	cas := Pool(must(Read("testdata/consul-agent-ca.pem"))...)
	for role, isServer := range map[string]bool{"server": true, "cli": false} {
		chain := must(Read("testdata/dc1-" + role + "-consul-0.pem"))
		if err := VerifyAgent(chain, cas, chain[0].NotBefore.Add(day)); err != nil {
			t.Errorf("%s: %v", role, err)
		}
		if err := chain[0].VerifyHostname(ServerName("DC1", "consul.")); (err == nil) != isServer {
			t.Errorf("%s: VerifyHostname(server name) = %v, want success only for a server", role, err)
		}
	}
}

func TestUnusableCertificatesAreRejected(t *testing.T) {
	r := Request{Name: "a.consul", Lifetime: day}
	ca := must(NewCA(Request{Name: "CA", DNS: []string{"consul"}, Lifetime: day}))
	_, errOutsideDomain := Issue(ca, Request{Name: "example.com", Lifetime: day})
	_, errSignedByLeaf := Issue(must(Issue(ca, r)), r)
	serverOnly := must(sign(ca, r, &x509.Certificate{ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}}))
	for want, err := range map[string]error{
		"not authorized to sign": errOutsideDomain, "not a CA certificate": errSignedByLeaf,
		"both server and client": VerifyAgent(Chain{serverOnly.Leaf}, Pool(ca.Leaf), time.Now()),
	} {
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestChainWithIntermediate(t *testing.T) {
	root := must(NewCA(Request{Name: "root", Lifetime: 9 * day}))
	middle := must(sign(root, Request{Name: "middle", Lifetime: day}, &x509.Certificate{IsCA: true}))
	chain := Chain{must(Issue(middle, Request{Name: "leaf", Lifetime: 2 * day})).Leaf, middle.Leaf}
	if err := VerifyAgent(chain, Pool(root.Leaf), time.Now()); err != nil || !chain.Expiry().Equal(middle.Leaf.NotAfter) {
		t.Errorf("VerifyAgent() = %v, Expiry() = %v; want nil and the intermediate's expiry", err, chain.Expiry())
	}
}

func TestCheckExpiry(t *testing.T) {
	issued := time.Unix(0, 0)
	for _, c := range []struct {
		lifetimeDays, ageDays time.Duration
		want                  string
	}{{365, 334, "<nil>"}, {365, 336, "soon"}, {365, 366, "expired"}, {8, 5, "<nil>"}, {8, 7, "soon"}} {
		err := CheckExpiry(&x509.Certificate{NotBefore: issued, NotAfter: issued.Add(c.lifetimeDays * day)}, issued.Add(c.ageDays*day))
		if !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("day %d of %d: got %v, want %q", c.ageDays, c.lifetimeDays, err, c.want)
		}
	}
}

func TestReadCAsSearchesDirectory(t *testing.T) {
	if all, err := ReadCAs("", "."); err != nil || len(all) != 3 {
		t.Errorf("ReadCAs() = %d certificates, %v; want 3, nil", len(all), err)
	}
	if _, err := ReadCAs("", t.TempDir()); err == nil {
		t.Error("ReadCAs succeeded on an empty directory, want an error")
	}
}

// A modified certificate must never verify as signed by the CA.
func FuzzCertificates(f *testing.F) {
	text := must(os.ReadFile("testdata/dc1-server-consul-0.pem"))
	signed, cas := must(parse(text))[0], Pool(must(Read("testdata/consul-agent-ca.pem"))...)
	f.Add(text)
	f.Add(text[:len(text)/2])
	f.Fuzz(func(t *testing.T, b []byte) {
		chain, err := parse(b)
		if err == nil && VerifyAgent(chain, cas, signed.NotBefore.Add(day)) == nil &&
			string(chain[0].RawTBSCertificate) != string(signed.RawTBSCertificate) {
			t.Errorf("accepted %q", b)
		}
	})
}
