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

// A member manages another member's keys over a connection to its gossip port:
//
//	client                           member
//	  | list                            |
//	  |-------------------------------->|
//	  |   its keys, sealed with a nonce |
//	  |<--------------------------------|
//	  | install, use or remove,         |
//	  | bound to that nonce             |
//	  |-------------------------------->|
//	  |   its updated keys              |
//	  |<--------------------------------|
//
// The first request changes nothing. The second is bound to the nonce of the
// first reply, which is different on every connection. Replaying recorded
// requests therefore has no effect.

// maxKeyringFrame is the maximum size of a keyring RPC frame, in bytes.
const maxKeyringFrame = keyring.MaxControl + keyring.Overhead

var (
	errFirstNotList = errors.New("the first keyring request on a connection must be a list request")
	ErrNoRing       = errors.New("gossip is not encrypted in this cluster, so there are no keys: start all agents with -encrypt")
)

// serveKeyringRPC serves the keyring requests on c. b is the first frame, which the
// caller has already read.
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
			g.log.Info("gossip: handled keyring change request",
				"from", from, "operation", req.Op.String(), "error", reply.Err)
		}
		b, previous = g.seal(keyring.Control, n, keyring.AppendReply(nil, reply))
		if _, err := c.Write(wire.AppendFrame(nil, b)); err != nil {
			return
		}
		if round > 0 {
			if req.Op == keyring.List {
				g.sendRemovals(c, previous)
			}
			return
		}
		if b, err = wire.ReadFrame(c, nil, maxKeyringFrame); err != nil {
			return // the client wanted only the list
		}
	}
}

// Do applies a request to g's ring and makes the same change to the sibling's ring. The
// sibling is updated here because the member that requested the change may not see this
// server in the WAN pool.
func (g *Guard) Do(req keyring.Request) keyring.Reply {
	reply := g.applyRequest(req)
	if g.sibling != nil && req.Op != keyring.List && reply.Err == "" {
		if wan := g.sibling.applyRequest(req); wan.Err != "" {
			reply.Err = "changed the LAN keyring, but not the WAN keyring: " + wan.Err
		}
	}
	return reply
}

// applyRequest applies a request to g's ring and keyring file, but not to the sibling.
func (g *Guard) applyRequest(req keyring.Request) keyring.Reply {
	g.ringMu.Lock()
	defer g.ringMu.Unlock()
	r := g.ring.Load()
	if r == nil {
		return keyring.Reply{Err: ErrNoRing.Error()}
	}
	next, err := r.Do(req)
	if err == nil {
		if err = g.commit(next, g.removals.After(req)); err != nil {
			err = fmt.Errorf("write keyring file: %w", err)
		}
	}
	reply := keyring.Reply{Keys: g.Keys()}
	if err != nil {
		reply.Err = err.Error()
	}
	return reply
}

// SendRequest sends a keyring request to the member at to. The error reports network
// failures; a rejection by the member is reported in the Reply.
func (g *Guard) SendRequest(
	ctx context.Context, n network.Network, to netip.AddrPort, req keyring.Request,
) (keyring.Reply, error) {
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
func (g *Guard) roundTrip(
	c net.Conn, previous keyring.Nonce, req keyring.Request,
) (keyring.Reply, keyring.Nonce, error) {
	return g.roundTripWith(g.ring.Load(), c, previous, req)
}

// roundTripWith is like roundTrip, but uses the keys in r.
func (g *Guard) roundTripWith(
	r *keyring.Ring, c net.Conn, previous keyring.Nonce, req keyring.Request,
) (keyring.Reply, keyring.Nonce, error) {
	b, n := g.sealWith(r, keyring.Control, previous, keyring.AppendRequest(nil, req))
	if _, err := c.Write(wire.AppendFrame(nil, b)); err != nil {
		return keyring.Reply{}, n, err
	}
	b, err := wire.ReadFrame(c, nil, maxKeyringFrame)
	if err != nil {
		return keyring.Reply{}, n,
			fmt.Errorf("no response to keyring request (see the member's log for the reason): %w", err)
	}
	plain, n, err := g.openWith(r, keyring.Control, n, b)
	if err != nil {
		return keyring.Reply{}, n, err
	}
	reply, err := keyring.DecodeReply(plain)
	return reply, n, err
}
