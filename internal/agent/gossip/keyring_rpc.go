package gossip

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"

	"praetor/internal/lib/network"
	"praetor/internal/lib/wire"
	"praetor/swim/keyring"
)

// A member asks another about its keys on a connection to its gossip port:
//
//	asker                            member
//	  | list                            |
//	  |-------------------------------->|
//	  |   its keys, sealed with a nonce |
//	  |<--------------------------------|
//	  | install, use or remove,         |
//	  | bound to that nonce             |
//	  |-------------------------------->|
//	  |   its keys now                  |
//	  |<--------------------------------|
//
// The first request changes nothing. The second one is bound to the nonce in
// the answer to the first, and that nonce is new each time. An attacker who
// replays a recorded conversation therefore changes nothing.

// maxControl is the size in bytes of the largest frame in a conversation.
const maxControl = keyring.MaxControl + keyring.Overhead

var (
	errFirstNotList = errors.New("the first request of a conversation only lists")
	ErrNoRing       = errors.New("gossip is not encrypted in this cluster, there are no keys: start all agents with -encrypt")
)

// serveKeyringRPC answers a conversation whose first frame is b.
func (g *Guard) serveKeyringRPC(c net.Conn, b []byte) {
	from := c.RemoteAddr().(*net.TCPAddr).AddrPort()
	var previous keyring.Nonce
	for round := range 2 {
		plain, n, err := g.open(keyring.Control, previous, b)
		if err != nil {
			g.recordDrop(from, err)
			return
		}
		req, err := keyring.DecodeRequest(plain)
		if err == nil && round == 0 && req.Op != keyring.List {
			err = errFirstNotList
		}
		if err != nil {
			g.recordDrop(from, &dropError{dropMalformed, err.Error()})
			return
		}
		reply := g.Do(req)
		if req.Op != keyring.List {
			g.log.Info("gossip: keyring changed on request", "from", from, "operation", req.Op.String(), "refused", reply.Err)
		}
		b, previous = g.seal(keyring.Control, n, keyring.AppendReply(nil, reply))
		if _, err := c.Write(wire.AppendFrame(nil, b)); err != nil {
			return
		}
		if round > 0 {
			if req.Op == keyring.List {
				g.sendHistory(c, previous)
			}
			return
		}
		if b, err = wire.ReadFrame(c, nil, maxControl); err != nil {
			return // the asker wanted only the list
		}
	}
}

// Do carries out a request on this ring. It makes the same change on the ring
// of the twin. A server is also in the pool of all datacenters, and the member
// that asks for the change may not know it there.
func (g *Guard) Do(req keyring.Request) keyring.Reply {
	reply := g.applyRequest(req)
	if g.twin != nil && req.Op != keyring.List && reply.Err == "" {
		if wan := g.twin.applyRequest(req); wan.Err != "" {
			reply.Err = "changed, but not for the WAN pool: " + wan.Err
		}
	}
	return reply
}

// applyRequest carries out a request on this guard's ring and its file only.
func (g *Guard) applyRequest(req keyring.Request) keyring.Reply {
	g.ringMu.Lock()
	defer g.ringMu.Unlock()
	r := g.ring.Load()
	if r == nil {
		return keyring.Reply{Err: ErrNoRing.Error()}
	}
	next, err := r.Do(req)
	if err == nil {
		if err = g.commit(next, g.history.After(req)); err != nil {
			err = fmt.Errorf("the keyring's file cannot be written: %w", err)
		}
	}
	reply := keyring.Reply{Keys: g.Keys()}
	if err != nil {
		reply.Err = err.Error()
	}
	return reply
}

// SendRequest sends a request about keys to the member at an address. The error is that
// of the network; if the member refuses the request, the Reply says so.
func (g *Guard) SendRequest(ctx context.Context, n network.Network, to netip.AddrPort, req keyring.Request) (keyring.Reply, error) {
	c, err := dialGossip(ctx, n, to)
	if err != nil {
		return keyring.Reply{}, err
	}
	defer c.Close()
	stop := context.AfterFunc(ctx, func() { c.Close() })
	defer stop()
	reply, nonce, err := g.roundTrip(c, keyring.Nonce{}, keyring.Request{Op: keyring.List})
	if err == nil && req.Op != keyring.List {
		reply, _, err = g.roundTrip(c, nonce, req)
	}
	return reply, err
}

// roundTrip sends a request and reads the reply.
func (g *Guard) roundTrip(c net.Conn, previous keyring.Nonce, req keyring.Request) (keyring.Reply, keyring.Nonce, error) {
	return g.roundTripWith(g.ring.Load(), c, previous, req)
}

// roundTripWith is turn with the keys of a given ring.
func (g *Guard) roundTripWith(r *keyring.Ring, c net.Conn, previous keyring.Nonce, req keyring.Request) (keyring.Reply, keyring.Nonce, error) {
	b, n := g.sealWith(r, keyring.Control, previous, keyring.AppendRequest(nil, req))
	if _, err := c.Write(wire.AppendFrame(nil, b)); err != nil {
		return keyring.Reply{}, n, err
	}
	b, err := wire.ReadFrame(c, nil, maxControl)
	if err != nil {
		return keyring.Reply{}, n, fmt.Errorf("no answer about keys; its log says why: %w", err)
	}
	plain, n, err := g.openWith(r, keyring.Control, n, b)
	if err != nil {
		return keyring.Reply{}, n, err
	}
	reply, err := keyring.DecodeReply(plain)
	return reply, n, err
}
