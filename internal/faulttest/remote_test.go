package faulttest

import (
	"strings"
	"time"
)

// remoteSession checks that a session created in another datacenter is not bound to the
// server that handles the request there.
func remoteSession(u *user, remote *datacenter) {
	dc := "?dc=" + remote.name
	u.do("PUT", "session/create"+dc, nil).wantStatus(400)
	u.do("PUT", "session/create"+dc, object{"TTL": "1m", "NodeChecks": []string{"serfHealth"}}).wantStatus(400)
	start := time.Now()
	id := u.put("session/create"+dc, object{"TTL": "10m", "LockDelay": "3s"}).field("ID")
	r := u.get("session/info/"+id+dc).wantField("0.NodeChecks.#", 0).wantField("0.LockDelay", "3000000000")
	if u.isStableSince(start) { // a newly started leader may not know its peers' versions yet
		r.wantField("0.Node", "")
	}
	u.put("session/renew/"+id+dc, nil)
	u.put("session/destroy/"+id+dc, nil)
}

// expectKeyUseRejected checks that no agent switches to the installed key next while
// the other datacenter is unable to switch.
func (in *incident) expectKeyUseRejected(old, next string) {
	other := in.otherDC()
	expectRejected := func(u *user, heal func()) {
		r := u.viaAgent(in.leader).send("PUT", "operator/keyring", object{"Key": next})
		if r.status == 200 || !strings.Contains(r.body, other.name) {
			in.failf("%v; want an error that names %s", r, other.name)
		}
		heal()
		in.operator.awaitHealth()
		for _, dc := range in.dcs {
			in.retry(func() { in.inDC(dc).get("operator/keyring?local-only").wantField("*.PrimaryKeys.@", old) })
		}
	}
	// There is one LAN pool per datacenter, plus the WAN pool.
	in.retry(func() { in.get("operator/keyring").wantField("#", len(in.dcs)+1) })
	if in.hasACLs() {
		primary, secret := in.inDC(in.dcs[0]), in.random.UUID()
		writePolicy := primary.put("acl/policy", object{
			"Name": "w" + secret, "Rules": `keyring = "write"`, "Datacenters": []string{in.dc.name},
		}).field("ID")
		primary.put("acl/token", object{
			"SecretID": secret, "Policies": append(primary.createPolicy(secret, `keyring = "read"`), object{"ID": writePolicy}),
		})
		in.retry(func() { in.withToken(secret).get("operator/keyring").wantOK() })
		expectRejected(in.withToken(secret), func() {})
	}
	// An unreachable client agent in the other datacenter is not visible in the WAN
	// pool.
	expectRejected(in.user, in.partition(without(other.nodes, other.servers...), other.servers, 8301))
}
