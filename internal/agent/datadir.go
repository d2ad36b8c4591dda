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

// errLocked says that another process has locked a file.
var errLocked = errors.New("locked by another process")

// dataDir is the agent's data directory. Only one process can use it at a time.
// Among other files, it contains:
//
//	lock              locked by the agent that uses the directory
//	node-id           the node's ID
//	gossip.json       the members that were known before a restart
//	raft/             the log of a server
//	cluster.json      the cluster that a client belongs to
//	serf/             the keys that encrypt gossip, and digests of removed ones
//	services/ checks/ what was registered over HTTP
type dataDir struct {
	path string
	lock *os.File
	log  LogDisk
	raft *wal.Directory // the directory raft/ while the log is open in it

	readOnly bool // opened by Check: not locked, and never written
}

// writable reports whether the agent keeps files here.
func (d *dataDir) writable() bool { return d != nil && !d.readOnly }

// LogDisk replaces the directory raft/ as the place of a server's log, if Disk is not nil.
type LogDisk struct {
	Disk    wal.Disk
	Options wal.Options
}

// openDataDir locks the directory. It creates it if necessary.
func openDataDir(path string, log LogDisk) (*dataDir, error) {
	if err := os.MkdirAll(path, 0o700); err != nil {
		return nil, fmt.Errorf("data directory: %w", err)
	}
	return lockDataDir(path, log, os.O_CREATE|os.O_RDWR)
}

// lockDataDir locks an existing directory. flag says how to open the lock file.
func lockDataDir(path string, log LogDisk, flag int) (*dataDir, error) {
	f, err := lockFile(filepath.Join(path, "lock"), flag)
	if errors.Is(err, errLocked) {
		return nil, fmt.Errorf("data directory %s is in use by another process: stop that agent, or choose another directory with -data-dir", path)
	} else if err != nil {
		return nil, fmt.Errorf("data directory: %w", err)
	}
	return &dataDir{path: path, lock: f, log: log}, nil
}

// file returns the path of a file in the directory. If nothing is kept on disk,
// it returns "".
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

// rejectConsulLog returns an error if the directory belongs to a Consul server.
// This program cannot read Consul's log. It would start an empty log beside it,
// as if all keys were lost.
func (d *dataDir) rejectConsulLog() error {
	if d.hasLog() {
		return nil
	}
	for _, name := range []string{"raft.db", "wal"} { // the two kinds of log that Consul writes
		if _, err := os.Stat(d.file("raft", name)); err == nil {
			return fmt.Errorf("data directory: %s is the log of a Consul server, which is not read here: choose another directory with -data-dir, and bring the keys over with 'consul kv export' and 'praetor kv import'", d.file("raft", name))
		}
	}
	return nil
}

var uuidPattern = regexp.MustCompile(`^[0-9a-f]{8}-([0-9a-f]{4}-){3}[0-9a-f]{12}$`)

// nodeID returns this node's ID. It is the configured one, or else the one in
// the data directory, or else a new one. The directory keeps it from then on. A
// server with a log must keep the ID under which the log was written: its votes
// and its place among the voters belong to that ID.
func (d *dataDir) nodeID(configured string, server bool, random entropy.Source) (string, error) {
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
			return "", fmt.Errorf("node ID: %s holds %q, which is not a UUID; restore the file (the other agents know the ID: praetor members -detailed), or wipe the data directory to become a new node", d.file("node-id"), id)
		}
		return id, nil
	case err == nil && id == strings.TrimSpace(string(stored)):
		return id, nil
	case server && d.hasLog():
		return "", fmt.Errorf("node ID: the log in %s was written under another ID than %s says; restore that file (the other agents know the ID: praetor members -detailed), or wipe the data directory to become a new node", d.file("raft"), d.file("node-id"))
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
