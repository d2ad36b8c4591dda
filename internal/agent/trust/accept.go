package trust

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"slices"
	"sync"
	"time"

	"praetor/internal/agent/pki"
	"praetor/internal/lib/wire"
)

const (
	startTLS  = 'T'  // first byte of a connection that uses the handshake
	tlsRecord = 0x16 // the first byte that an ordinary TLS client sends

	handshakeTimeout = 5 * time.Second
	maxRejection     = 1024 // bytes
)

// A plaintext-only agent may connect before gossip has announced it. The server polls
// the member list this many times, at this interval, before it rejects the connection.
const (
	gossipPolls        = 20
	gossipPollInterval = 50 * time.Millisecond
)

// placeholderName is the subject of the certificate used by a server that has no
// cert_file. TLS requires a certificate, but no peer trusts this one.
const placeholderName = "Praetor server without a certificate"

var placeholderCert = sync.OnceValues(func() (*tls.Certificate, error) {
	return pki.NewCA(pki.Request{Name: placeholderName})
})

// Accept performs the handshake on a connection to the server port. If the caller is
// admitted, it returns the connection to use for the caller's protocol. That connection
// must eventually be closed; [Policy.Run] closes it if the caller would no longer be
// admitted. Accept logs the reason when it rejects a caller.
func (p *Policy) Accept(raw net.Conn) (net.Conn, Caller, error) {
	w := p.openConns.wrap(raw)
	c, caller, err := p.accept(w)
	if err == nil {
		latest := caller
		w.watch(func(r Rule) error {
			p.assess(&latest)
			return r.Check(latest)
		})
	}
	return c, caller, err
}

func (p *Policy) accept(c net.Conn) (_ net.Conn, caller Caller, err error) {
	c.SetDeadline(time.Now().Add(handshakeTimeout))
	defer c.SetDeadline(time.Time{})
	var first [1]byte
	if _, err := io.ReadFull(c, first[:]); err != nil {
		return nil, caller, err // no warning: TCP health checks do this
	}
	switch first[0] {
	case startTLS:
		paced := p.pace(c)
		defer paced.release()
		s := session{tls.Server(paced, p.serverConfig(paced))}
		if caller, err = p.acceptTLS(s); err != nil {
			p.warn("tls: the server port rejected a caller", "from", c.RemoteAddr(), "reason", err)
		}
		return s, caller, err
	case tlsRecord:
		err = errors.New("the server port is for agents; HTTPS is on ports.https")
		p.warn("tls: the server port rejected an HTTPS client", "from", c.RemoteAddr(), "reason", err)
		return nil, caller, err
	}
	for i := 0; i < gossipPolls && p.Rule().requireKey; i++ {
		time.Sleep(gossipPollInterval)
	}
	caller.Protocol = first[0]
	if err = p.Rule().Check(caller); err != nil {
		p.warn("tls: the server port rejected a plaintext connection", "from", c.RemoteAddr(), "reason", err)
	}
	return c, caller, err
}

// serverConfig returns a configuration that lets every TLS handshake succeed. acceptTLS
// authorizes the caller afterward, when it can send the caller the reason for a
// rejection.
func (p *Policy) serverConfig(paced *pacedConn) *tls.Config {
	c := &tls.Config{
		MinVersion: tls.VersionTLS13, Certificates: p.current.Load().rpc.own,
		ClientAuth: tls.RequestClientCert, SessionTicketsDisabled: true, GetConfigForClient: paced.acquire,
	}
	if c.Certificates == nil {
		c.GetCertificate = func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return placeholderCert() }
	}
	return c
}

func (p *Policy) acceptTLS(s session) (Caller, error) {
	var hello [1 + len(proof{})]byte
	if _, err := io.ReadFull(s, hello[:]); err != nil {
		return Caller{}, err
	}
	b, err := bindingOf(s.Conn)
	if err != nil {
		return Caller{}, err
	}
	caller := Caller{Protocol: hello[0], tls: true}
	caller.presented = peerChain{chain: s.ConnectionState().PeerCertificates, usage: x509.ExtKeyUsageClientAuth}
	var serverProof proof
	if k, ok := b.keyOf(callerLabel, proof(hello[1:]), slices.Concat(p.lan.Keys(), p.wan.Keys())); ok {
		caller.key, serverProof = k, b.prove(serverLabel, k)
	}
	p.assess(&caller)
	rule := p.Rule()
	caller.Foreign = rule.isForeign(caller)
	if err := rule.Check(caller); err != nil {
		reason := []byte(err.Error())
		// the caller is rejected even if this fails
		_, _ = s.Write(wire.AppendFrame(serverProof[:], reason[:min(len(reason), maxRejection)]))
		return caller, err
	}
	_, err = s.Write(wire.AppendFrame(serverProof[:], nil))
	return caller, err
}

// session is a TLS connection between two agents.
type session struct{ *tls.Conn }

// Close closes the connection immediately. tls.Conn.Close first sends an alert, which
// can take seconds if the peer is stuck. The protocols are framed, so they detect
// truncation without the alert.
func (s session) Close() error { return s.NetConn().Close() }
