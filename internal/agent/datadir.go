package agent

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"praetor/internal/datadir"
	"praetor/raft"
)

// rejectConsulLog returns an error if the directory belongs to a Consul server. Praetor
// cannot read Consul's log and would otherwise create an empty one next to it, making
// it look as if all keys were lost.
func rejectConsulLog(d *datadir.Dir) error {
	if d.HasLog() {
		return nil
	}
	for _, f := range datadir.ConsulLogs {
		if _, err := d.Mode(f); err == nil {
			return fmt.Errorf("data directory: %s is the log of a Consul server, which Praetor cannot read; choose another directory with -data-dir, and migrate the keys with 'consul kv export' and 'praetor kv import'",
				d.Path(f))
		}
	}
	return nil
}

var uuidPattern = regexp.MustCompile(`^[0-9a-f]{8}-([0-9a-f]{4}-){3}[0-9a-f]{12}$`)

// readNodeID returns the stored node ID, or "" if there is none.
func readNodeID(d *datadir.Dir) (id string, err error) {
	_, err = d.Load(datadir.NodeID, func(b []byte) error {
		text := strings.TrimSpace(string(b))
		if !uuidPattern.MatchString(text) {
			return fmt.Errorf("%.40q is not a UUID", text)
		}
		id = text
		return nil
	})
	return id, err
}

// loadNodeID returns this node's ID: the configured ID if there is one, otherwise the ID
// stored in the data directory, otherwise a new one. It stores the result in the
// directory. A server that has a log must keep the ID under which the log was written,
// because its votes and its membership are tied to that ID.
func (a *Agent) loadNodeID() (string, error) {
	id := strings.ToLower(a.cfg.Node.ID)
	stored, err := readNodeID(a.data)
	if stored != "" && (id == "" || id == stored) {
		return stored, nil
	}
	if a.cfg.Server.Enabled && a.data.HasLog() {
		if stored != "" {
			return "", fmt.Errorf("node ID: the log in %s was written under the ID in %s, not the configured one; "+
				"restart it with 'node_id = %s'", a.data.Path(datadir.Raft), a.data.Path(datadir.NodeID), stored)
		}
		if err := a.checkIDAgainstLog(id); err != nil {
			return "", err
		}
	}
	if id == "" {
		if err != nil {
			return "", err
		}
		id = a.opts.Rand.UUID()
	}
	return id, a.data.Write(datadir.NodeID, []byte(id+"\n"))
}

// checkIDAgainstLog returns an error if a server that has lost its ID must not use id,
// which is "" for a new one. The error suggests the ID that the log lists for this
// server's address. The operator must confirm it, because the log may have been copied
// from another server.
func (a *Agent) checkIDAgainstLog(id string) error {
	stored, snapshot, err := a.data.InspectLog()
	defer a.data.CloseLog()
	if err != nil {
		return fmt.Errorf("%s, and the log cannot supply the ID: %w", lostID(a.data), err)
	}
	if snapshot != nil {
		snapshot.Close()
	}
	members, err := raft.StoredConfiguration(stored)
	if errors.Is(err, raft.ErrNoConfiguration) || members.Contains(raft.NodeID(id)) {
		return nil
	} else if err != nil {
		return err
	}
	servers := allServers(members)
	advice := "restart it with its own ID from that list as node_id"
	for _, p := range servers {
		if len(servers) == 1 || p.Addr == a.serverAddr().String() {
			advice = fmt.Sprintf("restart it with 'node_id = %s'", p.ID)
		}
	}
	return fmt.Errorf("%s, and the log belongs to %s; %s", lostID(a.data), listServers(servers), advice)
}

func lostID(d *datadir.Dir) string {
	return fmt.Sprintf("node ID: %s is missing or unusable", d.Path(datadir.NodeID))
}

// allServers returns each server in c once.
func allServers(c raft.Configuration) (list []raft.Peer) {
	for _, p := range slices.Concat(c.Voters, c.Learners, c.Outgoing) {
		if !slices.Contains(list, p) {
			list = append(list, p)
		}
	}
	return list
}

// listServers formats servers as alternatives.
func listServers(servers []raft.Peer) string {
	var list []string
	for _, p := range servers {
		list = append(list, fmt.Sprintf("%s at %s", p.ID, p.Addr))
	}
	return strings.Join(list, " or ")
}
