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

// simulatedAgent simulates a client agent. It joins like a real one, with the same
// messages in the same order, and responds to pings. It sends nothing else and does not
// process the member list that it receives, because in a real datacenter that work
// happens on other machines.
type simulatedAgent struct {
	udp *net.UDPConn

	mu     sync.Mutex
	pool   *swim.Pool
	config swim.Config
	start  time.Time
}

// startSimulatedAgent starts the nth simulated agent on addr.
func startSimulatedAgent(n int, addr netip.Addr) (*simulatedAgent, error) {
	udp, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(addr, 8301)))
	if err != nil {
		return nil, err
	}
	a := &simulatedAgent{udp: udp, config: swim.DefaultLAN()}
	a.config.GossipInterval, a.config.PushPullInterval, a.config.ReconnectInterval = 0, 0, 0
	a.config.Name = fmt.Sprintf("bench-agent-%d", n)
	a.config.ID = fmt.Sprintf("%08x-0000-4000-8000-000000000000", n)
	a.config.Addr, a.config.Label = netip.AddrPortFrom(addr, 8301), "dc1"
	a.config.Tags = map[string]string{"role": "node", "dc": "dc1", "build": "0.1.0"}
	a.config.Rand = rand.New(rand.NewPCG(uint64(n), 1))
	if err := a.restart(); err != nil {
		udp.Close()
		return nil, err
	}
	go a.servePings()
	return a, nil
}

// restart discards all of the agent's state except its name and ID.
func (a *simulatedAgent) restart() (err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.start = time.Now()
	a.pool, err = swim.New(0, a.config)
	return err
}

// do calls f with the SWIM core, sends the packets that result, and returns all of the
// core's effects.
func (a *simulatedAgent) do(f func(p *swim.Pool, now time.Duration)) swim.Effects {
	a.mu.Lock()
	f(a.pool, time.Since(a.start))
	e := a.pool.Effects()
	a.mu.Unlock()
	for _, p := range e.Packets {
		a.udp.WriteToUDPAddrPort(p.Data, p.To)
	}
	return e
}

func (a *simulatedAgent) servePings() {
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

// The join timing of a real agent.
const (
	joinMinBackoff = 500 * time.Millisecond // before the second attempt; doubles after each attempt
	joinMaxBackoff = 30 * time.Second       // -retry-interval
	joinStagger    = time.Second            // before trying the next server in parallel
	joinTimeout    = 10 * time.Second
)

// joinAny joins through any of the servers, retrying until it succeeds. It returns the
// number of failed exchanges.
func (a *simulatedAgent) joinAny(ctx context.Context, servers []netip.AddrPort) (failed int, err error) {
	for wait := joinMinBackoff; ; wait = min(2*wait, joinMaxBackoff) {
		results := make(chan error, len(servers))
		pending := 0
		for _, i := range rand.Perm(len(servers)) {
			go func() { results <- a.join(servers[i], a.exchange) }()
			pending++
			select {
			case err = <-results:
				pending--
				if err == nil {
					return failed, nil
				}
				failed++
			case <-time.After(joinStagger):
			}
		}
		for ; pending > 0; pending-- {
			if err = <-results; err == nil {
				return failed, nil
			}
			failed++
		}
		if ctx.Err() != nil {
			return failed, fmt.Errorf("%s cannot join: %w", a.config.Name, err)
		}
		sleep(ctx, wait/2+rand.N(wait))
	}
}

// join joins through one member. send sends a message to that member and returns its
// response.
func (a *simulatedAgent) join(to netip.AddrPort, send func(to netip.AddrPort, b []byte) ([]byte, error)) error {
	var firstResp []byte // passed to the core for every exchange, so that it never processes the long member list
	e := a.do(func(p *swim.Pool, now time.Duration) { p.Join(now, to) })
	for len(e.Streams) > 0 {
		s := e.Streams[0]
		resp, err := send(s.To, s.Data)
		if firstResp == nil {
			firstResp = resp
		}
		e = a.do(func(p *swim.Pool, now time.Duration) { p.StreamReply(now, s.ID, firstResp, err) })
	}
	if len(e.Joins) == 0 {
		return errors.New("the join stalled")
	}
	return e.Joins[0].Err
}

// serve handles a request from another simulated agent in this process.
func (a *simulatedAgent) serve(_ netip.AddrPort, b []byte) (resp []byte, err error) {
	a.do(func(p *swim.Pool, now time.Duration) { resp, err = p.StreamRequest(now, a.config.Addr, b) })
	return resp, err
}

// exchange sends a message to a server and returns its response.
func (a *simulatedAgent) exchange(to netip.AddrPort, b []byte) ([]byte, error) {
	d := net.Dialer{Timeout: joinTimeout, LocalAddr: &net.TCPAddr{IP: a.config.Addr.Addr().AsSlice()}}
	c, err := d.Dial("tcp", to.String())
	if err != nil {
		return nil, err
	}
	defer c.Close()
	c.SetDeadline(time.Now().Add(joinTimeout))
	if _, err := c.Write(wire.AppendFrame(nil, b)); err != nil {
		return nil, err
	}
	return wire.ReadFrame(c, nil, swim.MaxStream)
}
