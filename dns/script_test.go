package dns

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"praetor/catalog"
	"praetor/internal/dev/script"
)

// TestScripts runs the scripts in testdata, which use these commands:
//
//	config domain=D alt=D only-passing=true limit=N truncate=always|offer|never meta=false
//	       addresses=N translate=true node-ttl=D service-ttl=NAME:D,... min-ttl=D recursors=A,... strategy=S
//	node NAME ADDRESS dc=DC meta=K:V,... ipv4=A ipv6=A wan=A wan6=A health=STATUS
//	service NODE NAME id=ID port=N tags=T,... address=A ipv4=A ipv6=A wan=A:PORT wan6=A weights=P/W health=STATUS
//	    count=N creates N nodes or instances, replacing %d with the number
//	query NAME service=S tags=T,... ttl=D template=RE passing=true dcs=DC,...
//	fail MESSAGE [dc=DC]   makes the source, or only that datacenter, fail from now on
//	upstream SERVER [down|rcode=R|tc|noedns]   with records as its input
//	dig [@tcp] NAME [TYPE] edns=SIZE seed=N class=C opcode=N
//
// dig prints the reply and checks the invariants that apply to every reply.
func TestScripts(t *testing.T) {
	script.RunDir(t, "testdata", "*.txt", func(t *testing.T) func(script.Command) string {
		s := &scriptRunner{t: t, cfg: DefaultConfig(), src: newMemorySource(), upstream: map[string]upstream{}}
		s.cfg.NodeName = "agent"
		s.cfg.Recursion.Exchange = s.exchange
		return s.run
	})
}

type scriptRunner struct {
	t        *testing.T
	cfg      Config
	src      *memorySource
	upstream map[string]upstream
	log      []string // queries sent to recursors
}

// An upstream is a simulated recursor, with its behavior and its records.
type upstream struct {
	down, tc, noedns bool
	rcode            int
	rrs              []dns.RR
}

func (s *scriptRunner) run(c script.Command) string {
	switch c.Verb {
	case "config":
		for k, v := range c.Named {
			s.configure(c, k, v)
		}
	case "node", "service":
		for i := range c.Int("count", 1) {
			s.register(withNumber(c, i+1))
		}
	case "query":
		s.src.addQuery(s.t, c)
	case "fail":
		if dc := c.Named["dc"]; dc != "" {
			s.src.dcs[dc] = &memoryDC{err: errors.New(c.Arg(0))}
			break
		}
		s.src.err = errors.New(c.Arg(0))
	case "upstream":
		u := upstream{down: c.Arg(1) == "down", tc: c.Arg(1) == "tc", noedns: c.Arg(1) == "noedns", rcode: c.Int("rcode", 0)}
		for _, line := range strings.Split(c.Input, "\n") {
			if rr, err := dns.NewRR(line); err != nil {
				s.t.Fatalf("%s: %v", c.Pos, err)
			} else if rr != nil {
				u.rrs = append(u.rrs, rr)
			}
		}
		s.upstream[c.Arg(0)] = u
	case "dig":
		return s.dig(c)
	default:
		s.t.Fatalf("%s: unknown command %s", c.Pos, c.Verb)
	}
	return ""
}

func (s *scriptRunner) configure(c script.Command, k, v string) {
	switch k {
	case "domain":
		s.cfg.Domain = v
	case "alt":
		s.cfg.AltDomain = v
	case "only-passing":
		s.cfg.Instances.OnlyPassing = v == "true"
	case "meta":
		s.cfg.Instances.NodeMetaTXT = v == "true"
	case "addresses":
		s.cfg.Instances.MaxAddresses = c.Int(k, 0)
	case "translate":
		s.cfg.Instances.TranslateWAN = v == "true"
	case "limit":
		s.cfg.UDP.AnswerLimit = c.Int(k, 0)
	case "truncate":
		s.cfg.UDP.Truncate, s.cfg.UDP.OfferTCP = v == "always", v == "offer"
	case "node-ttl":
		s.cfg.TTL.Node = c.Duration(k, 0)
	case "min-ttl":
		s.cfg.SOA.MinTTL = c.Duration(k, 0)
	case "service-ttl":
		s.cfg.TTL.Service = map[string]time.Duration{}
		for name, ttl := range parsePairs(v) {
			d, err := time.ParseDuration(ttl)
			if err != nil {
				s.t.Fatalf("%s: %v", c.Pos, err)
			}
			s.cfg.TTL.Service[name] = d
		}
	case "recursors":
		s.cfg.Recursion.Servers = strings.Split(v, ",")
	case "strategy":
		s.cfg.Recursion.Strategy = Strategy(v)
	default:
		s.t.Fatalf("%s: unknown key %s", c.Pos, k)
	}
}

