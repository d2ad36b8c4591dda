//go:build unix

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"praetor/internal/dev/testdepth"
)

// startLock starts `praetor lock` and waits until it holds the lock. The locked command
// writes its own process ID and that of a child to a file; pids returns them.
func startLock(t testing.TB, p *agentProcess, key string, extraArgs ...string) (lockCmd *backgroundCmd, pids func() []int) {
	t.Helper()
	return startLockUnder(t, nil, p, key, extraArgs...)
}

// startLockUnder is like startLock but runs praetor under a wrapper such as nohup.
func startLockUnder(t testing.TB, wrapper []string, p *agentProcess, key string, extraArgs ...string) (lockCmd *backgroundCmd, pids func() []int) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "pids")
	line := fmt.Sprintf("sleep 600 & echo $$ $! > %s; wait", file)
	lockCmd = newBackgroundCmd(t, slices.Concat([]string{"lock", "-http-addr=" + p.ip + ":8500"}, extraArgs, []string{key, line})...)
	if wrapper != nil {
		lockCmd.cmd.Path, lockCmd.cmd.Args = wrapper[0], slices.Concat(wrapper, lockCmd.cmd.Args)
	}
	lockCmd.start(t)
	pids = func() (list []int) {
		b, _ := os.ReadFile(file)
		for _, f := range strings.Fields(string(b)) {
			n, _ := strconv.Atoi(f)
			list = append(list, n)
		}
		return list
	}
	eventually(t, func() string {
		if len(pids()) != 2 {
			return "the command has not started: " + lockCmd.out.String()
		}
		return ""
	})
	return lockCmd, pids
}

// livePIDs returns the processes in pids that are still running.
func livePIDs(pids []int) (list []int) {
	for _, pid := range pids {
		stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
		if err == nil && !strings.Contains(string(stat), ") Z ") {
			list = append(list, pid)
		}
	}
	return list
}

// lockHolder returns the session that holds a lock, or "".
func lockHolder(t testing.TB, p *agentProcess, key string) string {
	out, _, _ := runCLI(t, "kv", "get", "-detailed", "-http-addr="+p.ip+":8500", key+"/.lock")
	for line := range strings.Lines(out) {
		if session, ok := strings.CutPrefix(line, "Session"); ok {
			return strings.TrimSpace(session)
		}
	}
	return ""
}

func TestCommandsThroughEveryAgent(t *testing.T) {
	t.Parallel()
	ps := startCluster(t, 3)
	client := startClient(t, ps[0].ip).awaitReady()
	all := append(ps[:3:3], client)
	eventually(t, func() string {
		if out, _, _ := runCLI(t, "catalog", "nodes", "-http-addr="+client.ip+":8500"); strings.Count(out, "\n") != 5 {
			return "not all nodes are in the catalog: " + out
		}
		return ""
	})
	t.Run("through every agent", func(t *testing.T) {
		for _, p := range testdepth.Pick(nil, all[2:], all) { // at least a server and the client
			testBasicCommands(t, p)
			testLocksAndSessions(t, p)
		}
	})
	t.Run("lock kills its command when the session is destroyed", func(t *testing.T) { testLockSessionDestroyed(t, client) })
	t.Run("lock kills its command when interrupted", func(t *testing.T) { testLockInterrupted(t, client) })
	t.Run("lock ignores SIGHUP under nohup", func(t *testing.T) { testLockUnderNohup(t, client) })
	t.Run("lock ignores Ctrl-Z", func(t *testing.T) { testLockIgnoresSuspend(t, client) })
	t.Run("lock passes terminal input to its command", func(t *testing.T) { testLockTerminalInput(t, client) })
	t.Run("killing lock kills its command", func(t *testing.T) {
		lockCmd, pids := startLock(t, client, "killed")
		_ = lockCmd.cmd.Process.Kill()
		eventually(t, func() string { return checkExited(pids()[:1]) })
		_ = syscall.Kill(pids()[1], syscall.SIGKILL) // the grandchild would keep the output open
		<-lockCmd.done
	})
	t.Run("holders do not overlap during leader failover", func(t *testing.T) { testLockLeaderFailover(t, all) })
}

func TestLockCommandExitsBeforeNextHolderStarts(t *testing.T) {
	t.Parallel()
	server := startSingleServer(t)
	client := startClient(t, server.ip).awaitReady()
	server.awaitText("/v1/health/node/client", "passing") // a session requires a registered node
	testLockAgentDies(t, server, client)
}

// checkExited returns "" if all the processes have exited, and otherwise describes
// those that have not.
func checkExited(pids []int) string {
	if remaining := livePIDs(pids); len(remaining) > 0 {
		return fmt.Sprintf("processes %v are still running", remaining)
	}
	return ""
}

