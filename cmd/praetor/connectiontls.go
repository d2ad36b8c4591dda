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

// tlsOptions holds the flags for connecting to an agent over HTTPS. Each flag also has
// an environment variable.
type tlsOptions struct {
	caFile, caPath string // CAs that sign the agent's certificate
	cert, key      string // client certificate and key
	serverName     string // server name expected in the agent's certificate

	certRequested atomic.Bool // the agent requested a client certificate
}

// register defines the flags. They are hidden to keep each command's help short.
func (o *tlsOptions) register(fs *flag.FlagSet) {
	fs.StringVar(&o.caFile, "ca-file", "", "")
	fs.StringVar(&o.caPath, "ca-path", "", "")
	fs.StringVar(&o.cert, "client-cert", "", "")
	fs.StringVar(&o.key, "client-key", "", "")
	fs.StringVar(&o.serverName, "tls-server-name", "", "")
}

// config returns the TLS configuration, or nil if nothing is configured. An environment
// variable never overrides a CA, certificate or key flag, even an empty one.
func (o *tlsOptions) config(fs *flag.FlagSet) (*tls.Config, error) {
	caFile, caPath, cert, key := o.caFile, o.caPath, o.cert, o.key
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
	c := &tls.Config{ServerName: cmp.Or(o.serverName, os.Getenv("CONSUL_TLS_SERVER_NAME"))}
	if verify, err := strconv.ParseBool(os.Getenv("CONSUL_HTTP_SSL_VERIFY")); err == nil {
		c.InsecureSkipVerify = !verify
	}
	switch {
	case caFile+caPath+cert+key+c.ServerName == "" && !caFlagSet && !c.InsecureSkipVerify:
		return nil, nil
	case (cert == "") != (key == ""):
		return nil, errors.New("-client-cert and -client-key must be used together")
	}
	if caFlagSet || caFile+caPath != "" { // an empty flag trusts no CA, rather than the system roots
		cas, err := pki.ReadCAs(caFile, caPath)
		if err != nil {
			return nil, fmt.Errorf("read CA certificates: %w", err)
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
		o.certRequested.Store(true)
		if c.Certificates == nil {
			return &tls.Certificate{}, nil
		}
		return &c.Certificates[0], nil
	}
	return c, nil
}

// advice suggests a fix for a TLS connection error. It returns "" for other errors.
func (o *tlsOptions) advice(err error) string {
	switch {
	case errors.Is(err, http.ErrSchemeMismatch):
		return "That port serves plain HTTP: use the agent's ports.https, usually 8501"
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return "Specify the agent's CA with -ca-file or $CONSUL_CACERT"
	case errors.As(err, new(x509.HostnameError)):
		return "Pass one of the certificate's names with -tls-server-name, or add this host to the certificate"
	case errors.As(err, new(x509.CertificateInvalidError)):
		return "The agent needs a new certificate"
	case o.certRequested.Load(), strings.Contains(err.Error(), "tls: certificate required"):
		// In TLS 1.3, the rejection arrives after the handshake, often as a broken
		// connection.
		return "The agent requires a client certificate signed by its CA: check -client-cert and -client-key"
	}
	return ""
}
