package main

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"os"
	"strconv"
	"strings"
	"sync/atomic"

	"praetor/internal/agent/pki"
)

// tlsFiles has the options for an agent behind HTTPS. Each has an environment
// variable, too.
type tlsFiles struct {
	caFile, caPath string // who signs the certificate of the agent
	cert, key      string // of this program
	name           string // in the certificate of the agent

	certRequested *atomic.Bool // the agent has asked for a certificate
}

// register declares the options. Help does not list them with each command.
func (f *tlsFiles) register(fs *flag.FlagSet) {
	f.certRequested = new(atomic.Bool)
	fs.StringVar(&f.caFile, "ca-file", "", "")
	fs.StringVar(&f.caPath, "ca-path", "", "")
	fs.StringVar(&f.cert, "client-cert", "", "")
	fs.StringVar(&f.key, "client-key", "", "")
	fs.StringVar(&f.name, "tls-server-name", "", "")
}

// config returns what the options say, or nil if nothing is given. A variable never
// replaces an option that is given, even an empty one.
func (f *tlsFiles) config(fs *flag.FlagSet) (*tls.Config, error) {
	caFile, caPath, cert, key := f.caFile, f.caPath, f.cert, f.key
	caFlagSet := isFlagSet(fs, "ca-file") || isFlagSet(fs, "ca-path")
	if !caFlagSet {
		caFile, caPath = os.Getenv("CONSUL_CACERT"), os.Getenv("CONSUL_CAPATH")
	}
	if !isFlagSet(fs, "client-cert") {
		cert = os.Getenv("CONSUL_CLIENT_CERT")
	}
	if !isFlagSet(fs, "client-key") {
		key = os.Getenv("CONSUL_CLIENT_KEY")
	}
	c := &tls.Config{ServerName: cmp.Or(f.name, os.Getenv("CONSUL_TLS_SERVER_NAME"))}
	if verify, err := strconv.ParseBool(os.Getenv("CONSUL_HTTP_SSL_VERIFY")); err == nil {
		c.InsecureSkipVerify = !verify
	}
	switch {
	case caFile+caPath+cert+key+c.ServerName == "" && !caFlagSet && !c.InsecureSkipVerify:
		return nil, nil
	case (cert == "") != (key == ""):
		return nil, errors.New("-client-cert and -client-key: give both or neither")
	}
	if caFlagSet || caFile+caPath != "" { // an empty option trusts no CA, rather than all of the system
		cas, err := pki.ReadCAs(caFile, caPath)
		if err != nil {
			return nil, fmt.Errorf("certificates to trust: %w", err)
		}
		c.RootCAs = pki.Pool(cas...)
	}
	if cert != "" {
		pair, _, err := pki.ReadPair(cert, key)
		if err != nil {
			return nil, fmt.Errorf("-client-cert and -client-key: %w", err)
		}
		c.Certificates = []tls.Certificate{*pair}
	}
	c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		f.certRequested.Store(true)
		if c.Certificates == nil {
			return &tls.Certificate{}, nil
		}
		return &c.Certificates[0], nil
	}
	return c, nil
}

// advice says what to do about a connection that has failed because of TLS. It
// returns "" for other errors.
func (f *tlsFiles) advice(err error) string {
	switch {
	case errors.Is(err, http.ErrSchemeMismatch):
		return "That port speaks plain HTTP: use the agent's ports.https, usually 8501"
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return "Name the agent's CA with -ca-file or $CONSUL_CACERT"
	case errors.As(err, new(x509.HostnameError)):
		return "Give one of the certificate's names with -tls-server-name, or add this one to it"
	case errors.As(err, new(x509.CertificateInvalidError)):
		return "The agent needs a new certificate"
	case f.certRequested != nil && f.certRequested.Load(), strings.Contains(err.Error(), "tls: certificate required"):
		// With TLS 1.3 the refusal comes after the handshake, often as a broken connection.
		return "The agent demands a certificate from its CA: check -client-cert and -client-key"
	}
	return ""
}