// withNumber returns the command with %d replaced by i.
func withNumber(c script.Command, i int) script.Command {
	out := script.Command{Pos: c.Pos, Verb: c.Verb, Named: map[string]string{}}
	for _, a := range c.Args {
		out.Args = append(out.Args, strings.ReplaceAll(a, "%d", strconv.Itoa(i)))
	}
	for k, v := range c.Named {
		out.Named[k] = strings.ReplaceAll(v, "%d", strconv.Itoa(i))
	}
	return out
}

// addressTags maps script arguments to the tagged addresses that they set on a node or
// service.
var addressTags = map[string]string{"ipv4": "lan_ipv4", "ipv6": "lan_ipv6", "wan": "wan", "wan6": "wan_ipv6"}

func (s *scriptRunner) register(c script.Command) {
	if c.Verb == "node" {
		dc := c.Named["dc"]
		if dc == "" {
			dc = "dc1"
		}
		n := &catalog.Node{Node: c.Arg(0), Address: c.Arg(1), Meta: parsePairs(c.Named["meta"]), TaggedAddresses: map[string]string{}}
		for key, tag := range addressTags {
			if c.Has(key) {
				n.TaggedAddresses[tag] = c.Named[key]
			}
		}
		s.src.addNode(dc, n, c.Named["health"])
		return
	}
	svc := &catalog.Service{ID: c.Named["id"], Service: c.Arg(1), Address: c.Named["address"], Port: c.Int("port", 0),
		TaggedAddresses: map[string]catalog.ServiceAddress{}}
	for key, tag := range addressTags {
		if addrPort, err := netip.ParseAddrPort(c.Named[key]); err == nil {
			svc.TaggedAddresses[tag] = catalog.ServiceAddress{Address: addrPort.Addr().String(), Port: int(addrPort.Port())}
		} else if c.Has(key) {
			svc.TaggedAddresses[tag] = catalog.ServiceAddress{Address: c.Named[key], Port: svc.Port}
		}
	}
	if tags := c.Named["tags"]; tags != "" {
		svc.Tags = strings.Split(tags, ",")
	}
	if _, err := fmt.Sscanf(c.Named["weights"], "%d/%d", &svc.Weights.Passing, &svc.Weights.Warning); c.Has("weights") && err != nil {
		s.t.Fatalf("%s: weights: %v", c.Pos, err)
	}
	if err := s.src.addService(c.Arg(0), svc, c.Named["health"]); err != nil {
		s.t.Fatalf("%s: %v", c.Pos, err)
	}
}

// parsePairs parses a list such as "a:1,b:2".
func parsePairs(list string) map[string]string {
	m := map[string]string{}
	for _, p := range strings.Split(list, ",") {
		if k, v, ok := strings.Cut(p, ":"); ok {
			m[k] = v
		}
	}
	return m
}

