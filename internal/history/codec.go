package history

import (
	"fmt"
	"io"
	"math"
	"time"

	"praetor/internal/lib/radix"
	"praetor/internal/lib/wire"
)

// A saved Log is a sequence of frames. Integers are varints, and strings are
// length-prefixed. The format's version is that of the saved state that contains it.
//
//	header:  | limits | aging | seq | oldest | number of gaps | number of streams |
//	gap:     | prefix | mark | modified |
//	stream:  | name | group length | mark | modified | number of records |
//	record:  | stamp | seq | kind | flags | data |      after their stream
//
//	limits:  | records | stream bytes | total bytes | age in nanoseconds |
//	mark:    | index | time | reason |
//	stamp:   | index | time | accessor |

// Limits on what Load accepts, in bytes. Callers of Append must stay within them.
const (
	MaxAccessor = 128
	maxName     = 16 << 10
	maxFrame    = 2 << 20
)

// AppendLimits appends the encoding of l.
func AppendLimits(dst []byte, l Limits) []byte {
	return wire.AppendUvarints(dst, uint64(l.Records), uint64(l.StreamBytes), uint64(l.TotalBytes), uint64(l.Age))
}

// ReadLimits reads limits written by AppendLimits, and fails r if they are invalid.
func ReadLimits(r *wire.Reader) Limits {
	l := Limits{Records: readInt(r), StreamBytes: readInt(r), TotalBytes: readInt(r), Age: time.Duration(r.Uvarint())}
	if err := l.Validate(); err != nil {
		r.Fail(err)
	}
	return l
}

func readInt(r *wire.Reader) int { return int(min(r.Uvarint(), math.MaxInt32)) }

// AppendStamp appends the encoding of s.
func AppendStamp(dst []byte, s Stamp) []byte {
	return wire.AppendString(wire.AppendVarint(wire.AppendUvarint(dst, s.Index), int64(s.Time)), s.Accessor)
}

// ReadStamp reads a stamp written by AppendStamp.
func ReadStamp(r *wire.Reader) Stamp {
	return Stamp{r.Uvarint(), Time(r.Varint()), r.String(MaxAccessor)}
}

func appendMark(dst []byte, m Mark) []byte {
	return append(wire.AppendVarint(wire.AppendUvarint(dst, m.Index), int64(m.Time)), byte(m.Reason))
}

func readMark(r *wire.Reader) Mark {
	m := Mark{r.Uvarint(), Time(r.Varint()), Reason(r.Byte())}
	if m.Reason > ByRestore {
		r.Fail(wire.ErrValue)
	}
	return m
}

// Save writes l to w.
func (l *Log) Save(w io.Writer) (err error) {
	var b, frame []byte
	flush := func() {
		if frame = wire.AppendFrame(frame[:0], b); err == nil {
			_, err = w.Write(frame)
		}
		b = b[:0]
	}
	b = wire.AppendUvarint(append(AppendLimits(b, l.limits), byte(l.aging)), l.seq)
	b = wire.AppendVarint(b, int64(l.oldest))
	b = wire.AppendUvarint(wire.AppendUvarint(b, uint64(l.gaps.Len())), uint64(l.streams.Len()))
	flush()
	for prefix, g := range l.gaps.All("", nil) {
		b = wire.AppendUvarint(appendMark(wire.AppendString(b, prefix), g.Mark), g.Modified)
		flush()
	}
	for name, s := range l.streams.All("", nil) {
		b = appendMark(wire.AppendUvarint(wire.AppendString(b, name), uint64(s.groupLen)), s.Lost)
		b = wire.AppendUvarint(wire.AppendUvarint(b, s.Modified), uint64(len(s.Records)))
		flush()
		for _, r := range s.Records {
			b = append(wire.AppendUvarint(AppendStamp(b, r.Stamp), r.Seq), r.Kind)
			b = wire.AppendBytes(wire.AppendUvarint(b, r.Flags), r.Data)
			flush()
		}
	}
	if err != nil {
		return fmt.Errorf("history: save: %w", err)
	}
	return nil
}

// Load reads a Log written by Save. It reads nothing beyond the end of the Log.
func Load(src io.Reader) (Log, error) {
	var l Log
	var numGaps, numStreams int
	d := &wire.FrameReader{Src: src, Limit: maxFrame}
	d.ReadFrames(1, func(r *wire.Reader) {
		l.summary = summary{limits: ReadLimits(r), aging: Aging(r.Byte()), seq: r.Uvarint(), oldest: Time(r.Varint())}
		if numGaps, numStreams = readInt(r), readInt(r); l.aging > Versions || numGaps > maxGaps {
			r.Fail(wire.ErrValue)
		}
	})
	gaps := radix.New[Gap]().Txn()
	d.ReadFrames(uint64(numGaps), func(r *wire.Reader) {
		gaps.Insert(r.String(maxName), Gap{readMark(r), r.Uvarint()})
	})
	var streams radix.Builder[*Stream]
	for previous := ""; numStreams > 0 && d.Err == nil; numStreams-- {
		name, s := readStream(d, previous)
		if d.Err == nil {
			streams.Add(name, s)
			previous, l.bytes = name, l.bytes+s.bytes
		}
	}
	if d.Err != nil {
		return Log{}, fmt.Errorf("history: load: %w", d.Err)
	}
	l.streams, l.gaps = streams.Build(0), gaps.Commit()
	return l, nil
}

// readStream reads a stream, whose name must sort after previous.
func readStream(d *wire.FrameReader, previous string) (name string, s *Stream) {
	n := 0
	d.ReadFrames(1, func(r *wire.Reader) {
		name = r.String(maxName)
		s = &Stream{groupLen: readInt(r), Lost: readMark(r), Modified: r.Uvarint(), bytes: Size(name, 0, 0)}
		if n = readInt(r); name <= previous || s.groupLen > len(name) || n == 0 || n > maxLimits.Records {
			r.Fail(wire.ErrValue)
		}
	})
	d.ReadFrames(uint64(n), func(r *wire.Reader) {
		rec := &Record{Stamp: ReadStamp(r), Seq: r.Uvarint(), Kind: r.Byte(), Flags: r.Uvarint()}
		rec.Data = append([]byte(nil), r.Bytes(maxFrame)...)
		s.Records, s.bytes = append(s.Records, rec), s.bytes+rec.size()
	})
	return name, s
}
