package api

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"hash"
	"io"
	"strconv"
	"sync"
	"time"

	"praetor/api/archive"
	"praetor/internal/acl"
	"praetor/internal/consulsnap"
	"praetor/internal/header"
	"praetor/internal/lib/panics"
	"praetor/internal/lib/slowlock"
	"praetor/internal/state"
)

const snapshotPath = "/v1/snapshot"

// snapshotRoutes returns the route that saves and restores the cluster's state.
func (a *API) snapshotRoutes() []route {
	return []route{{path: snapshotPath, audience: anyone, putDeletes: true, methods: []method{
		{"GET", "format no-history", aclWrite, a.snapshotSave},
		{"PUT", "", aclWrite, a.snapshotRestore},
	}}}
}

// snapshotSave returns an archive of the state. The view is immutable, so a slow client
// does not hold up the server.
func (a *API) snapshotSave(c *call) (any, error) {
	v, err := a.viewForRead(c)
	if err != nil {
		return nil, err
	}
	if state.ConfirmAbsence(a.cfg.Store) != nil {
		c.warn("this server has not had a leader since it started; the snapshot does not include writes made while it was down")
	}
	servers, index := a.cfg.Store.RaftServers()
	meta := archive.Meta{
		ID: fmt.Sprintf("%d-%d", v.Term, v.ClientIndex()), Index: v.ClientIndex(),
		Term: v.Term, ConfigurationIndex: index,
	}
	switch format := c.params.text("format"); {
	case format != "" && format != "1":
		return nil, Invalidf("Invalid format %q: use 1 for the first release's format, or omit the parameter", format)
	case format == "" && a.cfg.Store.Level() > state.FirstLevel: // all servers support the newer archive format
		meta.Version = archive.OwnVersion
	}
	for _, s := range servers {
		// In an archive, suffrage is 0 for a voter and 1 for a non-voter.
		suffrage := 1
		if s.Voter {
			suffrage = 0
		}
		meta.Configuration.Servers = append(meta.Configuration.Servers,
			archive.Server{Suffrage: suffrage, ID: s.ID, Address: s.Address})
	}
	if c.params.flag("no-history") || c.params.text("format") == "1" { // older releases cannot read it
		v = v.WithoutHistory()
	}
	a.setReadHeaders(c, v.ClientIndex())
	return download(func(w io.Writer) error {
		return archive.Write(w, meta, func(w io.Writer) error { return state.SaveState(w, v) })
	}), nil
}

// restoreLoadTimeout limits how long the servers may take to load the state in it.
// While they are loading, the final write is retried every restoreRetryInterval.
const (
	restoreLoadTimeout   = 10 * time.Minute
	restoreRetryInterval = 50 * time.Millisecond
)

// snapshotRestore replaces the state with the one in the uploaded archive. The archive
// may be of any size and may have been saved by Consul. Its state is written to the
// Raft log in chunks as it arrives. Once the archive is complete and verified, a final
// write performs the restore. If snapshotRestore returns an error, nothing has changed,
// unless the outcome of that final write is unknown.
func (a *API) snapshotRestore(c *call) (any, error) {
	target := state.RestoreTarget{
		Datacenter: a.cfg.Datacenter, Secondary: a.cfg.Access != nil && a.cfg.Access.IsSecondary(),
	}
	u := newUpload(a.cfg.Store.Level(), target, a.cfg.Seed())
	var restoreErr error
	_, err := archive.Scan(c.r.Body, func(saved io.Reader, size int64) error {
		saved, size, imported, err := consulsnap.Convert(saved, size)
		if imported != nil {
			u.notes = imported.Notes
			for _, p := range acl.All[*acl.Policy](imported.ACL, nil) {
				if level := state.PolicyLevel(p); level > max(state.ACLLevel, a.cfg.Store.Level()) {
					err = fmt.Errorf("policy %q requires servers at level %d: upgrade all servers first", p.Name, level)
				}
			}
		}
		if err != nil {
			restoreErr = Invalidf("restore: %v", err)
		} else {
			restoreErr = a.uploadChunks(c, u, saved, uint64(size))
		}
		return restoreErr
	})
	switch {
	case restoreErr == nil && err != nil:
		restoreErr = Invalidf("restore: %v", err)
	case restoreErr == nil:
		restoreErr = a.restore(c, u)
	}
	if restoreErr == nil {
		c.reportRestore(append(u.notes, a.aclDisabledNotes(c)...))
	} else if u.size > 0 {
		// Every server holds the chunks uploaded so far. Discard them now rather than
		// waiting for the leader to discard them. The client may have disconnected, so
		// ignore the cancellation of its context.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(c.r.Context()), time.Second)
		defer cancel()
		_, _ = a.cfg.Store.Write(ctx, u.abort(u.id))
	}
	return nil, restoreErr
}

