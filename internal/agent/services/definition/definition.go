// Package definition validates and normalizes service and check definitions.
//
// Every definition takes the same path, whether it comes from a configuration file, the
// command line or HTTP. The UnmarshalJSON methods of [api.ServiceDefinition] and
// [api.CheckDefinition] parse its fields, and this package converts the result to the
// normalized form that the agent runs.
package definition

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"praetor/api"
	"praetor/internal/localcatalog"
)

// Service converts and normalizes a service and its checks. The warnings describe any
// values that were adjusted. The error explains why the definition is unusable.
func Service(d api.ServiceDefinition, from localcatalog.Source) (localcatalog.Service, []string, error) {
	s := localcatalog.Service{Spec: d.Spec(), Source: from}
	var w warnings
	for _, c := range d.Checks {
		lc, err := checkFrom(c, from, &w)
		if err != nil {
			return s, w, err
		}
		s.Checks = append(s.Checks, lc)
	}
	s, more, err := s.Normalized()
	return s, append(w, more...), err
}

// Check is like Service, for a standalone check.
func Check(d api.CheckDefinition, from localcatalog.Source) (localcatalog.Check, []string, error) {
	var w warnings
	c, err := checkFrom(d, from, &w)
	if err != nil {
		return c, w, err
	}
	c, more, err := c.Normalized()
	return c, append(w, more...), err
}

type warnings []string

// clamp limits n to the range [lo, hi], and records a warning if that changes it.
func (w *warnings) clamp(field string, n, lo, hi int) int {
	used := min(max(n, lo), hi)
	if used != n {
		*w = append(*w, fmt.Sprintf("%s: %d is not between %d and %d; using %d", field, n, lo, hi, used))
	}
	return used
}

// optionalDuration returns the value of an optional duration. As in Consul, a negative
// duration is treated as unset.
func (w *warnings) optionalDuration(field string, d time.Duration) time.Duration {
	if d < 0 {
		*w = append(*w, fmt.Sprintf("%s: %v is negative, so it is ignored", field, d))
	}
	return max(d, 0)
}

func checkFrom(d api.CheckDefinition, from localcatalog.Source, w *warnings) (localcatalog.Check, error) {
	const maxValue = 1 << 30
	p, err := probeFrom(d)
	p.Timeout = w.optionalDuration("timeout", p.Timeout)
	return localcatalog.Check{
		ID: d.ID, Name: d.Name, Notes: d.Notes, ServiceID: d.ServiceID, Status: strings.ToLower(d.Status),
		Probe: p,
		Policy: localcatalog.Policy{
			SuccessBeforePassing:   w.clamp("success_before_passing", d.SuccessBeforePassing, 0, maxValue),
			FailuresBeforeWarning:  w.clamp("failures_before_warning", d.FailuresBeforeWarning, 0, maxValue),
			FailuresBeforeCritical: w.clamp("failures_before_critical", d.FailuresBeforeCritical, 0, maxValue),
			DeregisterAfter: w.optionalDuration("deregister_critical_service_after",
				time.Duration(d.DeregisterCriticalServiceAfter)),
			OutputMax: w.clamp("output_max_size", d.OutputMaxSize, 0, maxValue),
		},
		Source: from,
	}, err
}

// probeFrom determines the kind of a check. The definition must specify exactly one
// kind.
func probeFrom(d api.CheckDefinition) (localcatalog.Probe, error) {
	p := localcatalog.Probe{
		Interval: time.Duration(d.Interval), Timeout: time.Duration(d.Timeout), TTL: time.Duration(d.TTL),
	}
	kinds := 0
	addKind := func(isSet bool, k localcatalog.Kind, target string) {
		if isSet {
			kinds++
			p.Kind, p.Target = k, target
		}
	}
	addKind(d.TTL != 0, localcatalog.KindTTL, "")
	addKind(d.Container != "", localcatalog.KindDocker, d.Container)
	addKind(d.Container == "" && (d.Script != "" || len(d.Args) > 0), localcatalog.KindScript, "")
	addKind(d.HTTP != "", localcatalog.KindHTTP, d.HTTP)
	addKind(d.TCP != "", localcatalog.KindTCP, d.TCP)
	addKind(d.UDP != "", localcatalog.KindUDP, d.UDP)
	addKind(d.GRPC != "", localcatalog.KindGRPC, d.GRPC)
	addKind(d.H2PING != "", localcatalog.KindH2Ping, d.H2PING)
	addKind(d.AliasService != "" && d.AliasNode == "", localcatalog.KindAlias, d.AliasService)
	addKind(d.AliasNode != "", localcatalog.KindNodeAlias, d.AliasService)
	if kinds != 1 {
		return p, fmt.Errorf("a check needs exactly one of TTL, Args, HTTP, TCP, UDP, GRPC, H2PING and AliasService; this one has %d", kinds)
	}
	p.Args, p.Node = append(p.Args, d.Args...), d.AliasNode
	if d.Script != "" {
		p.Args = []string{cmp.Or(d.Shell, "/bin/sh"), "-c", d.Script}
	}
	p.Request = localcatalog.Request{Method: d.Method, Header: d.Header, Body: d.Body, NoRedirect: d.NoRedirect}
	optsIn := d.GRPC != "" && d.GRPCUseTLS || d.TCP != "" && d.TCPUseTLS
	byDefault := d.H2PING != "" && (d.H2PingUseTLS == nil || *d.H2PingUseTLS)
	p.TLS = localcatalog.TLS{Use: optsIn || byDefault, SkipVerify: d.TLSSkipVerify, ServerName: d.TLSServerName}
	return p, nil
}
