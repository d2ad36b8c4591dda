package catalog

import (
	"bufio"
	"fmt"
	"io"

	"praetor/internal/lib/radix"
	"praetor/internal/lib/wire"
)

// The first frame of a snapshot begins with a magic string and a version.
const (
	snapshotMagic   = "catalog"
	snapshotVersion = 4 // version 2 added coordinates, 3 queries, 4 check definitions
)

// maxMarkKeyLen limits the length of a mark's key, in bytes: a topic followed by a name
// in lower case. The factor of 2 allows for letters that take more bytes in lower case.
const maxMarkKeyLen = 1 + 2*MaxName

// maxFrameSize is the size limit for a snapshot frame, in bytes. The largest possible
// frame is a service with all of its maps and lists full.
const maxFrameSize = 16*MaxText + (MaxTags+4*MaxMeta)*MaxName + 2*MaxMeta*MaxText

// Save writes the state to w. Equal states produce identical bytes. Save buffers its
// output.
func (s *State) Save(w io.Writer) error {
	buf := bufio.NewWriter(w)
	s.write(buf)
	if err := buf.Flush(); err != nil {
		return fmt.Errorf("catalog: save snapshot: %w", err)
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
	buf := append([]byte(snapshotMagic), snapshotVersion)
	buf = wire.AppendUvarint(buf, s.marks.floor)
	for _, n := range []int{
		s.nodes.Len(), s.services.Len(), s.checks.Len(), s.marks.live.Len(),
		s.marks.tombs.Len(), s.coordinates.Len(), s.queries.Len(),
	} {
		buf = wire.AppendUvarint(buf, uint64(n))
	}
	buf = writeFrame(buf)
	for _, n := range s.nodes.All("", nil) {
		buf = writeFrame(wire.AppendUvarints(appendNode(buf, n), n.CreateIndex, n.ModifyIndex))
	}
	for k, v := range s.services.All("", nil) {
		// The key is the node name, a separator and the service ID. Write only the node
		// name.
		buf = wire.AppendString(buf, k[:len(k)-len(radix.Separator)-len(v.ID)])
		buf = writeFrame(wire.AppendUvarints(appendService(buf, v), v.CreateIndex, v.ModifyIndex))
	}
	for _, c := range s.checks.All("", nil) {
		buf = wire.AppendUvarints(appendCheck(buf, c), c.CreateIndex, c.ModifyIndex)
		buf = writeFrame(wire.AppendString(buf, c.Definition))
	}
	for _, c := range s.coordinates.All("", nil) {
		buf = writeFrame(appendCoordinate(buf, c))
	}
	for _, q := range s.queries.All("", nil) {
		buf = writeFrame(wire.AppendUvarints(appendQuery(buf, q), q.CreateIndex, q.ModifyIndex))
	}
	for _, marks := range []radix.Tree[uint64]{s.marks.live, s.marks.tombs} {
		for k, mark := range marks.All("", nil) {
			buf = writeFrame(wire.AppendUvarint(wire.AppendString(buf, k), mark))
		}
	}
}

// Load reads a state written by Save, without reading past its end, and rebuilds the
// views. It makes many small reads, so src should be buffered.
func Load(src io.Reader) (*State, error) {
	l := &loader{FrameReader: wire.FrameReader{Src: src, Limit: maxFrameSize}, txn: New().Txn()}
	h := l.readHeader()
	l.ReadFrames(h.nodes, l.loadNode)
	l.ReadFrames(h.services, l.loadService)
	l.ReadFrames(h.checks, l.loadCheck)
	l.ReadFrames(h.coordinates, l.loadCoordinate)
	l.ReadFrames(h.queries, l.loadQuery)
	l.txn.finishCommand()
	// Loading the rows set marks at index 0. Replace them with the saved marks.
	l.txn.marks = marksTxn{live: radix.New[uint64]().Txn(), tombs: radix.New[uint64]().Txn(), floor: h.floor}
	l.ReadFrames(h.live, func(r *wire.Reader) { l.loadMark(r, &l.txn.marks.live) })
	l.ReadFrames(h.tombs, func(r *wire.Reader) { l.loadMark(r, &l.txn.marks.tombs) })
	if l.Err != nil {
		return nil, fmt.Errorf("catalog: load snapshot: %w", l.Err)
	}
	s := l.txn.Commit()
	s.marks.live.RebuildTimestamps(markTimestamp)
	return s, nil
}

// header is the first frame of a snapshot. It holds the floor and the number of frames
// of each kind that follow.
type header struct {
	floor, nodes, services, checks, live, tombs, coordinates, queries uint64
}

// loader reads a snapshot frame by frame.
type loader struct {
	wire.FrameReader
	txn     *Txn
	version byte
}

func (l *loader) readHeader() (h header) {
	l.ReadFrames(1, func(r *wire.Reader) {
		if magic := r.Next(len(snapshotMagic)); string(magic) != snapshotMagic {
			r.Fail(fmt.Errorf("%w: not a catalog snapshot", wire.ErrValue))
		}
		v := r.Byte()
		l.version = v
		if v < 1 || v > snapshotVersion {
			r.Fail(fmt.Errorf("%w: snapshot version %d, this server supports versions 1 to %d",
				wire.ErrNewer, v, snapshotVersion))
		}
		h = header{
			floor: r.Uvarint(), nodes: r.Uvarint(), services: r.Uvarint(), checks: r.Uvarint(),
			live: r.Uvarint(), tombs: r.Uvarint(),
		}
		if v > 1 {
			h.coordinates = r.Uvarint()
		}
		if v > 2 {
			h.queries = r.Uvarint()
		}
	})
	return h
}

func (l *loader) loadNode(r *wire.Reader) {
	n := decodeNode(r)
	n.CreateIndex, n.ModifyIndex = r.Uvarint(), r.Uvarint()
	if accept(r, l.txn.nodes.Has(foldName(n.Node)) || l.txn.ids.Has(foldName(n.ID)), n.validate()) {
		l.txn.putNode(&n)
	}
}

func (l *loader) loadService(r *wire.Reader) {
	node, s := r.String(maxMarkKeyLen), decodeService(r)
	s.CreateIndex, s.ModifyIndex = r.Uvarint(), r.Uvarint()
	if accept(r, !l.txn.nodes.Has(node) || l.txn.services.Has(radix.Key(node, s.ID)), s.validate()) {
		l.txn.putService(node, &s)
	}
}

func (l *loader) loadCheck(r *wire.Reader) {
	c := decodeCheck(r)
	c.CreateIndex, c.ModifyIndex = r.Uvarint(), r.Uvarint()
	if l.version > 3 {
		c.Definition = r.String(MaxText)
	}
	node := foldName(c.Node)
	n, ok := l.txn.nodes.Get(node)
	accept(r, !ok || n.Node != c.Node || l.txn.checks.Has(radix.Key(node, c.CheckID)), c.validate())
	if c.ServiceID != "" {
		s, ok := l.txn.services.Get(radix.Key(node, c.ServiceID))
		if accept(r, !ok, nil) {
			c.ServiceName, c.ServiceTags = s.Service, s.Tags
		}
	}
	if r.Err() == nil {
		l.txn.putCheck(node, &c)
	}
}

func (l *loader) loadCoordinate(r *wire.Reader) {
	c := decodeCoordinate(r)
	node := foldName(c.Node)
	n, ok := l.txn.nodes.Get(node)
	if accept(r, !ok || n.Node != c.Node || l.txn.coordinates.Has(node), nil) {
		l.txn.putCoordinate(node, &c)
	}
}

func (l *loader) loadQuery(r *wire.Reader) {
	q := decodeQuery(r)
	q.CreateIndex, q.ModifyIndex = r.Uvarint(), r.Uvarint()
	if accept(r, l.txn.queries.Has(foldName(q.ID)), l.txn.checkQuery(&q)) {
		l.txn.putQuery(&q)
	}
}

func (l *loader) loadMark(r *wire.Reader, marks *radix.Txn[uint64]) {
	k, mark := r.String(maxMarkKeyLen), r.Uvarint()
	if accept(r, k == "", nil) {
		marks.Insert(k, mark)
	}
}

// accept reports whether the row that was read from r can be stored. It fails r if the
// row is inconsistent (a duplicate or an orphan) or if validationErr is not nil.
func accept(r *wire.Reader, inconsistent bool, validationErr error) bool {
	if inconsistent {
		r.Fail(fmt.Errorf("%w: duplicate or orphaned row", wire.ErrValue))
	}
	if validationErr != nil {
		r.Fail(validationErr)
	}
	return r.Err() == nil
}
