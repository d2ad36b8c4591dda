package probe

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"testing"

	"praetor/catalog"
	"praetor/internal/lib/network"
	"praetor/internal/localcatalog"
)

var testProber = prober{net: network.System}

func TestHTTPResponseCodeDeterminesStatus(t *testing.T) {
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		code := 0
		fmt.Sscanf(r.URL.Path, "/%d", &code)
		w.Header().Set("Location", "/200")
		w.WriteHeader(code)
		fmt.Fprintf(w, "body of %d", code)
	}))
	defer srv.Close()
	for code, want := range map[int]string{
		200: catalog.Passing, 201: catalog.Passing, 226: catalog.Passing,
		429: catalog.Warning,
		404: catalog.Critical, 500: catalog.Critical, 503: catalog.Critical,
		302: catalog.Passing, // followed to /200
	} {
		p := &localcatalog.Probe{Target: fmt.Sprint(srv.URL, "/", code)}
		status, output := testProber.httpCheck(t.Context(), p, 1000)
		if status != want {
			t.Errorf("%d: got %s %q, want %s", code, status, output, want)
		}
		line := fmt.Sprintf("HTTP GET %s: %d %s Output: body of %d", p.Target, code, http.StatusText(code), code)
		if code != 302 && output != line {
			t.Errorf("%d: got %q, want %q", code, output, line)
		}
	}
	p := &localcatalog.Probe{Target: srv.URL + "/302", Request: localcatalog.Request{NoRedirect: true}}
	if status, output := testProber.httpCheck(t.Context(), p, 1000); status != catalog.Critical || !strings.Contains(output, "302 Found") {
		t.Errorf("with redirects disabled: got %s %q, want critical with 302 Found", status, output)
	}
}

func TestHTTPRequestMatchesDefinition(t *testing.T) {
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		fmt.Fprintln(w, r.Method, r.Host, r.Header["X-Two"], r.UserAgent(), string(body))
	}))
	defer srv.Close()
	p := &localcatalog.Probe{Target: srv.URL, Request: localcatalog.Request{
		Method: "PUT", Body: "hello", Header: map[string][]string{"x-two": {"1", "2"}, "Host": {"web.example"}},
	}}
	_, output := testProber.httpCheck(t.Context(), p, 1000)
	if want := "PUT web.example [1 2] Consul Health Check hello\n"; !strings.HasSuffix(output, "Output: "+want) {
		t.Errorf("got %q, want %q", output, want)
	}
}

func TestEndlessHTTPBodyIsTruncated(t *testing.T) {
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		for r.Context().Err() == nil {
			if _, err := io.WriteString(w, strings.Repeat("x", 1<<16)); err != nil {
				return
			}
		}
	}))
	defer srv.Close()
	status, output := testProber.httpCheck(t.Context(), &localcatalog.Probe{Target: srv.URL}, 200)
	if status != catalog.Passing || len(output) != 200 {
		t.Errorf("got %s with %d bytes, want passing with 200", status, len(output))
	}
}

func TestUnresponsiveHTTPServerIsCritical(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	srv := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		cancel()
		<-r.Context().Done()
	}))
	defer srv.Close()
	status, output := testProber.httpCheck(ctx, &localcatalog.Probe{Target: srv.URL}, 200)
	if status != catalog.Critical || !strings.Contains(output, "context canceled") {
		t.Errorf("got %s %q", status, output)
	}
}

func TestHTTPSVerifiesCertificateUnlessSkipped(t *testing.T) {
	srv := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	srv.Config.ErrorLog = log.New(io.Discard, "", 0)
	srv.StartTLS()
	defer srv.Close()
	p := &localcatalog.Probe{Target: srv.URL}
	if status, output := testProber.httpCheck(t.Context(), p, 200); status != catalog.Critical || !strings.Contains(output, "certificate") {
		t.Errorf("unknown certificate: got %s %q", status, output)
	}
	p.TLS.SkipVerify = true
	if status, output := testProber.httpCheck(t.Context(), p, 200); status != catalog.Passing {
		t.Errorf("verification skipped: got %s %q", status, output)
	}
}

