package localcatalog

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"praetor/catalog"
)

// IDs with a special meaning.
const (
	// used by the leader to register servers; never written by an agent
	reservedService          = "consul"
	nodeMaintenanceID        = "_node_maintenance"     // ID of the node's maintenance check
	serviceMaintenancePrefix = "_service_maintenance:" // ID prefix of a service's maintenance check
)

// Normalized returns the definition with defaults filled in. The ID defaults to the
// name, and the weights to 1. Each check gets an ID, a name and the service's ID. The
// warnings describe values that were adjusted or will not work as expected. The error
// is non-nil if the definition is invalid.
func (d Service) Normalized() (Service, []string, error) {
	d.Spec.ID = cmp.Or(d.Spec.ID, d.Spec.Service)
	d.Spec.Weights = cmp.Or(d.Spec.Weights, catalog.Weights{Passing: 1, Warning: 1})
	d.Spec.CreateIndex, d.Spec.ModifyIndex = 0, 0
	d.Spec.TaggedAddresses = withFamilyTags(&d.Spec)
	if err := validateService(&d.Spec); err != nil {
		return d, nil, err
	}
	var warnings []string
	if !IsDNSLabel(d.Spec.Service) {
		warnings = append(warnings, fmt.Sprintf(
			"service %q: name is not a valid DNS label (letters, digits and '-'), so some resolvers cannot find it", d.Spec.Service))
	}
	if strings.Contains(d.Spec.Address, "/") { // some users keep a URL here for their own clients
		warnings = append(warnings,
			fmt.Sprintf("service %q: address %q is not a host name or IP address, so the service cannot be found through DNS",
				d.Spec.ID, d.Spec.Address))
	}
	checks := slices.Clone(d.Checks) // do not change the caller's slice
	for i, c := range d.Checks {
		c.Source = d.Source
		c, w, err := c.forService(&d.Spec, i, len(checks)).Normalized()
		if err != nil {
			return d, warnings, fmt.Errorf("service %q: %w", d.Spec.ID, err)
		}
		if slices.ContainsFunc(checks[:i], func(o Check) bool { return o.ID == c.ID }) {
			return d, warnings, fmt.Errorf("service %q: check %q is defined twice; give each check a unique id",
				d.Spec.ID, c.ID)
		}
		warnings = append(warnings, w...)
		checks[i] = c
	}
	d.Checks = checks
	return d, warnings, nil
}

// IPFamily returns "ipv4" or "ipv6".
func IPFamily(ip netip.Addr) string {
	if ip.Unmap().Is4() {
		return "ipv4"
	}
	return "ipv6"
}

// withFamilyTags returns a service's tagged addresses. If the service address is an IP
// address, it is added under the tags that clients look for, such as lan_ipv4, unless
// the definition already sets them. wan_ipv4 or wan_ipv6 repeats the address tagged
// "wan", if there is one.
func withFamilyTags(s *catalog.Service) map[string]catalog.ServiceAddress {
	ip, err := netip.ParseAddr(s.Address)
	// The +2 leaves room for the lan and wan tags that are added below.
	if err != nil || len(s.TaggedAddresses)+2 > catalog.MaxMeta {
		return s.TaggedAddresses
	}
	serviceAddr := catalog.ServiceAddress{Address: s.Address, Port: s.Port}
	all := map[string]catalog.ServiceAddress{"lan_" + IPFamily(ip): serviceAddr, "wan_" + IPFamily(ip): serviceAddr}
	if wan, ok := s.TaggedAddresses["wan"]; ok {
		delete(all, "wan_"+IPFamily(ip))
		wan = catalog.ServiceAddress{Address: cmp.Or(wan.Address, s.Address), Port: cmp.Or(wan.Port, s.Port)}
		if ip, err := netip.ParseAddr(wan.Address); err == nil {
			all["wan_"+IPFamily(ip)] = wan
		}
	}
	maps.Copy(all, s.TaggedAddresses)
	return all
}

// forService returns c with the defaults for the i-th of a service's n checks. The
// default ID matches Consul's: "service:web" for a service's only check, or
// "service:web:1", "service:web:2" and so on if there are several.
func (c Check) forService(svc *catalog.Service, i, n int) Check {
	c.ServiceID = svc.ID
	if c.ID == "" {
		c.ID = "service:" + svc.ID
		if n > 1 {
			c.ID = fmt.Sprintf("service:%s:%d", svc.ID, i+1)
		}
	}
	c.Name = cmp.Or(c.Name, "Service '"+svc.Service+"' check")
	return c
}

