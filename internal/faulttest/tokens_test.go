package faulttest

import (
	"crypto/ed25519"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/miekg/dns"
)

// revocationGracePeriod is the allowance for in-flight requests, added to
// acl.token_ttl.
const revocationGracePeriod = 2 * time.Second

// readAllRules are ACL rules that permit all requests in tokenProbes.
const readAllRules = `key_prefix "" { policy = "read" } node_prefix "" { policy = "read" }
	service_prefix "" { policy = "read" } agent_prefix "" { policy = "read" }`

// tokenProbes has one request for each place where a token is checked: the leader, any
// server, the agent itself, and the agent's cache. A response contains wantText only if
// the token was accepted.
var tokenProbes = []struct{ path, wantText string }{
	{"kv/" + baselineKey, "Value"},
	{"kv/" + baselineKey + "?stale", "Value"},
	{"agent/members", "Name"},
	{"catalog/service/baseline?cached", "Node"},
}

// probeToken sends tokenProbes[probe] to the user's agent and reports whether the token
// was accepted.
func (u *user) probeToken(probe int) (*response, bool) {
	r := u.send("GET", tokenProbes[probe].path, nil)
	return r, r.status == 200 && strings.Contains(r.body, tokenProbes[probe].wantText)
}

// expectRevoked checks that the user's agent rejects a token that lost its permissions
// at revokedAt, within the limits documented in manual/access.md.
func (u *user) expectRevoked(revokedAt time.Time) {
	for probe := range tokenProbes {
		r, accepted := u.probeToken(probe)
		// Probe 0 is checked by the primary's leader, which must reject the token as
		// soon as it is revoked.
		immediate := probe == 0 && u.dc == u.dcs[0]
		overdue := r.sent.Sub(revokedAt) > tokenTTL+revocationGracePeriod
		limitApplies := u.DownPolicy == "deny" || u.isStableSince(r.sent.Add(-tokenTTL-revocationGracePeriod))
		if accepted && !immediate && overdue && limitApplies && u.DownPolicy == "async-cache" { // the first use only triggers the refresh
			u.sleep(time.Second)
			r, accepted = u.probeToken(probe)
			limitApplies = u.isStableSince(r.sent.Add(-tokenTTL - revocationGracePeriod))
		}
		if accepted && (immediate || overdue && limitApplies) {
			u.asserting(revoked).failf("%v; the token was revoked %v earlier", r, r.sent.Sub(revokedAt))
		}
	}
}

// revocation revokes a token's permissions after agents have cached the token.
func revocation(u *user) {
	u = u.inDC(u.dcs[0]).withLocalAgents().withoutThinkTime()
	name := u.uniqueName("revoked")
	policy := u.createPolicy(name, readAllRules)
	role := u.put("acl/role", object{"Name": name, "Policies": policy}).field("ID")
	token := u.put("acl/token", object{"Roles": []object{{"ID": role}}})
	secret, accessor := token.field("SecretID"), token.field("AccessorID")
	agents := shuffled(u.rng, u.nodes)[:3]
	atEach := func(u *user, f func(*user)) {
		u.concurrently(len(agents), func(u *user, i int) { f(u.viaAgent(agents[i]).withToken(secret)) })
	}
	u.sleep(2 * time.Second)
	atEach(u, func(u *user) {
		for probe := range tokenProbes {
			if r, accepted := u.probeToken(probe); !accepted && u.isStableSince(token.sent) {
				u.asserting(authorized).failf("%v; the token should permit this request", r)
			}
		}
	})
	u.sleep(randomDuration(u.rng, 0, tokenTTL))
	pick(u.rng,
		func() { u.delete("acl/token/" + accessor) },
		func() { u.delete("acl/token/" + accessor) },
		func() { u.put("acl/token/"+accessor, object{}) },
		func() { u.delete("acl/role/" + role) },
		func() { u.put("acl/role/"+role, object{"Name": name}) },
		func() { u.delete(fmt.Sprint("acl/policy/", policy[0]["ID"])) },
		func() { u.put(fmt.Sprint("acl/policy/", policy[0]["ID"]), object{"Name": name}) },
	)()
	revokedAt := time.Now()
	atEach(u, func(u *user) {
		for range 2 {
			u.expectRevoked(revokedAt)
			u.sleep(tokenTTL/2 + revocationGracePeriod)
		}
		u.expectRevoked(revokedAt)
	})
	u.addPostcondition(nil, func(u *user) { u.viaAgent(u.pickRunning(u.nodes)).withToken(secret).expectRevoked(revokedAt) })
}

