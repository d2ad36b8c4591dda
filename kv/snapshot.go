package kv

import (
	"bufio"
	"fmt"
	"io"
	"strings"

	"praetor/internal/lib/radix"
	"praetor/internal/lib/wire"
)

// The first frame of a snapshot begins with its magic and its version.
const (
	snapshotMagic   = "kv"
	snapshotVersion = 2
)

// maxFrame bounds a frame of a snapshot. The largest frame is an entry: a key,
// a value, the ID of a session and some integers.
const maxFrame = MaxKey + MaxValue + MaxSessionID + 128

// Save writes the state to w. Equal states give equal bytes. Save has its own
// buffer, so w need not have one.
func (s *State) Save(w io.Writer) error {
	buf := bufio.NewWriter(w)
	s.write(buf)
	if err := buf.Flush(); err != nil {
		return fmt.Errorf("kv: save snapshot: %w", err)
	}
	return nil
}

// write writes the whole state. It ignores errors, so w must remember them.
func (s *State) write(w io.Writer) {
	var frame, payload []byte
	writeFrame := func() {
		frame = wire.AppendFrame(frame[:0], payload)
		w.Write(frame)
	}
	payload = append([]byte(snapshotMagic), snapshotVersion)
	for _, n := range s.counts() {
		payload = wire.AppendUvarint(payload, n)
	}
	writeFrame()
	for _, e := range s.entries.All("", nil) {
		payload = AppendEntry(payload[:0], e)
		writeFrame()
	}
	writeTombstones := func(set tombstones) {
		for key, tomb := range set.since(0, "") {
			payload = wire.AppendString(payload[:0], key)
			payload = wire.AppendUvarint(payload, tomb)
			writeFrame()
		}
	}
	writeTombstones(s.deleted)
	for _, sess := range s.sessions.byID.All("", nil) {
		payload = AppendSession(payload[:0], sess)
		writeFrame()
	}
	for _, d := range s.sessions.delays.All("", nil) {
		payload = appendDelay(payload[:0], d)
		writeFrame()
	}
	writeTombstones(s.sessions.ended)
	writeTombstones(s.sessions.endedOn)
}

// counts returns the numbers in a snapshot's header: the floors, and how many
// frames of each kind follow.
func (s *State) counts() [9]uint64 {
	sess := s.sessions
	return [9]uint64{
		s.deleted.floor, uint64(s.entries.Len()), uint64(s.deleted.count()),
		uint64(sess.byID.Len()), uint64(sess.delays.Len()),
		sess.ended.floor, uint64(sess.ended.count()), sess.endedOn.floor, uint64(sess.endedOn.count()),
	}
}

// Load reads what Save wrote, and not a byte more. It makes many small reads,
// so r should be buffered.
func Load(r io.Reader) (*State, error) { return LoadKeys(r, 0) }

// LoadKeys is Load for State.Merge. Unless index is 0, every key gets this
// index.
func LoadKeys(r io.Reader, index uint64) (*State, error) {
	l := &loader{src: r, txn: New().Txn(), keyIndex: index}
	counts := l.readHeader()
	t, sessTxn := l.txn, l.txn.sessions()
	t.deleted.floor, sessTxn.ended.floor, sessTxn.endedOn.floor = counts[0], counts[5], counts[7]
	l.readFrames(counts[1], l.loadEntry)
	l.readFrames(counts[2], func(r *wire.Reader) { l.loadTombstone(r, &t.deleted, MaxKey, containsFunc(&t.entries)) })
	l.run.flush(&t.deleted)
	l.readFrames(counts[3], l.loadSession)
	l.readFrames(counts[4], l.loadDelay)
	l.readFrames(counts[6], func(r *wire.Reader) { l.loadTombstone(r, &sessTxn.ended, MaxSessionID, containsFunc(&sessTxn.byID)) })
	l.readFrames(counts[8], func(r *wire.Reader) {
		l.loadTombstone(r, &sessTxn.endedOn, maxSessionName, func(string) bool { return false })
	})
	l.checkHolders()
	if l.err != nil {
		return nil, fmt.Errorf("kv: load snapshot: %w", l.err)
	}
	s := l.txn.Commit()
	s.deleted.tombs.RebuildTimestamps(tombstoneDate)
	s.sessions.endedOn.tombs.RebuildTimestamps(tombstoneDate)
	return s, nil
}

// loader reads a snapshot frame by frame. The first error sticks.
type loader struct {
	src  io.Reader
	buf  []byte
	last string       // the previous key of the same kind
	run  tombstoneRun // of tombstones
	err  error
	txn  *Txn

	keyIndex uint64 // the index that every key gets; 0 if each keeps its own
}

// nextFrame reads one frame.
func (l *loader) nextFrame() *wire.Reader {
	if l.err == nil {
		l.buf, l.err = wire.ReadFrame(l.src, l.buf, maxFrame)
		if l.err == io.EOF {
			l.err = io.ErrUnexpectedEOF
		}
	}
	if l.err != nil {
		return wire.NewReader(nil)
	}
	return wire.NewReader(l.buf)
}

