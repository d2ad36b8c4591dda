package dns

import (
	"context"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/miekg/dns"
)

// Config controls how queries are answered. Start with [DefaultConfig] and change the
// fields you need.
type Config struct {
	Domain     string // the local zone, such as "consul."
	AltDomain  string // a second name for the same zone; "" for none
	Datacenter string // default for names without a datacenter
	NodeName   string // this agent's node; acts as the zone's name server while no server is known

	TTL       TTL
	SOA       SOA
	Instances Instances
	UDP       UDPLimits
	Recursion Recursion
}

// TTL specifies how long answers may be cached. With the default of zero, nothing is
// cached and every lookup reflects current health.
type TTL struct {
	Node    time.Duration
	Service map[string]time.Duration // keyed by service name, "prefix*", or "*" for all others
}

// SOA holds the timers of the zone's start-of-authority record (RFC 1035, section
// 3.3.13). A negative answer may be cached for MinTTL (RFC 2308, section 5). Consul
// hard-coded this value for years (Consul issue 4713).
type SOA struct {
	Refresh, Retry, Expire, MinTTL time.Duration
}

// Instances controls which service instances an answer includes and how they are
// presented.
type Instances struct {
	OnlyPassing bool // also exclude instances with a warning
	NodeMetaTXT bool // add TXT records with node metadata to SRV and node answers
	// MaxAddresses is the maximum number of addresses in an answer, even over TCP. The
	// client is not told that there are more. Zero means no limit.
	MaxAddresses int
	// TranslateWAN returns the WAN addresses of nodes and instances in other
	// datacenters instead of their LAN addresses.
	TranslateWAN bool
	// MostAddresses applies if MaxAddresses is zero.
	//
	// Deprecated: Use MaxAddresses.
	MostAddresses int
}

// UDPLimits controls how answers that are too large for UDP are handled.
type UDPLimits struct {
	// AnswerLimit is the maximum number of records in an answer to a client without
	// EDNS0, which cannot advertise a maximum reply size.
	AnswerLimit int
	// Truncate sets the TC bit on every truncated answer, so that the client retries
	// over TCP. Most clients that cannot use TCP then get no address at all.
	Truncate bool
	// OfferTCP sets the TC bit only where it can help: on answers to clients with
	// EDNS0. A [Server] also omits the bit when a host repeats the same query over UDP
	// and not over TCP. With neither Truncate nor OfferTCP, a client is never told that
	// there are more instances, as in Consul (Consul issues 375, 788).
	OfferTCP bool
}

// Strategy is the order in which recursors are tried.
type Strategy string

// The strategies, named as in the configuration file.
const (
	Sequential Strategy = "sequential"
	Random     Strategy = "random"
)

// Recursion specifies the servers that handle queries outside the local zones.
type Recursion struct {
	Servers  []string // "host" or "host:port"; if empty, such queries get REFUSED
	Strategy Strategy
	Timeout  time.Duration // per server; a Server may ask the next one sooner (see Limits.Time)
	Exchange Exchange      // if nil, NewServer provides one that uses the network

	// Dial opens connections for the default Exchange. If it is nil, the operating
	// system's sockets are used.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
}

// An Exchange sends one query to one server ("host:port") and waits for the reply. It
// must enforce its own timeout.
type Exchange func(ctx context.Context, q *dns.Msg, transport Transport, server string) (*dns.Msg, error)

// DefaultConfig returns Consul's defaults, except that UDP.OfferTCP is on.
func DefaultConfig() Config {
	return Config{
		Domain:     "consul.",
		Datacenter: "dc1",
		SOA:        SOA{Refresh: time.Hour, Retry: 10 * time.Minute, Expire: 24 * time.Hour},
		Instances:  Instances{NodeMetaTXT: true},
		UDP:        UDPLimits{AnswerLimit: 3, OfferTCP: true},
		Recursion:  Recursion{Strategy: Sequential, Timeout: 2 * time.Second},
	}
}

// normalize validates c and returns it with canonical zone names (lower case, trailing
// dot) and a port on every recursor.
func (c Config) normalize() (Config, error) {
	var err error
	if c.Domain, err = canonicalZone("domain", c.Domain); err != nil {
		return c, err
	}
	if c.AltDomain != "" {
		if c.AltDomain, err = canonicalZone("alt_domain", c.AltDomain); err != nil {
			return c, err
		}
	}
	if c.Datacenter = strings.ToLower(c.Datacenter); !isHostName(c.Datacenter) || strings.Contains(c.Datacenter, ".") {
		return c, fmt.Errorf("dns: datacenter %q is not a DNS label", c.Datacenter)
	}
	if c.UDP.AnswerLimit < 1 {
		return c, fmt.Errorf("dns: udp_answer_limit is %d, must be at least 1", c.UDP.AnswerLimit)
	}
	if c.Recursion.Strategy != Sequential && c.Recursion.Strategy != Random {
		return c, fmt.Errorf("dns: recursor_strategy is %q, must be %q or %q", c.Recursion.Strategy, Sequential, Random)
	}
	ttls := make(map[string]time.Duration, len(c.TTL.Service))
	for pattern, ttl := range c.TTL.Service {
		ttls[strings.ToLower(pattern)] = ttl
	}
	c.TTL.Service = ttls
	c.Recursion.Servers, err = withPorts(c.Recursion.Servers)
	return c, err
}

// maxZoneLen is the maximum length of a zone name, in bytes. It leaves room within the
// 255 bytes of a DNS name for the longest prefix that this package generates, which is
// for an IPv6 address in a datacenter with a 63-letter name: 32 hex digits, ".addr.",
// 63 letters and a dot.
const maxZoneLen = 128

func canonicalZone(key, name string) (string, error) {
	zone := dns.CanonicalName(name)
	// The root cannot be the local zone, because it contains every name.
	if _, ok := dns.IsDomainName(zone); !ok || zone == "." {
		return "", fmt.Errorf("dns: %s %q is not a valid zone name", key, name)
	}
	if len(zone) > maxZoneLen {
		return "", fmt.Errorf("dns: %s is %d bytes long; the limit is %d, to leave room for names in the zone",
			key, len(zone), maxZoneLen)
	}
	return zone, nil
}

// forService returns how long an answer for the service may be cached. An exact match
// on the service name takes precedence over the longest matching prefix.
func (t TTL) forService(service string) time.Duration {
	if ttl, ok := t.Service[service]; ok {
		return ttl
	}
	longest, ttl := -1, time.Duration(0)
	for pattern, d := range t.Service {
		prefix, ok := strings.CutSuffix(pattern, "*")
		if ok && len(prefix) > longest && strings.HasPrefix(service, prefix) {
			longest, ttl = len(prefix), d
		}
	}
	return ttl
}

// ttlSeconds converts d to a record's TTL field, which is at most 2^31-1 seconds (RFC
// 2181, section 8).
func ttlSeconds(d time.Duration) uint32 {
	return uint32(min(max(d/time.Second, 0), 1<<31-1))
}
