package federation

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"praetor/internal/agent/transport"
	"praetor/internal/agenttags"
	"praetor/internal/datadir"
	"praetor/internal/lib/slowlock"
	"praetor/internal/wan"
	"praetor/raft"
	"praetor/swim"
)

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

// loadBindings reads the bindings that the server had before it restarted.
func (f *Federation) loadBindings() (err error) {
	var file bindingsFile
	f.hasFile, err = f.opts.Data.Load(datadir.Bindings, func(text []byte) error {
		if err := json.Unmarshal(text, &file); err != nil || file.Format == bindingsFormat {
			return err
		}
		return fmt.Errorf("unknown format %d", file.Format)
	})
	if err != nil {
		return err
	}
	f.stored = file.Bindings
	f.ready.Store(f.hasFile)
	f.Change(func(d *wan.Directory) {
		d.Load(f.stored)
		d.Joining = !f.hasFile
		d.SetLeftPool(f.left.Load())
	})
	return nil
}

// Serve registers the handler for binding exchanges on the server port, if there is a
// WAN pool.
func (f *Federation) Serve(port *transport.Port) {
	if f.Pool == nil {
		return
	}
	port.ServeBindings(func(m wan.Message) (response wan.Message) {
		f.update(func(d *wan.Directory) {
			d.Receive(m)
			response = d.Message()
		})
		return response
	})
}

// RequestRound schedules a round without blocking.
func (f *Federation) RequestRound() { slowlock.Wake(f.roundRequested) }

func (f *Federation) onTargetsResponded() {
	f.targetsResponded.Store(true)
	f.RequestRound()
}

// needsFirstSync reports whether this server has yet to fetch the bindings from an
// existing cluster.
func (f *Federation) needsFirstSync() bool {
	return !f.ready.Load() && slices.ContainsFunc(f.opts.LAN.Members(), func(m swim.Member) bool {
		return m.ID != f.opts.NodeID && agenttags.ParseAgent(m).Cluster != 0
	})
}

// checkAdmission decides whether the joining members may enter the WAN pool. It is the
// pool's swim.Config.Refuse callback.
func (f *Federation) checkAdmission(joining, members []swim.Member) (err error) {
	if f.opts.Refuse != nil {
		if err := f.opts.Refuse(joining, members); err != nil {
			return err
		}
	}
	if f.needsFirstSync() && !strings.EqualFold(agenttags.ParseAgent(joining[0]).Datacenter,
		f.opts.Config.Node.Datacenter) {
		return errors.New("this server has not yet learned which cluster owns each datacenter name")
	}
	f.View(func(d *wan.Directory) {
		if err = d.CheckAdmission(joining, members); d.TakeNewCandidate() {
			f.RequestRound()
		}
	})
	return err
}

// onConflict is called when a joining member uses the same name as holder, an existing
// member of the WAN pool.
func (f *Federation) onConflict(joining, holder swim.Member) {
	f.View(func(d *wan.Directory) {
		if d.RecordConflict(joining.Addr, holder); d.TakeNewCandidate() {
			f.RequestRound()
		}
	})
}

// explainJoinError adds the remote datacenter's reason for rejecting this cluster, if
// there is one, to the error of a failed join. It waits briefly, because the reason
// arrives with the remote datacenter's next binding exchange.
func (f *Federation) explainJoinError(ctx context.Context, joinErr error) (reason error) {
	f.Await(ctx, 5*minRoundGap, func(d *wan.Directory) bool {
		reason = d.Rejection()
		return reason != nil
	})
	return errors.Join(joinErr, reason)
}

// Forget removes a server that is known only from a binding.
func (f *Federation) Forget(server string) (found bool) {
	if f.update(func(d *wan.Directory) { found = d.ForgetServer(server) }); found {
		f.RequestRound()
	}
	return found
}

// update calls change on the directory, then persists and logs any changes.
func (f *Federation) update(change func(*wan.Directory)) {
	f.storeMu.Lock()
	defer f.storeMu.Unlock()
	var bindings []wan.Binding
	var conflicts []string
	var joining, newCandidate bool
	f.View(func(d *wan.Directory) {
		change(d)
		bindings, conflicts, joining, newCandidate = d.Bindings(), describeConflicts(d), d.Joining, d.TakeNewCandidate()
	})
	rebound := f.logChanges(bindings, conflicts)
	// Write the file if the bindings changed or the last write failed. Also create it
	// once joining is complete, even without changes, so that a restart does not repeat
	// the wait.
	needsFile := !f.hasFile && !joining && f.targetsResponded.Load()
	if f.opts.Data != nil && (!reflect.DeepEqual(bindings, f.stored) || f.storeErr != nil || needsFile) {
		text, err := json.Marshal(bindingsFile{bindingsFormat, bindings})
		if err == nil {
			err = f.opts.Data.Write(datadir.Bindings, text)
		}
		if err != nil && f.storeErr == nil {
			f.opts.Log.Warn("agent: cannot store the datacenter bindings", "error", err)
		}
		f.hasFile, f.storeErr = f.hasFile || err == nil, err
	}
	f.stored = bindings
	f.reportRemoteEpoch()
	f.Change(func(d *wan.Directory) { d.MarkStored(bindings) }) // even on failure: the other servers have copies
	if rebound || newCandidate {
		f.RequestRound()
	}
}

// reportRemoteEpoch notifies the core if other datacenters know of a recovery that this
// server missed.
func (f *Federation) reportRemoteEpoch() {
	self := f.opts.Status().Identity
	for _, own := range f.stored {
		if strings.EqualFold(own.Name, f.opts.Config.Node.Datacenter) &&
			own.Cluster == self.Cluster && own.Epoch > self.Epoch {
			f.opts.SetRemoteEpoch(own.Epoch) // retried in the next round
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
func (f *Federation) logChanges(bindings []wan.Binding, conflicts []string) (rebound bool) {
	logged := map[string]bool{}
	for _, text := range conflicts {
		if logged[text] = true; !f.logged[text] {
			f.opts.Log.Error("agent: "+text, "pool", "wan")
		}
	}
	f.logged = logged
	for _, binding := range bindings {
		i := slices.IndexFunc(f.stored, func(old wan.Binding) bool { return strings.EqualFold(old.Name, binding.Name) })
		if i >= 0 && f.stored[i].Cluster != binding.Cluster {
			f.opts.Log.Warn("agent: datacenter name now belongs to another cluster", "datacenter", binding.Name,
				"old_cluster", formatClusterID(f.stored[i].Cluster), "new_cluster", formatClusterID(binding.Cluster))
		}
		rebound = rebound || i < 0 || f.stored[i].Cluster != binding.Cluster
	}
	return rebound
}

func formatClusterID(c raft.ClusterID) string { return fmt.Sprintf("%x", uint64(c)) }
