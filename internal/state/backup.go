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

// A Backup is a saved state that is being restored into the cluster. Its chunks are
// replicated through the log, so it is as durable as any write and identical on every
// server. Once all chunks have arrived, each server loads the backup on a separate
// goroutine, so the final entry only has to install the loaded state. For example, for
// a backup with ID 7:
//
//	index  command                           keys     pending backup
//	  40   chunk of 7 at 0                   old      1 MiB
//	  41   chunk of 7 at 1 MiB               old      2 MiB
//	  42   set a = 1                         old, a
//	  43   complete 7, with the checksum     old, a   loading, for seconds
//	  44   set b = 1                         old, ab
//	  45   restore 7                         new      -
//
// The leader appends the final entry only after it has loaded the backup itself. If a
// follower reaches that entry while it is still loading, it defers the entry and all
// later ones until loading finishes.
//
// A restore covers the keys, external nodes, prepared queries, tokens and policies, the
// autopilot configuration, and the history (see restoreHistory). [MergeBackupCommand]
// lists the exceptions.
//
// Indexes never decrease, even if the backup comes from another cluster with a longer
// log. After a restore, the indexes that clients see exceed the log's by
// View.IndexOffset. The keys are loaded before the log index of the restore is known,
// so their index is chosen when the backup is complete, with headroom for intervening
// writes:
//
//	log index     43         44    45          46
//	clients see   43         44    10,000,043  10,000,044
//
// Only one backup can be pending at a time; a new one replaces the old one. No snapshot
// is taken while a backup is pending, so snapshots need not include it.
type Backup struct {
	ID           uint64
	Size         uint64 // bytes received so far
	last         *backupChunk
	Checksum     []byte // SHA-256 of the whole backup; nil until it is complete
	restoreIndex uint64 // client-visible index that its keys will get
}

// A backupChunk is one chunk of a backup, linked to the previous chunk.
type backupChunk struct {
	prev *backupChunk
	data []byte
}

// BackupLevel is the lowest Level that supports backups.
const BackupLevel Level = 2

// restoreHeadroom is the number of entries allowed between the completion of a backup
// and its restore: more than ten minutes of writes at full speed.
const restoreHeadroom = 10_000_000

const (
	backupAddChunk restoreOp = 1 // append a chunk; offset 0 starts a new backup
	backupComplete restoreOp = 2 // mark the backup complete and set its checksum
	backupRestore  restoreOp = 3 // the predecessor of backupMerge
	backupAbort    restoreOp = 4 // discard the backup
	backupMerge    restoreOp = 5 // restore the backup, except for data with a live owner
)

// BackupChunkCommand encodes the next chunk of a backup, of at most MaxRestoreChunk
// bytes. The chunk at offset 0 starts a new backup.
func BackupChunkCommand(id, offset uint64, data []byte) []byte {
	return encodeRestore(kindBackup, restoreCommand{op: backupAddChunk, id: id, number: offset, data: data})
}

// CompleteBackupCommand encodes a command that marks a backup as complete and records
// its size and checksum.
func CompleteBackupCommand(id, size uint64, checksum [sha256.Size]byte) []byte {
	return encodeRestore(kindBackup, restoreCommand{op: backupComplete, id: id, number: size, data: checksum[:]})
}

// RestoreBackupCommand is the equivalent of MergeBackupCommand for servers below
// MergeLevel. It preserves agents' nodes and most sessions, but not the values of
// locked keys (see [kv.State.Restore]), and it returns no notes.
func RestoreBackupCommand(id uint64) []byte {
	return encodeRestore(kindBackup, restoreCommand{op: backupRestore, id: id})
}

// AbortBackupCommand encodes a command that discards a backup.
func AbortBackupCommand(id uint64) []byte {
	return encodeRestore(kindBackup, restoreCommand{op: backupAbort, id: id})
}

var errRestoreSuperseded = errors.New("restore: this restore was aborted or superseded by another; start it again")

// apply returns the backup that results from applying c at the client-visible index. A
// Backup is immutable, so each command creates a new one. Commands that perform the
// restore are handled by batch.applyBackup.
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
	// c.number is the offset of a chunk, or the total size if c completes the backup.
	if c.number != b.Size || b.Checksum != nil {
		return b, fmt.Errorf("restore: received data for offset %d, but have %d bytes; start the restore again",
			c.number, b.Size)
	}
	next := *b
	if c.op == backupAddChunk {
		next.Size, next.last = b.Size+uint64(len(c.data)), &backupChunk{prev: b.last, data: c.data}
		return &next, nil
	}
	header, _, err := readViewHeader(b.NewReader())
	if err != nil {
		return nil, fmt.Errorf("restore: %w", err)
	}
	next.Checksum, next.restoreIndex = c.data, max(index, header.ClientIndex())+restoreHeadroom
	return &next, nil
}

