package faulttest

import (
	"bufio"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"praetor/internal/agent/pki"
	"praetor/internal/dev/testdepth"
	"praetor/internal/lib/network"
)

// connCloseTimeout is the documented time within which an agent closes a connection
// whose key or certificate is no longer valid.
const connCloseTimeout = 2 * time.Second

func TestRevocation(t *testing.T) {
	testdepth.SkipIfShort(t, "each case runs a cluster of whole agents")
	withKey := layout{Servers: []int{3}, Encryption: "key", LANDelay: time.Millisecond}
	twoDCs := layout{Servers: []int{3, 1}, Encryption: "key", WANDelay: 5 * time.Millisecond}
	withCerts := layout{Servers: []int{3}, Encryption: "certificates"}
	withACLs := layout{Servers: []int{3}, Encryption: "none", DownPolicy: "extend-cache"}
	for _, c := range []struct {
		name   string
		layout layout
		seeds  uint64
		inject func(*incident)
	}{
		{"key rotated while an agent is down", withKey, 6, rotateKeyWithAgentDown},
		{"key rotated with two datacenters", twoDCs, 2, rotateKeyWithAgentDown},
		{"key rotated with a closed WAN port", withKey, 1, rotateKeyWithoutWAN},
		{"key removed with open connections", withKey, 1, removeKeyInUse},
		{"key rotated under load", withKey, 1, rotateKeyUnderLoad},
		{"key reinstalled", withKey, 1, reinstallKey},
		{"key removed without a keyring file", withKey, 1, removeKeyWithoutFile},
		{"CA removed", withCerts, 1, removeCAInUse},
		{"certificate expires", withCerts, 1, expireCertificateInUse},
		{"token deleted after an outage", withACLs, 1, deleteTokenAfterOutage},
	} {
		for seed := range testdepth.Pick(1, 1, c.seeds) {
			t.Run(fmt.Sprint(c.name, "/", seed), func(t *testing.T) {
				r := simulate(t, seed, c.layout, func(o *operator) {
					o.setUp()
					o.markUnstable()
					in := &incident{operator: o, user: o.inDC(o.dcs[0])}
					in.leader = in.findLeader()
					c.inject(in)
				})
				if r.failure != nil {
					t.Error(r.failureReport(t))
				}
			})
		}
	}
}

// changeKey installs (POST), uses (PUT) or removes (DELETE) a gossip key.
func (in *incident) changeKey(method, key string) {
	in.retry(func() { in.send(method, "operator/keyring", object{"Key": key}).wantOK() })
}

// replaceKey performs a complete gossip key rotation.
func (in *incident) replaceKey(next string) {
	in.changeKey("POST", next)
	in.changeKey("PUT", next)
	in.changeKey("DELETE", in.gossipKey)
	in.gossipKey = next
}

// awaitFailure waits until all running agents that share a pool with n list it as
// failed (member status 4).
func (in *incident) awaitFailure(n *node) {
	for _, other := range running(in.nodes) {
		in.within(recoveryTimeout, func() {
			if other.dc == n.dc {
				in.viaAgent(other).get("agent/members?filter=Name=="+n.name).wantField("*.Status", 4)
			}
			if n.server && other.server {
				in.viaAgent(other).get("agent/members?wan=1&filter=Name==`"+n.name+"."+n.dc.name+"`").wantField("*.Status", 4)
			}
		})
	}
}

// expectKeyRemoved checks that none of the node's keyring files contains key.
func (in *incident) expectKeyRemoved(n *node, key string) {
	for _, file := range []string{"local.keyring", "remote.keyring"} {
		if b, _ := n.readData("serf/" + file); strings.Contains(string(b), key) {
			in.asserting(revoked).failf("%s still has the removed key in %s", n, file)
		}
	}
}

// rotateKeyWithAgentDown rotates the gossip key while an agent misses the last one, two
// or three steps. It then restarts the datacenter with the old key in every
// configuration file.
func rotateKeyWithAgentDown(in *incident) {
	old, next, offline, firstMissed := in.gossipKey, in.newGossipKey(), in.pickExpendable(), int(in.seed%3)
	for step, method := range []string{"POST", "PUT", "DELETE"} {
		if step == firstMissed {
			in.crash(offline)
			in.awaitFailure(offline)
		}
		if method != "DELETE" {
			in.changeKey(method, next)
		}
	}
	in.retry(func() {
		r := in.send("DELETE", "operator/keyring", object{"Key": old})
		if r.status != 500 || !strings.Contains(r.body, offline.name+": failed") {
			in.asserting(revoked).failf("%v; want an error that names %s, which still has the key", r, offline)
		}
	})
	in.gossipKey = next
	others := without(in.dc.nodes, offline)
	for _, n := range others {
		n.kill()
	}
	offline.config["encrypt"] = old
	for _, n := range slices.Insert(shuffled(in.rng, others), pick(in.rng, 0, 0, in.rng.IntN(len(others))), offline) {
		n.config["encrypt"] = old
		in.logAction("  start %s", n)
		n.start()
		in.sleep(pick(in.rng, 50*time.Millisecond, 4*time.Second))
	}
	in.sleep(5 * time.Second)
	for _, n := range without(in.nodes, offline) {
		in.expectKeyRemoved(n, old)
	}
	if firstMissed == 0 { // the agent never received the new key
		offline.kill()
		offline.config["encrypt"] = next
		offline.start()
	}
	in.operator.awaitHealth()
	in.within(time.Minute, func() { in.expectKeyRemoved(offline, old) })
	in.asserting(revoked).expectExcluded(in.startGuest(in.dc, true, func(n *node) {
		n.config["encrypt"], n.config["retry_join"] = old, []string{offline.addr.String()}
		n.config["retry_join_wan"] = []string{offline.addr.String(), "dc1.test"}
	}), true)
	in.changeKey("DELETE", old)
}

