package faulttest

import (
	"bufio"
	"context"
	"crypto/tls"
	"fmt"
	"net/http"
	"strings"
	"time"

	"praetor/internal/agent/pki"
	"praetor/internal/lib/network"
)

// rotateKey rotates the gossip key. Afterward, an agent can join only with the new key.
func rotateKey(in *incident) {
	old, next := in.gossipKey, in.newGossipKey()
	keyring := func(method, key string) *response {
		return in.send(method, "operator/keyring", object{"Key": key})
	}
	expectRejected := func(r *response) {
		if r.status == 200 {
			in.failf("%v; want a rejection because the change would disconnect agents", r)
		}
	}
	expectRejected(keyring("PUT", next))
	if in.rng.IntN(2) == 0 { // partition an agent that gossip still lists as alive
		n := in.dc.nodes[len(in.dc.nodes)-1]
		heal := in.partition([]*node{n}, in.dc.servers, 8301)
		if r := in.viaAgent(in.leader).send("POST", "operator/keyring", object{"Key": next}); r.status == 200 {
			in.failf("%v; want an error because %s does not have the key", r, n)
		}
		heal()
		in.operator.awaitHealth()
	}
	in.retry(func() { keyring("POST", next).wantOK() })
	if hasTwoDatacenters(in.layout) {
		in.expectKeyUseRejected(old, next)
	}
	expectRejected(keyring("DELETE", old))
	in.retry(func() { keyring("PUT", next).wantOK() })
	if n := in.pickRunning(in.dc.nodes); in.rng.IntN(2) == 0 {
		in.crash(n)
		in.operator.restart(n)
		in.operator.awaitHealth()
	}
	in.retry(func() { keyring("DELETE", old).wantOK() })
	in.gossipKey = next
	if n := in.pickRunning(in.nodes); in.rng.IntN(2) == 0 { // its configuration still has the old key
		in.crash(n)
		in.operator.restart(n)
		in.operator.awaitHealth()
	}
	for _, dc := range in.dcs {
		in.asserting(revoked).expectExcluded(in.startGuest(dc, false, func(n *node) { n.config["encrypt"] = old }), true)
		in.retry(func() { in.inDC(dc).get("operator/keyring?local-only").wantField("*.Keys.@", next) })
	}
}

// newGuest returns a machine that is not part of the cluster. It has no configuration yet.
func (in *incident) newGuest(dc *datacenter, server bool) *node {
	o := in.operator
	n := in.newNode(dc, fmt.Sprint("guest", len(o.guests)+1), address(8, len(o.guests)+1), server)
	o.guests = append(o.guests, n)
	return n
}

// startGuest starts an agent that is not part of the cluster. change modifies its
// configuration first.
func (in *incident) startGuest(dc *datacenter, server bool, change func(*node)) *node {
	n := in.newGuest(dc, server)
	n.configure()
	change(n)
	n.mayExit.Store(true)
	in.logAction("  start %s at %v in %s", n, n.addr, dc.name)
	n.start()
	return n
}

// expectExcluded checks that guest cannot read any data and, if it lacks the gossip
// key, cannot join.
func (u *user) expectExcluded(guest *node, lacksKey bool) {
	u.sleep(3 * time.Second)
	if r := u.viaAgent(guest).send("GET", "kv/"+baselineKey+"?stale", nil); r.status == 200 {
		u.failf("%v; that agent must have no access", r)
	}
	u.within(syncTimeout, func() { u.inDC(guest.dc).get("agent/members").wantOK() })
	if r := u.inDC(guest.dc).get("agent/members"); lacksKey && strings.Contains(r.body, guest.name) {
		u.failf("%v; %s must not be able to join", r, guest)
	}
	guest.kill()
	if !lacksKey {
		u.within(recoveryTimeout, func() {
			u.inDC(guest.dc).send("PUT", "agent/force-leave/"+guest.name+"?prune", nil)
			u.inDC(guest.dc).get("agent/members").wantField("#", len(guest.dc.nodes))
		})
	}
}

// startUnauthorizedAgent starts an agent that lacks the gossip key or a valid
// certificate.
func startUnauthorizedAgent(in *incident) {
	u := in.asserting(authorized)
	if !usesTLS(in.layout) || in.rng.IntN(3) == 0 {
		u.expectExcluded(in.startGuest(in.dc, false, func(n *node) {
			if n.config["encrypt"] = in.newGossipKey(); in.rng.IntN(2) == 0 {
				delete(n.config, "encrypt")
			}
		}), true)
		return
	}
	u.expectExcluded(in.startGuest(in.dc, false, func(n *node) {
		if in.rng.IntN(2) == 0 { // it has only the gossip key
			n.config["tls"] = object{"defaults": object{"ca_file": n.installCAs()}, "https": n.config["tls"].(object)["defaults"]}
			delete(n.config["tls"].(object)["https"].(object), "verify_outgoing")
			return
		}
		// Issue the guest's certificate from a new CA that the other agents do not
		// trust.
		trusted := in.cas
		in.addCA()
		n.installCertificates()
		in.cas = trusted
	}), false)
}

