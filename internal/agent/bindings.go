package agent

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"praetor/internal/agent/durable"
	"praetor/internal/agent/gossip"
	"praetor/internal/agent/transport"
	"praetor/internal/lib/slowlock"
	"praetor/internal/roster"
	"praetor/internal/wan"
	"praetor/raft"
	"praetor/swim"
)

// binder stores a server's bindings of datacenter names to clusters, and exchanges
// them with all other servers in rounds. Package wan has the rules.
type binder struct {
	*serverAgent
	changed    chan struct{} // receives a value when a round is due
	answered   atomic.Bool   // all WAN join targets have answered
	ready      atomic.Bool   // the bindings come from the file, or from a first round
	remembered bool          // the server had WAN peers before this start

	mu      slowlock.Mutex // held while the directory is changed and stored
	stored  []wan.Binding  // the contents of the file
	hasFile bool
	failed  error           // of the last attempt to write the file
	logged  map[string]bool // the conflicts that were reported and still exist
}

// fileBindings is the file in the data directory that keeps a bindingsFile.
const fileBindings = "datacenters.json"

type bindingsFile struct {
	Format   int
	Bindings []wan.Binding
}

const bindingsFormat = 1

const (
	exchangeTimeout = 3 * time.Second
	roundEvery      = time.Minute
	roundRetry      = 5 * time.Second        // after a round that left something undone
	roundGap        = 100 * time.Millisecond // at least, between two rounds

	// bindTimeout is how long a new name waits for a third datacenter that does not
	// respond. joinTimeout is how long a server without a file waits to meet the others.
	bindTimeout = 15 * time.Second
	joinTimeout = 30 * time.Second
)

func (a *serverAgent) newBinder(out bool) (*binder, error) {
	b := &binder{serverAgent: a, changed: make(chan struct{}, 1), remembered: gossip.Knows(a.data.file(fileWAN))}
	if a.data != nil {
		var f bindingsFile
		text, err := os.ReadFile(a.data.file(fileBindings))
		if err == nil {
			if err = json.Unmarshal(text, &f); err == nil && f.Format != bindingsFormat {
				err = fmt.Errorf("format %d is unknown", f.Format)
			}
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, fmt.Errorf("read which cluster has each datacenter's name from %s: %w; restore the file, or remove it and the server asks the other servers", a.data.file(fileBindings), err)
		}
		b.stored, b.hasFile = f.Bindings, err == nil
		b.ready.Store(b.hasFile)
	}
	a.others.Change(func(d *wan.Directory) {
		d.Load(b.stored)
		d.Joining = !b.hasFile
		d.SetOut(out)
	})
	return b, nil
}

// serve makes the server port respond to exchanges. b is nil without a WAN pool.
func (b *binder) serve(port *transport.Port) {
	if b == nil {
		return
	}
	port.ServeBindings(func(m wan.Message) (response wan.Message) {
		b.change(func(d *wan.Directory) {
			d.Receive(m)
			response = d.Message()
		})
		return response
	})
}

// look asks for a round.
func (b *binder) look() {
	select {
	case b.changed <- struct{}{}:
	default:
	}
}

func (b *binder) targetsAnswered() {
	b.answered.Store(true)
	b.look()
}

// behind reports whether this server has yet to ask an existing cluster for its bindings.
func (b *binder) behind() bool {
	return !b.ready.Load() && slices.ContainsFunc(b.lan.Members(), func(m swim.Member) bool { return m.ID != b.id && roster.AgentOf(m).Cluster != 0 })
}

// refuse is the WAN pool's swim.Config Refuse.
func (b *binder) refuse(newcomers, members []swim.Member) (err error) {
	if b.behind() && !strings.EqualFold(roster.AgentOf(newcomers[0]).Datacenter, b.cfg.Node.Datacenter) {
		return errors.New("this server has not learned yet which cluster has each datacenter's name")
	}
	b.others.View(func(d *wan.Directory) {
		if err = d.Refuse(newcomers, members); d.Sighted() {
			b.look()
		}
	})
	return err
}