// upload tracks the state from an archive while it is being written to the Raft log.
// Its function fields build the log commands for each step.
type upload struct {
	id, size uint64 // size is the number of bytes sent so far
	checksum hash.Hash
	level    state.Level  // command level of the oldest server
	notes    []state.Note // differences between the archive and the restored state

	begin    func(id, size uint64) []byte // nil if the first chunk starts the upload
	chunk    func(id, offset uint64, data []byte) []byte
	complete func(id, size uint64, sum [sha256.Size]byte) []byte // nil if commit carries the checksum
	commit   func(id uint64, sum [sha256.Size]byte) []byte
	abort    func(id uint64) []byte
}

// newUpload returns an upload that uses the newest commands that all servers support.
func newUpload(level state.Level, target state.RestoreTarget, random [32]byte) *upload {
	// Set the lowest bit, because 0 is not a valid upload ID.
	u := &upload{id: binary.LittleEndian.Uint64(random[:])>>1 | 1, checksum: sha256.New(), level: level}
	if level < state.BackupLevel {
		u.begin = state.BeginRestoreCommand
		u.chunk = state.RestoreChunkCommand
		u.commit = state.CommitRestoreCommand
		u.abort = state.AbortRestoreCommand
		return u
	}
	u.chunk, u.complete, u.abort = state.BackupChunkCommand, state.CompleteBackupCommand, state.AbortBackupCommand
	u.commit = func(id uint64, _ [sha256.Size]byte) []byte {
		if level < state.MergeLevel {
			return state.RestoreBackupCommand(id)
		}
		return state.MergeBackupCommand(id, target)
	}
	return u
}

// restoreChunkSize leaves room for the headers of the Raft message that carries a
// chunk. A follower doubles its buffer as a message arrives, so a message of slightly
// more than 1 MiB would be copied once more.
const restoreChunkSize = state.MaxRestoreChunk - 1024

// uploadChunks writes a saved state to the log in chunks. It writes nothing if the
// first chunk is not the start of a valid state. Each chunk is decompressed while the
// previous one is being replicated.
func (a *API) uploadChunks(c *call, u *upload, saved io.Reader, size uint64) error {
	chunk := make([]byte, cmp.Or(a.sizes.RestoreChunk, restoreChunkSize))
	var writing sync.WaitGroup // at most one write, so that the chunks stay in order
	var writeErr error
	for {
		n, err := readChunk(saved, chunk)
		if writing.Wait(); writeErr != nil {
			return writeErr
		}
		if n > 0 && u.size == 0 {
			if err := state.CheckStateFor(bytes.NewReader(chunk[:n]), a.cfg.Store.Level()); err != nil {
				return Invalidf("restore: %v", err)
			}
			if u.begin != nil {
				if err := a.writeUnconditional(c, u.begin(u.id, size)); err != nil {
					return err
				}
			}
		}
		if n > 0 {
			cmd := u.chunk(u.id, u.size, chunk[:n])
			writing.Go(func() {
				defer panics.Recover(nil, &writeErr)
				writeErr = a.writeUnconditional(c, cmd)
			})
			u.checksum.Write(chunk[:n])
			u.size += uint64(n)
		}
		if err == nil {
			continue
		}
		writing.Wait()
		if err == io.EOF || err == io.ErrUnexpectedEOF {
			return writeErr // the remainder of the archive shows whether the state is complete
		}
		return Invalidf("restore: %v", err)
	}
}

