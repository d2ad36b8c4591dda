package conformance

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"
)

// agents holds three servers and a client agent, in the order in which the tests use
// them.
var agents []*agent

type agent struct {
	name, ip string
	cmd      *exec.Cmd
	log      *os.File
}

func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "praetor-conformance-")
	if err == nil {
		err = startCluster(dir)
	}
	code := 1
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
	} else {
		code = m.Run()
	}
	for _, a := range agents {
		_ = a.cmd.Process.Kill()
		_ = a.cmd.Wait()
		if code != 0 && os.Getenv("LOGS") != "" {
			b, _ := os.ReadFile(a.log.Name())
			fmt.Fprintf(os.Stderr, "== %s\n%s\n", a.name, b)
		}
	}
	os.RemoveAll(dir)
	os.Exit(code)
}

// startCluster builds praetor and starts the agents, each on its own loopback address.
func startCluster(dir string) error {
	binary := filepath.Join(dir, "praetor")
	build := exec.Command("go", "build", "-o", binary, "./cmd/praetor")
	build.Dir = filepath.Join("..", "..")
	if out, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("go build: %v\n%s", err, out)
	}
	subnet := fmt.Sprintf("127.%d.%d.", 220+os.Getpid()%30, os.Getpid()/30%250) // a subnet that no other test uses
	for i, name := range []string{"s1", "s2", "s3", "client"} {
		a := &agent{name: name, ip: fmt.Sprint(subnet, i+1)}
		args := []string{"agent", "-node=" + name, "-bind=" + a.ip, "-client=" + a.ip,
			"-data-dir=" + filepath.Join(dir, name), "-retry-join=" + subnet + "1", "-retry-interval=1s"}
		if name != "client" {
			// Consul's default timeouts keep a busy machine from triggering an election.
			args = append(args, "-server", "-bootstrap-expect=3", "-hcl=performance { raft_multiplier = 5 }")
		}
		var err error
		if a.log, err = os.Create(filepath.Join(dir, name+".log")); err != nil {
			return err
		}
		a.cmd = exec.Command(binary, args...)
		a.cmd.Stdout, a.cmd.Stderr = a.log, a.log
		a.cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
		if err := a.cmd.Start(); err != nil {
			return err
		}
		agents = append(agents, a)
	}
	return waitForCluster()
}

// waitForCluster waits until every agent knows the leader and all other members, and
// all four nodes are in the catalog with their checks.
func waitForCluster() error {
	if err := poll(checkClusterReady); err != nil {
		return fmt.Errorf("cluster not ready after %v: %w", waitTimeout, err)
	}
	return nil
}

// waitTimeout is how long a test waits for an expected event. It only detects hangs, so
// it is long enough for a busy machine.
const waitTimeout = 2 * time.Minute

// poll calls f until it returns nil. After waitTimeout, it returns the last error.
func poll(f func() error) error {
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for deadline := time.Now().Add(waitTimeout); ; <-tick.C {
		err := f()
		if err == nil || time.Now().After(deadline) {
			return err
		}
	}
}

func checkClusterReady() error {
	for _, a := range agents {
		c, err := a.client()
		if err != nil {
			return err
		}
		checks, _, err := c.Health().State("passing", nil)
		if err != nil || len(checks) < len(agents) {
			return fmt.Errorf("%s sees %d checks, %v", a.name, len(checks), err)
		}
		// A member may appear in the catalog before gossip has reached every agent.
		members, err := c.Agent().Members(false)
		if err != nil || len(members) < len(agents) {
			return fmt.Errorf("%s knows %d members, %v", a.name, len(members), err)
		}
	}
	return nil
}

func (a *agent) client() (*api.Client, error) {
	return api.NewClient(&api.Config{Address: a.ip + ":8500"})
}

// forEachAgent runs f as a subtest against each agent.
func forEachAgent(t *testing.T, f func(t *testing.T, a *agent, c *api.Client)) {
	for _, a := range agents {
		t.Run(a.name, func(t *testing.T) {
			c, err := a.client()
			if err != nil {
				t.Fatal(err)
			}
			f(t, a, c)
		})
	}
}

// expect marks the test as failed, without stopping it, if err is not nil or ok is
// false. It reports whether the check passed.
func expect(t *testing.T, label string, ok bool, err error) bool {
	t.Helper()
	if err != nil {
		t.Errorf("%s: %v", label, err)
	} else if !ok {
		t.Errorf("%s: unexpected result", label)
	}
	return ok && err == nil
}

// eventually polls until f returns nil. On timeout, it fails the test with the last
// error.
func eventually(t *testing.T, label string, f func() error) {
	t.Helper()
	if err := poll(f); err != nil {
		t.Errorf("%s: %v", label, err)
	}
}

// errContains reports whether err is not nil and its message contains text.
func errContains(err error, text string) bool {
	return err != nil && strings.Contains(err.Error(), text)
}
