package config

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode"

	"praetor/catalog"
	"praetor/internal/localcatalog"
	"praetor/swim"
	"praetor/swim/keyring"
)

// finish computes the values that depend on several settings or on the machine, and
// validates the whole configuration.
func (b *builder) finish(env Environment) ([]string, error) {
	var warnings []string
	steps := []func(Environment) ([]string, error){
		b.finishTemplates, b.finishDurations, b.finishDataDir, b.finishRole, b.finishNode, b.finishAddresses,
		b.finishJoin, b.finishEncrypt, b.finishGossip, b.finishDNS,
		b.finishTLS, b.finishHTTPS, b.finishPorts, b.finishACL,
	}
	for _, step := range steps {
		w, err := step(env)
		warnings = append(warnings, w...)
		if err != nil {
			return warnings, err
		}
	}
	if l := &b.Log; l.MaxFiles != 0 && l.MaxBytes == 0 && l.MaxAge == 0 {
		l.MaxAge = 24 * time.Hour // Consul's default; without rotation, no file is ever removed
	}
	if b.syslog {
		b.Log.Syslog = b.syslogFacility
	}
	m := time.Duration(b.raftMultiplier)
	// the heartbeat is not scaled: leases depend on it
	b.Raft.ElectionMin, b.Raft.ElectionMax = m*b.Raft.ElectionMin, m*b.Raft.ElectionMax
	b.Leave = Leave{OnTerminate: !b.Server.Enabled, OnInterrupt: !b.Server.Enabled}
	if b.leaveOnTerminate != nil {
		b.Leave.OnTerminate = *b.leaveOnTerminate
	}
	if b.skipLeaveOnInterrupt != nil {
		b.Leave.OnInterrupt = !*b.skipLeaveOnInterrupt
	}
	return slices.Concat(warnings, b.missingServiceWarnings(), b.scriptWarnings()), nil
}

// finishDurations replaces zero durations that the agent cannot run with. They are not
// errors, because Consul accepts 0 for all these settings.
func (b *builder) finishDurations(Environment) (warnings []string, err error) {
	replace := func(key string, p *time.Duration, fallback time.Duration) {
		if *p == 0 {
			*p = fallback
			warnings = append(warnings, fmt.Sprintf("%s must be positive; using %v", key, fallback))
		}
	}
	d := defaults()
	gossip := func(key string, g *Gossip, def Gossip) {
		replace(key+".gossip_interval", &g.Interval, def.Interval)
		replace(key+".probe_interval", &g.ProbeInterval, def.ProbeInterval)
		replace(key+".probe_timeout", &g.ProbeTimeout, def.ProbeTimeout)
	}
	gossip("gossip_lan", &b.GossipLAN, d.GossipLAN)
	gossip("gossip_wan", &b.GossipWAN, d.GossipWAN)
	replace("retry_interval", &b.Join.Interval, time.Second) // Consul retries immediately
	replace("retry_interval_wan", &b.Join.IntervalWAN, time.Second)
	replace("reconnect_timeout", &b.Join.ReapAfterLAN, d.Join.ReapAfterLAN)
	replace("reconnect_timeout_wan", &b.Join.ReapAfterWAN, d.Join.ReapAfterWAN)
	replace("raft_snapshot_interval", &b.Raft.SnapshotInterval, d.Raft.SnapshotInterval)
	replace("performance.rpc_hold_timeout", &b.Raft.LeaderWait, d.Raft.LeaderWait)
	replace("dns_config.recursor_timeout", &b.DNS.Recursors.Timeout, d.DNS.Recursors.Timeout)
	return warnings, nil
}

