package agent

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"praetor/catalog"
	"praetor/dns"
	"praetor/internal/access"
	"praetor/internal/acl"
	"praetor/internal/agent/config"
	"praetor/internal/agent/limit"
	"praetor/internal/agent/lookup"
	"praetor/internal/security"
	"praetor/swim"
)

// dnsConfig converts the agent's DNS settings to a dns.Config.
func (a *Agent) dnsConfig(settings config.DNS) dns.Config {
	c := dns.DefaultConfig()
	c.Domain, c.AltDomain = settings.Domain, settings.AltDomain
	c.Datacenter, c.NodeName = a.cfg.Node.Datacenter, a.cfg.Node.Name
	c.TTL = dns.TTL{Node: settings.NodeTTL, Service: settings.ServiceTTL}
	c.SOA = dns.SOA{
		Refresh: seconds(settings.SOA.Refresh), Retry: seconds(settings.SOA.Retry),
		Expire: seconds(settings.SOA.Expire), MinTTL: seconds(settings.SOA.MinTTL),
	}
	c.Instances = dns.Instances{OnlyPassing: settings.OnlyPassing, NodeMetaTXT: settings.NodeMetaTXT,
		MaxAddresses: settings.MaxAddresses,
		TranslateWAN: a.cfg.Addresses.TranslateWAN}
	c.UDP = dns.UDPLimits{AnswerLimit: settings.UDPLimit, Truncate: settings.Truncate, OfferTCP: settings.OfferTCP}
	if settings.UDPLimit == 0 {
		c.UDP.AnswerLimit = math.MaxInt
	}
	for _, addr := range settings.Recursors.Addrs {
		c.Recursion.Servers = append(c.Recursion.Servers, addr.String())
	}
	c.Recursion.Timeout, c.Recursion.Dial = settings.Recursors.Timeout, a.opts.Network.DialContext
	if settings.Recursors.Random {
		c.Recursion.Strategy = dns.Random
	}
	return c
}

// buildDNSServers creates count DNS servers, one for each listen address. The servers
// share nothing.
func (a *Agent) buildDNSServers(count int) error {
	limits := dns.DefaultLimits()
	limits.Connections = limit.SystemFiles().DNSConns(count, limits.Connections)
	// Each pending recursion holds a socket. A reload may add a second recursor.
	limits.Recursions = limit.SystemFiles().DNSConns(count*max(2, len(a.cfg.DNS.Recursors.Addrs)), limits.Recursions)
	token := func() access.Credential { return a.tokens.For(access.DNS) }
	source := &lookup.DNSSource{Finder: a.lookups, Datacenter: a.cfg.Node.Datacenter, Token: token}
	for range count {
		s, err := dns.NewServer(a.dnsConfig(a.cfg.DNS), source, limits, a.opts.Rand.NewRand(), a.log)
		if err != nil {
			return fmt.Errorf("DNS: %w", err)
		}
		a.dns = append(a.dns, s)
	}
	return nil
}

// checkDNS returns the error that creating a DNS server with these settings would
// return.
func (a *Agent) checkDNS(c config.DNS) error {
	if len(a.cfg.DNSListen()) == 0 {
		return nil
	}
	if _, err := dns.NewServer(a.dnsConfig(c), new(lookup.DNSSource), dns.DefaultLimits(), nil, a.log); err != nil {
		return fmt.Errorf("DNS: %w", err)
	}
	return nil
}

func (a *Agent) serveDNS(ls *listeners) {
	for i, s := range a.dns {
		s.Serve(ls.dns[i].udp, ls.dns[i].tcp)
	}
}

