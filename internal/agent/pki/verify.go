package pki

import (
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"time"
)

// Chain is a certificate, followed by the intermediate CAs that lead to a root.
type Chain []*x509.Certificate

// Expiry returns the earliest expiration time in the chain.
func (c Chain) Expiry() (first time.Time) {
	for _, cert := range c {
		if first.IsZero() || cert.NotAfter.Before(first) {
			first = cert.NotAfter
		}
	}
	return first
}

// Pool returns a pool of the given certificates. It never returns nil, which would
// select the system's CAs.
func Pool(certs ...*x509.Certificate) *x509.CertPool {
	p := x509.NewCertPool()
	for _, c := range certs {
		p.AddCert(c)
	}
	return p
}

// Verify returns an error unless the chain leads to one of the CAs and is valid for the
// given usage and time. It does not check names.
func Verify(c Chain, cas *x509.CertPool, usage x509.ExtKeyUsage, now time.Time) error {
	if len(c) == 0 {
		return errors.New("no certificate was presented")
	}
	_, err := c[0].Verify(x509.VerifyOptions{
		Roots: cas, Intermediates: Pool(c[1:]...), KeyUsages: []x509.ExtKeyUsage{usage}, CurrentTime: now,
	})
	return err
}

// VerifyAgent is like Verify for an agent's certificate, which must be valid for both
// client and server authentication.
func VerifyAgent(c Chain, cas *x509.CertPool, now time.Time) error {
	err := cmp.Or(Verify(c, cas, x509.ExtKeyUsageServerAuth, now), Verify(c, cas, x509.ExtKeyUsageClientAuth, now))
	if invalid, ok := errors.AsType[x509.CertificateInvalidError](err); ok && invalid.Reason == x509.IncompatibleUsage {
		return fmt.Errorf("%w: an agent needs both server and client authentication", err)
	}
	return err
}

// CheckExpiry returns an error if a certificate has expired or is due for renewal.
// Renewal is due in the last 30 days or the last quarter of the certificate's lifetime,
// whichever is shorter.
func CheckExpiry(c *x509.Certificate, now time.Time) error {
	expiry := c.NotAfter.UTC().Format(time.RFC3339)
	switch remaining := c.NotAfter.Sub(now); {
	case remaining < 0:
		return fmt.Errorf("the certificate %q expired at %s", c.Subject.CommonName, expiry)
	case remaining < min(30*24*time.Hour, c.NotAfter.Sub(c.NotBefore)/4):
		return fmt.Errorf("the certificate %q expires soon, at %s", c.Subject.CommonName, expiry)
	}
	return nil
}
