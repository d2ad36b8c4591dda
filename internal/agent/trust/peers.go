package trust

import (
	"strings"
)

// TagRequirements is the gossip tag in which a server lists its requirements for
// callers. A server with weaker settings adopts the same requirements, so that one
// forgotten setting does not expose the cluster. The tags of failed servers count too.
const TagRequirements = "demands"

// The letters in the value of TagRequirements.
const (
	requiresKey         = "k" // encrypt_verify_incoming
	requiresCertificate = "c" // verify_incoming
	requiresServerName  = "n" // verify_incoming and verify_server_hostname
	acceptsKeyInstead   = "a" // verify_incoming and auto_encrypt
)

// Requirements returns this agent's value for TagRequirements, based only on its own
// settings.
func (p *Policy) Requirements() (letters string) {
	s := p.current.Load()
	for _, d := range []struct {
		letter string
		on     bool
	}{
		{requiresKey, p.HasKey() && p.cfg.Encrypt.VerifyIncoming},
		{requiresCertificate, s.RPC.VerifyIncoming},
		{requiresServerName, s.RPC.VerifyIncoming && s.VerifyServerName},
		{acceptsKeyInstead, s.RPC.VerifyIncoming && s.AutoEncrypt},
	} {
		if d.on {
			letters += d.letter
		}
	}
	return letters
}

// SetPeerRequirements records the TagRequirements letters that the other servers
// advertise.
func (p *Policy) SetPeerRequirements(letters string) { p.peerRequirements.Store(letters) }

// peersRequire reports whether another server advertises the given TagRequirements
// letter.
func (p *Policy) peersRequire(letter string) bool {
	letters, _ := p.peerRequirements.Load().(string)
	return strings.Contains(letters, letter)
}

// PeersRequireKey reports whether another server accepts only encrypted gossip.
func (p *Policy) PeersRequireKey() bool { return p.peersRequire(requiresKey) }
