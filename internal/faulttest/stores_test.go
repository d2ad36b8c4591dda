package faulttest

import (
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"praetor/catalog"
	"praetor/internal/state"
)

// A storeCase writes to one table of the replicated state. MARK in the write stands for a
// number that is new each time, and that all the reads then show.
type storeCase struct {
	table string // a field of state.View, or Catalog and a field of its tables
	write string // method, path and body
	reads string // paths, separated by spaces
}

const storeNode = `PUT catalog/register {"Node":"stored","Address":"192.0.2.7",`

var storeCases = []storeCase{
	{"KV", "PUT kv/stored/key?flags=MARK", "kv/stored/key kv/stored?recurse"},
	{"KV", "PUT kv/stored-new/MARK", "kv/stored-new/?keys kv/?keys"},
	{"KV", `PUT session/create {"Name":"MARK","Node":"stored","NodeChecks":[]}`, "session/list session/node/stored"},
	{"Catalog.nodes", storeNode + `"NodeMeta":{"m":"MARK"}}`, "catalog/nodes catalog/node/stored catalog/node-services/stored " +
		"catalog/service/stored health/service/stored health/service/stored?cached internal/ui/nodes"},
	{"Catalog.services", storeNode + `"SkipNodeUpdate":true,"Service":{"Service":"stored","Tags":["t","MARK"]}}`,
		"catalog/services catalog/services?cached catalog/service/stored catalog/service/stored?tag=t catalog/node/stored " +
			"catalog/node-services/stored health/service/stored health/checks/stored internal/ui/services"},
	{"Catalog.checks", storeNode + `"SkipNodeUpdate":true,
		"Check":{"CheckID":"c","ServiceID":"stored","Status":"passing","Output":"MARK"}}`,
		"health/node/stored health/checks/stored health/service/stored?passing health/state/passing health/state/any"},
	{"Catalog.checks", storeNode + `"SkipNodeUpdate":true,"Check":{"CheckID":"n","Status":"passing","Output":"MARK"}}`,
		"health/node/stored health/service/stored health/service/stored?tag=t&cached"},
	{"Catalog.coordinates", `PUT coordinate/update {"Node":"stored","Coord":{"Vec":[0,0,0,0,0,0,0,0],"Error":0.MARK}}`,
		"coordinate/node/stored coordinate/nodes"},
	{"Catalog.queries", `POST query {"Name":"qMARK","Service":{"Service":"stored"}}`, "query"},
	{"ACL", `PUT acl/token {"Description":"MARK"}`, "acl/tokens"},
	{"ACL", `PUT acl/policy {"Name":"pMARK"}`, "acl/policies"},
	{"ACL", `PUT acl/role {"Name":"rMARK"}`, "acl/roles"},
	{"ACL", `PUT acl/auth-method/stored {"Name":"stored","Description":"MARK",` + methodFields + "}",
		"acl/auth-methods acl/auth-method/stored"},
	{"ACL", `PUT acl/binding-rule {"AuthMethod":"stored","BindType":"role","BindName":"rMARK"}`, "acl/binding-rules"},
	{"History", "PUT history/tracked/MARK", "history/tracked"},
	{"History", "PUT kv/tracked/key?flags=MARK", "history/kv/tracked/key history/kv/tracked/?recurse"},
	{"History", `PUT catalog/register {"Node":"recorded","Address":"192.0.2.8","Service":{"Service":"recorded"},
		"Check":{"CheckID":"MARK","ServiceID":"recorded"}}`, "history/health history/node/recorded history/service/recorded"},
	{"Autopilot", `PUT operator/autopilot/configuration {"MaxTrailingLogs":MARK}`, "operator/autopilot/configuration"},
}

// keptByRestore matches the reads of what describes the running cluster, or must outlast a restore.
var keptByRestore = regexp.MustCompile(`^(session/|coordinate/|history/(tracked|health))`)

