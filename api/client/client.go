package client

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"strings"

	"praetor/internal/lib/textfile"
)

// DefaultAddress is where an agent serves HTTP by default.
const DefaultAddress = "127.0.0.1:8500"

// maxResponseSize is the maximum size of a response body, in bytes.
const maxResponseSize = 1 << 30

// Config describes how to connect to an agent. The zero value connects to the local
// agent.
type Config struct {
	Address string // "host:port", a URL, or "unix:///path"; defaults to $CONSUL_HTTP_ADDR, then DefaultAddress
	// sent with every request; defaults to the contents of $CONSUL_HTTP_TOKEN_FILE, then $CONSUL_HTTP_TOKEN
	Token      string
	Datacenter string       // the target of every request; defaults to the agent's datacenter
	Stale      bool         // any server may answer a read, unless the read asks for Consistent
	TLS        *tls.Config  // for an https address; nil means the default
	HTTPClient *http.Client // nil means http.DefaultClient, or a client that uses TLS if that is set
}

// Client sends requests to one agent.
type Client struct {
	KV       KV
	Catalog  Catalog
	Health   Health
	Agent    Agent
	Event    Event
	Session  Session
	Query    Query
	Status   Status
	Operator Operator
	Snapshot Snapshot

	Coordinate Coordinate
	ACL        ACL
	History    History

	base   url.URL
	header http.Header // sent with every request
	dc     string
	stale  bool
	http   *http.Client
}

// New returns a client without connecting to the agent. It returns an error if the
// address is invalid or the token file is empty or unreadable.
func New(cfg Config) (*Client, error) {
	base, socket, err := parseAddress(cmp.Or(cfg.Address, os.Getenv("CONSUL_HTTP_ADDR"), DefaultAddress))
	if err != nil {
		return nil, err
	}
	header, err := authHeaders(cfg.Token)
	if err != nil {
		return nil, err
	}
	c := &Client{base: *base, header: header, dc: cfg.Datacenter, stale: cfg.Stale, http: cfg.HTTPClient}
	switch {
	case c.http != nil:
	case socket != "":
		c.http = &http.Client{Transport: &http.Transport{
			DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
				return new(net.Dialer).DialContext(ctx, "unix", socket)
			},
		}}
	case cfg.TLS != nil:
		t := http.DefaultTransport.(*http.Transport).Clone()
		t.TLSClientConfig = cfg.TLS
		c.http = &http.Client{Transport: t}
	default:
		c.http = http.DefaultClient
	}
	c.http = withSafeRedirects(c.http)
	c.Query, c.ACL, c.History = Query{c}, newACL(c), History{c}
	c.KV, c.Catalog, c.Health, c.Agent, c.Status = KV{c}, Catalog{c}, Health{c}, Agent{c}, Status{c}
	c.Event = Event{c}
	c.Session = Session{c}
	c.Operator = Operator{c}
	c.Snapshot = Snapshot{c}
	c.Coordinate = Coordinate{c}
	return c, nil
}

// withSafeRedirects returns a copy of h that does not follow redirects that change the
// request method to GET. Behind a proxy that redirects http to https, such a GET would
// return 200 even though the write never happened.
func withSafeRedirects(h *http.Client) *http.Client {
	clone := *h
	clone.CheckRedirect = func(r *http.Request, via []*http.Request) error {
		switch {
		case r.Method != via[0].Method:
			return http.ErrUseLastResponse
		case h.CheckRedirect != nil:
			return h.CheckRedirect(r, via)
		case len(via) >= 10:
			return errors.New("stopped after 10 redirects")
		}
		return nil
	}
	return &clone
}

// Address returns the agent's address, "host:port", or "unix" for a socket.
func (c *Client) Address() string { return c.base.Host }

// UsesTLS reports whether requests are sent over HTTPS.
func (c *Client) UsesTLS() bool { return c.base.Scheme == "https" }

// Datacenter returns the datacenter that requests target. An empty string means the
// agent's datacenter.
func (c *Client) Datacenter() string { return c.dc }