// revokeWatcher deletes a token that a blocking query is using, or takes away its
// permissions. The query must end promptly, and must not see writes made after the
// revocation time limit.
func revokeWatcher(u *user) {
	u = u.inDC(u.dcs[0]).withLocalAgents().withoutThinkTime().asserting(revoked)
	s, secret := u.uniqueName("watched"), u.createToken(readAllRules)
	write := func(value string) {
		u.put("kv/"+s, value)
		u.put("catalog/register", withField(registration(s), "Service", object{"Service": s, "Tags": []string{value}}))
	}
	write("public")
	policy, deleteToken := u.get("acl/policy/name/"+secret).field("ID"), u.rng.IntN(2) == 0
	paths := []string{"kv/" + s + "?raw", "kv/" + s + "?raw&stale", "health/service/" + s + "?leader",
		"catalog/service/" + s + "?stale", "health/service/" + s + "?cached"}
	u.sleep(time.Second) // lets every server apply the writes
	start := time.Now()
	revokeAt := start.Add(time.Second)
	u.concurrently(len(paths)+1, func(v *user, i int) {
		if i == len(paths) {
			if v.sleep(time.Until(revokeAt)); deleteToken {
				v.delete("acl/token/" + accessorOf(secret))
			} else {
				v.put("acl/policy/"+policy, object{"Name": secret})
			}
			v.sleep(tokenTTL + revocationGracePeriod)
			write("secret")
			return
		}
		r := v.withToken(secret).send("GET", fmt.Sprint(paths[i], "&wait=20s&index=", v.get(paths[i]).index()), nil)
		stable := u.isStableSince(start.Add(-time.Second))
		enforced := u.DownPolicy == "deny" || stable && u.DownPolicy != "async-cache"
		switch {
		case enforced && r.status == 200 && strings.Contains(r.body, "secret"):
			v.failf("%v; the permission was revoked before this value was written", r)
		case !stable || strings.Contains(paths[i], "cached"): // a cache may keep the token for its TTL
		case r.received.Before(revokeAt) || r.received.After(revokeAt.Add(lagLimit)):
			v.failf("%v; want a response as soon as the permission is revoked, after 1s", r)
		case deleteToken || strings.HasPrefix(paths[i], "kv/"):
			r.wantStatus(403)
		default:
			r.wantBody("[]")
		}
	})
}

// tokenLifecycle creates, uses, clones and updates a token.
func tokenLifecycle(u *user) {
	u = u.inDC(u.dcs[0]).withLocalAgents().asserting(authorized)
	name := u.uniqueName("lifecycle")
	policy := u.createPolicy(name, aclRule("key:"+name+":write"))
	token := u.put("acl/token", object{"Policies": policy, "ServiceIdentities": []object{{"ServiceName": name}}})
	secret, accessor := token.field("SecretID"), token.field("AccessorID")
	u.withToken(secret).get("acl/token/self").wantField("AccessorID", accessor)
	u.withToken(secret).put("kv/"+name, "")
	u.withToken("").get("kv/" + name).wantStatus(403)
	u.withToken("").get("kv/" + name + "?token=" + secret).wantOK()
	u.withToken(secret).get("kv/" + name + "?token=" + accessor).wantStatus(403)
	u.do("PUT", "acl/bootstrap", nil).wantStatus(403)

	clone := u.put("acl/token/"+accessor+"/clone", object{}).field("SecretID")
	u.put("acl/token/"+accessor, object{"Description": "emptied"}).wantField("SecretID", secret)
	u.withToken(secret).get("kv/" + name).wantStatus(403)
	u.withToken(clone).do("POST", "acl/logout", nil).wantStatus(403)
	u.get(fmt.Sprint("acl/tokens?policy=", policy[0]["ID"])).wantField("*.SecretID", clone)
	u.withToken(clone).put("catalog/register", object{"Node": "baseline", "SkipNodeUpdate": true, "Service": object{"Service": name}})
	u.asserting(durable).addPostcondition(nil, func(u *user) { u.withToken(clone).get("kv/" + name).wantOK() })
}

// tokenExpiry checks that an expired token is rejected, even by agents that have cached
// it.
func tokenExpiry(u *user) {
	u = u.inDC(u.dcs[0]).withLocalAgents().withoutThinkTime().asserting(revoked)
	token := u.put("acl/token", object{"Policies": u.createPolicy(u.uniqueName("expiring"), readAllRules), "ExpirationTTL": "1m"})
	secrets := []string{token.field("SecretID"), u.put("acl/token/"+token.field("AccessorID")+"/clone", object{}).field("SecretID")}
	agents := shuffled(u.rng, u.nodes)[:3]
	u.concurrently(len(agents), func(u *user, i int) {
		u = u.viaAgent(agents[i]).withToken(pick(u.rng, secrets...))
		probe := u.rng.IntN(len(tokenProbes))
		u.sleep(time.Until(token.sent.Add(58 * time.Second)))
		u.probeToken(probe) // fills the caches
		u.sleep(time.Until(token.received.Add(time.Minute + time.Millisecond)))
		if r, accepted := u.probeToken(probe); accepted {
			u.failf("%v; the token has expired", r)
		}
	})
}

