package main

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"flag"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"unicode"

	"praetor/api/client"
	"praetor/internal/agent/pki"
	"praetor/internal/lib/textfile"
)

// rpcPortOffset is the difference between the HTTP port (8500) and the RPC port that
// Consul agents had in 2014 (8400).
const rpcPortOffset = 100

// connection holds the flags shared by all commands that contact an agent.
type connection struct {
	address    string // -http-addr
	rpcAddress string // -rpc-addr
	token      string // -token
	tokenFile  string // -token-file
	datacenter string // -datacenter
	tls        tlsOptions
	namespace  string // -namespace
	partition  string // -partition

	honorsStale bool // the command defines -stale itself
}

// register defines the connection flags after the command's own. A flag with no usage
// text is hidden from help.
func (c *connection) register(fs *flag.FlagSet, s scope) {
	fs.StringVar(&c.address, "http-addr", "",
		"`address` of the agent's HTTP API: HOST:PORT, a URL or unix://PATH\n(default: $CONSUL_HTTP_ADDR, or 127.0.0.1:8500). For HTTPS, -ca-file,\n-ca-path, -client-cert, -client-key and -tls-server-name work as in\nConsul")
	fs.StringVar(&c.rpcAddress, "rpc-addr", "", "") // obsolete; see rpcPortOffset
	fs.StringVar(&c.token, "token", "",
		"ACL `token` to authenticate with (default: $CONSUL_HTTP_TOKEN)")
	fs.StringVar(&c.tokenFile, "token-file", "",
		"`file` containing the ACL token (default: $CONSUL_HTTP_TOKEN_FILE)")
	fs.StringVar(&c.datacenter, "datacenter", "", map[scope]string{
		oneDatacenter: "`name` of the datacenter to query (default: the agent's datacenter)",
		scopeByFlags:  "`name` of a datacenter, where that applies (default: the agent's)",
	}[s])
	c.tls.register(fs)
	fs.StringVar(&c.namespace, "namespace", os.Getenv("CONSUL_NAMESPACE"), "")
	if fs.Lookup("ns") == nil {
		fs.StringVar(&c.namespace, "ns", c.namespace, "")
	}
	fs.StringVar(&c.partition, "partition", "", "")
	if c.honorsStale = fs.Lookup("stale") != nil; !c.honorsStale {
		fs.Bool("stale", false, "")
	}
}

// checkTenant returns an error if the command would operate on a non-default namespace or
// partition. Ignoring either would mix its keys and services with everyone else's.
func (c *connection) checkTenant(inv *invocation) error {
	group, _, _ := strings.Cut(inv.flags.Name(), " ")
	switch {
	case c.partition != "" && c.partition != "default":
		return fmt.Errorf("cannot use partition %q: partitions are not supported; omit -partition", c.partition)
	case c.namespace == "" || c.namespace == "default":
	case slices.Contains([]string{"acl", "kv", "lock", "session", "services", "catalog", "watch"}, group):
		return fmt.Errorf("cannot use namespace %q: namespaces are not supported; omit -namespace and unset $CONSUL_NAMESPACE", c.namespace)
	case slices.Contains([]string{"maint", "login", "logout", "status", "history"}, group):
		return inv.rejectFlags("because namespaces are not supported", "namespace", "ns")
	default:
		inv.warnIgnored("on this command", "namespace", "ns")
	}
	return nil
}

// configure gives inv a client, and warns about the connection flags that have no effect.
func (c *connection) configure(inv *invocation, s scope) (err error) {
	if err := c.checkTenant(inv); err != nil {
		return err
	}
	if inv.tokenOrigin, err = c.findToken(inv.flags); err != nil {
		return err
	}
	if inv.client, err = c.newClient(inv.flags); err != nil {
		return err
	}
	// An agent answers for itself without a leader, which is all that -stale asks for.
	if !c.honorsStale && s != ownAgent && s != allDatacenters {
		inv.warnIgnored("on this command", "stale")
	}
	if c.address != "" {
		inv.warnIgnored("with -http-addr", "rpc-addr")
	}
	if inv.tokenOrigin == "-token-file" && isFlagSet(inv.flags, "token") {
		inv.warn("-token has no effect with -token-file")
	}
	if !inv.client.UsesTLS() {
		inv.warnIgnored("because the address does not start with https://",
			"ca-file", "ca-path", "client-cert", "client-key", "tls-server-name")
	}
	c.address = inv.client.Address()
	return nil
}

// anonymousSecret selects the anonymous token. A request with no token at all would use
// the agent's default token instead.
const anonymousSecret = "anonymous"

