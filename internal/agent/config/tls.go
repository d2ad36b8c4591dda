package config

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
)

// TLS specifies which certificates the agent presents and which it requires.
type TLS struct {
	HTTPS, RPC       TLSPort // RPC covers the server port and connections to it
	VerifyOutgoing   bool    // servers must present a certificate signed by the CA
	VerifyServerName bool    // that certificate must be for server.DATACENTER.DOMAIN
	AutoEncrypt      bool    // clients authenticate with the gossip key, not a certificate
	ForChecks        bool    // health checks use the RPC certificate files
	CheckName        string  // server name that those checks expect
}

// TLSPort holds the settings that are configured separately for HTTPS and the server
// port.
type TLSPort struct {
	CAFile, CAPath    string
	CertFile, KeyFile string
	MinVersion        uint16   // 0 means TLS 1.2
	Ciphers           []uint16 // nil means the crypto/tls defaults
	VerifyIncoming    bool     // clients must present a certificate signed by the CA
}

// HasCertificate reports whether both a certificate and a key are configured.
func (p TLSPort) HasCertificate() bool { return p.CertFile != "" && p.KeyFile != "" }

func (p TLSPort) hasCA() bool { return p.CAFile != "" || p.CAPath != "" }

// HTTPSListen returns the listen addresses for HTTPS, or nil if it is disabled.
func (c *Config) HTTPSListen() []netip.AddrPort { return listenAddrs(c.Addresses.HTTPS, c.Ports.HTTPS) }

// tlsBuilder holds the TLS settings, grouped by where they appear in the configuration.
type tlsBuilder struct {
	topLevel, topLevelHTTPS, topLevelRPC tlsLayer // outside of the tls block
	defaults, https, rpc                 tlsLayer
	address, serverName                  string
	autoEncryptClient, autoEncryptServer bool
}

// tlsLayer holds the TLS settings from one part of the configuration. A zero value
// means unset.
type tlsLayer struct {
	TLSPort
	verifyIncoming, verifyOutgoing, verifyHostname *bool
}

func (l *tlsLayer) keys() table {
	return table{
		"ca_file": text(&l.CAFile), "ca_path": text(&l.CAPath),
		"cert_file": text(&l.CertFile), "key_file": text(&l.KeyFile),
		"tls_min_version": parsed(nil, l.setMinVersion), "tls_cipher_suites": parsed(nil, l.setCiphers),
		"verify_incoming": optionalBool(&l.verifyIncoming), "verify_outgoing": optionalBool(&l.verifyOutgoing),
	}
}

// withDefaults returns l with its unset values taken from base.
func (l tlsLayer) withDefaults(base tlsLayer) tlsLayer {
	if !l.hasCA() {
		l.CAFile, l.CAPath = base.CAFile, base.CAPath
	}
	if l.Ciphers == nil {
		l.Ciphers = base.Ciphers
	}
	l.CertFile, l.KeyFile = cmp.Or(l.CertFile, base.CertFile), cmp.Or(l.KeyFile, base.KeyFile)
	l.MinVersion = cmp.Or(l.MinVersion, base.MinVersion)
	l.verifyIncoming = cmp.Or(l.verifyIncoming, base.verifyIncoming)
	l.verifyOutgoing = cmp.Or(l.verifyOutgoing, base.verifyOutgoing)
	l.verifyHostname = cmp.Or(l.verifyHostname, base.verifyHostname)
	l.VerifyIncoming = isTrue(l.verifyIncoming)
	return l
}

func isTrue(b *bool) bool { return b != nil && *b }

func (b *builder) tlsKeys() table {
	const noIssuing = "servers do not issue certificates; clients authenticate with the gossip key"
	layers := &b.tls
	t, defaults, https, rpc := layers.topLevel.keys(), layers.defaults.keys(), layers.https.keys(), layers.rpc.keys()
	defaults["verify_server_hostname"] = optionalBool(&layers.defaults.verifyHostname)
	rpc["verify_server_hostname"] = optionalBool(&layers.rpc.verifyHostname)
	https["verify_outgoing"] = ignored // an agent calls its own API in process
	maps.Copy(t, table{
		"tls": object(table{
			"defaults": object(defaults), "https": object(https), "internal_rpc": object(rpc),
			"grpc": unsupported(noGRPC),
		}),
		"auto_encrypt": object(table{
			"tls": boolean(&layers.autoEncryptClient), "allow_tls": boolean(&layers.autoEncryptServer),
			"dns_san": unsupported(noIssuing), "ip_san": unsupported(noIssuing),
		}),
		"verify_incoming_https":           optionalBool(&layers.topLevelHTTPS.verifyIncoming),
		"verify_incoming_rpc":             optionalBool(&layers.topLevelRPC.verifyIncoming),
		"verify_server_hostname":          optionalBool(&layers.topLevel.verifyHostname),
		"server_name":                     text(&layers.serverName),
		"enable_agent_tls_for_checks":     boolean(&b.TLS.ForChecks),
		"tls_prefer_server_cipher_suites": unsupported(notConfigurable),
	})
	return t
}

func (l *tlsLayer) setMinVersion(s string) error {
	version, ok := map[string]uint16{
		"": 0, "tls_auto": tls.VersionTLS12,
		"tlsv1_0": tls.VersionTLS10, "tlsv1_1": tls.VersionTLS11,
		"tlsv1_2": tls.VersionTLS12, "tlsv1_3": tls.VersionTLS13,
		"tls10": tls.VersionTLS10, "tls11": tls.VersionTLS11, "tls12": tls.VersionTLS12, "tls13": tls.VersionTLS13,
	}[strings.ToLower(s)]
	if !ok {
		return fmt.Errorf("%q is not one of TLSv1_0, TLSv1_1, TLSv1_2 or TLSv1_3", s)
	}
	l.MinVersion = version
	return nil
}

