package dns

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"praetor/catalog"
)

// mustReply sends q over UDP to a Handler built from cfg and src, and checks that the
// reply is well formed.
func mustReply(t *testing.T, cfg Config, src Source, q *dns.Msg) *dns.Msg {
	t.Helper()
	h, err := NewHandler(cfg, src)
	if err != nil {
		t.Fatal(err)
	}
	r := h.Reply(context.Background(), rand.New(rand.NewPCG(1, 1)), q, UDP)
	if r != nil {
		checkReply(t, q, r, UDP)
	}
	return r
}

func newQuery(name string, qtype uint16) *dns.Msg { return new(dns.Msg).SetQuestion(name, qtype) }

func TestResponsesGetNoReply(t *testing.T) {
	q := new(dns.Msg).SetReply(newQuery("n1.node.consul.", dns.TypeA))
	if r := mustReply(t, DefaultConfig(), sampleSource(), q); r != nil {
		t.Errorf("Reply(response message) = %v, want nil", r)
	}
}

func TestWrongQuestionOrOPTCountIsFormatError(t *testing.T) {
	none := newQuery("n1.node.consul.", dns.TypeA)
	none.Question = nil
	two := newQuery("n1.node.consul.", dns.TypeA)
	two.Question = append(two.Question, two.Question[0])
	twoOPT := newQuery("n1.node.consul.", dns.TypeA).SetEdns0(1232, false).SetEdns0(1232, false)
	for name, q := range map[string]*dns.Msg{"no question": none, "two questions": two, "two OPT records": twoOPT} {
		if r := mustReply(t, DefaultConfig(), sampleSource(), q); r.Rcode != dns.RcodeFormatError {
			t.Errorf("%s: rcode = %s, want FORMERR", name, dns.RcodeToString[r.Rcode])
		}
	}
}

// sourceWithInstances returns a Source with count instances of web, each on its own
// node with metadata.
func sourceWithInstances(t *testing.T, count int) Source {
	src := newMemorySource()
	for i := range count {
		node := &catalog.Node{
			Node: fmt.Sprint("n", i), Address: fmt.Sprintf("10.0.%d.%d", i/256, i%256), Meta: map[string]string{"rack": "r1"},
		}
		src.addNode("dc1", node, "")
		if err := src.addService(node.Node, &catalog.Service{Service: "web", Port: 80}, ""); err != nil {
			t.Fatal(err)
		}
	}
	return src
}

// A reply fills the maximum size that the client advertises.
func TestReplyFillsAdvertisedSize(t *testing.T) {
	src := sourceWithInstances(t, 5000)
	for advertised, want := range map[uint16]int{0: 512, 512: 512, 1232: 1232, 4096: 4096, 8192: 8192, 65535: maxUDPPayload} {
		r := mustReply(t, DefaultConfig(), src, newQuery("web.service.consul.", dns.TypeA).SetEdns0(advertised, false))
		// At 512 bytes, UDP.AnswerLimit caps the answer before the reply is full.
		if size := r.Len(); advertised > 512 && size <= want-minRecordSize || size > want || !r.Truncated {
			t.Errorf("advertised size %d: got %d bytes, tc=%v; want close to %d, and TC", advertised, size, r.Truncated, want)
		}
	}
}

// HAProxy uses only the SRV records of a single UDP answer, and sends an extra query
// for each one that comes without its address.
func TestAllSRVRecordsAndAddressesFitInLargePacket(t *testing.T) {
	q := newQuery("_web._tcp.service.consul.", dns.TypeSRV).SetEdns0(8192, false)
	r := mustReply(t, DefaultConfig(), sourceWithInstances(t, 130), q)
	if addrs := targetsWithAddress(r); len(r.Answer) != 130 || addrs != 130 || r.Truncated {
		t.Errorf("%d SRV records, %d with an address, tc=%v; want 130", len(r.Answer), addrs, r.Truncated)
	}
}

// A client that treats a truncated answer as complete must be able to connect to every
// target in it.
func TestTruncatedSRVAnswerIncludesAllTargetAddresses(t *testing.T) {
	src := sourceWithInstances(t, 130)
	for size := uint16(512); size < 8000; size += 97 {
		r := mustReply(t, DefaultConfig(), src, newQuery("web.service.consul.", dns.TypeSRV).SetEdns0(size, false))
		if addrs := targetsWithAddress(r); len(r.Answer) == 0 || r.Truncated && addrs != len(r.Answer) {
			t.Errorf("%d bytes: %d SRV records, %d with an address, tc=%v", size, len(r.Answer), addrs, r.Truncated)
		}
	}
}

