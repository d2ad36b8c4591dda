package world

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"praetor/sim/kernel"
	"praetor/sim/scenario"
)

// startDatacenters starts several clusters, whose servers know of each other. The
// first server of each datacenter but dc1 is told where the first one of dc1 is. The
// steps that follow are about dc1, unless they say "in dc2".
func (p *runner) startDatacenters(st scenario.Step) error {
	n, err := strconv.Atoi(st.Args[0])
	if err != nil || n < 2 || n > 9 || len(p.hosts) > 0 {
		return fmt.Errorf("there are 2 to 9 datacenters, and they come before any other host")
	}
	servers, agents := 3, 1
	for name, to := range map[string]*int{"servers": &servers, "agents": &agents} { // unordered: each is set alone
		if _, ok := st.Named[name]; ok {
			if *to, err = st.Number(name); err != nil || *to > 9 {
				return fmt.Errorf("%s=%s: not a number up to 9", name, st.Named[name])
			}
		}
	}
	if servers < 1 {
		return fmt.Errorf("a datacenter has a server at least")
	}
	p.datacenters = n
	for p.group = 1; p.group <= n; p.group++ {
		p.startDatacenter(servers, agents)
	}
	p.group = 1
	return nil
}

// startDatacenter starts the cluster of the group.
func (p *runner) startDatacenter(servers, agents int) {
	var hs []*host
	for i := range servers {
		hs = append(hs, p.newHost(fmt.Sprintf("s%d.dc%d", i+1, p.group), spec{expect: servers}))
	}
	for _, h := range hs {
		h.spec.joins = slices.DeleteFunc(slices.Clone(hs), func(o *host) bool { return o == h })
	}
	if p.group > 1 {
		hs[0].wanPeers = []*host{p.hosts[0]}
	}
	for i := range agents {
		p.newHost(fmt.Sprintf("a%d.dc%d", i+1, p.group), spec{client: true, joins: hs})
	}
	for _, h := range p.members() {
		p.after(kernel.Uniform(kernel.Stream(p.seed, "boot "+h.name), 0, bootSpread), h.boot)
	}
}

// datacenterNamed returns the number of a datacenter, or 0 if the word names none.
func (w *world) datacenterNamed(word string) int {
	digits, ok := strings.CutPrefix(word, "dc")
	if n, err := strconv.Atoi(digits); ok && err == nil && n <= w.datacenters {
		return n
	}
	return 0
}

// inDatacenter calls do with the steps about the datacenter that a step names with "in".
func (p *runner) inDatacenter(st scenario.Step, do func() error) error {
	word, ok := st.Named["in"]
	if !ok {
		return do()
	}
	dc := p.datacenterNamed(word)
	if dc == 0 {
		return fmt.Errorf("in %s: there is no such datacenter; there are %d, dc1 and so on", word, p.datacenters)
	}
	prevGroup := p.group
	p.group = dc
	defer func() { p.group = prevGroup }()
	return do()
}