// testLocksAndSessions exercises locks, semaphores and sessions against an agent.
func testLocksAndSessions(t *testing.T, p *agentProcess) {
	addrFlag := "-http-addr=" + p.ip + ":8500"
	mustRun := func(code int, want string, args ...string) string {
		t.Helper()
		out, stderr, got := runCLI(t, args...)
		if got != code || !strings.Contains(out+stderr, want) {
			t.Errorf("%s: %q: exit %d, want %d and %q\n%s%s", p.ip, args, got, code, want, out, stderr)
		}
		return strings.TrimSpace(out)
	}
	mustRun(0, "held true", "lock", addrFlag, "one", "echo held $CONSUL_LOCK_HELD")
	mustRun(0, ignoredSignals(), "lock", addrFlag, "-shell=false", "one", "cat", "/proc/self/status")
	mustRun(0, "slot", "lock", addrFlag, "-n=2", "many", "echo slot")
	mustRun(0, "", "kv", "put", addrFlag, "config/.lock", "not a lock")
	mustRun(1, "something other than a lock", "lock", addrFlag, "config", "echo never")
	mustRun(0, "", "kv", "delete", addrFlag, "config/.lock")
	mustRun(0, "", "lock", addrFlag, "one", "exit 7")
	mustRun(2, "exit status 7", "lock", addrFlag, "-child-exit-code", "one", "exit 7")
	mustRun(1, "no such file", "lock", addrFlag, "-shell=false", "one", "/no/such/file")

	id := mustRun(0, "-", "session", "create", addrFlag, "-name=mine", "-ttl=10m")
	mustRun(0, "mine", "session", "list", addrFlag)
	mustRun(0, "serfHealth", "session", "info", addrFlag, id)
	mustRun(0, "renewed", "session", "renew", addrFlag, id)
	// The -flags value is the number with which Consul marks a key as a lock.
	mustRun(0, "Lock acquired", "kv", "put", addrFlag, "-acquire", "-flags=3304740253564472344", "-session="+id, "byhand/.lock", "x")
	mustRun(1, "is still held by another client", "lock", addrFlag, "-try=200ms", "byhand", "echo never")
	mustRun(0, "Lock released", "kv", "put", addrFlag, "-release", "-session="+id, "byhand/.lock")
	mustRun(0, "destroyed", "session", "destroy", addrFlag, id)
	mustRun(2, "no session", "session", "info", addrFlag, id)
	mustRun(1, "", "session", "renew", addrFlag, id)
	mustRun(0, "Success", "kv", "delete", addrFlag, "-recurse", "byhand")
	if out, _, _ := runCLI(t, "kv", "get", addrFlag, "-keys", "-separator="); out != "" {
		t.Errorf("%s: keys were left behind:\n%s", p.ip, out)
	}
}

// ignoredSignals returns the signals that this process ignores, as Linux
// reports them.
func ignoredSignals() string {
	b, _ := os.ReadFile("/proc/self/status")
	_, line, _ := strings.Cut(string(b), "SigIgn:")
	line, _, _ = strings.Cut(line, "\n")
	return "SigIgn:" + line
}

func testLockSessionDestroyed(t *testing.T, p *agentProcess) {
	for _, slots := range []string{"1", "2"} {
		key := "destroyed" + slots
		lockCmd, pids := startLock(t, p, key, "-n="+slots)
		out, _, _ := runCLI(t, "session", "list", "-http-addr="+p.ip+":8500")
		var id string
		for line := range strings.Lines(out) {
			if strings.Contains(line, key) {
				id = strings.Fields(line)[0]
			}
		}
		runCLI(t, "session", "destroy", "-http-addr="+p.ip+":8500", id)
		if code := lockCmd.wait(t); code != 1 || !strings.Contains(lockCmd.out.String(), "Lock lost") {
			t.Errorf("-n=%s: exit %d: %s", slots, code, &lockCmd.out)
		}
		eventually(t, func() string { return checkExited(pids()) })
	}
}

func testLockInterrupted(t *testing.T, p *agentProcess) {
	for _, sig := range []syscall.Signal{syscall.SIGINT, syscall.SIGQUIT} { // Ctrl-C and Ctrl-\
		name := fmt.Sprint("interrupted", int(sig))
		lockCmd, pids := startLock(t, p, name)
		_ = lockCmd.cmd.Process.Signal(sig)
		if code := lockCmd.wait(t); code != 0 {
			t.Errorf("%v: exit %d: %s", sig, code, &lockCmd.out)
		}
		eventually(t, func() string { return checkExited(pids()) })
		if h := lockHolder(t, p, name); h != "" {
			t.Errorf("%v: session %s still holds the lock", sig, h)
		}
	}
}

// testLockUnderNohup sends SIGHUP to a lock command that was started with SIGHUP
// ignored.
func testLockUnderNohup(t *testing.T, p *agentProcess) {
	nohup := []string{"/bin/sh", "-c", `trap "" HUP; exec "$@"`, "sh"}
	lockCmd, pids := startLockUnder(t, nohup, p, "hungup")
	_ = lockCmd.cmd.Process.Signal(syscall.SIGHUP)
	select {
	case <-lockCmd.done:
		t.Errorf("lock exited after SIGHUP: %s", &lockCmd.out)
	case <-time.After(time.Second):
	}
	if len(livePIDs(pids())) != 2 {
		t.Errorf("running processes = %v, want both", livePIDs(pids()))
	}
}

