package world

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"strings"
	"time"

	"praetor/catalog"
	"praetor/internal/local"
	"praetor/internal/roster"
	"praetor/internal/state"
	"praetor/sim/check"
	"praetor/sim/disk"
	"praetor/sim/kernel"
	"praetor/swim"
)

// A registryDriver manages the services and checks of one running agent. It drives the
// local state core and makes the calls that keep the catalog in sync. Its counterpart
// in the real agent is Registry in internal/agent/services.
type registryDriver struct {
	proc     *process
	state    *local.State
	deadline time.Duration // of the next tick, on the process's clock
	servers  catalogClient
	waiting  []func()       // calls waiting for a server to be known
	runs     map[string]int // by check ID: number of starts and stops
	leaving  bool           // make no more calls
}

// callTimeout limits one call to the servers, as in the real agent.
const callTimeout = 15 * time.Second

// outputDelay is how long a change in a check's output may wait to be synced. The real
// agent waits for minutes, which is longer than most runs.
const outputDelay = 10 * time.Second

// newRegistryDriver returns the registry driver for a process. It restores the services
// and checks that earlier processes saved on the host.
func newRegistryDriver(p *process) (*registryDriver, error) {
	h := p.host
	k := &registryDriver{proc: p, deadline: never, runs: map[string]int{}}
	if p.server != nil {
		k.servers = localServer{p}
	} else {
		k.servers = &forwarder{proc: p, list: roster.ServerList{OwnCluster: h.ownCluster}, openConns: map[int]int{}}
	}
	ip := h.gossip.Addr().String()
	k.state = local.New(p.now(), local.Config{
		Node: catalog.Node{
			ID: string(h.id), Node: h.name, Address: ip, Datacenter: h.datacenter(),
			TaggedAddresses: map[string]string{"lan": ip, "wan": ip},
		},
		OutputDelay: outputDelay,
		Rand:        kernel.Stream(h.world.seed, fmt.Sprintf("keeper %s %d", h.name, p.generation)),
	})
	return k, h.saved.restore(p.now(), k.state)
}

// update calls do to modify the state, and then applies the effects.
func (k *registryDriver) update(do func(now time.Duration, s *local.State) error) error {
	err := do(k.proc.now(), k.state)
	k.applyEffects()
	return err
}

// tick handles expired deadlines.
func (k *registryDriver) tick() {
	k.state.Tick(k.proc.now())
	k.applyEffects()
}

// applyEffects applies the effects that the state has produced.
func (k *registryDriver) applyEffects() {
	e := k.state.Effects(k.proc.now())
	for _, id := range e.Stop {
		k.runs[id]++
	}
	for _, c := range e.Start {
		k.startCheck(c)
	}
	for _, ev := range e.Events {
		switch ev.Kind {
		case local.Failing, local.Recovered:
			continue // the trace shows the resulting catalog change instead
		case local.Reaped:
			k.proc.host.onReaped(ev.ID)
		}
		k.proc.host.world.logf(k.proc.host.name, "agent: %s", ev.Text)
	}
	for _, c := range e.Calls {
		k.proc.host.world.check.Services.Calls(k.proc, c)
		k.call(c)
	}
	k.proc.host.world.check.Registry.Changed(k.proc)
	k.deadline = k.state.Deadline()
	k.proc.scheduleTick()
}

// startCheck starts to run a check periodically. Each result is the app's true health
// at that moment.
func (k *registryDriver) startCheck(c local.Check) {
	k.runs[c.ID]++
	run := k.runs[c.ID]
	h := k.proc.host
	successes := 0 // consecutive; the agent ignores them below the check's threshold
	var probe func()
	probe = func() {
		if k.runs[c.ID] != run {
			return
		}
		if a := h.app(c.ServiceID); a != nil {
			if successes++; a.status == catalog.Critical {
				successes = 0
			}
			if successes >= c.Policy.SuccessBeforePassing {
				a.markObserved()
			}
			k.update(func(now time.Duration, s *local.State) error {
				h.world.check.Registry.Result(k.proc, c.ID, a.status)
				return s.SetCheck(now, c.ID, a.status, a.output("observed "))
			})
		}
		k.proc.after(c.Probe.Interval, probe)
	}
	k.proc.after(kernel.Uniform(h.rand, 0, check.FirstRun), probe)
}

