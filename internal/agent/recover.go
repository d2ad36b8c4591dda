package agent

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"

	"praetor/internal/agent/durable"
	"praetor/internal/entropy"
	"praetor/internal/textfile"
	"praetor/raft"
	"praetor/raft/wal"
)

// Recovery gives an operator access to the log of a stopped server. It is
// needed when a majority of the cluster is gone for good, and the remaining
// servers must go on.
type Recovery struct {
	ID      raft.NodeID
	Members raft.Configuration // the servers of the cluster, according to the log
	Last    raft.Index         // the log's last entry
	Term    raft.Term          // the term of that entry

	data   *dataDir
	wal    *wal.WAL
	stored raft.Stored
}

// OpenRecovery opens the log in a data directory. It changes nothing yet.
func OpenRecovery(path string, log LogDisk) (_ *Recovery, err error) {
	if d := (&dataDir{path: path, log: log}); !d.hasLog() {
		if err := d.refuseConsulLog(); err != nil {
			return nil, err
		}
		return nil, fmt.Errorf("%s is not the data directory of a server: there is no log in it", path)
	}
	r := &Recovery{}
	if r.data, err = openDataDir(path, log); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			r.Close()
		}
	}()
	id, err := r.data.nodeID("", true, entropy.Source{}) // with a log, no ID is generated
	if err != nil {
		return nil, err
	}
	if r.wal, r.stored, err = r.data.openLog(); err != nil {
		return nil, err
	}
	r.ID, r.Last, r.Term = raft.NodeID(id), r.stored.Snapshot.Index, r.stored.Snapshot.Term
	if n := len(r.stored.Entries); n > 0 {
		r.Last, r.Term = r.stored.Entries[n-1].Index, r.stored.Entries[n-1].Term
	}
	r.Members, err = raft.StoredConfiguration(r.stored)
	return r, err
}

// Alone turns this server into a cluster of its own. The change is on disk when
// Alone returns.
func (r *Recovery) Alone() error {
	self, _ := r.Members.Peer(r.ID)
	self.ID = r.ID // the log may not list this server; gossip then provides its address
	_, err := forceConfiguration(r.wal, r.stored, raft.Configuration{Voters: []raft.Peer{self}})
	return err
}

// Close closes the log, so that an agent can use the directory again.
func (r *Recovery) Close() (err error) {
	if r.wal != nil {
		err = r.wal.Close()
	}
	r.data.close()
	return err
}

// forceConfiguration appends a configuration to the log and makes it durable.
// It returns what is on disk then.
func forceConfiguration(w *wal.WAL, s raft.Stored, c raft.Configuration) (raft.Stored, error) {
	change, err := raft.Recover(s, c)
	if err != nil || change.Hard == nil {
		return s, err
	}
	if err := errors.Join(w.Append(change), w.Sync()); err != nil {
		return s, err
	}
	s.Hard, s.Entries = *change.Hard, append(slices.Clip(s.Entries), change.Entries...)
	return s, nil
}

// filePeers is a file in which Consul's operators list the remaining servers
// before they start them. It is read once.
const filePeers = "peers.json"

// applyPeersFile applies the operator's file, if there is one, and renames it.
func (a *Agent) applyPeersFile(s raft.Stored) (raft.Stored, error) {
	path := a.data.file("raft", filePeers)
	b, err := textfile.Read(path)
	if errors.Is(err, fs.ErrNotExist) {
		return s, nil
	}
	aside := path + ".applied"
	old, e := raft.StoredConfiguration(s)
	switch {
	case err != nil:
	case errors.Is(e, raft.ErrNoConfiguration): // a new server to which the file was copied
		aside = path + ".ignored"
		a.log.Warn("agent: this server has no log to recover, so it ignores "+path, "renamed", aside)
	case e != nil:
		err = e
	default:
		var c raft.Configuration
		self := raft.Peer{ID: raft.NodeID(a.id), Addr: a.serverAddr().String()}
		if c, err = parsePeers(b, self, old); err == nil {
			s, err = forceConfiguration(a.wal, s, c)
		}
		if err == nil {
			a.log.Warn("agent: the servers of "+path+" are the cluster from now on", "configuration", c.String(), "before", old.String(), "renamed", aside)
		}
	}
	if err == nil {
		err = errors.Join(os.Rename(path, aside), durable.SyncDir(a.data.file("raft")))
	}
	if err != nil {
		return s, fmt.Errorf("recover the cluster with %s: %w; mend the file, or remove it to start as before", path, err)
	}
	return s, nil
}

// parsePeers reads the two forms that Consul accepts: a list of addresses, and
//
//	[{"id": "adf4238a-...", "address": "10.0.0.1:8300", "non_voter": false}, ...]
//
// A server that is not in the old configuration has no data yet. It gets its
// vote once it has caught up.
func parsePeers(b []byte, self raft.Peer, old raft.Configuration) (c raft.Configuration, err error) {
	var list []struct {
		ID, Address string
		NonVoter    bool `json:"non_voter"`
	}
	var addrs []string
	if json.Unmarshal(b, &addrs) == nil {
		for _, addr := range addrs {
			id := self.ID
			if addr != self.Addr {
				known := slices.Concat(old.Voters, old.Learners, old.Outgoing)
				i := slices.IndexFunc(known, func(p raft.Peer) bool { return p.Addr == addr })
				if i < 0 {
					return c, fmt.Errorf("the log knows no server at %s: give the IDs too, as [{\"id\": ..., \"address\": ...}]", addr)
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
		if p.NonVoter || !old.Contains(peer.ID) && peer.ID != self.ID {
			c.Learners = append(c.Learners, peer)
		} else {
			c.Voters = append(c.Voters, peer)
		}
	}
	if !c.Contains(self.ID) {
		return c, fmt.Errorf("this server (%s at %s) does not stand in it", self.ID, self.Addr)
	}
	return c, c.Validate()
}
