package main

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"
)

// benchRules is the policy of the token that the workloads use. It is an ordinary token,
// because a management token would skip the evaluation of rules.
const benchRules = `key_prefix "bench/" { policy = "write" }
node_prefix "" { policy = "write" }
service_prefix "" { policy = "write" }
session_prefix "" { policy = "write" }
agent_prefix "" { policy = "read" }`

// configureSecurity adds a gossip key, mutual TLS between agents and ACLs that deny by
// default to config. It uses the keys that every version of Consul accepts.
func (c *cluster) configureSecurity(config map[string]any) error {
	c.managementToken, c.token = randomUUID(), randomUUID()
	config["encrypt"] = randomBytes(32)
	config["primary_datacenter"] = "dc1"
	config["acl"] = map[string]any{
		"enabled": true, "default_policy": "deny",
		"tokens": map[string]string{"master": c.managementToken, "agent": c.managementToken},
	}
	for _, key := range []string{"verify_incoming", "verify_outgoing", "verify_server_hostname"} {
		config[key] = true
	}
	files, err := newCertificates()
	for key, block := range files {
		path := filepath.Join(c.dir, key+".pem")
		config[key] = path
		err = errors.Join(err, os.WriteFile(path, pem.EncodeToMemory(block), 0o600))
	}
	return err
}

// newCertificates returns a CA, and one certificate and key for all agents, by
// configuration key.
func newCertificates() (map[string]*pem.Block, error) {
	caKey, err1 := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	key, err2 := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err := errors.Join(err1, err2); err != nil {
		return nil, err
	}
	from, until := time.Now().Add(-time.Hour), time.Now().AddDate(1, 0, 0)
	ca := &x509.Certificate{
		Subject: pkix.Name{CommonName: "bench CA"}, NotBefore: from, NotAfter: until,
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}
	leaf := &x509.Certificate{
		Subject: pkix.Name{CommonName: "server.dc1.consul"}, NotBefore: from, NotAfter: until,
		DNSNames: []string{"server.dc1.consul"}, KeyUsage: x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	caDER, err1 := x509.CreateCertificate(rand.Reader, ca, ca, caKey.Public(), caKey)
	leafDER, err2 := x509.CreateCertificate(rand.Reader, leaf, ca, key.Public(), caKey)
	keyDER, err3 := x509.MarshalECPrivateKey(key)
	return map[string]*pem.Block{
		"ca_file":   {Type: "CERTIFICATE", Bytes: caDER},
		"cert_file": {Type: "CERTIFICATE", Bytes: leafDER},
		"key_file":  {Type: "EC PRIVATE KEY", Bytes: keyDER},
	}, errors.Join(err1, err2, err3)
}

// createToken creates the workloads' token and makes it every agent's default token, for
// DNS and for the requests that prepare a workload.
func (c *cluster) createToken(ctx context.Context) error {
	// Retry, because the management token exists only some time after the first election.
	send := func(addr, method, path string, body map[string]any) error {
		var text []byte
		if body != nil {
			text, _ = json.Marshal(body) // never fails
		}
		request := withToken(encodeRequest(method, path, text), c.managementToken)
		return eventually(ctx, func() error {
			_, err := sendOnce(addr, request)
			return err
		})
	}
	if err := send(c.http[0], "PUT", "/v1/acl/policy",
		map[string]any{"Name": "bench", "Rules": benchRules}); err != nil {
		return err
	}
	accessor := randomUUID()
	token := map[string]any{
		"AccessorID": accessor, "SecretID": c.token, "Policies": []map[string]string{{"Name": "bench"}},
	}
	if err := send(c.http[0], "PUT", "/v1/acl/token", token); err != nil {
		return err
	}
	for _, addr := range c.http {
		// Consul caches a failed lookup, so the token must arrive before its first use.
		if err := send(addr, "GET", "/v1/acl/token/"+accessor+"?stale", nil); err != nil {
			return err
		}
		if err := send(addr, "PUT", "/v1/agent/token/default", map[string]any{"Token": c.token}); err != nil {
			return err
		}
	}
	return nil
}

func randomBytes(n int) []byte {
	b := make([]byte, n)
	rand.Read(b)
	return b
}

func randomUUID() string {
	b := randomBytes(16)
	return fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:])
}
