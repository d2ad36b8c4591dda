package pki

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"net"
	"strings"
	"time"
)

// Request describes a certificate to create.
type Request struct {
	Name     string   // the common name; Issue also uses it as the first DNS name
	DNS      []string // additional names; for a CA, the only domains it may sign for
	IPs      []net.IP
	Lifetime time.Duration
}

// clockSkew is how far a certificate's validity is backdated, in case another machine's
// clock is behind.
const clockSkew = 5 * time.Minute

// ServerName returns the certificate name that identifies the servers of a datacenter.
func ServerName(datacenter, domain string) string {
	return strings.ToLower("server." + datacenter + "." + strings.Trim(domain, "."))
}

// NewCA returns a new, self-signed CA.
func NewCA(r Request) (*tls.Certificate, error) {
	return sign(nil, r, &x509.Certificate{
		IsCA: true, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign | x509.KeyUsageDigitalSignature,
		PermittedDNSDomains: r.DNS, PermittedDNSDomainsCritical: len(r.DNS) > 0,
	})
}

// Issue returns a certificate that is valid for both client and server authentication.
// It returns an error if the certificate would fail verification, for example because
// the CA has expired or may not sign for one of the names.
func Issue(ca *tls.Certificate, r Request) (*tls.Certificate, error) {
	if !ca.Leaf.IsCA {
		return nil, errors.New("the signing certificate is not a CA certificate")
	}
	c, err := sign(ca, r, &x509.Certificate{
		DNSNames: append([]string{r.Name}, r.DNS...), IPAddresses: r.IPs,
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	})
	if err != nil {
		return nil, err
	}
	return c, Verify(Chain{c.Leaf}, Pool(ca.Leaf), x509.ExtKeyUsageServerAuth, time.Now())
}

// sign generates a key and its certificate. If ca is nil, the certificate is
// self-signed.
func sign(ca *tls.Certificate, r Request, template *x509.Certificate) (*tls.Certificate, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	if ca == nil {
		ca = &tls.Certificate{Leaf: template, PrivateKey: key}
	}
	now := time.Now()
	template.Subject = pkix.Name{CommonName: r.Name}
	template.NotBefore, template.NotAfter = now.Add(-clockSkew), now.Add(r.Lifetime)
	template.BasicConstraintsValid = true
	der, err := x509.CreateCertificate(rand.Reader, template, ca.Leaf, key.Public(), ca.PrivateKey)
	if err != nil {
		return nil, err
	}
	leaf, err := x509.ParseCertificate(der)
	return &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: leaf}, err
}

// Encode returns the PEM-encoded certificate and key for a result of NewCA or Issue.
func Encode(c *tls.Certificate) (cert, key []byte, err error) {
	der, err := x509.MarshalECPrivateKey(c.PrivateKey.(*ecdsa.PrivateKey))
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Leaf.Raw}),
		pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: der}), err
}