func (s *scriptRunner) dig(c script.Command) string {
	h, err := NewHandler(s.cfg, s.src)
	if err != nil {
		return err.Error()
	}
	transport, args := UDP, c.Args
	if args[0] == "@tcp" {
		transport, args = TCP, args[1:]
	}
	qtype := dns.TypeA
	if len(args) > 1 {
		qtype = dns.StringToType[args[1]]
	}
	q := new(dns.Msg).SetQuestion(dns.Fqdn(args[0]), qtype)
	q.Opcode = c.Int("opcode", dns.OpcodeQuery)
	q.Question[0].Qclass = uint16(c.Int("class", dns.ClassINET))
	if c.Has("edns") {
		q.SetEdns0(uint16(c.Int("edns", 0)), false)
		q.IsEdns0().SetVersion(uint8(c.Int("edns-version", 0)))
	}
	s.log = nil
	rng := rand.New(rand.NewPCG(uint64(c.Int("seed", 1)), 0))
	r := h.Reply(context.Background(), rng, q, transport)
	size := checkReply(s.t, q, r, transport)
	lines := append(s.log, formatReply(r, size))
	return strings.Join(lines, "\n")
}

// checkReply fails the test if r is not a valid reply to q, and returns its size in
// bytes.
func checkReply(t testing.TB, q, r *dns.Msg, transport Transport) int {
	t.Helper()
	packed, err := r.Pack()
	if err != nil {
		t.Fatalf("reply cannot be packed: %v\n%s", err, r)
	}
	if err := new(dns.Msg).Unpack(packed); err != nil {
		t.Fatalf("reply cannot be unpacked: %v\n%s", err, r)
	}
	limit := dns.MaxMsgSize
	if transport == UDP {
		limit = dns.MinMsgSize
		if opt := q.IsEdns0(); opt != nil {
			limit = max(limit, int(opt.UDPSize()))
		}
	}
	if len(packed) > limit {
		t.Fatalf("reply has %d bytes, want at most %d:\n%s", len(packed), limit, r)
	}
	if !r.Response || r.Id != q.Id || r.Opcode != q.Opcode {
		t.Fatalf("reply header does not match the query:\n%s\n%s", q, r)
	}
	if len(q.Question) > 0 && (len(r.Question) != 1 || r.Question[0] != q.Question[0]) {
		t.Fatalf("question section = %v, want %v", r.Question, q.Question)
	}
	if opt := q.IsEdns0(); countOPT(r) > 1 || (opt == nil) != (countOPT(r) == 0) || opt != nil && opt.Do() != r.IsEdns0().Do() {
		t.Fatalf("reply's EDNS0 record does not match the query's:\n%s\n%s", q, r)
	}
	return len(packed)
}

// formatReply renders a reply compactly.
func formatReply(r *dns.Msg, size int) string {
	var b strings.Builder
	rcode := dns.RcodeToString[r.Rcode]
	if r.Rcode == dns.RcodeBadVers {
		rcode = "BADVERS" // miekg/dns has two names for rcode 16
	}
	b.WriteString(rcode)
	for _, f := range []struct {
		name string
		set  bool
	}{{"aa", r.Authoritative}, {"ra", r.RecursionAvailable}, {"tc", r.Truncated}} {
		if f.set {
			b.WriteString(" " + f.name)
		}
	}
	fmt.Fprintf(&b, ", %d bytes", size)
	if e := optionOf[*dns.EDNS0_EDE](r); e != nil {
		fmt.Fprintf(&b, ", extended error %s", e)
	}
	section := func(name string, rrs []dns.RR) {
		for i, rr := range rrs {
			if i == 0 && name != "" {
				b.WriteString("\n" + name)
			}
			b.WriteString("\n  " + strings.ReplaceAll(rr.String(), "\t", " "))
		}
	}
	section("", r.Answer)
	section("authority", r.Ns)
	section("additional", withoutHopByHop(r.Extra))
	return b.String()
}

// exchange simulates the recursors.
func (s *scriptRunner) exchange(_ context.Context, q *dns.Msg, transport Transport, server string) (*dns.Msg, error) {
	u, ok := s.upstream[server]
	s.log = append(s.log, fmt.Sprintf("queries %s for %s %s over %s", server, q.Question[0].Name,
		dns.TypeToString[q.Question[0].Qtype], map[Transport]string{UDP: "UDP", TCP: "TCP"}[transport]))
	if !ok || u.down {
		return nil, errors.New("i/o timeout")
	}
	if u.noedns && q.IsEdns0() != nil { // some servers return only the header
		return &dns.Msg{MsgHdr: dns.MsgHdr{Id: q.Id, Response: true, Rcode: dns.RcodeFormatError}}, nil
	}
	r := new(dns.Msg).SetRcode(q, u.rcode)
	r.Truncated = u.tc && transport == UDP
	if !r.Truncated {
		for _, rr := range u.rrs {
			if rr.Header().Rrtype == q.Question[0].Qtype && dns.CanonicalName(rr.Header().Name) == dns.CanonicalName(q.Question[0].Name) {
				r.Answer = append(r.Answer, rr)
			}
		}
	}
	return r, nil
}