func (l *tlsLayer) setCiphers(s string) error {
	known := append(tls.CipherSuites(), tls.InsecureCipherSuites()...)
	l.Ciphers = nil
	for name := range strings.FieldsSeq(strings.ReplaceAll(s, ",", " ")) {
		i := slices.IndexFunc(known, func(c *tls.CipherSuite) bool {
			// Also accept the older ChaCha20-Poly1305 names, which lack the _SHA256
			// suffix.
			return c.Name == name || strings.HasSuffix(name, "POLY1305") && c.Name == name+"_SHA256"
		})
		if i < 0 {
			return fmt.Errorf("%q is not a cipher suite such as TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256", name)
		}
		l.Ciphers = append(l.Ciphers, known[i].ID)
	}
	return nil
}

// finishTLS merges the layers. A port-specific setting overrides a shared one; at equal
// specificity, the tls block overrides the top-level keys. It does not read the
// certificates.
func (b *builder) finishTLS(Environment) (warnings []string, err error) {
	layers, t, isServer := &b.tls, &b.TLS, b.Server.Enabled
	shared := layers.defaults.withDefaults(layers.topLevel)
	rpc := layers.rpc.withDefaults(layers.topLevelRPC).withDefaults(shared)
	t.RPC, t.HTTPS = rpc.TLSPort, layers.https.withDefaults(layers.topLevelHTTPS).withDefaults(shared).TLSPort
	t.AutoEncrypt = layers.autoEncryptClient || layers.autoEncryptServer
	t.VerifyServerName = isTrue(rpc.verifyHostname)
	t.VerifyOutgoing = isTrue(rpc.verifyOutgoing) || t.VerifyServerName || layers.autoEncryptClient && rpc.hasCA()
	if t.ForChecks {
		t.CheckName = cmp.Or(layers.serverName, b.Node.Name)
	}
	switch {
	case layers.autoEncryptClient && isServer:
		return nil, errors.New("auto_encrypt.tls is for clients: on a server, set auto_encrypt.allow_tls")
	case layers.autoEncryptServer && !isServer:
		return nil, errors.New("auto_encrypt.allow_tls is for servers: on a client, set auto_encrypt.tls")
	case t.VerifyOutgoing && !rpc.hasCA():
		return nil, errors.New("verify_outgoing and verify_server_hostname require ca_file or ca_path to verify server certificates; create a CA with 'praetor tls ca create'")
	case isServer && rpc.VerifyIncoming && !rpc.hasCA():
		return nil, errors.New("verify_incoming requires ca_file or ca_path to verify client certificates; create a CA with 'praetor tls ca create'")
	case isServer && (rpc.VerifyIncoming || t.VerifyOutgoing) && !rpc.HasCertificate():
		return nil, errors.New("a server with verify_incoming or verify_outgoing requires cert_file and key_file; create them with 'praetor tls cert create -server'")
	case (rpc.CertFile == "") != (rpc.KeyFile == ""):
		warnings = append(warnings, "cert_file and key_file have no effect unless both are set")
	case isServer && rpc.VerifyIncoming && !t.VerifyServerName:
		warnings = append(warnings, "verify_server_hostname is not set: any certificate signed by the CA, including a client's, can be used to impersonate a server")
	case rpc.HasCertificate() && !t.VerifyOutgoing && !t.ForChecks && b.Ports.HTTPS < 0:
		warnings = append(warnings, "cert_file alone does not enable TLS: set verify_outgoing and verify_incoming, or ports.https")
	}
	return warnings, nil
}

// finishHTTPS sets the addresses for HTTPS, if the agent can serve it.
func (b *builder) finishHTTPS(env Environment) (warnings []string, err error) {
	p := b.TLS.HTTPS
	missing := "ports.https requires cert_file and key_file"
	if b.tls.autoEncryptClient {
		missing += ", because auto_encrypt does not issue certificates in Praetor"
	}
	onlyHTTPS := b.Ports.HTTP < 0 && len(b.Sockets.HTTP) == 0
	switch {
	case b.Ports.HTTPS < 0:
		return nil, nil
	case !p.HasCertificate() && (p.VerifyIncoming || b.tls.autoEncryptClient || onlyHTTPS):
		return nil, errors.New(missing + "; create them with 'praetor tls cert create'")
	case !p.HasCertificate():
		return []string{missing + "; HTTPS is disabled"}, nil
	case p.VerifyIncoming && !p.hasCA():
		return nil, errors.New("verify_incoming for HTTPS requires ca_file or ca_path to verify client certificates")
	case p.MinVersion == tls.VersionTLS13 && p.Ciphers != nil:
		return nil, errors.New("tls_cipher_suites cannot be enforced with tls_min_version TLSv1_3, whose suites are fixed: remove one of the two settings")
	case p.VerifyIncoming && slices.ContainsFunc(b.HTTPListen(), func(a netip.AddrPort) bool {
		return !a.Addr().IsLoopback()
	}):
		warnings = append(warnings, "HTTPS requires a client certificate, but other machines can use plain HTTP without one: set ports.http to -1")
	}
	address, err := expandAddress(b.tls.address, env)
	if err != nil {
		return nil, fmt.Errorf("addresses.https: %w", err)
	}
	b.Addresses.HTTPS, err = parseAddrs("addresses.https", address, b.clientAddr)
	return warnings, err
}
