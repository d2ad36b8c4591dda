package state

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"slices"

	"praetor/catalog"
	"praetor/kv"
)

// A Backup is a saved state on its way back into the cluster. Its parts travel
// through the log, so it is as durable as any write, and the same on every
// server. When it is complete, each server reads it on another goroutine. So
// the last entry only has to put the loaded state in place:
//
//	index  command                          keys     beside them
//	  40   part 7 at 0                      old      1 MiB
//	  41   part 7 at 1 MiB                  old      2 MiB
//	  42   set a = 1                        old, a
//	  43   whole 7, with the checksum       old, a   is being read, for seconds
//	  44   set b = 1                        old, ab
//	  45   restore 7                        new      -
//
// The leader puts the last entry into the log only after it has read the backup
// itself. A server that reaches the entry earlier waits with it, and with all
// later ones, until it has read the backup too.
//
// A restore brings back the keys, the external nodes, the prepared queries, the
// tokens with their policies, and the autopilot's configuration.
// [MergeBackupCommand] lists the exceptions.
//
// No index moves backwards, even if the backup comes from another cluster with
// a longer log. After a restore, the indexes that users see are ahead of the
// log's by View.Ahead. The keys are read before anybody knows at which index
// they will be restored. So that index is chosen when the backup is complete,
// with room for the writes that come in between:
//
//	log index     43         44    45          46
//	users see     43         44    10,000,043  10,000,044
//
// There is only one backup at a time: a new one replaces the old one. No
// snapshot is taken while there is one, so snapshots need not contain it.
type Backup struct {
	ID           uint64
	Size         uint64 // of the parts that have arrived
	last         *backupChunk
	Checksum     []byte // the SHA-256 of the whole; nil: more parts will come
	restoreIndex uint64 // the index at which users will see its keys
}

// backupChunk is a part of a backup, linked to the part before it.
type backupChunk struct {
	prev *backupChunk
	data []byte
}

// BackupLevel is the level of servers that understand backups.
const BackupLevel Level = 2

// restoreHeadroom is how many entries can follow between the complete backup and
// its restore: more than ten minutes of writes at full speed.
const restoreHeadroom = 10_000_000

const (
	backupAddChunk restoreOp = 1 // add the next part; the part at offset 0 begins a backup
	backupComplete restoreOp = 2 // the backup is complete, and has that checksum
	backupRestore  restoreOp = 3 // the predecessor of backupMerge
	backupAbort    restoreOp = 4 // forget it
	backupMerge    restoreOp = 5 // replace the state by it, except for what has a live owner
)

// BackupChunkCommand encodes the next part of a backup, which has at most
// MaxRestoreChunk bytes. The part at offset 0 begins the backup.
func BackupChunkCommand(id, offset uint64, data []byte) []byte {
	return encodeRestore(kindBackup, restoreCommand{op: backupAddChunk, id: id, number: offset, data: data})
}

// CompleteBackupCommand encodes that a backup is complete, with its size and
// checksum.
func CompleteBackupCommand(id, size uint64, checksum [sha256.Size]byte) []byte {
	return encodeRestore(kindBackup, restoreCommand{op: backupComplete, id: id, number: size, data: checksum[:]})
}

// RestoreBackupCommand is MergeBackupCommand for servers below MergeLevel. It keeps
// the nodes of agents and most sessions, but not the values of locked keys (see
// [kv.State.Restore]), and it reports nothing.
func RestoreBackupCommand(id uint64) []byte {
	return encodeRestore(kindBackup, restoreCommand{op: backupRestore, id: id})
}

// AbortBackupCommand encodes the order to forget a backup.
func AbortBackupCommand(id uint64) []byte {
	return encodeRestore(kindBackup, restoreCommand{op: backupAbort, id: id})
}

var errRestoreSuperseded = errors.New("restore: another restore has begun since, or this one was given up; begin again")

// apply returns the backup after a command, at an index that users see. A backup
// never changes: each command makes a new one. Orders to restore are handled by
// batch.applyBackup.
func (b *Backup) apply(index uint64, c restoreCommand) (*Backup, error) {
	if c.op == backupAddChunk && c.number == 0 {
		b = &Backup{ID: c.id}
	}
	if b == nil || b.ID != c.id {
		return b, errRestoreSuperseded
	}
	if c.op == backupAbort {
		return nil, nil
	}
	if c.number != b.Size || b.Checksum != nil {
		return b, fmt.Errorf("restore: what follows %d bytes has arrived, and %d are there; begin again", c.number, b.Size)
	}
	next := *b
	if c.op == backupAddChunk {
		next.Size, next.last = b.Size+uint64(len(c.data)), &backupChunk{prev: b.last, data: c.data}
		return &next, nil
	}
	head, _, err := readViewHead(b.NewReader())
	if err != nil {
		return nil, fmt.Errorf("restore: %w", err)
	}
	next.Checksum, next.restoreIndex = c.data, max(index, head.ClientIndex())+restoreHeadroom
	return &next, nil
}

// NewReader returns a reader of the parts that have arrived.
func (b *Backup) NewReader() io.Reader {
	var chunks []io.Reader
	for p := b.last; p != nil; p = p.prev {
		chunks = append(chunks, bytes.NewReader(p.data))
	}
	slices.Reverse(chunks)
	return io.MultiReader(chunks...)
}

// LoadedBackup is the outcome of reading a complete backup. It is the same on
// every server, but not at the same time.
type LoadedBackup struct {
	Backup *Backup // nil: none has been read
	View   *View
	Err    error
}

