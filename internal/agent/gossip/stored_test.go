package gossip

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"os"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"praetor/internal/agenttags"
	"praetor/internal/datadir"
	"praetor/internal/lib/network/memnet"
	"praetor/swim"
	"praetor/swim/keyring"
)

// unsyncedFS holds files in memory.
type unsyncedFS struct {
	datadir.FS
	files map[string][]byte
	full  bool
}

func (m *unsyncedFS) ReadFile(path string) ([]byte, error) {
	if b, ok := m.files[path]; ok {
		return b, nil
	}
	return nil, os.ErrNotExist
}

func (m *unsyncedFS) Mode(path string) (os.FileMode, error) {
	_, err := m.ReadFile(path)
	return 0o600, err
}

func (m *unsyncedFS) WriteFile(path string, b []byte, _ os.FileMode) error {
	if m.full {
		return os.ErrPermission
	}
	m.files[path] = b
	return nil
}

func (m *unsyncedFS) Rename(from, to string) error {
	m.files[to] = m.files[from]
	return m.Remove(from)
}
func (m *unsyncedFS) Remove(path string) error { delete(m.files, path); return nil }
func (*unsyncedFS) Mkdir(string) error         { return nil }
func (*unsyncedFS) Sync(string) error          { return nil }

func memoryDir() (*datadir.Dir, *unsyncedFS) {
	disk := &unsyncedFS{files: map[string][]byte{}}
	return datadir.New("/data", datadir.Options{FS: disk}), disk
}

// startGuards returns the guard of a server's LAN pool, which has a sibling.
func startGuards(t *testing.T, data *datadir.Dir, key keyring.Key) *Guard {
	log := slog.New(slog.DiscardHandler)
	g, err := NewGuard(Encryption{Label: "dc1", Key: key, Dir: data, File: datadir.KeyringLAN, RemovalsFile: datadir.RemovedKeysLAN}, log)
	if err == nil {
		_, err = g.NewSibling(Encryption{Key: key, Dir: data, File: datadir.KeyringWAN, RemovalsFile: datadir.RemovedKeysWAN}, log)
	}
	if err != nil {
		t.Fatal(err)
	}
	return g
}

func TestRestartedGuardsHaveSameKeysAndRemovals(t *testing.T) {
	rng, configured := rand.New(rand.NewPCG(1, 1)), testKey(t, 0)
	data, disk := memoryDir()
	g := startGuards(t, data, configured)
	for step := range 300 {
		op := []keyring.Op{keyring.Install, keyring.Use, keyring.Remove}[rng.IntN(3)]
		req := keyring.Request{Op: op, Key: testKey(t, byte(rng.IntN(4)))}
		keys, removals := g.Keys(), g.removals
		disk.full = rng.IntN(4) == 0
		reply := g.Do(req)
		if disk.full = false; reply.Err != "" && !(slices.Equal(keys, g.Keys()) && removals.Equal(g.removals)) {
			t.Fatalf("step %d: %v had an effect although it failed: %s", step, req.Op, reply.Err)
		}
		restarted := startGuards(t, data, configured)
		for i, other := range []*Guard{g.sibling, restarted, restarted.sibling} {
			if !slices.Equal(other.Keys(), reply.Keys) || !other.removals.Equal(g.removals) || other.spare.Load() != nil {
				t.Fatalf("step %d: after %v, guard %d has other keys, other removals or a spare", step, req.Op, i)
			}
		}
	}
}

func TestStateExchangeAppliesMissedRemovalsToBothPools(t *testing.T) {
	_, state := joinRequests(t)
	for _, full := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			n, keys := memnet.New(1), []keyring.Key{testKey(t, 1), testKey(t, 2), testKey(t, 3)}
			data, disk := memoryDir()
			from, to := memoryPort(t, n, 1), memoryPort(t, n, 2, keys...)
			from.Guard, to.Stream = startGuards(t, data, keys[0]), echoExchange
			for _, k := range keys[1:] {
				from.Guard.Do(keyring.Request{Op: keyring.Install, Key: k})
				to.Guard.Do(keyring.Request{Op: keyring.Remove, Key: k})
			}
			disk.full = full
			go to.Run(t.Context())
			from.StartStreams(t.Context(), []swim.Stream{{To: memoryAddr(2), Data: state}}, func(swim.StreamID, []byte, error) {})
			time.Sleep(time.Minute)
			synctest.Wait()
			guards := []*Guard{from.Guard, from.Guard.sibling}
			if !full {
				restarted := startGuards(t, data, keys[1])
				guards = append(guards, restarted, restarted.sibling)
			}
			for i, g := range guards {
				if !slices.Equal(g.Keys(), keys[:1]) || g.spare.Load() != nil {
					t.Errorf("disk full = %t: guard %d has %d keys, want only the primary and no spare", full, i, len(g.Keys()))
				}
			}
		})
	}
}

func TestKnownMembersFileFollowsMembership(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		data, _ := memoryDir()
		p := &Pool{join: Join{Dir: data, File: datadir.MembersLAN}, changed: make(chan struct{})}
		go p.persistMembers(t.Context())
		a := swim.Member{Name: "a", State: swim.Alive, Addr: memoryAddr(1)}
		b := swim.Member{Name: "b", State: swim.Alive, Addr: memoryAddr(2)}
		server := a
		server.Tags = agenttags.ServerTags("dc1", "a", 8300)
		for i, step := range []struct {
			members   []swim.Member
			want      []netip.AddrPort
			noServers bool
		}{
			{[]swim.Member{a}, []netip.AddrPort{a.Addr}, true},
			{[]swim.Member{server}, []netip.AddrPort{a.Addr}, false},
			{nil, []netip.AddrPort{a.Addr}, false},
			{[]swim.Member{b}, []netip.AddrPort{b.Addr}, true},
			{[]swim.Member{a}, []netip.AddrPort{a.Addr}, true},
		} {
			p.members.Store(&step.members)
			p.changed <- struct{}{}
			synctest.Wait()
			if k := readKnownMembers(data, datadir.MembersLAN); !slices.Equal(k.Addrs, step.want) || k.NoServers != step.noServers {
				t.Errorf("step %d: the file has %+v, want %v and NoServers = %t", i, k, step.want, step.noServers)
			}
		}
	})
}

func TestJoinGivesUpAfterExactlyMaxAttempts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		attempts, contacted := 0, false
		p := &Pool{log: slog.New(slog.DiscardHandler)}
		p.join = Join{Targets: []string{"seed"}, RequiredPeers: 1, MaxAttempts: 3, MaxInterval: time.Minute}
		p.lookup = func(context.Context, string, string) ([]netip.Addr, error) { attempts++; return nil, os.ErrNotExist }
		if err := p.JoinCluster(t.Context(), func() { contacted = true }); err == nil || attempts != 3 || contacted {
			t.Errorf("JoinCluster() = %v after %d attempts, contacted = %t; want an error after 3", err, attempts, contacted)
		}
	})
}

func echoExchange(_ context.Context, _ netip.AddrPort, b []byte) ([]byte, error) { return b, nil }