// agentTokens checks that the recovery token works without servers, but only on its own
// agent.
func agentTokens(u *user) {
	nodes := shuffled(u.rng, u.dc.nodes)
	u = u.viaAgent(nodes[0]).asserting(authorized)
	recovery := u.withToken("recover-" + nodes[0].name)
	if r := recovery.send("GET", "agent/members", nil); nodes[0].hasRecoveryToken() && r.status != 0 && r.status != 200 {
		u.failf("%v; the recovery token should work without a server", r)
	}
	for _, r := range []*response{
		recovery.send("GET", "kv/"+baselineKey, nil), recovery.viaAgent(nodes[1]).send("GET", "agent/self", nil),
		recovery.send("PUT", "agent/service/register", object{"Name": u.uniqueName("intruder")}),
		u.withToken("").send("GET", "agent/self", nil), u.withToken(u.random.UUID()).send("GET", "agent/self", nil),
		u.withToken("").send("PUT", "kv/"+u.uniqueName("anonymous"), ""),
		u.withToken(u.random.UUID()).send("GET", "kv/"+baselineKey+"?stale", nil),
	} {
		if r.status == 200 {
			u.failf("%v; the token should not permit this request", r)
		}
	}
}

// privateService registers a service with its own token. The agent must use that token
// to update the catalog, even after a restart, and DNS must use a token that cannot
// read the service.
func privateService(u *user) {
	agent, s := u.pinToAgent().asserting(authorized), u.uniqueName("private")
	secret := agent.createToken(aclRule("service:" + s + ":write"))
	agent.withToken(secret).put("agent/service/register", object{"Name": s, "Check": object{"TTL": "1h", "Status": "passing"}})
	u.do("POST", "query", object{"Name": s, "Service": object{"Service": s}}).wantOK()
	u.do("POST", "query", object{"Name": s + "-open", "Token": u.rootToken, "Service": object{"Service": s}}).wantOK()
	u.eventually(fullSyncTimeout, func() { u.get("health/service/"+s+"?passing").wantField("#", 1) })
	u.asserting(authorized).dig(s+".service", dns.TypeA).wantStatus(404)
	u.asserting(authorized).dig(s+".query", dns.TypeA).wantStatus(404)
	u.put("catalog/register", object{"Node": s, "Address": "192.0.2.11", "Service": object{"Service": "on-" + s}})
	u.sleep(time.Second)
	u.asserting(authorized).dig(pick(u.rng, "on-"+s+".service", s+".node"), dns.TypeA).wantStatus(404)
	if r := agent.sendDNS("11.2.0.192.in-addr.arpa.", dns.TypePTR); strings.Contains(r.body, "private") {
		agent.failf("%v; the DNS token cannot read that node", r)
	}
	u.eventually(propagationTimeout, func() { u.withLocalAgents().dig(s+"-open.query", dns.TypeA).wantOK() })
	if r := agent.withToken(agent.createToken(`query_prefix "" { policy = "write" }`)).get("query"); strings.Contains(r.body, u.rootToken) {
		agent.failf("%v; the response reveals a query's token", r)
	}
	u.eventually(syncTimeout, func() { agent.withToken("").get("query/"+s+"-open/execute").wantField("Nodes.#", 1) })
	u.addPostcondition(agent.via, func(u *user) {
		id := u.random.UUID()
		u.viaAgent(agent.via).withToken(secret).put("agent/check/register", object{
			"Name": id, "ServiceID": s, "TTL": "1h", "Status": "passing",
		})
		u.eventually(fullSyncTimeout, func() { u.get("health/checks/"+s+"?filter=CheckID==`"+id+"`").wantField("#", 1) })
	})
}

// defaultToken checks that an agent uses its default token for requests without a
// token.
func defaultToken(u *user) {
	agent, s := u.pinToAgent().asserting(authorized), u.uniqueName("public")
	agent.withToken("").put("kv/"+s, "")
	agent.withToken(agent.createToken("")).get("kv/" + s).wantStatus(403)
	agent.withToken("").put("agent/service/register", object{"Name": s})
	u.eventually(fullSyncTimeout, func() { u.get("catalog/service/"+s).wantField("#", 1) })
}