// NewReader returns a reader for the chunks received so far.
func (b *Backup) NewReader() io.Reader {
	var chunks []io.Reader
	for p := b.last; p != nil; p = p.prev {
		chunks = append(chunks, bytes.NewReader(p.data))
	}
	slices.Reverse(chunks)
	return io.MultiReader(chunks...)
}

// LoadedBackup is the result of loading a complete backup. Every server gets the same
// result, though not at the same time.
type LoadedBackup struct {
	Backup *Backup // nil if no backup has been loaded
	View   *View
	Err    error
}

// Load reads the state from src, which must yield the same bytes as NewReader.
func (b *Backup) Load(src io.Reader) (*View, error) {
	hash := sha256.New()
	v, err := loadView(io.TeeReader(src, hash), b.restoreIndex)
	if err == nil && !bytes.Equal(hash.Sum(nil), b.Checksum) {
		err = errors.New("checksum mismatch in the received data; start the restore again")
	}
	if err != nil {
		return nil, fmt.Errorf("restore: %w", err)
	}
	return v, nil
}

// needsLoadedBackup reports whether a backup must be loaded before e can be applied.
func (b *batch) needsLoadedBackup(e Entry) bool {
	if b.backup == nil || b.backup.Checksum == nil || b.loadedBackup.Backup == b.backup || e.Command == nil {
		return false
	}
	kind, payload, err := SplitCommand(e.Command, b.maxLevel)
	return err == nil && b.backup.IsRestoredBy(kind, payload)
}

// IsRestoredBy reports whether the given command restores b.
func (b *Backup) IsRestoredBy(kind CommandKind, payload []byte) bool {
	if kind != kindBackup {
		return false
	}
	c, err := decodeRestore(kind, payload)
	return err == nil && c.restores() && c.id == b.ID
}

// restores reports whether c is a backup command that performs the restore.
func (c restoreCommand) restores() bool { return c.op == backupRestore || c.op == backupMerge }

// applyBackup applies a backup command.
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
		return nil, fmt.Errorf("restore: backup is incomplete: only %d bytes received", backup.Size)
	}
	b.backup = nil // discarded even if the restore fails
	b.stamp.Index = backup.restoreIndex
	switch {
	case b.loadedBackup.Err != nil:
		return nil, b.loadedBackup.Err
	case index > backup.restoreIndex:
		return nil, fmt.Errorf("restore: more than %d writes were applied while the backup was loading; start the restore again",
			restoreHeadroom)
	case c.op == backupRestore:
		return nil, b.restoreBackup(index, backup.restoreIndex, b.loadedBackup.View)
	}
	return b.mergeBackup(index, backup.restoreIndex, b.loadedBackup.View,
		RestoreTarget{Datacenter: string(c.data), Secondary: c.number == 1})
}

// replaceKeys installs restored keys.
func (b *batch) replaceKeys(keys *kv.State) {
	b.replacedKV, b.kvState = append(b.replacedKV, b.kvState), keys
}

// finishRestore restores the autopilot configuration and advances the client-visible
// index to restoreIndex.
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
	b.commit() // so that a rollback does not undo the earlier commands of this batch
	if err := errors.Join(b.restoreQueries(restoreIndex, saved.Catalog),
		b.restoreNodes(restoreIndex, saved.Catalog)); err != nil {
		b.rollback()
		return fmt.Errorf("restore: %w", err)
	}
	b.commit()
	keys, timers := b.kvState.Restore(restoreIndex, saved.KV)
	b.replaceKeys(keys)
	b.restoreHistory(nil) // Restore does not report how the keys differ from the backup's
	b.startedTimers = append(b.startedTimers, timers...)
	b.replaceACL(b.acl.Restore(restoreIndex, saved.ACL))
	b.finishRestore(index, restoreIndex, saved)
	return nil
}

// restoreNodes replaces the external nodes with those of a saved catalog. The sessions
// of a removed node end as if the node had been deregistered.
func (b *batch) restoreNodes(index uint64, saved *catalog.State) error {
	current := b.catalogState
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

// isExternal reports whether a node has no agent. The leader maintains a serfHealth
// check for every node that has an agent.
func isExternal(s *catalog.State, n *catalog.Node) bool {
	return s.Check(n.Node, catalog.SerfHealth) == nil
}

// restoreQueries replaces the prepared queries with those of a saved catalog, except
// for queries whose session has ended.
func (b *batch) restoreQueries(index uint64, saved *catalog.State) error {
	isLive := func(q *catalog.Query) bool { return q.Session == "" || b.kvTxn().HasSession(q.Session) }
	for _, c := range queryChanges(b.catalogState, saved, func(*catalog.Query) bool { return true }, isLive) {
		if err := b.applyCatalog(index, c); err != nil {
			return err
		}
	}
	return nil
}