// targetsWithAddress counts the SRV records whose target has an address in r.
func targetsWithAddress(r *dns.Msg) (count int) {
	for _, rr := range r.Answer {
		if slices.ContainsFunc(r.Extra, func(a dns.RR) bool {
			return a.Header().Rrtype == dns.TypeA && a.Header().Name == rr.(*dns.SRV).Target
		}) {
			count++
		}
	}
	return count
}

// Metadata costs more to build than the rest of an answer, and is dropped first.
func TestMetadataIsBuiltOnlyIfItMayFit(t *testing.T) {
	built := 0
	var found []record
	for i := range 100 {
		owner := fmt.Sprint("n", i, ".node.consul.")
		found = append(found, record{
			answer: []dns.RR{&dns.SRV{Hdr: header("web.service.consul.", dns.TypeSRV, 0), Target: owner}},
			meta: func() []dns.RR {
				built++
				return metaRRs(owner, &catalog.Node{Meta: map[string]string{"rack": "r1"}}, 0)
			},
		})
	}
	for _, c := range []struct{ size, wantMin, wantMax int }{{512, 0, 0}, {5000, 10, 90}, {dns.MaxMsgSize, 100, 100}} {
		built = 0
		r := &dns.Msg{Compress: true}
		fillReply(r, found, replyLimits{size: c.size, answers: 100})
		if sent := len(r.Extra); built < c.wantMin || built > c.wantMax || sent < c.wantMin || sent > built {
			t.Errorf("%d bytes: metadata built for %d nodes and sent for %d; want %d to %d", c.size, built, sent, c.wantMin, c.wantMax)
		}
	}
}

// sourceWithMeta returns a Source with one node that has the given metadata.
func sourceWithMeta(meta map[string]string) Source {
	src := newMemorySource()
	src.addNode("dc1", &catalog.Node{Node: "n1", Address: "10.0.0.1", Meta: meta}, "")
	return src
}

func TestOversizedRecordIsSkipped(t *testing.T) {
	src := sourceWithMeta(map[string]string{"a-long": strings.Repeat("x", 800), "b-short": "y"})
	r := mustReply(t, DefaultConfig(), src, newQuery("n1.node.consul.", dns.TypeTXT).SetEdns0(512, false))
	if len(r.Answer) != 1 || r.Answer[0].(*dns.TXT).Txt[0] != "b-short=y" || !r.Truncated {
		t.Errorf("got\n%s\nwant only b-short=y, with TC", r)
	}
}

func TestFullyTruncatedAnswerAlwaysSetsTC(t *testing.T) {
	cfg := DefaultConfig()
	cfg.UDP.OfferTCP = false
	src := sourceWithMeta(map[string]string{"a-long": strings.Repeat("x", 800)})
	r := mustReply(t, cfg, src, newQuery("n1.node.consul.", dns.TypeTXT))
	if len(r.Answer) != 0 || !r.Truncated || r.Rcode != dns.RcodeSuccess {
		t.Errorf("got\n%s\nwant NOERROR with TC and no answers", r)
	}
}

func TestMetadataIsBounded(t *testing.T) {
	meta := map[string]string{"too-long": strings.Repeat("x", maxMetaEntryLen)}
	for i := range 2 * maxMetaEntries {
		meta[fmt.Sprint("k", i)] = "v"
	}
	rrs := metaRRs("n1.node.consul.", &catalog.Node{Meta: meta}, 0)
	if len(rrs) != maxMetaEntries {
		t.Errorf("%d records, want %d", len(rrs), maxMetaEntries)
	}
	for _, rr := range metaRRs("n1.node.consul.", &catalog.Node{Meta: map[string]string{"too-long": meta["too-long"]}}, 0) {
		t.Errorf("a metadata entry of more than %d bytes is in the answer: %s", maxMetaEntryLen, rr)
	}
}

