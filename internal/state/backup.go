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
	ID   uint64
	Size uint64 // of the parts that have arrived
	last *backupPart
	Sum  []byte // the SHA-256 of the whole; nil: more parts will come
	at   uint64 // the index at which users will see its keys
}

// backupPart is a part of a backup, linked to the part before it.
type backupPart struct {
	before *backupPart
	data   []byte
}

// BackupLevel is the level of servers that understand backups.
const BackupLevel Level = 2

// restoreRoom is how many entries can follow between the complete backup and
// its restore: more than ten minutes of writes at full speed.
const restoreRoom = 10_000_000

const (
	backupPartOp  restoreOp = 1 // add the next part; the part at offset 0 begins a backup
	backupWhole   restoreOp = 2 // the backup is complete, and has that checksum
	backupRestore restoreOp = 3 // the predecessor of backupMerge
	backupAbort   restoreOp = 4 // forget it
	backupMerge   restoreOp = 5 // replace the state by it, except for what has a live owner
)

// BackupPartCommand encodes the next part of a backup, which has at most
// MaxRestorePart bytes. The part at offset 0 begins the backup.
func BackupPartCommand(id, offset uint64, data []byte) []byte {
	return appendRestore(kindBackup, restoreCommand{op: backupPartOp, id: id, number: offset, data: data})
}

// WholeBackupCommand encodes that a backup is complete, with its size and
// checksum.
func WholeBackupCommand(id, size uint64, sum [sha256.Size]byte) []byte {
	return appendRestore(kindBackup, restoreCommand{op: backupWhole, id: id, number: size, data: sum[:]})
}

// RestoreBackupCommand is MergeBackupCommand for servers below MergeLevel. It keeps
// the nodes of agents and most sessions, but not the values of locked keys (see
// [kv.State.Restore]), and it reports nothing.
func RestoreBackupCommand(id uint64) []byte {
	return appendRestore(kindBackup, restoreCommand{op: backupRestore, id: id})
}

// AbortBackupCommand encodes the order to forget a backup.
func AbortBackupCommand(id uint64) []byte {
	return appendRestore(kindBackup, restoreCommand{op: backupAbort, id: id})
}

var errOtherBackup = errors.New("restore: another restore has begun since, or this one was given up; begin again")

// run returns the backup after a command, at an index that users see. A backup
// never changes: each command makes a new one. Orders to restore are handled by
// batch.changeBackup.
func (b *Backup) run(index uint64, c restoreCommand) (*Backup, error) {
	if c.op == backupPartOp && c.number == 0 {
		b = &Backup{ID: c.id}
	}
	if b == nil || b.ID != c.id {
		return b, errOtherBackup
	}
	if c.op == backupAbort {
		return nil, nil
	}
	if c.number != b.Size || b.Sum != nil {
		return b, fmt.Errorf("restore: what follows %d bytes has arrived, and %d are there; begin again", c.number, b.Size)
	}
	next := *b
	if c.op == backupPartOp {
		next.Size, next.last = b.Size+uint64(len(c.data)), &backupPart{before: b.last, data: c.data}
		return &next, nil
	}
	head, _, err := readViewHead(b.Read())
	if err != nil {
		return nil, fmt.Errorf("restore: %w", err)
	}
	next.Sum, next.at = c.data, max(index, head.Shown())+restoreRoom
	return &next, nil
}

// Read returns a reader of the parts that have arrived.
func (b *Backup) Read() io.Reader {
	var parts []io.Reader
	for p := b.last; p != nil; p = p.before {
		parts = append(parts, bytes.NewReader(p.data))
	}
	slices.Reverse(parts)
	return io.MultiReader(parts...)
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
	sum := sha256.New()
	v, err := loadView(io.TeeReader(src, sum), b.at)
	if err == nil && !bytes.Equal(sum.Sum(nil), b.Sum) {
		err = errors.New("what has arrived has another checksum; begin again")
	}
	if err != nil {
		return nil, fmt.Errorf("restore: %w", err)
	}
	return v, nil
}

// needs reports whether a backup must be loaded before e can be applied.
func (b *batch) needs(e Entry) bool {
	if b.backup == nil || b.backup.Sum == nil || b.loaded.Backup == b.backup || e.Command == nil {
		return false
	}
	kind, payload, err := SplitCommand(e.Command, b.most)
	return err == nil && b.backup.IsRestored(kind, payload)
}

