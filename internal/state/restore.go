package state

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"slices"

	"praetor/catalog"
	"praetor/internal/lib/wire"
)

// A restoreCommand is one step of the first release's restore protocol. (The commands
// for a Backup reuse the type.) The saved state is replicated through the log in
// chunks. Every server collects the chunks alongside its state, and a final entry
// applies them. For example, for an upload with ID 7:
//
//	index  command                            state    pending upload
//	  40   begin 7, 2.5 MiB                   old      upload 7: empty
//	  41   chunk of 7 at 0                    old      1 MiB
//	  42   set a = 1                          old, a   1 MiB
//	  43   chunk of 7 at 1 MiB, and so on     old, a   2.5 MiB
//	  45   commit 7, with the checksum        new      -
//
// A restore is therefore as atomic and as durable as any write, and is invisible until
// the final entry. A snapshot taken in the meantime includes the upload. Only one
// upload can be pending at a time: a new one replaces the old one, whose remaining
// chunks are rejected.
//
// The final entry does not simply swap the trees. It deletes the records that the saved
// state lacks and writes those that differ, as ordinary commands in that entry would.
// Unchanged records therefore keep their indexes, no index decreases, and only watchers
// whose result changed are woken. Sessions and their locks are also restored, and their
// timers restart. Coordinates are left unchanged, because every agent soon reports its
// own again.
type restoreCommand struct {
	op     restoreOp
	id     uint64 // upload ID; random and nonzero
	number uint64 // begin: total size; chunk: offset; merge: 1 in a secondary datacenter
	data   []byte // chunk: its bytes; commit: SHA-256 of the upload; merge: the datacenter
}

type restoreOp byte

const (
	restoreBegin  restoreOp = 1
	restoreChunk  restoreOp = 2
	restoreCommit restoreOp = 3
	restoreAbort  restoreOp = 4
)

// Size limits for a restore, in bytes. Every server holds the upload in memory. The
// final entry blocks a server for about a second per 100 MB, so a large restore may
// trigger an election.
const (
	MaxRestoreSize  = 256 << 20 // the whole saved state
	MaxRestoreChunk = 1 << 20   // one chunk
)

// BeginRestoreCommand encodes the start of an upload of size bytes.
func BeginRestoreCommand(id, size uint64) []byte {
	return encodeRestore(kindRestore, restoreCommand{op: restoreBegin, id: id, number: size})
}

// RestoreChunkCommand encodes the next chunk of an upload, of at most MaxRestoreChunk
// bytes.
func RestoreChunkCommand(id, offset uint64, data []byte) []byte {
	return encodeRestore(kindRestore, restoreCommand{op: restoreChunk, id: id, number: offset, data: data})
}

// CommitRestoreCommand encodes a command that restores the upload if it has the given
// checksum.
func CommitRestoreCommand(id uint64, checksum [sha256.Size]byte) []byte {
	return encodeRestore(kindRestore, restoreCommand{op: restoreCommit, id: id, data: checksum[:]})
}

// AbortRestoreCommand encodes a command that discards an upload.
func AbortRestoreCommand(id uint64) []byte {
	return encodeRestore(kindRestore, restoreCommand{op: restoreAbort, id: id})
}

// encodeRestore encodes a complete command, including its header:
//
//	| level | kind | op byte | id uv | number uv | data, with its length |
func encodeRestore(kind CommandKind, c restoreCommand) []byte {
	b := append(NewCommandHeader(kind, len(c.data)+32, c.op), byte(c.op))
	b = wire.AppendUvarint(wire.AppendUvarint(b, c.id), c.number)
	return wire.AppendBytes(b, c.data)
}

