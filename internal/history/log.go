package history

import (
	"fmt"
	"iter"
	"strings"
	"time"

	"praetor/internal/lib/radix"
)

// Time is a wall-clock time in milliseconds since the Unix epoch.
type Time int64

// TimeOf converts t to a Time.
func TimeOf(t time.Time) Time { return Time(t.UnixMilli()) }

// UTC converts t to a time.Time.
func (t Time) UTC() time.Time { return time.UnixMilli(int64(t)).UTC() }

// Add returns t+d.
func (t Time) Add(d time.Duration) Time { return t + Time(d.Milliseconds()) }

// A Stamp identifies the log entry that made a change.
type Stamp struct {
	Index    uint64
	Time     Time
	Accessor string // accessor ID of the writer's token; "" if there is none
}

// A Record describes one change. Its user defines Kind, Flags and Data.
type Record struct {
	Stamp
	Seq   uint64 // orders the records of one log entry; set by Append
	Kind  byte
	Flags uint64
	Data  []byte
}

// A Reason is the reason that records were dropped.
type Reason byte

// The reasons. Their values are on disk.
const (
	ByCount Reason = iota + 1
	ByBytes
	ByAge
	ByPurge
	ByRestore
)

// String returns the reason as the HTTP API reports it.
func (r Reason) String() string {
	return [...]string{"", "count", "bytes", "age", "purge", "restore"}[r]
}

// A Mark says that records up to an index are missing. The zero Mark says that none are.
type Mark struct {
	Index  uint64
	Time   Time
	Reason Reason
}

// later returns the mark that covers more.
func later(a, b Mark) Mark {
	if a.Index > b.Index {
		return a
	}
	return b
}

// A Gap is a Mark for all streams under a prefix.
type Gap struct {
	Mark
	Modified uint64 // index of the last change to the gap
}

// A Stream is the history of one subject. It is immutable.
type Stream struct {
	Records  []*Record // oldest first; never empty
	Lost     Mark      // the newest record that was dropped
	Modified uint64    // index of the last change to the stream
	groupLen int       // length of the prefix of the name that is the group
	bytes    int       // the stream's share of Limits.TotalBytes
}

// Last returns the newest record.
func (s *Stream) Last() *Record { return s.Records[len(s.Records)-1] }

// These sizes approximate the memory that a stream and a record need in addition to
// their contents. They decide what is evicted, so all replicas must agree on them.
const (
	streamOverhead = 256
	recordOverhead = 128
)

// Size returns the bytes that a stream with the given name, number of records and total
// length of data and accessor IDs counts toward the limits.
func Size(name string, records, data int) int {
	return streamOverhead + len(name) + records*recordOverhead + data
}

func (r *Record) size() int { return recordOverhead + len(r.Accessor) + len(r.Data) }

// Limits bounds a Log.
type Limits struct {
	Records     int // per stream
	StreamBytes int // per stream; the newest record may exceed it
	TotalBytes  int
	Age         time.Duration
}

// maxLimits holds the highest valid limits. They bound the duration of a sweep and the
// size of a saved log.
var maxLimits = Limits{Records: 1000, StreamBytes: 100 << 20, TotalBytes: 100 << 20, Age: 10 * 365 * 24 * time.Hour}

// Validate returns an error if a limit is out of range.
func (l Limits) Validate() error {
	m := maxLimits
	if min(l.Records, l.StreamBytes, l.TotalBytes) < 1 || l.Age < time.Second ||
		l.Records > m.Records || l.StreamBytes > m.StreamBytes || l.TotalBytes > m.TotalBytes || l.Age > m.Age {
		return fmt.Errorf("history: limits %+v: must be positive, with an age of at least 1s, and at most %+v", l, m)
	}
	return nil
}

// LowWater returns the size to which a sweep shrinks a log that exceeds TotalBytes.
func (l Limits) LowWater() int { return l.TotalBytes - l.TotalBytes/8 }

// Aging determines when a record starts to age.
type Aging byte

const (
	// Events age from the time at which they happened.
	Events Aging = iota
	// Versions age from the time at which they were replaced, so that a recent change
	// can be undone however old the previous version is.
	Versions
)

// A Log is an immutable set of streams. Create one with New or Load.
type Log struct {
	summary
	streams radix.Tree[*Stream]
	gaps    radix.Tree[Gap] // by prefix
}

// summary holds the fields that a Txn copies from its Log.
type summary struct {
	limits Limits
	aging  Aging
	bytes  int    // sum over all streams
	seq    uint64 // of the newest record
	oldest Time   // no record started to age earlier; valid if bytes > 0
}

// New returns an empty log.
func New(limits Limits, aging Aging) Log {
	return Log{summary{limits: limits, aging: aging}, radix.New[*Stream](), radix.New[Gap]()}
}

// Limits returns the limits in effect.
func (s *summary) Limits() Limits { return s.limits }

// Bytes returns the size that counts toward Limits.TotalBytes.
func (s *summary) Bytes() int { return s.bytes }

// Overdue reports whether a sweep is needed to enforce the age limit. It allows records
// to outlive the limit by 1/32, so that one sweep drops many.
func (s *summary) Overdue(now Time) bool {
	return s.bytes > 0 && now > s.oldest.Add(s.limits.Age+s.limits.Age/32)
}

// Stream returns the stream with the given name, or nil.
func (l *Log) Stream(name string) *Stream {
	s, _ := l.streams.Get(name, nil)
	return s
}

// Streams iterates over the streams whose names begin with prefix. If w is not nil, it
// fires when one of them changes.
func (l *Log) Streams(prefix string, w *radix.Waiter) iter.Seq2[string, *Stream] {
	return l.streams.All(prefix, w)
}

// Gaps iterates over the gaps that may affect a stream whose name begins with prefix. If
// w is not nil, it fires when any gap changes.
func (l *Log) Gaps(prefix string, w *radix.Waiter) iter.Seq2[string, Gap] {
	all := l.gaps.All("", w)
	return func(yield func(string, Gap) bool) {
		for p, g := range all {
			if (strings.HasPrefix(p, prefix) || strings.HasPrefix(prefix, p)) && !yield(p, g) {
				return
			}
		}
	}
}

// WakeAll wakes all waiters on l, after it has been replaced by an unrelated Log.
func (l *Log) WakeAll() {
	l.streams.WakeAll()
	l.gaps.WakeAll()
}
