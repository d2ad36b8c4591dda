package consulsnap

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"praetor/catalog"
	"praetor/internal/acl"
	"praetor/internal/state"
	"praetor/kv"
)

// ImportedMetaKey is the node metadata key that marks a node whose agent has not migrated yet.
// An agent that joins under the node's name takes over the node and clears the key.
const ImportedMetaKey = "imported-from"

// FailedCheckID is the ID of a critical check on a node that had failed in the old
// cluster. The ID cannot be serfHealth, because that check marks the nodes that gossip
// knows. When the node's agent returns, it removes this check, as it removes every
// check that it does not define.
const FailedCheckID = "imported-serfHealth"

// State is the data imported from a Consul snapshot.
type State struct {
	Index     uint64 // the Consul log index at which the snapshot was taken
	KV        *kv.State
	Catalog   *catalog.State
	ACL       *acl.State
	Autopilot *state.AutopilotConfig // nil if it was never set
	Notes     []state.Note           // anything that was changed or skipped
}

// A reader builds the stores from a snapshot's records.
type reader struct {
	index   uint64
	records map[kind][][]byte
	catalog *catalog.Txn
	nodes   map[string]*node // by lowercase name
	notes   state.Report
	state   State
}

// Read converts a state saved by Consul. It fails only if the state is corrupt or was
// not written by Consul.
func Read(saved []byte) (*State, error) {
	index, records, err := splitRecords(saved)
	if err != nil {
		return nil, err
	}
	r := &reader{
		index: max(index, 1), records: records, catalog: catalog.New().Txn(),
		nodes: map[string]*node{}, notes: state.Report{},
	}
	r.readCatalog()
	entries := r.readKeys()
	r.readQueries()
	r.readACL()
	if r.state.KV, err = kv.Import(entries); err != nil {
		return nil, fmt.Errorf("consul: %w", err)
	}
	for _, record := range records[autopilotKind] {
		f := decode(record)
		r.state.Autopilot = &state.AutopilotConfig{
			CleanupDeadServers:   f.boolean("CleanupDeadServers"),
			LastContactThreshold: f.duration("LastContactThreshold"),
			MaxTrailingLogs:      f.uint("MaxTrailingLogs"), MinQuorum: f.uint("MinQuorum"),
			ServerStabilizationTime: f.duration("ServerStabilizationTime"),
		}
	}
	for k, all := range records { // unordered: fills a map
		if strings.IndexByte(importedKinds+ignoredKinds, byte(k)) < 0 {
			what := k.String() + " left out: " + k.skipReason()
			r.notes[what] = state.Note{What: what, Count: r.notes[what].Count + len(all)}
		}
	}
	r.state.Index, r.state.Catalog = r.index, r.catalog.Commit()
	r.state.Notes = r.notes.Notes()
	return &r.state, nil
}

// note records an item that was changed or skipped during the import.
func (r *reader) note(name, format string, args ...any) {
	r.notes.Add(name, fmt.Sprintf(format, args...))
}

// skipForeign reports whether a record belongs to a Consul Enterprise tenant or to
// another cluster, and records a note if so. Such records are skipped because their
// names could collide with local ones.
func (r *reader) skipForeign(f fields, name string) bool {
	tenant := cmp.Or(f.str("Partition"), f.str("Namespace"))
	switch {
	case f.str("PeerName") != "":
		r.note(name, "record of another cluster left out")
	case tenant != "" && tenant != "default":
		r.note(name, "record of a namespace or partition left out: only the default one is imported")
	default:
		return false
	}
	return true
}

// readKeys returns the entries of the key/value store.
func (r *reader) readKeys() (entries []*kv.Entry) {
	seen := map[string]bool{}
	for _, record := range r.records[keyKind] {
		f := decode(record)
		e := &kv.Entry{
			Key: f.str("Key"), Value: []byte(f.str("Value")), Flags: f.uint("Flags"), LockIndex: f.uint("LockIndex"),
			CreateIndex: r.index, ModifyIndex: r.index,
		}
		if len(e.Value) == 0 {
			e.Value = nil
		}
		if r.skipForeign(f, e.Key) || seen[e.Key] {
			continue
		}
		if err := (kv.Command{Key: e.Key, Value: e.Value}).Validate(); err != nil {
			r.note(e.Key, "key left out: %v", keyErrorReason(err))
			continue
		}
		if f.str("Session") != "" {
			r.note(e.Key, "key unlocked: its holder must acquire the lock again with a new session")
		}
		seen[e.Key] = true
		entries = append(entries, e)
	}
	return entries
}

// keyErrorReason returns why a key is invalid, without including the key.
func keyErrorReason(err error) string {
	if errors.Is(err, kv.ErrTooLarge) {
		return fmt.Sprintf("keys are limited to %d bytes and values to %d", kv.MaxKey, kv.MaxValue)
	}
	s := err.Error()
	return s[strings.LastIndex(s, ": ")+2:]
}
