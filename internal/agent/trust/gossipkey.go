package trust

import (
	"crypto/hmac"
	"crypto/sha256"
	"crypto/tls"
	"net/netip"

	"praetor/internal/agenttags"
	"praetor/swim"
	"praetor/swim/keyring"
)

// Tag is the gossip tag of an agent that can prove possession of its gossip key over
// TLS. Its value is "1".
const Tag = "key_tls"

// Pool describes one of the agent's gossip pools. If the agent is not in the pool, it
// has no keys and no members.
type Pool struct {
	Keys    func() []keyring.Key // primary key first
	Members func() []swim.Member
}

func (p Pool) primary() (k keyring.Key) {
	if keys := p.Keys(); len(keys) > 0 {
		k = keys[0]
	}
	return k
}

// needsPlaintext reports whether m is live and cannot prove possession of the key.
func needsPlaintext(m swim.Member) bool { return m.State.Live() && m.Tags[Tag] == "" }

// serverAt returns the member whose server port is at addr. It prefers a live member,
// which may have taken over the address.
func (p Pool) serverAt(addr netip.AddrPort) (found swim.Member, ok bool) {
	for _, m := range p.Members() {
		if m.Addr.Addr() == addr.Addr() && agenttags.ParseAgent(m).Addr == addr && (!ok || m.State.Live()) {
			found, ok = m, true
		}
	}
	return found, ok
}

// proof shows that one end of a TLS session has a gossip key.
type proof [sha256.Size]byte

// Each end uses its own label, so that neither can echo the other's proof.
const (
	callerLabel = "praetor server port 1: caller"
	serverLabel = "praetor server port 1: server"
)

// channelBinding is a secret that only the two ends of one TLS session know.
type channelBinding []byte

func bindingOf(c *tls.Conn) (channelBinding, error) {
	state := c.ConnectionState()
	return state.ExportKeyingMaterial("EXPORTER-praetor-gossip-key", nil, sha256.Size)
}

// prove returns the proof for the end with the given label. The inner HMAC derives a
// key that is used for nothing else.
func (b channelBinding) prove(label string, k keyring.Key) proof {
	return proof(mac(mac([]byte(label), []byte(k.Encode())), b))
}

// keyOf returns the key in keys that produced the proof got, if there is one.
func (b channelBinding) keyOf(label string, got proof, keys []keyring.Key) (keyring.Key, bool) {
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