func TestTCPConnects(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	p := &localcatalog.Probe{Target: l.Addr().String()}
	if status, output := testProber.tcpCheck(t.Context(), p); status != catalog.Passing || output != "TCP connect "+p.Target+": Success" {
		t.Errorf("got %s %q", status, output)
	}
	l.Close()
	if status, output := testProber.tcpCheck(t.Context(), p); status != catalog.Critical || !strings.Contains(output, "refused") {
		t.Errorf("after close: got %s %q", status, output)
	}
}

func TestUDPPassesOnResponse(t *testing.T) {
	l, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	p := &localcatalog.Probe{Target: l.LocalAddr().String()}
	received := make(chan net.Addr)
	go func() {
		for {
			_, from, err := l.ReadFrom(make([]byte, 10))
			if err != nil {
				return
			}
			received <- from
		}
	}()
	go func() { l.WriteTo(nil, <-received) }() // an empty response counts
	if status, output := testProber.udpCheck(t.Context(), p); status != catalog.Passing || output != "UDP connect "+p.Target+": Success" {
		t.Errorf("got %s %q", status, output)
	}
	ctx, cancel := context.WithCancel(t.Context())
	go func() { <-received; cancel() }()
	if status, output := testProber.udpCheck(ctx, p); status != catalog.Critical ||
		output != "UDP connect "+p.Target+": timed out waiting for a response" {
		t.Errorf("no response: got %s %q", status, output)
	}
	l.Close()
	if status, output := testProber.udpCheck(t.Context(), p); status != catalog.Critical || !strings.Contains(output, "refused") {
		t.Errorf("after close: got %s %q", status, output)
	}
}

// A process reads its proxy environment variables only once, so the test runs the check
// in a subprocess.
func TestHTTPUsesProxyFromEnvironment(t *testing.T) {
	const targetEnv = "PRAETOR_TEST_PROXIED" // passes the target URL to the subprocess
	if target := os.Getenv(targetEnv); target != "" {
		if status, output := testProber.httpCheck(t.Context(), &localcatalog.Probe{Target: target}, 200); status != catalog.Passing {
			t.Errorf("%s: got %s %q", target, status, output)
		}
		return
	}
	proxied := make(chan string, 1)
	proxy := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { proxied <- r.URL.String() }))
	defer proxy.Close()
	direct := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer direct.Close()
	for target, want := range map[string]string{
		"http://0.0.0.0:1/health": "http://0.0.0.0:1/health", // this machine, but not a loopback address
		direct.URL:                "",
	} {
		cmd := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
		cmd.Env = append(os.Environ(), targetEnv+"="+target, "HTTP_PROXY="+proxy.URL, "NO_PROXY=")
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("%v\n%s", err, out)
			continue
		}
		got := ""
		select {
		case got = <-proxied:
		default:
		}
		if got != want {
			t.Errorf("%s: proxy received a request for %q, want %q", target, got, want)
		}
	}
}

// serveHealth is a minimal gRPC health service.
func serveHealth(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	if r.ProtoMajor != 2 || r.URL.Path != "/grpc.health.v1.Health/Check" || r.Header.Get("Content-Type") != "application/grpc" {
		http.NotFound(w, r)
		return
	}
	var message []byte
	// The 5-byte frame header is followed by the field tag 0x0a ("\n"), a length byte
	// and the service name.
	switch service := strings.TrimPrefix(string(body[5:]), "\n"); {
	case service == "" || service[1:] == "up": // skip the length byte
		message = []byte{0x08, 1}
	case service[1:] == "down":
		message = []byte{0x08, 2}
	case service[1:] == "unknown":
		message = nil
	default:
		w.Header().Set("Content-Type", "application/grpc")
		w.Header().Set("Grpc-Status", "5")
		w.Header().Set("Grpc-Message", "unknown service")
		return
	}
	w.Header().Set("Content-Type", "application/grpc")
	w.Header().Set("Trailer", "Grpc-Status")
	w.Write(append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(message))), message...))
	w.Header().Set("Grpc-Status", "0")
}

