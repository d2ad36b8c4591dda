package disk_test

import (
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"praetor/raft/wal"
	"praetor/raft/wal/disktest"
	"praetor/sim/disk"
)

func TestConformance(t *testing.T) {
	disktest.Test(t, func(*testing.T) wal.Disk { return disk.New() })
}

// dump returns the names and contents of all files, with zero bytes shown as dots.
func dump(t *testing.T, d *disk.Disk) string {
	t.Helper()
	names, err := d.List()
	must(t, err)
	var out []string
	for _, name := range names {
		f, err := d.Open(name)
		must(t, err)
		size, _ := f.Size()
		b := make([]byte, size)
		f.ReadAt(b, 0)
		out = append(out, name+"="+strings.ReplaceAll(string(b), "\x00", "."))
	}
	return strings.Join(out, " ")
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// crashStates returns the distinct states from CrashStates, sorted.
func crashStates(t *testing.T, d *disk.Disk) []string {
	t.Helper()
	var out []string
	for s := range d.CrashStates() {
		out = append(out, dump(t, s))
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// newSyncedDisk returns a disk with one fully synced file, "a", that holds content.
func newSyncedDisk(t *testing.T, content string) (*disk.Disk, wal.File) {
	t.Helper()
	d := disk.New()
	f, err := d.Create("a")
	must(t, err)
	write(t, f, content, 0)
	must(t, f.Sync())
	must(t, d.SyncDir())
	return d, f
}

func write(t *testing.T, f wal.File, s string, offset int64) {
	t.Helper()
	if _, err := f.WriteAt([]byte(s), offset); err != nil {
		t.Fatal(err)
	}
}

func checkEqual(t *testing.T, got, want []string) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Errorf("got\n\t%s\nwant\n\t%s", strings.Join(got, "\n\t"), strings.Join(want, "\n\t"))
	}
}

func TestSyncedDataSurvivesCrash(t *testing.T) {
	d, _ := newSyncedDisk(t, "abc")
	checkEqual(t, crashStates(t, d), []string{"a=abc"})
}

func TestUnsyncedWritesCanBeLostTornOrReordered(t *testing.T) {
	d, f := newSyncedDisk(t, "AAAA")
	write(t, f, "BB", 3)
	write(t, f, "CC", 5)
	checkEqual(t, crashStates(t, d), []string{
		"a=AAAA",    // both lost
		"a=AAAA.C",  // the first lost, the second torn
		"a=AAAA.CC", // the first lost
		"a=AAAB",    // the first torn, the second lost
		"a=AAAB.CC", // the first torn
		"a=AAABB",   // the second lost
		"a=AAABBC",  // the second torn
		"a=AAABBCC", // none lost
	})
}

func TestWriteCanTearAtSectorBoundary(t *testing.T) {
	d, f := newSyncedDisk(t, "")
	write(t, f, strings.Repeat("x", 1024), 0)
	want := "a=" + strings.Repeat(".", 512) + strings.Repeat("x", 512)
	if !slices.Contains(crashStates(t, d), want) {
		t.Error("no crash state contains only the second sector")
	}
}

func TestNamesAreDurableOnlyAfterSyncDir(t *testing.T) {
	d, _ := newSyncedDisk(t, "x")
	must(t, d.Rename("a", "b"))
	checkEqual(t, crashStates(t, d), []string{"a=x", "b=x"})
	_, err := d.Create("c")
	must(t, err)
	checkEqual(t, crashStates(t, d), []string{"a=x", "a=x c=", "b=x", "b=x c="})
	must(t, d.SyncDir())
	checkEqual(t, crashStates(t, d), []string{"b=x c="})
	must(t, d.Remove("c"))
	checkEqual(t, crashStates(t, d), []string{"b=x", "b=x c="})
}

func TestFileCanSurviveWithoutItsData(t *testing.T) {
	d := disk.New()
	f, err := d.Create("a")
	must(t, err)
	write(t, f, "x", 0)
	must(t, d.SyncDir())
	checkEqual(t, crashStates(t, d), []string{"a=", "a=x"})
}

func TestSyncedFileCanBeLostWithoutSyncDir(t *testing.T) {
	d := disk.New()
	f, err := d.Create("a")
	must(t, err)
	write(t, f, "x", 0)
	must(t, f.Sync())
	checkEqual(t, crashStates(t, d), []string{"", "a=x"})
}

// CrashStates is the oracle. Random crashes must reach every state that it lists, and
// no others except those with two torn writes.
func TestCrashMatchesCrashStates(t *testing.T) {
	setup := func() *disk.Disk {
		d, f := newSyncedDisk(t, "AA")
		write(t, f, "BBB", 1)
		must(t, d.Rename("a", "b"))
		return d
	}
	want := crashStates(t, setup())
	rng := rand.New(rand.NewPCG(1, 2))
	var got []string
	for range 1000 {
		d := setup()
		d.Crash(rng)
		got = append(got, dump(t, d))
	}
	slices.Sort(got)
	checkEqual(t, slices.Compact(got), want)
}

func TestCrashLeavingHonorsMode(t *testing.T) {
	for _, c := range []struct {
		mode             disk.CrashMode
		lost, torn, kept int
	}{{disk.KeepNone, 51, 0, 0}, {disk.KeepTorn, 0, 50, 0}, {disk.KeepAll, 0, 0, 51}} {
		d, f := newSyncedDisk(t, "")
		for i := range 50 {
			write(t, f, strings.Repeat("x", 600), int64(i*600))
		}
		must(t, d.Rename("a", "b"))
		d.CrashWith(c.mode, rand.New(rand.NewPCG(3, 4)))
		s := d.Stats()
		if c.mode == disk.KeepTorn { // the rename is kept or lost at random
			s.Lost, s.Kept = 0, 0
		}
		if s.Lost != c.lost || s.Torn != c.torn || s.Kept != c.kept {
			t.Errorf("mode %d: unexpected Stats() = %+v", c.mode, s)
		}
	}
}

func TestCrashesAreCountedAndReplayable(t *testing.T) {
	run := func() (string, disk.Stats) {
		rng := rand.New(rand.NewPCG(3, 4))
		d, f := newSyncedDisk(t, "")
		for i := range 100 {
			write(t, f, strings.Repeat("x", 600), int64(i*600))
		}
		d.Crash(rng)
		return dump(t, d), d.Stats()
	}
	first, stats := run()
	second, secondStats := run()
	if first != second || stats != secondStats {
		t.Error("two runs with the same seed differ")
	}
	if sum := stats.Lost + stats.Torn + stats.Kept; stats.Crashes != 1 || sum != 100 || stats.Lost*stats.Torn*stats.Kept == 0 {
		t.Errorf("Stats() = %+v, want 1 crash and 100 writes split among lost, torn and kept", stats)
	}
}

func TestCrashInvalidatesOpenFiles(t *testing.T) {
	d, f := newSyncedDisk(t, "x")
	d.Crash(rand.New(rand.NewPCG(1, 1)))
	if _, err := f.ReadAt(make([]byte, 1), 0); !errors.Is(err, fs.ErrClosed) {
		t.Errorf("ReadAt after a crash = %v, want fs.ErrClosed", err)
	}
	if got := dump(t, d); got != "a=x" {
		t.Errorf("contents = %s, want a=x", got)
	}
}

// injectOn returns a hook that injects f into every operation of kind k.
func injectOn(k disk.OpKind, f disk.Fault) func(disk.Op) disk.Fault {
	return func(op disk.Op) disk.Fault {
		if op.Kind == k {
			return f
		}
		return disk.Fault{}
	}
}

func TestRetriedSyncDoesNotPersistFailedWrites(t *testing.T) {
	d, f := newSyncedDisk(t, "A")
	write(t, f, "B", 0)
	d.Fault = injectOn(disk.OpSync, disk.Fault{Kind: disk.FailedSync})
	if err := f.Sync(); !errors.Is(err, disk.ErrIO) {
		t.Fatalf("Sync() = %v, want ErrIO", err)
	}
	d.Fault = nil
	must(t, f.Sync())
	if got := dump(t, d); got != "a=B" {
		t.Errorf("contents = %s, want a=B", got)
	}
	checkEqual(t, crashStates(t, d), []string{"a=A"})
	write(t, f, "B", 0) // only rewriting the data makes it durable
	must(t, f.Sync())
	checkEqual(t, crashStates(t, d), []string{"a=B"})
}

func TestFailedSyncDirCanBeRetried(t *testing.T) {
	d, _ := newSyncedDisk(t, "x")
	must(t, d.Rename("a", "b"))
	d.Fault = injectOn(disk.OpSyncDir, disk.Fault{Kind: disk.FailedSync})
	if err := d.SyncDir(); !errors.Is(err, disk.ErrIO) {
		t.Fatalf("SyncDir() = %v, want ErrIO", err)
	}
	d.Fault = nil
	checkEqual(t, crashStates(t, d), []string{"a=x", "b=x"})
	must(t, d.SyncDir())
	checkEqual(t, crashStates(t, d), []string{"b=x"})
}

func TestFailedOperationHasNoEffect(t *testing.T) {
	d, f := newSyncedDisk(t, "A")
	d.Fault = func(disk.Op) disk.Fault { return disk.Fault{Kind: disk.Full} }
	_, err := f.WriteAt([]byte("B"), 0)
	for _, err := range []error{err, f.Preallocate(9), d.Rename("a", "b")} {
		if !errors.Is(err, disk.ErrFull) {
			t.Errorf("got %v, want ErrFull", err)
		}
	}
	d.Fault = func(disk.Op) disk.Fault { return disk.Fault{Kind: disk.EIO} }
	if err := d.Remove("a"); !errors.Is(err, disk.ErrIO) {
		t.Errorf("got %v, want ErrIO", err)
	}
	d.Fault = nil
	checkEqual(t, crashStates(t, d), []string{"a=A"})
}

func TestRotFlipsOneBitPermanently(t *testing.T) {
	d, f := newSyncedDisk(t, "AAAA")
	d.Fault = injectOn(disk.OpRead, disk.Fault{Kind: disk.Rot, Bit: 8*2 + 1})
	f.ReadAt(make([]byte, 4), 0)
	d.Fault = nil
	if got := dump(t, d); got != "a=AACA" {
		t.Errorf("contents = %s, want a=AACA", got)
	}
	checkEqual(t, crashStates(t, d), []string{"a=AACA"})
}

func TestRandomFaultsMatchRates(t *testing.T) {
	d, f := newSyncedDisk(t, "AAAA")
	r := disk.Rates{EIO: .01, Full: .02, FailedSync: .1, Rot: .05, Slow: .1, Delay: 1000}
	d.Fault = disk.Random(rand.New(rand.NewPCG(5, 6)), r)
	const n = 20000
	for range n {
		f.ReadAt(make([]byte, 4), 0)
		f.WriteAt([]byte("A"), 0)
		f.Sync()
	}
	stats := d.Stats()
	// If two faults fire on one operation, the first in the list wins.
	for k, want := range map[disk.FaultKind]float64{
		disk.EIO:        2 * n * r.EIO,
		disk.Full:       n * r.Full * (1 - r.EIO),
		disk.FailedSync: n * r.FailedSync,
		disk.Rot:        n * r.Rot * (1 - r.EIO),
		disk.Slow:       n * r.Slow * ((1-r.EIO)*(1-r.Rot) + (1-r.EIO)*(1-r.Full) + (1 - r.FailedSync)),
	} {
		if got := float64(stats.Faults[k]); got < .9*want || got > 1.1*want {
			t.Errorf("%v: %v faults, want about %v", k, got, want)
		}
	}
	if stats.Delay == 0 {
		t.Error("slow operations took no time")
	}
}

func TestTraceReportsOperationsInOrder(t *testing.T) {
	d := disk.New()
	var got []string
	d.Trace = func(op disk.Op) { got = append(got, op.String()) }
	f, err := d.Create("a")
	must(t, err)
	must(t, f.Preallocate(10))
	write(t, f, "abc", 2)
	must(t, f.Sync())
	must(t, d.Rename("a", "b"))
	must(t, d.SyncDir())
	must(t, d.Remove("b"))
	checkEqual(t, got, []string{
		"create a", "preallocate a: 10 bytes", "write a: 3 bytes at 2", "sync a",
		"rename a -> b", "sync directory", "remove b",
	})
}

// Example lists the states that a crash can leave after an unsynced write.
func Example() {
	d := disk.New()
	f, _ := d.Create("log")
	d.SyncDir()
	f.WriteAt([]byte("one"), 0)
	for s := range d.CrashStates() {
		g, _ := s.Open("log")
		b := make([]byte, 3)
		n, _ := g.ReadAt(b, 0)
		fmt.Printf("%q\n", b[:n])
	}
	// Output:
	// ""
	// "one"
	// "o"
	// "on"
}