// conflict is the WAN pool's gossip.Events Conflict.
func (b *binder) conflict(newcomer, holder swim.Member) {
	b.others.View(func(d *wan.Directory) {
		if d.Conflict(newcomer.Addr, holder); d.Sighted() {
			b.look()
		}
	})
}

// explain adds to the error of a failed join why the other end refuses this cluster,
// if it says so. It does that in its next round.
func (b *binder) explain(ctx context.Context, failed error) (why error) {
	b.others.Await(ctx, 5*roundGap, func(d *wan.Directory) bool {
		why = d.Refused()
		return why != nil
	})
	return errors.Join(failed, why)
}

// forget removes a server that is known only from a binding.
func (b *binder) forget(server string) (found bool) {
	if b.change(func(d *wan.Directory) { found = d.Forget(server) }); found {
		b.look()
	}
	return found
}

// change calls f, and then stores and logs what has changed in the directory.
func (b *binder) change(f func(*wan.Directory)) {
	b.mu.Lock()
	defer b.mu.Unlock()
	var now []wan.Binding
	var conflicts []string
	var joining, sighted bool
	b.others.View(func(d *wan.Directory) {
		f(d)
		now, conflicts, joining, sighted = d.Bindings(), conflictsIn(d), d.Joining, d.Sighted()
	})
	rebound := b.logChanges(now, conflicts)
	if b.data != nil && (!reflect.DeepEqual(now, b.stored) || b.failed != nil || !b.hasFile && !joining && b.answered.Load()) {
		text, err := json.Marshal(bindingsFile{bindingsFormat, now})
		if err == nil {
			err = durable.Replace(b.data.file(fileBindings), text)
		}
		if err != nil && b.failed == nil {
			b.log.Warn("agent: cannot store which cluster has each datacenter's name", "error", err)
		}
		b.hasFile, b.failed = b.hasFile || err == nil, err
	}
	b.stored = now
	b.noteOwnEpoch()
	b.others.Change(func(d *wan.Directory) { d.Stored(now) }) // also after a failure: the other servers have them
	if rebound || sighted {
		b.look()
	}
}

// noteOwnEpoch tells the server if other datacenters know of a recovery that it has missed.
func (b *binder) noteOwnEpoch() {
	self := b.driver.server.Status().Identity
	for _, own := range b.stored {
		if strings.EqualFold(own.Name, b.cfg.Node.Datacenter) && own.Cluster == self.Cluster && own.Epoch > self.Epoch {
			b.driver.TryPost(func(time.Duration) { b.driver.server.NoteEpoch(own.Epoch) }) // the next round repeats it
		}
	}
}

// conflictsIn describes the names that two clusters claim.
func conflictsIn(d *wan.Directory) (texts []string) {
	if err := d.Refused(); err != nil {
		texts = append(texts, "the other datacenters refuse this cluster: "+err.Error())
	}
	for _, l := range d.List() {
		for _, k := range l.Candidates {
			if err := d.CheckCaller(l.Name, k.Cluster); err != nil {
				texts = append(texts, "a cluster is refused in the WAN pool: "+err.Error())
			}
		}
	}
	return texts
}

// logChanges logs new conflicts and bindings. It reports whether a name has a new cluster.
func (b *binder) logChanges(now []wan.Binding, conflicts []string) (rebound bool) {
	logged := map[string]bool{}
	for _, text := range conflicts {
		if logged[text] = true; !b.logged[text] {
			b.log.Error("agent: "+text, "pool", "wan")
		}
	}
	b.logged = logged
	for _, n := range now {
		i := slices.IndexFunc(b.stored, func(old wan.Binding) bool { return strings.EqualFold(old.Name, n.Name) })
		if i >= 0 && b.stored[i].Cluster != n.Cluster {
			b.log.Warn("agent: a datacenter's name now belongs to another cluster", "datacenter", n.Name, "was", hex(b.stored[i].Cluster), "now", hex(n.Cluster))
		}
		rebound = rebound || i < 0 || b.stored[i].Cluster != n.Cluster
	}
	return rebound
}

func hex(c raft.ClusterID) string { return fmt.Sprintf("%x", uint64(c)) }
