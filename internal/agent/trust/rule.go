package trust

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"praetor/internal/agent/pki"
	"praetor/internal/security"
	"praetor/swim/keyring"
)

// Caller describes what a server knows about the other end of a connection.
type Caller struct {
	Protocol byte // the requested protocol
	Foreign  bool // authenticated only as a server of another datacenter

	// The credentials proved in the handshake.
	tls       bool
	key       keyring.Key // zero if none
	presented peerChain

	// The result of evaluating those credentials; see Policy.assess.
	hasLANKey, hasWANKey bool  // key belongs to that pool
	certErr              error // why the certificate is not valid for the CA
	nameErr              error // why the certificate is not for a server in this datacenter
	isServerCert         bool  // the certificate is for a server in any datacenter
}

// assess evaluates a caller's credentials against the current keys, CAs and time.
func (p *Policy) assess(caller *Caller) {
	if !caller.tls {
		return
	}
	caller.hasLANKey = slices.Contains(p.lan.Keys(), caller.key)
	caller.hasWANKey = slices.Contains(p.wan.Keys(), caller.key)
	if caller.certErr = caller.presented.verify(&p.current.Load().rpc); caller.certErr != nil {
		return
	}
	leaf := caller.presented.chain[0]
	caller.nameErr = leaf.VerifyHostname(p.serverName())
	caller.isServerCert = caller.nameErr == nil || slices.ContainsFunc(leaf.DNSNames, func(name string) bool {
		// A server's name has the form server.DATACENTER.DOMAIN.
		labels := strings.Split(name, ".")
		return len(labels) > 2 && strings.EqualFold(name, pki.ServerName(labels[1], p.cfg.DNS.Domain))
	})
}

// ProtocolRaft identifies the protocol that only servers in the same datacenter may
// use.
const ProtocolRaft = 'P'

// ProtocolBindings identifies the protocol that only servers, in any datacenter, may
// use.
const ProtocolBindings = 'B'

// Rule specifies which callers the server port admits. The zero value admits all
// callers.
type Rule struct {
	requireCert       bool // callers need a certificate
	requireServerName bool // for Raft, it must be a server certificate
	allowKeyInstead   bool // for requests, the gossip key can replace the certificate
	requireKey        bool // callers need the gossip key
}

// Rule returns the current rule, which depends on the latest reload and on the members.
func (p *Policy) Rule() Rule {
	s := p.current.Load()
	requireServerName := s.VerifyServerName || p.modeHas(security.ServerName)
	switch {
	case s.RPC.VerifyIncoming:
		return Rule{requireCert: true, requireServerName: requireServerName, allowKeyInstead: s.AutoEncrypt}
	case p.modeHas(security.Certificate) && len(s.rpc.cas) > 0:
		return Rule{
			requireCert: true, requireServerName: requireServerName,
			allowKeyInstead: s.AutoEncrypt || p.modeHas(security.KeyInstead),
		}
	}
	return Rule{requireKey: p.keyNotRequiredReason() == ""}
}

// keyNotRequiredReason returns the reason that the server cannot require the gossip
// key, or "" if it can.
func (p *Policy) keyNotRequiredReason() string {
	switch {
	case !p.HasKey():
		return "neither encrypt nor verify_incoming is set"
	case !p.cfg.Encrypt.VerifyIncoming && !p.modeHas(security.Key):
		return "encrypt_verify_incoming is false"
	}
	for _, pool := range []Pool{p.lan, p.wan} {
		members := pool.Members()
		if i := slices.IndexFunc(members, needsPlaintext); i >= 0 {
			return fmt.Sprintf("member %s supports only plaintext until it is upgraded", members[i].Name)
		}
	}
	return ""
}

// Check returns the reason for rejecting c, or nil if c is admitted.
func (r Rule) Check(c Caller) error {
	isRaft := c.Protocol == ProtocolRaft
	switch {
	case r.requireKey && !c.tls:
		return errors.New("the caller uses plaintext, but the server accepts only TLS from agents with the gossip key")
	case r.requireKey && !c.hasLANKey && (isRaft || !c.hasWANKey):
		return errors.New("the caller has none of the server's gossip keys")
	case !r.requireCert:
		return nil
	case !c.tls:
		return errors.New("the caller uses plaintext, but the server has verify_incoming: the caller needs verify_outgoing and a certificate")
	case r.allowKeyInstead && c.hasLANKey && !isRaft && c.Protocol != ProtocolBindings:
		return nil
	case c.certErr != nil:
		return fmt.Errorf("the server has verify_incoming, so the caller needs a cert_file from the server's CA: %w", c.certErr)
	case isRaft && r.requireServerName && c.nameErr != nil:
		return fmt.Errorf("only a server of this datacenter may speak Raft: %w", c.nameErr)
	case c.Protocol == ProtocolBindings && r.requireServerName && !c.isServerCert:
		return errors.New("only a server may exchange datacenter bindings")
	}
	return nil
}

// isForeign computes Caller.Foreign. The name in a certificate is considered only if
// names are verified.
func (r Rule) isForeign(c Caller) bool {
	if r.requireServerName && c.isServerCert {
		return c.nameErr != nil
	}
	return c.hasWANKey && !c.hasLANKey
}
