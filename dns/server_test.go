package dns

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"

	"praetor/catalog"
	"praetor/internal/dev/testdepth"
)

// startServer runs a server on a free port until the test ends.
func startServer(t *testing.T, src Source, change func(*Config, *Limits)) *Server {
	t.Helper()
	cfg, limits := DefaultConfig(), DefaultLimits()
	if change != nil {
		change(&cfg, &limits)
	}
	s, err := NewServer(cfg, src, limits, rand.New(rand.NewPCG(1, 1)), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Start("127.0.0.1:0"); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.Shutdown(context.Background()); err != nil {
			t.Error(err)
		}
	})
	return s
}

// newClient returns a client whose timeout only ends tests that would otherwise hang.
func newClient(network string) *dns.Client {
	return &dns.Client{Net: network, Timeout: 2 * time.Minute}
}

func queryServer(t *testing.T, s *Server, network, name string) *dns.Msg {
	t.Helper()
	r, _, err := newClient(network).Exchange(new(dns.Msg).SetQuestion(name, dns.TypeA), s.Addr().String())
	if err != nil {
		t.Fatalf("%s over %s: %v", name, network, err)
	}
	return r
}

func TestServesBothTransportsOnOnePort(t *testing.T) {
	s := startServer(t, sampleSource(), nil)
	if r := queryServer(t, s, "udp", "web.service.consul."); len(r.Answer) != 3 || r.Truncated {
		t.Errorf("over UDP: %d answers, tc=%v; want 3 and false", len(r.Answer), r.Truncated)
	}
	if r := queryServer(t, s, "tcp", "web.service.consul."); len(r.Answer) != 20 || r.Truncated {
		t.Errorf("over TCP: %d answers, tc=%v; want 20 and false", len(r.Answer), r.Truncated)
	}
}

func TestMaximumSizeUDPReplyIsSent(t *testing.T) {
	s := startServer(t, sourceWithInstances(t, 5000), nil)
	q := new(dns.Msg).SetQuestion("web.service.consul.", dns.TypeA).SetEdns0(dns.MaxMsgSize, false)
	r, _, err := newClient("udp").Exchange(q, s.Addr().String())
	if err != nil || r.Len() < maxUDPPayload-minRecordSize || !r.Truncated {
		t.Errorf("got %d bytes, %v; want %d", r.Len(), err, maxUDPPayload)
	}
}

