package gossip

import (
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"praetor/internal/agent/limit"
	"praetor/internal/datadir"
	"praetor/internal/lib/entropy"
	"praetor/swim"
	"praetor/swim/keyring"
)

// Guard sits between a gossip port and the membership core. It encrypts outgoing
// messages and accepts only incoming messages that it can authenticate. Without keys,
// it encrypts nothing. All methods are safe for concurrent use.
type Guard struct {
	label string
	ring  atomic.Pointer[keyring.Ring] // nil if gossip is not encrypted
	// spare is a fallback ring whose primary is the configured key, for an agent that
	// was offline while the cluster rotated its keys. It is nil if ring contains that
	// key or the key was removed. If a peer rejects an exchange, the exchange is
	// retried with spare, and if the retry succeeds, spare replaces ring. Once ring has
	// decrypted any message, spare is discarded.
	//
	// Incoming messages are never decrypted with spare. Otherwise, after a power
	// failure, agents with an outdated configuration could form a pool using a removed
	// key.
	spare atomic.Pointer[keyring.Ring]
	// retainedSpare is a copy of spare that remains usable until retainedUntil. Agents
	// that missed the same rotation may find each other first and discard their spares.
	// With retainedSpare, they still switch to the configured key when a peer's removal log
	// shows that their key was removed.
	retainedSpare *keyring.Ring
	retainedUntil time.Time
	// sendPlaintext and acceptPlaintext allow encryption to be enabled in stages in a
	// running cluster. First, all agents get a key with both options set. Then
	// sendPlaintext is turned off on all agents, and finally acceptPlaintext.
	sendPlaintext, acceptPlaintext bool
	rejectPlaintext                atomic.Bool // overrides acceptPlaintext
	sibling                        *Guard      // the other pool's guard, which mirrors key changes; may be nil
	random                         entropy.Source
	log                            *slog.Logger

	mu     sync.Mutex
	recent keyring.Recent // the nonces of recent datagrams
	drops  map[string]*dropCounter

	ringMu   sync.Mutex       // held while changing the ring; guards removals
	removals keyring.Removals // removed keys; see catchup.go

	data                   *datadir.Dir
	ringFile, removalsFile datadir.File
}

// dropCounter counts the messages dropped for one reason.
type dropCounter struct {
	total uint64
	limit.Warning
}

// Reasons for dropping a message, as they appear in metrics.
const (
	dropUnencrypted   = "unencrypted"
	dropNoKey         = "no_key"
	dropUndecryptable = "undecryptable"
	dropMalformed     = "malformed"
	dropOversized     = "oversized"
	dropReplay        = "replayed"
	dropBusy          = "busy" // too many concurrent exchanges
)

var dropReasons = []string{
	dropUnencrypted, dropNoKey, dropUndecryptable, dropMalformed, dropOversized, dropReplay, dropBusy,
}

// Encryption configures how a pool's gossip is encrypted.
type Encryption struct {
	Label                          string         // pool name; messages from other pools fail to decrypt
	Key                            keyring.Key    // if zero, use the keys in File, or do not encrypt
	Dir                            *datadir.Dir   // holds File and RemovalsFile
	File                           datadir.File   // stores the keys; zero means no file
	RemovalsFile                   datadir.File   // records which keys were removed
	SendPlaintext, AcceptPlaintext bool           // send or accept unencrypted messages; see Guard
	Rand                           entropy.Source // provides the nonces
}

// NewGuard returns a guard for one pool.
func NewGuard(e Encryption, log *slog.Logger) (*Guard, error) {
	g := newGuard(e.Label, log)
	g.data, g.ringFile, g.removalsFile = e.Dir, e.File, e.RemovalsFile
	g.sendPlaintext, g.acceptPlaintext, g.random = e.SendPlaintext, e.AcceptPlaintext, e.Rand
	// The removal log contains no keys, so it is stored even if the keyring is not.
	_, err := g.data.Load(g.removalsFile, func(b []byte) (err error) {
		g.removals, err = keyring.DecodeRemovals(b)
		return err
	})
	if err != nil {
		return nil, err
	}
	return g, g.loadRing(e.Key)
}

// SetRejectPlaintext sets whether both pools reject unencrypted messages regardless of
// Encryption.AcceptPlaintext. It has no effect with Encryption.SendPlaintext: agents that reject
// what they send could never learn from each other that encryption has been turned off.
func (g *Guard) SetRejectPlaintext(reject bool) {
	reject = reject && !g.sendPlaintext
	if g.rejectPlaintext.Store(reject); g.sibling != nil {
		g.sibling.rejectPlaintext.Store(reject)
	}
}

// NewSibling returns the guard for the agent's other pool. That pool is encrypted if g's
// pool is, and key changes on g also apply to it.
func (g *Guard) NewSibling(e Encryption, log *slog.Logger) (_ *Guard, err error) {
	if r := g.ring.Load(); r != nil && (e.Key.IsZero() || g.wasRemoved(e.Key)) {
		e.Key = r.Primary()
	}
	g.sibling, err = NewGuard(e, log)
	g.SetRejectPlaintext(g.rejectPlaintext.Load())
	return g.sibling, err
}

// HasKeys reports whether g has keys to encrypt gossip with.
func (g *Guard) HasKeys() bool { return g.ring.Load() != nil }

// Keys returns the keys, with the primary key first.
func (g *Guard) Keys() []keyring.Key {
	if r := g.ring.Load(); r != nil {
		return r.Keys()
	}
	return nil
}