func decodeRestore(kind CommandKind, b []byte) (restoreCommand, error) {
	r := wire.NewReader(b)
	c := restoreCommand{op: restoreOp(r.Byte())}
	known := c.op >= restoreBegin && c.op <= restoreAbort || kind == kindBackup && c.op == backupMerge
	if !known { // checked first, because a newer operation may have different fields
		r.Fail(fmt.Errorf("%w: unknown operation %d", wire.ErrNewer, c.op))
	}
	c.id, c.number, c.data = r.Uvarint(), r.Uvarint(), r.Bytes(MaxRestoreChunk)
	if c.id == 0 {
		r.Fail(wire.ErrValue)
	}
	if err := r.Close(); err != nil {
		return c, fmt.Errorf("restore: decode command: %w", err)
	}
	return c, nil
}

// Upload is a partially received saved state. It is immutable: each chunk produces a
// new Upload.
type Upload struct {
	ID       uint64
	size     uint64
	received uint64
	chunks   [][]byte
}

// apply returns the upload that results from applying c. Commits are handled by
// batch.restore.
func (u *Upload) apply(c restoreCommand) (*Upload, error) {
	if c.op == restoreBegin {
		if c.number > MaxRestoreSize {
			return u, fmt.Errorf("restore: the state has %d bytes, limit is %d", c.number, MaxRestoreSize)
		}
		return &Upload{ID: c.id, size: c.number}, nil
	}
	switch {
	case u == nil || u.ID != c.id:
		return u, errRestoreSuperseded
	case c.op == restoreAbort:
		return nil, nil
	case c.number != u.received || len(c.data) == 0 || uint64(len(c.data)) > u.size-u.received:
		return u, fmt.Errorf("restore: received a chunk of %d bytes at offset %d, but have %d of %d bytes; start the restore again",
			len(c.data), c.number, u.received, u.size)
	}
	next := &Upload{ID: u.ID, size: u.size, received: u.received + uint64(len(c.data))}
	next.chunks = append(slices.Clip(u.chunks), c.data)
	return next, nil
}

// load returns the uploaded state if it is complete and matches checksum.
func (u *Upload) load(checksum []byte) (*View, error) {
	if u.received != u.size {
		return nil, fmt.Errorf("restore: only %d of %d bytes received; start the restore again", u.received, u.size)
	}
	hash := sha256.New()
	for _, chunk := range u.chunks {
		hash.Write(chunk)
	}
	if !bytes.Equal(hash.Sum(nil), checksum) {
		return nil, errors.New("restore: checksum mismatch in the received data; start the restore again")
	}
	return LoadView(u.newReader())
}

// newReader returns a reader for the chunks received so far.
func (u *Upload) newReader() io.Reader {
	src := make([]io.Reader, len(u.chunks))
	for i, chunk := range u.chunks {
		src[i] = bytes.NewReader(chunk)
	}
	return io.MultiReader(src...)
}

// restore applies c as the log entry at index. A commit discards the upload whether or
// not it succeeds.
func (b *batch) restore(index uint64, c restoreCommand) (err error) {
	u := b.upload
	if c.op != restoreCommit {
		b.upload, err = u.apply(c)
		return err
	}
	if u == nil || u.ID != c.id {
		return errRestoreSuperseded
	}
	b.upload = nil
	saved, err := u.load(c.data)
	if err != nil {
		return err
	}
	// Commit the earlier commands of this batch, so that a restore that fails partway
	// can be rolled back on its own.
	b.commit()
	allNodes, allQueries := func(*catalog.Node) bool { return true }, func(*catalog.Query) bool { return true }
	for _, c := range append(catalogChanges(b.catalogState, saved.Catalog, allNodes, allNodes),
		queryChanges(b.catalogState, saved.Catalog, allQueries, allQueries)...) {
		if err := b.catalogTxn().Apply(index, c); err != nil {
			b.rollback()
			return fmt.Errorf("restore: %w", err)
		}
	}
	// Discard the recorded node and check failures. Replacing a node here must not end
	// its sessions, because the restored sessions depend on the restored catalog.
	b.catalogTxn().TakeLosses()
	b.kvTxn().Replace(index, saved.KV)
	b.finishRestore(index, index, saved) // this protocol does not raise the indexes
	return nil
}