// parseAddress parses "host:port", "host", "http://host:port/prefix" or
// "unix:///path/of/socket". The prefix supports agents behind a gateway; a trailing /v1
// is stripped from it.
func parseAddress(addr string) (base *url.URL, socket string, err error) {
	if path, ok := strings.CutPrefix(addr, "unix://"); ok {
		if path == "" {
			return nil, "", fmt.Errorf("address %q: missing socket path", addr)
		}
		return &url.URL{Scheme: "http", Host: "unix"}, path, nil
	}
	if !strings.Contains(addr, "://") {
		addr = "http://" + addr
	}
	u, err := url.Parse(addr)
	switch {
	case err != nil:
		return nil, "", fmt.Errorf("address %q: %w", addr, err)
	case u.Scheme != "http" && u.Scheme != "https":
		return nil, "", fmt.Errorf("address %q: expected http, https or unix, not %s", addr, u.Scheme)
	case u.Hostname() == "":
		return nil, "", fmt.Errorf("address %q: missing host", addr)
	case u.Port() == "":
		u.Host += ":8500"
	}
	if on, _ := strconv.ParseBool(os.Getenv("CONSUL_HTTP_SSL")); on {
		u.Scheme = "https" // overrides an explicit http://, as in Consul
	}
	return &url.URL{
		Scheme: u.Scheme, Host: u.Host, Path: strings.TrimSuffix(strings.TrimRight(u.Path, "/"), "/v1"),
	}, "", nil
}

