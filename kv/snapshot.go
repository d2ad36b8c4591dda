package kv

import (
	"bufio"
	"fmt"
	"io"
	"strings"

	"praetor/internal/lib/radix"
	"praetor/internal/lib/wire"
)

// The first frame of a snapshot begins with a magic string and a version.
const (
	snapshotMagic   = "kv"
	snapshotVersion = 2
)

// maxFrameSize is the size limit for a snapshot frame, in bytes. The largest frame is
// an entry: a key, a value, a session ID and a few integers.
const maxFrameSize = MaxKey + MaxValue + MaxSessionID + 128

// Save writes the state to w. Equal states produce identical bytes. Save buffers its
// output, so w need not be buffered.
func (s *State) Save(w io.Writer) error {
	buf := bufio.NewWriter(w)
	s.write(buf)
	if err := buf.Flush(); err != nil {
		return fmt.Errorf("kv: save snapshot: %w", err)
	}
	return nil
}

// write writes the whole state to w. It ignores write errors, so w must either never
// fail or retain its error, as a bufio.Writer does.
func (s *State) write(w io.Writer) {
	var frame []byte
	writeFrame := func(payload []byte) []byte {
		frame = wire.AppendFrame(frame[:0], payload)
		w.Write(frame)
		return payload[:0]
	}
	header := s.headerFields()
	buf := writeFrame(wire.AppendUvarints(append([]byte(snapshotMagic), snapshotVersion), header[:]...))
	for key, r := range s.entries.All("", nil) {
		e := r.entry(key)
		buf = writeFrame(AppendEntry(buf, &e))
	}
	writeTombstones := func(set tombstones) {
		for key, tomb := range set.since(0, "") {
			buf = writeFrame(wire.AppendUvarint(wire.AppendString(buf, key), tomb))
		}
	}
	writeTombstones(s.deleted)
	for _, sess := range s.sessions.byID.All("", nil) {
		buf = writeFrame(AppendSession(buf, sess))
	}
	for _, d := range s.sessions.delays.All("", nil) {
		buf = writeFrame(appendDelay(buf, d))
	}
	writeTombstones(s.sessions.ended)
	writeTombstones(s.sessions.endedByNode)
}

// headerFields returns the numbers in a snapshot's header: the floors, and how many
// frames of each kind follow.
func (s *State) headerFields() [9]uint64 {
	sess := s.sessions
	return [9]uint64{
		s.deleted.floor, uint64(s.entries.Len()), uint64(s.deleted.count()),
		uint64(sess.byID.Len()), uint64(sess.delays.Len()),
		sess.ended.floor, uint64(sess.ended.count()), sess.endedByNode.floor, uint64(sess.endedByNode.count()),
	}
}

// Load reads a state written by Save and does not read past its end. It makes many
// small reads, so r should be buffered.
func Load(r io.Reader) (*State, error) { return LoadKeys(r, 0) }

// LoadKeys is like Load, but prepares the state for State.Merge: if index is nonzero,
// it becomes the CreateIndex and ModifyIndex of every key.
func LoadKeys(r io.Reader, index uint64) (*State, error) {
	l := &loader{FrameReader: wire.FrameReader{Src: r, Limit: maxFrameSize}, txn: New().Txn(), keyIndex: index}
	var header [9]uint64
	l.ReadFrames(1, func(r *wire.Reader) { header = readHeader(r) })
	t, sessTxn := l.txn, l.txn.sessions()
	// The positions in header are those of headerFields.
	t.deleted.floor, sessTxn.ended.floor, sessTxn.endedByNode.floor = header[0], header[5], header[7]
	l.loadEntries(header[1])
	l.readSorted(header[2], func(r *wire.Reader) { l.loadTombstone(r, &t.deleted, MaxKey, t.entries.Has) })
	l.run.flush(&t.deleted)
	l.readSorted(header[3], l.loadSession)
	l.readSorted(header[4], l.loadDelay)
	l.readSorted(header[6], func(r *wire.Reader) { l.loadTombstone(r, &sessTxn.ended, MaxSessionID, sessTxn.byID.Has) })
	l.readSorted(header[8], func(r *wire.Reader) {
		// A node can have both live sessions and a tombstone, so no name is rejected.
		l.loadTombstone(r, &sessTxn.endedByNode, maxSessionName, func(string) bool { return false })
	})
	l.checkHolders()
	if l.Err != nil {
		return nil, fmt.Errorf("kv: load snapshot: %w", l.Err)
	}
	s := l.txn.Commit()
	s.deleted.tombs.RebuildTimestamps(tombstoneTimestamp)
	s.sessions.endedByNode.tombs.RebuildTimestamps(tombstoneTimestamp)
	return s, nil
}

// loader reads a snapshot frame by frame.
type loader struct {
	wire.FrameReader
	prevKey string       // the previous key of the same kind
	run     tombstoneRun // key tombstones not yet stored
	txn     *Txn

	keyIndex uint64 // index to assign to every key; 0 keeps the saved indexes
}

// readSorted reads n frames of one kind, whose keys must be in order; see accept.
func (l *loader) readSorted(n uint64, read func(*wire.Reader)) {
	l.prevKey = ""
	l.ReadFrames(n, read)
}