// Load reads the state from src, which must be what Read returns.
func (b *Backup) Load(src io.Reader) (*View, error) {
	hash := sha256.New()
	v, err := loadView(io.TeeReader(src, hash), b.restoreIndex)
	if err == nil && !bytes.Equal(hash.Sum(nil), b.Checksum) {
		err = errors.New("what has arrived has another checksum; begin again")
	}
	if err != nil {
		return nil, fmt.Errorf("restore: %w", err)
	}
	return v, nil
}

// needsLoadedBackup reports whether a backup must be loaded before e can be applied.
func (b *batch) needsLoadedBackup(e Entry) bool {
	if b.backup == nil || b.backup.Checksum == nil || b.loaded.Backup == b.backup || e.Command == nil {
		return false
	}
	kind, payload, err := SplitCommand(e.Command, b.maxLevel)
	return err == nil && b.backup.IsRestoredBy(kind, payload)
}

// IsRestoredBy reports whether a command is the order to restore b.
func (b *Backup) IsRestoredBy(kind CommandKind, payload []byte) bool {
	if kind != kindBackup {
		return false
	}
	c, err := decodeRestore(kind, payload)
	return err == nil && c.restores() && c.id == b.ID
}

// restores reports whether a command for a backup puts it into effect.
func (c restoreCommand) restores() bool { return c.op == backupRestore || c.op == backupMerge }

// applyBackup runs a command for a backup.
func (b *batch) applyBackup(index uint64, payload []byte) (notes []byte, err error) {
	c, err := decodeRestore(kindBackup, payload)
	if err != nil {
		return nil, err
	}
	if !c.restores() {
		b.backup, err = b.backup.apply(index, c)
		return nil, err
	}
	backup := b.backup
	switch {
	case backup == nil || backup.ID != c.id:
		return nil, errRestoreSuperseded
	case backup.Checksum == nil:
		return nil, fmt.Errorf("restore: %d bytes have arrived, and more are to come", backup.Size)
	}
	b.backup = nil // also if the restore fails
	switch {
	case b.loaded.Err != nil:
		return nil, b.loaded.Err
	case index > backup.restoreIndex:
		return nil, fmt.Errorf("restore: more than %d writes came in between; begin again", restoreHeadroom)
	case c.op == backupRestore:
		return nil, b.restoreBackup(index, backup.restoreIndex, b.loaded.View)
	}
	return b.mergeBackup(index, backup.restoreIndex, b.loaded.View, Target{Datacenter: string(c.data), Secondary: c.number == 1})
}

// replaceKeys puts restored keys in place.
func (b *batch) replaceKeys(keys *kv.State) {
	b.replaced, b.keys = append(b.replaced, b.keys), keys
}

// finishRestore restores the autopilot's configuration, and moves the indexes that
// users see ahead to at.
func (b *batch) finishRestore(index, restoreIndex uint64, saved *View) {
	if a := saved.Autopilot; a.ModifyIndex > 0 && a.Config != b.autopilot.Config {
		b.autopilot.apply(restoreIndex, autopilotCommand{config: a.Config})
	}
	b.indexOffset += restoreIndex - index
	b.restored = true
}

// restoreBackup applies a RestoreBackupCommand. Existing logs contain that command,
// so its effect must not change.
func (b *batch) restoreBackup(index, restoreIndex uint64, saved *View) error {
	b.commit() // the earlier commands of this batch, so that an error leaves no trace
	if err := errors.Join(b.restoreQueries(restoreIndex, saved.Catalog), b.restoreNodes(restoreIndex, saved.Catalog)); err != nil {
		b.rollback()
		return fmt.Errorf("restore: %w", err)
	}
	b.commit()
	keys, timers := b.keys.Restore(restoreIndex, saved.KV)
	b.replaceKeys(keys)
	b.startedTimers = append(b.startedTimers, timers...)
	b.replaceACL(b.acl.Restore(restoreIndex, saved.ACL))
	b.finishRestore(index, restoreIndex, saved)
	return nil
}

// restoreNodes replaces the external nodes by those of a saved catalog. The
// sessions of a removed node end, as if it had been deregistered.
func (b *batch) restoreNodes(index uint64, saved *catalog.State) error {
	current := b.nodes
	agents := nodeSet{}
	nodes, _ := current.Nodes(nil)
	for _, n := range nodes {
		if !isExternal(current, n) {
			agents.add(n)
		}
	}
	for _, c := range catalogChanges(current, saved,
		func(n *catalog.Node) bool { return isExternal(current, n) },
		func(n *catalog.Node) bool { return isExternal(saved, n) && !agents.has(n) }) {
		if err := b.applyCatalog(index, c); err != nil {
			return err
		}
	}
	return nil
}

// isExternal reports whether a node has no agent. The leader keeps the health of
// all others.
func isExternal(s *catalog.State, n *catalog.Node) bool {
	return s.Check(n.Node, catalog.SerfHealth) == nil
}

// restoreQueries replaces the prepared queries by those of a saved catalog,
// except for queries whose session has ended.
func (b *batch) restoreQueries(index uint64, saved *catalog.State) error {
	isLive := func(q *catalog.Query) bool { return q.Session == "" || b.kvTxn().HasSession(q.Session) }
	for _, c := range queryChanges(b.nodes, saved, func(*catalog.Query) bool { return true }, isLive) {
		if err := b.applyCatalog(index, c); err != nil {
			return err
		}
	}
	return nil
}