// call makes one call to the servers as soon as a server is known.
func (k *registryDriver) call(c local.Call) {
	finished := false
	finish := func(v local.View, err error) {
		if finished || !k.proc.alive() {
			return
		}
		finished = true
		k.update(func(now time.Duration, s *local.State) error {
			k.proc.host.world.check.Registry.Answered(k.proc, c, v, err)
			if c.Kind == local.Fetch {
				s.Fetched(now, c.ID, v, err)
			} else {
				s.Done(now, c.ID, err)
			}
			return nil
		})
		if k.proc.alive() && !k.leaving {
			k.proc.host.world.check.Services.Called(k.proc, c, err)
		}
	}
	k.proc.after(callTimeout, func() { finish(local.View{}, errTimeout) })
	k.whenServerKnown(func() {
		if !finished && !k.leaving {
			k.send(c, finish)
		}
	})
}

// whenServerKnown calls do as soon as a server is known.
func (k *registryDriver) whenServerKnown(do func()) {
	if k.servers.hasServer() {
		k.proc.after(0, do)
		return
	}
	k.waiting = append(k.waiting, do)
}

// updateMembers gives the driver the current member list and the events that changed
// it.
func (k *registryDriver) updateMembers(ms []swim.Member, changes []swim.Event) {
	k.state.SetClusterSize(len(ms))
	for _, e := range changes {
		if e.Kind == swim.Returned {
			k.state.SyncSoon(k.proc.now(), local.RejoinSyncWindow)
			k.applyEffects()
		}
	}
	if f, ok := k.servers.(*forwarder); ok {
		f.list.Update(ms, k.proc.host.datacenter(), string(k.proc.host.id))
		f.pool.Update(f.list.Servers())
		k.proc.host.ownCluster = f.list.OwnCluster // persist before sending any request
	}
	if k.servers.hasServer() {
		for _, do := range k.waiting {
			k.proc.after(0, do)
		}
		k.waiting = nil
	}
}

// send sends a call to a server.
func (k *registryDriver) send(c local.Call, done func(local.View, error)) {
	if c.Kind == local.Fetch {
		k.servers.registered(k.proc.host.name, done)
		return
	}
	cmd := state.DeregisterCommand(c.Deregistration)
	if c.Kind == local.Register {
		cmd = state.RegisterCommand(c.Registration)
	}
	k.servers.write(cmd, func(r state.Result, err error) {
		if err == nil && r.Err != "" {
			err = errors.New(r.Err)
		}
		done(local.View{}, err)
	})
}

// registrations is the part of a host's data directory that stores registered services
// and checks, one per file. As in the real agent, each file is written under a
// temporary name, synced, and renamed, and then the directory is synced.
type registrations struct {
	disk *disk.Disk
}

func newRegistrations() registrations { return registrations{disk.New()} }

const tmpSuffix = ".tmp"

// fileOf returns the file name for a key such as "service web" or "check mem".
func fileOf(key string) string {
	kind, id, _ := strings.Cut(key, " ")
	return kind + "-" + hex.EncodeToString([]byte(id))
}

// put saves a definition.
func (k registrations) put(key string, b []byte) error {
	name := fileOf(key)
	if err := k.disk.Remove(name + tmpSuffix); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	f, err := k.disk.Create(name + tmpSuffix)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(b, 0)
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	if err := k.disk.Rename(name+tmpSuffix, name); err != nil {
		return err
	}
	return k.disk.SyncDir()
}

// remove deletes a definition, if it exists.
func (k registrations) remove(key string) error {
	if err := k.disk.Remove(fileOf(key)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return k.disk.SyncDir()
}

// crash simulates a power failure, which may lose unsynced writes.
func (k registrations) crash(rng *rand.Rand) { k.disk.Crash(rng) }

// restore registers the saved definitions again. Services come first, because a check
// may belong to a service.
func (k registrations) restore(now time.Duration, s *local.State) error {
	names, err := k.disk.List()
	if err != nil {
		return err
	}
	return errors.Join(
		k.each(names, "service-", func(b []byte) error {
			d, err := local.DecodeService(b)
			if err != nil {
				return err
			}
			return s.AddService(now, d, false)
		}),
		k.each(names, "maintenance-", func(b []byte) error {
			d, err := local.DecodeCheck(b)
			if err != nil {
				return err
			}
			return s.AddCheck(now, d)
		}),
		k.each(names, "check-", func(b []byte) error {
			d, err := local.DecodeCheck(b)
			if err != nil {
				return err
			}
			return s.AddCheck(now, d)
		}))
}

func (k registrations) each(names []string, prefix string, do func(b []byte) error) error {
	for _, name := range names {
		if !strings.HasPrefix(name, prefix) || strings.HasSuffix(name, tmpSuffix) {
			continue
		}
		b, err := k.read(name)
		if err == nil {
			err = do(b)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (k registrations) read(name string) ([]byte, error) {
	f, err := k.disk.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		return nil, err
	}
	b := make([]byte, size)
	_, err = f.ReadAt(b, 0)
	return bytes.TrimRight(b, "\x00"), err
}