// IsRestored reports whether a command is the order to restore b.
func (b *Backup) IsRestored(kind CommandKind, payload []byte) bool {
	if kind != kindBackup {
		return false
	}
	c, err := decodeRestore(kind, payload)
	return err == nil && c.restores() && c.id == b.ID
}

// restores reports whether a command for a backup puts it into effect.
func (c restoreCommand) restores() bool { return c.op == backupRestore || c.op == backupMerge }

// changeBackup runs a command for a backup.
func (b *batch) changeBackup(index uint64, payload []byte) (notes []byte, err error) {
	c, err := decodeRestore(kindBackup, payload)
	if err != nil {
		return nil, err
	}
	if !c.restores() {
		b.backup, err = b.backup.run(index, c)
		return nil, err
	}
	u := b.backup
	switch {
	case u == nil || u.ID != c.id:
		return nil, errOtherBackup
	case u.Sum == nil:
		return nil, fmt.Errorf("restore: %d bytes have arrived, and more are to come", u.Size)
	}
	b.backup = nil // also if the restore fails
	switch {
	case b.loaded.Err != nil:
		return nil, b.loaded.Err
	case index > u.at:
		return nil, fmt.Errorf("restore: more than %d writes came in between; begin again", restoreRoom)
	case c.op == backupRestore:
		return nil, b.restoreBackup(index, u.at, b.loaded.View)
	}
	return b.mergeBackup(index, u.at, b.loaded.View, Target{Datacenter: string(c.data), Secondary: c.number == 1})
}

// replaceKeys puts restored keys in place.
func (b *batch) replaceKeys(keys *kv.State) {
	b.replaced, b.keys = append(b.replaced, b.keys), keys
}

// finishRestore restores the autopilot's configuration, and moves the indexes that
// users see ahead to at.
func (b *batch) finishRestore(index, at uint64, saved *View) {
	if a := saved.Autopilot; a.ModifyIndex > 0 && a.Config != b.autopilot.Config {
		b.autopilot.apply(at, autopilotCommand{config: a.Config})
	}
	b.ahead += at - index
	b.restored = true
}

// restoreBackup applies a RestoreBackupCommand. Existing logs contain that command,
// so its effect must not change.
func (b *batch) restoreBackup(index, at uint64, saved *View) error {
	b.settle() // the earlier commands of this batch, so that an error leaves no trace
	if err := errors.Join(b.restoreQueries(at, saved.Catalog), b.restoreNodes(at, saved.Catalog)); err != nil {
		b.drop()
		return fmt.Errorf("restore: %w", err)
	}
	b.settle()
	keys, begun := b.keys.Restore(at, saved.KV)
	b.replaceKeys(keys)
	b.begun = append(b.begun, begun...)
	b.replaceACL(b.acl.Restore(at, saved.ACL))
	b.finishRestore(index, at, saved)
	return nil
}

// restoreNodes replaces the external nodes by those of a saved catalog. The
// sessions of a removed node end, as if it had been deregistered.
func (b *batch) restoreNodes(index uint64, then *catalog.State) error {
	now := b.nodes
	agents := nodeSet{}
	nodes, _ := now.Nodes(nil)
	for _, n := range nodes {
		if !external(now, n) {
			agents.add(n)
		}
	}
	for _, c := range catalogChanges(now, then,
		func(n *catalog.Node) bool { return external(now, n) },
		func(n *catalog.Node) bool { return external(then, n) && !agents.has(n) }) {
		if err := b.changeNodes(index, c); err != nil {
			return err
		}
	}
	return nil
}

// external reports whether a node has no agent. The leader keeps the health of
// all others.
func external(s *catalog.State, n *catalog.Node) bool {
	return s.Check(n.Node, catalog.SerfHealth) == nil
}

// restoreQueries replaces the prepared queries by those of a saved catalog,
// except for queries whose session has ended.
func (b *batch) restoreQueries(index uint64, then *catalog.State) error {
	lives := func(q *catalog.Query) bool { return q.Session == "" || b.onKeys().HasSession(q.Session) }
	for _, c := range queryChanges(b.nodes, then, func(*catalog.Query) bool { return true }, lives) {
		if err := b.changeNodes(index, c); err != nil {
			return err
		}
	}
	return nil
}
