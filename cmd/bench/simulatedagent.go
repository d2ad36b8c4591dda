package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"praetor/internal/lib/wire"
	"praetor/swim"
)

// playedAgent simulates a client agent. It joins like a real one, with the same
// messages in the same order, and answers pings. It sends nothing else, and
// does not read the list of members that it receives, because in a real
// datacenter other machines do that work.
type playedAgent struct {
	udp *net.UDPConn

	mu     sync.Mutex
	pool   *swim.Pool
	config swim.Config
	began  time.Time
}

// playAgent starts the nth simulated agent at an address.
func playAgent(n int, at netip.Addr) (*playedAgent, error) {
	udp, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(at, 8301)))
	if err != nil {
		return nil, err
	}
	a := &playedAgent{udp: udp, config: swim.DefaultLAN()}
	a.config.GossipInterval, a.config.PushPullInterval, a.config.ReconnectInterval = 0, 0, 0
	a.config.Name = fmt.Sprintf("bench-agent-%d", n)
	a.config.ID = fmt.Sprintf("%08x-0000-4000-8000-000000000000", n)
	a.config.Addr, a.config.Label = netip.AddrPortFrom(at, 8301), "dc1"
	a.config.Tags = map[string]string{"role": "node", "dc": "dc1", "build": "0.1.0"}
	a.config.Rand = rand.New(rand.NewPCG(uint64(n), 1))
	if err := a.restart(); err != nil {
		udp.Close()
		return nil, err
	}
	go a.answerPings()
	return a, nil
}

// restart makes the agent forget everything except its name and ID.
func (a *playedAgent) restart() (err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.began = time.Now()
	a.pool, err = swim.New(0, a.config)
	return err
}

// do calls f with the core, sends the core's packets, and returns all its
// effects.
func (a *playedAgent) do(f func(p *swim.Pool, now time.Duration)) swim.Effects {
	a.mu.Lock()
	f(a.pool, time.Since(a.began))
	e := a.pool.Effects()
	a.mu.Unlock()
	for _, p := range e.Packets {
		a.udp.WriteToUDPAddrPort(p.Data, p.To)
	}
	return e
}

func (a *playedAgent) answerPings() {
	buf := make([]byte, 2048)
	for {
		n, from, err := a.udp.ReadFromUDPAddrPort(buf)
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err == nil {
			a.do(func(p *swim.Pool, now time.Duration) { p.Packet(now, from, slices.Clone(buf[:n])) })
		}
	}
}

// The timing of a real agent that joins.
const (
	joinFirst    = 500 * time.Millisecond // before the second attempt, and then twice as long each time
	joinLongest  = 30 * time.Second       // -retry-interval
	joinStagger  = time.Second            // before the next server is asked in parallel
	joinExchange = 10 * time.Second
)

// joinAny joins through one of the servers, and repeats this until it succeeds.
// It returns the number of failed exchanges.
func (a *playedAgent) joinAny(ctx context.Context, servers []netip.AddrPort) (failed int, err error) {
	for wait := joinFirst; ; wait = min(2*wait, joinLongest) {
		answers := make(chan error, len(servers))
		open := 0
		for _, i := range rand.Perm(len(servers)) {
			go func() { answers <- a.join(servers[i], a.exchange) }()
			open++
			select {
			case err = <-answers:
				open--
				if err == nil {
					return failed, nil
				}
				failed++
			case <-time.After(joinStagger):
			}
		}
		for ; open > 0; open-- {
			if err = <-answers; err == nil {
				return failed, nil
			}
			failed++
		}
		if ctx.Err() != nil {
			return failed, fmt.Errorf("%s is not let in: %w", a.config.Name, err)
		}
		pause(ctx, wait/2+rand.N(wait))
	}
}

// join joins through one member. ask sends a message to that member and returns
// its answer.
func (a *playedAgent) join(to netip.AddrPort, ask func(to netip.AddrPort, b []byte) ([]byte, error)) error {
	var first []byte // answer, which is short
	e := a.do(func(p *swim.Pool, now time.Duration) { p.Join(now, to) })
	for len(e.Streams) > 0 {
		s := e.Streams[0]
		answer, err := ask(s.To, s.Data)
		if first == nil {
			first = answer
		}
		e = a.do(func(p *swim.Pool, now time.Duration) { p.StreamReply(now, s.ID, first, err) })
	}
	if len(e.Joins) == 0 {
		return errors.New("the join does not go on")
	}
	return e.Joins[0].Err
}

// serve answers another agent of this process.
func (a *playedAgent) serve(_ netip.AddrPort, b []byte) (answer []byte, err error) {
	a.do(func(p *swim.Pool, now time.Duration) { answer, err = p.StreamRequest(now, a.config.Addr, b) })
	return answer, err
}

// exchange sends a message to a server and returns its answer.
func (a *playedAgent) exchange(to netip.AddrPort, b []byte) ([]byte, error) {
	d := net.Dialer{Timeout: joinExchange, LocalAddr: &net.TCPAddr{IP: a.config.Addr.Addr().AsSlice()}}
	c, err := d.Dial("tcp", to.String())
	if err != nil {
		return nil, err
	}
	defer c.Close()
	c.SetDeadline(time.Now().Add(joinExchange))
	if _, err := c.Write(wire.AppendFrame(nil, b)); err != nil {
		return nil, err
	}
	return wire.ReadFrame(c, nil, swim.MaxStream)
}
