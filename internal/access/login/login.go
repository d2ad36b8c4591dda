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
	"net/http"
	"time"

	"praetor/internal/network"
	"praetor/internal/redact"
)

// Claims say who has logged in, by the names that binding rules use, such as
// "value.team" and "list.groups".
type Claims struct {
	Values map[string]string
	Lists  map[string][]string
}

// A Method checks bearer tokens. It may be used from many goroutines.
type Method interface {
	// Verify returns what a valid token says. The error for another one is an ErrRefused.
	Verify(ctx context.Context, bearer string, now time.Time) (Claims, error)
	// Example returns claims that have all names which Verify can return.
	Example() Claims
}

// ErrRefused says that a bearer token proves nothing.
var ErrRefused = errors.New("the bearer token is not valid")

func refused(why string) error { return fmt.Errorf("%w: %s", ErrRefused, why) }

// New checks a configuration and returns its method. It makes no request
// itself; the method reaches its issuer over n.
func New(n network.Network, kind string, config []byte) (Method, error) {
	var m interface {
		Method
		prepare(network.Network) error
	}
	switch kind {
	case "jwt":
		m = new(jwt)
	case "kubernetes":
		m = new(kubernetes)
	default:
		return nil, fmt.Errorf("Type %.40q should be one of: jwt, kubernetes", kind)
	}
	d := json.NewDecoder(bytes.NewReader(config))
	d.DisallowUnknownFields() // a misspelt BoundIssuer would let every issuer in
	if err := d.Decode(m); err != nil && err != io.EOF {
		return nil, fmt.Errorf("Config: %w", err)
	}
	return m, m.prepare(n)
}

// The bounds of a request to an issuer.
const (
	fetchTimeout = 10 * time.Second
	maxFetched   = 1 << 20 // bytes
)

// newClient returns a client that trusts the CAs in a PEM text, or with "" those of the system.
func newClient(n network.Network, ca string) (*http.Client, error) {
	config := &tls.Config{}
	if ca != "" {
		if config.RootCAs = x509.NewCertPool(); !config.RootCAs.AppendCertsFromPEM([]byte(ca)) {
			return nil, errors.New("Config: the CA certificate is not in PEM form")
		}
	}
	return &http.Client{Timeout: fetchTimeout,
		Transport: &http.Transport{DialContext: n.DialContext, TLSClientConfig: config, Proxy: http.ProxyFromEnvironment, IdleConnTimeout: time.Minute}}, nil
}

// fetch makes a request and decodes its answer.
func fetch(c *http.Client, req *http.Request, answer any) error {
	resp, err := c.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode/100 != 2 {
		return fmt.Errorf("%s answers %s", redact.URL(req.URL.String()), resp.Status)
	}
	return json.NewDecoder(io.LimitReader(resp.Body, maxFetched)).Decode(answer)
}