// bookkeeping lists the fields of state.View that hold no data of users.
var bookkeeping = []string{"Index", "IndexOffset", "Term", "Level", "Security", "Upload", "Backup"}

func TestEveryStoreHasACase(t *testing.T) {
	var tables []string
	for field := range reflect.TypeFor[state.View]().Fields() {
		if field.Name != "Catalog" && !slices.Contains(bookkeeping, field.Name) {
			tables = append(tables, field.Name)
		}
	}
	catalogTables, _ := reflect.TypeFor[catalog.State]().FieldByName("tables")
	for field := range catalogTables.Type.Fields() {
		tables = append(tables, "Catalog."+field.Name)
	}
	for _, table := range tables {
		if !slices.ContainsFunc(storeCases, func(c storeCase) bool { return c.table == table }) {
			t.Errorf("add a write to %s to storeCases", table)
		}
	}
}

// TestEveryStore checks that each table wakes blocking queries, is hidden by ACLs, is covered by
// the state's hash, and survives the installation of a snapshot, a restore and a power failure.
func TestEveryStore(t *testing.T) {
	runScript(t, layout{Servers: []int{3}, Encryption: "key", DownPolicy: "extend-cache"}, func(in *incident) {
		in.operator.setUp()
		in.leader = in.findLeader()
		s := &storeTrial{incident: in, t: t, marks: make([]string, len(storeCases))}
		u, followers := in.viaAgent(in.leader), without(in.dc.servers, in.leader)
		u.put("catalog/register", object{"Node": "stored", "Address": "192.0.2.7", "Service": object{"Service": "stored"}})
		u.put("history/tracked/tracked/", nil)
		u.put("acl/auth-method", `{"Name":"stored",`+methodFields+"}")
		s.writeAll()
		for i, c := range storeCases {
			tryCase(t, c.write, func() { s.tryWrite(i, in.leader, followers[0], in.dc.nodes[3]) })
		}

		in.logAction("a follower installs a snapshot")
		lagging, log := followers[1], followers[1].recordLog()
		lagging.stop()
		lagging.start()
		in.operator.awaitHealth()
		s.expectAll(lagging)
		heal := in.partition([]*node{lagging}, without(in.nodes, lagging), 8300)
		s.wakeAll(lagging, func() {
			s.writeAll()
			in.viaAgent(in.leader).concurrently(150, func(v *user, i int) { v.put(fmt.Sprint("kv/filler/", i), "") })
			in.sleep(16 * time.Second) // raft_snapshot_interval
			heal()
			in.awaitLog(log, "snapshot")
		})

		in.logAction("restore a backup")
		backup, saved := u.get("snapshot").wantOK().body, slices.Clone(s.marks)
		s.writeAll()
		newer := slices.Clone(s.marks)
		s.wakeAll(followers[0], func() {
			u.put("snapshot", backup)
			for i, c := range storeCases {
				if !keptByRestore.MatchString(c.reads) {
					s.marks[i] = saved[i]
				}
			}
		})
		s.forEachRead(func(i int, path string) {
			if r := u.get(path); s.marks[i] != newer[i] && strings.Contains(r.body, newer[i]) {
				u.failf("%v; the restore has kept the write of %s", r, newer[i])
			}
		})

		in.operator.markUnstable()
		in.powerOff(in.nodes...)
		in.start(in.nodes...)
		in.operator.awaitHealth()
		for _, n := range in.dc.servers {
			s.expectAll(n)
		}
	})
}

// A storeTrial tracks the last write of each storeCase.
type storeTrial struct {
	*incident
	t     *testing.T
	count int
	marks []string
}