// testLockIgnoresSuspend simulates Ctrl-Z, which must have no effect because a
// suspended process cannot renew its lock.
func testLockIgnoresSuspend(t *testing.T, p *agentProcess) {
	lockCmd, pids := startLock(t, p, "suspended")
	t.Cleanup(func() { _ = lockCmd.cmd.Process.Signal(syscall.SIGCONT) }) // let it exit if it was suspended
	_ = lockCmd.cmd.Process.Signal(syscall.SIGTSTP)
	_ = lockCmd.cmd.Process.Signal(syscall.SIGINT)
	if code := lockCmd.wait(t); code != 0 {
		t.Errorf("exit %d: %s", code, &lockCmd.out)
	}
	eventually(t, func() string { return checkExited(pids()) })
}

// testLockLeaderFailover kills the leader while one client holds a lock and several
// others take turns acquiring a second lock.
func testLockLeaderFailover(t *testing.T, all []*agentProcess) {
	expectElections(t, "kills the leader")
	file := filepath.Join(t.TempDir(), "turns")
	line := fmt.Sprintf("echo begin >> %s; sleep 0.05; echo end >> %s", file, file)
	leader := awaitLeader(t, all[:3])
	var lockers []*backgroundCmd
	for _, p := range all {
		if p == leader {
			continue
		}
		loop := fmt.Sprintf("for i in 1 2 3 4 5 6; do %s lock -http-addr=%s:8500 turns '%s' || exit 1; done", binaryPath(t), p.ip, line)
		lockers = append(lockers, startBackground(t, "lock", "-n=9", "-child-exit-code", "-http-addr="+p.ip+":8500", "lockers", loop))
	}
	client := all[3]
	longHolder, pids := startLock(t, client, "long")
	originalSession := lockHolder(t, client, "long")
	pastLockTimeout := time.After(12 * time.Second) // a lock is lost after 10s without contact
	leader.kill()
	for _, locker := range lockers {
		if code := locker.wait(t); code != 0 {
			t.Errorf("a locker: exit %d: %s", code, &locker.out)
		}
	}
	leader.run()
	leader.awaitReady()
	select {
	case <-pastLockTimeout:
	case <-longHolder.done:
	}
	if h := lockHolder(t, client, "long"); len(livePIDs(pids())) != 2 || h != originalSession {
		t.Errorf("want the lock still held by %s, got holder %q and running processes %v: %s", originalSession, h, livePIDs(pids()), &longHolder.out)
	}
	b, _ := os.ReadFile(file)
	// Three lockers take six turns each.
	if turns := strings.Count(string(b), "begin\nend\n"); turns != 18 || len(b) != turns*len("begin\nend\n") {
		t.Errorf("holders overlapped or missed a turn:\n%s", b)
	}
}

// testLockAgentDies kills the holders' agent and then removes its node, as after the
// loss of a machine. Clients of another agent must acquire the lock and the semaphore,
// but only after the first holders' commands have exited.
func testLockAgentDies(t *testing.T, server, client *agentProcess) {
	addrFlag := "-http-addr=" + server.ip + ":8500"
	file := filepath.Join(t.TempDir(), "next")
	startNextHolder := func(key string, slots int, previousHolders ...func() []int) *backgroundCmd {
		var list []string
		for _, pids := range previousHolders {
			list = append(list, strconv.Itoa(pids()[0]))
		}
		// The next holder counts itself and the previous holders that are still
		// running, and records an overlap if they exceed the slots.
		line := fmt.Sprintf(`n=1; for p in %s; do kill -0 $p 2>/dev/null && n=$((n+1)); done; [ $n -le %d ] || echo overlap >> %s; echo %s >> %s`,
			strings.Join(list, " "), slots, file, key, file)
		return startBackground(t, "lock", addrFlag, fmt.Sprint("-n=", slots), key, line)
	}
	holder, pids := startLock(t, client, "orphan")
	holderA, pidsA := startLock(t, client, "slots", "-n=2")
	holderB, pidsB := startLock(t, client, "slots", "-n=2")
	killed := time.Now()
	client.kill()
	nextLock, nextSemaphore := startNextHolder("orphan", 1, pids), startNextHolder("slots", 2, pidsA, pidsB)
	eventually(t, func() string {
		if _, stderr, code := runCLI(t, "force-leave", addrFlag, "client"); code != 0 {
			return stderr
		}
		return ""
	})
	t.Logf("force-leave succeeded after %v", time.Since(killed))
	for _, first := range []*backgroundCmd{holder, holderA, holderB} {
		if code := first.wait(t); code != 1 {
			t.Errorf("exit %d: %s", code, &first.out)
		}
	}
	t.Logf("the disconnected holders' commands exited after %v", time.Since(killed))
	for _, nextHolder := range []*backgroundCmd{nextLock, nextSemaphore} {
		if code := nextHolder.wait(t); code != 0 {
			t.Errorf("next holder: exit %d: %s", code, &nextHolder.out)
		}
	}
	t.Logf("the next holders finished after %v", time.Since(killed))
	if content, _ := os.ReadFile(file); string(content) != "orphan\nslots\n" && string(content) != "slots\norphan\n" {
		t.Errorf("got %q", content)
	}
	client.run()
	client.awaitReady()
}
