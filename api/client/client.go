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

// maxResponseSize limits the length of one answer, in bytes.
const maxResponseSize = 1 << 30

// Config describes how to reach an agent. The zero value reaches the local one.
type Config struct {
	Address    string       // "host:port", a URL, or "unix:///path"; "" means $CONSUL_HTTP_ADDR, or else DefaultAddress
	Token      string       // sent with every request; "" means the content of $CONSUL_HTTP_TOKEN_FILE, or else $CONSUL_HTTP_TOKEN
	Datacenter string       // asked by every request; "" means the agent's
	TLS        *tls.Config  // for an https address; nil means the default
	HTTPClient *http.Client // nil means http.DefaultClient, or one with TLS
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

	base   url.URL
	header http.Header // sent with every request
	dc     string
	http   *http.Client
}

// New returns a client. It does not connect yet. It returns an error if the
// address is invalid or the token file is empty or cannot be read.
func New(cfg Config) (*Client, error) {
	base, socket, err := parseAddress(cmp.Or(cfg.Address, os.Getenv("CONSUL_HTTP_ADDR"), DefaultAddress))
	if err != nil {
		return nil, err
	}
	header, err := credentials(cfg.Token)
	if err != nil {
		return nil, err
	}
	c := &Client{base: *base, header: header, dc: cfg.Datacenter, http: cfg.HTTPClient}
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
	c.Query, c.ACL = Query{c}, newACL(c)
	c.KV, c.Catalog, c.Health, c.Agent, c.Status = KV{c}, Catalog{c}, Health{c}, Agent{c}, Status{c}
	c.Event, c.Session, c.Operator, c.Snapshot, c.Coordinate = Event{c}, Session{c}, Operator{c}, Snapshot{c}, Coordinate{c}
	return c, nil
}

// withSafeRedirects returns a copy of h that does not follow a redirect if it would
// turn another request into a GET. A proxy that redirects http to https would
// answer such a GET with 200, although nothing was done.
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

// Datacenter returns the datacenter that requests ask for; "" means the
// agent's.
func (c *Client) Datacenter() string { return c.dc }