// Encrypts reports whether all outgoing messages are encrypted.
func (g *Guard) Encrypts() bool { return g.HasKeys() && !g.sendPlaintext }

func newGuard(label string, log *slog.Logger) *Guard {
	g := &Guard{label: label, log: log, drops: map[string]*dropCounter{}}
	for _, reason := range dropReasons {
		g.drops[reason] = new(dropCounter)
	}
	return g
}

// MaxPlaintext returns the size of the largest message that fits in size bytes after
// encryption.
func (g *Guard) MaxPlaintext(size int) int {
	if g.ring.Load() == nil {
		return size
	}
	return size - keyring.Overhead
}

// seal encrypts a message, unless outgoing encryption is disabled. It binds the message
// to previous, the nonce of the message that it responds to.
func (g *Guard) seal(kind keyring.Kind, previous keyring.Nonce, b []byte) ([]byte, keyring.Nonce) {
	return g.sealWith(g.ring.Load(), kind, previous, b)
}

func (g *Guard) sealWith(r *keyring.Ring, kind keyring.Kind, previous keyring.Nonce, b []byte) ([]byte, keyring.Nonce) {
	if r == nil || g.sendPlaintext && kind != keyring.Control {
		return b, keyring.Nonce{}
	}
	var n keyring.Nonce
	g.random.Fill(n[:])
	return r.Seal(nil, keyring.Context{Label: g.label, Kind: kind, Previous: previous}, n, b), n
}

// adoptSpare replaces the ring with spare, after a peer has accepted spare's primary
// key.
func (g *Guard) adoptSpare(spare *keyring.Ring) {
	g.ringMu.Lock()
	defer g.ringMu.Unlock()
	if !g.spare.CompareAndSwap(spare, nil) {
		return
	}
	g.ring.Store(spare)
	g.log.Info("agent: the cluster has rotated its gossip keys; switching to the configured key")
	if err := g.save(spare); err != nil {
		g.log.Warn("agent: failed to save the keyring", "error", err)
	}
}

// A dropError explains why a message was dropped. reason labels the counter, and text
// is the message for the log.
type dropError struct{ reason, text string }

func (e *dropError) Error() string { return e.text }

// open authenticates and decrypts a message.
func (g *Guard) open(kind keyring.Kind, previous keyring.Nonce, b []byte) ([]byte, keyring.Nonce, error) {
	r := g.ring.Load()
	plain, n, err := g.openWith(r, kind, previous, b)
	if err == nil && r != nil && g.spare.Load() != nil {
		g.spare.Store(nil)
	}
	return plain, n, err
}

func (g *Guard) openWith(
	r *keyring.Ring, kind keyring.Kind, previous keyring.Nonce, b []byte,
) ([]byte, keyring.Nonce, error) {
	_, sealed := keyring.IsSealed(b)
	allowsPlaintext := r == nil || g.acceptPlaintext && !g.rejectPlaintext.Load()
	switch {
	case !sealed && kind != keyring.Control && allowsPlaintext:
		return b, keyring.Nonce{}, nil
	case r == nil && sealed:
		return nil, keyring.Nonce{}, &dropError{
			dropNoKey, "message is encrypted, but this agent has no key: start this agent with -encrypt",
		}
	case !sealed:
		return nil, keyring.Nonce{}, &dropError{
			dropUnencrypted, "message is not encrypted, but this agent requires encryption: start the other agent with -encrypt",
		}
	}
	plain, n, err := r.Open(keyring.Context{Label: g.label, Kind: kind, Previous: previous}, b)
	switch {
	case errors.Is(err, keyring.ErrKey):
		return nil, n, &dropError{
			dropUndecryptable, "message cannot be decrypted: the sender may have a different -encrypt key or datacenter",
		}
	case err != nil:
		return nil, n, &dropError{dropMalformed, err.Error()}
	}
	return plain, n, nil
}

// openDatagram decrypts an incoming datagram. It counts the datagrams that it rejects.
func (g *Guard) openDatagram(from netip.AddrPort, b []byte) (plain []byte, ok bool) {
	if len(b) > swim.MaxPacket+keyring.Overhead {
		g.recordDrop(from, &dropError{dropOversized, fmt.Sprintf("message is larger than %d bytes", swim.MaxPacket)})
		return nil, false
	}
	plain, n, err := g.open(keyring.Datagram, keyring.Nonce{}, b)
	if err != nil {
		g.recordDrop(from, err)
		return nil, false
	}
	if n != (keyring.Nonce{}) && !g.recordNonce(n) {
		g.recordDrop(from, &dropError{dropReplay, "message is a duplicate"})
		return nil, false
	}
	return plain, true
}

// recordNonce remembers n and reports whether it is new.
func (g *Guard) recordNonce(n keyring.Nonce) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.recent.Add(n)
}

// recordDrop counts a dropped message and logs it, at most once a minute for each
// reason.
func (g *Guard) recordDrop(from netip.AddrPort, err error) {
	dropErr, ok := errors.AsType[*dropError](err)
	if !ok {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	counter := g.drops[dropErr.reason]
	counter.total++
	if dropErr.reason == dropReplay {
		return // not logged: networks can also duplicate datagrams
	}
	if times := counter.Count(); times > 0 {
		g.log.Warn("gossip: dropped: "+dropErr.text, "from", from.Addr(), "times", times)
	}
}

// Dropped returns the number of dropped messages for each reason.
func (g *Guard) Dropped() map[string]uint64 {
	g.mu.Lock()
	defer g.mu.Unlock()
	all := map[string]uint64{}
	for reason, counter := range g.drops {
		all[reason] = counter.total
	}
	return all
}
