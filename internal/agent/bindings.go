package agent

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"praetor/internal/agent/gossip"
	"praetor/internal/agent/transport"
	"praetor/internal/agenttags"
	"praetor/internal/datadir"
	"praetor/internal/lib/slowlock"
	"praetor/internal/wan"
	"praetor/raft"
	"praetor/swim"
)

// binder stores a server's bindings and exchanges them with all other servers in
// rounds. A binding records which cluster owns a datacenter name. Package wan defines
// the rules.
type binder struct {
	*serverAgent
	roundRequested   chan struct{} // signals that a round is due
	targetsResponded atomic.Bool   // all WAN join targets have responded
	ready            atomic.Bool   // the bindings were loaded, or the first round has finished
	hadPeers         bool          // the server had WAN peers before it restarted

	mu       slowlock.Mutex // held while the directory is changed and stored
	stored   []wan.Binding  // the contents of datadir.Bindings
	hasFile  bool
	storeErr error           // result of the last attempt to write the file
	logged   map[string]bool // conflicts that were logged and are still unresolved
}

// bindingsFile is the contents of datadir.Bindings.
type bindingsFile struct {
	Format   int
	Bindings []wan.Binding
}

const bindingsFormat = 1

const (
	exchangeTimeout = 3 * time.Second
	roundInterval   = time.Minute
	roundRetryDelay = 5 * time.Second        // delay after a round that left work unfinished
	minRoundGap     = 100 * time.Millisecond // minimum time between rounds

	// bindTimeout is how long binding a new name waits for an unresponsive third
	// datacenter. joinTimeout is how long a server without a bindings file waits to
	// make contact with the other servers.
	bindTimeout = 15 * time.Second
	joinTimeout = 30 * time.Second
)

func (a *serverAgent) newBinder(leftWAN bool) (_ *binder, err error) {
	b := &binder{serverAgent: a, roundRequested: make(chan struct{}, 1), hadPeers: gossip.HasKnownMembers(a.data, datadir.MembersWAN)}
	var f bindingsFile
	b.hasFile, err = a.data.Load(datadir.Bindings, func(text []byte) error {
		if err := json.Unmarshal(text, &f); err != nil || f.Format == bindingsFormat {
			return err
		}
		return fmt.Errorf("unknown format %d", f.Format)
	})
	if err != nil {
		return nil, err
	}
	b.stored = f.Bindings
	b.ready.Store(b.hasFile)
	a.datacenters.Change(func(d *wan.Directory) {
		d.Load(b.stored)
		d.Joining = !b.hasFile
		d.SetLeftPool(leftWAN)
	})
	return b, nil
}

// serve registers the handler for binding exchanges on the server port. b is nil if
// there is no WAN pool.
func (b *binder) serve(port *transport.Port) {
	if b == nil {
		return
	}
	port.ServeBindings(func(m wan.Message) (response wan.Message) {
		b.update(func(d *wan.Directory) {
			d.Receive(m)
			response = d.Message()
		})
		return response
	})
}

// requestRound schedules a round without blocking.
func (b *binder) requestRound() {
	select {
	case b.roundRequested <- struct{}{}:
	default:
	}
}

func (b *binder) onTargetsResponded() {
	b.targetsResponded.Store(true)
	b.requestRound()
}

// needsFirstSync reports whether this server has yet to fetch the bindings from an
// existing cluster.
func (b *binder) needsFirstSync() bool {
	return !b.ready.Load() && slices.ContainsFunc(b.lan.Members(), func(m swim.Member) bool { return m.ID != b.nodeID && agenttags.ParseAgent(m).Cluster != 0 })
}

// checkAdmission decides whether the joining members may enter the WAN pool. It is the
// pool's swim.Config.Refuse callback.
func (b *binder) checkAdmission(joining, members []swim.Member) (err error) {
	if b.needsFirstSync() && !strings.EqualFold(agenttags.ParseAgent(joining[0]).Datacenter, b.cfg.Node.Datacenter) {
		return errors.New("this server has not yet learned which cluster owns each datacenter name")
	}
	b.datacenters.View(func(d *wan.Directory) {
		if err = d.CheckAdmission(joining, members); d.TakeNewCandidate() {
			b.requestRound()
		}
	})
	return err
}

// onConflict is called when a joining member uses the same name as holder, an existing
// member of the WAN pool.
func (b *binder) onConflict(joining, holder swim.Member) {
	b.datacenters.View(func(d *wan.Directory) {
		if d.RecordConflict(joining.Addr, holder); d.TakeNewCandidate() {
			b.requestRound()
		}
	})
}

