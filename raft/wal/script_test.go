package wal_test

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"praetor/internal/dev/script"
	"praetor/raft"
	"praetor/sim/disk"
)

// TestScripts runs the golden scripts. Each command prints its disk operations in
// order, followed by its result. The methods below implement the commands.
func TestScripts(t *testing.T) {
	script.RunDir(t, "testdata", "*.txt", func(t *testing.T) func(script.Command) string {
		s := &scriptRunner{rig: newRig(t, 512)}
		s.trace()
		return s.run
	})
}

// scriptRunner runs the commands of one script.
type scriptRunner struct {
	*rig
	out []string
}

// trace adds every disk operation to the output.
func (s *scriptRunner) trace() {
	s.disk.Trace = func(op disk.Op) { s.printf("%s", op) }
}

func (s *scriptRunner) printf(format string, args ...any) {
	s.out = append(s.out, fmt.Sprintf(format, args...))
}

func (s *scriptRunner) run(c script.Command) string {
	verb, ok := map[string]func(*scriptRunner, script.Command) error{
		"open":    (*scriptRunner).cmdOpen,
		"append":  (*scriptRunner).cmdAppend,
		"sync":    func(s *scriptRunner, _ script.Command) error { return s.sync() },
		"save":    func(s *scriptRunner, c script.Command) error { return s.saveSnapshot(parseIndex(c.Arg(0))) },
		"receive": (*scriptRunner).cmdReceive,
		"compact": func(s *scriptRunner, c script.Command) error { return s.wal.Compact(parseIndex(c.Arg(0))) },
		"close":   func(s *scriptRunner, _ script.Command) error { return s.wal.Close() },
		"crash":   (*scriptRunner).cmdCrash,
		"fail":    (*scriptRunner).cmdFail,
		"list":    (*scriptRunner).cmdList,
		"dump":    (*scriptRunner).cmdDump,
		"flip":    (*scriptRunner).cmdFlip,
		"zero":    (*scriptRunner).cmdZero,
		"cut":     (*scriptRunner).cmdCut,
		"garbage": (*scriptRunner).cmdGarbage,
		"remove":  (*scriptRunner).cmdRemove,
	}[c.Verb]
	if !ok {
		return "no such verb: " + c.Verb
	}
	s.out = nil
	if err := verb(s, c); err != nil {
		s.printf("error: %v", err)
	}
	return strings.Join(s.out, "\n")
}

// parseIndex parses a decimal index and panics on error.
func parseIndex(s string) raft.Index {
	n, err := strconv.ParseUint(s, 10, 64)
	if err != nil {
		panic(err)
	}
	return raft.Index(n)
}

// parsePair parses "a/b", where a is an index or term and b is any string.
func parsePair(s string) (raft.Index, string) {
	a, b, _ := strings.Cut(s, "/")
	return parseIndex(a), b
}

// parsePosition parses "index/term".
func parsePosition(s string) raft.SnapshotMeta {
	i, term := parsePair(s)
	return raft.SnapshotMeta{Index: i, Term: raft.Term(parseIndex(term))}
}

// cmdOpen implements "open [size=BYTES]", which opens the log and prints its contents
// and any repairs. Without a preceding crash, it simulates a process restart.
func (s *scriptRunner) cmdOpen(c script.Command) error {
	s.segmentSize = int64(c.Int("size", int(s.segmentSize)))
	w, stored, err := openWAL(s.disk, s.segmentSize)
	if err != nil {
		return err
	}
	s.wal = w
	s.model.current = stored
	s.model.markDurable()
	for _, r := range w.Repairs() {
		s.printf("repaired %s", r)
	}
	s.printf("%s", describe(stored))
	return nil
}

// cmdAppend implements "append [hard=TERM/VOTE] [snapshot=INDEX/TERM]
// [entries=FIRST-LAST term=TERM [bytes=N]]", which appends one write.
func (s *scriptRunner) cmdAppend(c script.Command) error {
	var w raft.Write
	if c.Has("hard") {
		term, vote := parsePair(c.Named["hard"])
		w.Hard = &raft.HardState{Cluster: 9, Term: raft.Term(term), Vote: raft.NodeID(vote)}
	}
	if c.Has("snapshot") {
		meta := parsePosition(c.Named["snapshot"])
		w.Snapshot = &meta
	}
	if c.Has("entries") {
		first, end, _ := strings.Cut(c.Named["entries"], "-")
		w.Entries = entries(parseIndex(first), int(parseIndex(end)-parseIndex(first))+1, raft.Term(c.Int("term", 1)))
		for i := range w.Entries {
			if c.Has("bytes") {
				w.Entries[i].Data = bytes.Repeat([]byte("x"), c.Int("bytes", 0))
			}
		}
	}
	return s.append(w)
}

