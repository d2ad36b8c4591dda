package faulttest

import (
	"fmt"
	"maps"
	"regexp"
	"testing"
	"time"
)

// The tests in this file follow the manual's steps for changing a running cluster's
// protection, and check the messages on the way.

// awaitMembers waits until every server sees all servers alive in both pools.
func (in *incident) awaitMembers() {
	for _, n := range in.dc.servers {
		for _, path := range []string{"agent/members", "agent/members?wan=1"} {
			in.retry(func() { in.viaAgent(n).get(path).wantField("*.Status", repeatWord("1", len(in.dc.servers))) })
		}
	}
}

func TestEnableEncryptionInRunningCluster(t *testing.T) {
	runScript(t, plainLayout(3), func(in *incident) {
		in.startServers()
		for _, step := range []object{
			{"encrypt": in.gossipKey, "encrypt_verify_incoming": false, "encrypt_verify_outgoing": false},
			{"encrypt_verify_outgoing": true},
			{"encrypt_verify_incoming": true},
		} {
			for _, n := range in.dc.servers {
				n.kill()
				maps.Copy(n.config, step)
				n.start()
				in.retry(func() { in.viaAgent(n).put("kv/a", "") })
				in.sleep(10 * time.Second) // long enough for gossip to give up on a member
				for _, other := range in.dc.servers {
					in.viaAgent(other).get("agent/members").wantField("*.Status", "1 1 1")
				}
			}
		}
		in.get("operator/keyring").wantField("*.PrimaryKeys.@", in.gossipKey, in.gossipKey)
		in.asserting(authorized).expectExcluded(in.startGuest(in.dc, false, func(*node) {}), true)
		for _, n := range in.dc.servers {
			in.expectPlaintextRejected(n)
		}
	})
}

// expectPlaintextRejected checks that the server port closes an unencrypted connection
// without sending anything.
func (in *incident) expectPlaintextRejected(n *node) {
	conn := must(in.userHost.DialContext(in.ctx, "tcp", n.addr.String()+":8300"))
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(time.Minute))
	conn.Write([]byte("F")) // the first byte of a framed RPC connection
	if count, _ := conn.Read(make([]byte, 1)); count > 0 {
		in.asserting(authorized).failf("%s responded to plaintext", n)
	}
}

// No message may be dropped because of its key, and a restart must change nothing.
func TestKeyRotationDropsNoGossip(t *testing.T) {
	runScript(t, layout{Servers: []int{3}, Encryption: "key"}, func(in *incident) {
		logs := in.recordLogs()
		in.startServers()
		in.start(in.dc.nodes...)
		in.operator.awaitHealth()
		for _, in.via = range []*node{in.client(), in.dc.servers[0]} {
			in.replaceKey(in.newGossipKey())
		}
		restarted := in.dc.servers[2]
		restarted.kill()
		restarted.start()
		in.operator.awaitHealth()
		in.sleep(time.Minute)
		in.get("operator/keyring").wantField("*.Keys.@", in.gossipKey, in.gossipKey)
		for n, log := range logs {
			if log.count("dropped") > 0 {
				in.failf("%s dropped gossip: %q", n, in.warningsOf(n.name))
			}
		}
	})
}

func TestKeyIsNotUsedWhileOneMemberLacksIt(t *testing.T) {
	runScript(t, layout{Servers: []int{3}, Encryption: "key"}, func(in *incident) {
		leader, behind := in.startServers()
		in.via = leader
		old, next := in.gossipKey, in.newGossipKey()
		in.changeKey("POST", next)
		behind.kill()
		behind.writeData("serf/local.keyring", fmt.Appendf(nil, "[%q]", old))
		behind.start()
		in.awaitMembers()
		r := in.send("PUT", "operator/keyring", object{"Key": next})
		r.wantText(500, "1/3 nodes", behind.name+": the key is not installed", "nothing was changed")
		in.get("operator/keyring").wantField("*.PrimaryKeys.@", old, old)
		in.replaceKey(next)
	})
}

func TestEnableACLsWithoutDowntime(t *testing.T) {
	runScript(t, plainLayout(3), func(in *incident) {
		in.startServers()
		s, written := in.dc.servers, 0
		rollingRestart := func(policy string) {
			for i, n := range s {
				in.await(n, "GET", "operator/autopilot/health", 200, `"FailureTolerance":1`)
				n.kill()
				n.config["acl"] = object{"enabled": true, "default_policy": policy}
				n.start()
				for _, via := range []*node{s[(i+1)%len(s)], n} {
					written++
					u := in.viaAgent(via).asserting(available)
					var r *response // only an election may delay the write; a denial is final
					u.within(syncTimeout, func() { r = u.do("PUT", fmt.Sprint("kv/k/", written), "") })
					r.wantText(200)
				}
			}
		}
		bootstrap := func(secret string) *response {
			return in.viaAgent(s[0]).withToken("").send("PUT", "acl/bootstrap", object{"BootstrapSecret": secret})
		}
		rollingRestart("allow")
		in.retry(func() { bootstrap(in.rootToken).wantOK() })
		in.secret = in.rootToken
		rollingRestart("deny")
		in.viaAgent(s[0]).withToken("").send("GET", "kv/k/1", nil).wantText(403)
		in.get("kv/k/?keys").wantField("#", written)

		// A reset file in the data directory of any server allows another bootstrap. It
		// must contain the index that the rejection states.
		second := in.random.UUID()
		rejection := bootstrap(second).wantText(403, "no longer allowed").body
		s[0].writeData("acl-bootstrap-reset", []byte(regexp.MustCompile(`\d+`).FindString(rejection)+"\r\n"))
		bootstrap(second).wantOK()
		in.withToken(second).get("kv/k/1").wantOK()
	})
}
