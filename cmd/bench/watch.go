package main

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"
)

// watchedKey is the key that all watchers wait on.
const watchedKey = "bench/watched"

// watchBufferSize is the size of a watcher's read buffer in bytes. It is just large
// enough for a header line, because there may be many watchers.
const watchBufferSize = 512

// A watcherGroup is a set of connections, each running a blocking query on the same
// key.
type watcherGroup struct {
	conns   []*conn
	woken   chan wakeup
	running sync.WaitGroup
}

// wakeup is one response received by a watcher.
type wakeup struct {
	at  time.Time // arrival of the first byte
	err error
}

// startWatchers opens n watchers on the agent at addr, each waiting for a change after
// index. from is the local address; if it is not valid, the system chooses one.
func startWatchers(addr string, from netip.Addr, n int, index uint64) (*watcherGroup, error) {
	d := net.Dialer{Timeout: dialTimeout}
	if from.IsValid() {
		d.LocalAddr = net.TCPAddrFromAddrPort(netip.AddrPortFrom(from, 0))
	}
	g := &watcherGroup{woken: make(chan wakeup, n)}
	for range n {
		nc, err := d.Dial("tcp", addr)
		if err != nil {
			g.close()
			return nil, fmt.Errorf("watcher %d of %d: %w", len(g.conns)+1, n, err)
		}
		w := newConn(nc, watchBufferSize)
		g.conns = append(g.conns, w)
		if _, err := w.Write(watchRequest(index)); err != nil {
			g.close()
			return nil, err
		}
	}
	for _, w := range g.conns {
		g.running.Go(func() { g.watch(w) })
	}
	return g, nil
}

func watchRequest(index uint64) []byte {
	return encodeRequest("GET", fmt.Sprintf("/v1/kv/%s?index=%d&wait=10m", watchedKey, index), nil)
}

// watch reads responses and reissues the query until the connection is closed.
func (g *watcherGroup) watch(w *conn) {
	for {
		err := w.awaitFirstByte()
		at := time.Now()
		var resp response
		if err == nil {
			resp, err = w.read()
		}
		if err == nil && resp.status != 200 {
			err = fmt.Errorf("watcher: %d %.100s", resp.status, resp.body)
		}
		g.woken <- wakeup{at, err}
		if err != nil {
			return
		}
		if _, err := w.Write(watchRequest(resp.index)); err != nil {
			return // the next read would fail too
		}
	}
}

// wait waits until each watcher has been woken, and returns the times in order.
func (g *watcherGroup) wait(ctx context.Context) ([]time.Time, error) {
	var times []time.Time
	for range g.conns {
		select {
		case w := <-g.woken:
			if w.err != nil {
				return nil, w.err
			}
			times = append(times, w.at)
		case <-time.After(time.Minute):
			return nil, fmt.Errorf("only %d of %d watchers were woken within a minute", len(times), len(g.conns))
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
	slices.SortFunc(times, time.Time.Compare)
	return times, nil
}

func (g *watcherGroup) close() {
	for _, w := range g.conns {
		w.Close()
	}
	go func() { // drain woken, which failing watchers still send to
		for range g.woken {
		}
	}()
	g.running.Wait()
	close(g.woken)
}

// uniqueValue returns a value that differs from all earlier ones.
func uniqueValue() []byte { return nthValue(int(time.Now().UnixNano())) }

// writeWatchedKey writes the watched key and returns its index.
func writeWatchedKey(addr string) (uint64, error) {
	if _, err := requestOnce(addr, "PUT", "/v1/kv/"+watchedKey, uniqueValue()); err != nil {
		return 0, err
	}
	resp, err := requestOnce(addr, "GET", "/v1/kv/"+watchedKey, nil)
	return resp.index, err
}

// Parameters of fanOut, which measures several writes and reports the median.
const (
	fanOutWrites = 5
	settleTime   = 700 * time.Millisecond // lets the watchers reissue their queries
)

// fanOut measures the time from the start of a write until each watcher receives its
// response.
func fanOut(ctx context.Context, b *bench, t target) (*sample, error) {
	index, err := writeWatchedKey(t.http)
	if err != nil {
		return nil, err
	}
	group, err := startWatchers(t.http, netip.Addr{}, b.watchers, index)
	if err != nil {
		return nil, err
	}
	defer group.close()
	var writes []*sample
	for range fanOutWrites {
		if err := sleep(ctx, settleTime); err != nil {
			return nil, err
		}
		s, cpuBefore, start := &sample{}, t.cpu(), time.Now()
		if _, err := requestOnce(t.http, "PUT", "/v1/kv/"+watchedKey, uniqueValue()); err != nil {
			return nil, err
		}
		at, err := group.wait(ctx)
		if err != nil {
			return nil, err
		}
		for _, at := range at {
			s.latencies.Add(at.Sub(start))
		}
		s.cpu = t.cpu() - cpuBefore
		writes = append(writes, s)
	}
	slices.SortFunc(writes, func(a, b *sample) int {
		return int(a.latencies.Summary().Max - b.latencies.Summary().Max)
	})
	return writes[len(writes)/2], nil
}
