package trust

import (
	"crypto/hmac"
	"crypto/sha256"
	"crypto/tls"
	"net/netip"

	"praetor/internal/roster"
	"praetor/swim"
	"praetor/swim/keyring"
)

// Tag is the gossip tag of an agent that can prove its gossip key over TLS. Its
// value is "1".
const Tag = "key_tls"

// Pool is one of the agent's gossip pools. If the agent is not in the pool,
// there are neither keys nor members.
type Pool struct {
	Keys    func() []keyring.Key // the primary one first
	Members func() []swim.Member
}

func (p Pool) primary() (k keyring.Key) {
	if keys := p.Keys(); len(keys) > 0 {
		k = keys[0]
	}
	return k
}

// needsPlain reports whether a member runs and cannot prove the key.
func needsPlain(m swim.Member) bool { return m.State.Live() && m.Tags[Tag] == "" }

// serverAt returns the member with that server port. A live one is preferred,
// because it may have taken the address over.
func (p Pool) serverAt(addr netip.AddrPort) (found swim.Member, ok bool) {
	for _, m := range p.Members() {
		if m.Addr.Addr() == addr.Addr() && roster.AgentOf(m).Addr == addr && (!ok || m.State.Live()) {
			found, ok = m, true
		}
	}
	return found, ok
}

// proof shows that one end of a TLS session has a gossip key.
type proof [sha256.Size]byte

// The two ends have different proofs, so that neither can echo the other's.
const (
	callerLabel = "praetor server port 1: caller"
	serverLabel = "praetor server port 1: server"
)

// binding is a secret that only the two ends of one TLS session know.
type binding []byte

func bindingOf(c *tls.Conn) (binding, error) {
	state := c.ConnectionState()
	return state.ExportKeyingMaterial("EXPORTER-praetor-gossip-key", nil, sha256.Size)
}

// prove returns the proof of one end. The inner HMAC derives a key that serves
// for nothing else.
func (b binding) prove(label string, k keyring.Key) proof {
	return proof(mac(mac([]byte(label), []byte(k.Encode())), b))
}

// keyOf returns the key with which a proof was made, if it is one of keys.
func (b binding) keyOf(label string, got proof, keys []keyring.Key) (keyring.Key, bool) {
	for _, k := range keys {
		if want := b.prove(label, k); hmac.Equal(got[:], want[:]) {
			return k, true
		}
	}
	return keyring.Key{}, false
}

func mac(key, message []byte) []byte {
	h := hmac.New(sha256.New, key)
	h.Write(message)
	return h.Sum(nil)
}
