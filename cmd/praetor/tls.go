package main

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"flag"
	"fmt"
	"net"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"praetor/internal/agent/pki"
	"praetor/internal/datadir"
)

var tlsCACreateCommand = command{
	name:     "tls ca create",
	synopsis: "create a certificate authority",
	about: `
Creates a certificate authority (CA) in the current directory. Give every
agent the certificate as ca_file. Keep the key private: no agent needs it,
and anyone who has it can issue server certificates.

    $ praetor tls ca create
    ==> Saved consul-agent-ca.pem
    ==> Saved consul-agent-ca-key.pem`,
	local: true,
	options: func(fs *flag.FlagSet) action {
		var o certOptions
		// By default, a CA is valid for five years.
		o.register(fs, 1825)
		fs.StringVar(&o.Name, "common-name", "", "common `name` of the CA (default: a name with a random suffix)")
		constrained := fs.Bool("name-constraint", false, "restrict the CA to signing names in the domain and localhost")
		fs.Func("additional-name-constraint", "additional `domain` for -name-constraint; may be repeated", o.addName)
		fs.String("cluster-id", "", "")
		return func(_ context.Context, c *invocation) error { return o.createCA(c, *constrained) }
	},
}

var tlsCertCreateCommand = command{
	name:     "tls cert create",
	usage:    "-server|-client|-cli [options]",
	synopsis: "create a certificate for an agent or a user",
	about: `
Creates a certificate and its key in the current directory. The certificate
is also valid for localhost. Add any names and addresses that other machines
use to reach the agent over HTTPS.

    $ praetor tls cert create -client -additional-ipaddress=10.0.0.7
    ==> Using consul-agent-ca.pem and consul-agent-ca-key.pem
    ==> Saved dc1-client-consul-0.pem
    ==> Saved dc1-client-consul-0-key.pem`,
	local: true,
	options: func(fs *flag.FlagSet) action {
		var o certOptions
		o.register(fs, 365)
		fs.Bool("server", false, "create a certificate for a server (server.DC.DOMAIN)")
		fs.Bool("client", false, "create a certificate for a client agent (client.DC.DOMAIN)")
		fs.Bool("cli", false, "create a certificate for the CLI or other API clients (cli.DC.DOMAIN)")
		fs.StringVar(&o.dc, "dc", "dc1", "the agents' `datacenter`")
		fs.StringVar(&o.node, "node", "", "with -server, add the name `NODE`.server.DC.DOMAIN")
		fs.StringVar(&o.ca, "ca", "", "CA certificate `file` (default: DOMAIN-agent-ca.pem)")
		fs.StringVar(&o.key, "key", "", "CA key `file` (default: DOMAIN-agent-ca-key.pem)")
		fs.Func("additional-dnsname", "additional DNS `name`; may be repeated", o.addName)
		fs.Func("additional-ipaddress", "additional IP `address`; may be repeated", o.addIP)
		return func(_ context.Context, c *invocation) error {
			roles := c.changedFlags("server", "client", "cli")
			if len(roles) != 1 {
				return usageError("exactly one of -server, -client and -cli is required")
			}
			return o.createCert(c, roles[0])
		}
	},
}

// certOptions holds the flags of the commands that create certificates.
type certOptions struct {
	pki.Request
	days             int
	domain, dc, node string
	ca, key          string
}

const maxCertDays = 36500

var hostNamePattern = regexp.MustCompile(`^[\w-]{1,63}(\.[\w-]{1,63})*$`)

func (o *certOptions) register(fs *flag.FlagSet, days int) {
	fs.IntVar(&o.days, "days", days, "number of `days` the certificate is valid")
	fs.StringVar(&o.domain, "domain", "consul", "the agents' `domain`")
}

func (o *certOptions) addName(s string) error {
	switch s = strings.TrimSpace(s); {
	case s == "": // scripts may pass unset variables
	case !hostNamePattern.MatchString(strings.TrimPrefix(s, "*.")):
		return errors.New("expected one DNS name")
	default:
		o.DNS = append(o.DNS, s)
	}
	return nil
}

func (o *certOptions) addIP(s string) error {
	if ip := net.ParseIP(strings.TrimSpace(s)); ip != nil {
		o.IPs = append(o.IPs, ip)
	} else if s != "" {
		return errors.New("expected one IP address")
	}
	return nil
}

// finish normalizes and validates the flags common to both commands.
func (o *certOptions) finish(c *invocation) error {
	c.warnIgnored("because there is no service mesh", "cluster-id")
	o.domain, o.dc = strings.ToLower(strings.TrimSuffix(o.domain, ".")), strings.ToLower(o.dc)
	o.Lifetime = time.Duration(o.days) * 24 * time.Hour
	switch {
	case o.days < 1 || o.days > maxCertDays:
		return usageError(fmt.Sprintf("-days must be from 1 to %d", maxCertDays))
	case !hostNamePattern.MatchString(o.domain):
		return usageError(fmt.Sprintf("-domain %q is not a valid DNS name", o.domain))
	}
	return nil
}

