package random

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// routineRun generates a series of maintenance tasks on a healthy cluster. No other fault
// can justify a delay, so each task states its exact expected outcome.
func (r *randomScenario) routineRun() {
	n := pick(r, 1, 3, 3, 3, 4, 5)
	c := &routineCluster{randomScenario: r}
	for i := range n {
		c.names, c.ids = append(c.names, fmt.Sprintf("n%d", i+1)), append(c.ids, fmt.Sprintf("n%d", i+1))
	}
	r.servers, r.serverArgs = n, pick(r, "", " snapshot=10", " snapshot=40")
	r.line("servers %d%s", n, r.serverArgs)
	r.line("agents 2")
	if r.rand.IntN(4) == 0 { // a delay counts as a fault, which disables some invariants
		r.line("network delay=%dms jitter=%dms", r.rand.IntN(3), 1+r.rand.IntN(3))
	}
	r.line("expect members %d alive within 90s", n+2) // a missed update waits for a push/pull exchange
	r.line("expect health a1 passing")
	r.line("expect health a2 passing")
	c.clients = fmt.Sprintf("clients 2 keys=3 think=%dms", pick(r, 100, 500))
	c.workload = pick(r, "lockers 2 think=500ms ttl=6s", "users 1 think=1s", "services 3 flip=5s")
	c.startWorkloads()
	for c.task = 1; c.task <= 4; c.task++ {
		if len(c.names) < 3 {
			c.grow()
		} else {
			pick(r, c.transferLeadership, c.rollingRestart, c.moveServer, c.loseDisk, c.replaceServer,
				c.grow, c.shrink, c.shrinkAfterLoss, c.removeManually,
				c.hangDisk, c.suspendLeader, c.blackout, c.agentLeaves, c.fireEvents)()
		}
		r.line("expect voters %s within 90s", strings.Join(slices.Sorted(slices.Values(c.ids)), ","))
		r.line("expect members %d alive within 90s", len(c.names)+2)
		r.line("wait 1s")
		r.line("put chore done%d via %s within 1s", c.task, c.anyServer())
		r.line("get chore value=done%d mode=%s via %s within 1s",
			c.task, pick(r, "default", "consistent"), c.anyServer())
	}
	r.line("quiet 90s")
}

// routineCluster tracks the voting servers between maintenance tasks.
type routineCluster struct {
	*randomScenario
	names, ids []string
	task       int    // number of the task being generated
	clients    string // the step that starts the key/value clients
	workload   string // the step that starts the other workload
}

func (c *routineCluster) startWorkloads() { c.line("%s\n%s", c.clients, c.workload) }

func (c *routineCluster) anyServer() string { return pick(c.randomScenario, c.names...) }

// otherServer returns a random server other than except.
func (c *routineCluster) otherServer(except string) string {
	return pick(c.randomScenario, slices.DeleteFunc(slices.Clone(c.names), func(n string) bool {
		return n == except
	})...)
}

// transferToRandom transfers leadership to a random server and returns its name.
func (c *routineCluster) transferToRandom() string {
	n := c.anyServer()
	c.line("transfer %s", n)
	c.line("expect leader %s within 2s", n)
	return n
}

func (c *routineCluster) removeServer(name string) {
	i := slices.Index(c.names, name)
	c.names, c.ids = slices.Delete(c.names, i, i+1), slices.Delete(c.ids, i, i+1)
}

func (c *routineCluster) waitUpTo(maxDuration time.Duration) {
	c.line("wait %v", c.randomDuration(10*time.Millisecond, maxDuration))
}

// transferLeadership transfers leadership while writes arrive. None of the writes may
// be dropped.
func (c *routineCluster) transferLeadership() {
	from := c.transferToRandom()
	c.line("transfer %s", c.otherServer(from))
	for i := range 4 {
		c.line("wait %v", c.randomDuration(100*time.Microsecond, 2*time.Millisecond))
		c.line("put during %d.%d via %s outcome=any nowait=1", c.task, i, pick(c.randomScenario, from, c.anyServer()))
	}
	c.line("expect leader other within 2s")
	c.line("wait 8s")
}

func (c *routineCluster) rollingRestart() {
	for _, n := range c.names {
		c.line("resign %s", n)
		c.line("restart %s", n)
		c.line("expect leader within 2s")
		c.line("wait 1s")
	}
}

func (c *routineCluster) moveServer() {
	n := c.anyServer()
	c.line("kill %s", n)
	c.waitUpTo(15 * time.Second)
	c.line("move %s", n)
	c.line("restart %s", n)
	c.line("expect members %d alive within 60s", len(c.names)+2)
	c.line("put moved %d via %s outcome=any", c.task, n)
}

