package agent

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"
	"time"

	"praetor/api/archive"
	"praetor/internal/agent/telemetry"
	"praetor/internal/datadir"
	"praetor/internal/diagnosis"
	"praetor/internal/lib/shell"
	"praetor/internal/lib/textfile"
	"praetor/internal/server"
	"praetor/internal/state"
	"praetor/raft"
	"praetor/raft/wal"
)

// Recovery gives an operator access to the log of a stopped server. It never
// changes the log.
type Recovery struct {
	ID      raft.NodeID        // "" if the node-id file is missing or unusable
	Members raft.Configuration // the servers of the cluster, according to the log
	Last    raft.Position      // position of the last log entry

	data     *datadir.Dir
	stored   raft.Stored
	snapshot *wal.SnapshotReader // nil if the log has none
}

// OpenRecovery reads the log in a data directory, which may be read-only. If fsys is nil,
// it uses the operating system's file system.
func OpenRecovery(path string, fsys datadir.FS) (_ *Recovery, err error) {
	r := &Recovery{data: datadir.New(path, datadir.Options{FS: fsys})}
	if !r.data.HasLog() {
		return nil, cmp.Or(rejectConsulLog(r.data),
			fmt.Errorf("%s is not a server's data directory: it contains no log", path))
	}
	if err := r.data.Lock(); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			r.Close()
		}
	}()
	id, _ := readNodeID(r.data) // only MakeSoleVoter needs it
	if r.stored, r.snapshot, err = r.data.InspectLog(); err != nil {
		return nil, err
	}
	r.ID, r.Last = raft.NodeID(id), raft.Position{Index: r.stored.Snapshot.Index, Term: r.stored.Snapshot.Term}
	if n := len(r.stored.Entries); n > 0 {
		r.Last = raft.Position{Index: r.stored.Entries[n-1].Index, Term: r.stored.Entries[n-1].Term}
	}
	r.Members, err = raft.StoredConfiguration(r.stored)
	return r, err
}

// CheckID returns an error that lists the candidates if the server's ID is unknown.
func (r *Recovery) CheckID() error {
	if r.ID != "" {
		return nil
	}
	return fmt.Errorf("%s, and the log belongs to %s; write this server's ID into that file, and try again",
		lostID(r.data), listServers(allServers(r.Members)))
}

// MakeSoleVoter arranges for this server to become its cluster's only voter the next
// time it starts. It does so by writing a peers.json file, which is durable when
// MakeSoleVoter returns.
func (r *Recovery) MakeSoleVoter() error {
	if err := r.CheckID(); err != nil {
		return err
	}
	self, _ := r.Members.Peer(r.ID) // the log may not list this server; its address is not needed
	b, err := json.Marshal([]peersFileEntry{{ID: string(r.ID), Address: self.Addr, Requested: time.Now().Unix()}})
	if err != nil {
		return err
	}
	return r.data.Write(datadir.Peers, b)
}

// Save writes everything in the log as a backup that 'snapshot restore' accepts. It
// includes the last writes even if they were never acknowledged.
func (r *Recovery) Save(w io.Writer) (err error) {
	var v *state.View
	if r.snapshot != nil {
		v, err = state.LoadView(r.snapshot)
	}
	if err == nil {
		v, err = server.Replay(r.stored, v)
	}
	if err != nil {
		return err
	}
	meta := archive.Meta{
		ID: fmt.Sprintf("%d-%d", v.Term, v.ClientIndex()), Index: v.ClientIndex(),
		Term: v.Term, Version: archive.OwnVersion,
	}
	return archive.Write(w, meta, func(w io.Writer) error { return state.SaveState(w, v) })
}

// Close releases the directory so that an agent can use it again.
func (r *Recovery) Close() {
	if r.snapshot != nil {
		r.snapshot.Close()
	}
	r.data.Close()
}

// readPeersFile returns the recovery that the operator has requested, or nil.
func (a *serverAgent) readPeersFile(s raft.Stored) (*server.Recovery, error) {
	path := a.data.Path(datadir.Peers)
	b, err := a.data.Read(datadir.Peers)
	if errors.Is(err, fs.ErrNotExist) {
		if a.data.Has(datadir.MisplacedPeers) {
			a.log.Warn("agent: " + a.data.Path(datadir.MisplacedPeers) +
				" has no effect; to recover the cluster, move it to " + path)
		}
		return nil, nil
	}
	if err == nil {
		b, err = textfile.ToUTF8(b)
	}
	old, configErr := raft.StoredConfiguration(s)
	if err == nil && errors.Is(configErr, raft.ErrNoConfiguration) { // a new server to which the file was copied
		a.log.Warn("agent: this server has no log to recover; ignoring " + path)
		a.renamePeersFile(server.RecoveryIgnored)
		return nil, nil
	}
	var members raft.Configuration
	if err = cmp.Or(err, configErr); err == nil {
		members, err = parsePeers(b, raft.Peer{ID: raft.NodeID(a.nodeID), Addr: a.serverAddr().String()}, old)
	}
	if err != nil {
		return nil, fmt.Errorf("recover the cluster with %s: %w; correct the file or, to start normally, run 'rm %s'",
			path, err, shell.Quote(path))
	}
	a.log.Warn("agent: found " + path + "; checking with the other servers before recovering the cluster")
	recovery := &server.Recovery{Members: members, Unix: time.Now().Unix()}
	if list := []peersFileEntry{}; json.Unmarshal(b, &list) == nil {
		recovery.RequestedUnix = list[0].Requested
	}
	return recovery, nil
}