func (o *certOptions) createCA(c *invocation, constrained bool) error {
	if err := o.finish(c); err != nil {
		return err
	}
	if constrained {
		o.DNS = append(o.DNS, o.domain, "localhost")
	} else if o.DNS != nil {
		return usageError("-additional-name-constraint requires -name-constraint")
	}
	o.Name = cmp.Or(o.Name, "Praetor Agent CA "+rand.Text())
	ca, err := pki.NewCA(o.Request)
	if err != nil {
		return err
	}
	return saveKeyPair(c.stdout, o.domain+"-agent-ca", ca)
}

func (o *certOptions) createCert(c *invocation, role string) error {
	if err := cmp.Or(o.finish(c), o.addDefaultNames(role)); err != nil {
		return err
	}
	caFile, keyFile := cmp.Or(o.ca, o.domain+"-agent-ca.pem"), cmp.Or(o.key, o.domain+"-agent-ca-key.pem")
	ca, _, err := pki.ReadPair(caFile, keyFile)
	if err != nil {
		return fmt.Errorf("read the CA: %w. Create one with 'praetor tls ca create', or specify it with -ca and -key", err)
	}
	cert, err := pki.Issue(ca, o.Request)
	if err != nil {
		return fmt.Errorf("sign with %s: %w", caFile, err)
	}
	if role == "server" {
		c.stdout.println("==> WARNING: anyone with this key can act as a server and read all data, including ACL tokens.")
	} else if i := slices.IndexFunc(o.DNS, o.matchesServerName); i >= 0 {
		c.stderr.printf("Warning: the name %s makes this a server certificate: anyone with its key can act as a server and read all data, including ACL tokens\n", o.DNS[i])
	}
	if ca.Leaf.NotAfter.Before(cert.Leaf.NotAfter) {
		c.stderr.printf("Warning: the CA expires before the certificate, on %s\n",
			ca.Leaf.NotAfter.Format(time.DateOnly))
	}
	c.stdout.printf("==> Using %s and %s\n", caFile, keyFile)
	// Use the lowest number whose files do not exist yet.
	for n := 0; ; n++ {
		if err := saveKeyPair(c.stdout, fmt.Sprintf("%s-%s-%s-%d", o.dc, role, o.domain, n),
			cert); !errors.Is(err, os.ErrExist) {
			return err
		}
	}
}

// matchesServerName reports whether a certificate for name would be valid for
// server.DC.DOMAIN in some datacenter.
func (o *certOptions) matchesServerName(name string) bool {
	first, rest, _ := strings.Cut(strings.ToLower(name), ".")
	return (first == "server" || first == "*") && strings.HasSuffix(rest, "."+o.domain)
}

// addDefaultNames adds the names that every certificate for role includes.
func (o *certOptions) addDefaultNames(role string) error {
	o.Name = role + "." + o.dc + "." + o.domain
	switch {
	case !hostNamePattern.MatchString(o.dc):
		return usageError(fmt.Sprintf("-dc %q is not a valid datacenter name", o.dc))
	case o.node == "":
	case role != "server":
		return usageError("-node requires -server")
	case o.addName(o.node+"."+o.Name) != nil:
		return usageError(fmt.Sprintf("-node %q is not a valid DNS name", o.node))
	}
	o.DNS = append(o.DNS, "localhost")
	if role != "cli" {
		o.IPs = append(o.IPs, net.IPv4(127, 0, 0, 1))
	}
	return nil
}

// saveKeyPair writes both STEM.pem and STEM-key.pem, or neither. It never overwrites a
// file.
func saveKeyPair(out output, stem string, pair *tls.Certificate) error {
	cert, key, err := pki.Encode(pair)
	if err != nil {
		return err
	}
	if err := writeNewFile(stem+".pem", cert, 0o644); err != nil {
		return err
	}
	if err := writeNewFile(stem+"-key.pem", key, 0o600); err != nil {
		os.Remove(stem + ".pem")
		return err
	}
	out.printf("==> Saved %s.pem\n==> Saved %[1]s-key.pem\n", stem)
	return nil
}

func writeNewFile(name string, b []byte, mode os.FileMode) error {
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if errors.Is(err, os.ErrExist) {
		return fmt.Errorf("%s: %w", name, os.ErrExist)
	} else if err != nil {
		return err
	}
	_, err = f.Write(b)
	if err = cmp.Or(err, f.Sync(), f.Close(), datadir.SyncParent(name)); err != nil {
		os.Remove(name)
	}
	return err
}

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
	certNames := slices.Concat(leaf.DNSNames, mapToStrings(leaf.IPAddresses, net.IP.String))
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
