package agent

import (
	"errors"
	"fmt"
	"io/fs"
	"regexp"
	"strings"

	"praetor/internal/datadir"
	"praetor/internal/lib/entropy"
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
			return fmt.Errorf("data directory: %s is the log of a Consul server, which Praetor cannot read; choose another directory with -data-dir, and migrate the keys with 'consul kv export' and 'praetor kv import'", d.Path(f))
		}
	}
	return nil
}

var uuidPattern = regexp.MustCompile(`^[0-9a-f]{8}-([0-9a-f]{4}-){3}[0-9a-f]{12}$`)

// nodeID returns this node's ID: the configured ID if there is one, otherwise the ID
// stored in the data directory, otherwise a new one. It stores the result in the
// directory. A server that has a log must keep the ID under which the log was written,
// because its votes and its membership are tied to that ID.
func nodeID(d *datadir.Dir, configured string, isServer bool, random entropy.Source) (string, error) {
	id := strings.ToLower(configured)
	stored, err := d.Read(datadir.NodeID)
	switch {
	case err == nil && id == "":
		if id = strings.TrimSpace(string(stored)); !uuidPattern.MatchString(id) {
			return "", fmt.Errorf("node ID: %s contains %q, which is not a UUID; restore the file (run 'praetor members -detailed' on another agent to find the ID), or wipe the data directory to start as a new node", d.Path(datadir.NodeID), id)
		}
		return id, nil
	case err == nil && id == strings.TrimSpace(string(stored)):
		return id, nil
	case isServer && d.HasLog():
		return "", fmt.Errorf("node ID: the log in %s was written under an ID that does not match %s; restore that file (run 'praetor members -detailed' on another agent to find the ID), or wipe the data directory to start as a new node", d.Path(datadir.Raft), d.Path(datadir.NodeID))
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return "", fmt.Errorf("node ID: %w", err)
	case id == "":
		id = random.UUID()
	}
	return id, d.Write(datadir.NodeID, []byte(id+"\n"))
}