// loseDisk restarts a server with an empty or outdated disk, and lets other servers
// campaign before it has recovered its log.
func (c *routineCluster) loseDisk() {
	leader := c.transferToRandom()
	n := c.otherServer(leader)
	c.line("backup %s", n)
	c.line("wait 1s")
	c.line("crash %s", n)
	c.line("%s %s", pick(c.randomScenario, "wipe", "wipe", "rewind"), n)
	c.line("restart %s", n)
	if c.coinFlip() {
		c.line(`when %s follows, after %v: bounce %s`,
			n, c.randomDuration(100*time.Microsecond, 5*time.Millisecond), pick(c.randomScenario, n, leader))
	}
	c.line("wait 5s")
}

func (c *routineCluster) replaceServer() {
	n := c.anyServer()
	i := slices.Index(c.names, n)
	if c.ids[i] != n {
		return // replace each server at most once
	}
	c.line("crash %s", n)
	c.line("replace %s", n)
	if c.coinFlip() {
		c.line("move %s", n)
	}
	c.waitUpTo(15 * time.Second)
	c.line("restart %s", n)
	// The "replace" step gives the server a new ID with this suffix.
	c.ids[i] = n + "-1"
}

func (c *routineCluster) grow() {
	c.servers++
	n := fmt.Sprintf("n%d", c.servers)
	c.line("server %s joins %s%s", n, strings.Join(c.names, ","), c.serverArgs)
	c.names, c.ids = append(c.names, n), append(c.ids, n)
}

func (c *routineCluster) shrink() {
	n := c.anyServer()
	c.line("leave %s", n)
	c.line("expect down %s within 20s", n)
	c.removeServer(n)
}

// shrinkAfterLoss makes a server leave while another has failed. If the remaining
// servers are not a quorum without those two, the cluster must remove the failed server
// first.
func (c *routineCluster) shrinkAfterLoss() {
	failed := c.anyServer()
	n := c.otherServer(failed)
	c.line("crash %s", failed)
	c.line("expect health %s critical within 60s", failed)
	c.line("leave %s", n)
	c.line("expect down %s within 20s", n)
	c.line("put lost %d via %s", c.task, pick(c.randomScenario, "a1", "a2"))
	c.line("restart %s", failed)
	c.removeServer(n)
}

// removeManually removes a running server from the cluster. The server stays out for
// some time.
func (c *routineCluster) removeManually() {
	n := c.anyServer()
	remaining := slices.Delete(slices.Clone(c.ids), slices.Index(c.names, n), slices.Index(c.names, n)+1)
	slices.Sort(remaining)
	c.line("demote %s", n)
	c.line("expect voters %s within 3s", strings.Join(remaining, ","))
	c.line("expect voters %s for 10s", strings.Join(remaining, ","))
}

func (c *routineCluster) hangDisk() {
	n := c.transferToRandom()
	c.line("disk %s sync=8s", n)
	c.line("put hangs %d via %s outcome=any nowait=1", c.task, n)
	c.line("expect leader other within 5s")
	c.line("disk %s sync=200us", n)
	c.line("wait 17s")
}

func (c *routineCluster) suspendLeader() {
	n := c.transferToRandom()
	c.line("pause %s for 3s clock=set", n)
	c.line("expect leader other within 2s")
	c.line("wait 3s")
}

// blackout crashes all hosts. One agent stays down, and its node must remain in the
// catalog. A restarted server passes through old states while it replays its log, so
// the catalog is checked only after every server has applied a new write.
func (c *routineCluster) blackout() {
	all := strings.Join(c.names, ",")
	c.line("crash %s,a1,a2", all)
	c.waitUpTo(5 * time.Second)
	c.line("restart %s,a2", all)
	c.line("expect leader within 60s")
	c.line("put replayed %d", c.task)
	c.line("expect key replayed %d within 60s", c.task)
	c.line("expect health a1 critical within 60s")
	c.line("expect node a1 for %ds", pick(c.randomScenario, 1, 70))
	c.line("restart a1")
	c.line("expect health a1 passing within 60s")
}

// agentLeaves makes an agent leave while its node has a session that only a TTL can
// end. The node stays in the catalog as long as any such session exists. The lock
// clients ("lockers") create and renew such sessions on every node, so they must stop
// before the node can be expected to disappear.
func (c *routineCluster) agentLeaves() {
	c.line("session held%d on=a1 ttl=10s checks=none via %s", c.task, c.anyServer())
	c.line("leave a1")
	c.line("wait 1s")
	c.line("expect session held%d for 8s", c.task)
	lockers := strings.HasPrefix(c.workload, "lockers")
	if lockers {
		c.line("stop")
	}
	c.line("expect no node a1 within 20s")
	if lockers {
		c.startWorkloads()
	}
	c.line("restart a1")
	c.line("expect health a1 passing within 60s")
}

// fireEvents fires user events on several agents at the same time.
func (c *routineCluster) fireEvents() {
	for i := range 4 {
		c.line("fire e%d.%d", c.task, i)
	}
	// Wait until the checker has verified delivery: 10 s for gossip and 30 s for a
	// push/pull exchange.
	c.line("wait 41s")
}