// buildLookups creates the source of all DNS lookups.
func (a *Agent) buildLookups(ctx context.Context) {
	dc := strings.ToLower(a.cfg.Node.Datacenter)
	opts := lookup.CacheOptions{
		Datacenter: dc, Permissions: (&dnsPermissions{Agent: a}).fingerprint, Rand: a.opts.Rand, Log: a.log,
	}
	if s := a.server; s != nil {
		s.lookupStore = &lookup.Store{
			Datacenter: dc, Replica: refusingStore{s.driver, a.aclRefusal}, Guard: a.aclGuard, Others: s.federation,
		}
		opts.Next, opts.HasState = s.lookupStore, true
	} else {
		opts.Next = lookup.Client{Datacenter: dc, Servers: a.client.servers}
		opts.ServersLostAt, opts.FilterLive = a.client.servers.LostAt, a.filterLiveInstances
	}
	a.lookups = lookup.NewCache(ctx, a.lookupConfig(), opts)
}

// filterLiveInstances implements lookup.CacheOptions.FilterLive. The agent knows the state of its
// own services, and gossip tells it which nodes have failed or left.
func (a *Agent) filterLiveInstances(instances []catalog.Instance) []catalog.Instance {
	instances = slices.DeleteFunc(instances, func(i catalog.Instance) bool {
		return strings.EqualFold(i.Node.Node, a.cfg.Node.Name) && !a.services.IsUp(i.Service)
	})
	return withoutFailedNodes(instances, a.lan.Members(), a.cfg.Node.Name)
}

// withoutFailedNodes returns the instances whose nodes are not failed or left in members,
// which is sorted by name. An agent that reaches no other member may itself be the one that
// is cut off, so it does not discard the last instances.
func withoutFailedNodes(instances []catalog.Instance, members []swim.Member, self string) []catalog.Instance {
	live := slices.DeleteFunc(slices.Clone(instances), func(i catalog.Instance) bool {
		n, found := slices.BinarySearchFunc(members, i.Node.Node, func(m swim.Member, name string) int {
			return strings.Compare(m.Name, name)
		})
		return found && !members[n].State.Live() &&
			// not an external node
			slices.ContainsFunc(i.Checks, func(c *catalog.Check) bool { return c.CheckID == catalog.SerfHealth })
	})
	isLivePeer := func(m swim.Member) bool { return m.State.Live() && m.Name != self }
	if len(live) == 0 && !slices.ContainsFunc(members, isLivePeer) {
		return instances
	}
	return live
}

// lookupConfig returns the settings that control how DNS lookups read the catalog.
func (a *Agent) lookupConfig() lookup.Config {
	settings := a.currentConfig().DNS
	c := lookup.Config{UseCache: settings.UseCache, MaxAge: settings.CacheMaxAge}
	if settings.AllowStale || settings.UseCache { // as in Consul, use_cache implies allow_stale
		c.MaxStale = settings.MaxStale
	}
	return c
}

// dnsPermissions ties cached DNS results to the rules of the DNS token and to the security mode.
type dnsPermissions struct {
	*Agent
	last atomic.Pointer[hashedRules] // saves hashing the same rules for every query
}

type hashedRules struct {
	rules []*acl.Ruleset
	hash  string
}

// fingerprint implements lookup.CacheOptions.Permissions.
func (p *dnsPermissions) fingerprint(ctx context.Context, token access.Credential) (_ string, current bool, err error) {
	mode := (p.enforcer.current.Load().Mode & security.ACL).Letters() // covers the default policy
	if !p.aclGuard.ChecksTokens() {
		return mode, true, nil
	}
	id, current, err := p.aclGuard.LastIdentity(ctx, token)
	if err != nil {
		return "", false, err
	}
	last := p.last.Load()
	if last == nil || !slices.Equal(last.rules, id.Rules) {
		last = &hashedRules{id.Rules, id.Fingerprint()}
		p.last.Store(last)
	}
	return last.hash + mode, current, nil
}

// failoverTargets implements api.Config.Elsewhere.
func (a *serverAgent) failoverTargets(ctx context.Context) catalog.RemoteDatacenters {
	return a.lookupStore.FailoverTargets(ctx, access.FromContext(ctx))
}

// seconds converts an SOA field, which is configured in seconds, to a duration.
func seconds(n uint32) time.Duration { return time.Duration(n) * time.Second }
