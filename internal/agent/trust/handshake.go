package trust

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"time"

	"praetor/internal/agent/pki"
	"praetor/internal/agenttags"
	"praetor/internal/lib/wire"
	"praetor/internal/security"
	"praetor/swim/keyring"
)

// HandshakeLAN performs the handshake on a connection to the server at addr in this
// datacenter. It returns the connection to use for the protocol. That connection must
// eventually be closed; [Policy.Run] closes it if the server would no longer be
// trusted.
func (p *Policy) HandshakeLAN(c net.Conn, addr netip.AddrPort, protocol byte) (net.Conn, error) {
	m, known := p.lan.serverAt(addr)
	return p.handshake(c, protocol, callee{p.serverName(), p.lan.Keys, known && needsPlaintext(m)})
}

// HandshakeWAN is like HandshakeLAN, for a server in the WAN pool.
func (p *Policy) HandshakeWAN(c net.Conn, addr netip.AddrPort, protocol byte) (net.Conn, error) {
	m, known := p.wan.serverAt(addr)
	if !known {
		return nil, errors.New("the server has left the WAN pool")
	}
	return p.handshake(c, protocol, callee{
		pki.ServerName(agenttags.ParseAgent(m).Datacenter, p.cfg.DNS.Domain), p.wan.Keys, needsPlaintext(m),
	})
}

// callee describes the server that a caller is connecting to.
type callee struct {
	name          string               // the name required in its certificate
	keys          func() []keyring.Key // keys of the shared pool
	plaintextOnly bool
}

// allowsPlaintext reports whether the connection to the server may use plaintext. An agent that
// has a certificate presents it for as long as the cluster's mode makes the servers ask for one.
func (p *Policy) allowsPlaintext(to callee) bool {
	s := p.current.Load()
	if s.rpc.own != nil && p.modeHas(security.Certificate) {
		return false
	}
	return !s.VerifyOutgoing && (len(to.keys()) == 0 || to.plaintextOnly && !s.AutoEncrypt)
}

func (p *Policy) handshake(raw net.Conn, protocol byte, to callee) (net.Conn, error) {
	s, c := p.current.Load(), p.openConns.wrap(raw)
	if p.allowsPlaintext(to) {
		if _, err := c.Write([]byte{protocol}); err != nil {
			return nil, err
		}
		c.watch(func(Rule) error {
			if !p.allowsPlaintext(to) {
				return errors.New("the connection uses plaintext, but this agent now requires TLS")
			}
			return nil
		})
		return c, nil
	}
	server := peerChain{usage: x509.ExtKeyUsageServerAuth}
	c.SetDeadline(time.Now().Add(handshakeTimeout))
	defer c.SetDeadline(time.Time{})
	if _, err := c.Write([]byte{startTLS}); err != nil {
		return nil, err
	}
	secure := session{tls.Client(c, &tls.Config{
		MinVersion: tls.VersionTLS13, Certificates: s.rpc.own,
		InsecureSkipVerify: true, // verifyServer checks the certificate, or authenticate checks the key
		VerifyConnection: func(state tls.ConnectionState) error {
			server.chain = state.PeerCertificates
			return s.verifyServer(&server, to.name)
		},
	})}
	key, err := s.authenticate(secure, protocol, to.keys())
	if err != nil {
		if _, isNetErr := errors.AsType[*net.OpError](err); isNetErr || errors.Is(err, io.EOF) {
			err = fmt.Errorf("the server is down, busy, or too old to support TLS: %w", err)
		}
		p.warn("tls: cannot connect to a server", "server", c.RemoteAddr(), "reason", err)
		return nil, fmt.Errorf("TLS: %w", err)
	}
	c.watch(func(Rule) error {
		s := p.current.Load()
		return cmp.Or(s.verifyServer(&server, to.name), s.verifyKey(key, to.keys()))
	})
	return secure, nil
}

// verifyServer verifies a server's certificate to the extent that the settings require.
func (s *settings) verifyServer(server *peerChain, name string) error {
	if !s.VerifyOutgoing {
		return nil
	}
	chain, err := server.chain, server.verify(&s.rpc)
	switch {
	case err != nil && chain[0].Subject.CommonName == placeholderName:
		return errors.New("this agent has verify_outgoing, but the server has no cert_file")
	case err != nil:
		return fmt.Errorf("the server's certificate fails verify_outgoing: %w", err)
	case s.VerifyServerName:
		if err := chain[0].VerifyHostname(name); err != nil {
			return fmt.Errorf("the server's certificate fails verify_server_hostname: %w", err)
		}
	}
	return nil
}

// verifyKey checks the key that a server has proved, unless the server is verified by
// its certificate instead.
func (s *settings) verifyKey(proved keyring.Key, keys []keyring.Key) error {
	if s.VerifyOutgoing || len(keys) == 0 || slices.Contains(keys, proved) {
		return nil
	}
	return errors.New("the server does not have this agent's gossip key")
}

// authenticate performs the TLS handshake, exchanges proofs, and waits for the server
// to admit this agent. It returns the key that the server proved, if any.
func (s *settings) authenticate(c session, protocol byte, keys []keyring.Key) (proved keyring.Key, err error) {
	if err := c.Handshake(); err != nil {
		return proved, err
	}
	b, err := bindingOf(c.Conn)
	if err != nil {
		return proved, err
	}
	var callerProof, serverProof proof
	if len(keys) > 0 {
		callerProof = b.prove(callerLabel, keys[0])
	}
	if _, err := c.Write(append([]byte{protocol}, callerProof[:]...)); err != nil {
		return proved, err
	}
	if _, err := io.ReadFull(c, serverProof[:]); err != nil {
		return proved, err
	}
	proved, _ = b.keyOf(serverLabel, serverProof, keys)
	if err := s.verifyKey(proved, keys); err != nil {
		return proved, err
	}
	rejection, err := wire.ReadFrame(c, nil, maxRejection)
	if err == nil && len(rejection) > 0 {
		err = fmt.Errorf("rejected by the server: %s", rejection)
	}
	return proved, err
}
