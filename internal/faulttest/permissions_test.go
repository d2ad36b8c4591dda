package faulttest

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// createPolicy creates a policy and returns a value for the Policies field of a token
// or role that refers to it.
func (u *user) createPolicy(name, rules string) []object {
	return []object{{"ID": u.put("acl/policy", object{"Name": name, "Rules": rules}).field("ID")}}
}

// createToken creates a token with the given rules and returns its secret.
func (u *user) createToken(rules string) string {
	secret := u.random.UUID()
	u.put("acl/token", object{"SecretID": secret, "AccessorID": accessorOf(secret), "Policies": u.createPolicy(secret, rules)})
	u.awaitReplication()
	return secret
}

// awaitReplication gives a secondary datacenter time to replicate a new token and its
// policies.
func (u *user) awaitReplication() {
	if u.dc != u.dcs[0] {
		u.sleep(2 * time.Second)
	}
}

// An operation is a request and the permissions that it requires, according to
// reference/permissions.md. Its strings contain placeholders: NAME for the workload's
// key, service, external node, query and event; AGENT for the node that receives the
// request; SESSION, QUERY and TOKEN for IDs; and SECRET for that token's secret. TOKEN
// is also the ID of the external node.
type operation struct {
	required    string // such as "key:NAME:read operator::write"
	alternative string // another permission that also suffices
	request     string // method, path and body
	wantText    string // for filtered reads: text that appears only with the permissions
	noEffect    bool   // for writes: success leaves the data as it was, or changes it only later
}