// finishRole validates the server and bootstrap settings.
func (b *builder) finishRole(Environment) (warnings []string, err error) {
	s := &b.Server
	if b.Storage.InMemory && !s.Enabled { // -dev -server=false is an in-memory client
		b.bootstrap = false
	}
	switch {
	case b.Storage.InMemory && s.BootstrapExpect > 1:
		return nil, errors.New("-dev and bootstrap_expect are mutually exclusive: -dev runs a single server")
	case b.bootstrap && s.BootstrapExpect > 1 && !b.Storage.InMemory:
		return nil, errors.New("bootstrap and bootstrap_expect are mutually exclusive: set only bootstrap_expect, to the number of servers")
	case b.bootstrap && !s.Enabled:
		return nil, errors.New("bootstrap requires server mode: add -server or remove -bootstrap")
	case s.BootstrapExpect > 0 && !s.Enabled:
		return nil, errors.New("bootstrap_expect requires server mode: add -server or remove -bootstrap-expect")
	}
	if b.bootstrap {
		s.BootstrapExpect = 1
	}
	switch {
	case s.BootstrapExpect == 2:
		warnings = append(warnings, "bootstrap_expect is 2: with two servers, the failure of either stops the cluster; use 1, 3 or 5")
	case s.BootstrapExpect > 1 && s.BootstrapExpect%2 == 0:
		warnings = append(warnings,
			fmt.Sprintf("bootstrap_expect is %d: an even number of servers tolerates no more failures than %d",
				s.BootstrapExpect, s.BootstrapExpect-1))
	}
	return warnings, nil
}

var (
	datacenterPattern = regexp.MustCompile(`^[a-z0-9_-]{1,63}$`)
	uuidPattern       = regexp.MustCompile(`^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$`)
	zoneLabelPattern  = regexp.MustCompile(`^[a-z0-9_-]{1,63}$`)
	metaKeyPattern    = regexp.MustCompile(`^[a-zA-Z0-9_-]{1,128}$`)
)

func (b *builder) finishNode(env Environment) (warnings []string, err error) {
	n := &b.Node
	if n.Name == "" {
		if n.Name, err = env.Hostname(); err != nil {
			return nil, fmt.Errorf("node_name is not set, and the hostname is unavailable: %w", err)
		}
	}
	n.Name = strings.TrimSpace(n.Name)
	n.Datacenter = strings.ToLower(n.Datacenter)
	n.ID = strings.ToLower(n.ID)
	switch {
	case n.Name == "" || len(n.Name) > swim.MaxName || strings.ContainsFunc(n.Name, unicode.IsControl):
		return nil, fmt.Errorf("node_name %q is invalid: use 1 to %d bytes without control characters",
			n.Name, swim.MaxName)
	case !datacenterPattern.MatchString(n.Datacenter):
		return nil, fmt.Errorf("datacenter %q is invalid: use up to 63 letters, digits, '-' and '_'", n.Datacenter)
	case n.ID != "" && !uuidPattern.MatchString(n.ID):
		return nil, fmt.Errorf("node_id %q is not a UUID such as 2d9b3e6c-7a4f-4c1e-9d52-0b6f8e1a7c33", n.ID)
	case len(n.Meta) > catalog.MaxMeta:
		return nil, fmt.Errorf("node_meta has %d pairs; the limit is %d", len(n.Meta), catalog.MaxMeta)
	}
	for _, key := range slices.Sorted(maps.Keys(n.Meta)) {
		if !metaKeyPattern.MatchString(key) || strings.HasPrefix(key, "consul-") || len(n.Meta[key]) > catalog.MaxName {
			return nil, fmt.Errorf("node_meta %q is invalid: keys may have up to 128 letters, digits, '-' and '_' and must not start with \"consul-\"; values may have up to %d bytes",
				key, catalog.MaxName)
		}
	}
	if !localcatalog.IsDNSLabel(n.Name) {
		warnings = append(warnings,
			fmt.Sprintf("node_name %q is not a valid DNS label (letters, digits and '-'), so some resolvers cannot find the node", n.Name))
	}
	return warnings, nil
}

func (b *builder) finishJoin(Environment) (warnings []string, err error) {
	for i, list := range []*[]string{&b.Join.LAN, &b.Join.WAN} {
		key := []string{"retry_join", "retry_join_wan"}[i]
		var hosts []string
		for _, s := range *list {
			switch {
			case strings.Contains(s, "provider="):
				warnings = append(warnings,
					fmt.Sprintf("%s %q is ignored: cloud auto-join is not supported; use an address or a hostname",
						key, redactJoin(s)))
			case s == "":
				warnings = append(warnings, "an empty address in "+key+" is ignored")
			case strings.ContainsAny(s, " \t\n/{"):
				return nil, fmt.Errorf("%s %q is not a host or host:port", key, redactJoin(s))
			default:
				hosts = append(hosts, s)
			}
		}
		*list = hosts
	}
	if len(b.Join.WAN) > 0 && !b.Server.Enabled {
		warnings = append(warnings, "retry_join_wan has no effect: only servers join other datacenters")
	}
	return warnings, nil
}

