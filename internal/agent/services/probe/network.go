package probe

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"praetor/catalog"
	"praetor/internal/lib/network"
	"praetor/internal/lib/redact"
	"praetor/internal/localcatalog"
)

// maxHeaderBytes is the maximum size of a response header.
const maxHeaderBytes = 64 << 10

// httpCheck sends the request and maps the response code to a check status. It follows
// up to ten redirects, unless the definition disables them.
func (pr prober) httpCheck(ctx context.Context, p *localcatalog.Probe, limit int) (status, output string) {
	method := cmp.Or(p.Request.Method, http.MethodGet)
	req, err := http.NewRequestWithContext(ctx, method, p.Target, strings.NewReader(p.Request.Body))
	if err != nil {
		return catalog.Critical, err.Error()
	}
	req.Header.Set("User-Agent", "Consul Health Check")
	req.Header.Set("Accept", "text/plain, text/*, */*")
	for key, values := range p.Request.Header {
		req.Header[http.CanonicalHeaderKey(key)] = values
	}
	if host := req.Header.Get("Host"); host != "" {
		req.Host = host
	}
	tr := pr.transport(p.TLS)
	defer tr.CloseIdleConnections()
	client := http.Client{Transport: tr}
	if p.Request.NoRedirect {
		client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	}
	resp, err := client.Do(req)
	if err != nil {
		if urlErr, ok := err.(*url.Error); ok {
			urlErr.URL = redact.URL(urlErr.URL) // the target URL or a redirect URL
		}
		return catalog.Critical, truncate(err.Error(), limit)
	}
	defer resp.Body.Close()
	line := fmt.Sprintf("HTTP %s %s: %s Output: ", method, redact.URL(p.Target), resp.Status)
	// On a read error, show the partial body.
	body, _ := io.ReadAll(io.LimitReader(resp.Body, int64(max(0, limit-len(line)))))
	output = truncate(line+validUTF8(body), limit)
	switch {
	case resp.StatusCode >= 200 && resp.StatusCode < 300:
		return catalog.Passing, output
	case resp.StatusCode == http.StatusTooManyRequests:
		return catalog.Warning, output
	}
	return catalog.Critical, output
}

// transport returns a transport that opens a new connection for each request, because a
// check must detect whether the service accepts new connections. It honors the agent's
// HTTP_PROXY, HTTPS_PROXY and NO_PROXY environment variables. Targets on this machine
// bypass the proxy.
func (pr prober) transport(t localcatalog.TLS) *http.Transport {
	return &http.Transport{
		Proxy:                  http.ProxyFromEnvironment,
		DialContext:            pr.net.DialContext,
		DisableKeepAlives:      true,
		MaxResponseHeaderBytes: maxHeaderBytes,
		TLSClientConfig:        pr.tlsConfig(t),
	}
}

func (pr prober) tlsConfig(t localcatalog.TLS) *tls.Config {
	c := &tls.Config{}
	if pr.tls != nil {
		c = pr.tls()
	}
	c.InsecureSkipVerify, c.ServerName = t.SkipVerify, cmp.Or(t.ServerName, c.ServerName)
	return c
}

// tcpCheck connects to the target. If a name has several addresses, connecting to any
// one of them is enough.
func (pr prober) tcpCheck(ctx context.Context, p *localcatalog.Probe) (status, output string) {
	var conn net.Conn
	var err error
	if p.TLS.Use {
		conn, err = network.DialTLS(ctx, pr.net, p.Target, pr.tlsConfig(p.TLS))
	} else {
		conn, err = pr.net.DialContext(ctx, "tcp", p.Target)
	}
	if err != nil {
		return catalog.Critical, err.Error()
	}
	conn.Close()
	return catalog.Passing, fmt.Sprintf("TCP connect %s: Success", p.Target)
}

// udpCheck sends an empty datagram and waits for any response. The check is critical if
// no response arrives, because silence cannot be distinguished from a machine that is
// powered off.
func (pr prober) udpCheck(ctx context.Context, p *localcatalog.Probe) (status, output string) {
	conn, err := pr.net.DialContext(ctx, "udp", p.Target)
	if err != nil {
		return catalog.Critical, err.Error()
	}
	defer conn.Close()
	// A deadline in the past interrupts the read when ctx is done.
	defer context.AfterFunc(ctx, func() { conn.SetDeadline(time.Unix(1, 0)) })()
	if _, err = conn.Write(nil); err == nil {
		_, err = conn.Read(make([]byte, 1))
	}
	switch {
	case errors.Is(err, os.ErrDeadlineExceeded):
		return catalog.Critical, fmt.Sprintf("UDP connect %s: timed out waiting for a response", p.Target)
	case err != nil:
		return catalog.Critical, err.Error()
	}
	return catalog.Passing, fmt.Sprintf("UDP connect %s: Success", p.Target)
}

// validUTF8 converts program output to valid UTF-8, which JSON and terminals require.
func validUTF8(b []byte) string { return strings.ToValidUTF8(string(b), "") }

// truncate returns at most the first n bytes of s, without splitting a character.
func truncate(s string, n int) string {
	if len(s) <= n {
		return s
	}
	return validUTF8([]byte(s[:n]))
}
