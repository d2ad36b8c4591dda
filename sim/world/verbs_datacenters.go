package world

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"praetor/sim/kernel"
	"praetor/sim/scenario"
)

// startDatacenters starts several federated clusters. In every datacenter except dc1,
// the first server is configured to join the first server of dc1. Later steps apply to
// dc1 unless they name another datacenter, as in "in dc2".
func (r *runner) startDatacenters(st scenario.Step) error {
	n, err := strconv.Atoi(st.Args[0])
	if err != nil || n < 2 || n > 9 || len(r.hosts) > 0 {
		return fmt.Errorf("the number of datacenters must be 2 to 9, and the step must come before any other host is created")
	}
	servers, agents := 3, 1
	for name, to := range map[string]*int{"servers": &servers, "agents": &agents} { // order does not matter
		if _, ok := st.Named[name]; ok {
			if *to, err = st.Number(name); err != nil || *to > 9 {
				return fmt.Errorf("%s=%s: must be a number up to 9", name, st.Named[name])
			}
		}
	}
	if servers < 1 {
		return fmt.Errorf("a datacenter needs at least one server")
	}
	r.datacenters = n
	for r.group = 1; r.group <= n; r.group++ {
		r.startDatacenter(servers, agents)
	}
	r.group = 1
	return nil
}

// startDatacenter starts the current group's cluster.
func (r *runner) startDatacenter(servers, agents int) {
	var hs []*host
	for i := range servers {
		hs = append(hs, r.newHost(fmt.Sprintf("s%d.dc%d", i+1, r.group), spec{bootstrapExpect: servers}))
	}
	for _, h := range hs {
		h.spec.joins = slices.DeleteFunc(slices.Clone(hs), func(o *host) bool { return o == h })
	}
	if r.group > 1 {
		hs[0].wanPeers = []*host{r.hosts[0]}
	}
	for i := range agents {
		r.newHost(fmt.Sprintf("a%d.dc%d", i+1, r.group), spec{client: true, joins: hs})
	}
	for _, h := range r.groupHosts() {
		r.after(kernel.Uniform(kernel.Stream(r.seed, "boot "+h.name), 0, bootSpread), h.boot)
	}
}

// datacenterNamed returns the number of the named datacenter, or 0 if it does not
// exist.
func (w *world) datacenterNamed(word string) int {
	digits, ok := strings.CutPrefix(word, "dc")
	if n, err := strconv.Atoi(digits); ok && err == nil && n <= w.datacenters {
		return n
	}
	return 0
}

// inDatacenter calls do with the current group set to the datacenter that the step
// names with "in".
func (r *runner) inDatacenter(st scenario.Step, do func() error) error {
	word, ok := st.Named["in"]
	if !ok {
		return do()
	}
	dc := r.datacenterNamed(word)
	if dc == 0 {
		return fmt.Errorf("in %s: unknown datacenter; the scenario has %d, numbered from dc1", word, r.datacenters)
	}
	prevGroup := r.group
	r.group = dc
	defer func() { r.group = prevGroup }()
	return do()
}
