package world

import (
	"fmt"
	"slices"
	"time"

	"praetor/sim/fault"
	"praetor/sim/scenario"
)

// setNetwork changes all links that have no profile of their own.
func (r *runner) setNetwork(st scenario.Step) (err error) {
	r.disturbedAt = r.now
	r.net.base, err = r.parseProfile(st, r.net.base)
	return err
}

// setLink changes the links between two sets of hosts.
func (r *runner) setLink(st scenario.Step) error {
	return r.eachLink(st, func(l *link) error {
		updated, err := r.parseProfile(st, *l.profile())
		if l.leavesDatacenter() && !updated.slowerThan(wanProfile) {
			updated.delayCause = nil // normal WAN latency is not a fault
		}
		l.override = &updated
		return err
	})
}

// parseProfile returns p with the step's options applied.
func (r *runner) parseProfile(st scenario.Step, p profile) (_ profile, err error) {
	if p.delay, err = st.Duration("delay", p.delay); err != nil {
		return p, err
	}
	if p.jitter, err = st.Duration("jitter", p.jitter); err != nil {
		return p, err
	}
	for k := range fault.NetworkRates {
		if s, ok := st.Named[k.String()]; ok {
			if p.rates[k], err = parsePercent(s); err != nil {
				return p, err
			}
		}
	}
	if _, ok := st.Named["bandwidth"]; ok {
		n, err := st.Number("bandwidth")
		if err != nil {
			return p, err
		}
		p.bandwidth, p.bandwidthCause = int64(n), r.injectIf(n > 0, fault.SlowLink)
	}
	if _, ok := st.Named["delay"]; ok || st.Named["jitter"] != "" {
		p.delayCause = r.injectIf(p.slowerThan(lanProfile), fault.Delay)
	}
	return p, nil
}

// injectIf injects and fires a lasting fault if enabled is true. Otherwise it returns
// nil.
func (w *world) injectIf(enabled bool, f fault.Kind) *injection {
	if !enabled {
		return nil
	}
	inj := w.inject(f)
	inj.fire()
	return inj
}

// A topology gives the distances between three sites. Hosts are assigned to the sites
// round-robin.
type topology struct {
	name   string
	delays [3]time.Duration // one-way delay between sites 1 and 2, 2 and 3, and 3 and 1
}

var topologies = []topology{
	{name: "lan"},
	{name: "zones", delays: [3]time.Duration{time.Millisecond, 1500 * time.Microsecond, 800 * time.Microsecond}},
	{name: "wan", delays: [3]time.Duration{15 * time.Millisecond, 30 * time.Millisecond, 40 * time.Millisecond}},
}

// site returns the zero-based number of the host's site.
func (h *host) site() int { return h.num % 3 }

// between returns the one-way delay that the distance between two hosts adds.
func (t topology) between(a, b *host) time.Duration {
	switch i, j := a.site(), b.site(); {
	case i == j:
		return 0
	case (i+1)%3 == j:
		return t.delays[i]
	default:
		return t.delays[j]
	}
}

func (r *runner) setTopology(st scenario.Step) error {
	i := slices.IndexFunc(topologies, func(t topology) bool { return t.name == st.Args[0] })
	if i < 0 {
		return fmt.Errorf("usage: %s", st.Usage())
	}
	r.net.topology = topologies[i]
	for _, h := range r.hosts {
		for _, l := range h.links {
			if l != nil {
				l.distance = r.net.topology.between(l.from, l.to)
			}
		}
	}
	return nil
}