// renamePeersFile adds the suffix .applied or .ignored to peers.json, so that the next
// start does not repeat the recovery.
func (a *serverAgent) renamePeersFile(outcome server.RecoveryOutcome) {
	to := datadir.PeersApplied
	if outcome == server.RecoveryIgnored {
		to = datadir.PeersIgnored
	}
	if err := a.data.Rename(datadir.Peers, to); err != nil {
		a.log.Error("agent: remove "+a.data.Path(datadir.Peers)+", or the next start will attempt another recovery",
			"error", err)
	}
	if a.federation != nil { // nil if the file is ignored at startup
		a.federation.RequestRound() // announces the new epoch to other datacenters
	}
}

// recordDivergence writes datadir.Diverged if err is raft.ErrDiverged. While that file
// exists, the server starts only to perform a recovery. It returns err with instructions
// for the operator added. It is called on the driver's event loop.
func (a *serverAgent) recordDivergence(err error) error {
	if !errors.Is(err, raft.ErrDiverged) || a.data == nil {
		return err
	}
	reason := telemetry.WithNames(err.Error(), a.memberName)
	if err := a.data.Write(datadir.Diverged, []byte(reason+"\n")); err != nil {
		a.log.Error("agent: cannot record that this server has diverged and must not restart", "error", err)
	}
	return a.divergenceError(reason)
}

// checkDivergence returns the divergence error that previously stopped the server,
// unless the operator has requested a recovery.
func (a *serverAgent) checkDivergence(recovering bool) error {
	reason, err := a.data.Read(datadir.Diverged)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err
	case recovering:
		return a.data.Remove(datadir.Diverged)
	}
	return a.divergenceError(strings.TrimSpace(string(reason)))
}

func (a *Agent) divergenceError(reason string) error {
	return fmt.Errorf(`%s.
This server has stopped, and its log is preserved. To save its data, run
    praetor operator raft recover -data-dir=%s -save=%s
Then, to rejoin the cluster, run 'rm -r %s' and start the server again.
To keep this server's history instead, read %s`, reason, shell.Quote(a.data.Path(datadir.Root)),
		shell.Quote(a.cfg.Node.Name+"-diverged.snap"), shell.Quote(a.data.Path(datadir.Raft)), diagnosis.RecoveryDocs)
}

// peersFileEntry is an element of peers.json.
type peersFileEntry struct {
	ID       string `json:"id"`
	Address  string `json:"address"`
	NonVoter bool   `json:"non_voter"`
	// Requested is when 'praetor operator raft recover' wrote the file, in Unix seconds.
	Requested int64 `json:"requested,omitempty"`
}

// parsePeers parses the two formats that Consul accepts: a list of addresses, and
//
//	[{"id": "adf4238a-...", "address": "10.0.0.1:8300", "non_voter": false}, ...]
//
// A server that is not in the old configuration has no data yet, so it is added as a
// learner and promoted once it has caught up.
func parsePeers(b []byte, self raft.Peer, old raft.Configuration) (c raft.Configuration, err error) {
	var list []peersFileEntry
	var addrs []string
	if json.Unmarshal(b, &addrs) == nil {
		for _, addr := range addrs {
			id := self.ID
			if addr != self.Addr {
				known := slices.Concat(old.Voters, old.Learners, old.Outgoing)
				i := slices.IndexFunc(known, func(p raft.Peer) bool { return p.Addr == addr })
				if i < 0 {
					return c, fmt.Errorf(
						"the log lists no server at %s: include the server IDs, as [{\"id\": ..., \"address\": ...}]", addr)
				}
				id = known[i].ID
			}
			c.Voters = append(c.Voters, raft.Peer{ID: id, Addr: addr})
		}
	} else if err := json.Unmarshal(b, &list); err != nil {
		return c, err
	}
	for _, p := range list {
		peer := raft.Peer{ID: raft.NodeID(strings.ToLower(p.ID)), Addr: p.Address}
		if peer.ID == self.ID {
			peer = self
		}
		if p.NonVoter || !old.Contains(peer.ID) && peer.ID != self.ID {
			c.Learners = append(c.Learners, peer)
		} else {
			c.Voters = append(c.Voters, peer)
		}
	}
	if !c.Contains(self.ID) {
		return c, fmt.Errorf("this server (%s at %s) is not listed in the file", self.ID, self.Addr)
	}
	return c, c.Validate()
}
