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

// revocationSlack is the allowance for in-flight requests, added to acl.token_ttl.
const revocationSlack = 2 * time.Second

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
		immediate := probe == 0 && u.dc == u.dcs[0]
		overdue := r.sent.Sub(revokedAt) > tokenTTL+revocationSlack
		limitApplies := u.DownPolicy == "deny" || u.stableFrom(r.sent.Add(-tokenTTL-revocationSlack))
		if accepted && !immediate && overdue && limitApplies && u.DownPolicy == "async-cache" { // the first use only triggers the refresh
			u.sleep(time.Second)
			r, accepted = u.probeToken(probe)
			limitApplies = u.stableFrom(r.sent.Add(-tokenTTL - revocationSlack))
		}
		if accepted && (immediate || overdue && limitApplies) {
			u.asserting(revoked).failf("%v; the token was revoked %v earlier", r, r.sent.Sub(revokedAt))
		}
	}
}

// revocation revokes a token's permissions after agents have cached the token.
func revocation(u *user) {
	u = u.in(u.dcs[0]).locally().withoutDelay()
	name := u.uniqueName("revoked")
	policy := u.createPolicy(name, readAllRules)
	role := u.put("acl/role", object{"Name": name, "Policies": policy}).field("ID")
	token := u.put("acl/token", object{"Roles": []object{{"ID": role}}})
	secret, accessor := token.field("SecretID"), token.field("AccessorID")
	agents := shuffled(u.rng, u.nodes)[:3]
	atEach := func(u *user, f func(*user)) {
		u.concurrently(len(agents), func(u *user, i int) { f(u.at(agents[i]).as(secret)) })
	}
	u.sleep(2 * time.Second)
	atEach(u, func(u *user) {
		for probe := range tokenProbes {
			if r, accepted := u.probeToken(probe); !accepted && u.stableFrom(token.sent) {
				u.asserting(authorized).failf("%v; the token should permit this request", r)
			}
		}
	})
	u.sleep(between(u.rng, 0, tokenTTL))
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
			u.sleep(tokenTTL/2 + revocationSlack)
		}
		u.expectRevoked(revokedAt)
	})
	u.addPostcondition(nil, func(u *user) { u.at(u.pickRunning(u.nodes)).as(secret).expectRevoked(revokedAt) })
}

// revokeWatcher deletes a token that a blocking query is using. The query must not see
// writes made after the revocation time limit.
func revokeWatcher(u *user) {
	u = u.in(u.dcs[0]).locally().withoutDelay().asserting(revoked)
	s, secret := u.uniqueName("watched"), u.createToken(readAllRules)
	write := func(value string) {
		u.put("kv/"+s, value)
		u.put("catalog/register", object{"Node": s, "Address": "192.0.2.8", "Service": object{"Service": s, "Tags": []string{value}}})
	}
	write("public")
	path := pick(u.rng, "kv/"+s+"?raw", "kv/"+s+"?raw&stale", "health/service/"+s+"?leader", "health/service/"+s+"?cached")
	before := u.get(path)
	u.concurrently(2, func(v *user, i int) {
		if i == 1 {
			u.sleep(time.Second)
			u.delete("acl/token/" + accessorOf(secret))
			u.sleep(tokenTTL + revocationSlack)
			write("secret")
			return
		}
		r := v.as(secret).send("GET", fmt.Sprint(path, "&wait=20s&index=", before.index()), nil)
		if strings.Contains(r.body, "secret") && r.status == 200 && (u.DownPolicy == "deny" || u.stableFrom(before.sent) && u.DownPolicy != "async-cache") {
			v.failf("%v; the token was deleted before this value was written", r)
		}
	})
}

func tokenLifecycle(u *user) {
	u = u.in(u.dcs[0]).locally().asserting(authorized)
	name := u.uniqueName("lifecycle")
	policy := u.createPolicy(name, rule("key:"+name+":write"))
	token := u.put("acl/token", object{"Policies": policy, "ServiceIdentities": []object{{"ServiceName": name}}})
	secret, accessor := token.field("SecretID"), token.field("AccessorID")
	u.as(secret).get("acl/token/self").has("AccessorID", accessor)
	u.as(secret).put("kv/"+name, "")
	u.as("").get("kv/" + name).wantStatus(403)
	u.as("").get("kv/" + name + "?token=" + secret).ok()
	u.as(secret).get("kv/" + name + "?token=" + accessor).wantStatus(403)
	u.do("PUT", "acl/bootstrap", nil).wantStatus(403)

	clone := u.put("acl/token/"+accessor+"/clone", object{}).field("SecretID")
	u.put("acl/token/"+accessor, object{"Description": "emptied"}).has("SecretID", secret)
	u.as(secret).get("kv/" + name).wantStatus(403)
	u.as(clone).do("POST", "acl/logout", nil).wantStatus(403)
	u.get(fmt.Sprint("acl/tokens?policy=", policy[0]["ID"])).has("*.SecretID", clone)
	u.as(clone).put("catalog/register", object{"Node": "baseline", "SkipNodeUpdate": true, "Service": object{"Service": name}})
	u.asserting(durable).addPostcondition(nil, func(u *user) { u.as(clone).get("kv/" + name).ok() })
}

