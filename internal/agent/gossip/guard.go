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
	"praetor/internal/lib/entropy"
	"praetor/swim"
	"praetor/swim/keyring"
)

// Guard stands between a gossip port and the membership core. It encrypts what
// is sent, and accepts only what it can authenticate. Without keys, nothing is
// encrypted. All methods are safe for concurrent use.
type Guard struct {
	label string
	ring  atomic.Pointer[keyring.Ring] // nil if gossip is not encrypted
	// spare is a second ring, which begins with the configured key. It is nil
	// if ring has that key, or if the key was removed. It exists because the agent may have been away
	// while the cluster changed its keys. If another member refuses an
	// exchange, the exchange is tried again with spare. If it is then answered,
	// spare becomes the ring. Once any message could be decrypted with ring,
	// spare is dropped.
	//
	// Incoming messages are never decrypted with spare. Otherwise, agents with
	// an old configuration could form a group after a power failure under a key
	// that was removed.
	spare atomic.Pointer[keyring.Ring]
	// lateSpare is spare, kept until lateUntil. Agents that missed the same
	// rotation may find each other first, and drop their spares. They still take
	// the configured key from a member whose history says that theirs was removed.
	lateSpare *keyring.Ring
	lateUntil time.Time
	// These two serve to encrypt a running cluster step by step. First, all
	// agents get a key, SendClear and AcceptClear. Then SendClear is removed from
	// all of them, and then AcceptClear.
	sendClear, acceptClear bool
	rejectClear            atomic.Bool               // overrides acceptClear
	twin                   *Guard                    // guards this agent's other pool; its ring changes with this one; may be nil
	save                   func(*keyring.Ring) error // writes a new ring to disk; nil if it is kept in memory only
	random                 entropy.Source
	log                    *slog.Logger

	mu     sync.Mutex
	recent keyring.Recent // the nonces of recent datagrams
	drops  map[string]*dropCounter

	ringMu      sync.Mutex      // held while the ring is changed; guards history
	history     keyring.History // of removed keys; see catchup.go
	historyFile string

	readOnly bool // see Encryption.ReadOnly
}

// dropCounter counts the messages that were dropped for one reason.
type dropCounter struct {
	total uint64
	limit.Warning
}

// The reasons for dropping messages, as metrics name them.
const (
	dropClear     = "unencrypted"
	dropNoKey     = "no_key"
	dropKey       = "undecryptable"
	dropMalformed = "malformed"
	dropOversized = "oversized"
	dropReplay    = "replayed"
	dropBusy      = "busy" // too many exchanges at once
)

var dropReasons = []string{dropClear, dropNoKey, dropKey, dropMalformed, dropOversized, dropReplay, dropBusy}

// Encryption says how a pool's gossip is protected.
type Encryption struct {
	Label                  string         // names the pool; messages of other pools cannot be decrypted
	Key                    keyring.Key    // zero: use the keys in File, or do not encrypt
	File                   string         // keeps the keys; "" means no file
	HistoryFile            string         // records which keys were removed; "" means no file
	SendClear, AcceptClear bool           // send or accept messages that are not encrypted; see Guard
	Rand                   entropy.Source // provides the nonces
	ReadOnly               bool           // never write File
}

// NewGuard returns the guard of a pool.
func NewGuard(e Encryption, log *slog.Logger) (*Guard, error) {
	g := newGuard(e.Label, log)
	g.readOnly = e.ReadOnly
	g.sendClear, g.acceptClear, g.random = e.SendClear, e.AcceptClear, e.Rand
	if err := g.loadHistory(e.HistoryFile); err != nil {
		return nil, err
	}
	return g, g.loadRing(e.File, e.Key)
}

// RejectClear overrides Encryption.AcceptClear, in both pools, while yes is true.
func (g *Guard) RejectClear(reject bool) {
	if g.rejectClear.Store(reject); g.twin != nil {
		g.twin.rejectClear.Store(reject)
	}
}

// NewTwin returns the guard of the agent's other pool. That pool is encrypted
// if this one is, and its keys change together with those of this one.
func (g *Guard) NewTwin(e Encryption, log *slog.Logger) (_ *Guard, err error) {
	if r := g.ring.Load(); r != nil && (e.Key.IsZero() || g.wasRemoved(e.Key)) {
		e.Key = r.Primary()
	}
	g.twin, err = NewGuard(e, log)
	g.RejectClear(g.rejectClear.Load())
	return g.twin, err
}

// HasKeys reports whether there are keys, so that gossip can be encrypted.
func (g *Guard) HasKeys() bool { return g.ring.Load() != nil }

// Keys returns the keys, the primary one first.
func (g *Guard) Keys() []keyring.Key {
	if r := g.ring.Load(); r != nil {
		return r.Keys()
	}
	return nil
}

// Encrypts reports whether everything that is sent is encrypted.
func (g *Guard) Encrypts() bool { return g.HasKeys() && !g.sendClear }

