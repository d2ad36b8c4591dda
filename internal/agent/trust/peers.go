package trust

import (
	"strings"

	"praetor/swim"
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

// demanded returns the letters of all members.
func demanded(members []swim.Member) string {
	var letters strings.Builder
	for _, m := range members {
		if !m.State.Gone() {
			letters.WriteString(m.Tags[TagDemands])
		}
	}
	return letters.String()
}

// DemandsKey reports whether one of the members accepts only encrypted gossip.
func DemandsKey(members []swim.Member) bool { return strings.Contains(demanded(members), demandsKey) }