// parseAddress parses "host:port", "host", "http://host:port/prefix" or
// "unix:///path/of/socket". A prefix is for an agent behind a gateway; a final /v1
// is not part of it.
func parseAddress(addr string) (base *url.URL, socket string, err error) {
	if path, ok := strings.CutPrefix(addr, "unix://"); ok {
		if path == "" {
			return nil, "", fmt.Errorf("address %q: it names no socket", addr)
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
		return nil, "", fmt.Errorf("address %q: it names no host", addr)
	case u.Port() == "":
		u.Host += ":8500"
	}
	if on, _ := strconv.ParseBool(os.Getenv("CONSUL_HTTP_SSL")); on {
		u.Scheme = "https" // also for http://, as in Consul
	}
	return &url.URL{Scheme: u.Scheme, Host: u.Host, Path: strings.TrimSuffix(strings.TrimRight(u.Path, "/"), "/v1")}, "", nil
}

// credentials returns the headers that authenticate the client: the token, and
// the user and password in $CONSUL_HTTP_AUTH for a proxy in front of the agent.
func credentials(token string) (http.Header, error) {
	h := http.Header{}
	if token != "" && strings.TrimSpace(token) == "" { // the agent would use its default token
		return nil, errors.New("the token is only white space")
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

// Error is an answer whose status is not 200.
type Error struct {
	Method  string
	Path    string
	Status  int    // the HTTP status
	Message string // the body
}

func (e *Error) Error() string {
	return fmt.Sprintf("%s %s: %d %s", e.Method, e.Path, e.Status, cmp.Or(e.Message, http.StatusText(e.Status)))
}

// IsMissing reports whether err says that something does not exist.
func IsMissing(err error) bool {
	var e *Error
	return errors.As(err, &e) && e.Status == http.StatusNotFound
}

// request is one request to make.
type request struct {
	method string
	path   string // not escaped
	query  url.Values
	body   []byte
}

// open sends a request. The caller must close the answer's body.
func (c *Client) open(ctx context.Context, method, path string, query url.Values, body io.Reader) (*http.Response, error) {
	if c.dc != "" && !query.Has("dc") {
		query = maps.Clone(query)
		if query == nil {
			query = url.Values{}
		}
		query.Set("dc", c.dc)
	}
	u := c.base
	u.Path, u.RawQuery = u.Path+path, query.Encode()
	u.RawPath = strings.ReplaceAll(u.EscapedPath(), "//", "/%2F") // an agent would take "//" for a slip
	r, err := http.NewRequestWithContext(ctx, method, u.String(), body)
	if err != nil {
		return nil, err
	}
	maps.Copy(r.Header, c.header)
	return c.http.Do(r)
}

// do sends a request and returns the whole answer. If the status is not 200,
// the error is an *Error, and the headers are returned too.
func (c *Client) do(ctx context.Context, req request) ([]byte, http.Header, error) {
	resp, err := c.open(ctx, req.method, req.path, req.query, bytes.NewReader(req.body))
	if err != nil {
		return nil, nil, err
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(io.LimitReader(resp.Body, maxResponseSize+1))
	switch {
	case err != nil:
		return nil, nil, fmt.Errorf("%s %s: read the answer: %w", req.method, req.path, err)
	case len(b) > maxResponseSize:
		return nil, nil, fmt.Errorf("%s %s: the answer is longer than %d bytes", req.method, req.path, maxResponseSize)
	case resp.StatusCode != http.StatusOK:
		return nil, resp.Header, newError(req.method, req.path, resp, b)
	case req.method != "GET" && len(b) > 0 && !json.Valid(b): // the answer to a GET is decoded anyway
		return nil, resp.Header, fmt.Errorf("%s %s: what answers here is no agent, and nothing was done: it says %.200q", req.method, req.path, b)
	}
	return b, resp.Header, nil
}

// newError returns the *Error for an answer whose status is not 200.
func newError(method, path string, resp *http.Response, body []byte) *Error {
	e := &Error{method, path, resp.StatusCode, strings.TrimSpace(string(body))}
	if location := resp.Header.Get("Location"); location != "" {
		e.Message = "nothing was done, as what answers here sends requests on to " + location + ": use that address"
	}
	return e
}

// readError returns the *Error for an answer whose status is not 200. It reads
// and closes the answer's body.
func readError(method, path string, resp *http.Response) *Error {
	defer resp.Body.Close()
	b, _ := io.ReadAll(io.LimitReader(resp.Body, 4096))
	return newError(method, path, resp, b)
}

// get sends a GET and decodes the JSON of the answer into v.
func (c *Client) get(ctx context.Context, path string, query url.Values, v any) (http.Header, error) {
	b, h, err := c.do(ctx, request{method: "GET", path: path, query: query})
	if err != nil {
		return h, err
	}
	if err := json.Unmarshal(b, v); err != nil {
		return h, fmt.Errorf("GET %s: decode the answer: %w", path, err)
	}
	return h, nil
}

// put sends v as JSON, or no body if v is nil. It ignores the body of the
// answer.
func (c *Client) put(ctx context.Context, path string, query url.Values, v any) error {
	_, err := c.send(ctx, "PUT", path, query, v, nil)
	return err
}

// putConfirmed is put for requests whose answer must have a body. An empty answer is
// an error there: agents of the first release sent one when they could not
// finish a request.
func (c *Client) putConfirmed(ctx context.Context, path string, v any) error {
	var resp json.RawMessage
	_, err := c.send(ctx, "PUT", path, nil, v, &resp)
	return err
}

// send sends v as JSON, or no body if v is nil. It decodes the answer into out,
// unless out is nil.
func (c *Client) send(ctx context.Context, method, path string, query url.Values, v, out any) (http.Header, error) {
	var body []byte
	var err error
	if v != nil {
		if body, err = json.Marshal(v); err != nil {
			return nil, fmt.Errorf("%s %s: encode the request: %w", method, path, err)
		}
	}
	b, h, err := c.do(ctx, request{method, path, query, body})
	if err != nil || out == nil {
		return h, err
	}
	if err := json.Unmarshal(b, out); err != nil {
		return h, fmt.Errorf("%s %s: decode the answer: %w", method, path, err)
	}
	return h, nil
}
