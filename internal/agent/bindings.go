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
	"sync"
	"sync/atomic"
	"time"

	"praetor/internal/agent/durable"
	"praetor/internal/agent/gossip"
	"praetor/internal/agent/transport"
	"praetor/internal/roster"
	"praetor/internal/slowlock"
	"praetor/internal/wan"
	"praetor/raft"
	"praetor/swim"
)

// binder stores a server's bindings of datacenter names to clusters, and exchanges
// them with all other servers in rounds. Package wan has the rules.
type binder struct {
	*Agent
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

func (a *Agent) newBinder(out bool) (*binder, error) {
	b := &binder{Agent: a, changed: make(chan struct{}, 1), remembered: gossip.Knows(a.data.file(fileWAN))}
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
		d.SetOut(out)
		d.Joining = !b.hasFile && !out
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
	b.others.Change(func(d *wan.Directory) { d.Stored(now) }) // also after a failure: the other servers have them
	if rebound || sighted {
		b.look()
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

// run exchanges bindings until ctx ends.
func (b *binder) run(ctx context.Context) {
	for b.others.Self().Cluster == 0 {
		if !sleep(ctx, clusterPoll) {
			return
		}
	}
	start := time.Now()
	waiting := map[string]time.Time{} // since when each name has been unbound
	for {
		var unbound []string // seen before the round, so the round has asked about them
		b.others.View(func(d *wan.Directory) { unbound = d.Unbound() })
		r := b.round(ctx, false)
		next := roundEvery
		b.change(func(d *wan.Directory) {
			for _, name := range unbound {
				if waiting[name].IsZero() {
					waiting[name] = time.Now()
				}
				if r.informed && (!r.missesThird(name) || time.Since(waiting[name]) > bindTimeout) {
					d.Bind(name, time.Now().UnixMilli())
				}
			}
			met := len(d.Names()) > 1 || b.answered.Load() && len(b.missingNeighbors()) == 0
			d.Joining = d.Joining && !r.joined && !(r.informed && met) && time.Since(start) < joinTimeout
			d.Expire(time.Since(start)+1, b.cfg.Join.ForgetWAN)
			if d.Joining || len(d.Unbound()) > 0 && len(r.silent) == 0 && !r.informed {
				next = compareSoon
			} else if len(r.silent) > 0 || len(d.Unbound()) > 0 {
				next = roundRetry
			}
		})
		b.ready.Store(true)
		b.joinAbsent(ctx)
		select {
		case <-time.After(next):
		case <-b.changed:
		case <-ctx.Done():
		}
		if !sleep(ctx, roundGap) {
			return
		}
	}
}

// joinAbsent starts to join the servers that are known only from bindings.
func (b *binder) joinAbsent(ctx context.Context) {
	for _, m := range b.others.members((*wan.Directory).Absent) {
		b.goRun(func() {
			if err := b.wan.JoinOne(ctx, m.Addr.String()); err != nil {
				b.log.Debug("agent: a server of another datacenter is missing in the WAN pool", "pool", "wan", "member", m.Name, "error", err)
			}
		})
	}
}

// roundResult is the outcome of one exchange with each server.
type roundResult struct {
	informed bool            // at least half of the cluster's other voters have responded
	joined   bool            // one of the cluster's servers knows all datacenters
	heard    map[string]bool // by name of each datacenter asked: whether a server has responded
	silent   []wan.Peer      // the servers that have not responded
	older    []wan.Peer      // the servers that keep no bindings
}

// missesThird reports whether a datacenter other than the named one has not responded.
func (r roundResult) missesThird(name string) bool {
	for dc, heard := range r.heard {
		if !heard && !strings.EqualFold(dc, name) {
			return true
		}
	}
	return false
}

// round exchanges bindings with all servers at once. For failed, see wan.Directory.Peers.
func (b *binder) round(ctx context.Context, failed bool) roundResult {
	r := roundResult{heard: map[string]bool{}}
	if b.federation.out.Load() {
		return r
	}
	ctx, cancel := context.WithTimeoutCause(ctx, exchangeTimeout, errNoAnswer)
	defer cancel()
	var own wan.Message
	var peers []wan.Peer
	b.others.View(func(d *wan.Directory) { own, peers = d.Message(), d.Peers(failed) })
	var exchanges sync.WaitGroup
	responded := 0 // like r, guarded by b.mu
	for _, n := range b.neighbors() {
		if !failed && !n.State.Live() {
			continue
		}
		p := wan.Peer{Datacenter: own.Datacenter, Identity: own.Identity, Server: wan.Server{Name: n.Name + "." + own.Datacenter, Addr: roster.AgentOf(n).Addr}}
		exchanges.Go(func() {
			m, err := b.dialer(b.trust.GreetLAN).Exchange(ctx, p.Addr, own)
			b.change(func(d *wan.Directory) {
				if r.note(p, err) && (err != nil || d.Receive(m)) {
					responded++
					r.joined = r.joined || err == nil && !m.Joining
				}
			})
		})
	}
	for _, p := range peers {
		exchanges.Go(func() {
			m, err := b.dialer(b.trust.GreetWAN).Exchange(ctx, p.Addr, own)
			b.change(func(d *wan.Directory) { r.record(d, p, m, err) })
		})
	}
	exchanges.Wait()
	voters := b.driver.server.Status().Config.Voters
	others := len(slices.DeleteFunc(slices.Clone(voters), func(p raft.Peer) bool { return string(p.ID) == b.id }))
	r.informed = len(voters) > 0 && 2*responded >= others
	return r
}

// note records how an exchange ended, and reports whether the server is running.
func (r *roundResult) note(p wan.Peer, err error) bool {
	if errors.Is(err, transport.ErrNoBindings) {
		r.older = append(r.older, p)
	} else if err != nil {
		r.silent = append(r.silent, p)
		return false
	}
	return true
}

// record applies the outcome of an exchange with a server of another datacenter.
func (r *roundResult) record(d *wan.Directory, p wan.Peer, m wan.Message, err error) {
	running := r.note(p, err)
	r.heard[p.Datacenter] = r.heard[p.Datacenter] || running
	if !running {
		d.Silent(p.Addr)
		return
	}
	if err == nil {
		d.Receive(m)
		p.Datacenter, p.Identity = m.Datacenter, m.Identity
		if i := slices.IndexFunc(m.Servers, func(s wan.Server) bool { return s.Addr == p.Addr }); i >= 0 {
			p.Server = m.Servers[i]
		}
	}
	d.Responded(p)
}
