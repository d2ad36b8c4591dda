package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"strings"
	"time"

	"praetor/internal/agent/pki"
)

var tlsCertCheckCommand = command{
	name:     "tls cert check",
	args:     "FILE",
	synopsis: "check that agents will accept a certificate",
	about: `
Prints a certificate's names, issuer and expiration time. Fails if the CA did
not sign the certificate, if it is not valid for both client and server
authentication, or if it or its CA expires soon: within 30 days or, for a
short-lived certificate, within the last quarter of its lifetime.

    $ praetor tls cert check -server -dc=dc1 dc1-server-consul-0.pem
    ...
    The certificate is valid.`,
	local: true,
	options: func(fs *flag.FlagSet) action {
		ca := fs.String("ca", "", "CA certificate `file` (default: DOMAIN-agent-ca.pem)")
		key := fs.String("key-file", "", "check that this `file` contains the certificate's key")
		server := fs.Bool("server", false, "check that the certificate is valid for server.DC.DOMAIN")
		dc := fs.String("dc", "dc1", "the agents' `datacenter`")
		domain := fs.String("domain", "consul", "the agents' `domain`")
		var names stringListFlag
		fs.Var(&names, "name", "check that the certificate is valid for this `name` or address;\nmay be repeated")
		return func(_ context.Context, c *invocation) error {
			if *server {
				names = append(names, pki.ServerName(*dc, *domain))
			}
			return checkCertificate(c, cmp.Or(*ca, *domain+"-agent-ca.pem"), *key, names)
		}
	},
}

func checkCertificate(c *invocation, caFile, keyFile string, names []string) error {
	chain, err := pki.Read(c.args[0])
	if err != nil {
		return err
	}
	leaf, now := chain[0], time.Now()
	certNames := slices.Clone(leaf.DNSNames)
	for _, ip := range leaf.IPAddresses {
		certNames = append(certNames, ip.String())
	}
	c.stdout.table([][]string{
		{"Names:", strings.Join(certNames, ", ")},
		{"Issuer:", leaf.Issuer.CommonName},
		{"Expires:", leaf.NotAfter.Format(time.RFC3339)},
	})
	cas, err := pki.Read(caFile)
	if err != nil {
		return fmt.Errorf("-ca: %w", err)
	}
	problems := []error{pki.VerifyAgent(chain, pki.Pool(cas...), now)}
	for _, cert := range slices.Concat(chain, cas) {
		problems = append(problems, pki.CheckExpiry(cert, now))
	}
	for _, name := range names {
		problems = append(problems, leaf.VerifyHostname(name))
	}
	if keyFile != "" {
		_, _, err := pki.ReadPair(c.args[0], keyFile)
		problems = append(problems, err)
	}
	return c.confirm(errors.Join(problems...), "The certificate is valid.\n")
}
