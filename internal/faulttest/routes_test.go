package faulttest

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"praetor/api"
	"praetor/internal/dev/testdepth"
	"praetor/internal/state"
)

// quietOperations complete the lists in permissions_test.go, so that every method of every
// route has an operation. Only TestEveryRoute runs them. Their additional placeholders are
// the IDs POLICY, ROLE and RULE, and INDEX, at which NAME/sub had its first value.
var quietOperations = []operation{
	{request: "GET agent/version", wantText: "HumanVersion"},
	{request: "GET status/leader", wantText: ":8300"},
	{request: "GET status/peers", wantText: ":8300"},
	{request: "GET catalog/datacenters", wantText: `"dc2"`},
	{request: "GET coordinate/datacenters", wantText: `"dc2"`},
	{request: "GET acl/replication", wantText: `"Enabled"`},
	{request: "GET acl/token/self", wantText: `"SecretID"`},
	{request: "GET acl/token/self?expanded", wantText: `"ExpandedPolicies"`},
	{request: "GET acl/explain", wantText: "AccessorID"},
	{required: "agent:AGENT:read", request: "GET acl/explain?as=dns", wantText: "AccessorID"},
	{required: "key:NAME:write", request: "GET acl/explain?resource=key&access=write&name=NAME", wantText: `"Allow":true`},
	{required: "key:NAME:write", request: `POST internal/acl/authorize [{"Resource":"key","Segment":"NAME","Access":"write"}]`,
		wantText: `"Allow":true`, noEffect: true},

	{required: "acl::read", request: "GET acl/token/TOKEN?expanded", wantText: "TOKEN"},
	{required: "acl::read", request: "GET acl/tokens?role=ROLE", wantText: "NAME-holder"},
	{required: "acl::read", request: "GET acl/tokens?servicename=NAME", wantText: "NAME-holder"},
	{required: "acl::write", request: `PUT acl/token/TOKEN {"Description":"NAME2"}`, wantText: "NAME2"},
	{required: "acl::write", request: "DELETE acl/token/TOKEN"},
	{required: "acl::read", request: "GET acl/policy/POLICY", wantText: "NAME"},
	{required: "acl::read", request: "GET acl/policy/name/NAME", wantText: "POLICY"},
	{required: "acl::write", request: `PUT acl/policy/POLICY {"Name":"NAME2"}`, wantText: "NAME2"},
	{required: "acl::write", request: "DELETE acl/policy/POLICY"},
	{required: "acl::read", request: "GET acl/roles?policy=POLICY", wantText: "ROLE"},
	{required: "acl::read", request: "GET acl/role/ROLE", wantText: "POLICY"},
	{required: "acl::read", request: "GET acl/role/name/NAME-role", wantText: "ROLE"},
	{required: "acl::write", request: "DELETE acl/role/ROLE"},
	{required: "acl::read", request: "GET acl/templated-policies", wantText: "builtin/dns"},
	{required: "acl::read", request: "GET acl/templated-policy/name/builtin/service", wantText: "Schema"},
	{required: "acl::read", request: `POST acl/templated-policy/preview/builtin/service {"Name":"NAME"}`,
		wantText: "NAME-sidecar-proxy", noEffect: true},
	{required: "acl::read", request: "GET acl/auth-methods", wantText: "NAME"},
	{required: "acl::read", request: "GET acl/auth-method/NAME", wantText: "JWKSURL"},
	{required: "acl::write", request: `PUT acl/auth-method {"Name":"NAME2",` + methodFields + "}", wantText: "NAME2"},
	{required: "acl::write", request: "DELETE acl/auth-method/NAME"},
	{required: "acl::read", request: "GET acl/binding-rules?authmethod=NAME", wantText: "RULE"},
	{required: "acl::read", request: "GET acl/binding-rule/RULE", wantText: "NAME"},
	{required: "acl::write", request: `PUT acl/binding-rule/RULE {"AuthMethod":"NAME","BindType":"role","BindName":"NAME2"}`},
	{required: "acl::write", request: "DELETE acl/binding-rule/RULE"},

	{required: "agent:AGENT:read", request: "GET agent/metrics", wantText: "consul.http.blocking_queries"},
	{required: "agent:AGENT:read", request: "GET agent/metrics?format=prometheus", wantText: "# TYPE consul_"},
	{required: "agent:AGENT:read", request: "HEAD agent/metrics/stream", noEffect: true},
	{required: "agent:AGENT:read", request: "HEAD agent/monitor", noEffect: true},
	{required: "operator::read", request: "GET agent/host", wantText: "Memory"},
	{required: "node:NAME:read service:NAME-ill:read", request: "GET agent/status?service=NAME-ill", wantText: "of-ill"},
	{required: "service:NAME-local:read", request: "GET agent/health/service/id/NAME-id", wantText: "NAME-local"},
	{required: "service:NAME-local:read", request: "GET agent/health/service/name/NAME-local?format=text", wantText: "passing"},
	{required: "service:NAME-local:write", request: "PUT agent/check/warn/service:NAME-id"},
	{required: "service:NAME-local:write", request: "PUT agent/check/fail/service:NAME-id?note=down"},
	{required: "event:NAME:read", request: "GET event/list", wantText: "NAME"},

	{required: "node:NAME:read", request: "GET coordinate/nodes", wantText: `"NAME"`},
	{required: "node:NAME:read", request: "GET coordinate/node/NAME", wantText: `"NAME"`},
	{required: "node:NAME:read", request: "GET catalog/nodes?near=NAME", wantText: `"NAME"`},
	{required: "node:NAME:read service:NAME:read", request: "GET internal/ui/services", wantText: `"Name":"NAME"`},
	{required: "node:NAME:read", request: "GET internal/ui/nodes", wantText: `"NAME"`},
	{required: "node:s11:read", request: "GET internal/ui/gossip", wantText: `"s11"`},

	{required: "node:NAME:read service:NAME:read", request: "GET history/health?since=1h", wantText: `"ServiceName":"NAME","CheckID"`},
	{required: "node:NAME:read service:NAME:read", request: "GET history/service/NAME", wantText: "of-node"},
	{required: "node:NAME:read service:NAME:read", request: "GET history/node/NAME", wantText: "of-service"},
	{required: "key:NAME/sub:read", request: "GET history/kv/NAME/sub", wantText: `"Previous":{`},
	{required: "key_prefix:NAME:list key:NAME/sub:read", request: "GET history/kv/NAME?recurse", wantText: "NAME/sub"},
	{required: "key:NAME/:read", request: "GET history/tracked", wantText: "NAME/"},
	{required: "key_prefix:NAME2:write key:NAME2/leaf:write", request: "PUT history/tracked/NAME2"},
	{required: "key_prefix:NAME/:write key:NAME/sub:write operator::write", request: "DELETE history/tracked/NAME/"},
	{required: "key:NAME/sub:write operator::write", request: "DELETE history/kv/NAME/sub"},
	{required: "key_prefix:NAME/:write key:NAME/sub:write operator::write", request: "DELETE history/kv/NAME/?recurse"},
	{required: "key:NAME/sub:write", request: "PUT history/revert/NAME/sub?to=INDEX"},
	{required: "key_prefix:NAME/:write key:NAME/sub:write", request: "PUT history/revert/NAME/?recurse&to=INDEX"},
	{required: "key:NAME/sub:write", request: "PUT history/revert/NAME/sub?to=INDEX&dry-run", noEffect: true},

	{required: "operator::read", request: "GET operator/autopilot/health", wantText: `"Healthy":true`},
	{required: "operator::read", request: "GET operator/autopilot/state", wantText: `"Voters"`},
	{required: "operator::read", request: "GET operator/usage?global", wantText: `"dc1"`},
	{required: "operator::read", request: "GET operator/wan", wantText: "s21"},
	{required: "operator::read", request: "GET operator/datacenters", wantText: "dc2"},
	{required: "keyring::read", request: "GET operator/keyring", wantText: "PrimaryKeys"},
}