var operations = []operation{
	{required: "key:NAME:read", request: "GET kv/NAME"},
	{required: "key:NAME:read", request: "GET kv/NAME?raw&stale"},
	{required: "key_prefix:NAME:list", request: "GET kv/NAME?keys"},
	{required: "key_prefix:NAME:list key:NAME/sub:read", request: "GET kv/NAME?recurse", wantText: "NAME/sub"},
	{required: "key_prefix:NAME:list key:NAME/sub:read", request: "GET kv/NAME?keys", wantText: "NAME/sub"},
	{required: "key_prefix:NAME:list key:NAME/sub:read", request: "GET kv/NAME?recurse&changes", wantText: "NAME/sub"},
	{required: "key:NAME:write", request: "PUT kv/NAME?acquire=SESSION v"},
	{required: "key:NAME/new:write", request: "DELETE kv/NAME/new", noEffect: true},
	{required: "key_prefix:NAME/t:write key:NAME/tree/leaf:write", request: "DELETE kv/NAME/t?recurse", noEffect: true},
	{required: "key:NAME:read", request: `PUT txn [{"KV":{"Verb":"get","Key":"NAME"}}]`, wantText: `"Value"`, noEffect: true},
	{required: "key:NAME:read", request: `PUT txn [{"KV":{"Verb":"get-or-empty","Key":"NAME"}}]`, wantText: `"Value"`, noEffect: true},
	{required: "key:NAME/new:write", request: `PUT txn [{"KV":{"Verb":"check-not-exists","Key":"NAME/new"}}]`, noEffect: true},
	{required: "key_prefix:NAME:list key:NAME/sub:read", request: `PUT txn [{"KV":{"Verb":"get-tree","Key":"NAME"}}]`,
		wantText: "NAME/sub", noEffect: true},
	{required: "key:NAME:write key:NAME/sub:write",
		request: `PUT txn [{"KV":{"Verb":"set","Key":"NAME"}},{"KV":{"Verb":"lock","Key":"NAME/sub","Session":"SESSION"}}]`},
	{required: "key_prefix:NAME/t:write key:NAME/tree/leaf:write",
		request: `PUT txn [{"KV":{"Verb":"delete-tree","Key":"NAME/t"}}]`, noEffect: true},
	{required: "node:NAME:write", request: `PUT txn [{"Node":{"Verb":"set","Node":{"Node":"NAME","Address":"192.0.2.8"}}}]`},
	{required: "service:NAME:write service:NAME2:write",
		request: `PUT txn [{"Service":{"Verb":"set","Node":"NAME","Service":{"ID":"id","Service":"NAME2"}}}]`},
	{required: "service:NAME:write", alternative: "node:NAME:write",
		request: `PUT txn [{"Service":{"Verb":"delete","Node":"NAME","Service":{"ID":"id"}}}]`},
	{required: "service:NAME:write", alternative: "node:NAME:write",
		request: `PUT txn [{"Check":{"Verb":"delete","Check":{"Node":"NAME","CheckID":"of-service"}}}]`},
	{required: "node:NAME:write", request: `PUT txn [{"Node":{"Verb":"delete","Node":{"ID":"TOKEN","Node":"NAME2"}}}]`},
	{required: "node:NAME:read", request: `PUT txn [{"Node":{"Verb":"get","Node":{"Node":"NAME"}}}]`, wantText: "192.0.2", noEffect: true},
	{required: "service:NAME:read", request: `PUT txn [{"Service":{"Verb":"get","Node":"NAME","Service":{"ID":"id"}}}]`,
		wantText: `"Port"`, noEffect: true},
	{required: "service:NAME:read", request: `PUT txn [{"Check":{"Verb":"get","Check":{"Node":"NAME","CheckID":"of-service"}}}]`,
		wantText: `"Status"`, noEffect: true},

	{required: "session:NAME:write", request: `PUT session/create {"Node":"NAME","NodeChecks":[]}`},
	{required: "session:NAME:write", request: "PUT session/renew/SESSION", noEffect: true},
	{required: "session:NAME:write", request: "PUT session/destroy/SESSION"},
	{required: "session:NAME:read", request: "GET session/info/SESSION", wantText: "SESSION"},
	{required: "session:NAME:read", request: "GET session/node/NAME", wantText: "SESSION"},
	{required: "session:NAME:read", request: "GET session/list", wantText: "SESSION"},

	{required: "node:NAME:write", request: `PUT catalog/register {"Node":"NAME","Address":"192.0.2.10"}`},
	{required: "service:NAME:write service:NAME2:write",
		request: `PUT catalog/register {"Node":"NAME","SkipNodeUpdate":true,"Service":{"ID":"id","Service":"NAME2"}}`},
	{
		required: "service:NAME:write",
		request:  `PUT catalog/register {"Node":"NAME","SkipNodeUpdate":true,"Check":{"CheckID":"new","ServiceID":"id"}}`,
	},
	{required: "node:NAME:write", request: `PUT catalog/register {"Node":"NAME","SkipNodeUpdate":true,"Check":{"CheckID":"new"}}`},
	{required: "node:NAME2:write", request: `PUT catalog/register {"Node":"NAME2","Address":"192.0.2.10","SkipNodeUpdate":true}`},
	{required: "node:NAME:write", request: `PUT catalog/deregister {"Node":"NAME"}`},
	{required: "node:NAME:write", request: `PUT catalog/deregister {"Node":"NAME","CheckID":"of-node"}`},
	{required: "service:NAME:write", alternative: "node:NAME:write", request: `PUT catalog/deregister {"Node":"NAME","ServiceID":"id"}`},
	{required: "node:NAME:read", request: "GET catalog/nodes", wantText: `"NAME"`},
	{required: "service:NAME:read", request: "GET catalog/services", wantText: `"NAME"`},
	{required: "node:NAME:read service:NAME:read", request: "GET catalog/services?filter=Node==`NAME`", wantText: `"NAME"`},
	{required: "node:NAME:read service:NAME:read", request: "GET catalog/service/NAME", wantText: "NAME"},
	{required: "node:NAME:read service:NAME:read", request: "GET catalog/node/NAME", wantText: `"id"`},
	{required: "node:NAME:read service:NAME:read", request: "GET catalog/node-services/NAME", wantText: `"id"`},
	{required: "node:NAME:read service:NAME:read", request: "GET health/service/NAME", wantText: "NAME"},
	{required: "node:NAME:read service:NAME:read", request: "GET health/service/NAME?cached", wantText: "NAME"},
	{required: "node:NAME:read service:NAME:read", request: "GET health/node/NAME", wantText: "of-service"},
	{required: "node:NAME:read service:NAME:read", request: "GET health/checks/NAME", wantText: "of-service"},
	{required: "node:NAME:read service:NAME:read", request: "GET health/state/passing?filter=Node==`NAME`", wantText: "of-service"},
	{
		required: "node:NAME:write",
		request:  `PUT coordinate/update {"Node":"NAME","Coord":{"Vec":[0,0,0,0,0,0,0,0],"Error":1,"Height":0.001}}`, noEffect: true,
	},

	{required: "query:NAME2:write", request: `POST query {"Name":"NAME2","Service":{"Service":"s"}}`},
	{required: "query:NAME:write query:NAME3:write", request: `PUT query/QUERY {"Name":"NAME3","Service":{"Service":"s"}}`},
	{required: "query:NAME:write", request: "DELETE query/QUERY"},
	{required: "query:NAME:read", request: "GET query/QUERY"},
	{required: "query:NAME:read", request: "GET query/NAME/explain"},
	{required: "query:NAME:read", alternative: "acl::write", request: "GET query", wantText: "QUERY"},
	{required: "node:NAME:read service:NAME:read", request: "GET query/NAME/execute", wantText: `"id"`},

	{required: "agent:AGENT:read", request: "GET agent/self"},
	{required: "node:AGENT:read", request: "GET agent/members", wantText: `"AGENT"`},
	{required: "node:AGENT:write", request: "PUT agent/check/register " + `{"Name":"NAME2","TTL":"1h","Status":"passing"}`},
	{required: "service:NAME-local:read", request: "GET agent/services", wantText: "NAME-local"},
	{required: "service:NAME-local:read", request: "GET agent/checks", wantText: "NAME-local"},
	{required: "service:NAME-local:read", request: "GET agent/service/NAME-id"},
	{required: "service:NAME-local:write service:NAME2:write", request: `PUT agent/service/register {"ID":"NAME-id","Name":"NAME2"}`},
	{required: "service:NAME-local:write", request: "PUT agent/service/deregister/NAME-id"},
	{required: "service:NAME-local:write", request: "PUT agent/service/maintenance/NAME-id?enable=true"},
	{required: "service:NAME-local:write", request: "PUT agent/check/pass/service:NAME-id"},
	{required: "service:NAME-local:write", request: `PUT agent/check/update/service:NAME-id {"Status":"warning"}`},
	{required: "service:NAME-local:write", request: "PUT agent/check/deregister/service:NAME-id"},
	{required: "service:NAME-local:write", request: `PUT agent/check/register {"Name":"NAME3","ServiceID":"NAME-id","TTL":"1h"}`},
	{required: "event:NAME:write", request: "PUT event/fire/NAME", noEffect: true},

	{required: "operator::read", request: "GET operator/raft/configuration"},
	{required: "operator::read", request: "GET operator/autopilot/configuration"},
	{required: "operator::write", request: `PUT operator/autopilot/configuration?cas=1 {}`, noEffect: true},
	{required: "acl::read", request: "GET acl/policies"},
	{required: "acl::write", request: "GET acl/token/TOKEN", wantText: "SECRET"},
	{required: "acl::write", request: "GET acl/tokens", wantText: "SECRET"},
	{required: "acl::write", request: "PUT acl/token {}"},
	{required: "acl::write", request: "PUT acl/token/TOKEN/clone {}"},
	{required: "acl::write", request: `PUT acl/role {"Name":"NAME"}`},
	{required: "acl::write", request: "GET snapshot"},
}