// rotateTokens gives the agents new tokens and deletes the old ones. If a token is set
// over HTTP, the configuration file still has the old token, which a reload or restart
// must not restore.
func rotateTokens(in *incident) {
	purpose, kind, nodes := "dns", "dns", in.nodes
	if n := in.pickRunning(in.nodes); in.DefaultToken && (in.rng.IntN(2) == 0 || in.seed%2 == 0) {
		purpose, kind = "default", "default"
	} else if !n.server {
		purpose, kind, nodes = n.name, "agent", []*node{n}
	} else if n.dc != in.dcs[0] {
		purpose, kind, nodes = "replication", "replication", n.dc.servers
	}
	in.logAction("  the %s token of %v", kind, nodes)
	old, next := in.agentSecret(purpose), in.random.UUID()
	n, service := pick(in.rng, nodes...), "public-"+next
	if kind == "default" {
		in.viaAgent(n).withToken("").put("agent/service/register", object{"Name": service, "Check": object{"TTL": "1h"}})
	}
	in.operator.createAgentToken(purpose, next)
	in.tokens[purpose] = next
	in.sleep(3 * time.Second) // wait for the other datacenter to replicate the token
	for _, n := range nodes {
		if tokens := n.config["acl"].(object)["tokens"].(object); in.rng.IntN(3) == 0 {
			tokens[kind] = next
			in.reload(n)
		} else {
			in.viaAgent(n).put("agent/token/"+kind, object{"Token": next})
		}
	}
	in.sleep(time.Second) // let in-flight requests finish
	in.inDC(in.dcs[0]).delete("acl/token/" + accessorOf(old))
	if in.reload(n); in.rng.IntN(2) == 0 {
		in.crash(n)
		in.operator.restart(n)
	}
	in.within(time.Minute, func() { in.viaAgent(n).get("acl/explain?as="+kind).wantField("AccessorID", accessorOf(next)) })
	if kind == "default" { // the service has no token of its own, so it uses the default token
		in.viaAgent(n).put("agent/check/warn/service:"+service, nil)
		in.within(fullSyncTimeout, func() { in.viaAgent(n).get("health/checks/"+service).wantField("*.Status", "warning") })
	}
}

// rotateCertificates moves all agents to a new CA with three rounds of reloads.
func rotateCertificates(in *incident) {
	installOnAll := func(install func(*node)) {
		for _, n := range shuffled(in.rng, in.nodes) {
			install(n)
			in.reload(n)
		}
	}
	oldCert := in.userCert
	in.addCA()
	installOnAll(func(n *node) { n.installCAs() })
	installOnAll((*node).installCertificates)
	in.pkiMu.Lock()
	in.cas = in.cas[len(in.cas)-1:]
	in.userCert = issueCert(in.cas[0], "user")
	in.pkiMu.Unlock()
	installOnAll(func(n *node) { n.installCAs() })
	in.sleep(connCloseTimeout) // until the connections with old certificates are closed

	n := in.pickRunning(in.nodes)
	tlsConfigFor := func(cert *tls.Certificate) *tls.Config {
		return &tls.Config{
			RootCAs:              pki.Pool(in.cas[0].Leaf),
			GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return cert, nil },
		}
	}
	if err := in.tryHTTPS(n, tlsConfigFor(in.userCert)); err != nil {
		in.failf("HTTPS at %s with the new CA: %v", n, err)
	}
	for _, cert := range []*tls.Certificate{oldCert, {}} {
		if in.tryHTTPS(n, tlsConfigFor(cert)) == nil {
			in.asserting(revoked).failf("%s accepted a client without a certificate from the new CA", n)
		}
	}
}

// tryHTTPS sends one request over a new HTTPS connection.
func (u *user) tryHTTPS(n *node, config *tls.Config) error {
	ctx, cancel := context.WithTimeout(u.ctx, time.Second)
	defer cancel()
	conn, err := network.DialTLS(ctx, u.userHost, n.addr.String()+":8501", config)
	if err != nil {
		return err
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(10 * time.Second))
	fmt.Fprint(conn, "GET /v1/status/leader HTTP/1.0\r\n\r\n")
	_, err = http.ReadResponse(bufio.NewReader(conn), nil)
	return err
}
