package trust

import (
	"context"
	"slices"
	"time"

	"praetor/internal/agent/limit"
	"praetor/internal/agent/pki"
)

// expiryCheckInterval is how often Run warns about expiring certificates.
const expiryCheckInterval = 12 * time.Hour

// Run closes connections that are no longer trusted and warns about expiring
// certificates, until ctx is done. It also logs the effective settings at startup and
// after each change.
func (p *Policy) Run(ctx context.Context) {
	recheck, expiry := time.Tick(recheckInterval), time.Tick(expiryCheckInterval)
	var logged []any
	for {
		if attrs := p.effectiveSettings(); !slices.Equal(attrs, logged) {
			p.log.Info(p.headline(), attrs...)
			logged = attrs
		}
		select {
		case <-recheck:
			p.recheckConns()
		case now := <-expiry:
			p.warnAboutExpiry(now)
		case <-ctx.Done():
			return
		}
	}
}

// headline returns the message of the summary line that Run logs.
func (p *Policy) headline() string {
	s := p.current.Load()
	servesTLS := s.https.own != nil || p.cfg.Server.Enabled && s.rpc.own != nil
	if s.VerifyServerName || s.VerifyOutgoing || p.HasKey() || servesTLS {
		return "tls: in force"
	}
	return "tls: off"
}

// effectiveSettings returns the attributes of the summary line that Run logs.
func (p *Policy) effectiveSettings() []any {
	s := p.current.Load()
	attrs := []any{"to_servers", p.describeOutgoing(s)}
	if p.cfg.Server.Enabled {
		attrs = append(attrs, "server_port", p.describeIncoming())
	}
	switch {
	case s.https.own == nil:
		attrs = append(attrs, "https", "off")
	case s.HTTPS.VerifyIncoming:
		attrs = append(attrs, "https", "needs a certificate")
	default:
		attrs = append(attrs, "https", "on")
	}
	if own, _ := p.Expiry(); !own.IsZero() {
		attrs = append(attrs, "certificate_until", own.UTC().Format(time.RFC3339))
	}
	return attrs
}

func (p *Policy) describeOutgoing(s *settings) string {
	switch {
	case s.VerifyServerName:
		return "TLS, checks CA and name"
	case s.VerifyOutgoing:
		return "TLS, checks the CA"
	case !p.HasKey():
		return "plaintext"
	case !s.AutoEncrypt && p.keyNotRequiredReason() != "":
		return "TLS with servers that can prove the gossip key"
	}
	return "TLS, checks the gossip key"
}

func (p *Policy) describeIncoming() string {
	switch r := p.Rule(); {
	case r.allowKeyInstead:
		return "needs a certificate, or the gossip key for clients"
	case r.requireCert:
		return "needs a certificate"
	case r.requireKey:
		return "needs the gossip key"
	}
	return "open to all: " + p.keyNotRequiredReason()
}

// Expiry returns the earliest expiry time of the agent's own certificates, and that of
// its CAs. A time is zero if there are no such certificates.
func (p *Policy) Expiry() (own, ca time.Time) {
	s := p.current.Load()
	return slices.Concat(s.rpc.chain, s.https.chain).Expiry(), pki.Chain(slices.Concat(s.rpc.cas, s.https.cas)).Expiry()
}

func (p *Policy) warnAboutExpiry(now time.Time) {
	s := p.current.Load()
	logged := map[string]bool{} // both ports usually have the same files
	for _, c := range slices.Concat(s.rpc.chain, s.https.chain, s.rpc.cas, s.https.cas) {
		if err := pki.CheckExpiry(c, now); err != nil && !logged[err.Error()] {
			logged[err.Error()] = true
			p.log.Warn("tls: a certificate needs to be replaced; replace it and reload", "reason", err)
		}
	}
}

// warnAboutSettings logs settings that are valid but probably unintended.
func (p *Policy) warnAboutSettings(s *settings) {
	if s.VerifyOutgoing && s.rpc.own != nil {
		if err := pki.VerifyAgent(s.rpc.chain, s.rpc.pool, time.Now()); err != nil {
			p.log.Warn("tls: other agents may reject this agent's certificate", "file", s.RPC.CertFile, "reason", err)
		}
	}
	if !p.cfg.Server.Enabled || p.HasKey() {
		return
	}
	if s.AutoEncrypt {
		p.log.Warn("tls: auto_encrypt.allow_tls has no effect without encrypt: Praetor issues no client certificates, so clients need the gossip key to authenticate")
	}
	if s.RPC.VerifyIncoming && !s.VerifyOutgoing {
		p.log.Warn("tls: this server requires TLS from callers but connects to other servers in plaintext: set verify_outgoing")
	}
}

// warn logs a message at most once a minute, because remote peers can trigger it.
func (p *Policy) warn(message string, args ...any) {
	p.mu.Lock()
	if p.warnings[message] == nil {
		p.warnings[message] = new(limit.Warning)
	}
	times := p.warnings[message].Count()
	p.mu.Unlock()
	if times > 0 {
		p.log.Warn(message, append(args, "times", times)...)
	}
}