// catalogChanges returns the commands that turn the nodes of current into those of
// backup. It removes or changes only nodes that satisfy shouldRemove, and adds only
// nodes that satisfy shouldRestore. Removals come first, so that an old name or ID
// never conflicts with a new one.
func catalogChanges(
	current, backup *catalog.State, shouldRemove, shouldRestore func(*catalog.Node) bool,
) (cmds []catalog.Command) {
	remove := func(d catalog.Deregistration) {
		cmds = append(cmds, catalog.Command{Op: catalog.OpDeregister, Deregistration: d})
	}
	currentNodes, _ := current.Nodes(nil)
	for _, n := range currentNodes {
		if !shouldRemove(n) {
			continue
		}
		savedNode, savedServices, _ := backup.NodeServices(n.Node, nil)
		if savedNode == nil || savedNode.ID != n.ID || !shouldRestore(savedNode) {
			remove(catalog.Deregistration{Node: n.Node})
			continue
		}
		savedChecks, _ := backup.NodeChecks(n.Node, nil)
		_, currentServices, _ := current.NodeServices(n.Node, nil)
		for _, s := range currentServices {
			if !slices.ContainsFunc(savedServices, func(o *catalog.Service) bool { return o.ID == s.ID }) {
				remove(catalog.Deregistration{Node: n.Node, ServiceID: s.ID})
			}
		}
		checks, _ := current.NodeChecks(n.Node, nil)
		for _, c := range checks {
			if !slices.ContainsFunc(savedChecks, func(o *catalog.Check) bool { return o.CheckID == c.CheckID }) {
				remove(catalog.Deregistration{Node: n.Node, CheckID: c.CheckID})
			}
		}
	}
	saved, _ := backup.Nodes(nil)
	for _, n := range saved {
		if shouldRestore(n) {
			cmds = append(cmds, registerNodeCommands(backup, n)...)
		}
	}
	return cmds
}

// queryChanges returns the commands that turn the prepared queries of current into
// those of backup; shouldRemove and shouldRestore are as in catalogChanges. Queries
// that change their name or template type are removed first, so that an old name never
// conflicts with a new one.
func queryChanges(
	current, backup *catalog.State, shouldRemove, shouldRestore func(*catalog.Query) bool,
) (cmds []catalog.Command) {
	kept := map[string]bool{} // by ID; never iterated
	currentQueries, _ := current.Queries(nil)
	for _, q := range currentQueries {
		if savedQuery, _ := backup.Query(q.ID, nil); savedQuery != nil && shouldRestore(savedQuery) &&
			savedQuery.ID == q.ID && savedQuery.Name == q.Name && savedQuery.Template.Type == q.Template.Type {
			kept[q.ID] = true
		} else if shouldRemove(q) {
			cmds = append(cmds, catalog.Command{Op: catalog.OpDeleteQuery, QueryID: q.ID})
		}
	}
	saved, _ := backup.Queries(nil)
	for _, q := range saved {
		if !shouldRestore(q) {
			continue
		}
		op := catalog.OpCreateQuery
		if kept[q.ID] {
			op = catalog.OpUpdateQuery
		}
		cmds = append(cmds, catalog.Command{Op: op, Query: q})
	}
	return cmds
}

// registerNodeCommands returns the commands that register a node with all its services
// and checks.
func registerNodeCommands(s *catalog.State, n *catalog.Node) (cmds []catalog.Command) {
	register := func(r catalog.Registration) {
		cmds = append(cmds, catalog.Command{Op: catalog.OpRegister, Registration: r})
	}
	register(catalog.Registration{Node: *n})
	_, services, _ := s.NodeServices(n.Node, nil)
	for _, svc := range services {
		register(catalog.Registration{Node: *n, SkipNodeUpdate: true, Service: svc})
	}
	checks, _ := s.NodeChecks(n.Node, nil)
	for _, c := range checks {
		register(catalog.Registration{Node: *n, SkipNodeUpdate: true, Checks: []catalog.Check{*c}})
	}
	return cmds
}