const methodFields = `"Type":"jwt","Config":{"JWKSURL":"http://issuer.test/keys"}`

// routesTestedElsewhere names the test of each method that needs no permission, but a
// cluster in a particular state.
var routesTestedElsewhere = map[string]any{
	"PUT /v1/acl/bootstrap":               promoteUnreplicated,
	"POST /v1/acl/login":                  login,
	"POST /v1/acl/logout":                 login,
	"PUT /v1/operator/datacenter/accept/": rebuildDatacenter,
}

var apiRoutes = api.New(api.Config{}).Routes()

// route returns the method and the route that serve op.
func (op operation) route() (method string, route api.Route) {
	words := strings.FieldsFunc(op.request, func(r rune) bool { return r == ' ' || r == '?' })
	for _, r := range apiRoutes {
		path := "/v1/" + words[1]
		if r.Path == path {
			route = r
			break
		}
		if strings.HasSuffix(r.Path, "/") && strings.HasPrefix(path+"/", r.Path) && len(r.Path) > len(route.Path) {
			route = r
		}
	}
	return strings.Replace(words[0], "HEAD", "GET", 1), route
}

func TestEveryRouteHasAnOperation(t *testing.T) {
	covered := map[string]bool{}
	for _, op := range slices.Concat(operations, quietOperations, disruptiveOperations) {
		method, route := op.route()
		covered[method+" "+route.Path] = true
	}
	for _, r := range apiRoutes {
		for _, m := range r.Methods {
			if name := m.Name + " " + r.Path; !covered[name] && routesTestedElsewhere[name] == nil {
				t.Errorf("add a request for %s to quietOperations", name)
			}
		}
	}
}

