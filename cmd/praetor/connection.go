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

// rpcPortOffset is the difference between the HTTP port, 8500, and the RPC port
// that agents had in 2014, 8400.
const rpcPortOffset = 100

// connection has the options of every command that talks to an agent.
type connection struct {
	address    string // -http-addr
	rpcAddress string // -rpc-addr
	token      string // -token
	tokenFile  string // -token-file
	datacenter string // -datacenter
	tls        tlsFiles
	namespace  string // -namespace
}

func (c *connection) register(fs *flag.FlagSet) {
	fs.StringVar(&c.address, "http-addr", "",
		"`address` of the agent's HTTP API, HOST:PORT, a URL or unix://PATH.\nWithout it: $CONSUL_HTTP_ADDR, or 127.0.0.1:8500. For https://, -ca-file,\n-ca-path, -client-cert, -client-key and -tls-server-name are as in Consul")
	fs.StringVar(&c.rpcAddress, "rpc-addr", "",
		"the `address` in the spelling of 2014, HOST:PORT of the RPC listener that\nagents had then. Port 8400 stands for 8500, and any port p for p+100")
	fs.StringVar(&c.token, "token", "",
		"access `token` to send. Without it: $CONSUL_HTTP_TOKEN, or none")
	fs.StringVar(&c.tokenFile, "token-file", "",
		"a `file` that has the token. Without it: $CONSUL_HTTP_TOKEN_FILE, or none")
	fs.StringVar(&c.datacenter, "datacenter", "",
		"the `name` of the datacenter to ask. Without it: the agent's")
	c.tls.register(fs)
	// Scripts for Consul pass these to any command. Help does not list them.
	fs.StringVar(&c.namespace, "namespace", os.Getenv("CONSUL_NAMESPACE"), "")
	if fs.Lookup("ns") == nil {
		fs.StringVar(&c.namespace, "ns", c.namespace, "")
	}
	fs.String("partition", "", "")
	if fs.Lookup("stale") == nil {
		fs.Bool("stale", false, "")
	}
}

// checkNamespace returns an error if a command is to act in a namespace of its
// own. Its keys and services would get among those of everybody.
func (c *connection) checkNamespace(command string) error {
	group, _, _ := strings.Cut(command, " ")
	if c.namespace == "" || c.namespace == "default" || !slices.Contains([]string{"acl", "kv", "lock", "session", "services", "catalog", "watch"}, group) {
		return nil
	}
	return fmt.Errorf("there are no namespaces here, so nothing is in %q: leave -namespace and $CONSUL_NAMESPACE out", c.namespace)
}

// anonymousSecret selects the anonymous token. A request without any token would get
// the agent's default token.
const anonymousSecret = "anonymous"

// findToken sets the token, and returns where it comes from. As in Consul, an
// option beats a variable, then a file beats a value, and an empty variable is unset.
//
// A source that is named but empty never falls back to another token, which may be
// more powerful: an empty file is an error, and so is an empty option if a variable
// has a token. An empty option alone means the anonymous token, because scripts pass
// -token="$TOKEN" to clusters without ACLs too.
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
			return "", fmt.Errorf("%s is empty: leave it out to use %s", emptyOption, source.origin)
		case source.file != "":
			c.token, err = textfile.ReadSecret(source.file)
		}
		switch {
		case errors.Is(err, textfile.ErrEmpty) && (fs.Name() == "login" || fs.Name() == "acl bootstrap"):
			c.token = anonymousSecret // they need no token, and may be about to fill that file
		case err != nil:
			return "", fmt.Errorf("%s: %w", source.origin, err)
		case strings.ContainsFunc(c.token, unicode.IsControl):
			return "", fmt.Errorf("%s: expected only the SecretID, on one line", source.origin)
		}
		return source.origin, nil
	}
	if emptyOption != "" {
		c.token = anonymousSecret
	}
	return emptyOption, nil
}

// dial returns a client of the agent. It does not connect yet.
func (c *connection) dial(fs *flag.FlagSet) (*client.Client, error) {
	if c.address == "" && c.rpcAddress != "" {
		host, port, err := net.SplitHostPort(c.rpcAddress)
		if err != nil {
			return nil, fmt.Errorf("-rpc-addr %q: expected HOST:PORT", c.rpcAddress)
		}
		p, err := strconv.Atoi(port)
		if err != nil || p < 1 || p > 65535-rpcPortOffset {
			return nil, fmt.Errorf("-rpc-addr %q: expected a port between 1 and %d", c.rpcAddress, 65535-rpcPortOffset)
		}
		c.address = net.JoinHostPort(host, strconv.Itoa(p+rpcPortOffset))
	}
	tls, err := c.tls.config(fs)
	if err != nil {
		return nil, err
	}
	return client.New(client.Config{Address: c.address, Token: c.token, Datacenter: c.datacenter, TLS: tls})
}

// explain turns an error of the client into a sentence that says what to do.
// For an error from the agent, it uses only the agent's message. It keeps what
// a command has added to the error, for example how much is done already.
func (c *connection) explain(err error) string {
	var apiErr *client.Error
	var urlErr *url.Error
	switch {
	case errors.As(err, &apiErr) && strings.Contains(apiErr.Message, "HTTP request to an HTTPS server"):
		return fmt.Sprintf("%s speaks HTTPS: use -http-addr=https://%[1]s", c.address)
	case errors.As(err, &apiErr) && apiErr.Message != "":
		return strings.Replace(err.Error(), apiErr.Error(), apiErr.Message, 1)
	case errors.As(err, &urlErr) && !errors.Is(err, context.Canceled):
		if advice := c.tls.advice(err); advice != "" {
			return strings.Replace(err.Error(), urlErr.Error(), fmt.Sprintf("HTTPS to %s failed: %v. %s", c.address, rootCause(urlErr.Err), advice), 1)
		}
		return strings.Replace(err.Error(), urlErr.Error(), fmt.Sprintf(
			"no agent answers at %s: %v. Start one with 'praetor agent -dev', or name another with -http-addr",
			c.address, rootCause(urlErr.Err)), 1)
	}
	return err.Error()
}

// rootCause returns the innermost cause of a failed request, such as "connection
// refused".
func rootCause(err error) error {
	var syscallErr *os.SyscallError
	var dnsErr *net.DNSError
	switch {
	case errors.As(err, &syscallErr):
		return syscallErr.Err
	case errors.As(err, &dnsErr):
		return dnsErr
	}
	return err
}
