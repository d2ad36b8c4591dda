package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

// process is a program that bench has started.
type process struct {
	cmd    *exec.Cmd
	log    string // path of its output file
	server bool
	done   chan struct{}
}

// name returns the name of the agent.
func (p *process) name() string { return strings.TrimSuffix(filepath.Base(p.log), ".log") }

// spawn starts a program whose output goes to a file.
func spawn(log, program string, args ...string) (*process, error) {
	f, err := os.Create(log)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	p := &process{cmd: exec.Command(program, args...), log: log, done: make(chan struct{})}
	p.cmd.Stdout, p.cmd.Stderr = f, f
	if err := p.cmd.Start(); err != nil {
		return nil, err
	}
	go func() { p.cmd.Wait(); close(p.done) }()
	return p, nil
}

func (p *process) stop() {
	p.cmd.Process.Kill()
	<-p.done
}

// cluster is the cluster that -start starts: three servers and a client agent.
type cluster struct {
	dir       string
	program   string
	agents    []*process
	http      []string // by agent
	dns       []string
	joinFlags []string // -retry-join flags for the servers
}

const numServers = 3

// startCluster builds the program, unless one is given, and starts the agents on free
// ports in a temporary directory. It retries a few times, because another process may
// take a port before the agent binds it.
func startCluster(ctx context.Context, program string) (c *cluster, err error) {
	for range 3 {
		if c, err = tryStart(ctx, program); !errors.Is(err, errExited) {
			break
		}
	}
	return c, err
}

// errExited indicates that an agent exited during startup.
var errExited = errors.New("exited")

func tryStart(ctx context.Context, program string) (_ *cluster, err error) {
	c := &cluster{program: program}
	if c.dir, err = os.MkdirTemp("", "praetor-bench-"); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			c.stop()
		}
	}()
	if c.program == "" {
		c.program = filepath.Join(c.dir, "praetor")
		if out, err := exec.Command("go", "build", "-o", c.program, "praetor/cmd/praetor").CombinedOutput(); err != nil {
			return nil, fmt.Errorf("go build: %w\n%s", err, out)
		}
	}
	// All of the benchmark's clients share one address.
	limits := []byte(`{"limits": {"http_max_conns_per_client": 1048576}}`)
	if err := os.WriteFile(filepath.Join(c.dir, "limits.json"), limits, 0o600); err != nil {
		return nil, err
	}
	for i := range numServers {
		if err := c.startAgent(fmt.Sprintf("s%d", i+1), true, fmt.Sprintf("-bootstrap-expect=%d", numServers)); err != nil {
			return nil, err
		}
	}
	if err := c.startAgent("client", false); err != nil {
		return nil, err
	}
	return c, c.waitReady(ctx)
}

// startAgent starts another agent, which joins the existing servers.
func (c *cluster) startAgent(name string, server bool, flags ...string) error {
	var ports [4]int
	for j := range ports {
		var err error
		if ports[j], err = freePort(); err != nil {
			return err
		}
	}
	flag := func(name string, v any) string { return fmt.Sprintf("-%s=%v", name, v) }
	args := []string{"agent", "-bind=127.0.0.1", "-client=127.0.0.1", "-serf-wan-port=-1", "-log-level=warn",
		flag("config-file", filepath.Join(c.dir, "limits.json")),
		flag("http-port", ports[0]), flag("dns-port", ports[1]), flag("server-port", ports[2]), flag("serf-lan-port", ports[3])}
	if server {
		args = append(args, "-server")
		c.joinFlags = append(c.joinFlags, fmt.Sprintf("-retry-join=127.0.0.1:%d", ports[3]))
	}
	args = append(args, flags...)
	args = append(args, flag("node", name), flag("data-dir", filepath.Join(c.dir, name)), "-retry-interval=200ms")
	p, err := spawn(filepath.Join(c.dir, name+".log"), c.program, append(args, c.joinFlags...)...)
	if err != nil {
		return err
	}
	p.server = server
	c.agents = append(c.agents, p)
	c.http = append(c.http, fmt.Sprintf("127.0.0.1:%d", ports[0]))
	c.dns = append(c.dns, fmt.Sprintf("127.0.0.1:%d", ports[1]))
	return nil
}

// freePort returns a port that is free for TCP and UDP.
func freePort() (int, error) {
	for range 100 {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return 0, err
		}
		port := l.Addr().(*net.TCPAddr).Port
		u, err := net.ListenPacket("udp", l.Addr().String())
		l.Close()
		if err == nil {
			u.Close()
			return port, nil
		}
	}
	return 0, errors.New("found no port that is free for both TCP and UDP")
}

// readyTimeout limits how long the cluster may take to start.
const readyTimeout = 30 * time.Second

// waitReady waits until the cluster has three voters and every agent knows the leader.
func (c *cluster) waitReady(ctx context.Context) error {
	deadline := time.Now().Add(readyTimeout)
	for {
		notReady := c.checkReady()
		if notReady == nil {
			return nil
		}
		if errors.Is(notReady, errExited) || time.Now().After(deadline) {
			return fmt.Errorf("the cluster is not ready: %w\n%s", notReady, c.logs())
		}
		if err := sleep(ctx, 50*time.Millisecond); err != nil {
			return err
		}
	}
}

// logs returns the output of the agents.
func (c *cluster) logs() string {
	var all strings.Builder
	for _, p := range c.agents {
		b, _ := os.ReadFile(p.log)
		fmt.Fprintf(&all, "%s:\n%s\n", filepath.Base(p.log), b)
	}
	return all.String()
}

func (c *cluster) checkReady() error {
	for i, addr := range c.http {
		select {
		case <-c.agents[i].done:
			return fmt.Errorf("the agent at %s %w", addr, errExited)
		default:
		}
	}
	for _, addr := range c.http {
		if resp, err := requestOnce(addr, "GET", "/v1/status/leader", nil); err != nil {
			return err
		} else if len(resp.body) <= len(`""`) {
			return fmt.Errorf("%s does not know a leader", addr)
		}
		if resp, err := requestOnce(addr, "GET", "/v1/status/peers", nil); err != nil {
			return err
		} else if n := countQuoted(resp.body); n != numServers {
			return fmt.Errorf("%d voters reported by %s, want 3", n, addr)
		}
	}
	return nil
}

// countQuoted returns the number of strings in a flat JSON list.
func countQuoted(b []byte) int {
	n := 0
	for _, c := range b {
		if c == '"' {
			n++
		}
	}
	return n / 2
}

// targets returns the leader, a follower and the client agent.
func (c *cluster) targets() ([]target, error) {
	all, err := resolveTargets(c.http, c.dns)
	if err != nil {
		return nil, err
	}
	var chosen []target
	for _, role := range []string{"leader", "follower", "client"} {
		for _, t := range all {
			if t.role == role {
				t.name, t.pids = role, c.pids()
				chosen = append(chosen, t)
				break
			}
		}
	}
	return chosen, nil
}

func (c *cluster) pids() (pids []int) {
	for _, p := range c.agents {
		pids = append(pids, p.cmd.Process.Pid)
	}
	return pids
}

// stop kills the agents and removes their files.
func (c *cluster) stop() {
	for _, p := range c.agents {
		p.stop()
	}
	os.RemoveAll(c.dir)
}
