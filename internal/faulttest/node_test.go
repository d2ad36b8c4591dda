package faulttest

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"praetor/internal/agent"
	"praetor/internal/agent/config"
	"praetor/internal/datadir"
	"praetor/internal/lib/entropy"
	"praetor/internal/lib/network/memnet"
)

// A node is a machine that runs an agent. Only the operator's goroutine modifies it.
type node struct {
	*cluster
	name   string
	dc     *datacenter
	addr   netip.Addr
	server bool

	config object       // the contents of its configuration file
	drive  *drive       // holds the data directory; all other files are real
	log    *slog.Logger // if not nil, replaces the run's logger at the next start

	process    atomic.Pointer[process] // nil while the agent is down
	startCount atomic.Int64
	wipeCount  atomic.Int64
	mayExit    atomic.Bool  // whether a fault permits the agent to exit on its own
	exitError  atomic.Value // error text of the last such exit
}

// A process is one run of an agent.
type process struct {
	agent *agent.Agent
	host  *memnet.Host
	drive *drive
	http  *http.Transport // user connections to the agent

	stopping atomic.Bool
	ctx      context.Context // canceled when the process exits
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
	panicOnError(os.MkdirAll(filepath.Dir(path), 0o700))
	panicOnError(os.WriteFile(path, data, 0o600))
	return path
}

func (n *node) saveConfig() { n.writeFile(must(json.Marshal(n.config)), "agent.json") }

func (n *node) loadConfig() (*config.Config, []string, error) {
	env := config.OS()
	env.Interfaces = func() ([]config.Interface, error) { return nil, nil }
	env.LookupHost = nil
	return config.Load([]string{"-config-file=" + n.path("agent.json")}, env)
}

// mount gives a new process access to the node's drive.
func (n *node) mount() datadir.FS {
	m := n.drive.mount(n.path())
	m.segmentSize = n.SegmentSize
	return m
}

// start starts the agent unless it is running.
func (n *node) start() {
	if n.isRunning() {
		return
	}
	n.saveConfig()
	cfg, _, err := n.loadConfig()
	panicOnError(err)
	p := &process{host: n.net.Boot(n.addr), drive: n.drive, http: n.userTransport(), done: make(chan struct{})}
	p.agent, err = agent.Start(agent.Options{
		Config: cfg, Version: "test", Log: cmp.Or(n.log, n.logger(n.name)), Reload: n.loadConfig,
		Network: p.host, FS: n.mount(), Rand: entropy.Seeded(fmt.Sprint(n.seed, n.addr, n.startCount.Add(1))),
		Sizes: n.Sizes,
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

// supervise terminates the process when the agent fails or leaves the cluster, as the
// praetor command does.
func (n *node) supervise(p *process) {
	select {
	case err := <-p.agent.Failed():
		if !p.stopping.Load() { // ignore disk errors caused by a simulated crash
			n.recordExit(err)
			n.terminate(p, p.agent.Stop)
		}
	case <-p.agent.Leaving():
		n.terminate(p, p.agent.Stop)
	case <-p.ctx.Done():
	}
}

func (n *node) recordExit(err error) {
	n.logAction("%s exited: %v", n, err)
	n.exitError.Store(err.Error())
	if !n.mayExit.Load() {
		n.report(violation{staysUp, fmt.Sprintf("%s exited: %v", n, err)}, nil)
	}
}

// terminate stops p by calling stop, and waits until p has exited.
func (n *node) terminate(p *process, stop func()) {
	if p == nil {
		return
	}
	if p.stopping.CompareAndSwap(false, true) {
		stop()
		p.host.Kill()
		time.AfterFunc(time.Millisecond, func() { // let its last responses arrive first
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

// kill stops the agent like SIGKILL: peers see their connections close, and the page
// cache survives.
func (n *node) kill() {
	p := n.process.Load()
	n.terminate(p, func() {
		p.host.Kill()
		n.drive.unmount(nil)
		p.agent.Abort()
	})
}

// powerOff stops the agent without notifying its peers. rng determines which unsynced
// writes are lost.
func (n *node) powerOff(rng *rand.Rand) {
	p := n.process.Load()
	n.terminate(p, func() {
		p.host.PowerOff()
		n.drive.unmount(rng)
		p.agent.Abort()
	})
}

// wipe erases the drive of a stopped node and resets its configuration.
func (n *node) wipe() {
	n.wipeCount.Add(1)
	n.drive = newDrive()
	n.configure()
}
