package dns

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"testing"

	"github.com/miekg/dns"

	"praetor/catalog"
)

// BenchmarkReply measures building and packing a reply for services of various sizes,
// over UDP with and without EDNS0 and over TCP. Compare it with BenchmarkReplyBaseline,
// which builds the same records without a catalog.
func BenchmarkReply(b *testing.B) {
	for _, instances := range []int{3, 100, 1000} {
		src := newMemorySource()
		d := src.dcs["dc1"]
		for i := range instances {
			d.instances = append(d.instances, catalog.Instance{
				Node: &catalog.Node{Node: fmt.Sprint("n", i), Address: fmt.Sprintf("10.0.%d.%d", i/256, i%256),
					Meta: map[string]string{"rack": "r1", "instance-type": "m5.large", "os": "linux"}},
				Service: &catalog.Service{Service: "web", Port: 80},
				Checks:  []*catalog.Check{{Status: catalog.Passing}, {Status: catalog.Passing}},
			})
		}
		h, err := NewHandler(DefaultConfig(), &fixedSource{Source: src, instances: d.instances})
		if err != nil {
			b.Fatal(err)
		}
		for _, qtype := range []uint16{dns.TypeA, dns.TypeSRV} {
			plain := new(dns.Msg).SetQuestion("web.service.consul.", qtype)
			edns := plain.Copy().SetEdns0(1232, false)
			name := fmt.Sprintf("%s/%d", dns.TypeToString[qtype], instances)
			rng := rand.New(rand.NewPCG(1, 1))
			b.Run(name, func(b *testing.B) {
				benchmarkReply(b, func() *dns.Msg { return h.Reply(context.Background(), rng, plain, UDP) })
			})
			b.Run(name+"/EDNS0", func(b *testing.B) {
				benchmarkReply(b, func() *dns.Msg { return h.Reply(context.Background(), rng, edns, UDP) })
			})
			b.Run(name+"/TCP", func(b *testing.B) {
				benchmarkReply(b, func() *dns.Msg { return h.Reply(context.Background(), rng, edns, TCP) })
			})
		}
	}
}

// fixedSource is a Source that returns the same instances for every service.
type fixedSource struct {
	Source
	instances []catalog.Instance
}

func (s *fixedSource) Service(context.Context, string, string) ([]catalog.Instance, error) {
	return s.instances, nil
}

// BenchmarkReplyBaseline measures the cost of building and packing an equivalent reply
// with miekg/dns alone.
func BenchmarkReplyBaseline(b *testing.B) {
	b.Run("A", func(b *testing.B) {
		q := new(dns.Msg).SetQuestion("web.service.consul.", dns.TypeA)
		benchmarkReply(b, func() *dns.Msg {
			r := new(dns.Msg).SetReply(q)
			r.Compress = true
			for i := range 3 {
				r.Answer = append(r.Answer, &dns.A{Hdr: header(q.Question[0].Name, dns.TypeA, 0), A: []byte{10, 0, 0, byte(i)}})
			}
			return r
		})
	})
	b.Run("SRV", func(b *testing.B) {
		q := new(dns.Msg).SetQuestion("web.service.consul.", dns.TypeSRV)
		targets := []string{"n0.node.dc1.consul.", "n1.node.dc1.consul.", "n2.node.dc1.consul."}
		benchmarkReply(b, func() *dns.Msg {
			r := new(dns.Msg).SetReply(q)
			r.Compress = true
			for i, target := range targets {
				r.Answer = append(r.Answer, &dns.SRV{
					Hdr: header(q.Question[0].Name, dns.TypeSRV, 0), Priority: 1, Weight: 1, Port: 80, Target: target,
				})
				r.Extra = append(r.Extra, &dns.A{Hdr: header(target, dns.TypeA, 0), A: []byte{10, 0, 0, byte(i)}})
			}
			return r
		})
	})
}

func benchmarkReply(b *testing.B, reply func() *dns.Msg) {
	b.ReportAllocs()
	buf := make([]byte, 512)
	for b.Loop() {
		if _, err := reply().PackBuffer(buf); err != nil {
			b.Fatal(err)
		}
	}
}

// A repeatingConn delivers one query again and again, each time after the reply to the
// previous one.
type repeatingConn struct {
	net.PacketConn
	query   []byte
	from    net.Addr
	next    func() bool
	replied chan struct{}
}

func (c *repeatingConn) ReadFrom(p []byte) (int, net.Addr, error) {
	if <-c.replied; !c.next() {
		return 0, nil, net.ErrClosed
	}
	return copy(p, c.query), c.from, nil
}

func (c *repeatingConn) WriteTo(p []byte, _ net.Addr) (int, error) {
	c.replied <- struct{}{}
	return len(p), nil
}

// BenchmarkDatagram measures all that a Server does for a query about five instances,
// except for the system calls.
func BenchmarkDatagram(b *testing.B) {
	src := &fixedSource{instances: sampleSource().dcs["dc1"].instances[:5]}
	cfg := DefaultConfig()
	cfg.Instances.NodeMetaTXT = false
	for _, qtype := range []uint16{dns.TypeA, dns.TypeSRV} {
		b.Run(dns.TypeToString[qtype], func(b *testing.B) {
			s, err := NewServer(cfg, src, DefaultLimits(), rand.New(rand.NewPCG(1, 1)), slog.New(slog.DiscardHandler))
			if err != nil {
				b.Fatal(err)
			}
			conn := &repeatingConn{from: &net.UDPAddr{}, next: b.Loop, replied: make(chan struct{}, 1)}
			if conn.query, err = newQuery("web.service.consul.", qtype).SetEdns0(1232, false).Pack(); err != nil {
				b.Fatal(err)
			}
			conn.replied <- struct{}{}
			b.ReportAllocs()
			_ = (&udpReader{s: s}).serve(conn)
		})
	}
}
