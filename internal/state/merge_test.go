package state

import (
	"encoding/json"
	"strings"
	"testing"

	gocmp "github.com/google/go-cmp/cmp"

	"praetor/catalog"
	"praetor/internal/acl"
	"praetor/kv"
)

// restoreWithMerge restores backup into current, and returns the resulting View and its
// report.
func restoreWithMerge(t *testing.T, current, backup *View) (v *View, report []string) {
	t.Helper()
	cmds := backupCommands(7, saveState(t, backup), 100)
	v, res, _, err := mustApply(t, current, cmds[:len(cmds)-1]...).Apply(MergeBackupCommand(7, RestoreTarget{Datacenter: "here"}))
	var notes []Note
	if err != nil || !res.OK || json.Unmarshal(res.Data, &notes) != nil || v.Level != max(current.Level, MergeLevel) {
		t.Fatalf("Apply() = %+v, %v, want OK with notes at MergeLevel", res, err)
	}
	for _, n := range notes {
		report = append(report, n.String())
	}
	checkSessions(t, v)
	return v, report
}

func TestMergeKeepsAndReportsDataUsedBySessions(t *testing.T) {
	node := func(name, check, status string) []byte {
		return RegisterCommand(catalog.Registration{
			Node:   catalog.Node{Node: name, Address: "10.0.0.1", Datacenter: "there"},
			Checks: []catalog.Check{{Node: name, CheckID: check, Status: status}},
		})
	}
	session := func(id, node string) []byte {
		return KVCommand(kv.Command{
			Op: kv.OpSessionCreate, Create: &kv.Session{
				ID: id, Name: id, Node: node, NodeChecks: []string{"up"}, Behavior: kv.BehaviorRelease,
			},
		})
	}
	lock := func(key, id string) []byte {
		return KVCommand(kv.Command{Op: kv.OpAcquire, Key: key, Value: []byte(id), Session: id})
	}
	set := func(key, value string) []byte {
		return KVCommand(kv.Command{Op: kv.OpSet, Key: key, Value: []byte(value)})
	}
	query := func(id, name, session string) []byte {
		q := &catalog.Query{
			ID: "00000000-0000-0000-0000-00000000000" + id, Name: name, Session: session, Service: catalog.ServiceQuery{Service: "db"},
		}
		return CatalogCommand(catalog.Command{Op: catalog.OpCreateQuery, Query: q})
	}
	backup := mustApply(t, NewMachine().View,
		node("gone", catalog.SerfHealth, catalog.Passing), node("ext", "up", catalog.Passing), node("db", "up", catalog.Critical),
		session("old", "ext"), lock("leader", "old"), lock("free", "old"), set("sem/.lock", "old"), set("idle/.lock", "old"),
		query("1", "of-old", "old"), query("2", "primary", ""))
	current := mustApply(t, NewMachine().View,
		node("agent", catalog.SerfHealth, catalog.Passing), node("db", "up", catalog.Passing),
		session("new", "db"), lock("leader", "new"), lock("sem/new", "new"), set("sem/.lock", "new"), set("idle/.lock", "new"),
		query("3", "primary", "new"))

	v, report := restoreWithMerge(t, current, backup)
	for key, want := range map[string]string{"leader": "new", "sem/new": "new", "sem/.lock": "new", "free": "old", "idle/.lock": "old"} {
		if e, _ := v.KV.Get(key, nil); e == nil || string(e.Value) != want {
			t.Errorf("%s is %+v, want the value %q", key, e, want)
		}
	}
	if q, _ := v.Catalog.Query("00000000-0000-0000-0000-000000000003", nil); q == nil || q.Session != "new" {
		t.Errorf("live session's query = %+v, want it preserved", q)
	}
	if n, _ := v.Catalog.Node("ext", nil); n == nil || n.Datacenter != "here" {
		t.Errorf("restored node = %+v, want it in the target datacenter", n)
	}
	if d := gocmp.Diff([]string{
		`1 x external node kept with its services and checks: a live session depends on it: "db"`,
		`2 x key kept: a live session holds its lock: "leader", "sem/new"`,
		`1 x key kept: it lists the holders of a semaphore that is in use: "sem/.lock"`,
		`1 x key restored unlocked: its session no longer holds it: "free"`,
		`1 x node kept with its present services: its agent owns it: "agent"`,
		`1 x node left out with its services: its agent registers them when it joins: "gone"`,
		`1 x node left out: a node that is kept has its name or ID: "db"`,
		`1 x prepared query kept: a live session owns it: "primary"`,
		`1 x prepared query left out: it conflicts with a query of a live session: "primary"`,
		`1 x prepared query left out: its session has ended: "of-old"`,
		`1 x session kept: it is live, and not in the backup: "new"`,
		`1 x session left out: it has ended, or belongs to another cluster: "old"`,
	}, report); d != "" {
		t.Error(d)
	}
	if _, report := restoreWithMerge(t, v, v); report != nil {
		t.Errorf("restoring the current state reported %q, want no notes", report)
	}
}

