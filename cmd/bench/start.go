package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"praetor/internal/dev/process"
)

// member is a process of a cluster.
type member struct {
	*process.Process
	name   string
	server bool
}

// spawn starts a program as a member of the cluster.
func (c *cluster) spawn(name string, server bool, program string, args ...string) error {
	p, err := process.Start(exec.Command(program, args...))
	if err == nil {
		c.agents = append(c.agents, member{p, name, server})
	}
	return err
}

// cluster holds the processes of one program, usually three servers and a client agent.
type cluster struct {
	dir       string
	program   program
	flags     []string // for every agent
	agents    []member
	http      []string // by agent
	dns       []string
	joinFlags []string // -retry-join flags for the servers

	managementToken, token string // with -secure
}

const numServers = 3

// bindAddr is the address on which started programs listen. Only -bind sets it.
var bindAddr = "127.0.0.1"

// start starts a cluster of the program on free ports in a temporary directory. It
// retries a few times, because another process may take a port before the agent binds it.
func (p program) start(ctx context.Context) (c *cluster, err error) {
	for range 3 {
		if c, err = tryStart(ctx, p); !errors.Is(err, process.ErrExited) {
			break
		}
	}
	return c, err
}

func tryStart(ctx context.Context, p program) (_ *cluster, err error) {
	c := &cluster{program: p}
	if c.dir, err = os.MkdirTemp("", "praetor-bench-"); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			c.stop()
		}
	}()
	switch p.kind {
	case kindBare:
		err = c.startBare(ctx)
	case kindEtcd:
		err = c.startEtcd(ctx)
	default:
		err = c.startAgents(ctx)
	}
	if err != nil {
		return nil, fmt.Errorf("%w\n%s", err, c.logs())
	}
	return c, nil
}

// startAgents starts the agents of Praetor or Consul and waits until they are ready.
func (c *cluster) startAgents(ctx context.Context) (err error) {
	// All of the benchmark's clients share one address.
	config := map[string]any{"limits": map[string]int{"http_max_conns_per_client": 1 << 20}}
	if c.program.kind == kindConsul {
		if c.flags, err = consulFlags(ctx, c.program.binary); err != nil {
			return err
		}
		// Consul refuses a limit above that on open files.
		config["limits"] = map[string]int{"http_max_conns_per_client": 10000}
	}
	if c.program.secure {
		if err := c.configureSecurity(config); err != nil {
			return err
		}
	}
	text, _ := json.Marshal(config) // never fails
	file := filepath.Join(c.dir, "config.json")
	if err := os.WriteFile(file, text, 0o600); err != nil {
		return err
	}
	c.flags = append(c.flags, "-config-file="+file)
	for i := range numServers {
		if err := c.startAgent(fmt.Sprintf("s%d", i+1), true,
			fmt.Sprintf("-bootstrap-expect=%d", numServers)); err != nil {
			return err
		}
	}
	if err := c.startAgent("client", false); err != nil {
		return err
	}
	if c.program.cached {
		if err := c.startAgent("cached", false, "-hcl=dns_config{use_cache=true}"); err != nil {
			return err
		}
	}
	if err := eventually(ctx, c.checkReady); err != nil || !c.program.secure {
		return err
	}
	return c.createToken(ctx)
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
	args := []string{"agent", flag("bind", bindAddr), flag("client", bindAddr), "-serf-wan-port=-1", "-log-level=warn",
		flag("http-port", ports[0]), flag("dns-port", ports[1]), flag("server-port", ports[2]),
		flag("serf-lan-port", ports[3])}
	// Leave out the agent's own address: Consul stops retrying once it has joined itself.
	args = append(args, c.joinFlags...)
	if server {
		args = append(args, "-server")
		c.joinFlags = append(c.joinFlags, fmt.Sprintf("-retry-join=%s:%d", bindAddr, ports[3]))
	}
	args = append(append(args, c.flags...), flags...)
	args = append(args, flag("node", name), flag("data-dir", filepath.Join(c.dir, name)), "-retry-interval=200ms")
	if err := c.spawn(name, server, c.program.binary, args...); err != nil {
		return err
	}
	c.http = append(c.http, fmt.Sprintf("%s:%d", bindAddr, ports[0]))
	c.dns = append(c.dns, fmt.Sprintf("%s:%d", bindAddr, ports[1]))
	return nil
}

// freePort returns a port that is free for TCP and UDP.
func freePort() (int, error) {
	for range 100 {
		l, err := net.Listen("tcp", bindAddr+":0")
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

// freeAddr returns a HOST:PORT that is free for TCP and UDP.
func freeAddr() (string, error) {
	port, err := freePort()
	return fmt.Sprintf("%s:%d", bindAddr, port), err
}

// readyTimeout limits how long the cluster may take to start.
const readyTimeout = time.Minute

// eventually calls check until it succeeds, an agent exits or readyTimeout expires.
func eventually(ctx context.Context, check func() error) error {
	if err := process.Poll(ctx, readyTimeout, check); err != nil {
		return cmp.Or(ctx.Err(), fmt.Errorf("the cluster is not ready: %w", err))
	}
	return nil
}

// logs returns the output of the agents.
func (c *cluster) logs() string {
	var all strings.Builder
	for _, p := range c.agents {
		fmt.Fprintf(&all, "%s.log:\n%s\n", p.name, p.Output())
	}
	return all.String()
}

// checkRunning returns an error if a process has exited.
func (c *cluster) checkRunning() error {
	for _, p := range c.agents {
		if p.Exited() {
			return fmt.Errorf("%s %w", p.name, process.ErrExited)
		}
	}
	return nil
}

// checkReady returns nil if there are three voters and every agent knows the leader.
func (c *cluster) checkReady() error {
	if err := c.checkRunning(); err != nil {
		return err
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
func countQuoted(b []byte) int { return bytes.Count(b, []byte(`"`)) / 2 }

// targets returns a target for each agent.
func (c *cluster) targets() ([]target, error) {
	if c.program.kind == kindBare {
		return []target{{kind: kindBare, role: "bare", http: c.http[0], dns: c.dns[0]}}, nil
	}
	all, err := resolveTargets(c.program.kind, c.http, c.dns)
	for i := range all {
		all[i].token, all[i].etcdLoad = c.token, c.program.etcdLoad
		if c.agents[i].name == "cached" {
			all[i].role = "cached"
		}
	}
	return all, err
}

func (c *cluster) pids() (pids []int) {
	for _, p := range c.agents {
		pids = append(pids, p.PID())
	}
	return pids
}

// stop kills the agents and removes their files.
func (c *cluster) stop() {
	for _, p := range c.agents {
		p.Kill()
	}
	os.RemoveAll(c.dir)
}
