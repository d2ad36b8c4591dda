package faulttest

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"praetor/internal/agent"
	"praetor/internal/agent/config"
	"praetor/internal/lib/entropy"
	"praetor/internal/lib/network/memnet"
	"praetor/raft/wal"
)

// A node is a machine that runs an agent. Only the operator's goroutine changes it.
type node struct {
	*cluster
	name   string
	dc     *datacenter
	addr   netip.Addr
	server bool

	config object // the contents of its configuration file
	drive  *drive // holds the Raft log; all other files are real

	process   atomic.Pointer[process] // nil while the agent is down
	starts    atomic.Int64
	wipes     atomic.Int64
	mayExit   atomic.Bool  // a fault entitles the agent to stop by itself
	exitError atomic.Value // the error text with which it last did so
}

// A process is one run of an agent.
type process struct {
	agent *agent.Agent
	host  *memnet.Host
	http  *http.Transport // the users' connections to it

	stopping atomic.Bool
	ctx      context.Context // ends with the process
	cancel   context.CancelFunc
	done     chan struct{} // closed when the agent has released its data directory
}

// object is a JSON object.
type object = map[string]any

func (n *node) String() string { return n.name }

func (n *node) isRunning() bool { return n.process.Load() != nil }

// path returns the path of one of the machine's files.
func (n *node) path(elem ...string) string {
	return filepath.Join(append([]string{n.dir, n.addr.String()}, elem...)...)
}

func (n *node) writeFile(data []byte, elem ...string) string {
	path := n.path(elem...)
	check(os.MkdirAll(filepath.Dir(path), 0o700))
	check(os.WriteFile(path, data, 0o600))
	return path
}

func (n *node) saveConfig() { n.writeFile(must(json.Marshal(n.config)), "agent.json") }

func (n *node) loadConfig() (*config.Config, []string, error) {
	env := config.OS()
	env.Interfaces = func() ([]config.Interface, error) { return nil, nil }
	env.LookupHost = nil
	return config.Load([]string{"-config-file=" + n.path("agent.json")}, env)
}

func (n *node) logDisk() agent.LogDisk {
	return agent.LogDisk{Disk: n.drive.mount(), Options: wal.Options{SegmentSize: 32 << 10}}
}

// start starts the agent unless it is running.
func (n *node) start() {
	if n.isRunning() {
		return
	}
	n.saveConfig()
	cfg, _, err := n.loadConfig()
	check(err)
	p := &process{host: n.net.Boot(n.addr), http: n.userTransport(), done: make(chan struct{})}
	p.agent, err = agent.Start(agent.Options{
		Config: cfg, Version: "test", Log: n.logger(n.name), Reload: n.loadConfig,
		Network: p.host, LogDisk: n.logDisk(), Rand: entropy.Seeded(fmt.Sprint(n.seed, n.addr, n.starts.Add(1))),
	})
	if err != nil {
		p.host.Kill()
		n.recordExit(err)
		return
	}
	p.ctx, p.cancel = context.WithCancel(context.Background())
	n.process.Store(p)
	go n.supervise(p)
}

// supervise ends the process when the agent fails or has left, as the command does.
func (n *node) supervise(p *process) {
	select {
	case err := <-p.agent.Failed():
		if !p.stopping.Load() { // a crash makes the disk fail, too
			n.recordExit(err)
			n.terminate(p, p.agent.Stop)
		}
	case <-p.agent.Leaving():
		n.terminate(p, p.agent.Stop)
	case <-p.ctx.Done():
	}
}

func (n *node) recordExit(err error) {
	n.note("%s exits: %v", n, err)
	n.exitError.Store(err.Error())
	if !n.mayExit.Load() {
		n.report(violation{staysUp, fmt.Sprintf("%s exits: %v", n, err)}, nil)
	}
}

// terminate ends a process by calling how, and returns when it is gone.
func (n *node) terminate(p *process, stop func()) {
	if p == nil {
		return
	}
	if p.stopping.CompareAndSwap(false, true) {
		stop()
		p.host.Kill()
		time.AfterFunc(time.Millisecond, func() { // once its last responses have arrived
			p.cancel()
			p.http.CloseIdleConnections()
		})
		n.process.Store(nil)
		close(p.done)
	}
	<-p.done
}

// stop shuts the agent down gracefully, like SIGTERM.
func (n *node) stop() {
	p := n.process.Load()
	n.terminate(p, func() { p.agent.Stop() })
}

// kill ends the agent like SIGKILL: peers notice, and the page cache survives.
func (n *node) kill() {
	p := n.process.Load()
	n.terminate(p, func() {
		p.host.Kill()
		n.drive.unmount(nil)
		p.agent.Abort()
	})
}

// powerOff ends the agent silently. rng decides which unsynced writes are lost.
func (n *node) powerOff(rng *rand.Rand) {
	p := n.process.Load()
	n.terminate(p, func() {
		p.host.PowerOff()
		n.drive.unmount(rng)
		p.agent.Abort()
	})
}

// wipe empties the disks of a stopped node, and gives it the current configuration.
func (n *node) wipe() {
	n.wipes.Add(1)
	check(os.RemoveAll(n.path("data")))
	n.drive = newDrive()
	n.configure()
}
