package trust

import (
	"strings"
)

// TagDemands is the gossip tag in which a server lists what it demands of callers. A
// server whose own settings are weaker demands the same, so that one forgotten setting
// does not open the cluster. Like the ACL mode, a failed server's counts too.
const TagDemands = "demands"

// The letters of TagDemands.
const (
	demandsKey         = "k" // encrypt_verify_incoming
	demandsCertificate = "c" // verify_incoming
	demandsName        = "n" // and verify_server_hostname
	acceptsKeyInstead  = "a" // and auto_encrypt
)

// Demands returns this agent's value of TagDemands, from its own settings alone.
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

// SetPeerDemands sets the letters of TagDemands that the other servers have.
func (p *Policy) SetPeerDemands(letters string) { p.peerDemands.Store(letters) }

// peersDemand reports whether another server has a letter of TagDemands.
func (p *Policy) peersDemand(letter string) bool {
	letters, _ := p.peerDemands.Load().(string)
	return strings.Contains(letters, letter)
}

// PeersDemandKey reports whether another server accepts only encrypted gossip.
func (p *Policy) PeersDemandKey() bool { return p.peersDemand(demandsKey) }
