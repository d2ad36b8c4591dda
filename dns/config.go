package dns

import (
	"context"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/miekg/dns"
)

// Config says how to answer questions. Start with [DefaultConfig] and change
// what you need.
type Config struct {
	Domain     string // our zone, such as "consul."
	AltDomain  string // a second name for the same zone; "" for none
	Datacenter string // for names without a datacenter
	NodeName   string // this agent's node; it is the zone's name server while no server is known

	TTL       TTL
	SOA       SOA
	Instances Instances
	UDP       UDPLimits
	Recursion Recursion
}

// TTL says how long an answer may be cached. With zero, the default, nothing is
// cached, and every lookup sees the current health.
type TTL struct {
	Node    time.Duration
	Service map[string]time.Duration // keys are a service's name, "prefix*", or "*" for all others
}

// SOA has the timers of the zone's start of authority (RFC 1035, 3.3.13). A
// negative answer may be cached for MinTTL (RFC 2308, 5). In Consul this was
// fixed for years (issue 4713).
type SOA struct {
	Refresh, Retry, Expire, MinTTL time.Duration
}

// Instances says which instances of a service an answer has, and how.
type Instances struct {
	OnlyPassing bool // also leave out instances with a check in warning
	NodeMetaTXT bool // add TXT records of the nodes' metadata to SRV and node answers
	// MostAddresses limits the addresses in an answer, over TCP too. The client
	// does not learn that there are more. 0 means no limit.
	MostAddresses int
	// TranslateWAN gives the addresses that nodes and instances of other
	// datacenters have for the outside, instead of those in their own network.
	TranslateWAN bool
}

// UDPLimits says what to do with an answer that is too long for UDP.
type UDPLimits struct {
	// AnswerLimit is the maximum number of records in an answer to a client
	// without EDNS0, which does not say how large a reply may be.
	AnswerLimit int
	// Truncate sets the TC bit on every truncated answer, so that the client asks
	// again over TCP. Most clients that cannot use TCP then get no address at all.
	Truncate bool
	// OfferTCP sets the TC bit only where it can help: on answers to clients with
	// EDNS0. A [Server] also leaves it out when a client asks the same question
	// again over UDP. With neither Truncate nor OfferTCP, a client is never told
	// that there are more instances, as in Consul (issues 375, 788).
	OfferTCP bool
}

// Strategy is the order in which recursors are asked.
type Strategy string

// The two strategies have the names that the configuration file uses.
const (
	Sequential Strategy = "sequential"
	Random     Strategy = "random"
)

// Recursion says which servers answer questions outside of our zones.
type Recursion struct {
	Servers  []string // "host" or "host:port"; none: such questions are refused
	Strategy Strategy
	Timeout  time.Duration // for each server; shorter if there are many, see Limits.Time
	Exchange Exchange      // nil: NewServer provides one that uses the network

	// Dial opens the sockets of that default Exchange. nil: those of the system.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
}

// An Exchange sends one question to one server ("host:port") and waits for the
// reply. It must have its own timeout.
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

// normalize checks c and returns it with canonical zone names (lower case,
// final dot) and with a port on every recursor.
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
	switch c.Recursion.Strategy {
	case Sequential, Random:
	default:
		return c, fmt.Errorf("dns: recursor_strategy %q is neither %q nor %q", c.Recursion.Strategy, Sequential, Random)
	}
	ttls := make(map[string]time.Duration, len(c.TTL.Service))
	for pattern, ttl := range c.TTL.Service {
		ttls[strings.ToLower(pattern)] = ttl
	}
	c.TTL.Service = ttls
	c.Recursion.Servers, err = withPorts(c.Recursion.Servers)
	return c, err
}

// maxZone is the longest name of a zone, in bytes. A name has at most 255, and
// the longest that this package makes up is the address of an IPv6 node in a
// datacenter of 63 letters: 32 digits, ".addr.", 63 letters and a dot.
const maxZone = 128

func canonicalZone(key, name string) (string, error) {
	zone := dns.CanonicalName(name)
	// The root cannot be our zone: it would contain every name.
	if _, ok := dns.IsDomainName(zone); !ok || zone == "." {
		return "", fmt.Errorf("dns: %s %q is not the name of a zone", key, name)
	}
	if len(zone) > maxZone {
		return "", fmt.Errorf("dns: %s is %d bytes long, at most %d leave room for names in it", key, len(zone), maxZone)
	}
	return zone, nil
}

// lookupTTL returns how long an answer about the service may be cached. The
// exact name of the service comes first, and then the longest matching prefix.
func (t TTL) lookupTTL(service string) time.Duration {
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

// seconds returns d as the TTL field of a record, which is at most 2^31-1
// seconds (RFC 2181, 8).
func seconds(d time.Duration) uint32 {
	return uint32(min(max(d/time.Second, 0), 1<<31-1))
}
