package faulttest

import (
	"strings"
	"time"
)

// remoteSession checks that a session in another datacenter is not bound to the server
// that responds there.
func remoteSession(u *user, there *datacenter) {
	dc := "?dc=" + there.name
	u.do("PUT", "session/create"+dc, nil).code(400)
	u.do("PUT", "session/create"+dc, object{"TTL": "1m", "NodeChecks": []string{"serfHealth"}}).code(400)
	began := time.Now()
	id := u.put("session/create"+dc, object{"TTL": "10m", "LockDelay": "3s"}).field("ID")
	r := u.get("session/info/"+id+dc).has("0.NodeChecks.#", 0).has("0.LockDelay", "3000000000")
	if u.calmFrom(began) { // a leader that has just started may not know the others' versions yet
		r.has("0.Node", "")
	}
	u.put("session/renew/"+id+dc, nil)
	u.put("session/destroy/"+id+dc, nil)
}

// keyNeedsEveryDatacenter checks that an installed key is not used anywhere while the
// other datacenter cannot follow.
func (in *incident) keyNeedsEveryDatacenter(old, next string) {
	other := in.otherDC()
	rejected := func(u *user, heal func()) {
		r := u.at(in.leader).send("PUT", "operator/keyring", object{"Key": next})
		if r.status == 200 || !strings.Contains(r.body, other.name) {
			in.failf("%v; want an error that names %s", r, other.name)
		}
		heal()
		in.operator.awaitHealth()
		for _, dc := range in.dcs {
			in.insist(func() { in.in(dc).get("operator/keyring?local-only").has("*.PrimaryKeys.@", old) })
		}
	}
	in.insist(func() { in.get("operator/keyring").has("#", len(in.dcs)+1) })
	if in.acl() {
		primary, secret := in.in(in.dcs[0]), in.random.UUID()
		write := primary.put("acl/policy", object{"Name": "w" + secret, "Rules": `keyring = "write"`, "Datacenters": []string{in.dc.name}}).field("ID")
		primary.put("acl/token", object{"SecretID": secret, "Policies": append(primary.policy(secret, `keyring = "read"`), object{"ID": write})})
		in.insist(func() { in.as(secret).get("operator/keyring").ok() })
		rejected(in.as(secret), func() {})
	}
	// The WAN pool does not notice a client agent of the other datacenter.
	rejected(in.user, in.partition(without(other.nodes, other.servers...), other.servers, 8301))
}