// explainJoinError adds the remote datacenter's reason for rejecting this cluster, if
// there is one, to the error of a failed join. It waits briefly, because the reason
// arrives with the remote datacenter's next binding exchange.
func (b *binder) explainJoinError(ctx context.Context, joinErr error) (reason error) {
	b.datacenters.Await(ctx, 5*minRoundGap, func(d *wan.Directory) bool {
		reason = d.Rejection()
		return reason != nil
	})
	return errors.Join(joinErr, reason)
}

// forget removes a server that is known only from a binding.
func (b *binder) forget(server string) (found bool) {
	if b.update(func(d *wan.Directory) { found = d.ForgetServer(server) }); found {
		b.requestRound()
	}
	return found
}

// update calls f on the directory, then persists and logs any changes.
func (b *binder) update(f func(*wan.Directory)) {
	b.mu.Lock()
	defer b.mu.Unlock()
	var bindings []wan.Binding
	var conflicts []string
	var joining, newCandidate bool
	b.datacenters.View(func(d *wan.Directory) {
		f(d)
		bindings, conflicts, joining, newCandidate = d.Bindings(), describeConflicts(d), d.Joining, d.TakeNewCandidate()
	})
	rebound := b.logChanges(bindings, conflicts)
	// Write the file if the bindings changed or the last write failed. Also create it
	// once joining is complete, even without changes, so that a restart does not repeat
	// the wait.
	if b.data != nil && (!reflect.DeepEqual(bindings, b.stored) || b.storeErr != nil || !b.hasFile && !joining && b.targetsResponded.Load()) {
		text, err := json.Marshal(bindingsFile{bindingsFormat, bindings})
		if err == nil {
			err = b.data.Write(datadir.Bindings, text)
		}
		if err != nil && b.storeErr == nil {
			b.log.Warn("agent: cannot store the datacenter bindings", "error", err)
		}
		b.hasFile, b.storeErr = b.hasFile || err == nil, err
	}
	b.stored = bindings
	b.reportRemoteEpoch()
	b.datacenters.Change(func(d *wan.Directory) { d.MarkStored(bindings) }) // even on failure: the other servers have copies
	if rebound || newCandidate {
		b.requestRound()
	}
}

// reportRemoteEpoch notifies the core if other datacenters know of a recovery that this
// server missed.
func (b *binder) reportRemoteEpoch() {
	self := b.driver.core.Status().Identity
	for _, own := range b.stored {
		if strings.EqualFold(own.Name, b.cfg.Node.Datacenter) && own.Cluster == self.Cluster && own.Epoch > self.Epoch {
			b.driver.TryPost(func(time.Duration) { b.driver.core.SetRemoteEpoch(own.Epoch) }) // retried in the next round
		}
	}
}

// describeConflicts returns a message for each datacenter name that two clusters claim.
func describeConflicts(d *wan.Directory) (messages []string) {
	if err := d.Rejection(); err != nil {
		messages = append(messages, "the other datacenters reject this cluster: "+err.Error())
	}
	for _, l := range d.List() {
		for _, candidate := range l.Candidates {
			if err := d.CheckCaller(l.Name, candidate.Cluster); err != nil {
				messages = append(messages, "rejected a cluster from the WAN pool: "+err.Error())
			}
		}
	}
	return messages
}

// logChanges logs new conflicts and changed bindings. It reports whether any name is
// now bound to a new cluster.
func (b *binder) logChanges(bindings []wan.Binding, conflicts []string) (rebound bool) {
	logged := map[string]bool{}
	for _, text := range conflicts {
		if logged[text] = true; !b.logged[text] {
			b.log.Error("agent: "+text, "pool", "wan")
		}
	}
	b.logged = logged
	for _, binding := range bindings {
		i := slices.IndexFunc(b.stored, func(old wan.Binding) bool { return strings.EqualFold(old.Name, binding.Name) })
		if i >= 0 && b.stored[i].Cluster != binding.Cluster {
			b.log.Warn("agent: datacenter name now belongs to another cluster", "datacenter", binding.Name, "old_cluster", formatClusterID(b.stored[i].Cluster), "new_cluster", formatClusterID(binding.Cluster))
		}
		rebound = rebound || i < 0 || b.stored[i].Cluster != binding.Cluster
	}
	return rebound
}

func formatClusterID(c raft.ClusterID) string { return fmt.Sprintf("%x", uint64(c)) }