// cmdReceive implements "receive INDEX/TERM", which writes and commits a snapshot from
// a leader.
func (s *scriptRunner) cmdReceive(c script.Command) error {
	return s.receiveSnapshot(parsePosition(c.Arg(0)))
}

// cmdCrash implements "crash", a power failure that loses all unsynced data.
func (s *scriptRunner) cmdCrash(script.Command) error {
	s.loseUnsynced()
	s.trace()
	return nil
}

// cmdFail implements "fail OPERATION", which makes the next matching disk operation
// fail.
func (s *scriptRunner) cmdFail(c script.Command) error {
	s.disk.Fault = func(op disk.Op) disk.Fault {
		if !strings.HasPrefix(op.String(), strings.ReplaceAll(c.Arg(0), "-", " ")) {
			return disk.Fault{}
		}
		s.disk.Fault = nil
		s.printf("FAILS: %s", op)
		return disk.Fault{Kind: faultFor(op.Kind)}
	}
	return nil
}

// cmdList implements "list", which prints the file names.
func (s *scriptRunner) cmdList(script.Command) error {
	names, err := s.disk.List()
	s.out = append(s.out, names...)
	return err
}

// resolveName expands a short file name such as "log-3" (the third segment) to the full
// name.
func (s *scriptRunner) resolveName(short string) string {
	names, err := s.disk.List()
	s.must(err)
	prefix, number, _ := strings.Cut(short, "-")
	i := slices.IndexFunc(names, func(n string) bool {
		rest, ok := strings.CutPrefix(n, prefix+"-")
		digits, _, _ := strings.Cut(rest, "-")
		return ok && strings.TrimLeft(digits, "0") == number
	})
	if i < 0 {
		panic("no file " + short)
	}
	return names[i]
}

// cmdDump implements "dump FILE", which prints a file's bytes without its trailing
// zeros.
func (s *scriptRunner) cmdDump(c script.Command) error {
	b := s.files()[s.resolveName(c.Arg(0))]
	// Round the length up to a whole 16-byte line of the dump.
	s.printf("%s", strings.TrimSpace(hex.Dump(b[:(usedLen(b)+15)&^15])))
	return nil
}

// edit durably modifies a file, bypassing the log.
func (s *scriptRunner) edit(name string, change func(b []byte) []byte) error {
	files := s.files()
	name = s.resolveName(name)
	files[name] = change(files[name])
	s.disk = diskOf(s.t, files)
	s.trace()
	return nil
}

// cmdFlip implements "flip FILE OFFSET", which flips one bit.
func (s *scriptRunner) cmdFlip(c script.Command) error {
	return s.edit(c.Arg(0), func(b []byte) []byte { b[parseIndex(c.Arg(1))] ^= 1; return b })
}

// cmdZero implements "zero FILE FROM TO", which zeroes a range of bytes.
func (s *scriptRunner) cmdZero(c script.Command) error {
	return s.edit(c.Arg(0), func(b []byte) []byte { clear(b[parseIndex(c.Arg(1)):parseIndex(c.Arg(2))]); return b })
}

// cmdCut implements "cut FILE SIZE", which truncates a file.
func (s *scriptRunner) cmdCut(c script.Command) error {
	return s.edit(c.Arg(0), func(b []byte) []byte { return b[:parseIndex(c.Arg(1))] })
}

// cmdGarbage implements "garbage FILE OFFSET LENGTH", which overwrites a range with the
// letter G, extending the file if necessary.
func (s *scriptRunner) cmdGarbage(c script.Command) error {
	return s.edit(c.Arg(0), func(b []byte) []byte {
		offset, n := int(parseIndex(c.Arg(1))), int(parseIndex(c.Arg(2)))
		b = append(b, make([]byte, max(0, offset+n-len(b)))...)
		copy(b[offset:], bytes.Repeat([]byte("G"), n))
		return b
	})
}

// cmdRemove implements "remove FILE", which removes a file.
func (s *scriptRunner) cmdRemove(c script.Command) error {
	files := s.files()
	delete(files, s.resolveName(c.Arg(0)))
	s.disk = diskOf(s.t, files)
	s.trace()
	return nil
}