func validateService(s *catalog.Service) error {
	fail := func(format string, args ...any) error {
		return fmt.Errorf("service %q: %s", s.ID, fmt.Sprintf(format, args...))
	}
	switch {
	case s.Service == "":
		return fmt.Errorf("service %q: name is required", s.ID)
	case s.ID == reservedService:
		return fail("this ID is reserved for the servers")
	case len(s.ID) > catalog.MaxName || len(s.Service) > catalog.MaxName:
		return fail("name and ID must be at most %d bytes", catalog.MaxName)
	case s.Port < 0 || s.Port > 65535:
		return fail("port %d is not between 0 and 65535", s.Port)
	case s.Weights.Passing < 1 || s.Weights.Passing > 65535 || s.Weights.Warning < 0 || s.Weights.Warning > 65535:
		return fail("weights must be 1 to 65535 for passing and 0 to 65535 for warning")
	case len(s.Tags) > catalog.MaxTags:
		return fail("has %d tags, limit is %d", len(s.Tags), catalog.MaxTags)
	case len(s.Meta) > catalog.MaxMeta:
		return fail("has %d meta pairs, limit is %d", len(s.Meta), catalog.MaxMeta)
	case strings.ContainsAny(s.Address, " \t\n") || s.Address == "0.0.0.0" || s.Address == "::":
		return fail("address %q is not reachable by clients; omit it to use the node's address", s.Address)
	}
	for _, key := range sortedKeys(s.Meta) {
		if n := len(key); n == 0 || n > MaxMetaKey {
			return fail("meta key %.20q is %d bytes, must be 1 to %d", key, n, MaxMetaKey)
		}
		if n := len(s.Meta[key]); n > MaxMetaValue && !strings.HasPrefix(key, catalog.PassthroughMetaPrefix) {
			return fail("the value of meta key %q is %d bytes, limit is %d", key, n, MaxMetaValue)
		}
	}
	return validateForCatalog(catalog.Registration{Service: s})
}

// validateForCatalog returns an error if the catalog would always reject r. Detecting
// this locally avoids retrying a write that can never succeed.
func validateForCatalog(r catalog.Registration) error {
	// Fill in placeholders for the required fields that a definition lacks.
	r.Node.Node = "any"
	for i := range r.Checks {
		r.Checks[i].Node, r.Checks[i].Status = "any", catalog.Critical
	}
	return r.Validate()
}

// Normalized returns the definition with defaults filled in. The ID and name default to
// each other, and the default timeout depends on the kind. Intervals below the minimum
// are raised. The warnings describe adjusted values. The error is non-nil if the
// definition is invalid.
func (c Check) Normalized() (Check, []string, error) {
	c.ID = cmp.Or(c.ID, c.Name)
	c.Name = cmp.Or(c.Name, c.ID)
	var warnings []string
	raiseToMinimum := func(field string, d *time.Duration, minimum time.Duration) {
		if *d > 0 && *d < minimum {
			warnings = append(warnings, fmt.Sprintf("check %q: %s of %v is raised to the minimum, %v",
				c.ID, field, *d, minimum))
			*d = minimum
		}
	}
	if c.Probe.Kind == KindNodeAlias && c.Probe.Interval == 0 {
		c.Probe.Interval = NodeAliasInterval
	}
	if c.Probe.Kind.RunsPeriodically() {
		raiseToMinimum("interval", &c.Probe.Interval, MinInterval)
	}
	raiseToMinimum("deregister_critical_service_after", &c.Policy.DeregisterAfter, MinDeregisterAfter)
	if c.Probe.Timeout == 0 && c.Probe.Kind.RunsPeriodically() {
		c.Probe.Timeout = NetworkTimeout
		if c.Probe.Kind.RunsCommand() {
			c.Probe.Timeout = ScriptTimeout
		}
	}
	if c.Policy.OutputMax > catalog.MaxOutput {
		warnings = append(warnings, fmt.Sprintf("check %q: output_max_size of %d is lowered to the maximum, %d",
			c.ID, c.Policy.OutputMax, catalog.MaxOutput))
	}
	if c.Policy.OutputMax == 0 || c.Policy.OutputMax > catalog.MaxOutput {
		c.Policy.OutputMax = catalog.MaxOutput
	}
	return c, warnings, c.validate()
}

