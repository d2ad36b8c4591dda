package lookup

import (
	"context"
	"maps"
	"strings"

	"praetor/catalog"
)

// reconcile returns the response to r, given a server's sample.
// A sample that holds every match can prove that the cached result is out of date. The
// result is then replaced first, so that an outage cannot undo what the client has seen.
func (c *Cache) reconcile(ctx context.Context, r Request, sample Answer) (Answer, error) {
	last, known := c.answers.Get(r.Subject)
	if known && last.Age < sample.Age && last.Value.isOrderedFor(r) {
		return last.Value, nil
	}
	f := r.Filter
	f.IPv6 = f.IPv6 || r.Client.IPv6
	if sample.isPartial() || maps.Equal(sample.matches(f), last.Value.matches(f)) {
		return sample, nil
	}
	return c.lookupKnown(ctx, r.whole())
}

func (a Answer) isPartial() bool { return a.Partial || a.Query != nil && a.Query.Execution.Partial }

// A subset names the instances that have a tag, or else those with an IPv6 address.
type subset struct {
	tag  string // in lower case
	ipv6 bool
}

// indexed returns a with its subsets, so that the cost of matches depends on the size of
// its result rather than on the size of the service.
func (a Answer) indexed() Answer {
	a.subsets = map[subset][]catalog.Instance{}
	add := func(s subset, i catalog.Instance) { a.subsets[s] = append(a.subsets[s], i) }
	ipv6 := catalog.Filter{IPv6: true}
	for _, i := range a.allInstances() {
		for _, tag := range i.Service.Tags {
			add(subset{tag: strings.ToLower(tag)}, i)
		}
		if ipv6.Matches(i) {
			add(subset{ipv6: true}, i)
		}
	}
	return a
}

// An endpoint identifies an instance and where it listens.
type endpoint struct {
	node, nodeAddress, id, address string
	port                           int
}

// matches returns the set of instances in a that match f.
func (a Answer) matches(f catalog.Filter) map[endpoint]bool {
	candidates := a.allInstances()
	switch {
	case a.subsets == nil:
	case f.IPv6:
		candidates = a.subsets[subset{ipv6: true}]
	case len(f.Tags) > 0:
		candidates = a.subsets[subset{tag: strings.ToLower(f.Tags[0])}]
	}
	found := map[endpoint]bool{}
	for _, i := range candidates {
		if f.Matches(i) {
			found[endpoint{i.Node.Node, i.Node.Address, i.Service.ID, i.Service.Address, i.Service.Port}] = true
		}
	}
	return found
}
