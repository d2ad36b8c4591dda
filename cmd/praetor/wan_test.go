package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"praetor/api"
	"praetor/internal/dev/process"
)

// An agent can perform any operation in another datacenter: it sends the request to a
// local server, which forwards it to a remote one. If the remote server is down, the
// errors and 'members -wan -check' must report its address.
func TestCommandReachesAnotherDatacenter(t *testing.T) {
	t.Parallel()
	west := startSingleServer(t, "-dc=west", "-node=w")
	east := startSingleServer(t, "-dc=east", "-node=e", "-retry-join-wan="+west.IP)
	client := process.StartAgent(t, "-dc=east", "-node=c", "-retry-join="+east.IP).AwaitReady()
	awaitMembers(east, "?wan=1", api.MemberAlive, "e.east", "w.west")

	env := []string{"CONSUL_HTTP_ADDR=" + client.IP + ":8500"}
	mustRun := func(code int, want string, args ...string) {
		t.Helper()
		if out, stderr, got := runCLIWithEnv(t, env, args...); got != code || !strings.Contains(out+stderr, want) {
			t.Errorf("praetor %v: exit %d, want %d and %q\n%s%s", args, got, code, want, out, stderr)
		}
	}
	westFlag := "-datacenter=west"
	saved := filepath.Join(t.TempDir(), "west.snap")
	mustRun(0, "Success", "kv", "put", westFlag, "a", "1")
	mustRun(0, "1", "kv", "get", westFlag, "a")
	mustRun(0, "Saved", "snapshot", "save", westFlag, saved)
	mustRun(0, "Success", "kv", "delete", westFlag, "a")
	mustRun(0, "Restored", "snapshot", "restore", westFlag, saved)
	awaitValue(west, "a", "1")
	client.MustDo(404, "GET", "/v1/kv/a", "")
	mustRun(0, "w ", "catalog", "nodes", westFlag)
	mustRun(0, "west", "catalog", "datacenters")
	mustRun(0, "held", "lock", westFlag, "jobs/backup", "echo held")
	mustRun(0, west.IP+":8300", "operator", "raft", "list-peers", westFlag)
	mustRun(0, "", "event", westFlag, "-name=deploy")
	awaitText(west, "/v1/event/list", `"deploy"`)
	mustRun(0, "w.west", "members", "-wan", "-check")

	west.Kill()
	mustRun(1, "Remote DC has no server currently reachable", "kv", "get", westFlag, "a")
	mustRun(1, "requests failed at "+west.IP+":8300", "members", "-wan", "-check")
	mustRun(1, "Known datacenters: east, west.", "kv", "get", "-datacenter=north", "a")
	out, _, _ := runCLI(t, "info", east.AddrFlag())
	if !strings.Contains(out, "west_failed = 1") {
		t.Errorf("info does not report the failed request:\n%s", out)
	}
	if _, err := os.Stat(saved); err != nil {
		t.Error(err)
	}
}
