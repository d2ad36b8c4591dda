package state

import (
	"bytes"
	"fmt"
	"runtime"
	"syscall"
	"testing"
	"time"

	"praetor/catalog"
	"praetor/kv"
)

// BenchmarkLargeEntries applies single entries of the log that are about very
// many things. What an entry takes here, the loop of a server stands still.
func BenchmarkLargeEntries(b *testing.B) {
	const many = 100_000
	for _, test := range []struct {
		name  string
		state func() *View
		cmd   []byte
	}{
		{"delete 1000000 keys", func() *View { return manyKeys(1_000_000) }, deleteTree("app/")},
		{"forget 1000000 deletions", func() *View {
			return applyBatch(manyKeys(1_000_000), deleteTree("app/"))
		}, KVCommand(kv.Command{Op: kv.OpReap, CAS: 1 << 40})},
		{"forget 1000000 deletions of keys that are back", func() *View {
			return setKeys(applyBatch(manyKeys(1_000_000), deleteTree("app/")), 1_000_000)
		}, KVCommand(kv.Command{Op: kv.OpReap, CAS: 1 << 40})},
		{"forget 100000 single deletions", func() *View {
			return deleteKeys(manyKeys(many), many)
		}, KVCommand(kv.Command{Op: kv.OpReap, CAS: 1 << 40})},
		{"end a session with 100000 locks", func() *View {
			return manyLocks(kv.BehaviorRelease, many)
		}, KVCommand(kv.Command{Op: kv.OpSessionDestroy, Session: "s"})},
		{"end a session with 100000 ephemeral keys", func() *View {
			return manyLocks(kv.BehaviorDelete, many)
		}, KVCommand(kv.Command{Op: kv.OpSessionDestroy, Session: "s"})},
		{"delete 100000 locked keys", func() *View { return manyLocks(kv.BehaviorRelease, many) }, deleteTree("app/")},
		{"fail a node with 65536 sessions", func() *View { return manySessions(kv.MaxNodeSessions) }, CatalogCommand(catalog.Command{
			Op: catalog.OpRegister, Registration: catalog.Registration{Node: benchNode, Checks: []catalog.Check{{CheckID: catalog.SerfHealth, Status: catalog.Critical}}},
		})},
		{"deregister a node with 2000 services", func() *View { return manyServices(2_000) }, CatalogCommand(catalog.Command{
			Op: catalog.OpDeregister, Deregistration: catalog.Deregistration{Node: benchNode.Node},
		})},
		{"rename a node with 2000 services", func() *View { return manyServices(2_000) }, CatalogCommand(catalog.Command{
			Op: catalog.OpRegister, Registration: catalog.Registration{Node: catalog.Node{Node: "other", ID: benchNode.ID, Address: benchNode.Address}},
		})},
	} {
		b.Run(test.name, func(b *testing.B) {
			v := test.state()
			entry := []Entry{{Index: v.Index + 1, Term: 1, Command: test.cmd}}
			b.ReportAllocs()
			runtime.LockOSThread()
			defer runtime.UnlockOSThread()
			start := threadTime()
			for b.Loop() {
				m := Machine{View: v, Level: NewestLevel}
				results, _, err := m.Apply(entry)
				if err != nil || !results[0].OK {
					b.Fatal(results, err)
				}
			}
			b.ReportMetric(float64((threadTime()-start).Microseconds())/1000/float64(b.N), "cpu-ms/op")
		})
	}
}