// An external node is kept if any check of any of its sessions would not survive the
// restore. Otherwise, it is restored.
func TestMergeKeepsNodeOnlyIfSessionWouldEnd(t *testing.T) {
	node := func(address string, edit func(*catalog.Registration)) []byte {
		r := catalog.Registration{
			Node: catalog.Node{Node: "db", ID: "id", Address: address}, Service: &catalog.Service{Service: "db"},
			Checks: []catalog.Check{{CheckID: "a", Status: catalog.Passing}, {CheckID: "b", Status: catalog.Passing}},
		}
		edit(&r)
		return RegisterCommand(r)
	}
	session := func(id string, checks ...string) []byte {
		sess := &kv.Session{ID: id, Node: "db", NodeChecks: checks, Behavior: kv.BehaviorRelease}
		return KVCommand(kv.Command{Op: kv.OpSessionCreate, Create: sess})
	}
	current := mustApply(t, NewMachine().View, node("kept", func(*catalog.Registration) {}), session("s1"), session("s2", "a", "b"))
	for i, edit := range []func(*catalog.Registration){
		func(r *catalog.Registration) { r.Checks[1].Status = catalog.Warning },
		func(r *catalog.Registration) { r.Checks[1].Status = catalog.Critical },
		func(r *catalog.Registration) { r.Checks[1].ServiceID = "db" },
		func(r *catalog.Registration) { r.Checks = r.Checks[:1] },
		func(r *catalog.Registration) { r.Checks = append(r.Checks, catalog.Check{CheckID: catalog.SerfHealth}) },
		func(r *catalog.Registration) { r.Node.ID = "other" },
		func(r *catalog.Registration) { r.Node.Node, r.Node.ID = "renamed", "ID" },
	} {
		v, _ := restoreWithMerge(t, current, mustApply(t, NewMachine().View, node("restored", edit)))
		nodes, _ := v.Catalog.Nodes(nil)
		if len(nodes) != 1 || (nodes[0].Address == "restored") != (i == 0) || v.KV.NumSessions() != 2 {
			t.Errorf("case %d: got %d nodes, the first %+v, and %d sessions", i, len(nodes), nodes[0], v.KV.NumSessions())
		}
	}
}

func TestMergeReportsWhatTheBackupLacks(t *testing.T) {
	agent := func(port int) []byte {
		return RegisterCommand(catalog.Registration{
			Node: nodeReg("n1").Node, Service: &catalog.Service{ID: "z", Service: "web", Port: port},
			Checks: []catalog.Check{{CheckID: catalog.SerfHealth}},
		})
	}
	first := RegisterCommand(catalog.Registration{Node: nodeReg("n1").Node, Service: &catalog.Service{Service: "api"}})
	current := applyAt(t, NewMachine().View, 1, TrackCommand("a/"), SetAutopilotCommand(DefaultAutopilot), first, agent(1))
	for port, more := range map[int]string{1: "", 2: "\n1 x node kept with its present services: its agent owns it: \"n1\""} {
		_, report := restoreWithMerge(t, current, mustApply(t, NewMachine().View, agent(port), first))
		want := "1 x autopilot configuration kept: the backup has none\n1 x key history discarded: the backup has none" + more
		wantEqual(t, "report", strings.Join(report, "\n"), want)
	}
}

func TestUnreadableHistoryDoesNotFailRestore(t *testing.T) {
	backup := mustApply(t, NewMachine().View, putCommand("a", "1"), BeginRestoreCommand(historyUploadID, 1),
		RestoreChunkCommand(historyUploadID, 0, []byte("x")))
	var saved strings.Builder
	SaveView(&saved, backup)
	cmds := backupCommands(7, []byte(saved.String()), 1000)
	v := applyAt(t, NewMachine().View, 1, cmds[:len(cmds)-1]...)
	v, res, _, _ := v.Apply(MergeBackupCommand(7, RestoreTarget{}))
	if v.KV.Len() != 1 || v.Upload != nil || !strings.Contains(string(res.Data), "history left out: it is unreadable") {
		t.Errorf("restored %d keys with the notes %s; error: %q", v.KV.Len(), res.Data, res.Err)
	}
}

func TestMergeLeavesPoliciesOfSecondaryToPrimary(t *testing.T) {
	replicate, _ := ACLCommand(acl.Command{Op: acl.OpCopy, Copy: acl.Copy{Index: 1}})
	cmds := backupCommands(7, saveState(t, mustApply(t, NewMachine().View, replicate, policyCommand(acl.OpCreate, ""))), 1000)
	for _, secondary := range []bool{false, true} {
		cmds[len(cmds)-1] = MergeBackupCommand(7, RestoreTarget{Secondary: secondary})
		v := mustApply(t, mustApply(t, NewMachine().View, replicate), cmds...)
		if p := acl.Get[*acl.Policy](v.ACL, testPolicyID, nil); (p == nil) != secondary {
			t.Errorf("secondary: %v; restored the policy %+v", secondary, p)
		}
	}
	cmds[len(cmds)-1] = RestoreBackupCommand(7)
	wantEqual(t, "the level after restoring a policy", mustApply(t, NewMachine().View, cmds...).Level, ACLLevel)
}

func TestBackupBelongsToDatacenterOfItsLiveAgents(t *testing.T) {
	node := func(name, datacenter, check, status string) []byte {
		return RegisterCommand(catalog.Registration{
			Node: catalog.Node{Node: name, Address: "a", Datacenter: datacenter}, Checks: []catalog.Check{{CheckID: check, Status: status}},
		})
	}
	v := mustApply(t, NewMachine().View, node("a", "", "up", catalog.Passing), node("b", "oldest", "up", catalog.Passing),
		node("c", "old", catalog.SerfHealth, catalog.Critical))
	live := mustApply(t, v, node("d", "new", catalog.SerfHealth, catalog.Passing))
	wantEqual(t, "datacenters", []string{datacenterOf(v.Catalog), datacenterOf(live.Catalog)}, []string{"oldest", "new"})
}

func TestNoteCountsTheNamesThatItOmits(t *testing.T) {
	r := Report{}
	for range maxNoteNames + 2 {
		r.Add("k", "key kept")
	}
	want := "12 x key kept: " + strings.Repeat(`"k", `, maxNoteNames-1) + `"k" and 2 more`
	if got := r.Notes()[0].String(); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