// findToken sets c.token and returns the flag or environment variable it came from. As
// in Consul, flags take precedence over variables, a file takes precedence over a
// literal value, and an empty variable counts as unset.
//
// A source that is specified but empty never falls back to another token, which might
// be more privileged. An empty file is an error, and so is an empty flag when a
// variable supplies a token. An empty flag on its own selects the anonymous token,
// because scripts pass -token="$TOKEN" to clusters without ACLs too.
func (c *connection) findToken(fs *flag.FlagSet) (origin string, err error) {
	emptyOption := ""
	for _, source := range []struct{ origin, file, token string }{
		{"-token-file", c.tokenFile, ""}, {"-token", "", c.token},
		{"$CONSUL_HTTP_TOKEN_FILE", os.Getenv("CONSUL_HTTP_TOKEN_FILE"), ""},
		{"$CONSUL_HTTP_TOKEN", "", os.Getenv("CONSUL_HTTP_TOKEN")},
	} {
		option, isOption := strings.CutPrefix(source.origin, "-")
		switch c.token = strings.TrimSpace(source.token); {
		case source.file+c.token == "":
			if isOption && isFlagSet(fs, option) {
				emptyOption = source.origin
			}
			continue
		case emptyOption != "" && !isOption:
			return "", fmt.Errorf("%s is empty: omit it to use %s", emptyOption, source.origin)
		case source.file != "":
			c.token, err = textfile.ReadSecret(source.file)
		}
		switch {
		case errors.Is(err, textfile.ErrEmpty) && (fs.Name() == "login" || fs.Name() == "acl bootstrap"):
			c.token = anonymousSecret // these commands need no token, and may be about to write that file
		case err != nil:
			return "", fmt.Errorf("%s: %w", source.origin, err)
		case strings.ContainsFunc(c.token, unicode.IsControl):
			return "", fmt.Errorf("%s: expected a SecretID on a single line", source.origin)
		}
		return source.origin, nil
	}
	if emptyOption != "" {
		c.token = anonymousSecret
	}
	return emptyOption, nil
}

// newClient returns a client for the agent. It does not open a connection.
func (c *connection) newClient(fs *flag.FlagSet) (*client.Client, error) {
	address := c.address
	if address == "" && c.rpcAddress != "" {
		host, port, err := net.SplitHostPort(c.rpcAddress)
		if err != nil {
			return nil, fmt.Errorf("-rpc-addr %q: expected HOST:PORT", c.rpcAddress)
		}
		p, err := strconv.Atoi(port)
		if err != nil || p < 1 || p > 65535-rpcPortOffset {
			return nil, fmt.Errorf("-rpc-addr %q: expected a port between 1 and %d", c.rpcAddress, 65535-rpcPortOffset)
		}
		address = net.JoinHostPort(host, strconv.Itoa(p+rpcPortOffset))
	}
	tls, err := c.tls.config(fs)
	if err != nil {
		return nil, err
	}
	stale := c.honorsStale && fs.Lookup("stale").Value.String() == "true"
	return client.New(client.Config{Address: address, Token: c.token, Datacenter: c.datacenter, Stale: stale, TLS: tls})
}

// explain turns a client error into a message that tells the user what to do. An error
// response from the agent is reduced to the agent's message. Context added by the
// command, such as how much work was completed, is preserved.
func (c *connection) explain(err error) string {
	var apiErr *client.Error
	var urlErr *url.Error
	switch {
	case errors.As(err, &apiErr) && strings.Contains(apiErr.Message, "HTTP request to an HTTPS server"):
		return fmt.Sprintf("%s expects HTTPS: use -http-addr=https://%[1]s", c.address)
	case errors.As(err, &apiErr) && apiErr.Message != "":
		return strings.Replace(err.Error(), apiErr.Error(), apiErr.Message, 1)
	case errors.As(err, &urlErr) && !errors.Is(err, context.Canceled):
		if advice := c.tls.advice(err); advice != "" {
			return strings.Replace(err.Error(), urlErr.Error(), fmt.Sprintf("HTTPS request to %s failed: %v. %s",
				c.address, rootCause(urlErr.Err), advice), 1)
		}
		return strings.Replace(err.Error(), urlErr.Error(), fmt.Sprintf(
			"cannot reach an agent at %s: %v. Start one with 'praetor agent -dev', or specify another address with -http-addr",
			c.address, rootCause(urlErr.Err)), 1)
	}
	return err.Error()
}

// rootCause returns the innermost cause of a failed request, such as "connection
// refused".
func rootCause(err error) error {
	if e, ok := errors.AsType[*os.SyscallError](err); ok {
		return e.Err
	}
	if e, ok := errors.AsType[*net.DNSError](err); ok {
		return e
	}
	return err
}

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
