package gossip

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"time"

	"praetor/internal/agent/durable"
	"praetor/internal/lib/network"
	"praetor/internal/lib/wire"
	"praetor/swim/keyring"
)

// A member that was away while a key was removed still has that key. So after
// each state exchange that it begins, a member fetches the other's
// keyring.History, and applies what it has missed.
//
// It asks for the history by listing the keys twice in one conversation
// (keyring_rpc.go). The second reply is then followed by a frame with the history. A
// release without histories answers both requests and closes the connection.

// HistorySuffix turns the name of a keyring file into that of its history. The
// history contains no keys, so it is written even if the keyring is not.
const HistorySuffix = ".removed"

// loadHistory reads the history from a file, which also keeps it from now on. If
// path is "", it is kept in memory only.
func (g *Guard) loadHistory(path string) error {
	if g.historyFile = path; path == "" {
		return nil
	}
	b, err := os.ReadFile(path)
	if err == nil {
		g.history, err = keyring.DecodeHistory(b)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("read the record of removed gossip keys: %w; make sure that encrypt is the current key, and delete %s", err, path)
	}
	return nil
}

// commit saves a ring and its history, and puts them in force. The caller holds
// g.change.
//
// The history goes first. After a crash between the two writes, a removed key is
// still in the ring, but the next catchUp drops it.
func (g *Guard) commit(next *keyring.Ring, history keyring.History) error {
	if g.historyFile != "" && !history.Equal(g.history) {
		if err := os.MkdirAll(filepath.Dir(g.historyFile), 0o700); err != nil {
			return err
		}
		if err := durable.Replace(g.historyFile, keyring.AppendHistory(nil, history)); err != nil {
			return err
		}
	}
	if next != g.ring.Load() && g.save != nil {
		if err := g.save(next); err != nil {
			return err
		}
	}
	g.ring.Store(next)
	g.history = history
	return nil
}

func (g *Guard) wasRemoved(k keyring.Key) bool {
	g.ringMu.Lock()
	defer g.ringMu.Unlock()
	return g.history.Removed(k)
}

// sendHistory writes the frame that follows the reply with the given nonce.
func (g *Guard) sendHistory(c net.Conn, replyNonce keyring.Nonce) {
	g.ringMu.Lock()
	b := keyring.AppendHistory(nil, g.history)
	g.ringMu.Unlock()
	b, _ = g.seal(keyring.Control, replyNonce, b)
	c.Write(wire.AppendFrame(nil, b))
}

// catchUp applies the removals that the member at an address knows of. It
// encrypts its requests with the primary key of under.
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
	b, err := wire.ReadFrame(c, nil, keyring.MaxHistory+keyring.Overhead)
	if err != nil {
		return err
	}
	if b, _, err = g.openWith(ring, keyring.Control, nonce, b); err != nil {
		return err
	}
	peerHistory, err := keyring.DecodeHistory(b)
	if err != nil {
		return err
	}
	g.applyHistory(reply.Keys, peerHistory)
	if g.twin != nil && g.twin.HasKeys() { // as in Do; its own pool may be out of reach
		g.twin.applyHistory(reply.Keys, peerHistory)
	}
	return nil
}

// applyHistory applies what this guard has missed of another member's keys and history.
func (g *Guard) applyHistory(keys []keyring.Key, peerHistory keyring.History) {
	g.ringMu.Lock()
	defer g.ringMu.Unlock()
	r := g.ring.Load()
	next, history := r.CatchUp(g.history, keys, peerHistory)
	if next != r {
		g.spare.Store(nil) // it was made from the old ring
		g.log.Info("gossip: applying keyring changes that this agent has missed", "label", g.label)
	}
	if err := g.commit(next, history); err != nil {
		g.log.Warn("agent: cannot keep the keyring", "error", err)
		g.ring.Store(next) // a full disk must not keep a removed key valid
	}
}

// replacePrimary is for a member that has rejected this agent's primary key,
// perhaps because it was removed. It tries to catch up under each of the other
// keys, including the configured one, and reports whether the primary key has changed.
func (g *Guard) replacePrimary(ctx context.Context, n network.Network, to netip.AddrPort, rejected *keyring.Ring) bool {
	for _, k := range rejected.Keys()[1:] {
		if other, err := rejected.Do(keyring.Request{Op: keyring.Use, Key: k}); err == nil && g.catchUp(ctx, n, to, other) == nil {
			break
		}
	}
	if late := g.lateSpare; late != nil && g.ring.Load() == rejected && time.Now().Before(g.lateUntil) && !rejected.Has(late.Primary()) && !g.wasRemoved(late.Primary()) {
		_ = g.catchUp(ctx, n, to, late) // the caller reports the rejection
	}
	return g.ring.Load().Primary() != rejected.Primary()
}
