package process

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"

	"praetor/internal/dev/loopback"
)

// An Agent is an agent across its restarts. Only T is required. Binary, Args, Wrapper and
// Setup may change between runs.
type Agent struct {
	*Process // the latest run

	T       testing.TB
	IP      string          // by default, a loopback address that no other test has
	Binary  string          // by default, praetor from the working tree
	Args    []string        // flags; see Start for the defaults
	Wrapper []string        // a command that runs the agent, such as ip netns exec
	Setup   func(*exec.Cmd) // sets the directory, environment or output

	dataDir string
}

// StartAgent starts an agent with the given flags. It does not wait for the agent.
func StartAgent(t testing.TB, args ...string) *Agent {
	t.Helper()
	return (&Agent{T: t, Args: args}).Start()
}

// Start starts or restarts the agent, and returns it. Unless Args has these flags, -bind
// and -client are IP, and -data-dir is a temporary directory (but not with -dev).
func (a *Agent) Start() *Agent {
	a.T.Helper()
	binary := a.Binary
	if binary == "" {
		binary = Binary(a.T)
	}
	if a.IP == "" {
		a.IP = loopback.Net(a.T) + "1"
	}
	if a.dataDir == "" && !slices.Contains(a.Args, "-dev") {
		a.dataDir = a.T.TempDir()
	}
	argv := slices.Concat(a.Wrapper, []string{binary, "agent"})
	for _, f := range [][2]string{{"bind", a.IP}, {"client", a.IP}, {"data-dir", a.dataDir}} {
		if f[1] != "" && flagValue(a.Args, f[0]) == "" {
			argv = append(argv, "-"+f[0]+"="+f[1])
		}
	}
	cmd := exec.Command(argv[0], append(argv[1:], a.Args...)...)
	cmd.Env = append(os.Environ(), "CHECKPOINT_DISABLE=1") // or Consul would ask HashiCorp for updates
	if a.Setup != nil {
		a.Setup(cmd)
	}
	p := Background(a.T, cmd)
	a.T.Cleanup(func() {
		p.Kill()
		if a.T.Failed() {
			a.T.Logf("%v:\n%s", cmd.Args, p.Output())
		}
	})
	a.Process = p
	return a
}

// AddrFlag returns the flag that points a command at the agent.
func (a *Agent) AddrFlag() string { return "-http-addr=" + a.IP + ":8500" }

// Flag returns the value of -name=value in the agent's latest run, or "".
func (a *Agent) Flag(name string) string { return flagValue(a.cmd.Args, name) }

func flagValue(args []string, name string) string {
	for _, arg := range args {
		if value, ok := strings.CutPrefix(arg, "-"+name+"="); ok {
			return value
		}
	}
	return ""
}

// Stop stops the agent with SIGTERM, and fails the test unless the exit code is 0.
func (a *Agent) Stop() {
	a.T.Helper()
	a.Signal(syscall.SIGTERM)
	if code := a.Wait(a.T); code != 0 {
		a.T.Errorf("%s exited with %d, want 0", a.IP, code)
	}
}

// RestartWith stops the agent, starts it with another Binary and waits until it is ready.
func (a *Agent) RestartWith(binary string) {
	a.T.Helper()
	a.Stop()
	a.Binary = binary
	a.Start().AwaitReady()
}

// AwaitHTTP waits until the agent responds to requests, and returns it.
func (a *Agent) AwaitHTTP() *Agent {
	a.T.Helper()
	return a.awaitStart(false)
}

// AwaitReady waits until the agent knows of a leader, and returns it.
func (a *Agent) AwaitReady() *Agent {
	a.T.Helper()
	return a.awaitStart(true)
}

func (a *Agent) awaitStart(needLeader bool) *Agent {
	a.T.Helper()
	Eventually(a.T, func() string {
		if a.Exited() {
			a.T.Fatalf("agent %v exited:\n%s", a.cmd.Args, a.Output())
		}
		if leader, err := Leader(a.IP); err != nil || needLeader && leader == "" {
			return fmt.Sprintf("%s knows of no leader; error: %v", a.IP, err)
		}
		return ""
	})
	return a
}

// AwaitLog waits until the output of the agent's latest run contains text.
func (a *Agent) AwaitLog(text string) {
	a.T.Helper()
	Eventually(a.T, func() string {
		if !strings.Contains(a.Output(), text) {
			return fmt.Sprintf("%s has not logged %q", a.IP, text)
		}
		return ""
	})
}