func readHeader(r *wire.Reader) (header [9]uint64) {
	if magic := r.Next(len(snapshotMagic)); string(magic) != snapshotMagic {
		r.Fail(fmt.Errorf("%w: not a kv snapshot", wire.ErrValue))
	}
	switch v := r.Byte(); {
	case v > snapshotVersion:
		r.Fail(fmt.Errorf("%w: snapshot version %d, this server reads version %d", wire.ErrNewer, v, snapshotVersion))
	case v < snapshotVersion:
		r.Fail(fmt.Errorf("%w: snapshot version %d is no longer supported", wire.ErrValue, v))
	}
	for i := range header {
		header[i] = r.Uvarint()
	}
	return header
}

// loadEntries reads n entries.
func (l *loader) loadEntries(n uint64) {
	var sorted radix.Builder[record]
	l.readSorted(n, func(r *wire.Reader) {
		e := readEntry(r)
		if l.keyIndex > 0 {
			e.CreateIndex, e.ModifyIndex = l.keyIndex, l.keyIndex
		}
		if l.accept(r, e.Key) {
			sorted.Add(e.Key, newRecord(&e))
			l.txn.moveLock(e.Key, "", e.Session)
		}
	})
	entries := sorted.Build(l.keyIndex)
	if l.keyIndex == 0 { // each entry has its own index
		entries.RebuildTimestamps(record.modifyIndex)
	}
	l.txn.entries = entries.Txn()
}

// loadTombstone reads a tombstone into set. Its key must be at most limit bytes long
// and must not belong to a live record.
func (l *loader) loadTombstone(r *wire.Reader, set *tombstonesTxn, limit int, exists func(string) bool) {
	key, index := r.String(limit), r.Uvarint()
	if exists(key) || index <= set.floor {
		r.Fail(fmt.Errorf("%w: tombstone of %q at index %d", wire.ErrValue, abbreviate(key), index))
	}
	if l.accept(r, key) {
		if set == &l.txn.deleted { // one deletion may have left many tombstones
			l.run.add(set, key, index)
			return
		}
		set.tombs.Insert(key, index)
	}
}

func (l *loader) loadSession(r *wire.Reader) {
	sess := readSession(r)
	if err := sess.validate(); err != nil {
		r.Fail(fmt.Errorf("%w: %w", wire.ErrValue, err))
	}
	if l.accept(r, sess.ID) {
		l.txn.sessions().add(sess)
	}
}

func (l *loader) loadDelay(r *wire.Reader) {
	d := readDelay(r)
	if e, ok := l.txn.lookup(d.Key); ok && e.Session != "" || d.For <= 0 || d.For > MaxLockDelay {
		r.Fail(fmt.Errorf("%w: lock-delay of %v on key %q", wire.ErrValue, d.For, abbreviate(d.Key)))
	}
	if l.accept(r, d.Key) {
		l.txn.sessions().delays.Insert(d.Key, d)
	}
}

// checkHolders records an error if a lock is held by a session that does not exist.
func (l *loader) checkHolders() {
	for held := range l.txn.sessions().locks.All("") {
		id, key, _ := strings.Cut(held, radix.Separator)
		if !l.txn.sessions().byID.Has(id) && l.Err == nil {
			l.Err = fmt.Errorf("%w: key %q is locked by the unknown session %q",
				wire.ErrValue, abbreviate(key), abbreviate(id))
		}
	}
}

// accept reports whether the frame in r was valid and fully read, and its key sorts after
// the previous one. Otherwise, r holds the error.
func (l *loader) accept(r *wire.Reader, key string) bool {
	if r.Close() == nil && key <= l.prevKey {
		r.Fail(fmt.Errorf("%w: key %q after %q", wire.ErrValue, abbreviate(key), abbreviate(l.prevKey)))
	}
	l.prevKey = key
	return r.Err() == nil
}

// AppendEntry appends the encoded form of an entry.
func AppendEntry(dst []byte, e *Entry) []byte {
	dst = wire.AppendString(dst, e.Key)
	dst = wire.AppendBytes(dst, e.Value)
	dst = wire.AppendUvarints(dst, e.Flags, e.LockIndex)
	dst = wire.AppendString(dst, e.Session)
	return wire.AppendUvarints(dst, e.CreateIndex, e.ModifyIndex)
}

// DecodeEntry reads an entry written by AppendEntry. The entry shares no memory with
// the input. It is invalid if r reports an error afterward.
func DecodeEntry(r *wire.Reader) *Entry {
	e := readEntry(r)
	e.Value = append([]byte(nil), e.Value...) // nil if empty, so that JSON shows null
	return &e
}

// readEntry is like DecodeEntry, but the Value shares memory with the input.
func readEntry(r *wire.Reader) Entry {
	return Entry{
		Key:         r.String(MaxKey),
		Value:       r.Bytes(MaxValue),
		Flags:       r.Uvarint(),
		LockIndex:   r.Uvarint(),
		Session:     r.String(MaxSessionID),
		CreateIndex: r.Uvarint(),
		ModifyIndex: r.Uvarint(),
	}
}
