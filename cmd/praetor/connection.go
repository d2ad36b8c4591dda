package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"praetor/api/client"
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
		inv.warnIgnored("because the address does not start with https://", "ca-file", "ca-path", "client-cert", "client-key", "tls-server-name")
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
		{"$CONSUL_HTTP_TOKEN_FILE", os.Getenv("CONSUL_HTTP_TOKEN_FILE"), ""}, {"$CONSUL_HTTP_TOKEN", "", os.Getenv("CONSUL_HTTP_TOKEN")},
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
			return strings.Replace(err.Error(), urlErr.Error(), fmt.Sprintf("HTTPS request to %s failed: %v. %s", c.address, rootCause(urlErr.Err), advice), 1)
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