// write makes the case's next write, and waits until the leader has applied it.
func (s *storeTrial) write(i int) {
	s.count++
	c, u := storeCases[i], s.viaAgent(s.leader)
	s.marks[i] = fmt.Sprint(70707000 + 10*s.count + 1)
	u.sendOperation(operation{request: c.write}, strings.NewReplacer("MARK", s.marks[i]).Replace).wantOK()
	s.await(s.leader, "GET", strings.Fields(c.reads)[0], 200, s.marks[i]) // coordinates are written in batches
}

func (s *storeTrial) writeAll() {
	for i := range storeCases {
		s.write(i)
	}
}

func (s *storeTrial) forEachRead(f func(i int, path string)) {
	for i, c := range storeCases {
		for path := range strings.FieldsSeq(c.reads) {
			tryCase(s.t, path, func() { f(i, path) })
		}
	}
}

// expectAll checks that the server on n holds the last write of every case.
func (s *storeTrial) expectAll(n *node) {
	s.sleep(time.Second)
	s.forEachRead(func(i int, path string) {
		s.viaAgent(n).asserting(durable).get(withQuery(path, "stale")).wantText(200, s.marks[i])
	})
}

// tryWrite makes the case's next write while queries are blocked on the given agents.
func (s *storeTrial) tryWrite(i int, agents ...*node) {
	c := storeCases[i]
	var followers []*readFollower
	for _, n := range agents {
		followers = append(followers, s.followReads(n, i)...)
	}
	before, _ := s.leader.process.Load().agent.Replica()
	s.expectWoken(followers, func() { s.write(i) })

	after, _ := s.leader.process.Load().agent.Replica()
	field, _, _ := strings.Cut(c.table, ".")
	mixed := *after
	reflect.ValueOf(&mixed).Elem().FieldByName(field).Set(reflect.ValueOf(*before).FieldByName(field))
	if mixed.Hash() == after.Hash() {
		s.asserting(sameState).failf("the write does not change the hash of the state")
	}
	for path := range strings.FieldsSeq(c.reads) {
		if r := s.withToken("").asserting(authorized).get(path); strings.Contains(r.body, s.marks[i]) {
			r.failf("%v; the request has no token", r)
		}
	}
}

// wakeAll calls change while queries for every case are blocked on n.
func (s *storeTrial) wakeAll(n *node, change func()) {
	var followers []*readFollower
	for i := range storeCases {
		followers = append(followers, s.followReads(n, i)...)
	}
	s.expectWoken(followers, change)
}

// A readFollower repeats a blocking query, as a client does that keeps a copy of the result.
type readFollower struct {
	storeCase int
	mu        sync.Mutex
	last      *response
	stopped   bool
}

// followReads starts a readFollower for each of the case's reads that can block.
func (s *storeTrial) followReads(n *node, i int) (followers []*readFollower) {
	for path := range strings.FieldsSeq(storeCases[i].reads) {
		u := s.viaAgent(n).fork()
		if n.server && n != s.leader {
			path = withQuery(path, "stale")
		}
		f := &readFollower{storeCase: i, last: u.get(path).wantOK()}
		if storeCases[i].table == "Autopilot" {
			continue
		}
		followers, u.timeout = append(followers, f), time.Hour
		go attempt(func() {
			for r, stopped := f.last, false; !stopped && r.status == 200; {
				r = u.send("GET", withQuery(path, fmt.Sprint("wait=10m&index=", r.index())), nil)
				f.mu.Lock()
				f.last, stopped = r, f.stopped
				f.mu.Unlock()
			}
		})
	}
	return followers
}

// expectWoken calls change, and checks that all followers then see their case's last write.
func (s *storeTrial) expectWoken(followers []*readFollower, change func()) {
	s.sleep(settleTime)
	change()
	s.sleep(time.Second)
	for _, f := range followers {
		f.mu.Lock()
		r := f.last
		f.stopped = true
		f.mu.Unlock()
		if mark := s.marks[f.storeCase]; !strings.Contains(r.body, mark) {
			s.t.Errorf("a blocking query has not returned the write of %s; its last response was %v", mark, r)
		}
	}
}
