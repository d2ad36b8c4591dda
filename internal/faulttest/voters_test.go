package faulttest

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// The tests in this file add, remove and replace servers.

// awaitVoters waits until the log of via lists exactly the given voters.
func (in *incident) awaitVoters(via *node, voters ...*node) {
	var want []string
	for _, n := range voters {
		want = append(want, n.name)
	}
	slices.Sort(want)
	in.asserting(recovers).within(recoveryTimeout, func() {
		r := in.viaAgent(via).do("GET", "operator/raft/configuration?stale", nil)
		var got []string
		for i := range r.number("Servers.#") {
			if server := fmt.Sprint("Servers.", i); r.field(server+".Voter") == "true" {
				got = append(got, r.field(server+".Node"))
			}
		}
		if slices.Sort(got); !slices.Equal(got, want) {
			in.failf("the voters are %v, want %v", got, want)
		}
	})
}

// addServer starts a server that joins the cluster through seed.
func (in *incident) addServer(seed *node) *node {
	return in.startGuest(in.dc, true, func(n *node) {
		delete(n.config, "bootstrap_expect")
		n.joinOnly(seed)
	})
}

// writeDuring writes new keys through n while f runs. Writes must succeed throughout,
// apart from a failover, and no acknowledged one may be lost.
func (in *incident) writeDuring(n *node, f func()) {
	var keys []string
	var writer sync.WaitGroup
	done := make(chan struct{})
	u := in.viaAgent(n).fork().asserting(available)
	writer.Go(func() {
		u.runWorkload(func(u *user) {
			for {
				key := fmt.Sprint("during/", len(keys))
				u.within(nonLeaderFailoverTimeout, func() { u.put("kv/"+key, "") })
				keys = append(keys, key)
				select {
				case <-done:
					return
				default:
					u.sleep(200 * time.Millisecond)
				}
			}
		})
	})
	f()
	close(done)
	writer.Wait()
	slices.Sort(keys)
	u.asserting(durable).get("kv/during/?keys&consistent").wantField("*", strings.Join(keys, " "))
}

func TestMembershipChangesUnderWrites(t *testing.T) {
	runScript(t, plainLayout(3), func(in *incident) {
		leader, follower := in.startServers()
		in.start(in.client())
		in.awaitLeader(in.client())
		in.writeDuring(in.client(), func() {
			removed, added := in.addServer(follower), in.addServer(follower)
			voters := append([]*node{removed, added}, in.dc.servers...)
			in.awaitVoters(follower, voters...)
			removed.stop() // it does not leave, so it must be removed
			in.expect(follower, "DELETE", fmt.Sprintf("operator/raft/peer?address=%v:8300", removed.addr), 200)
			in.awaitVoters(follower, without(voters, removed)...)
			in.expect(leader, "PUT", "agent/leave", 200)
			in.awaitVoters(follower, without(voters, removed, leader)...)
			removed.start()
			in.awaitVoters(follower, without(voters, leader)...)
		})
	})
}

// Autopilot removes a dead server once a new one has joined.
func TestNewServerReplacesDeadServer(t *testing.T) {
	runScript(t, plainLayout(3), func(in *incident) {
		leader, dead := in.startServers()
		in.await(leader, "GET", "operator/autopilot/health", 200)
		dead.kill()
		in.await(leader, "GET", "operator/autopilot/health", 429, `"failed"`)
		start := time.Now()
		voters := append(without(in.dc.servers, dead), in.addServer(leader))
		for _, n := range voters {
			in.awaitVoters(n, voters...)
		}
		if took := time.Since(start); took > time.Minute {
			in.failf("the replacement took %v, want at most a minute", took)
		}
	})
}

// The remaining server must accept writes, and the other two must rejoin when they
// restart.
func TestServerLeavesRightAfterAnotherDied(t *testing.T) {
	for _, leaderRole := range []string{"survives", "leaves", "dies"} {
		t.Run("the leader "+leaderRole, func(t *testing.T) {
			runScript(t, plainLayout(3), func(in *incident) {
				leader, _ := in.startServers()
				position := map[string]int{"survives": 0, "leaves": 1, "dies": 2}[leaderRole]
				s := slices.Insert(without(in.dc.servers, leader), position, leader)
				survivor, leaver, crashed := s[0], s[1], s[2]
				crashed.kill()
				in.expect(leaver, "PUT", "agent/leave", 200)
				leaver.stop()
				in.await(survivor, "PUT", "kv/a", 200)
				in.awaitVoters(survivor, survivor)
				in.start(leaver, crashed)
				in.awaitVoters(survivor, s...)
			})
		})
	}
}