// removeKeyInUse rotates the key while a client agent is partitioned from gossip but
// still has open connections to the servers.
func removeKeyInUse(in *incident) {
	n := in.dc.nodes[len(in.dc.nodes)-1]
	in.viaAgent(n).put("kv/a", "")
	in.partition([]*node{n}, without(in.nodes, n), 8301)
	in.user = in.viaAgent(in.leader)
	// Status 4 means failed.
	in.within(recoveryTimeout, func() { in.get("agent/members?filter=Name=="+n.name).wantField("*.Status", 4) })
	in.put("agent/force-leave/"+n.name, nil)
	in.replaceKey(in.newGossipKey())
	in.sleep(connCloseTimeout)
	in.expectLockedOut(n)
}

// rotateKeyUnderLoad checks that no write fails when connections that use the old key
// are closed.
func rotateKeyUnderLoad(in *incident) {
	end := time.Now().Add(2 * connCloseTimeout)
	in.withoutThinkTime().concurrently(len(in.nodes)+1, func(u *user, i int) {
		if i == len(in.nodes) {
			u.sleep(time.Second)
			(&incident{user: u}).replaceKey(u.newGossipKey())
			return
		}
		for time.Now().Before(end) {
			u.viaAgent(in.nodes[i]).asserting(available).send("PUT", "kv/load", "").wantOK()
		}
	})
}

// reinstallKey reinstalls a removed key. An agent that saw only the removal must not
// remove the key again.
func reinstallKey(in *incident) {
	first, second, offline := in.gossipKey, in.newGossipKey(), in.pickExpendable()
	in.replaceKey(second)
	in.crash(offline)
	in.awaitFailure(offline)
	in.changeKey("POST", first)
	offline.start()
	in.operator.awaitHealth()
	in.changeKey("PUT", first)
	in.changeKey("DELETE", second)
	in.powerOff(in.nodes...)
	in.operator.restartAll()
	in.operator.awaitHealth()
	in.get("operator/keyring").wantField("*.Keys.@", first, first)
}

// removeKeyWithoutFile checks that an agent with disable_keyring_file does not start with
// a removed key.
func removeKeyWithoutFile(in *incident) {
	n := in.pickExpendable()
	n.kill()
	n.config["disable_keyring_file"] = true
	n.start()
	in.operator.awaitHealth()
	in.replaceKey(in.newGossipKey())
	n.kill()
	n.mayExit.Store(true)
	if n.start(); n.isRunning() {
		in.asserting(revoked).failf("%s started with the removed key", n)
	}
	n.config["encrypt"] = in.gossipKey
	n.start()
	in.operator.awaitHealth()
}

// expectLockedOut checks that the servers reject requests from the client agent n.
func (in *incident) expectLockedOut(n *node) {
	for _, r := range []*response{
		in.viaAgent(n).send("PUT", "kv/shut-out", ""), in.viaAgent(n).send("GET", "kv/ready?stale&index=1", nil),
	} {
		if r.status == 200 {
			in.asserting(revoked).failf("%v; the credentials of %s are no longer valid", r, n)
		}
	}
}

// connectedClient returns a client agent after making it open both kinds of connection
// to the servers: one for short requests and one for blocking queries.
func (in *incident) connectedClient() *node {
	n := in.dc.nodes[len(in.dc.nodes)-1]
	in.retry(func() { in.viaAgent(n).put("kv/ready", "") })
	in.retry(func() { in.viaAgent(n).get("kv/ready?index=1").wantOK() })
	return n
}

// openKeepAliveConn opens an HTTPS connection with a client certificate and sends one
// request. The returned function checks that the agent has since closed the connection.
func (in *incident) openKeepAliveConn(n *node, cert *tls.Certificate) (expectClosed func()) {
	ctx, cancel := context.WithTimeout(in.ctx, time.Second)
	defer cancel()
	conn, err := network.DialTLS(ctx, in.userHost, n.addr.String()+":8501",
		&tls.Config{InsecureSkipVerify: true, Certificates: []tls.Certificate{*cert}})
	if err == nil {
		err = requestOn(conn)
	}
	if err != nil {
		in.failf("HTTPS at %s: %v", n, err)
	}
	return func() {
		defer conn.Close()
		if requestOn(conn) == nil {
			in.asserting(revoked).failf("%s still serves an open HTTPS connection whose certificate is no longer valid", n)
		}
	}
}

