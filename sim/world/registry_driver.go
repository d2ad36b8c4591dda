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
	"praetor/internal/localcatalog"
	"praetor/internal/serverlist"
	"praetor/internal/state"
	"praetor/sim/check"
	"praetor/sim/disk"
	"praetor/sim/kernel"
	"praetor/swim"
)

// A registryDriver manages the services and checks of one running agent. It drives a
// localcatalog.State and sends the anti-entropy requests that keep the catalog in sync. Its
// counterpart in the real agent is Registry in internal/agent/services.
type registryDriver struct {
	proc        *process
	state       *localcatalog.State
	deadline    time.Duration // time of the next tick, on the process's clock
	servers     catalogClient
	waiting     []func()       // calls waiting for a server to be known
	checkEpochs map[string]int // by check ID; incremented to cancel the check's probe loop
	leaving     bool           // make no more calls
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
	d := &registryDriver{proc: p, deadline: never, checkEpochs: map[string]int{}}
	if p.server != nil {
		d.servers = localServer{p}
	} else {
		d.servers = &forwarder{proc: p, list: serverlist.List{OwnCluster: h.ownCluster}, openConns: map[int]int{}}
	}
	ip := h.gossip.Addr().String()
	d.state = localcatalog.New(p.now(), localcatalog.Config{
		Node: catalog.Node{
			ID: string(h.id), Node: h.name, Address: ip, Datacenter: h.datacenter(),
			TaggedAddresses: map[string]string{"lan": ip, "wan": ip},
		},
		OutputDelay: outputDelay,
		Rand:        kernel.Stream(h.world.seed, fmt.Sprintf("keeper %s %d", h.name, p.generation)),
	})
	return d, h.savedRegistrations.restore(p.now(), d.state)
}

// update calls do to modify the state, and then applies the effects.
func (d *registryDriver) update(do func(now time.Duration, s *localcatalog.State) error) error {
	err := do(d.proc.now(), d.state)
	d.applyEffects()
	return err
}

// tick handles expired deadlines.
func (d *registryDriver) tick() {
	d.state.Tick(d.proc.now())
	d.applyEffects()
}

// applyEffects applies the effects that the state has produced.
func (d *registryDriver) applyEffects() {
	e := d.state.Effects(d.proc.now())
	for _, id := range e.Stop {
		d.checkEpochs[id]++
	}
	for _, c := range e.Start {
		d.startCheck(c)
	}
	for _, ev := range e.Events {
		switch ev.Kind {
		case localcatalog.CheckFailing, localcatalog.CheckRecovered:
			continue // the trace shows the resulting catalog change instead
		case localcatalog.ServiceReaped:
			d.proc.host.onReaped(ev.ID)
		}
		d.proc.host.world.logf(d.proc.host.name, "agent: %s", ev.Text)
	}
	for _, c := range e.Calls {
		d.proc.host.world.check.Services.Calls(d.proc, c)
		d.call(c)
	}
	d.proc.host.world.check.Registry.Changed(d.proc)
	d.deadline = d.state.Deadline()
	d.proc.scheduleTick()
}

// startCheck starts to run a check periodically. Each result is the app's true health
// at that moment.
func (d *registryDriver) startCheck(c localcatalog.Check) {
	d.checkEpochs[c.ID]++
	epoch := d.checkEpochs[c.ID]
	h := d.proc.host
	successes := 0 // consecutive successes; the agent ignores them until they reach the check's threshold
	var probe func()
	probe = func() {
		if d.checkEpochs[c.ID] != epoch {
			return
		}
		if a := h.app(c.ServiceID); a != nil {
			if successes++; a.status == catalog.Critical {
				successes = 0
			}
			if successes >= c.Policy.SuccessBeforePassing {
				a.markObserved()
			}
			d.update(func(now time.Duration, s *localcatalog.State) error {
				h.world.check.Registry.Result(d.proc, c.ID, a.status)
				return s.SetCheck(now, c.ID, a.status, a.output("observed "))
			})
		}
		d.proc.after(c.Probe.Interval, probe)
	}
	d.proc.after(kernel.Uniform(h.rand, 0, check.FirstRun), probe)
}

