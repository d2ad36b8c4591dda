package trust

import "praetor/internal/security"

// Requirements returns what this agent's own settings require of callers.
func (p *Policy) Requirements() security.Mode {
	s := p.current.Load()
	certificate := security.Certificate | security.ServerName.If(s.VerifyServerName) |
		security.KeyInstead.If(s.AutoEncrypt)
	return security.Key.If(p.HasKey() && p.cfg.Encrypt.VerifyIncoming) | certificate.If(s.RPC.VerifyIncoming)
}

// SetMode sets the cluster's security mode. The agent enforces it in addition to its own settings,
// as far as it has the key or the CA to do so.
func (p *Policy) SetMode(m security.Mode) { p.mode.Store(uint32(m)) }

func (p *Policy) modeHas(m security.Mode) bool { return security.Mode(p.mode.Load()).Has(m) }
