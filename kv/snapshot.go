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
	put := func() {
		frame = wire.AppendFrame(frame[:0], payload)
		w.Write(frame)
	}
	payload = append([]byte(snapshotMagic), snapshotVersion)
	for _, n := range s.counts() {
		payload = wire.AppendUvarint(payload, n)
	}
	put()
	for _, e := range s.entries.All("", nil) {
		payload = AppendEntry(payload[:0], e)
		put()
	}
	tombs := func(g tombstones) {
		for key, tomb := range g.since(0, "") {
			payload = wire.AppendString(payload[:0], key)
			payload = wire.AppendUvarint(payload, tomb)
			put()
		}
	}
	tombs(s.deleted)
	for _, x := range s.sessions.byID.All("", nil) {
		payload = AppendSession(payload[:0], x)
		put()
	}
	for _, d := range s.sessions.delays.All("", nil) {
		payload = appendDelay(payload[:0], d)
		put()
	}
	tombs(s.sessions.ended)
	tombs(s.sessions.endedOn)
}

// counts returns the numbers in a snapshot's header: the floors, and how many
// frames of each kind follow.
func (s *State) counts() [9]uint64 {
	x := s.sessions
	return [9]uint64{
		s.deleted.floor, uint64(s.entries.Len()), uint64(s.deleted.count()),
		uint64(x.byID.Len()), uint64(x.delays.Len()),
		x.ended.floor, uint64(x.ended.count()), x.endedOn.floor, uint64(x.endedOn.count()),
	}
}

// Load reads what Save wrote, and not a byte more. It makes many small reads,
// so r should be buffered.
func Load(r io.Reader) (*State, error) { return LoadKeys(r, 0) }

// LoadKeys is Load for State.Merge. Unless index is 0, every key gets this
// index.
func LoadKeys(r io.Reader, index uint64) (*State, error) {
	l := &loader{src: r, txn: New().Txn(), keysAt: index}
	n := l.header()
	t, x := l.txn, l.txn.sessions()
	t.deleted.floor, x.ended.floor, x.endedOn.floor = n[0], n[5], n[7]
	l.each(n[1], l.entry)
	l.each(n[2], func(r *wire.Reader) { l.tombstone(r, &t.deleted, MaxKey, holds(&t.entries)) })
	l.run.end(&t.deleted)
	l.each(n[3], l.session)
	l.each(n[4], l.delay)
	l.each(n[6], func(r *wire.Reader) { l.tombstone(r, &x.ended, MaxSessionID, holds(&x.byID)) })
	l.each(n[8], func(r *wire.Reader) { l.tombstone(r, &x.endedOn, maxSessionName, func(string) bool { return false }) })
	l.holders()
	if l.err != nil {
		return nil, fmt.Errorf("kv: load snapshot: %w", l.err)
	}
	s := l.txn.Commit()
	s.deleted.tombs.Redate(asDate)
	s.sessions.endedOn.tombs.Redate(asDate)
	return s, nil
}

// loader reads a snapshot frame by frame. The first error sticks.
type loader struct {
	src  io.Reader
	buf  []byte
	last string // the previous key of the same kind
	run  run    // of tombstones
	err  error
	txn  *Txn

	keysAt uint64 // the index that every key gets; 0 if each keeps its own
}

// next reads one frame.
func (l *loader) next() *wire.Reader {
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

// done ends a frame, and reports whether all was right so far.
func (l *loader) done(r *wire.Reader) bool {
	if err := r.Close(); l.err == nil {
		l.err = err
	}
	return l.err == nil
}

// each reads n frames of one kind.
func (l *loader) each(n uint64, read func(*wire.Reader)) {
	l.last = ""
	for range n {
		r := l.next()
		if l.err == nil {
			read(r)
		}
		if l.err != nil {
			return
		}
	}
}

func (l *loader) header() (n [9]uint64) {
	r := l.next()
	if magic := r.Take(len(snapshotMagic)); string(magic) != snapshotMagic {
		r.Fail(fmt.Errorf("%w: not a kv snapshot", wire.ErrValue))
	}
	switch v := r.Byte(); {
	case v > snapshotVersion:
		r.Fail(fmt.Errorf("%w: snapshot version %d, this server reads version %d", wire.ErrNewer, v, snapshotVersion))
	case v < snapshotVersion:
		r.Fail(fmt.Errorf("%w: snapshot version %d is no longer supported", wire.ErrValue, v))
	}
	for i := range n {
		n[i] = r.Uvarint()
	}
	if !l.done(r) {
		return [9]uint64{}
	}
	return n
}

func (l *loader) entry(r *wire.Reader) {
	e := DecodeEntry(r)
	if l.keysAt > 0 {
		e.CreateIndex, e.ModifyIndex = l.keysAt, l.keysAt
	}
	if l.done(r) && l.ascending(e.Key) {
		l.txn.date(e.ModifyIndex)
		l.txn.entries.Insert(e.Key, e)
		l.txn.moveLock(e.Key, "", e.Session)
	}
}

// holds reports whether a tree has a key.
func holds[V any](t *radix.Txn[V]) func(string) bool {
	return func(key string) bool {
		_, ok := t.Get(key)
		return ok
	}
}

// tombstone reads a tombstone of g. Its key must have at most limit bytes, and
// must not exist.
func (l *loader) tombstone(r *wire.Reader, g *tombstonesTxn, limit int, there func(string) bool) {
	key, index := r.String(limit), r.Uvarint()
	if there(key) || index <= g.floor {
		r.Fail(fmt.Errorf("%w: tombstone of %q at index %d", wire.ErrValue, clip(key), index))
	}
	if l.done(r) && l.ascending(key) {
		if g == &l.txn.deleted { // one deletion may have left very many tombstones
			l.run.add(g, key, index)
			return
		}
		g.tombs.Insert(key, index)
	}
}

func (l *loader) session(r *wire.Reader) {
	x := readSession(r)
	if err := x.validate(); err != nil {
		r.Fail(fmt.Errorf("%w: %w", wire.ErrValue, err))
	}
	if l.done(r) && l.ascending(x.ID) {
		l.txn.sessions().begin(x)
	}
}

func (l *loader) delay(r *wire.Reader) {
	d := readDelay(r)
	if e, ok := l.txn.entries.Get(d.Key); ok && e.Session != "" || d.For <= 0 || d.For > MaxLockDelay {
		r.Fail(fmt.Errorf("%w: a delay of %v on key %q", wire.ErrValue, d.For, clip(d.Key)))
	}
	if l.done(r) && l.ascending(d.Key) {
		l.txn.sessions().delays.Insert(d.Key, d)
	}
}

// holders fails if a session that holds a lock does not exist.
func (l *loader) holders() {
	for held := range l.txn.sessions().held.All("") {
		id, key, _ := strings.Cut(held, radix.Separator)
		if _, ok := l.txn.sessions().byID.Get(id); !ok && l.err == nil {
			l.err = fmt.Errorf("%w: key %q is locked by the unknown session %q", wire.ErrValue, clip(key), clip(id))
		}
	}
}

// ascending fails if key does not come after the previous key.
func (l *loader) ascending(key string) bool {
	if key <= l.last {
		l.err = fmt.Errorf("%w: key %q after %q", wire.ErrValue, clip(key), clip(l.last))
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
