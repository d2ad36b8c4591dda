package dns

import (
	"context"
	"math/rand/v2"
	"slices"

	"github.com/miekg/dns"

	"praetor/catalog"
)

// A Sampler is a Source that can return a random part of a large service. Implementing
// it is optional. It saves copying or transferring thousands of instances for a reply
// that holds three.
type Sampler interface {
	// Sample returns at least limit instances of the service, drawn uniformly from those
	// that match f, or all that match. A result that is not partial may also contain
	// instances that do not match. f has no NodeMeta.
	Sample(ctx context.Context, rng *rand.Rand, dc, name string, f catalog.Filter, limit int) (catalog.Sample, error)
}

// SampleFrom calls src.Sample if src is a [Sampler], and otherwise returns the whole
// service.
func SampleFrom(
	ctx context.Context, src Source, rng *rand.Rand, dc, name string, f catalog.Filter, limit int,
) (catalog.Sample, error) {
	return samplerOf(src).Sample(ctx, rng, dc, name, f, limit)
}

func samplerOf(src Source) Sampler {
	if s, ok := src.(Sampler); ok {
		return s
	}
	return wholeService{src}
}

// wholeService is the Sampler for a Source that cannot sample.
type wholeService struct{ Source }

func (s wholeService) Sample(ctx context.Context, _ *rand.Rand, dc, name string,
	_ catalog.Filter, _ int) (catalog.Sample, error) {
	all, err := s.Service(ctx, dc, name)
	return catalog.Sample{Instances: all}, err
}

const (
	// minSample is the least number of instances requested at a time. Smaller services
	// are read whole.
	minSample = 8
	// sampleGrowth is the factor by which each further sample is larger than the last.
	sampleGrowth = 8
)

// A batch holds instances that an answer may include.
type batch struct {
	instances []*catalog.Instance
	partial   bool // whether there may be others
}

// A drawFunc returns a new random batch of about limit instances. If ipv6 is true, it may
// skip instances that have no IPv6 address.
type drawFunc func(limit int, ipv6 bool) (batch, error)

// sampleSize returns the size of the first batch. It includes a few spare instances,
// because some may share an address.
func (l *lookup) sampleSize() int {
	n := l.limits.instances
	if l.qtype == dns.TypeSRV {
		n = min(n, l.limits.size/minSRVSize)
	} else if limit := l.h.cfg.Instances.maxAddresses(); limit > 0 {
		n = min(n, limit)
	}
	return max(n+n/8+2, minSample)
}

// serviceDraws returns a function that draws healthy instances with a tag from a service.
// Once the Source has returned all of them, further draws do not call it again.
func (l *lookup) serviceDraws(ctx context.Context, dc, name, tag string) drawFunc {
	f := catalog.Filter{Health: catalog.NotCritical}
	if l.h.cfg.Instances.OnlyPassing {
		f.Health = catalog.AllPassing
	}
	if tag != "" {
		f.Tags = []string{tag}
	}
	fetched := catalog.Sample{Partial: true}
	return func(limit int, ipv6 bool) (_ batch, err error) {
		f := f
		if f.IPv6 = ipv6; fetched.Partial {
			if fetched, err = l.h.sampler.Sample(ctx, l.rng, dc, name, f, limit); err != nil {
				return batch{}, err
			}
		}
		s := fetched
		if !s.Partial && len(s.Instances) > limit {
			s = catalog.SampleOf(s.Instances, f, limit, l.rng)
		}
		return batch{l.healthyInstances(s.Instances, tag), s.Partial}, nil
	}
}

// A picker returns the instances of a batch in random order and then, as long as
// instances remain, those of ever larger batches. Batches are independent, so an instance
// may repeat.
type picker struct {
	batch
	picked int  // number of instances of the batch that were returned
	sorted bool // whether batches are already in their final order

	draw  drawFunc // needed only if the batch is partial
	limit int      // the arguments with which the batch was drawn
	ipv6  bool
}

// next returns the next instance, or nil if there is none. A failed draw also ends the
// sequence, because a shorter answer is more useful than none.
func (p *picker) next(l *lookup) *catalog.Instance {
	for p.picked == len(p.instances) {
		if !p.partial || len(p.instances) < p.limit { // a short batch means that the Source has no more to give
			return nil
		}
		// Resolvers ask for AAAA records even if a service has only IPv4 addresses.
		// Once one IP address rules out an alias, only IPv6 instances matter.
		if !p.ipv6 && l.qtype == dns.TypeAAAA && slices.ContainsFunc(p.instances, l.hasIP) {
			p.ipv6 = true
		} else {
			p.limit *= sampleGrowth
		}
		b, err := p.draw(p.limit, p.ipv6)
		if err != nil {
			return nil
		}
		p.batch, p.picked = b, 0
	}
	// Shuffle only as far as the caller reads (a forward Fisher-Yates shuffle), because an
	// answer over UDP may need only four of a thousand instances.
	rest := p.instances[p.picked:]
	if !p.sorted {
		i := l.rng.IntN(len(rest))
		rest[0], rest[i] = rest[i], rest[0]
	}
	p.picked++
	return rest[0]
}

func (l *lookup) hasIP(inst *catalog.Instance) bool { return l.addressesOf(inst).HasIP() }
