package faulttest

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"testing"
	"time"

	"praetor/internal/lib/network/memnet"
)

// A server holds new writes back while holdThreshold writes are in flight, so that they
// share a batch. It does so for at most maxWriteHold.
const (
	holdThreshold = 4
	maxWriteHold  = 5 * time.Millisecond
)

// timeWrites sends 64 writes to n and returns their sorted durations. The writes are far
// enough apart that only the hold can batch them.
func (in *incident) timeWrites(n *node) []time.Duration {
	durations := make([]time.Duration, 64)
	in.viaAgent(n).concurrently(len(durations), func(u *user, i int) {
		u.sleep(time.Duration(i) * time.Microsecond)
		r := u.put(fmt.Sprint("kv/", i), "")
		durations[i] = r.received.Sub(r.sent)
	})
	slices.Sort(durations)
	return durations
}

func TestHeldWritesStartWhenEarlierOnesCommit(t *testing.T) {
	runScript(t, plainLayout(3), func(in *incident) {
		leader, follower := in.startServers()
		for _, n := range in.dc.servers {
			n.drive.degrade(0, false)
		}
		for _, n := range []*node{leader, follower} {
			if longest := slices.Max(in.timeWrites(n)); longest >= maxWriteHold {
				in.failf("a write to %s took %v, want less than %v", n, longest, maxWriteHold)
			}
		}
	})
}

func TestWritesAreHeldForLimitedTime(t *testing.T) {
	runScript(t, plainLayout(3), func(in *incident) {
		leader, follower := in.startServers()
		for _, n := range in.dc.servers {
			n.drive.degrade(0, false)
		}
		in.net.AddRule(memnet.Rule{Port: 8300, Delay: 4 * maxWriteHold})
		for _, n := range []*node{leader, follower} {
			in.sleep(time.Second)
			d := in.timeWrites(n)
			// The leader may have had a write of its own in flight.
			early, _ := slices.BinarySearch(d, d[0]+maxWriteHold/2)
			if early < holdThreshold-1 || early >= 2*holdThreshold {
				in.failf("%s did not hold %d writes, want about %d: %v", n, early, holdThreshold, d)
			}
			if slices.Max(d) > d[0]+3*maxWriteHold {
				in.failf("%s held writes until earlier ones had committed: %v", n, d)
			}
		}
	})
}

func TestRejectedCoordinateIsRetriedAtTheNormalInterval(t *testing.T) {
	runScript(t, layout{Servers: []int{1}, Encryption: "none", DownPolicy: "extend-cache"}, func(in *incident) {
		client := in.dc.nodes[1]
		client.set("acl.tokens", object{"agent_recovery": "rescue"}) // it has no agent token
		in.start(in.dc.servers[0], client)
		requests := func() int {
			r := in.viaAgent(client).withToken("rescue").get("agent/metrics")
			count := regexp.MustCompile(`"consul\.client\.rpc","Count":(\d+)`).FindStringSubmatch(r.body)
			if count == nil {
				in.failf("%v; want the counter consul.client.rpc", r)
			}
			return must(strconv.Atoi(count[1]))
		}
		in.sleep(time.Minute)
		before := requests()
		in.sleep(time.Minute)
		// Two coordinates at least, four at most, and up to two runs of anti-entropy.
		if sent := requests() - before; sent < 2 || sent > 8 {
			in.failf("the agent sent %d requests in a minute, want 2 to 8", sent)
		}
	})
}