func newGuard(label string, log *slog.Logger) *Guard {
	return &Guard{label: label, log: log, drops: map[string]*dropCounter{}}
}

// MaxPlaintext returns how many bytes a message may have before encryption, so that
// it has at most size bytes on the wire.
func (g *Guard) MaxPlaintext(size int) int {
	if g.ring.Load() == nil {
		return size
	}
	return size - keyring.Overhead
}

// context returns the context that a message is bound to. previous is the nonce
// of the message that it answers.
func (g *Guard) context(kind keyring.Kind, previous keyring.Nonce) keyring.Context {
	return keyring.Context{Label: g.label, Kind: kind, Previous: previous}
}

// seal encrypts a message, unless messages are sent without encryption.
func (g *Guard) seal(kind keyring.Kind, previous keyring.Nonce, b []byte) ([]byte, keyring.Nonce) {
	return g.sealWith(g.ring.Load(), kind, previous, b)
}

func (g *Guard) sealWith(r *keyring.Ring, kind keyring.Kind, previous keyring.Nonce, b []byte) ([]byte, keyring.Nonce) {
	if r == nil || g.sendClear && kind != keyring.Control {
		return b, keyring.Nonce{}
	}
	var n keyring.Nonce
	g.random.Fill(n[:])
	return r.Seal(nil, g.context(kind, previous), n, b), n
}

// adopt makes the spare ring the ring, because another member has answered
// under its key.
func (g *Guard) adopt(spare *keyring.Ring) {
	g.ringMu.Lock()
	defer g.ringMu.Unlock()
	if !g.spare.CompareAndSwap(spare, nil) {
		return
	}
	g.ring.Store(spare)
	g.log.Info("agent: the others have changed their keys; the configured one is used from now on")
	if g.save != nil {
		if err := g.save(spare); err != nil {
			g.log.Warn("agent: cannot keep the keyring", "error", err)
		}
	}
}

// A dropError says why a message was dropped. It has a reason for the counters
// and a text for people.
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

func (g *Guard) openWith(r *keyring.Ring, kind keyring.Kind, previous keyring.Nonce, b []byte) ([]byte, keyring.Nonce, error) {
	_, sealed := keyring.IsSealed(b)
	switch {
	case !sealed && kind != keyring.Control && (r == nil || g.acceptClear && !g.rejectClear.Load()):
		return b, keyring.Nonce{}, nil
	case r == nil && sealed:
		return nil, keyring.Nonce{}, &dropError{dropNoKey, "it is encrypted, and this agent has no key: start it with -encrypt"}
	case !sealed:
		return nil, keyring.Nonce{}, &dropError{dropClear, "it is not encrypted, and this agent takes only what is: start the other agent with -encrypt"}
	}
	plain, n, err := r.Open(g.context(kind, previous), b)
	switch {
	case errors.Is(err, keyring.ErrKey):
		return nil, n, &dropError{dropKey, "it cannot be decrypted: another -encrypt key, or another datacenter?"}
	case err != nil:
		return nil, n, &dropError{dropMalformed, err.Error()}
	}
	return plain, n, nil
}

// openDatagram decrypts a datagram that has arrived. It counts those that it
// refuses.
func (g *Guard) openDatagram(from netip.AddrPort, b []byte) (plain []byte, ok bool) {
	if len(b) > swim.MaxPacket+keyring.Overhead {
		g.recordDrop(from, &dropError{dropOversized, fmt.Sprintf("it has more than %d bytes", swim.MaxPacket)})
		return nil, false
	}
	plain, n, err := g.open(keyring.Datagram, keyring.Nonce{}, b)
	if err != nil {
		g.recordDrop(from, err)
		return nil, false
	}
	if n != (keyring.Nonce{}) && !g.isNew(n) {
		g.recordDrop(from, &dropError{dropReplay, "it came a second time"})
		return nil, false
	}
	return plain, true
}

func (g *Guard) isNew(n keyring.Nonce) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.recent.Add(n)
}

// recordDrop counts a dropped message, and logs it at most once a minute for each
// reason.
func (g *Guard) recordDrop(from netip.AddrPort, err error) {
	var dropErr *dropError
	if !errors.As(err, &dropErr) {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	d := g.drops[dropErr.reason]
	if d == nil {
		d = &dropCounter{}
		g.drops[dropErr.reason] = d
	}
	d.total++
	if dropErr.reason == dropReplay {
		return // do not log it: networks may also deliver a datagram twice
	}
	if times := d.Count(); times > 0 {
		g.log.Warn("gossip: dropped: "+dropErr.text, "from", from.Addr(), "times", times)
	}
}

// Dropped returns the number of dropped messages for each reason.
func (g *Guard) Dropped() map[string]uint64 {
	g.mu.Lock()
	defer g.mu.Unlock()
	all := map[string]uint64{}
	for _, reason := range dropReasons {
		all[reason] = 0
		if d := g.drops[reason]; d != nil {
			all[reason] = d.total
		}
	}
	return all
}