// maxChunkTime is how long a chunk is filled. The leader aborts a restore that gets no
// chunk for a minute, in which a slow client would not fill one.
const maxChunkTime = 10 * time.Second

// readChunk reads until chunk is full, or until it has read for maxChunkTime and has
// enough for state.CheckStateFor.
func readChunk(r io.Reader, chunk []byte) (n int, err error) {
	const minSize = 4 << 10
	for start := time.Now(); err == nil && n < len(chunk) && (n < minSize || time.Since(start) < maxChunkTime); {
		var more int
		more, err = r.Read(chunk[n:])
		n += more
	}
	return n, err
}

// restore replaces the state with the uploaded one.
func (a *API) restore(c *call, u *upload) error {
	sum := [sha256.Size]byte(u.checksum.Sum(nil))
	if u.complete != nil {
		if err := a.writeUnconditional(c, u.complete(u.id, u.size, sum)); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(c.r.Context(), restoreLoadTimeout)
	defer cancel()
	for {
		before := a.cfg.Store.View()
		switch res, err := a.submit(c, u.commit(u.id, sum)); {
		case err != nil:
			return err
		case res.OK:
			u.notes = append(u.notes, restoreNotes(res, u.level, before)...)
			return nil
		}
		if !slowlock.Sleep(ctx, restoreRetryInterval) { // the leader is still loading the state
			return ctx.Err()
		}
	}
}

// restoreNotes returns the report of a successful restore. The restore commands of
// older releases produce no report, so in that case the notes describe their known
// limitations, based on the state before the restore.
func restoreNotes(res state.Result, level state.Level, before *state.View) (notes []state.Note) {
	if level >= state.MergeLevel {
		if err := json.Unmarshal(res.Data, &notes); err != nil {
			return []state.Note{{What: "cannot decode the restore report: " + err.Error()}}
		}
		return notes
	}
	report := state.Report{}
	sessions, _ := before.KV.Sessions(nil)
	for _, session := range sessions {
		for _, key := range before.KV.Held(session.ID) {
			report.Add(key, "locked key not preserved: it now has the backup's value or was deleted")
		}
	}
	msg := "a server runs an older release, so this restore cannot list everything that it skipped"
	if level < state.BackupLevel {
		msg += "; sessions, locks and agent nodes were restored from the backup"
	} else if before.ACL.WasModified() {
		msg += "; tokens and policies are omitted if the backup is from a secondary datacenter"
	}
	return append(report.Notes(), state.Note{What: msg + ". To avoid this, upgrade all servers before a restore"})
}

// aclDisabledNotes returns a warning if the restored state contains tokens but ACLs are
// disabled.
func (a *API) aclDisabledNotes(c *call) []state.Note {
	if a.cfg.Access != nil || a.cfg.Store.Barrier(c.r.Context(), state.Default) != nil ||
		!a.cfg.Store.View().ACL.WasModified() {
		return nil
	}
	return []state.Note{{What: "the state contains tokens, but ACLs are disabled on this server: anyone can read all data and get the token secrets from a snapshot. Enable ACLs"}}
}

// maxRestoreNotes limits the number of headers in the response to a restore. Only a
// Consul backup with many different kinds of invalid records produces more notes.
const maxRestoreNotes = 64

// reportRestore sends each note as a Warning header, because clients expect an empty
// body. X-Praetor-Restore-Notes holds the number of notes, so clients can confirm that
// there was nothing to report.
func (c *call) reportRestore(notes []state.Note) {
	h := c.w.Header()
	h.Set(header.RestoreNotes, strconv.Itoa(len(notes)))
	if excess := len(notes) - maxRestoreNotes; excess > 0 { // drop import notes, which come first
		notes = append(notes[excess:], state.Note{
			What: fmt.Sprintf("%d more notes: 'praetor snapshot inspect' lists them", excess),
		})
	}
	for _, n := range notes {
		h.Add("Warning", warningHeader(n.String()))
	}
}

// writeUnconditional writes a command that has no condition.
func (a *API) writeUnconditional(c *call, cmd []byte) error { _, err := a.write(c, cmd); return err }