// A string in a TXT record is limited to 255 bytes; the client joins the strings.
func TestLongMetadataRoundTrips(t *testing.T) {
	value := strings.Repeat(`0123456789 "\`, 50)
	q := newQuery("n1.node.consul.", dns.TypeTXT).SetEdns0(4096, false)
	r := mustReply(t, DefaultConfig(), sourceWithMeta(map[string]string{"k": value}), q)
	packet, err := r.Pack()
	if err != nil {
		t.Fatal(err)
	}
	decoded := new(dns.Msg)
	if err := decoded.Unpack(packet); err != nil {
		t.Fatal(err)
	}
	text := strings.Join(decoded.Answer[0].(*dns.TXT).Txt, "")
	if got := strings.NewReplacer(`\\`, `\`, `\"`, `"`).Replace(text); got != "k="+value {
		t.Errorf("got %q, want %q", got, "k="+value)
	}
}

func TestIPv4MappedAddressYieldsARecord(t *testing.T) {
	src := newMemorySource()
	src.addNode("dc1", &catalog.Node{Node: "n1", Address: "::ffff:10.0.0.1"}, "")
	r := mustReply(t, DefaultConfig(), src, newQuery("n1.node.consul.", dns.TypeA))
	if len(r.Answer) != 1 || r.Answer[0].(*dns.A).A.String() != "10.0.0.1" {
		t.Errorf("got\n%s\nwant one A record for 10.0.0.1", r)
	}
}

func TestZoneHasAtMostThreeNSRecords(t *testing.T) {
	src := sampleSource()
	for i := range 5 {
		if err := src.addService(fmt.Sprint("n", i), &catalog.Service{Service: "consul"}, ""); err != nil {
			t.Fatal(err)
		}
	}
	r := mustReply(t, DefaultConfig(), src, newQuery("consul.", dns.TypeNS).SetEdns0(1232, false))
	if len(r.Answer) != 3 || len(r.Extra) != 4 || r.Truncated {
		t.Errorf("got\n%s\nwant 3 servers, their addresses and OPT", r)
	}
}

// serverless is a Source that cannot look up services.
type serverless struct{ Source }

func (serverless) Service(context.Context, string, string) ([]catalog.Instance, error) {
	return nil, errUnavailable
}

func TestZoneNamesThisAgentDuringOutage(t *testing.T) {
	cfg := DefaultConfig()
	cfg.NodeName, cfg.TTL.Node = "a1", time.Minute
	r := mustReply(t, cfg, serverless{}, newQuery("consul.", dns.TypeNS))
	if len(r.Answer) != 1 || r.Answer[0].String() != "consul.\t0\tIN\tNS\ta1.node.dc1.consul." {
		t.Errorf("got\n%s\nwant an NS record for a1 with a TTL of 0", r)
	}
}

// configWithRecursors returns a Config with n recursors, all simulated by exchange.
func configWithRecursors(n int, exchange Exchange) Config {
	cfg := DefaultConfig()
	for i := range n {
		cfg.Recursion.Servers = append(cfg.Recursion.Servers, fmt.Sprint("192.0.2.", i))
	}
	cfg.Recursion.Exchange = exchange
	return cfg
}

func TestMismatchedRecursorRepliesAreIgnored(t *testing.T) {
	for name, forge := range map[string]func(*dns.Msg){
		"id":      func(r *dns.Msg) { r.Id++ },
		"name":    func(r *dns.Msg) { r.Question[0].Name = "bank.example." },
		"type":    func(r *dns.Msg) { r.Question[0].Qtype = dns.TypeAAAA },
		"QR flag": func(r *dns.Msg) { r.Response = false },
	} {
		cfg := configWithRecursors(1, func(_ context.Context, q *dns.Msg, _ Transport, _ string) (*dns.Msg, error) {
			r := new(dns.Msg).SetReply(q)
			forge(r)
			return r, nil
		})
		if r := mustReply(t, cfg, sampleSource(), newQuery("www.example.", dns.TypeA)); r.Rcode != dns.RcodeServerFailure {
			t.Errorf("mismatched %s: rcode = %s, want SERVFAIL", name, dns.RcodeToString[r.Rcode])
		}
	}
}

func TestRecursorRepliesAreTruncatedToClientSize(t *testing.T) {
	cfg := configWithRecursors(1, func(_ context.Context, q *dns.Msg, _ Transport, _ string) (*dns.Msg, error) {
		if !q.RecursionDesired || q.IsEdns0() == nil || q.IsEdns0().UDPSize() != 600 {
			t.Errorf("recursor received %s, want RD and an EDNS0 size of 600", q)
		}
		r := new(dns.Msg).SetReply(q)
		for i := range 200 {
			r.Answer = append(r.Answer, ipRRs("www.example.", netip.AddrFrom4([4]byte{10, 0, 0, byte(i)}), 60)...)
		}
		return r.SetEdns0(4096, false), nil
	})
	r := mustReply(t, cfg, sampleSource(), newQuery("www.example.", dns.TypeA).SetEdns0(600, false))
	if !r.Truncated || len(r.Answer) == 0 || countOPT(r) != 1 {
		t.Errorf("got\n%s\nwant a nonempty truncated answer with one OPT record", r)
	}
}

func TestRecursorAdditionalRecordsAreForwardedExceptOPT(t *testing.T) {
	cfg := configWithRecursors(1, func(_ context.Context, q *dns.Msg, _ Transport, _ string) (*dns.Msg, error) {
		r := new(dns.Msg).SetReply(q).SetEdns0(4096, false)
		r.Extra = append(r.Extra, ipRRs("ns.example.", netip.MustParseAddr("192.0.2.1"), 60)...)
		return r, nil
	})
	r := mustReply(t, cfg, sampleSource(), newQuery("www.example.", dns.TypeA).SetEdns0(1232, true))
	if len(withoutHopByHop(r.Extra)) != 1 {
		t.Errorf("got\n%s\nwant one additional record besides OPT", r)
	}
}

// The answer contains only the aliases and the addresses, because the client did not
// request signatures or other records.
func TestOnlyAliasesAndAddressesAreTakenFromRecursor(t *testing.T) {
	src := newMemorySource()
	src.addNode("dc1", &catalog.Node{Node: "n1", Address: "db.example"}, "")
	cfg := configWithRecursors(1, func(_ context.Context, q *dns.Msg, _ Transport, _ string) (*dns.Msg, error) {
		r := new(dns.Msg).SetReply(q)
		for _, s := range []string{"db.example. CNAME db2.example.", "db2.example. A 192.0.2.1", "db2.example. TXT x"} {
			rr, err := dns.NewRR(s)
			if err != nil {
				t.Error(err)
			}
			r.Answer = append(r.Answer, rr)
		}
		return r, nil
	})
	r := mustReply(t, cfg, src, newQuery("n1.node.consul.", dns.TypeA))
	if len(r.Answer) != 3 || r.Answer[2].Header().Rrtype != dns.TypeA {
		t.Errorf("got\n%s\nwant two CNAME records and an A record", r)
	}
}

// The client decides whether a server should recurse, and whether it should
// check signatures.
func TestClientFlagsAreForwardedToRecursor(t *testing.T) {
	for i := range 4 {
		q := newQuery("www.example.", dns.TypeA)
		q.RecursionDesired, q.CheckingDisabled = i&1 != 0, i&2 != 0
		calls := 0
		cfg := configWithRecursors(1, func(_ context.Context, got *dns.Msg, _ Transport, _ string) (*dns.Msg, error) {
			calls++
			if got.RecursionDesired != q.RecursionDesired || got.CheckingDisabled != q.CheckingDisabled {
				t.Errorf("recursor received\n%s\nwant the RD and CD flags of\n%s", got, q)
			}
			return new(dns.Msg).SetReply(got), nil
		})
		mustReply(t, cfg, sampleSource(), q)
		if calls != 1 {
			t.Errorf("recursor received %d queries, want 1", calls)
		}
	}
}

// Text is split into strings of at most 255 bytes that concatenate to the original (RFC
// 1035, section 3.3).
func TestLongTextIsSplitIntoStrings(t *testing.T) {
	for n := range 2*maxTXTStringLen + 2 {
		parts := splitTXT(strings.Repeat("x", n))
		for i, p := range parts {
			if len(p) > maxTXTStringLen || i < len(parts)-1 && len(p) < maxTXTStringLen {
				t.Errorf("text of %d bytes: string %d of %d has %d bytes", n, i, len(parts), len(p))
			}
		}
		if got := len(strings.Join(parts, "")); got != n {
			t.Errorf("text of %d bytes has %d bytes after splitting and joining", n, got)
		}
	}
}

func TestRecursionStopsWhenContextIsCanceled(t *testing.T) {
	ctx, cancel := context.WithCancel(context.Background())
	calls := 0
	cfg := configWithRecursors(3, func(context.Context, *dns.Msg, Transport, string) (*dns.Msg, error) {
		calls++
		cancel()
		return nil, errors.New("i/o timeout")
	})
	h, err := NewHandler(cfg, sampleSource())
	if err != nil {
		t.Fatal(err)
	}
	h.Reply(ctx, rand.New(rand.NewPCG(1, 1)), newQuery("www.example.", dns.TypeA), UDP)
	if calls != 1 {
		t.Errorf("%d recursors were queried, want 1", calls)
	}
}

// Each alias costs a lookup, and an alias outside the local zones costs a query to a
// recursor.
func TestAliasFollowingIsLimited(t *testing.T) {
	src := newMemorySource()
	src.addNode("dc1", &catalog.Node{Node: "n1", Address: "10.0.0.1"}, "")
	for i := range 10 {
		for _, svc := range []*catalog.Service{
			{Service: fmt.Sprint("chain", i), Address: fmt.Sprintf("chain%d.service.consul", i+1)},
			{Service: "out", Address: fmt.Sprintf("db%d.example", i)},
		} {
			if err := src.addService("n1", svc, ""); err != nil {
				t.Fatal(err)
			}
		}
	}
	calls := 0
	cfg := configWithRecursors(1, func(_ context.Context, q *dns.Msg, _ Transport, _ string) (*dns.Msg, error) {
		calls++
		return new(dns.Msg).SetReply(q), nil
	})
	r := mustReply(t, cfg, src, newQuery("chain0.service.consul.", dns.TypeA).SetEdns0(4096, false))
	if len(r.Answer) != 1+maxAliasChain {
		t.Errorf("%d aliases in the answer, want %d:\n%s", len(r.Answer), 1+maxAliasChain, r)
	}
	r = mustReply(t, cfg, src, newQuery("out.service.consul.", dns.TypeSRV).SetEdns0(4096, false))
	if len(r.Answer) != 10 || calls != maxRecursorQueries {
		t.Errorf("got %d answers and %d recursor queries, want 10 and %d", len(r.Answer), calls, maxRecursorQueries)
	}
}

func TestTTLSecondsClampsToRange(t *testing.T) {
	for _, test := range []struct{ hours, want int }{{-1, 0}, {1, 3600}, {1 << 20, 1<<31 - 1}} {
		if got := ttlSeconds(time.Duration(test.hours) * time.Hour); int(got) != test.want {
			t.Errorf("ttlSeconds(%d h) = %d, want %d", test.hours, got, test.want)
		}
	}
}

// A TSIG signature is hop-by-hop, and miekg/dns does not truncate a message that has
// one.
func TestSignedRecursorReplyIsTruncated(t *testing.T) {
	cfg := DefaultConfig()
	cfg.Recursion.Servers = []string{"192.0.2.53"}
	cfg.Recursion.Exchange = func(_ context.Context, q *dns.Msg, _ Transport, _ string) (*dns.Msg, error) {
		r := new(dns.Msg).SetReply(q)
		for i := range 100 {
			r.Answer = append(r.Answer, ipRRs(q.Question[0].Name, netip.AddrFrom4([4]byte{10, 0, 0, byte(i)}), 0)...)
		}
		r.Extra = []dns.RR{
			&dns.TSIG{Hdr: dns.RR_Header{Name: "key.", Rrtype: dns.TypeTSIG, Class: dns.ClassANY}, Algorithm: dns.HmacSHA256},
		}
		return r, nil
	}
	h, err := NewHandler(cfg, sampleSource())
	if err != nil {
		t.Fatal(err)
	}
	q := new(dns.Msg).SetQuestion("www.example.com.", dns.TypeA)
	r := h.Reply(t.Context(), rand.New(rand.NewPCG(1, 1)), q, UDP)
	checkReply(t, q, r, UDP)
	if !r.Truncated || len(r.Answer) == 0 || len(r.Extra) > 0 {
		t.Errorf("got %v, want a nonempty truncated answer without TSIG", r)
	}
}
