package gossip

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"praetor/internal/agent/loop"
	"praetor/internal/agenttags"
	"praetor/internal/lib/network/memnet"
	"praetor/internal/lib/wire"
	"praetor/swim"
	"praetor/swim/keyring"
)

func memoryAddr(i byte) netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 0, i}), 8301)
}

func memoryPort(t *testing.T, n *memnet.Net, i byte, keys ...keyring.Key) *Port {
	g, _ := testGuard(t, "dc1", keys...)
	g.log = slog.New(slog.DiscardHandler)
	port, err := Listen(n.Boot(memoryAddr(i).Addr()), memoryAddr(i), g, g.log)
	if err != nil {
		t.Fatal(err)
	}
	return port
}

func checkPortIdle(t *testing.T, after string, port *Port) {
	t.Helper()
	if in, out, queued := len(port.inbound), len(port.outbound), len(port.stateQueue.Admitted); in+out+queued > 0 {
		t.Errorf("after %s, the port still counts %d inbound, %d outbound and %d state exchanges", after, in, out, queued)
	}
}

// Every exchange gets exactly one result and releases its slots, however it ends.
func TestExchangesReleaseTheirSlots(t *testing.T) {
	small, state := joinRequests(t)
	for name, c := range map[string]struct {
		count   int
		to, key byte
		delay   time.Duration
		err     error
	}{
		"success": {2, 2, 1, 0, nil}, "a rejection": {2, 2, 1, 0, errors.New("rejected")}, "a wrong key": {2, 2, 2, 0, nil},
		"no listener": {2, 3, 1, 0, nil}, "a timeout": {maxActiveStateSyncs + 1, 2, 1, 2 * streamTimeout, nil},
		"overload": {maxOutboundStreams, 2, 1, time.Second, nil},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := memnet.New(1)
			from, to := memoryPort(t, n, 1, testKey(t, c.key)), memoryPort(t, n, 2, testKey(t, 1))
			to.inbound = make(chan struct{}, maxOutboundStreams/2)
			to.Stream = func(_ context.Context, _ netip.AddrPort, b []byte) ([]byte, error) {
				time.Sleep(c.delay)
				return b, c.err
			}
			go to.Run(t.Context())
			var streams []swim.Stream
			for i := range 2 * c.count {
				streams = append(streams, swim.Stream{ID: swim.StreamID(i), To: memoryAddr(c.to), Data: [][]byte{small, state}[i%2]})
			}
			results := make([]atomic.Int32, len(streams))
			from.StartStreams(t.Context(), streams, func(id swim.StreamID, _ []byte, err error) {
				if results[id].Add(1); name == "success" && err != nil {
					t.Error(err)
				}
			})
			for _, sent := range [][]byte{nil, {0, 0}, {255, 255, 255, 255}, wire.AppendFrame(nil, small)} {
				if conn, err := from.net.DialContext(t.Context(), "tcp", memoryAddr(2).String()); err == nil {
					defer conn.Close()
					conn.Write(sent)
				}
			}
			time.Sleep(2 * time.Minute)
			for id := range results {
				if n := results[id].Load(); n != 1 {
					t.Errorf("after %s, exchange %d has %d results", name, id, n)
				}
			}
			checkPortIdle(t, name, from)
			checkPortIdle(t, name, to)
		})
	}
}

func memoryCore(t *testing.T, now time.Duration, i byte) *swim.Pool {
	cfg := swim.DefaultLAN()
	cfg.Name, cfg.ID, cfg.Addr, cfg.Rand = fmt.Sprint(i), fmt.Sprint(i), memoryAddr(i), rand.New(rand.NewPCG(uint64(i), 1))
	core, err := swim.New(now, cfg)
	if err != nil {
		t.Fatal(err)
	}
	return core
}

func TestPoolPublishesEveryChangeAndForgetsFinishedRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, ctx := memnet.New(1), t.Context()
		n.AddRule(memnet.Rule{Delay: time.Millisecond})
		var pools []*Pool
		for i := range byte(4) {
			port := memoryPort(t, n, i+1)
			p := NewPool(loop.NewClock(), memoryCore(t, 0, i+1), port, Join{}, Events{}, port.log)
			go p.Loop.Run(ctx)
			go p.Run(ctx)
			pools = append(pools, p)
		}
		p := pools[0]
		expect := func(err error, want Counts) {
			t.Helper()
			if time.Sleep(time.Minute); err != nil || p.Counts() != want || len(p.Members()) != want.All {
				t.Errorf("got %v, %+v and %d members; want %+v", err, p.Counts(), len(p.Members()), want)
			}
			p.Loop.Call(ctx, func(time.Duration) {
				if len(p.joins)+len(p.pings)+len(p.leaving) > 0 {
					t.Errorf("%d joins, %d pings and %d leaves are still pending", len(p.joins), len(p.pings), len(p.leaving))
				}
			})
		}
		var joins sync.WaitGroup
		for _, i := range []byte{2, 2, 3, 4, 9, 9} {
			joins.Go(func() {
				if err := p.requestJoin(ctx, memoryAddr(i)); (err != nil) != (i == 9) {
					t.Errorf("join %d: %v", i, err)
				}
			})
		}
		joins.Wait()
		expect(p.Ping(ctx, "2"), Counts{All: 4, Live: 4})
		server := agenttags.ServerTags("dc1", "id", 8300)
		expect(p.SetTags(ctx, server), Counts{All: 4, Live: 4, LiveServers: 1})
		expect(pools[1].SetTags(ctx, server), Counts{All: 4, Live: 4, LiveServers: 2})
		expect(pools[2].Leave(ctx), Counts{All: 4, Live: 3, Left: 1, LiveServers: 2})
		pools[1].port.net.(*memnet.Host).Kill()
		short, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		if p.Ping(short, "2") == nil || p.Ping(ctx, "unknown") == nil {
			t.Error("a ping succeeded without an ack")
		}
		expect(nil, Counts{All: 4, Live: 2, Dead: 1, Left: 1, LiveServers: 1})
		expect(p.ForceLeave(ctx, "2", false), Counts{All: 4, Live: 2, Left: 2, LiveServers: 1})
		expect(p.ForceLeave(ctx, "2", true), Counts{All: 3, Live: 2, Left: 1, LiveServers: 1})
		for range 2 {
			expect(p.Restart(ctx, memoryCore(t, p.Loop.Now(), 1)), Counts{All: 1, Live: 1})
		}
	})
}