// closeFrame ends a frame, and reports whether all was right so far.
func (l *loader) closeFrame(r *wire.Reader) bool {
	if err := r.Close(); l.err == nil {
		l.err = err
	}
	return l.err == nil
}

// readFrames reads n frames of one kind.
func (l *loader) readFrames(n uint64, read func(*wire.Reader)) {
	l.last = ""
	for range n {
		r := l.nextFrame()
		if l.err == nil {
			read(r)
		}
		if l.err != nil {
			return
		}
	}
}

func (l *loader) readHeader() (counts [9]uint64) {
	r := l.nextFrame()
	if magic := r.Take(len(snapshotMagic)); string(magic) != snapshotMagic {
		r.Fail(fmt.Errorf("%w: not a kv snapshot", wire.ErrValue))
	}
	switch v := r.Byte(); {
	case v > snapshotVersion:
		r.Fail(fmt.Errorf("%w: snapshot version %d, this server reads version %d", wire.ErrNewer, v, snapshotVersion))
	case v < snapshotVersion:
		r.Fail(fmt.Errorf("%w: snapshot version %d is no longer supported", wire.ErrValue, v))
	}
	for i := range counts {
		counts[i] = r.Uvarint()
	}
	if !l.closeFrame(r) {
		return [9]uint64{}
	}
	return counts
}

func (l *loader) loadEntry(r *wire.Reader) {
	e := DecodeEntry(r)
	if l.keyIndex > 0 {
		e.CreateIndex, e.ModifyIndex = l.keyIndex, l.keyIndex
	}
	if l.closeFrame(r) && l.checkOrder(e.Key) {
		l.txn.setDate(e.ModifyIndex)
		l.txn.entries.Insert(e.Key, e)
		l.txn.moveLock(e.Key, "", e.Session)
	}
}

// containsFunc reports whether a tree has a key.
func containsFunc[V any](t *radix.Txn[V]) func(string) bool {
	return func(key string) bool {
		_, ok := t.Get(key)
		return ok
	}
}

// loadTombstone reads a tombstone of g. Its key must have at most limit bytes, and
// must not exist.
func (l *loader) loadTombstone(r *wire.Reader, set *tombstonesTxn, limit int, exists func(string) bool) {
	key, index := r.String(limit), r.Uvarint()
	if exists(key) || index <= set.floor {
		r.Fail(fmt.Errorf("%w: tombstone of %q at index %d", wire.ErrValue, abbreviate(key), index))
	}
	if l.closeFrame(r) && l.checkOrder(key) {
		if set == &l.txn.deleted { // one deletion may have left very many tombstones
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
	if l.closeFrame(r) && l.checkOrder(sess.ID) {
		l.txn.sessions().add(sess)
	}
}

func (l *loader) loadDelay(r *wire.Reader) {
	d := readDelay(r)
	if e, ok := l.txn.entries.Get(d.Key); ok && e.Session != "" || d.For <= 0 || d.For > MaxLockDelay {
		r.Fail(fmt.Errorf("%w: a delay of %v on key %q", wire.ErrValue, d.For, abbreviate(d.Key)))
	}
	if l.closeFrame(r) && l.checkOrder(d.Key) {
		l.txn.sessions().delays.Insert(d.Key, d)
	}
}

// checkHolders fails if a session that holds a lock does not exist.
func (l *loader) checkHolders() {
	for held := range l.txn.sessions().held.All("") {
		id, key, _ := strings.Cut(held, radix.Separator)
		if _, ok := l.txn.sessions().byID.Get(id); !ok && l.err == nil {
			l.err = fmt.Errorf("%w: key %q is locked by the unknown session %q", wire.ErrValue, abbreviate(key), abbreviate(id))
		}
	}
}

// checkOrder fails if key does not come after the previous key.
func (l *loader) checkOrder(key string) bool {
	if key <= l.last {
		l.err = fmt.Errorf("%w: key %q after %q", wire.ErrValue, abbreviate(key), abbreviate(l.last))
		return false
	}
	l.last = key
	return true
}

// AppendEntry appends the encoded form of an entry.
func AppendEntry(dst []byte, e *Entry) []byte {
	dst = wire.AppendString(dst, e.Key)
	dst = wire.AppendBytes(dst, e.Value)
	dst = wire.AppendUvarint(dst, e.Flags)
	dst = wire.AppendUvarint(dst, e.LockIndex)
	dst = wire.AppendString(dst, e.Session)
	dst = wire.AppendUvarint(dst, e.CreateIndex)
	return wire.AppendUvarint(dst, e.ModifyIndex)
}

// DecodeEntry reads what AppendEntry wrote. The entry shares no memory with the
// input. If r has an error afterwards, the entry is not valid.
func DecodeEntry(r *wire.Reader) *Entry {
	return &Entry{
		Key:         r.String(MaxKey),
		Value:       cloneValue(r.Bytes(MaxValue)),
		Flags:       r.Uvarint(),
		LockIndex:   r.Uvarint(),
		Session:     r.String(MaxSessionID),
		CreateIndex: r.Uvarint(),
		ModifyIndex: r.Uvarint(),
	}
}