// threadTime is the CPU time of this thread: the machine may be busy.
func threadTime() time.Duration {
	const rusageThread = 1
	var u syscall.Rusage
	if err := syscall.Getrusage(rusageThread, &u); err != nil {
		panic(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

var benchNode = catalog.Node{Node: "n", ID: "00000000-0000-0000-0000-000000000001", Address: "127.0.0.1"}

func deleteTree(prefix string) []byte {
	return KVCommand(kv.Command{Op: kv.OpDeleteTree, Key: prefix})
}

func benchKey(i int) string {
	return fmt.Sprintf("app/%03d/instance/%016x", i%1000, uint64(i)*0x9e3779b97f4a7c15)
}

// applyBatch returns the View after a few more entries.
func applyBatch(v *View, cmds ...[]byte) *View {
	m := Machine{View: v, Level: NewestLevel}
	entries := make([]Entry, len(cmds))
	for i, cmd := range cmds {
		entries[i] = Entry{Index: v.Index + 1 + uint64(i), Term: 1, Command: cmd}
	}
	results, notify, err := m.Apply(entries)
	if err != nil {
		panic(err)
	}
	for _, r := range results {
		if !r.OK {
			panic(r.Err)
		}
	}
	notify()
	return m.View
}

// applyGenerated returns the View after so many commands, in batches.
func applyGenerated(v *View, n int, cmd func(i int) []byte) *View {
	for i := 0; i < n; {
		var cmds [][]byte
		for ; i < n && len(cmds) < 64; i++ {
			cmds = append(cmds, cmd(i))
		}
		v = applyBatch(v, cmds...)
	}
	return v
}

func manyKeys(n int) *View { return setKeys(NewMachine().View, n) }

func setKeys(v *View, n int) *View {
	value := bytes.Repeat([]byte("v"), 100)
	return applyGenerated(v, n, func(i int) []byte { return KVCommand(kv.Command{Op: kv.OpSet, Key: benchKey(i), Value: value}) })
}

func deleteKeys(v *View, n int) *View {
	return applyGenerated(v, n, func(i int) []byte { return KVCommand(kv.Command{Op: kv.OpDelete, Key: benchKey(i)}) })
}

func registerBenchNode(v *View) *View {
	return applyBatch(v, CatalogCommand(catalog.Command{Op: catalog.OpRegister, Registration: catalog.Registration{
		Node: benchNode, Checks: []catalog.Check{{CheckID: catalog.SerfHealth, Status: catalog.Passing}},
	}}))
}

func benchSessionCommand(id string, behavior kv.Behavior) []byte {
	return KVCommand(kv.Command{Op: kv.OpSessionCreate, Create: &kv.Session{
		ID: id, Node: benchNode.Node, Behavior: behavior, LockDelay: 15 * time.Second, NodeChecks: []string{catalog.SerfHealth},
	}})
}

func manyLocks(behavior kv.Behavior, n int) *View {
	v := applyBatch(registerBenchNode(NewMachine().View), benchSessionCommand("s", behavior))
	return applyGenerated(v, n, func(i int) []byte {
		return KVCommand(kv.Command{Op: kv.OpAcquire, Key: benchKey(i), Session: "s"})
	})
}

func manySessions(n int) *View {
	return applyGenerated(registerBenchNode(NewMachine().View), n, func(i int) []byte {
		return benchSessionCommand(fmt.Sprintf("%08x-%016x", i, uint64(i)*0x9e3779b97f4a7c15), kv.BehaviorRelease)
	})
}

func manyServices(n int) *View {
	return applyGenerated(registerBenchNode(NewMachine().View), n, func(i int) []byte {
		id := fmt.Sprintf("web-%d", i)
		return CatalogCommand(catalog.Command{Op: catalog.OpRegister, Registration: catalog.Registration{
			Node: benchNode, SkipNodeUpdate: true,
			Service: &catalog.Service{ID: id, Service: fmt.Sprintf("web-%d", i%100), Port: i},
			Checks:  []catalog.Check{{CheckID: "c-" + id, ServiceID: id, Status: catalog.Passing}},
		}})
	})
}

// BenchmarkChores does what is left to do when very many keys are deleted, and
// tells how long one slice takes the loop.
func BenchmarkChores(b *testing.B) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	for b.Loop() {
		m := &Machine{View: manyKeys(300_000), Level: NewestLevel}
		_, notify, err := m.Apply([]Entry{{Index: m.View.Index + 1, Term: 1, Command: deleteTree("app/")}})
		if err != nil {
			b.Fatal(err)
		}
		notify()
		measure := func(name string, hasWork func() bool, runSlice func()) {
			n, start := 0, threadTime()
			for ; hasWork(); n++ {
				runSlice()
			}
			b.ReportMetric(float64((threadTime()-start).Microseconds())/1000/float64(n), name+"-cpu-ms/slice")
			b.ReportMetric(float64(n), name+"-slices")
		}
		measure("wake", func() bool { return len(m.PendingWakeups) > 0 }, m.WakeSome)
		measure("tidy", func() bool { return m.View.KV.Untidy() }, m.Tidy)
	}
}