// TestEveryRoute sends every operation to the leader, a follower, a client agent and a client
// agent in another datacenter: first without each of its permissions, and then with them.
func TestEveryRoute(t *testing.T) {
	l := layout{Servers: []int{3, 1}, Encryption: "key", DownPolicy: "deny"}
	runScript(t, l, func(in *incident) {
		in.operator.setUp()
		in.leader = in.findLeader()
		in.user = in.asserting(authorized)
		entries := []*node{in.leader, without(in.dc.servers, in.leader)[0], in.dc.nodes[3], in.dcs[1].nodes[1]}
		shared := in.newRouteTrials("shared", entries)
		for i, op := range slices.Concat(operations, quietOperations) {
			if op.isRead() {
				tryCase(t, op.request, func() { tryRead(op, op.applicable(shared)) })
				continue
			}
			// Each write needs new objects, so the default depth tries only one agent.
			trials := op.applicable(shared)
			for j, trial := range testdepth.Pick(nil, trials[i%len(trials):][:1], trials) {
				name := fmt.Sprint("op-", i, "-", j, "-x")
				tryCase(t, op.request, func() { in.newRouteTrial(name, trial.via).tryWrite(op) })
			}
		}
		for _, op := range disruptiveOperations {
			for _, trial := range op.applicable(shared) {
				tryCase(t, op.request, func() { trial.tryDenied(op) })
			}
		}
		for _, trial := range shared {
			trial.tryWrongMethods()
		}
	})
}

// A routeTrial is a user who sends operations on the first datacenter's data to one agent.
type routeTrial struct {
	*user
	leader *node
	expand func(string) string
}

// applicable omits the trials in another datacenter if op does not leave its agent.
func (op operation) applicable(trials []routeTrial) []routeTrial {
	_, route := op.route()
	return slices.DeleteFunc(slices.Clone(trials), func(t routeTrial) bool { return route.Local && t.via.dc != t.dc })
}

// newRouteTrial creates the objects that operations refer to.
func (in *incident) newRouteTrial(name string, entry *node) routeTrial {
	u := in.viaAgent(entry)
	if entry.dc != in.dc {
		u = in.viaAgent(in.leader)
	}
	u.put("history/tracked/"+name+"/", nil)
	expand := u.createGuarded(name).Replace
	index := u.get("kv/" + name + "/sub").field("0.ModifyIndex")
	u.put("kv/"+name+"/sub", "w")
	policy := u.createPolicy(name, "")
	role := u.put("acl/role", object{"Name": name + "-role", "Policies": policy}).field("ID")
	u.put("acl/auth-method", `{"Name":"`+name+`",`+methodFields+"}")
	rule := u.put("acl/binding-rule", object{"AuthMethod": name, "BindType": "role", "BindName": name}).field("ID")
	more := strings.NewReplacer("POLICY", policy[0]["ID"].(string), "ROLE", role, "RULE", rule, "INDEX", index)
	u.via = entry
	return routeTrial{u, in.leader, func(s string) string { return expand(more.Replace(s)) }}
}

// newRouteTrials returns one trial for each agent, on the same objects. It also creates those
// that only reads refer to.
func (in *incident) newRouteTrials(name string, entries []*node) (trials []routeTrial) {
	first := in.newRouteTrial(name, entries[0])
	for _, n := range entries {
		expand := func(s string) string { return first.expand(strings.ReplaceAll(s, "AGENT", n.name)) }
		trials = append(trials, routeTrial{first.copyWith(func(v *user) { v.via = n }), in.leader, expand})
		if n.dc == in.dc {
			in.viaAgent(n).put("agent/service/register", expand(`{"ID":"NAME-id","Name":"NAME-local","Check":{"TTL":"1h"}}`))
			in.viaAgent(n).put(expand("agent/check/pass/service:NAME-id"), nil)
		}
	}
	for _, request := range []string{
		`PUT acl/token {"Description":"NAME-holder","Roles":[{"ID":"ROLE"}],"ServiceIdentities":[{"ServiceName":"NAME"}]}`,
		`PUT catalog/register {"Node":"NAME","SkipNodeUpdate":true,"Service":{"Service":"NAME-ill"},
			"Check":{"CheckID":"of-ill","ServiceID":"NAME-ill","Status":"critical"}}`,
		`PUT coordinate/update {"Node":"NAME","Coord":{"Vec":[0,0,0,0,0,0,0,0],"Error":1,"Height":0.001}}`,
		"PUT event/fire/NAME",
	} {
		first.sendOperation(operation{request: request}, first.expand).wantOK()
	}
	in.await(in.leader, "GET", "coordinate/node/"+name, 200)
	for _, t := range trials[:3] {
		in.await(t.via, "GET", "event/list", 200, name)
	}
	return trials
}