// hiddenDeletions checks that ?changes reports only deletions of keys that the token can read.
func hiddenDeletions(u *user) {
	p := u.uniqueName("changes") + "/"
	secret := u.createToken(aclRule("key_prefix:"+p+":list") + aclRule("key:"+p+"hidden:deny"))
	index := u.put("txn", []object{kvOp("set", p+"hidden", ""), kvOp("set", p+"shown", "")}).field("Results.0.KV.ModifyIndex")
	u.put("txn", []object{kvOp("delete", p+"hidden", ""), kvOp("delete", p+"shown", "")})
	if r := u.withToken(secret).get("kv/" + p + "?recurse&changes&wait=1s&index=" + index); strings.Contains(r.body, "hidden") {
		u.asserting(authorized).failf("%v; the token cannot read that key", r)
	}
}

// tokenScope checks local tokens, and policies that are limited to one datacenter.
func tokenScope(u *user) {
	primary, secondary := u.inDC(u.dcs[0]).withLocalAgents().asserting(authorized), u.inDC(u.dcs[1]).withLocalAgents().asserting(authorized)
	name, key := u.uniqueName("scoped"), "kv/"+baselineKey
	everywhere := secondary.createPolicy(name, readAllRules) // stored in the primary
	primary.get("acl/policy/name/" + name).wantOK()
	limited := primary.put("acl/policy", object{"Name": name + "2", "Rules": readAllRules, "Datacenters": []string{"dc2"}}).field("ID")
	global := primary.put("acl/token", object{"Policies": []object{{"ID": limited}}}).field("SecretID")
	local := primary.put("acl/token", object{"Policies": everywhere, "Local": true}).field("SecretID")
	secondary.awaitReplication()
	primary.withToken(global).get(key).wantStatus(403)
	u.eventually(syncTimeout, func() { secondary.withToken(global).get(key).wantOK() })
	primary.withToken(local).get(key).wantOK()
	secondary.withToken(local).get(key).wantStatus(403)
	primary.withToken(local).get(key + "?dc=dc2").wantStatus(403)
	if !u.CopyTokens {
		return
	}
	u.eventually(syncTimeout, func() { secondary.get("acl/policy/name/" + name).wantOK() })
	local = secondary.put("acl/token", object{"Policies": everywhere, "Local": true}).field("SecretID")
	primary.withToken(local).get(key).wantStatus(403)
	secondary.asserting(durable).addPostcondition(nil, func(u *user) { u.withToken(local).get(key).wantOK() })
}

// login exchanges JWTs for tokens.
func login(u *user) {
	u = u.inDC(u.dcs[0]).withLocalAgents().asserting(authorized)
	name, seed := u.uniqueName("method"), u.random.Seed()
	key, b64 := ed25519.NewKeyFromSeed(seed[:]), base64.RawURLEncoding.EncodeToString
	// The last 32 bytes of an Ed25519 private key are the public key.
	jwks := must(json.Marshal(object{"keys": []object{{"kty": "OKP", "crv": "Ed25519", "x": b64(key[32:])}}}))
	method := func(issuer string) object {
		return object{"Name": name, "Type": "jwt", "MaxTokenTTL": "1h", "Config": object{
			"JWKSURL": u.external.setPage(name, http.StatusOK, string(jwks)), "BoundIssuer": issuer,
			"ClaimMappings": object{"sub": "name"}}}
	}
	logIn := func(issuer, subject string) *response {
		claims := must(json.Marshal(object{"iss": issuer, "sub": subject, "exp": time.Now().Add(time.Hour).Unix()}))
		signed := b64([]byte(`{"alg":"EdDSA"}`)) + "." + b64(claims)
		return u.withToken("").do("POST", "acl/login", object{
			"AuthMethod": name, "BearerToken": signed + "." + b64(ed25519.Sign(key, []byte(signed))),
		})
	}
	u.put("acl/auth-method", method("first"))
	u.put("acl/binding-rule", object{
		"AuthMethod": name, "Selector": "value.name != root", "BindType": "service", "BindName": "${value.name}",
	})
	logIn("first", "root").wantStatus(403)
	token := logIn("first", name).wantField("ServiceIdentities.*.ServiceName", name).wantField("Local", true)
	if token.field("ExpirationTime") == "" {
		u.failf("%v; want an expiration time", token)
	}
	u.withToken(token.field("SecretID")).get("catalog/service/baseline").wantField("#", 1)
	u.put("acl/auth-method/"+name, method("second"))
	for range 2 {
		logIn("first", name).wantStatus(403)
	}
	pick(u.rng,
		func() { u.withToken(token.field("SecretID")).do("POST", "acl/logout", nil).wantOK() },
		func() { u.delete("acl/auth-method/" + name) },
	)()
	u.asserting(revoked).addPostcondition(nil, func(u *user) { u.withToken(token.field("SecretID")).get("acl/token/self").wantStatus(403) })
}