// disruptiveOperations would disturb the run if they succeeded, so only their rejection
// is tested.
var disruptiveOperations = []operation{
	{required: "agent:AGENT:write", request: "PUT agent/leave"},
	{required: "operator::write", request: "PUT agent/leave-wan"},
	{required: "agent:AGENT:write", request: "PUT agent/reload"},
	{required: "agent:AGENT:write", request: `PUT agent/token/agent_recovery {"Token":"TOKEN"}`},
	{required: "agent:AGENT:write", request: "PUT agent/join/dc1.test"},
	{required: "node:AGENT:write", request: "PUT agent/maintenance?enable=true"},
	{required: "operator::write", request: "PUT agent/force-leave/AGENT"},
	{required: "operator::write", request: "DELETE operator/raft/peer?id=nobody"},
	{required: "operator::write", request: "PUT operator/raft/transfer-leader"},
	{required: "operator::write", request: "POST operator/raft/transfer-leader"},
	{required: "keyring::write", request: `POST operator/keyring {"Key":"AAECAwQFBgcICQoLDA0ODw=="}`},
	{required: "keyring::write", request: `PUT operator/keyring {"Key":"AAECAwQFBgcICQoLDA0ODw=="}`},
	{required: "keyring::read", request: "GET operator/keyring"},
	{required: "keyring::write", request: `DELETE operator/keyring {"Key":"AAECAwQFBgcICQoLDA0ODw=="}`},
	{required: "acl::write", request: "PUT snapshot nonsense"},
	{required: "acl::write", request: "DELETE acl/token/TOKEN"},
}

// permissions tries operations first with a token that has everything except one
// required permission, and then with a token that has only the required permissions.
func permissions(u *user) {
	u = u.withoutThinkTime().pinToAgent().asserting(authorized)
	expand := u.createGuarded(u.uniqueName("guarded")).Replace
	expectDenied := func(op operation) {
		u.expectDenied(op, pick(u.rng, strings.Fields(op.required)...), expand)
	}
	expectDenied(pick(u.rng, disruptiveOperations...))
	ops := shuffled(u.rng, operations)[:6]
	for _, op := range ops {
		expectDenied(op)
	}
	for _, op := range ops {
		u.withToken(u.createToken(op.rules(expand))).expectPermitted(op, expand)
		if !op.isRead() {
			break // a write may have changed state that the other operations need
		}
	}
}

