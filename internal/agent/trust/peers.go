package trust

import (
	"strings"
)

// TagDemands is the gossip tag in which a server lists its requirements for callers. A
// server with weaker settings adopts the same requirements, so that one forgotten
// setting does not expose the cluster. As with the ACL mode, the tags of failed servers
// count too.
const TagDemands = "demands"

// The letters in the value of TagDemands.
const (
	demandsKey         = "k" // encrypt_verify_incoming
	demandsCertificate = "c" // verify_incoming
	demandsName        = "n" // verify_incoming and verify_server_hostname
	acceptsKeyInstead  = "a" // verify_incoming and auto_encrypt
)

// Demands returns this agent's value for TagDemands, based only on its own settings.
func (p *Policy) Demands() (letters string) {
	s := p.current.Load()
	for _, d := range []struct {
		letter string
		on     bool
	}{
		{demandsKey, p.HasKey() && p.cfg.Encrypt.Incoming},
		{demandsCertificate, s.RPC.VerifyIncoming},
		{demandsName, s.RPC.VerifyIncoming && s.VerifyServerName},
		{acceptsKeyInstead, s.RPC.VerifyIncoming && s.AutoEncrypt},
	} {
		if d.on {
			letters += d.letter
		}
	}
	return letters
}

// SetPeerDemands records the TagDemands letters that the other servers advertise.
func (p *Policy) SetPeerDemands(letters string) { p.peerDemands.Store(letters) }

// peersDemand reports whether another server advertises the given TagDemands letter.
func (p *Policy) peersDemand(letter string) bool {
	letters, _ := p.peerDemands.Load().(string)
	return strings.Contains(letters, letter)
}

// PeersDemandKey reports whether another server accepts only encrypted gossip.
func (p *Policy) PeersDemandKey() bool { return p.peersDemand(demandsKey) }