// A resolver may pipeline queries over TCP and keep the connection open (RFC 7766,
// section 6.2.1).
func TestPipelinedQueriesOnOneConnection(t *testing.T) {
	s := startServer(t, sampleSource(), nil)
	conn, err := dns.Dial("tcp", s.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	const queries = 500
	waiting := map[uint16]bool{}
	for id := range uint16(queries) {
		q := new(dns.Msg).SetQuestion("n1.node.consul.", dns.TypeA)
		q.Id = id
		if err := conn.WriteMsg(q); err != nil {
			t.Fatal(err)
		}
		waiting[id] = true
	}
	for range queries {
		r, err := conn.ReadMsg()
		if err != nil {
			t.Fatalf("%v, with %d queries unanswered", err, len(waiting))
		}
		if !waiting[r.Id] || len(r.Answer) != 1 {
			t.Fatalf("got %v, want one answer for a pending query", r)
		}
		delete(waiting, r.Id)
	}
}

// A slowSource blocks every node lookup until the test releases it.
type slowSource struct {
	Source
	arrived chan struct{}
	release chan struct{}
}

func (s *slowSource) Node(ctx context.Context, dc, name string) (*catalog.Node, error) {
	s.arrived <- struct{}{}
	<-s.release
	return s.Source.Node(ctx, dc, name)
}

// Queries over the limit are rejected immediately, and the others are served. Consul
// queued them instead, so under overload every reply arrived too late (Consul issues
// 534 and 1535).
func TestQueriesOverLimitAreRejectedImmediately(t *testing.T) {
	slow := &slowSource{Source: sampleSource(), arrived: make(chan struct{}, 16), release: make(chan struct{})}
	s := startServer(t, slow, func(_ *Config, l *Limits) { l.Queries = 2 })
	var waiting sync.WaitGroup
	for range 2 {
		waiting.Go(func() {
			if r := queryServer(t, s, "tcp", "n1.node.consul."); r.Rcode != dns.RcodeSuccess {
				t.Errorf("query within the limit got %s, want NOERROR", dns.RcodeToString[r.Rcode])
			}
		})
		<-slow.arrived
	}
	if r := queryServer(t, s, "udp", "n1.node.consul."); r.Rcode != dns.RcodeServerFailure {
		t.Errorf("query over the limit got %s, want SERVFAIL", dns.RcodeToString[r.Rcode])
	}
	if got := s.Shed(); got != 1 {
		t.Errorf("Shed() = %d, want 1", got)
	}
	close(slow.release)
	waiting.Wait()
	for range 3 {
		if r := queryServer(t, s, "udp", "n1.node.consul."); r.Rcode != dns.RcodeSuccess {
			t.Errorf("query after the overload got %s, want NOERROR", dns.RcodeToString[r.Rcode])
		}
	}
}

func TestSlowRecursorsDoNotBlockLocalZone(t *testing.T) {
	arrived, release := make(chan struct{}, 16), make(chan struct{})
	s := startServer(t, sampleSource(), func(c *Config, l *Limits) {
		l.Queries, l.Recursions = 3, 1
		c.Recursion.Servers = []string{"192.0.2.53"}
		c.Recursion.Exchange = func(_ context.Context, q *dns.Msg, _ Transport, _ string) (*dns.Msg, error) {
			arrived <- struct{}{}
			<-release
			return new(dns.Msg).SetReply(q), nil
		}
	})
	var waiting sync.WaitGroup
	waiting.Go(func() {
		if r := queryServer(t, s, "udp", "www.example.com."); r.Rcode != dns.RcodeSuccess {
			t.Errorf("first recursion got %s, want NOERROR", dns.RcodeToString[r.Rcode])
		}
	})
	<-arrived
	if r := queryServer(t, s, "udp", "www.example.com."); r.Rcode != dns.RcodeServerFailure {
		t.Errorf("second recursion got %s, want SERVFAIL", dns.RcodeToString[r.Rcode])
	}
	if r := queryServer(t, s, "udp", "n1.node.consul."); len(r.Answer) != 1 {
		t.Errorf("query for the local zone got %v, want one answer", r)
	}
	close(release)
	waiting.Wait()
	for range 2 {
		if r := queryServer(t, s, "udp", "www.example.com."); r.Rcode != dns.RcodeSuccess {
			t.Errorf("recursion after the overload got %s, want NOERROR", dns.RcodeToString[r.Rcode])
		}
	}
}

func TestConnectionsOverLimitAreClosed(t *testing.T) {
	s := startServer(t, sampleSource(), func(_ *Config, l *Limits) { l.Connections = 1 })
	first, err := dns.Dial("tcp", s.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	ping := func(c *dns.Conn) error {
		if err := c.WriteMsg(new(dns.Msg).SetQuestion("n1.node.consul.", dns.TypeA)); err != nil {
			return err
		}
		_, err := c.ReadMsg()
		return err
	}
	if err := ping(first); err != nil {
		t.Fatal(err)
	}
	second, err := net.Dial("tcp", s.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer second.Close()
	if n, err := second.Read(make([]byte, 1)); err == nil {
		t.Errorf("read %d bytes on a connection beyond the limit, want it closed", n)
	}
	if err := ping(first); err != nil {
		t.Errorf("query on the first connection failed: %v", err)
	}
	first.Close()
	for s.conns.Load() > 0 {
		runtime.Gosched()
	}
	third, err := dns.Dial("tcp", s.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer third.Close()
	if err := ping(third); err != nil {
		t.Errorf("query on a new connection failed after the first was closed: %v", err)
	}
}

// A query that waits for a recursor does not delay others on the same connection.
func TestTCPRepliesAreSentOutOfOrder(t *testing.T) {
	release := make(chan struct{})
	s := startServer(t, sampleSource(), func(c *Config, _ *Limits) {
		c.Recursion.Servers = []string{"192.0.2.53"}
		c.Recursion.Exchange = func(_ context.Context, q *dns.Msg, _ Transport, _ string) (*dns.Msg, error) {
			<-release
			return new(dns.Msg).SetReply(q), nil
		}
	})
	conn, err := net.Dial("tcp", s.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	dnsConn := &dns.Conn{Conn: conn}
	for _, name := range []string{"www.example.com.", "n1.node.consul."} {
		if err := dnsConn.WriteMsg(new(dns.Msg).SetQuestion(name, dns.TypeA)); err != nil {
			t.Fatal(err)
		}
	}
	// The client half-closes the connection and must still get its replies.
	if err := conn.(*net.TCPConn).CloseWrite(); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"n1.node.consul.", "www.example.com."} {
		r, err := dnsConn.ReadMsg()
		if err != nil || r.Question[0].Name != want {
			t.Fatalf("got %v, %v; want the reply for %s", r, err, want)
		}
		if want == "n1.node.consul." {
			close(release)
		}
	}
}

// A concurrencySource records the peak number of concurrent lookups.
type concurrencySource struct {
	Source
	active, peak atomic.Int64
}

func (s *concurrencySource) Node(ctx context.Context, dc, name string) (*catalog.Node, error) {
	if n := s.active.Add(1); n > s.peak.Load() {
		s.peak.Store(n)
	}
	defer s.active.Add(-1)
	for range 10 {
		runtime.Gosched() // give other lookups a chance to start
	}
	return s.Source.Node(ctx, dc, name)
}

// A reply can be 64 KB, so a client that sends many queries without reading must not
// make the server hold many replies.
func TestLocalQueriesOnOneConnectionRunSerially(t *testing.T) {
	src := &concurrencySource{Source: sampleSource()}
	s := startServer(t, src, nil)
	conn, err := dns.Dial("tcp", s.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	const queries = 200
	for range queries {
		if err := conn.WriteMsg(new(dns.Msg).SetQuestion("n1.node.consul.", dns.TypeA)); err != nil {
			t.Fatal(err)
		}
	}
	for range queries {
		if _, err := conn.ReadMsg(); err != nil {
			t.Fatal(err)
		}
	}
	if peak := src.peak.Load(); peak != 1 {
		t.Errorf("%d queries from one client ran concurrently, want 1", peak)
	}
}

func TestMalformedTCPMessageIsFormatError(t *testing.T) {
	s := startServer(t, sampleSource(), nil)
	conn, err := dns.Dial("tcp", s.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	for _, packet := range []string{
		"\x00\x07\x01\x00\x00\x01\x00\x00\x00\x00\x00\x00\xc0\x0c", // a name that points to itself
		"\x00\x07\x01\x00\x00\x01\x00\x00\x00\x00\x00\x00\x03www",  // truncated
		"\x00\x07\x01\x00\x00\x00\x00\x00\x00\x00\x00\x00",         // no question
	} {
		if _, err := conn.Write([]byte(packet)); err != nil {
			t.Fatal(err)
		}
		if r, err := conn.ReadMsg(); err != nil || r.Id != 7 || r.Rcode != dns.RcodeFormatError {
			t.Errorf("%q: got %v, %v; want FORMERR with ID 7", packet, r, err)
		}
	}
}

// A client that does not read its replies is disconnected after a timeout. Otherwise a
// few such clients could lock out all others.
func TestClientThatDoesNotReadIsDisconnected(t *testing.T) {
	testdepth.SkipIfShort(t, "it fills the buffers of a real socket")
	src := &fixedSource{Source: newMemorySource()} // many instances, to make replies large
	for i := range 4000 {
		node := &catalog.Node{Node: fmt.Sprint("n", i), Address: fmt.Sprintf("10.0.%d.%d", i/256, i%256)}
		src.instances = append(src.instances, catalog.Instance{Node: node, Service: &catalog.Service{Service: "web"}})
	}
	s := startServer(t, src, func(_ *Config, l *Limits) { l.Time = 100 * time.Millisecond })
	conn, err := net.Dial("tcp", s.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	_ = conn.(*net.TCPConn).SetReadBuffer(1)
	packed, err := new(dns.Msg).SetQuestion("web.service.consul.", dns.TypeA).Pack()
	if err != nil {
		t.Fatal(err)
	}
	frame := append(binary.BigEndian.AppendUint16(nil, uint16(len(packed))), packed...)
	_ = conn.SetWriteDeadline(time.Now().Add(2 * time.Minute))
	// Send queries without reading any reply until the server closes the connection.
	for err == nil {
		_, err = conn.Write(frame)
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		t.Error("the connection is still open after two minutes")
	}
}

// TestRecursionOverNetwork queries a server that forwards to a second server.
func TestRecursionOverNetwork(t *testing.T) {
	upstream := startServer(t, sampleSource(), func(c *Config, _ *Limits) {
		c.Domain, c.UDP.Truncate = "example.", true
	})
	s := startServer(t, sampleSource(), func(c *Config, _ *Limits) {
		c.Recursion.Servers = []string{upstream.Addr().String()}
	})
	for _, network := range []string{"udp", "tcp"} {
		r := queryServer(t, s, network, "n1.node.example.")
		if len(r.Answer) != 1 || r.Authoritative || !r.RecursionAvailable {
			t.Errorf("over %s: got %v, want one non-authoritative answer with RA", network, r)
		}
	}
	if r := queryServer(t, s, "udp", "web.service.example."); !r.Truncated || len(r.Answer) != 3 {
		t.Errorf("got %v, want 3 answers and the upstream's TC bit", r)
	}
}

// A catalog address that is a host name resolves to all addresses of that name, even if
// they do not fit in the recursor's first reply.
func TestAliasResolvesToAllAddresses(t *testing.T) {
	upstream := startServer(t, sourceWithInstances(t, 200), func(c *Config, _ *Limits) { c.Domain = "example." })
	src := newMemorySource()
	src.addNode("dc1", &catalog.Node{Node: "lb", Address: "web.service.example"}, "")
	s := startServer(t, src, func(c *Config, _ *Limits) { c.Recursion.Servers = []string{upstream.Addr().String()} })
	q := new(dns.Msg).SetQuestion("lb.node.consul.", dns.TypeA).SetEdns0(8192, false)
	r, _, err := newClient("udp").Exchange(q, s.Addr().String())
	if err != nil || len(r.Answer) != 1+200 || r.Truncated {
		t.Errorf("got %d records, tc=%v, %v; want the alias and 200 addresses", len(r.Answer), r.Truncated, err)
	}
}

func TestServerSurvivesMalformedPackets(t *testing.T) {
	s := startServer(t, sampleSource(), nil)
	conn, err := net.Dial("udp", s.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	for _, packet := range []string{"", "\x00", "\x00\x01\x01\x00\x00\x01\x00\x00\x00\x00\x00\x00\xc0\x0c"} {
		if _, err := conn.Write([]byte(packet)); err != nil {
			t.Fatal(err)
		}
	}
	if r := queryServer(t, s, "udp", "n1.node.consul."); len(r.Answer) != 1 {
		t.Errorf("no answer after malformed packets: %v", r)
	}
}

func TestStartFailsIfAddressIsInUse(t *testing.T) {
	s := startServer(t, sampleSource(), nil)
	other, err := NewServer(DefaultConfig(), sampleSource(), DefaultLimits(), rand.New(rand.NewPCG(1, 1)), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	if err := other.Start(s.Addr().String()); err == nil {
		t.Error("a second server started on the same address")
	}
}