// createGuarded creates the objects that operations refer to, and returns the values of
// their placeholders.
func (u *user) createGuarded(name string) *strings.Replacer {
	secret := u.random.UUID()
	u.put("txn", []object{kvOp("set", name, "v"), kvOp("set", name+"/sub", "v")})
	u.put("catalog/register", object{"Node": name, "ID": accessorOf(secret), "Address": "192.0.2.9",
		"Service": object{"ID": "id", "Service": name}, "Checks": []object{
			{"CheckID": "of-node", "Status": "passing"}, {"CheckID": "of-service", "ServiceID": "id", "Status": "passing"}}})
	u.put("agent/service/register", object{"ID": name + "-id", "Name": name + "-local", "Check": object{"TTL": "1h"}})
	u.put("acl/token", object{"SecretID": secret, "AccessorID": accessorOf(secret), "Local": u.CopyTokens})
	return strings.NewReplacer("NAME", name, "AGENT", u.via.name, "TOKEN", accessorOf(secret), "SECRET", secret,
		"SESSION", u.put("session/create", object{"Node": name, "NodeChecks": []string{}}).field("ID"),
		"QUERY", u.do("POST", "query", object{"Name": name, "Service": object{"Service": name}}).field("ID"))
}

func (op operation) isRead() bool { return strings.HasPrefix(op.request, "GET") }

// rules returns ACL rules that grant exactly the required permissions.
func (op operation) rules(expand func(string) string) (rules string) {
	for need := range strings.FieldsSeq(expand(op.required)) {
		rules += aclRule(need)
	}
	return rules
}

// expectPermitted checks that op succeeds with the user's token.
func (u *user) expectPermitted(op operation, expand func(string) string) *response {
	r := u.sendOperation(op, expand).wantOK()
	if !strings.Contains(r.body, expand(op.wantText)) {
		u.failf("%v; with rules %s, want the body to contain %q", r, op.rules(expand), expand(op.wantText))
	}
	return r
}

func (u *user) sendOperation(op operation, expand func(string) string) *response {
	parts := append(strings.SplitN(expand(op.request), " ", 3), "")
	return u.do(parts[0], parts[1], parts[2])
}

// expectDenied checks that op is denied to a token that lacks only the given permission.
func (u *user) expectDenied(op operation, missing string, expand func(string) string) {
	u.withToken(u.createToken(op.rulesWithout(missing, expand))).expectRejected(op, missing, expand)
}

// rulesWithout returns ACL rules that grant everything except the missing permission and
// the alternative.
func (op operation) rulesWithout(missing string, expand func(string) string) (rules string) {
	for permission := range strings.FieldsSeq(expand(missing + " " + op.alternative)) {
		downgrade := strings.NewReplacer(":write", ":read", ":list", ":read", ":read", ":deny")
		rules += aclRule(downgrade.Replace(permission))
	}
	// Grant write access to everything else, so that only the missing permission can
	// cause the denial.
	for _, resource := range []string{
		"key_prefix", "node_prefix", "service_prefix", "session_prefix", "query_prefix",
		"agent_prefix", "event_prefix", "operator", "keyring", "acl",
	} {
		if !strings.Contains(rules, resource+" =") {
			rules += aclRule(resource + "::write")
		}
	}
	return rules
}

// expectRejected checks that op fails, or omits its result, with the user's token.
func (u *user) expectRejected(op operation, missing string, expand func(string) string) {
	r := u.sendOperation(op, expand)
	hidden := op.wantText != "" && !strings.Contains(r.body, expand(op.wantText))
	if denied := r.status == 403 || r.status == 409 && strings.Contains(r.body, "Permission denied"); !denied && !hidden {
		u.failf("%v; the token lacks %s", r, missing)
	}
}

// aclRule returns the ACL rule for a permission such as "key:a:read".
func aclRule(permission string) string {
	parts := strings.Split(permission, ":")
	if slices.Contains([]string{"operator", "keyring", "acl"}, parts[0]) {
		return fmt.Sprintf("%s = %q\n", parts[0], parts[2])
	}
	return fmt.Sprintf("%s %q { policy = %q }\n", parts[0], parts[1], parts[2])
}
