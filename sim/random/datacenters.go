package random

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"praetor/sim/kernel"
)

// wanFaultsStart is the earliest time of a fault. Gossip between datacenters is slow,
// so the faults continue for minutes.
const wanFaultsStart = 15 * time.Second

// datacenterRun generates a scenario with three datacenters, whose clients send both
// local and remote requests. For two or ten minutes, links between datacenters are
// partitioned, whole datacenters are isolated, and servers crash. Then all faults heal,
// and the system must fully recover.
func (r *randomScenario) datacenterRun() {
	r.line("datacenters 3 servers=%d", pick(r, 1, 3, 3))
	for _, pair := range datacenterPairs {
		r.line("link %s delay=%dms jitter=%dms loss=%d%%",
			pair, 5+r.rand.IntN(95), 1+r.rand.IntN(10), pick(r, 0, 0, 1, 5))
	}
	for _, dc := range datacenterNames {
		r.line("expect leader in %s within 30s", dc)
	}
	for _, dc := range datacenterNames {
		r.line("expect datacenters 3 in %s within 120s", dc)
		r.line("query shop shop failover=dc1,dc2,dc3 in %s", dc)
	}
	r.line("register a1.%s,a1.%s shop every=2s", r.randomDatacenter(), r.randomDatacenter())
	r.line("mark federated")
	r.line("clients 1 keys=2 think=500ms in %s", r.randomDatacenter())
	r.line("clients %d keys=2 think=500ms dc=any in %s", 1+r.rand.IntN(3), r.randomDatacenter())
	r.line("clients 1 keys=2 think=1s dc=%s in %s", r.randomDatacenter(), r.randomDatacenter())
	end := pick(r, 2, 2, 2, 10) * int(time.Minute)
	for range 2 + r.rand.IntN(8) {
		r.addWANFault(time.Duration(end))
	}
	slices.SortStableFunc(r.timedLines, func(a, b timedLine) int { return cmp.Compare(a.at, b.at) })
	for _, l := range r.timedLines {
		r.line("at %v %s", l.at, l.text)
	}
	r.line("at %v heal", time.Duration(end))
	for _, pair := range datacenterPairs {
		r.line("firewall %s drops=nothing", pair)
		r.line("link %s delay=20ms jitter=2ms loss=0%%", pair)
	}
	for _, dc := range datacenterNames {
		r.line("recover all in %s", dc)
		r.line("progress in %s", dc)
	}
	r.line("execute shop via a1.%s", r.randomDatacenter())
	r.line("quiet 6m")
}

var (
	datacenterNames = []string{"dc1", "dc2", "dc3"}
	datacenterPairs = []string{"dc1 dc2", "dc1 dc3", "dc2 dc3"}
)

func (r *randomScenario) randomDatacenter() string { return pick(r, datacenterNames...) }

// addWANFault adds a fault that ends no later than deadline.
func (r *randomScenario) addWANFault(deadline time.Duration) {
	start := kernel.Uniform(r.rand, wanFaultsStart, deadline-wanFaultsStart).Round(time.Millisecond)
	end := min(start+r.randomDuration(time.Second, deadline), deadline).Round(time.Millisecond)
	dc, pair, arrow := r.randomDatacenter(), pick(r, datacenterPairs...), pick(r, " ", " -> ")
	// pair is two three-letter names separated by a space, such as "dc1 dc2".
	link := pair[:3] + arrow + pair[4:]
	fault := pick(r,
		[2]string{"dark " + dc, "heal " + dc},
		[2]string{"cut " + link, "heal " + pair},
		[2]string{"firewall " + link + " drops=requests", "firewall " + link + " drops=nothing"},
		[2]string{"firewall " + link + " drops=gossip", "firewall " + link + " drops=nothing"},
		[2]string{"pause servers in " + dc, "resume servers in " + dc},
		[2]string{fmt.Sprintf("crash %s in %s", pick(r, "leader", "servers", "all"), dc), "restart all in " + dc},
	)
	r.timedLines = append(r.timedLines, timedLine{start, fault[0]}, timedLine{end, fault[1]})
}
