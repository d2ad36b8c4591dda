//go:build unix

package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"praetor/internal/dev/process"
	"praetor/internal/dev/testdepth"
)

// startLock starts `praetor lock` and waits until it holds the lock. The locked command
// writes its own process ID and that of a child to a file; the second result reads them.
func startLock(t testing.TB, p *process.Agent, key string, args ...string) (*process.Process, func() []int) {
	t.Helper()
	return startLockUnder(t, nil, p, key, args...)
}

// startLockUnder is like startLock but runs praetor under a wrapper such as nohup.
func startLockUnder(t testing.TB, wrapper []string, p *process.Agent, key string, extraArgs ...string,
) (lockCmd *process.Process, pids func() []int) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "pids")
	line := fmt.Sprintf("sleep 600 & echo $$ $! > %s; wait", file)
	lock := []string{process.Binary(t), "lock", p.AddrFlag()}
	argv := slices.Concat(wrapper, lock, extraArgs, []string{key, line})
	lockCmd = process.Background(t, exec.Command(argv[0], argv[1:]...))
	pids = func() (list []int) {
		b, _ := os.ReadFile(file)
		for _, f := range strings.Fields(string(b)) {
			n, _ := strconv.Atoi(f)
			list = append(list, n)
		}
		return list
	}
	process.Eventually(t, func() string {
		if len(pids()) != 2 {
			return "the command has not started: " + lockCmd.Output()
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
func lockHolder(t testing.TB, p *process.Agent, key string) string {
	out, _, _ := runCLI(t, "kv", "get", "-detailed", p.AddrFlag(), key+"/.lock")
	for line := range strings.Lines(out) {
		if session, ok := strings.CutPrefix(line, "Session"); ok {
			return strings.TrimSpace(session)
		}
	}
	return ""
}

// startServersAndClient starts three servers and a client agent, in that order, and waits
// until all are in the catalog.
func startServersAndClient(t *testing.T) process.Cluster {
	t.Helper()
	servers := process.StartCluster(t, 3)
	client := startClient(t, servers[0].IP).AwaitReady()
	process.Eventually(t, func() string {
		if out, _, _ := runCLI(t, "catalog", "nodes", client.AddrFlag()); strings.Count(out, "\n") != 5 {
			return "not all nodes are in the catalog: " + out
		}
		return ""
	})
	return append(servers, client)
}

func TestCommandsThroughEveryAgent(t *testing.T) {
	t.Parallel()
	all := startServersAndClient(t)
	client := all[3]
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
		lockCmd.Signal(syscall.SIGKILL)
		process.Eventually(t, func() string { return checkExited(pids()[:1]) })
		_ = syscall.Kill(pids()[1], syscall.SIGKILL) // the kernel does not kill the grandchild
	})
}

func TestLockCommandExitsBeforeNextHolderStarts(t *testing.T) {
	t.Parallel()
	server := startSingleServer(t)
	client := startClient(t, server.IP).AwaitReady()
	awaitText(server, "/v1/health/node/client", "passing") // a session requires a registered node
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
func testLocksAndSessions(t *testing.T, p *process.Agent) {
	addrFlag := p.AddrFlag()
	mustRun := func(code int, want string, args ...string) string {
		t.Helper()
		out, stderr, got := runCLI(t, args...)
		if got != code || !strings.Contains(out+stderr, want) {
			t.Errorf("%s: %q: exit %d, want %d and %q\n%s%s", p.IP, args, got, code, want, out, stderr)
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
		t.Errorf("%s: keys were left behind:\n%s", p.IP, out)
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

func testLockSessionDestroyed(t *testing.T, p *process.Agent) {
	for _, slots := range []string{"1", "2"} {
		key := "destroyed" + slots
		lockCmd, pids := startLock(t, p, key, "-n="+slots)
		out, _, _ := runCLI(t, "session", "list", p.AddrFlag())
		var id string
		for line := range strings.Lines(out) {
			if strings.Contains(line, key) {
				id = strings.Fields(line)[0]
			}
		}
		runCLI(t, "session", "destroy", p.AddrFlag(), id)
		if code := lockCmd.Wait(t); code != 1 || !strings.Contains(lockCmd.Output(), "Lock lost") {
			t.Errorf("-n=%s: exit %d: %s", slots, code, lockCmd.Output())
		}
		process.Eventually(t, func() string { return checkExited(pids()) })
	}
}

func testLockInterrupted(t *testing.T, p *process.Agent) {
	for _, sig := range []syscall.Signal{syscall.SIGINT, syscall.SIGQUIT} { // Ctrl-C and Ctrl-\
		name := fmt.Sprint("interrupted", int(sig))
		lockCmd, pids := startLock(t, p, name)
		lockCmd.Signal(sig)
		if code := lockCmd.Wait(t); code != 0 {
			t.Errorf("%v: exit %d: %s", sig, code, lockCmd.Output())
		}
		process.Eventually(t, func() string { return checkExited(pids()) })
		if h := lockHolder(t, p, name); h != "" {
			t.Errorf("%v: session %s still holds the lock", sig, h)
		}
	}
}

// testLockUnderNohup sends SIGHUP to a lock command that was started with SIGHUP
// ignored.
func testLockUnderNohup(t *testing.T, p *process.Agent) {
	nohup := []string{"/bin/sh", "-c", `trap "" HUP; exec "$@"`, "sh"}
	lockCmd, pids := startLockUnder(t, nohup, p, "hungup")
	lockCmd.Signal(syscall.SIGHUP)
	select {
	case <-lockCmd.Done():
		t.Errorf("lock exited after SIGHUP: %s", lockCmd.Output())
	case <-time.After(time.Second):
	}
	if len(livePIDs(pids())) != 2 {
		t.Errorf("running processes = %v, want both", livePIDs(pids()))
	}
}

// testLockIgnoresSuspend simulates Ctrl-Z, which must have no effect because a
// suspended process cannot renew its lock.
func testLockIgnoresSuspend(t *testing.T, p *process.Agent) {
	lockCmd, pids := startLock(t, p, "suspended")
	t.Cleanup(func() { lockCmd.Signal(syscall.SIGCONT) }) // let it exit if it was suspended
	lockCmd.Signal(syscall.SIGTSTP)
	lockCmd.Signal(syscall.SIGINT)
	if code := lockCmd.Wait(t); code != 0 {
		t.Errorf("exit %d: %s", code, lockCmd.Output())
	}
	process.Eventually(t, func() string { return checkExited(pids()) })
}

// This test kills the leader while one client holds a lock and several
// others take turns acquiring a second lock.
func TestLockHoldersDoNotOverlapDuringFailover(t *testing.T) {
	t.Parallel()
	all := startServersAndClient(t)
	process.ExpectElections(t, "kills the leader")
	file := filepath.Join(t.TempDir(), "turns")
	line := fmt.Sprintf("echo begin >> %s; sleep 0.05; echo end >> %s", file, file)
	leader := all[:3].AwaitLeader()
	var lockers []*process.Process
	for _, p := range all {
		if p == leader {
			continue
		}
		loop := fmt.Sprintf("for i in 1 2 3 4 5 6; do %s lock -http-addr=%s:8500 turns '%s' || exit 1; done", process.Binary(t), p.IP, line)
		lockers = append(lockers, startBackground(t, "lock", "-n=9", "-child-exit-code", p.AddrFlag(), "lockers", loop))
	}
	client := all[3]
	longHolder, pids := startLock(t, client, "long")
	originalSession := lockHolder(t, client, "long")
	pastLockTimeout := time.After(12 * time.Second) // a lock is lost after 10s without contact
	leader.Kill()
	for _, locker := range lockers {
		if code := locker.Wait(t); code != 0 {
			t.Errorf("a locker: exit %d: %s", code, locker.Output())
		}
	}
	leader.Start().AwaitReady()
	select {
	case <-pastLockTimeout:
	case <-longHolder.Done():
	}
	if h := lockHolder(t, client, "long"); len(livePIDs(pids())) != 2 || h != originalSession {
		t.Errorf("want the lock still held by %s, got holder %q and running processes %v: %s",
			originalSession, h, livePIDs(pids()), longHolder.Output())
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
func testLockAgentDies(t *testing.T, server, client *process.Agent) {
	addrFlag := server.AddrFlag()
	file := filepath.Join(t.TempDir(), "next")
	startNextHolder := func(key string, slots int, previousHolders ...func() []int) *process.Process {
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
	client.Kill()
	nextLock, nextSemaphore := startNextHolder("orphan", 1, pids), startNextHolder("slots", 2, pidsA, pidsB)
	process.Eventually(t, func() string {
		if _, stderr, code := runCLI(t, "force-leave", addrFlag, "client"); code != 0 {
			return stderr
		}
		return ""
	})
	t.Logf("force-leave succeeded after %v", time.Since(killed))
	for _, first := range []*process.Process{holder, holderA, holderB} {
		if code := first.Wait(t); code != 1 {
			t.Errorf("exit %d: %s", code, first.Output())
		}
	}
	t.Logf("the disconnected holders' commands exited after %v", time.Since(killed))
	for _, nextHolder := range []*process.Process{nextLock, nextSemaphore} {
		if code := nextHolder.Wait(t); code != 0 {
			t.Errorf("next holder: exit %d: %s", code, nextHolder.Output())
		}
	}
	t.Logf("the next holders finished after %v", time.Since(killed))
	if content, _ := os.ReadFile(file); string(content) != "orphan\nslots\n" && string(content) != "slots\norphan\n" {
		t.Errorf("got %q", content)
	}
	client.Start().AwaitReady()
}