func TestGRPCQueriesHealthService(t *testing.T) {
	srv := httptest.NewUnstartedServer(http.HandlerFunc(serveHealth))
	srv.Config.Protocols = new(http.Protocols)
	srv.Config.Protocols.SetUnencryptedHTTP2(true)
	srv.Start()
	defer srv.Close()
	addr := srv.Listener.Addr().String()
	for _, c := range []struct{ service, status, output string }{
		{"", catalog.Passing, ": success"},
		{"/up", catalog.Passing, "/up: success"},
		{"/down", catalog.Critical, "/down: the service is not serving (state 2)"},
		{"/unknown", catalog.Critical, "/unknown: the service is not serving (state 0)"},
		{"/other", catalog.Critical, "/other: gRPC status \"5\": unknown service"},
	} {
		status, output := testProber.grpcCheck(t.Context(), &localcatalog.Probe{Target: addr + c.service})
		if want := "gRPC check " + addr + c.output; status != c.status || output != want {
			t.Errorf("%q: got %s %q, want %s %q", c.service, status, output, c.status, want)
		}
	}
}

// If each run leaked a connection, the agent would soon be unable to open new ones.
func TestGRPCDoesNotLeakConnections(t *testing.T) {
	received, closed := make(chan struct{}), make(chan struct{}, 1)
	srv := httptest.NewUnstartedServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		received <- struct{}{}
		<-r.Context().Done()
	}))
	srv.Config.Protocols = new(http.Protocols)
	srv.Config.Protocols.SetUnencryptedHTTP2(true)
	srv.Config.ConnState = func(_ net.Conn, s http.ConnState) {
		if s == http.StateClosed {
			closed <- struct{}{}
		}
	}
	srv.Start()
	defer srv.Close()
	for range 20 { // a just-canceled stream keeps its connection busy only in some runs
		ctx, cancel := context.WithCancel(t.Context())
		go func() { <-received; cancel() }()
		if status, output := testProber.grpcCheck(ctx,
			&localcatalog.Probe{Target: srv.Listener.Addr().String()}); status != catalog.Critical {
			t.Fatalf("hanging server: got %s %s, want critical", status, output)
		}
		<-closed
	}
}

func TestGRPCToNonGRPCServerIsCritical(t *testing.T) {
	plain := httptest.NewServer(http.NotFoundHandler())
	defer plain.Close()
	if status, _ := testProber.grpcCheck(t.Context(),
		&localcatalog.Probe{Target: plain.Listener.Addr().String()}); status != catalog.Critical {
		t.Errorf("HTTP/1 server: got %s", status)
	}
	if status, _ := testProber.grpcCheck(t.Context(),
		&localcatalog.Probe{Target: "127.0.0.1:1", TLS: localcatalog.TLS{Use: true}}); status != catalog.Critical {
		t.Errorf("no server: got %s", status)
	}
}

func FuzzHealthResponse(f *testing.F) {
	f.Add([]byte{0, 0, 0, 0, 2, 0x08, 1})
	f.Add([]byte{0, 0, 0, 0, 0})
	f.Add([]byte{1, 0, 0, 0, 9, 0x0a})
	f.Fuzz(func(t *testing.T, b []byte) {
		if state, err := parseHealthResponse(b); err != nil && state != 0 {
			t.Errorf("state %d with error %v", state, err)
		}
	})
}

func TestTCPCheckWithTLSVerifiesServer(t *testing.T) {
	srv := httptest.NewTLSServer(http.NotFoundHandler())
	defer srv.Close()
	for skip, want := range map[bool]string{true: "passing", false: "critical"} {
		p := localcatalog.Probe{Target: srv.Listener.Addr().String(), TLS: localcatalog.TLS{Use: true, SkipVerify: skip}}
		if status, output := testProber.tcpCheck(t.Context(), &p); status != want {
			t.Errorf("tls_skip_verify = %v: unexpected result %s, %s", skip, status, output)
		}
	}
}
