package world

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"slices"
	"strings"
	"time"

	"praetor/raft"
	"praetor/sim/check"
	"praetor/sim/history"
	"praetor/sim/internal/workload"
	"praetor/sim/story"
)

// A trace is the log of a run. It prints a line for each event that matters to a
// reader, and hashes all events, whether or not they are printed. Two runs with the
// same hash behaved identically.
//
//	    0.301245  n2     raft: becomes leader
//	    2.000000  n2     crash
//	seconds       host   event
type trace struct {
	out     io.Writer // if nil, only the hash is computed
	verbose bool      // also print each message
	hash    uint64
	buf     []byte
}

// The parameters of 64-bit FNV-1a.
const (
	fnvOffset = 14695981039346656037
	fnvPrime  = 1099511628211
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func newTrace(out io.Writer, verbose bool) trace {
	return trace{out: out, verbose: verbose, hash: fnvOffset}
}

// mix adds a number to the hash. Unlike FNV, which processes single bytes, it processes
// all 64 bits in one step. Multiplication only propagates bits upward, so the upper
// half is then folded into the lower half.
func (t *trace) mix(v uint64) {
	h := (t.hash ^ v) * fnvPrime
	t.hash = h ^ h>>32
}

// mixString adds a string to the hash.
func (t *trace) mixString(s string) { t.mix(uint64(crc32.Checksum([]byte(s), castagnoli))) }

// line adds a line to the trace.
func (t *trace) line(at time.Duration, source, format string, args ...any) {
	t.buf = formatLine(t.buf[:0], at, source, format, args...)
	t.mix(uint64(crc32.Checksum(t.buf, castagnoli)))
	if t.out != nil {
		t.out.Write(t.buf)
	}
}

// event adds e to the hash, and prints it if the trace is verbose.
func (t *trace) event(at time.Duration, source string, e workload.Event) {
	t.mix(uint64(at))
	e.AddToHash(traceHash{t})
	if t.isVerbose() {
		t.out.Write(formatLine(nil, at, source, "%v", e))
	}
}

// traceHash exposes the hash of a trace to workload events.
type traceHash struct{ t *trace }

func (h traceHash) Mix(v uint64)       { h.t.mix(v) }
func (h traceHash) MixString(s string) { h.t.mixString(s) }

// isVerbose reports whether messages and workload events are printed.
func (t *trace) isVerbose() bool { return t.out != nil && t.verbose }

// message adds a message to the hash. If the trace is verbose, it also calls describe
// and prints the result.
func (t *trace) message(at time.Duration, from, to *host, data []byte, describe func() string) {
	t.mix(uint64(at))
	t.mix(uint64(from.num)<<32 | uint64(to.num))
	t.mix(uint64(crc32.Checksum(data, castagnoli)))
	if t.isVerbose() {
		t.out.Write(formatLine(nil, at, from.name, "-> %s: %s", to.name, describe()))
	}
}

func formatLine(dst []byte, at time.Duration, source, format string, args ...any) []byte {
	dst = fmt.Appendf(dst, "%12.6f  %-5s  ", at.Seconds(), source)
	return append(fmt.Appendf(dst, format, args...), '\n')
}

// sum returns the hash in hexadecimal.
func (t *trace) sum() string {
	return fmt.Sprintf("%x", binary.BigEndian.AppendUint64(nil, t.hash))
}

// A Failure describes a violated invariant.
type Failure struct {
	Rule   string        // name of the invariant
	At     time.Duration // virtual time
	Seed   uint64
	Hosts  []string // the hosts involved
	Detail string
	Replay string // the command that reproduces this run

	where   string // file and line of the checker that found it
	subject subject
	event   int // ID in the record, if the run was recorded
	Events  int // number of events before the failure
}

// subject holds the terms, indexes, and operations that a failure concerns. They are
// taken from the arguments that the checker passed to Fail.
type subject struct {
	terms   []raft.Term
	indexes []raft.Index
	ops     []*history.Op
}

// Invariant returns the violated invariant, including where it is specified and checked.
func (f *Failure) Invariant() check.Rule { return check.Named(f.Rule) }

// Where returns the file and line of the checker that found the failure, such as
// "check/leader.go:30".
func (f *Failure) Where() string { return f.where }

// Error describes the failure in full.
func (f *Failure) Error() string {
	rule, hosts := f.Rule, ""
	if s := f.Invariant().Section; s != "" {
		rule += " (" + s + ")"
	}
	if len(f.Hosts) > 0 {
		hosts = " on " + strings.Join(f.Hosts, ", ")
	}
	return fmt.Sprintf("%s: violated at %.6fs%s with seed %d: %s\n\treplay: %s",
		rule, f.At.Seconds(), hosts, f.Seed, f.Detail, f.Replay)
}

// Fail ends the run with a failure, unless it has already failed. Any terms, indexes,
// and operations in args are saved to help explain the failure.
func (w *world) Fail(rule *check.Rule, hosts []string, format string, args ...any) {
	if w.failed != nil || w.limitReached() || slices.Contains(w.disabledRules, rule.Name) {
		return
	}
	f := &Failure{
		Rule: rule.Name, At: w.now, Seed: w.seed, Hosts: slices.Compact(hosts),
		Detail: fmt.Sprintf(format, args...), Replay: w.replay,
		subject: subjectOf(args), Events: w.counts.Events,
		where: check.Caller(1),
	}
	if w.record != nil {
		f.event = w.record.add(w, story.Event{
			Host: story.World, Peer: story.World, Kind: story.Broken, Text: rule.Name,
		})
	}
	w.failed = f
}

// subjectOf collects the terms, indexes and operations among the arguments of
// Fail.
func subjectOf(args []any) (s subject) {
	for _, a := range args {
		switch v := a.(type) {
		case raft.Term:
			s.terms = append(s.terms, v)
		case raft.Index:
			s.indexes = append(s.indexes, v)
		case *history.Op:
			s.ops = append(s.ops, v)
		}
	}
	return s
}