// timeVarying lists the routes whose responses differ from one request to the next.
var timeVarying = []string{
	"/v1/snapshot", "/v1/operator/usage", "/v1/operator/autopilot/health", "/v1/operator/autopilot/state", "/v1/operator/wan",
	"/v1/coordinate/datacenters", "/v1/coordinate/nodes", "/v1/catalog/datacenters", "/v1/operator/keyring",
}

// tryRead checks the permissions of a read, and that every agent returns the same response.
func tryRead(op operation, trials []routeTrial) {
	_, route := op.route()
	if route.Local {
		for _, t := range trials {
			t.tryDenied(op)
			t.withToken(t.createToken(op.rules(t.expand))).expectPermitted(op, t.expand)
		}
		return
	}
	first := trials[0]
	for missing := range strings.FieldsSeq(op.required) {
		secret := first.createToken(op.rulesWithout(missing, first.expand))
		for _, t := range trials {
			t.withToken(secret).expectRejected(op, missing, t.expand)
		}
	}
	secret := first.createToken(op.rules(first.expand))
	first.sleep(settleTime) // for the reads that a follower serves itself
	want := first.withToken(secret).expectPermitted(op, first.expand)
	for _, t := range trials[1:] {
		got := t.withToken(secret).expectPermitted(op, t.expand)
		if !slices.Contains(timeVarying, route.Path) && !strings.HasSuffix(op.request, "expanded") {
			got.wantBody(strings.TrimSpace(want.body))
			got.wantHeader(filteredHeader, want.header.Get(filteredHeader))
		}
	}
}

const filteredHeader = "X-Consul-Results-Filtered-By-ACLs"

// tryDenied checks that op is rejected without each of its permissions, and changes nothing.
func (t routeTrial) tryDenied(op operation) {
	for missing := range strings.FieldsSeq(op.required) {
		u, before := t.withToken(t.createToken(op.rulesWithout(missing, t.expand))), t.data()
		u.expectRejected(op, missing, t.expand)
		if after := t.data(); after != before {
			t.failf("%s was denied, but changed\n%s\nto\n%s", op.request, before, after)
		}
	}
}

// tryWrite checks that op has an effect only with its permissions.
func (t routeTrial) tryWrite(op operation) {
	t.tryDenied(op)
	u, before := t.withToken(t.createToken(op.rules(t.expand))), t.data()
	r := u.expectPermitted(op, t.expand)
	if after := t.data(); (after == before) != op.noEffect {
		t.failf("%v; with noEffect %v, the data went from\n%s\nto\n%s", r, op.noEffect, before, after)
	}
}

// data describes everything that the trial's operations can change. It reads the catalog
// through the API, because the agents keep updating their coordinates.
func (t routeTrial) data() string {
	v, _ := t.leader.process.Load().agent.Replica()
	keys, index := v.KeyHistory("", true, state.HistoryQuery{Limit: 1}, nil)
	prefixes, _ := v.TrackedPrefixes(nil)
	data := fmt.Sprintln(v.KV.Hash(), v.ACL.Index, v.Autopilot, keys, index, len(prefixes))
	for _, path := range []string{
		"catalog/node/NAME", "catalog/node/NAME2", "health/node/NAME", "query/NAME/explain", "query/NAME2/explain",
		"agent/services?filter=ID==`NAME-id`", "agent/checks?filter=CheckID+contains+`NAME`",
	} {
		data += t.get(t.expand(path)).body
	}
	return data
}

// tryWrongMethods checks that each route lists its methods, and rejects the others.
func (t routeTrial) tryWrongMethods() {
	for _, route := range apiRoutes {
		if route.Local && t.via.dc != t.dc {
			continue
		}
		path := strings.TrimPrefix(route.Path, "/v1/")
		for _, method := range []string{"GET", "PUT", "POST", "DELETE"} {
			if slices.ContainsFunc(route.Methods, func(m api.Method) bool { return m.Name == method }) {
				continue
			}
			r := t.do(method, path, nil).wantStatus(405)
			if allow := r.header.Get("Allow"); !strings.Contains(allow, route.Methods[0].Name) {
				t.failf("%v; Allow is %q", r, allow)
			}
		}
	}
}

// settleTime is how long followers may take to apply a write in a cluster without latency.
const settleTime = 60 * time.Millisecond
