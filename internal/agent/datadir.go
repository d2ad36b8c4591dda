package agent

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"praetor/internal/agent/durable"
	"praetor/internal/lib/entropy"
	"praetor/raft"
	"praetor/raft/wal"
)

// errLocked indicates that another process holds the lock on a file.
var errLocked = errors.New("locked by another process")

// dataDir is the agent's data directory. Only one process can use it at a time.
// Among other files, it contains:
//
//	lock              locked by the agent that uses the directory
//	node-id           the node's ID
//	gossip.json       known members, for rejoining after a restart
//	raft/             a server's Raft log
//	cluster.json      the cluster that a client belongs to
//	serf/             gossip encryption keys, and digests of removed keys
//	services/ checks/ definitions registered over HTTP
type dataDir struct {
	path string
	lock *os.File
	log  LogDisk
	raft *wal.Directory // the raft/ directory, while the log is open

	readOnly bool // opened by Check: not locked, and never written
}

// writable reports whether the agent may write files to the directory.
func (d *dataDir) writable() bool { return d != nil && !d.readOnly }

// LogDisk replaces the raft/ directory as the storage for a server's Raft log. It has no
// effect if Disk is nil.
type LogDisk struct {
	Disk    wal.Disk
	Options wal.Options
}

// openDataDir creates the directory if necessary and locks it.
func openDataDir(path string, log LogDisk) (*dataDir, error) {
	if err := os.MkdirAll(path, 0o700); err != nil {
		return nil, fmt.Errorf("data directory: %w", err)
	}
	return lockDataDir(path, log, os.O_CREATE|os.O_RDWR)
}

// lockDataDir locks an existing directory. The lock file is opened with flag.
func lockDataDir(path string, log LogDisk, flag int) (*dataDir, error) {
	f, err := lockFile(filepath.Join(path, "lock"), flag)
	if errors.Is(err, errLocked) {
		return nil, fmt.Errorf("data directory %s is in use by another process: stop that agent, or choose another directory with -data-dir", path)
	} else if err != nil {
		return nil, fmt.Errorf("data directory: %w", err)
	}
	return &dataDir{path: path, lock: f, log: log}, nil
}

// file returns the path of a file in the directory, or "" if nothing is stored on disk.
func (d *dataDir) file(elem ...string) string {
	if d == nil {
		return ""
	}
	return filepath.Join(append([]string{d.path}, elem...)...)
}

func (d *dataDir) close() {
	if d == nil {
		return
	}
	if d.raft != nil {
		d.raft.Close() // also unlocks it
	}
	d.lock.Close() // also unlocks it
}

// openLog opens the Raft log, or creates an empty one. Close the log before d.
func (d *dataDir) openLog() (w *wal.WAL, stored raft.Stored, err error) {
	if err = d.openLogDisk(); err == nil {
		w, stored, err = wal.Open(d.log.Disk, d.log.Options)
	}
	if err != nil {
		return nil, stored, fmt.Errorf("open the log in %s: %w", d.file("raft"), err)
	}
	return w, stored, nil
}

// openLogDisk sets d.log.Disk, unless a test has provided one.
func (d *dataDir) openLogDisk() (err error) {
	if d.log.Disk == nil {
		if d.raft, err = wal.OSDisk(d.file("raft")); err == nil {
			d.log.Disk = d.raft
		}
	}
	return err
}

// hasLog reports whether a server has written a log here.
func (d *dataDir) hasLog() bool {
	names, _ := fs.Glob(os.DirFS(d.file("raft")), "*")
	if d.log.Disk != nil {
		names, _ = d.log.Disk.List()
	}
	return slices.ContainsFunc(names, func(name string) bool { return strings.HasSuffix(name, ".wal") })
}

// rejectConsulLog returns an error if the directory belongs to a Consul server. Praetor
// cannot read Consul's log and would otherwise create an empty one next to it, making
// it look as if all keys were lost.
func (d *dataDir) rejectConsulLog() error {
	if d.hasLog() {
		return nil
	}
	for _, name := range []string{"raft.db", "wal"} { // Consul's two log backends
		if _, err := os.Stat(d.file("raft", name)); err == nil {
			return fmt.Errorf("data directory: %s is the log of a Consul server, which Praetor cannot read; choose another directory with -data-dir, and migrate the keys with 'consul kv export' and 'praetor kv import'", d.file("raft", name))
		}
	}
	return nil
}

var uuidPattern = regexp.MustCompile(`^[0-9a-f]{8}-([0-9a-f]{4}-){3}[0-9a-f]{12}$`)

// nodeID returns this node's ID: the configured ID if there is one, otherwise the ID
// stored in the data directory, otherwise a new one. It stores the result in the
// directory. A server that has a log must keep the ID under which the log was written,
// because its votes and its membership are tied to that ID.
func (d *dataDir) nodeID(configured string, isServer bool, random entropy.Source) (string, error) {
	id := strings.ToLower(configured)
	if d == nil {
		if id == "" {
			id = random.UUID()
		}
		return id, nil
	}
	stored, err := os.ReadFile(d.file("node-id"))
	switch {
	case err == nil && id == "":
		if id = strings.TrimSpace(string(stored)); !uuidPattern.MatchString(id) {
			return "", fmt.Errorf("node ID: %s contains %q, which is not a UUID; restore the file (run 'praetor members -detailed' on another agent to find the ID), or wipe the data directory to start as a new node", d.file("node-id"), id)
		}
		return id, nil
	case err == nil && id == strings.TrimSpace(string(stored)):
		return id, nil
	case isServer && d.hasLog():
		return "", fmt.Errorf("node ID: the log in %s was written under an ID that does not match %s; restore that file (run 'praetor members -detailed' on another agent to find the ID), or wipe the data directory to start as a new node", d.file("raft"), d.file("node-id"))
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return "", fmt.Errorf("node ID: %w", err)
	case id == "":
		id = random.UUID()
	}
	if d.readOnly {
		return id, nil
	}
	return id, durable.Replace(d.file("node-id"), []byte(id+"\n"))
}