// call makes one call to the servers as soon as a server is known.
func (d *registryDriver) call(c localcatalog.Call) {
	finished := false
	finish := func(v localcatalog.View, err error) {
		if finished || !d.proc.alive() {
			return
		}
		finished = true
		d.update(func(now time.Duration, s *localcatalog.State) error {
			d.proc.host.world.check.Registry.Answered(d.proc, c, v, err)
			if c.Kind == localcatalog.Fetch {
				s.FetchDone(now, c.ID, v, err)
			} else {
				s.WriteDone(now, c.ID, err)
			}
			return nil
		})
		if d.proc.alive() && !d.leaving {
			d.proc.host.world.check.Services.Called(d.proc, c, err)
		}
	}
	d.proc.after(callTimeout, func() { finish(localcatalog.View{}, errTimeout) })
	d.whenServerKnown(func() {
		if !finished && !d.leaving {
			d.send(c, finish)
		}
	})
}

// whenServerKnown calls do as soon as a server is known.
func (d *registryDriver) whenServerKnown(do func()) {
	if d.servers.hasServer() {
		d.proc.after(0, do)
		return
	}
	d.waiting = append(d.waiting, do)
}

// updateMembers gives the driver the current member list and the events that changed
// it.
func (d *registryDriver) updateMembers(ms []swim.Member, changes []swim.Event) {
	d.state.SetClusterSize(len(ms))
	for _, e := range changes {
		if e.Kind == swim.Returned {
			d.state.SyncSoon(d.proc.now(), localcatalog.RejoinSyncWindow)
			d.applyEffects()
		}
	}
	if f, ok := d.servers.(*forwarder); ok {
		f.list.Update(ms, d.proc.host.datacenter(), string(d.proc.host.id))
		f.pool.Update(f.list.Servers())
		d.proc.host.ownCluster = f.list.OwnCluster // persist before sending any request
	}
	if d.servers.hasServer() {
		for _, do := range d.waiting {
			d.proc.after(0, do)
		}
		d.waiting = nil
	}
}

// send sends a call to a server.
func (d *registryDriver) send(c localcatalog.Call, done func(localcatalog.View, error)) {
	if c.Kind == localcatalog.Fetch {
		d.servers.nodeEntries(d.proc.host.name, done)
		return
	}
	cmd := state.DeregisterCommand(c.Deregistration)
	if c.Kind == localcatalog.Register {
		cmd = state.RegisterCommand(c.Registration)
	}
	d.servers.write(cmd, func(r state.Result, err error) {
		if err == nil && r.Err != "" {
			err = errors.New(r.Err)
		}
		done(localcatalog.View{}, err)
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

// fileName returns the file name for a key such as "service web" or "check mem".
func fileName(key string) string {
	kind, id, _ := strings.Cut(key, " ")
	return kind + "-" + hex.EncodeToString([]byte(id))
}

// put saves a service or check definition under key.
func (r registrations) put(key string, b []byte) error {
	name := fileName(key)
	if err := r.disk.Remove(name + tmpSuffix); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	f, err := r.disk.Create(name + tmpSuffix)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(b, 0)
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	if err := r.disk.Rename(name+tmpSuffix, name); err != nil {
		return err
	}
	return r.disk.SyncDir()
}

// remove deletes a definition, if it exists.
func (r registrations) remove(key string) error {
	if err := r.disk.Remove(fileName(key)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return r.disk.SyncDir()
}

// crash simulates a power failure, which may lose unsynced writes.
func (r registrations) crash(rng *rand.Rand) { r.disk.Crash(rng) }

// restore registers the saved definitions again. Services come first, because a check
// may belong to a service.
func (r registrations) restore(now time.Duration, s *localcatalog.State) error {
	names, err := r.disk.List()
	if err != nil {
		return err
	}
	return errors.Join(
		r.eachFile(names, "service-", func(b []byte) error {
			d, err := localcatalog.DecodeService(b)
			if err != nil {
				return err
			}
			return s.AddService(now, d, false)
		}),
		r.eachFile(names, "maintenance-", func(b []byte) error {
			d, err := localcatalog.DecodeCheck(b)
			if err != nil {
				return err
			}
			return s.AddCheck(now, d)
		}),
		r.eachFile(names, "check-", func(b []byte) error {
			d, err := localcatalog.DecodeCheck(b)
			if err != nil {
				return err
			}
			return s.AddCheck(now, d)
		}))
}

func (r registrations) eachFile(names []string, prefix string, do func(b []byte) error) error {
	for _, name := range names {
		if !strings.HasPrefix(name, prefix) || strings.HasSuffix(name, tmpSuffix) {
			continue
		}
		b, err := r.read(name)
		if err == nil {
			err = do(b)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (r registrations) read(name string) ([]byte, error) {
	f, err := r.disk.Open(name)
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