func requestOn(conn net.Conn) error {
	conn.SetDeadline(time.Now().Add(10 * time.Second))
	fmt.Fprint(conn, "GET /v1/status/leader HTTP/1.1\r\nHost: agent\r\n\r\n")
	resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err == nil {
		_, err = io.Copy(io.Discard, resp.Body)
	}
	return err
}

// removeCAInUse moves all agents except one client to a new CA. That client trusts both
// CAs, so it is up to the servers to close its connections.
func removeCAInUse(in *incident) {
	in.addCA()
	for _, n := range in.nodes {
		n.installCAs()
		in.reload(n)
	}
	outdated := in.connectedClient()
	others := without(in.nodes, outdated)
	for _, n := range others {
		n.installCertificates()
		in.reload(n)
	}
	expectClosed := in.openKeepAliveConn(in.pickRunning(others), in.userCert)
	in.pkiMu.Lock()
	in.cas = in.cas[len(in.cas)-1:]
	in.userCert = issueCert(in.cas[0], "user")
	in.pkiMu.Unlock()
	for _, n := range others {
		n.installCAs()
		in.reload(n)
	}
	in.sleep(connCloseTimeout)
	expectClosed()
	in.expectLockedOut(outdated)
	outdated.installCertificates()
	outdated.saveConfig()
	// SIGHUP, as the manual advises: a request would need a server to resolve its token.
	panicOnError(outdated.process.Load().agent.Reload(in.ctx))
	in.sleep(connCloseTimeout)
}

// expireCertificateInUse lets the certificates of a client agent and of a user expire.
func expireCertificateInUse(in *incident) {
	n, lifetime := in.dc.nodes[len(in.dc.nodes)-1], 15*time.Second
	shortLived := must(pki.Issue(in.cas[len(in.cas)-1], pki.Request{Name: "client." + in.dc.name + ".consul", Lifetime: lifetime}))
	cert, key, err := pki.Encode(shortLived)
	panicOnError(err)
	files := n.config["tls"].(object)["defaults"].(object)
	files["cert_file"], files["key_file"] = n.writeFile(cert, "brief.pem"), n.writeFile(key, "brief-key.pem")
	in.reload(n)
	in.connectedClient()
	expectClosed := in.openKeepAliveConn(in.pickRunning(in.dc.servers), shortLived)
	in.sleep(time.Until(shortLived.Leaf.NotAfter) + connCloseTimeout)
	expectClosed()
	in.expectLockedOut(n)
	n.kill() // a reload would need a server to resolve the token
	n.installCertificates()
	n.start()
}

// deleteTokenAfterOutage deletes a token that a client agent has cached, after that
// agent's most recent token lookup has failed.
func deleteTokenAfterOutage(in *incident) {
	const agentProbe = 2 // index of the probe that the agent itself authorizes
	n, primary := in.dc.nodes[len(in.dc.nodes)-1], in.inDC(in.dcs[0]).withLocalAgents()
	secret := primary.createToken(readAllRules)
	holder := in.viaAgent(n).withToken(secret)
	in.retry(func() { holder.get(tokenProbes[agentProbe].path).wantOK() })
	heal := in.partition([]*node{n}, in.dc.servers, 8300)
	// Look up an unknown token during the partition, so that the agent's most recent
	// lookup fails.
	in.viaAgent(n).withToken(in.random.UUID()).probeToken(agentProbe)
	heal()
	in.retry(func() { primary.delete("acl/token/" + accessorOf(secret)) })
	in.sleep(brokenConnWindow + tokenTTL + revocationGracePeriod)
	if r, accepted := holder.probeToken(agentProbe); accepted && in.DownPolicy != "async-cache" {
		in.asserting(revoked).failf("%v; the token was deleted more than acl.token_ttl ago", r)
	}
}

// rotateKeyWithoutWAN restarts a server that missed a key rotation while it cannot
// reach any other member of the WAN pool. This matters because the server port also
// accepts the WAN pool's keys.
func rotateKeyWithoutWAN(in *incident) {
	old, next, offline := in.gossipKey, in.newGossipKey(), without(in.dc.servers, in.leader)[0]
	in.changeKey("POST", next)
	in.changeKey("PUT", next)
	in.crash(offline)
	in.sleep(2 * time.Minute) // wait for both pools to detect the failure
	in.send("DELETE", "operator/keyring", object{"Key": old}).wantStatus(500)
	in.partition([]*node{offline}, in.dc.servers, 8302)
	offline.start()
	in.sleep(time.Minute)
	in.expectKeyRemoved(offline, old)
}
