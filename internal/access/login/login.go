package login

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"praetor/internal/lib/network"
)

// Claims holds the attributes of a login under the names that binding rules use, such
// as "value.team" and "list.groups".
type Claims struct {
	Values map[string]string
	Lists  map[string][]string
}

// A Method verifies bearer tokens. It is safe for concurrent use.
type Method interface {
	// Verify returns the claims of a valid token. For an invalid token, the error wraps
	// ErrInvalidToken.
	Verify(ctx context.Context, bearer string, now time.Time) (Claims, error)
	// Example returns placeholder claims with every name that Verify can return.
	Example() Claims
}

// ErrInvalidToken indicates that a bearer token failed verification.
var ErrInvalidToken = errors.New("the bearer token is not valid")

func invalidToken(reason string) error { return fmt.Errorf("%w: %s", ErrInvalidToken, reason) }

// A configurableMethod is a Method that is decoded from an auth method's Config.
type configurableMethod interface {
	Method
	prepare(network.Network) error
	validate() error // the stricter checks that Check applies and New does not
}

// New returns the Method for a configuration. New makes no requests; the Method uses n
// to reach its issuer. New accepts some configurations that [Check] rejects, because an
// earlier release may have stored them. It caps their leeways and ignores their weak
// keys.
func New(n network.Network, kind string, config []byte) (Method, error) {
	return parse(n, kind, config)
}

// Check returns an error if a configuration cannot work as written.
func Check(kind string, config []byte) error {
	m, err := parse(nil, kind, config)
	if err != nil {
		return err
	}
	return m.validate()
}

func parse(n network.Network, kind string, config []byte) (m configurableMethod, err error) {
	switch kind {
	case "jwt":
		m = new(jwt)
	case "kubernetes":
		m = new(kubernetes)
	default:
		return nil, fmt.Errorf("Type %.40q should be one of: jwt, kubernetes", kind)
	}
	d := json.NewDecoder(bytes.NewReader(config))
	d.DisallowUnknownFields() // a misspelled BoundIssuer would allow any issuer
	if err := d.Decode(m); err != nil && err != io.EOF {
		return nil, fmt.Errorf("Config: %w", err)
	}
	return m, m.prepare(n)
}

// Limits on requests to an issuer.
const (
	fetchTimeout    = 10 * time.Second
	maxResponseSize = 1 << 20 // bytes
	maxRedirects    = 10
)

// newClient returns a client that trusts the PEM-encoded CAs in ca, or the system's CAs
// if ca is empty.
func newClient(n network.Network, ca string) (*http.Client, error) {
	config := &tls.Config{}
	if ca != "" {
		if config.RootCAs = x509.NewCertPool(); !config.RootCAs.AppendCertsFromPEM([]byte(ca)) {
			return nil, errors.New("Config: the CA certificate is not in PEM form")
		}
	}
	dial := func(ctx context.Context, kind, address string) (net.Conn, error) {
		return n.DialContext(ctx, kind, address)
	}
	return &http.Client{Timeout: fetchTimeout, CheckRedirect: checkRedirect,
		Transport: &http.Transport{
			DialContext: dial, TLSClientConfig: config, Proxy: http.ProxyFromEnvironment, IdleConnTimeout: time.Minute,
		}}, nil
}

var errDowngrade = errors.New("an https URL leads to a URL without TLS")

func isHTTPS(url string) bool { return strings.HasPrefix(strings.ToLower(url), "https:") }

func checkRedirect(req *http.Request, via []*http.Request) error {
	switch {
	case len(via) >= maxRedirects:
		return errors.New("too many redirects")
	case via[0].URL.Scheme == "https" && req.URL.Scheme != "https":
		return errDowngrade
	}
	return nil
}

func checkURL(field, text string) error {
	if u, err := url.Parse(text); err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
		return fmt.Errorf("Config: %s is not an http or https URL", field)
	}
	return nil
}

func newRequest(ctx context.Context, method, url string, body []byte) (*http.Request, error) {
	req, err := http.NewRequestWithContext(ctx, method, url, bytes.NewReader(body))
	return req, withoutURL(err)
}

// withoutURL removes the URL from a net/http error. The URL may contain a secret, and
// anyone who tries to log in can see the error.
func withoutURL(err error) error {
	if e, ok := errors.AsType[*url.Error](err); ok {
		return e.Err
	}
	return err
}

// statusError is an HTTP status code outside the 2xx range.
type statusError int

func (e statusError) Error() string { return fmt.Sprintf("status %d", int(e)) }

// fetch sends a request and decodes the JSON response into result.
func fetch(c *http.Client, req *http.Request, result any) error {
	resp, err := c.Do(req)
	if err == nil {
		defer resp.Body.Close()
		if err = statusError(resp.StatusCode); resp.StatusCode/100 == 2 {
			err = json.NewDecoder(io.LimitReader(resp.Body, maxResponseSize)).Decode(result)
		}
	}
	if err != nil {
		return fmt.Errorf("request to %s: %w", req.URL.Host, withoutURL(err))
	}
	return nil
}
