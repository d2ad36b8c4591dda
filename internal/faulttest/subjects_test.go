package faulttest

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/miekg/dns"
)

// A subject is a piece of data that changes throughout a run. Every write gives it a new
// version number, which appears in the response of each of its views.
type subject struct {
	views  []view
	write  func(u *user, version int)
	remove func(u *user) // nil if the subject is never removed
}

// A view is one way to read a subject.
type view struct {
	path  string // under /v1/, or a DNS name
	qtype uint16 // 0 unless path is a DNS name
}

// subjects lists what the observers read. Each function prepares a subject in the user's
// datacenter. A subject without views does not apply there.
var subjects = []func(u *user) subject{
	keySubject, treeSubject, trackedKeySubject, nodeSubject, serviceSubject, checkSubject,
	healthHistorySubject, sessionSubject, querySubject, policySubject, roleSubject, tokenSubject,
}

func httpViews(paths ...string) (views []view) {
	for _, path := range paths {
		views = append(views, view{path: path})
	}
	return views
}

// marker returns the text that stands for a version in names and values.
func marker(version int) string { return fmt.Sprint("rev-", version) }

// versionPattern matches a marker, the flags of a key, or the port of an SRV record.
var versionPattern = regexp.MustCompile(`(?:rev-|"Flags":|^1 1 )(\d+)`)

// versionIn returns the highest version in a response's body, or absent if there is none.
func versionIn(body string) (version int) {
	if i := strings.Index(body, "rev-"); i >= 0 { // spares the regular expression most of a long list
		body = body[i:min(len(body), strings.LastIndex(body, "rev-")+len("rev-99999"))]
	}
	for _, match := range versionPattern.FindAllStringSubmatch(body, -1) {
		version = max(version, must(strconv.Atoi(match[1])))
	}
	return version
}

func keySubject(*user) subject {
	const key = "kv/observed/key"
	return subject{
		views:  httpViews(key, key+"?raw", "kv/observed/k?recurse"),
		write:  func(u *user, v int) { u.put(fmt.Sprint(key, "?flags=", v), marker(v)) },
		remove: func(u *user) { u.delete(key + pick(u.rng, "", "?recurse")) },
	}
}

func treeSubject(*user) subject {
	const prefix = "observed/tree/"
	return subject{
		views: httpViews("kv/"+prefix+"?keys", "kv/"+prefix+"?keys&separator=/", "kv/"+prefix+"?recurse"),
		write: func(u *user, v int) {
			u.put("txn", []object{kvOp("delete-tree", prefix, ""), kvOp("set", prefix+marker(v)+"/leaf", "")})
		},
		remove: func(u *user) { u.delete("kv/" + pick(u.rng, prefix, "observed/tr") + "?recurse") },
	}
}

func trackedKeySubject(u *user) subject {
	const prefix = "observed/history/"
	u.put("history/tracked/"+prefix, nil)
	return subject{
		views: httpViews("history/kv/"+prefix+"key?limit=1", "history/kv/"+prefix+"?recurse&limit=1"),
		write: func(u *user, v int) { u.put(fmt.Sprint("kv/", prefix, "key?flags=", v), "") },
	}
}

// registration returns a catalog registration for a node and a service of the same name.
func registration(name string) object {
	return object{"Node": name, "Address": "192.0.2.20", "Service": object{"Service": name}}
}

// withField returns a copy of o with one more field.
func withField(o object, name string, value any) object {
	result := object{name: value}
	for k, v := range o {
		if k != name {
			result[k] = v
		}
	}
	return result
}

func nodeSubject(*user) subject {
	const name = "observed-node"
	return subject{
		views: append(httpViews(
			"catalog/nodes?filter=Node==`"+name+"`", "catalog/node/"+name, "catalog/node-services/"+name,
			"catalog/service/"+name, "health/service/"+name,
		), view{name + ".node", dns.TypeTXT}),
		write: func(u *user, v int) {
			u.put("catalog/register", withField(registration(name), "NodeMeta", object{"version": marker(v)}))
		},
		remove: func(u *user) { u.put("catalog/deregister", object{"Node": name}) },
	}
}