// deleteLog kills the server and deletes its Raft log, as users do when the log is
// corrupt. The server keeps its ID.
func (n *node) deleteLog() {
	n.kill()
	panicOnError(n.removeData("raft"))
}

// Two of three servers have an acknowledged write. One of them loses its log and the
// other is down. The third server, which lacks the write, must not become the leader.
func TestAcknowledgedWriteSurvivesDeletedLog(t *testing.T) {
	runScript(t, plainLayout(3), func(in *incident) {
		first, second := in.startServers()
		third := without(in.dc.servers, first, second)[0]
		third.kill()
		in.viaAgent(first).put("kv/precious", "x")
		second.deleteLog()
		first.kill()
		log := second.recordLog()
		in.start(second, third)
		in.awaitLog(log, "start the servers that still have their logs")
		in.sleep(30 * time.Second)
		in.viaAgent(third).asserting(durable).get("status/leader").wantBody(`""`)
		in.start(first)
		for _, n := range in.dc.servers {
			in.await(n, "GET", "kv/precious?stale", 200)
		}
	})
}

// A server that has lost its log gets it back from the leader and may then vote, so the
// cluster survives the loss of another server.
func TestServerWithDeletedLogCatchesUp(t *testing.T) {
	runScript(t, plainLayout(3), func(in *incident) {
		logs := in.recordLogs()
		leader, wiped := in.startServers()
		in.viaAgent(leader).put("kv/precious", "x")
		in.sleep(time.Second)
		wiped.deleteLog()
		wiped.start()
		in.awaitLog(logs[leader], "which has lost entries that it had acknowledged")
		in.awaitLog(logs[wiped], "and may vote")
		in.await(wiped, "GET", "kv/precious?stale", 200)
		in.await(leader, "GET", "operator/autopilot/health", 200)
		leader.kill()
		in.await(wiped, "PUT", "kv/after", 200)
	})
}

// The first server is configured to bootstrap on its own, as in many tutorials. After a
// power failure it has a new disk and starts before the other servers, which still have
// the data. It must not bootstrap a new cluster.
func TestBootstrapServerRejoinsWithEmptyDisk(t *testing.T) {
	runScript(t, plainLayout(3), func(in *incident) {
		s := in.dc.servers
		for i, n := range s {
			delete(n.config, "bootstrap_expect")
			n.joinOnly(s[(i+1)%len(s)])
		}
		s[0].config["bootstrap_expect"] = 1
		in.start(s...)
		in.awaitVoters(s[0], s...)
		in.viaAgent(s[0]).put("kv/color", "red")
		in.sleep(time.Second)
		in.powerOff(s...)
		s[0].drive = newDrive()
		in.start(s[0])
		in.sleep(time.Minute)
		in.expectWarning(s[0], "no join target responded")
		in.viaAgent(s[0]).asserting(durable).get("status/leader").wantBody(`""`)
		in.start(s...)
		in.await(s[0], "GET", "kv/color?raw", 200, "red")
	})
}

// Two clusters are joined by mistake, and the client's own server restarts. The client
// must not use the other cluster, or it would read and write the wrong data.
func TestClientStaysWithItsCluster(t *testing.T) {
	runScript(t, plainLayout(1), func(in *incident) {
		own, client := in.dc.servers[0], in.client()
		other := in.startGuest(in.dc, true, func(n *node) { n.joinOnly(n) })
		in.start(own, client)
		in.retry(func() { in.viaAgent(client).put("kv/color", "own") })
		in.retry(func() { in.viaAgent(other).put("kv/color", "other") })
		in.expect(other, "PUT", fmt.Sprint("agent/join/", own.addr), 200)
		for _, n := range []*node{own, other, client} {
			in.retry(func() { in.viaAgent(n).get("agent/members").wantField("*.Status", "1 1 1") })
		}
		own.kill()
		client.kill()
		client.start() // it remembers its cluster across restarts
		for range 5 {
			in.expect(client, "PUT", "kv/color", 500)
		}
		in.await(client, "PUT", "kv/color", 500, other.name+" at ", "belongs to another cluster")
		own.start()
		in.await(client, "GET", "kv/color?raw", 200, "own")
	})
}