// finishEncrypt parses the encryption key. Its messages never contain any part of the
// key.
func (b *builder) finishEncrypt(Environment) (warnings []string, err error) {
	e := &b.Encrypt
	if b.encrypt == "" {
		return nil, nil
	}
	if e.Key, err = keyring.ParseKey(b.encrypt); err != nil {
		return nil, fmt.Errorf("encrypt: %w", err)
	}
	if !e.VerifyIncoming || !e.VerifyOutgoing {
		warnings = append(warnings, "encrypt_verify_incoming or encrypt_verify_outgoing is false: gossip is not fully protected until both are true")
	}
	return warnings, nil
}

func (b *builder) finishGossip(Environment) (warnings []string, err error) {
	for _, g := range []struct {
		key string
		*Gossip
	}{{"gossip_lan", &b.GossipLAN}, {"gossip_wan", &b.GossipWAN}} {
		if g.ProbeInterval <= g.ProbeTimeout { // indirect probes need the rest of the interval
			warnings = append(warnings,
				fmt.Sprintf("%s: probe_timeout %v is too long for probe_interval %v; using a probe_interval of %v",
					g.key, g.ProbeTimeout, g.ProbeInterval, 2*g.ProbeTimeout))
			g.ProbeInterval = 2 * g.ProbeTimeout
		}
	}
	return warnings, nil
}

func (b *builder) finishDNS(env Environment) ([]string, error) {
	d := &b.DNS
	d.Domain = strings.ToLower(strings.Trim(d.Domain, ".")) + "."
	if d.AltDomain != "" {
		d.AltDomain = strings.ToLower(strings.Trim(d.AltDomain, ".")) + "."
	}
	for _, zone := range []string{d.Domain, d.AltDomain} {
		for label := range strings.SplitSeq(strings.TrimSuffix(zone, "."), ".") {
			if zone != "" && !zoneLabelPattern.MatchString(label) {
				return nil, fmt.Errorf("domain %q is not a valid DNS name", zone)
			}
		}
	}
	for _, s := range b.recursors {
		host, port, err := net.SplitHostPort(s)
		if err != nil {
			host, port = strings.Trim(s, "[]"), "53"
		}
		hosts := []string{host}
		if hostnamePattern.MatchString(host) && env.LookupHost != nil {
			if env.OtherMachine {
				continue
			}
			if hosts, err = env.LookupHost(host); len(hosts) == 0 {
				return nil, fmt.Errorf("cannot resolve recursor %q: %w", s, err)
			}
		}
		addrs := make([]netip.AddrPort, len(hosts))
		for i, host := range hosts {
			if addrs[i], err = netip.ParseAddrPort(net.JoinHostPort(host, port)); err != nil {
				return nil, fmt.Errorf("recursor %q is not an IP or IP:PORT", s)
			}
		}
		// Any of a name's addresses may be unreachable, so use all. Sorting puts IPv4 first,
		// and gives the same order on every reload.
		slices.SortFunc(addrs, netip.AddrPort.Compare)
		for _, addr := range addrs {
			if !slices.Contains(d.Recursors.Addrs, addr) {
				d.Recursors.Addrs = append(d.Recursors.Addrs, addr)
			}
		}
	}
	return nil, nil
}

// hostnamePattern matches hostnames but not IP addresses.
var hostnamePattern = regexp.MustCompile(`^[\w.-]*[A-Za-z][\w.-]*$`)

// scriptWarnings returns a warning for each script check that will not run.
func (b *builder) scriptWarnings() []string {
	if b.Checks.Scripts || b.Checks.LocalScripts {
		return nil
	}
	all := slices.Clone(b.Definitions.Checks)
	for _, s := range b.Definitions.Services {
		all = append(all, s.Checks...)
	}
	var out []string
	for _, check := range all {
		if check.Probe.Kind.RunsCommand() {
			out = append(out,
				fmt.Sprintf("check %q will stay critical because script checks are disabled: set -enable-local-script-checks", check.ID))
		}
	}
	return out
}