func serviceSubject(u *user) subject {
	const name = "observed-service"
	u.do("POST", "query", object{"Name": name, "Service": object{"Service": name}}).wantOK()
	return subject{
		views: append(httpViews(
			"catalog/service/"+name, "health/service/"+name+"?passing", "health/service/"+name+"?tag=fixed",
			"catalog/node/"+name, "catalog/node-services/"+name, "catalog/services",
		), view{name + ".service", dns.TypeSRV}, view{"fixed." + name + ".service", dns.TypeSRV},
			view{name + ".query", dns.TypeSRV}),
		write: func(u *user, v int) {
			service := object{"Service": name, "Port": v, "Tags": []string{"fixed", marker(v)}}
			u.put("catalog/register", withField(registration(name), "Service", service))
		},
		remove: func(u *user) {
			u.put("catalog/deregister", object{"Node": name, "ServiceID": pick(u.rng, name, "")})
		},
	}
}

func checkSubject(*user) subject {
	const name = "observed-check"
	return subject{
		views: httpViews("health/checks/"+name, "health/node/"+name, "health/service/"+name,
			"health/state/any?filter=Node==`"+name+"`"),
		write: func(u *user, v int) {
			status := pick(u.rng, "passing", "warning", "critical")
			check := object{"CheckID": "c", "ServiceID": name, "Status": status, "Output": marker(v)}
			u.put("catalog/register", withField(registration(name), "Check", check))
		},
		remove: func(u *user) {
			u.put("catalog/deregister", pick(u.rng,
				object{"Node": name, "CheckID": "c"}, object{"Node": name, "ServiceID": name}, object{"Node": name}))
		},
	}
}

func healthHistorySubject(*user) subject {
	const name = "observed-history"
	return subject{
		views: httpViews("history/service/"+name+"?limit=1", "history/node/"+name+"?limit=1"),
		write: func(u *user, v int) {
			check := object{"CheckID": marker(v), "ServiceID": name}
			u.put("catalog/register", withField(registration(name), "Check", check))
		},
	}
}

func sessionSubject(*user) subject {
	const name = "observed-sessions"
	return subject{
		views: httpViews("session/node/"+name, "session/list"),
		write: func(u *user, v int) {
			u.put("catalog/register", registration(name))
			u.put("session/create", object{"Name": marker(v), "Node": name, "NodeChecks": []string{}})
		},
		remove: func(u *user) { u.put("catalog/deregister", object{"Node": name}) },
	}
}

func querySubject(u *user) subject {
	query := func(service string) object { return object{"Name": "observed", "Service": object{"Service": service}} }
	path := "query/" + u.do("POST", "query", query("none")).field("ID")
	return subject{
		views: httpViews(path, "query"),
		write: func(u *user, v int) { u.put(path, query(marker(v))) },
	}
}

func policySubject(u *user) subject {
	return aclSubject(u, "acl/policy", "ID", "acl/policies", "acl/policy/name/observed")
}

func roleSubject(u *user) subject {
	return aclSubject(u, "acl/role", "ID", "acl/roles", "acl/role/name/observed")
}

func tokenSubject(u *user) subject { return aclSubject(u, "acl/token", "AccessorID", "acl/tokens") }

// aclSubject creates an ACL object in the primary datacenter. Its description holds the
// version.
func aclSubject(u *user, endpoint, idField string, otherViews ...string) subject {
	if !u.hasACLs() || u.dc != u.dcs[0] {
		return subject{}
	}
	fields := object{"Name": "observed"}
	if endpoint == "acl/token" {
		fields = object{}
	}
	path := endpoint + "/" + u.put(endpoint, fields).field(idField)
	return subject{
		views: httpViews(append(otherViews, path)...),
		write: func(u *user, v int) { u.put(path, withField(fields, "Description", marker(v))) },
	}
}