// authHeaders returns the headers that authenticate the client: the token, and the user
// and password in $CONSUL_HTTP_AUTH for a proxy in front of the agent.
func authHeaders(token string) (http.Header, error) {
	h := http.Header{}
	if token != "" && strings.TrimSpace(token) == "" { // the agent would use its default token
		return nil, errors.New("the token contains only whitespace")
	}
	if name := os.Getenv("CONSUL_HTTP_TOKEN_FILE"); token == "" && name != "" {
		var err error
		if token, err = textfile.ReadSecret(name); err != nil {
			return nil, fmt.Errorf("token file: %w", err)
		}
	}
	if token = cmp.Or(token, os.Getenv("CONSUL_HTTP_TOKEN")); token != "" {
		h.Set("X-Consul-Token", token)
	}
	if auth := os.Getenv("CONSUL_HTTP_AUTH"); auth != "" {
		h.Set("Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte(auth)))
	}
	return h, nil
}

// Error is the error returned for a response whose status is not 200.
type Error struct {
	Method  string
	Path    string
	Status  int    // the HTTP status
	Message string // the response body
}

func (e *Error) Error() string {
	return fmt.Sprintf("%s %s: %d %s", e.Method, e.Path, e.Status, cmp.Or(e.Message, http.StatusText(e.Status)))
}

// IsNotFound reports whether err is an *Error with status 404 Not Found.
func IsNotFound(err error) bool {
	e, ok := errors.AsType[*Error](err)
	return ok && e.Status == http.StatusNotFound
}

// open sends a request for path, which is not escaped. The caller must close the
// response body.
func (c *Client) open(ctx context.Context, method, path string, query params, body io.Reader) (*http.Response, error) {
	values := url.Values{}
	maps.Copy(values, query)
	if c.dc != "" && !values.Has("dc") {
		values.Set("dc", c.dc)
	}
	if c.stale && method == "GET" && !values.Has("consistent") {
		values.Set("stale", "")
	}
	u := c.base
	u.Path, u.RawQuery = u.Path+path, values.Encode()
	u.RawPath = strings.ReplaceAll(u.EscapedPath(), "//", "/%2F") // escaped so that the agent does not collapse "//"
	// Proxies and redirects resolve "." and "..", so a name could select another endpoint.
	// Escaping the slashes prevents that, except in a gateway that rewrites the path.
	if strings.Contains(path+"/", "/./") || strings.Contains(path+"/", "/../") {
		if c.base.Path != "" {
			return nil, fmt.Errorf(`%s %s: a gateway could resolve the dots: use an agent's address`, method, path)
		}
		u.RawPath = strings.ReplaceAll(u.RawPath, "/.", "%2F.")
	}
	r, err := http.NewRequestWithContext(ctx, method, u.String(), body)
	if err != nil {
		return nil, err
	}
	maps.Copy(r.Header, c.header)
	return c.http.Do(r)
}

// do sends a request and returns the full response body. in is the request body: nil for
// none, a []byte that is sent as is, or a value that is sent as JSON. If the status is not
// 200, do returns an *Error along with the headers.
func (c *Client) do(ctx context.Context, method, path string, query params, in any) ([]byte, http.Header, error) {
	body, isRaw := in.([]byte)
	if in != nil && !isRaw {
		var err error
		if body, err = json.Marshal(in); err != nil {
			return nil, nil, fmt.Errorf("%s %s: encode the request: %w", method, path, err)
		}
	}
	resp, err := c.open(ctx, method, path, query, bytes.NewReader(body))
	if err != nil {
		return nil, nil, err
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(io.LimitReader(resp.Body, maxResponseSize+1))
	switch {
	case err != nil:
		return nil, nil, fmt.Errorf("%s %s: read response: %w", method, path, err)
	case len(b) > maxResponseSize:
		return nil, nil, fmt.Errorf("%s %s: response exceeds %d bytes", method, path, maxResponseSize)
	case resp.StatusCode != http.StatusOK:
		return nil, resp.Header, newError(method, path, resp, b)
	case method != "GET" && len(b) > 0 && !json.Valid(b): // GET responses are validated when decoded
		return nil, resp.Header, fmt.Errorf(
			"%s %s: the request was not applied because the responder is not an agent: got %.200q", method, path, b)
	}
	return b, resp.Header, nil
}

// newError returns the *Error for a response whose status is not 200.
func newError(method, path string, resp *http.Response, body []byte) *Error {
	e := &Error{method, path, resp.StatusCode, strings.TrimSpace(string(body))}
	if location := resp.Header.Get("Location"); location != "" {
		e.Message = "the request was not applied because it was redirected to " + location + ": use that address"
	}
	return e
}

// stream sends a request without buffering either body in memory. If the status is not
// 200, it returns an *Error. Otherwise, the caller must close the response body.
func (c *Client) stream(ctx context.Context, method, path string, query params, in io.Reader) (*http.Response, error) {
	resp, err := c.open(ctx, method, path, query, in)
	if err != nil || resp.StatusCode == http.StatusOK {
		return resp, err
	}
	defer resp.Body.Close()
	b, _ := io.ReadAll(io.LimitReader(resp.Body, 4096))
	return nil, newError(method, path, resp, b)
}

// download sends a GET request and copies the response body to w.
func (c *Client) download(ctx context.Context, path string, query params, w io.Writer) error {
	resp, err := c.stream(ctx, "GET", path, query, nil)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if _, err := io.Copy(w, resp.Body); err != nil {
		return fmt.Errorf("GET %s: read response: %w", path, err)
	}
	return nil
}

// send is like do, but decodes the JSON response into out, or discards it if out is nil.
func (c *Client) send(ctx context.Context, method, path string, query params, in, out any) (http.Header, error) {
	b, h, err := c.do(ctx, method, path, query, in)
	if err != nil || out == nil {
		return h, err
	}
	if err := json.Unmarshal(b, out); err != nil {
		return h, fmt.Errorf("%s %s: decode response: %w", method, path, err)
	}
	return h, nil
}

// get sends a GET request and returns the decoded response.
func get[T any](ctx context.Context, c *Client, path string, query params) (result T, err error) {
	_, err = c.send(ctx, "GET", path, query, nil, &result)
	return result, err
}

// put sends a PUT request and discards the response body.
func (c *Client) put(ctx context.Context, path string, query params, in any) error {
	_, _, err := c.do(ctx, "PUT", path, query, in)
	return err
}

// putExpectingBody is like put but treats an empty response body as an error. Agents of
// the first release sent an empty body when they could not complete a request.
func (c *Client) putExpectingBody(ctx context.Context, path string, in any) error {
	_, err := c.send(ctx, "PUT", path, nil, in, new(json.RawMessage))
	return err
}

// acceptStatus decodes the response into out if err is an *Error with the given status
// and a JSON object as its body. It returns any other err unchanged.
func acceptStatus(err error, status int, out any) error {
	if e, ok := errors.AsType[*Error](err); ok && e.Status == status && strings.HasPrefix(e.Message, "{") {
		return json.Unmarshal([]byte(e.Message), out)
	}
	return err
}
