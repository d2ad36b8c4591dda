package trust

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"praetor/internal/agent/pki"
	"praetor/swim/keyring"
)

// Caller is what a server has found out about the other end of a connection.
type Caller struct {
	Protocol byte // what it wants to speak
	Foreign  bool // it has proved only that it is a server of another datacenter

	// What it has proved in the handshake.
	tls       bool
	key       keyring.Key // zero: none
	presented peerChain

	// What that is worth now; see Policy.assess.
	lanKey, wanKey bool  // it has proved a key of that pool
	certErr        error // why it has no certificate from the CA
	nameErr        error // why its certificate is not that of a server of this datacenter
	anyServer      bool  // its certificate is that of a server of some datacenter
}

// assess evaluates a caller's proofs against the present keys, CAs and time.
func (p *Policy) assess(caller *Caller) {
	if !caller.tls {
		return
	}
	caller.lanKey, caller.wanKey = slices.Contains(p.lan.Keys(), caller.key), slices.Contains(p.wan.Keys(), caller.key)
	if caller.certErr = caller.presented.verify(&p.current.Load().rpc); caller.certErr != nil {
		return
	}
	leaf := caller.presented.chain[0]
	caller.nameErr = leaf.VerifyHostname(p.serverName())
	caller.anyServer = caller.nameErr == nil || slices.ContainsFunc(leaf.DNSNames, func(name string) bool {
		labels := strings.Split(name, ".")
		return len(labels) > 2 && strings.EqualFold(name, pki.ServerName(labels[1], p.cfg.DNS.Domain))
	})
}

// Raft is the protocol that only the servers of one datacenter may speak.
const Raft = 'P'

// Bindings is the protocol that only servers may speak, of any datacenter.
const Bindings = 'B'

// Rule says whom the server port admits. The zero value admits everybody.
type Rule struct {
	requireCert       bool // callers need one
	requireServerName bool // for Raft, it must be a server's
	allowKeyInstead   bool // for requests, the gossip key will do instead
	requireKey        bool // callers need the gossip key
}

// Rule returns the rule that is in force now. It changes with a reload, and
// with the members.
func (p *Policy) Rule() Rule {
	s := p.current.Load()
	serverName := s.VerifyServerName || p.peersDemand(demandsName)
	switch {
	case s.RPC.VerifyIncoming:
		return Rule{requireCert: true, requireServerName: serverName, allowKeyInstead: s.AutoEncrypt}
	case p.peersDemand(demandsCertificate) && len(s.rpc.cas) > 0:
		return Rule{requireCert: true, requireServerName: serverName, allowKeyInstead: s.AutoEncrypt || p.peersDemand(acceptsKeyInstead)}
	}
	return Rule{requireKey: p.whyOpen() == ""}
}

// whyOpen returns why the server cannot demand the gossip key, or "" if it can.
func (p *Policy) whyOpen() string {
	switch {
	case !p.HasKey():
		return "neither encrypt nor verify_incoming is set"
	case !p.cfg.Encrypt.Incoming && !p.PeersDemandKey():
		return "encrypt_verify_incoming is false"
	}
	for _, pool := range []Pool{p.lan, p.wan} {
		members := pool.Members()
		if i := slices.IndexFunc(members, needsPlain); i >= 0 {
			return fmt.Sprintf("the member %s speaks only plain text, until it is upgraded", members[i].Name)
		}
	}
	return ""
}

// Check returns why a caller is refused, or nil.
func (r Rule) Check(c Caller) error {
	isRaft := c.Protocol == Raft
	switch {
	case r.requireKey && !c.tls:
		return errors.New("the caller speaks plain text, and the server takes only TLS from agents with the gossip key")
	case r.requireKey && !c.lanKey && (isRaft || !c.wanKey):
		return errors.New("the caller has none of the server's gossip keys")
	case !r.requireCert:
		return nil
	case !c.tls:
		return errors.New("the caller speaks plain text, and the server has verify_incoming: the caller needs verify_outgoing and a certificate")
	case r.allowKeyInstead && c.lanKey && !isRaft && c.Protocol != Bindings:
		return nil
	case c.certErr != nil:
		return fmt.Errorf("the server has verify_incoming, so the caller needs a cert_file from the server's CA: %w", c.certErr)
	case isRaft && r.requireServerName && c.nameErr != nil:
		return fmt.Errorf("only a server of this datacenter may speak Raft: %w", c.nameErr)
	case c.Protocol == Bindings && r.requireServerName && !c.anyServer:
		return errors.New("only a server may exchange the bindings of datacenters")
	}
	return nil
}

// isForeign returns Caller.Foreign. The name in a certificate counts only if names are verified.
func (r Rule) isForeign(c Caller) bool {
	if r.requireServerName && c.anyServer {
		return c.nameErr != nil
	}
	return c.wanKey && !c.lanKey
}
