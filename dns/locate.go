package dns

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"

	"github.com/miekg/dns"
)

// A Place is the location of an instance: the target and port of an SRV record.
// Node is the first part of the target, without ".node" and the zone.
type Place struct {
	Node string
	Port uint16
}

// ErrServerFailure is returned by Locate for a SERVFAIL reply, which means that the
// service's instances cannot currently be determined.
var ErrServerFailure = errors.New("dns: server failure")

// Locate is an in-process DNS client. It looks up a service in the Handler's own
// datacenter, as an SRV query over TCP would, and returns the endpoints in answer
// order. It returns no endpoints if the service does not exist. The error is either
// ErrServerFailure or a failure to encode or decode the reply.
func (h *Handler) Locate(ctx context.Context, rng *rand.Rand, service string) ([]Place, error) {
	q := new(dns.Msg).SetQuestion(service+".service."+h.cfg.Domain, dns.TypeSRV)
	q.Id = 1 // replace the library's random ID, for determinism
	b, err := h.Reply(ctx, rng, q, TCP).Pack()
	if err != nil {
		return nil, fmt.Errorf("dns: pack reply for %s: %w", service, err)
	}
	var m dns.Msg
	if err := m.Unpack(b); err != nil {
		return nil, fmt.Errorf("dns: unpack reply for %s: %w", service, err)
	}
	if m.Rcode == dns.RcodeServerFailure {
		return nil, ErrServerFailure
	}
	var endpoints []Place
	for _, rr := range m.Answer {
		if srv, ok := rr.(*dns.SRV); ok {
			node, _, _ := strings.Cut(srv.Target, ".node.")
			endpoints = append(endpoints, Place{node, srv.Port})
		}
	}
	return endpoints, nil
}