// memorySource is a Source that scans in-memory lists.
type memorySource struct {
	dcs     map[string]*memoryDC
	queries *catalog.State // prepared queries only
	err     error
}

type memoryDC struct {
	nodes     []*catalog.Node
	health    map[string][]*catalog.Check // by node
	instances []catalog.Instance
	err       error // set if the datacenter is unreachable
}

func newMemorySource() *memorySource {
	return &memorySource{queries: catalog.New(), dcs: map[string]*memoryDC{"dc1": {health: map[string][]*catalog.Check{}}}}
}

func (m *memorySource) addNode(dc string, n *catalog.Node, health string) {
	if m.dcs[dc] == nil {
		m.dcs[dc] = &memoryDC{health: map[string][]*catalog.Check{}}
	}
	d := m.dcs[dc]
	d.nodes = append(d.nodes, n)
	if health != "" {
		d.health[n.Node] = []*catalog.Check{{Node: n.Node, CheckID: catalog.SerfHealth, Status: health}}
	}
}

func (m *memorySource) addService(node string, svc *catalog.Service, health string) error {
	for _, d := range m.dcs {
		for _, n := range d.nodes {
			if n.Node != node {
				continue
			}
			inst := catalog.Instance{Node: n, Service: svc, Checks: d.health[node]}
			if health != "" {
				inst.Checks = append(inst.Checks[:len(inst.Checks):len(inst.Checks)], &catalog.Check{Node: node, Status: health})
			}
			d.instances = append(d.instances, inst)
			return nil
		}
	}
	return fmt.Errorf("no node %s", node)
}

func (m *memorySource) datacenter(dc string) (*memoryDC, error) {
	if m.err != nil {
		return nil, m.err
	}
	if d := m.dcs[dc]; d != nil {
		return d, d.err
	}
	return nil, fmt.Errorf("%w: %s", ErrUnknownDatacenter, dc)
}

func (m *memorySource) Node(_ context.Context, dc, name string) (*catalog.Node, error) {
	d, err := m.datacenter(dc)
	if err != nil {
		return nil, err
	}
	for _, n := range d.nodes {
		if strings.EqualFold(n.Node, name) {
			return n, nil
		}
	}
	return nil, nil
}

func (m *memorySource) Service(_ context.Context, dc, name string) ([]catalog.Instance, error) {
	d, err := m.datacenter(dc)
	if err != nil {
		return nil, err
	}
	var found []catalog.Instance
	for _, inst := range d.instances {
		if strings.EqualFold(inst.Service.Service, name) {
			found = append(found, inst)
		}
	}
	return found, nil
}

func (m *memorySource) ByAddress(_ context.Context, dc string, ip netip.Addr) (AddressOwners, error) {
	d, err := m.datacenter(dc)
	if err != nil {
		return AddressOwners{}, err
	}
	var found AddressOwners
	for _, n := range d.nodes {
		if n.Address == ip.String() {
			found.Nodes = append(found.Nodes, n)
		}
	}
	for _, inst := range d.instances {
		if name := inst.Service.Service; inst.Service.Address == ip.String() && !slices.Contains(found.Services, name) {
			found.Services = append(found.Services, name)
		}
	}
	return found, nil
}

func (m *memorySource) Datacenters(context.Context) ([]string, error) {
	if m.err != nil {
		return nil, m.err
	}
	var all []string
	for dc := range m.dcs {
		all = append(all, dc)
	}
	return all, nil
}
