package gossip

import (
	"context"
	"net"
	"net/netip"
	"time"

	"praetor/internal/lib/network"
	"praetor/internal/lib/wire"
	"praetor/swim/keyring"
)

// A member that was offline while a key was removed still has that key. To fix this,
// after each state exchange that it initiates, a member fetches the peer's
// keyring.Removals and applies the changes it missed.
//
// It requests the removal log by sending two list requests on one connection
// (keyring_rpc.go). The peer follows its second reply with a frame that contains the
// removal log. A peer whose release has no key removal log replies to both requests and closes
// the connection.

// commit persists a ring and its removal log, then makes them current. The caller must hold
// g.ringMu.
//
// The removal log is written first. A crash between the two writes leaves a removed key in
// the ring, but the next catchUp drops it.
func (g *Guard) commit(next *keyring.Ring, removals keyring.Removals) error {
	if !removals.Equal(g.removals) {
		if err := g.data.Write(g.removalsFile, keyring.AppendRemovals(nil, removals)); err != nil {
			return err
		}
	}
	if next != g.ring.Load() {
		if err := g.save(next); err != nil {
			return err
		}
	}
	g.ring.Store(next)
	g.removals = removals
	return nil
}

func (g *Guard) wasRemoved(k keyring.Key) bool {
	g.ringMu.Lock()
	defer g.ringMu.Unlock()
	return g.removals.Removed(k)
}

// sendRemovals writes the removal log frame, bound to the nonce of the preceding reply.
func (g *Guard) sendRemovals(c net.Conn, replyNonce keyring.Nonce) {
	g.ringMu.Lock()
	b := keyring.AppendRemovals(nil, g.removals)
	g.ringMu.Unlock()
	b, _ = g.seal(keyring.Control, replyNonce, b)
	c.Write(wire.AppendFrame(nil, b))
}

// catchUp fetches the key removal log from the member at to and applies the removals in it.
// It encrypts its requests with the primary key of ring.
func (g *Guard) catchUp(ctx context.Context, n network.Network, to netip.AddrPort, ring *keyring.Ring) error {
	c, err := dialGossip(ctx, n, to)
	if err != nil {
		return err
	}
	defer c.Close()
	var reply keyring.Reply
	var nonce keyring.Nonce
	for range 2 {
		if reply, nonce, err = g.roundTripWith(ring, c, nonce, keyring.Request{Op: keyring.List}); err != nil {
			return err
		}
	}
	b, err := wire.ReadFrame(c, nil, keyring.MaxRemovalsSize+keyring.Overhead)
	if err != nil {
		return err
	}
	if b, _, err = g.openWith(ring, keyring.Control, nonce, b); err != nil {
		return err
	}
	peerRemovals, err := keyring.DecodeRemovals(b)
	if err != nil {
		return err
	}
	g.applyRemovals(reply.Keys, peerRemovals)
	if g.sibling != nil && g.sibling.HasKeys() { // update the sibling too, as Do does: the WAN pool may be unreachable
		g.sibling.applyRemovals(reply.Keys, peerRemovals)
	}
	return nil
}

// applyRemovals applies the changes in a peer's keys and removal log that g has missed.
func (g *Guard) applyRemovals(keys []keyring.Key, peerRemovals keyring.Removals) {
	g.ringMu.Lock()
	defer g.ringMu.Unlock()
	r := g.ring.Load()
	next, removals := r.CatchUp(g.removals, keys, peerRemovals)
	if next != r {
		g.spare.Store(nil) // it was derived from the old ring
		g.log.Info("gossip: applying keyring changes that this agent missed", "label", g.label)
	}
	if err := g.commit(next, removals); err != nil {
		g.log.Warn("agent: failed to save the keyring", "error", err)
		g.ring.Store(next) // a full disk must not keep a removed key valid
	}
}

// replacePrimary recovers after the member at to has rejected this agent's primary key,
// possibly because the key was removed. It tries to catch up using each of the other
// keys, including the configured one, and reports whether the primary key changed.
func (g *Guard) replacePrimary(ctx context.Context, n network.Network, to netip.AddrPort, rejected *keyring.Ring) bool {
	for _, k := range rejected.Keys()[1:] {
		if other, err := rejected.Do(keyring.Request{Op: keyring.Use, Key: k}); err == nil &&
			g.catchUp(ctx, n, to, other) == nil {
			break
		}
	}
	// If none of the ring's keys helped, try the configured key, unless it is too old
	// to use, was already tried, or was removed.
	if spare := g.retainedSpare; spare != nil && g.ring.Load() == rejected && time.Now().Before(g.retainedUntil) &&
		!rejected.Has(spare.Primary()) && !g.wasRemoved(spare.Primary()) {
		_ = g.catchUp(ctx, n, to, spare) // the caller reports the rejection
	}
	return g.ring.Load().Primary() != rejected.Primary()
}
