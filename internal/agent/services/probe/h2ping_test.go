package probe

import (
	"bytes"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"praetor/catalog"
	"praetor/internal/localcatalog"
)

func TestH2PingCheck(t *testing.T) {
	h2Cleartext := httptest.NewUnstartedServer(http.NotFoundHandler())
	h2Cleartext.Config.Protocols = new(http.Protocols)
	h2Cleartext.Config.Protocols.SetUnencryptedHTTP2(true)
	h2Cleartext.Start()
	defer h2Cleartext.Close()
	h2TLS := httptest.NewUnstartedServer(http.NotFoundHandler())
	h2TLS.EnableHTTP2 = true
	h2TLS.Config.ErrorLog = log.New(io.Discard, "", 0)
	h2TLS.StartTLS()
	defer h2TLS.Close()
	http1 := httptest.NewServer(http.NotFoundHandler())
	defer http1.Close()
	http1TLS := httptest.NewTLSServer(http.NotFoundHandler())
	defer http1TLS.Close()

	insecure := localcatalog.TLS{Use: true, SkipVerify: true}
	for _, c := range []struct {
		name, url string
		tls       localcatalog.TLS
		status    string
		output    string
	}{
		{"cleartext", h2Cleartext.URL, localcatalog.TLS{}, catalog.Passing, ": success"},
		{"TLS", h2TLS.URL, insecure, catalog.Passing, ": success"},
		{"untrusted certificate", h2TLS.URL, localcatalog.TLS{Use: true}, catalog.Critical, "certificate"},
		{"TLS to a cleartext server", h2Cleartext.URL, insecure, catalog.Critical, "EOF|reset"},
		{"cleartext to HTTP/1", http1.URL, localcatalog.TLS{}, catalog.Critical, "not HTTP/2"},
		{"TLS to HTTP/1", http1TLS.URL, insecure, catalog.Critical, "no application protocol|not HTTP/2"},
		{"no listener", "http://127.0.0.1:1", localcatalog.TLS{}, catalog.Critical, "refused"},
	} {
		_, addr, _ := strings.Cut(c.url, "://")
		status, output := testProber.h2pingCheck(t.Context(), &localcatalog.Probe{Target: addr, TLS: c.tls})
		matched := false
		for _, part := range strings.Split(c.output, "|") {
			matched = matched || strings.Contains(output, part)
		}
		if status != c.status || !matched {
			t.Errorf("%s: got %s %q, want %s %q", c.name, status, output, c.status, c.output)
		}
	}
}

// frames concatenates parts into the stream that a server would send.
func frames(parts ...[]byte) io.Reader { return bytes.NewReader(bytes.Join(parts, nil)) }

func TestAwaitEchoAcceptsOnlyMatchingAck(t *testing.T) {
	settings := appendFrame(nil, h2Settings, "")
	ping := appendFrame(nil, h2Ping, pingData) // the server's own ping, without ACK
	echo := bytes.Clone(ping)
	echo[4] = h2Ack
	other := bytes.Replace(echo, []byte(pingData), []byte("another!"), 1)
	if err := awaitEcho(frames(settings, ping, other, echo)); err != nil {
		t.Errorf("awaitEcho with an echo after other frames = %v, want nil", err)
	}
	for name, r := range map[string]io.Reader{
		"EOF":             frames(settings, ping, other),
		"GOAWAY":          frames(settings, appendFrame(nil, h2GoAway, "12345678"), echo),
		"oversized frame": frames([]byte{1, 0, 0, 0, 0, 0, 0, 0, 0}, make([]byte, 1<<16), echo),
		"too many frames": frames(bytes.Repeat(settings, maxFramesBeforeEcho), echo),
		"HTTP/1":          strings.NewReader("HTTP/1.1 400 Bad Request\r\n\r\n"),
		"partial header":  frames(echo[:5]),
	} {
		if err := awaitEcho(r); err == nil {
			t.Errorf("%s: awaitEcho() = nil, want an error", name)
		}
	}
}

func FuzzAwaitEcho(f *testing.F) {
	f.Add(appendFrame(appendFrame(nil, h2Settings, ""), h2Ping, pingData))
	f.Add(appendFrame(nil, h2GoAway, "12345678"))
	f.Fuzz(func(t *testing.T, b []byte) {
		if awaitEcho(bytes.NewReader(b)) == nil && !bytes.Contains(b, []byte(pingData)) {
			t.Error("awaitEcho accepted input that lacks the ping payload")
		}
	})
}