func tokenExpiry(u *user) {
	u = u.in(u.dcs[0]).locally().withoutDelay().asserting(revoked)
	token := u.put("acl/token", object{"Policies": u.createPolicy(u.uniqueName("expiring"), readAllRules), "ExpirationTTL": "1m"})
	secrets := []string{token.field("SecretID"), u.put("acl/token/"+token.field("AccessorID")+"/clone", object{}).field("SecretID")}
	agents := shuffled(u.rng, u.nodes)[:3]
	u.concurrently(len(agents), func(u *user, i int) {
		u = u.at(agents[i]).as(pick(u.rng, secrets...))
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
	u = u.at(nodes[0]).asserting(authorized)
	recovery := u.as("recover-" + nodes[0].name)
	if r := recovery.send("GET", "agent/members", nil); nodes[0].hasRecoveryToken() && r.status != 0 && r.status != 200 {
		u.failf("%v; the recovery token should work without a server", r)
	}
	for _, r := range []*response{
		recovery.send("GET", "kv/"+baselineKey, nil), recovery.at(nodes[1]).send("GET", "agent/self", nil),
		recovery.send("PUT", "agent/service/register", object{"Name": u.uniqueName("intruder")}),
		u.as("").send("GET", "agent/self", nil), u.as(u.random.UUID()).send("GET", "agent/self", nil),
		u.as("").send("PUT", "kv/"+u.uniqueName("anonymous"), ""), u.as(u.random.UUID()).send("GET", "kv/"+baselineKey+"?stale", nil),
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
	secret := agent.createToken(rule("service:" + s + ":write"))
	agent.as(secret).put("agent/service/register", object{"Name": s, "Check": object{"TTL": "1h", "Status": "passing"}})
	u.do("POST", "query", object{"Name": s, "Service": object{"Service": s}}).ok()
	u.do("POST", "query", object{"Name": s + "-open", "Token": u.root, "Service": object{"Service": s}}).ok()
	u.eventually(fullSyncTimeout, func() { u.get("health/service/"+s+"?passing").has("#", 1) })
	u.asserting(authorized).dig(s+".service", dns.TypeA).wantStatus(404)
	u.asserting(authorized).dig(s+".query", dns.TypeA).wantStatus(404)
	u.put("catalog/register", object{"Node": s, "Address": "192.0.2.11", "Service": object{"Service": "on-" + s}})
	u.sleep(time.Second)
	u.asserting(authorized).dig(pick(u.rng, "on-"+s+".service", s+".node"), dns.TypeA).wantStatus(404)
	if r := agent.sendDNS("11.2.0.192.in-addr.arpa.", dns.TypePTR); strings.Contains(r.body, "private") {
		agent.failf("%v; the DNS token cannot read that node", r)
	}
	u.eventually(propagationTimeout, func() { u.locally().dig(s+"-open.query", dns.TypeA).ok() })
	if r := agent.as(agent.createToken(`query_prefix "" { policy = "write" }`)).get("query"); strings.Contains(r.body, u.root) {
		agent.failf("%v; the response reveals a query's token", r)
	}
	u.eventually(syncTimeout, func() { agent.as("").get("query/"+s+"-open/execute").has("Nodes.#", 1) })
	u.addPostcondition(agent.via, func(u *user) {
		id := u.random.UUID()
		u.at(agent.via).as(secret).put("agent/check/register", object{"Name": id, "ServiceID": s, "TTL": "1h", "Status": "passing"})
		u.eventually(fullSyncTimeout, func() { u.get("health/checks/"+s+"?filter=CheckID==`"+id+"`").has("#", 1) })
	})
}

// defaultToken checks that an agent uses its default token for requests without a
// token.
func defaultToken(u *user) {
	agent, s := u.pinToAgent().asserting(authorized), u.uniqueName("public")
	agent.as("").put("kv/"+s, "")
	agent.as(agent.createToken("")).get("kv/" + s).wantStatus(403)
	agent.as("").put("agent/service/register", object{"Name": s})
	u.eventually(fullSyncTimeout, func() { u.get("catalog/service/"+s).has("#", 1) })
}

// hiddenDeletions checks that ?changes reports only deletions of keys that the token can read.
func hiddenDeletions(u *user) {
	p := u.uniqueName("changes") + "/"
	secret := u.createToken(rule("key_prefix:"+p+":list") + rule("key:"+p+"hidden:deny"))
	index := u.put("txn", []object{kvOp("set", p+"hidden", ""), kvOp("set", p+"shown", "")}).field("Results.0.KV.ModifyIndex")
	u.put("txn", []object{kvOp("delete", p+"hidden", ""), kvOp("delete", p+"shown", "")})
	if r := u.as(secret).get("kv/" + p + "?recurse&changes&wait=1s&index=" + index); strings.Contains(r.body, "hidden") {
		u.asserting(authorized).failf("%v; the token cannot read that key", r)
	}
}

// tokenScope checks local tokens, and policies that are limited to one datacenter.
func tokenScope(u *user) {
	primary, secondary := u.in(u.dcs[0]).locally().asserting(authorized), u.in(u.dcs[1]).locally().asserting(authorized)
	name, key := u.uniqueName("scoped"), "kv/"+baselineKey
	everywhere := secondary.createPolicy(name, readAllRules) // stored in the primary
	primary.get("acl/policy/name/" + name).ok()
	limited := primary.put("acl/policy", object{"Name": name + "2", "Rules": readAllRules, "Datacenters": []string{"dc2"}}).field("ID")
	global := primary.put("acl/token", object{"Policies": []object{{"ID": limited}}}).field("SecretID")
	local := primary.put("acl/token", object{"Policies": everywhere, "Local": true}).field("SecretID")
	secondary.awaitReplication()
	primary.as(global).get(key).wantStatus(403)
	u.eventually(syncTimeout, func() { secondary.as(global).get(key).ok() })
	primary.as(local).get(key).ok()
	secondary.as(local).get(key).wantStatus(403)
	primary.as(local).get(key + "?dc=dc2").wantStatus(403)
	if !u.CopyTokens {
		return
	}
	u.eventually(syncTimeout, func() { secondary.get("acl/policy/name/" + name).ok() })
	local = secondary.put("acl/token", object{"Policies": everywhere, "Local": true}).field("SecretID")
	primary.as(local).get(key).wantStatus(403)
	secondary.asserting(durable).addPostcondition(nil, func(u *user) { u.as(local).get(key).ok() })
}

// login exchanges JWTs for tokens.
func login(u *user) {
	u = u.in(u.dcs[0]).locally().asserting(authorized)
	name, seed := u.uniqueName("method"), u.random.Seed()
	key, b64 := ed25519.NewKeyFromSeed(seed[:]), base64.RawURLEncoding.EncodeToString
	jwks := must(json.Marshal(object{"keys": []object{{"kty": "OKP", "crv": "Ed25519", "x": b64(key[32:])}}}))
	method := func(issuer string) object {
		return object{"Name": name, "Type": "jwt", "MaxTokenTTL": "1h", "Config": object{
			"JWKSURL": u.app.serve(name, http.StatusOK, string(jwks)), "BoundIssuer": issuer, "ClaimMappings": object{"sub": "name"}}}
	}
	logIn := func(issuer, subject string) *response {
		claims := must(json.Marshal(object{"iss": issuer, "sub": subject, "exp": time.Now().Add(time.Hour).Unix()}))
		signed := b64([]byte(`{"alg":"EdDSA"}`)) + "." + b64(claims)
		return u.as("").do("POST", "acl/login", object{"AuthMethod": name, "BearerToken": signed + "." + b64(ed25519.Sign(key, []byte(signed)))})
	}
	u.put("acl/auth-method", method("first"))
	u.put("acl/binding-rule", object{"AuthMethod": name, "Selector": "value.name != root", "BindType": "service", "BindName": "${value.name}"})
	logIn("first", "root").wantStatus(403)
	token := logIn("first", name).has("ServiceIdentities.*.ServiceName", name).has("Local", true)
	if token.field("ExpirationTime") == "" {
		u.failf("%v; want an expiration time", token)
	}
	u.as(token.field("SecretID")).get("catalog/service/baseline").has("#", 1)
	u.put("acl/auth-method/"+name, method("second"))
	for range 2 {
		logIn("first", name).wantStatus(403)
	}
	pick(u.rng,
		func() { u.as(token.field("SecretID")).do("POST", "acl/logout", nil).ok() },
		func() { u.delete("acl/auth-method/" + name) },
	)()
	u.asserting(revoked).addPostcondition(nil, func(u *user) { u.as(token.field("SecretID")).get("acl/token/self").wantStatus(403) })
}