func (c *Check) validate() error {
	fail := func(format string, args ...any) error {
		return fmt.Errorf("check %q: %s", c.ID, fmt.Sprintf(format, args...))
	}
	p := &c.Policy
	switch {
	case c.ID == "":
		return fail("name is required")
	case c.ID == catalog.SerfHealth:
		return fail("this ID is reserved for the check that the leader maintains")
	case len(c.ID) > catalog.MaxName || len(c.Name) > catalog.MaxName || len(c.ServiceID) > catalog.MaxName:
		return fail("name, ID and service_id must be at most %d bytes", catalog.MaxName)
	case len(c.Notes) > catalog.MaxText:
		return fail("notes must be at most %d bytes", catalog.MaxText)
	case c.Status != "" && !validStatus(c.Status):
		return fail("invalid status %q; must be passing, warning or critical", c.Status)
	case p.SuccessBeforePassing < 0 || p.FailuresBeforeWarning < 0 || p.FailuresBeforeCritical < 0:
		return fail("success_before_passing and failures_before_* cannot be negative")
	case p.FailuresBeforeWarning > max(p.FailuresBeforeCritical, 1):
		return fail("failures_before_warning %d exceeds failures_before_critical %d, so the check could never be warning",
			p.FailuresBeforeWarning, p.FailuresBeforeCritical)
	case p.DeregisterAfter < 0:
		return fail("deregister_critical_service_after cannot be negative")
	case p.OutputMax < 1:
		return fail("output_max_size %d must be positive", p.OutputMax)
	}
	if err := c.Probe.validate(); err != nil {
		return fmt.Errorf("check %q: %w", c.ID, err)
	}
	return validateForCatalog(catalog.Registration{Checks: []catalog.Check{
		{CheckID: c.ID, Name: c.Name, Notes: c.Notes, ServiceID: c.ServiceID, Type: string(c.Probe.Kind)}}})
}

func (p *Probe) validate() error {
	switch {
	case p.Kind.RunsPeriodically() && p.Interval <= 0:
		return fmt.Errorf("a check of kind %s needs an interval, such as \"10s\"", p.Kind)
	case p.Kind.RunsPeriodically() && p.Timeout < 0:
		return fmt.Errorf("timeout cannot be negative")
	case p.Kind == KindTTL && p.TTL <= 0:
		return fmt.Errorf("ttl must be positive, such as \"30s\"")
	case p.Kind == KindTTL && p.Interval > 0:
		return fmt.Errorf("interval and ttl are mutually exclusive: a ttl check receives reports instead of being run")
	case p.TTL != 0 && p.Kind != KindTTL:
		return fmt.Errorf("ttl is valid only for ttl checks, not for kind %s", p.Kind)
	}
	switch p.Kind {
	case KindScript, KindDocker:
		if len(p.Args) == 0 || p.Args[0] == "" {
			return fmt.Errorf("args must name a command")
		}
	case KindHTTP:
		u, err := url.Parse(p.Target)
		if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" {
			// omit the URL: a password in it cannot be redacted
			return fmt.Errorf("http must be a URL that starts with http:// or https:// and includes a host")
		}
	case KindTCP, KindUDP, KindGRPC, KindH2Ping:
		addr := p.Target
		if p.Kind == KindGRPC {
			addr, _, _ = strings.Cut(addr, "/")
		}
		if !isHostPort(addr) {
			return fmt.Errorf("%s %q is not host:port", p.Kind, p.Target)
		}
	case KindTTL, KindAlias, KindNodeAlias, KindMaintenance, KindUnusable:
	default:
		return fmt.Errorf("unknown kind %q", p.Kind)
	}
	return nil
}

// isHostPort reports whether s has the form host:port with a numeric port. An IPv6
// address must be enclosed in brackets.
func isHostPort(s string) bool {
	i := strings.LastIndexByte(s, ':')
	if i < 0 || strings.ContainsAny(s, " \t\n/") {
		return false
	}
	host := s[:i]
	if strings.HasPrefix(host, "[") && strings.HasSuffix(host, "]") {
		host = strings.ReplaceAll(host[1:len(host)-1], ":", "")
	}
	port, err := strconv.ParseUint(s[i+1:], 10, 16)
	return err == nil && port > 0 && !strings.ContainsAny(host, ":[]")
}

func validStatus(s string) bool {
	return s == catalog.Passing || s == catalog.Warning || s == catalog.Critical
}

// IsDNSLabel reports whether name is a valid DNS label: 1 to 63 letters, digits and
// hyphens, with no hyphen at either end (RFC 1123 2.1).
func IsDNSLabel(name string) bool { return dnsLabel.MatchString(name) }

var dnsLabel = regexp.MustCompile(`^[a-zA-Z0-9]([a-zA-Z0-9-]{0,61}[a-zA-Z0-9])?$`)
