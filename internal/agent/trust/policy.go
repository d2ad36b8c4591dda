package trust

import (
	"cmp"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"praetor/internal/agent/config"
	"praetor/internal/agent/limit"
	"praetor/internal/agent/pki"
	"praetor/internal/lib/pace"
)

// Policy holds the credentials that an agent presents and its requirements for peers.
// Its methods are safe for concurrent use.
type Policy struct {
	cfg       *config.Config // for the settings that a reload does not change
	lan, wan  Pool
	log       *slog.Logger
	current   atomic.Pointer[settings]
	openConns watchList

	// Handshakes from the addresses of servers do not wait behind those of client agents.
	// They are paced too, because a client agent may have the same address.
	serverHandshakes, agentHandshakes *pace.Lane

	mode atomic.Uint32 // see SetMode

	mu       sync.Mutex
	warnings map[string]*limit.Warning // by message
}

// settings holds the TLS settings and the contents of the files that they name.
type settings struct {
	config.TLS
	https, rpc portCerts
	digest     [sha256.Size]byte // of everything that affects a connection to a server
}

// portCerts holds the certificates for one port.
type portCerts struct {
	cas    []*x509.Certificate
	pool   *x509.CertPool    // built from cas
	own    []tls.Certificate // the agent's certificate; at most one
	chain  pki.Chain         // the chain of own
	ownErr error             // why peers would reject own, as of load time
}

// New loads an agent's certificates and returns its Policy. It returns an error if the
// agent cannot enforce the configuration.
func New(cfg *config.Config, lan, wan Pool, log *slog.Logger) (*Policy, error) {
	p := &Policy{cfg: cfg, lan: lan, wan: wan, log: log, warnings: map[string]*limit.Warning{}}
	p.serverHandshakes, p.agentHandshakes = pace.NewLane(), pace.NewLane()
	p.openConns.conns = map[*watchedConn]struct{}{}
	t := cfg.TLS
	err := p.Reload(t)
	if err != nil && !t.RPC.VerifyIncoming && !t.VerifyOutgoing && !t.AutoEncrypt &&
		!t.ForChecks && len(cfg.HTTPSListen()) == 0 {
		log.Warn("tls: failed to load the certificates; starting without them because no setting requires them", "error", err)
		err = p.Reload(config.TLS{})
	}
	return p, err
}

// Reload reloads the certificates. New connections use them, and open connections are
// checked against them. If Reload returns an error, nothing has changed.
func (p *Policy) Reload(t config.TLS) (err error) {
	s := &settings{TLS: t}
	if s.rpc, err = loadPortCerts(t.RPC); err != nil {
		return err
	}
	if len(p.cfg.HTTPSListen()) > 0 {
		if s.https, err = loadPortCerts(t.HTTPS); err != nil {
			return err
		}
	}
	if err := p.checkEnforceable(s); err != nil {
		return err
	}
	p.verifyOwnCerts(s, time.Now())
	if old := p.current.Load(); old != nil {
		if err := cmp.Or(s.rpc.checkRegression(old.rpc, t.RPC),
			s.https.checkRegression(old.https, t.HTTPS)); err != nil {
			return err
		}
	}
	h := sha256.New()
	fmt.Fprint(h, s.VerifyOutgoing, s.VerifyServerName, s.AutoEncrypt, len(s.rpc.chain))
	for _, c := range slices.Concat(s.rpc.chain, s.rpc.cas) {
		h.Write(c.Raw)
	}
	h.Sum(s.digest[:0])
	p.current.Store(s)
	p.warnAboutSettings(s)
	p.warnAboutExpiry(time.Now())
	return nil
}

// verifyOwnCerts verifies the agent's own certificates as a peer would. For the server
// port, it assumes that peers have the same CAs. HTTPS clients may trust any CA, so for
// that port it checks only the validity period.
func (p *Policy) verifyOwnCerts(s *settings, now time.Time) {
	if certs := &s.rpc; certs.own != nil && certs.cas != nil {
		switch server := p.cfg.Server.Enabled; {
		case server && s.RPC.VerifyIncoming:
			certs.ownErr = pki.VerifyAgent(certs.chain, certs.pool, now)
		case server:
			certs.ownErr = pki.Verify(certs.chain, certs.pool, x509.ExtKeyUsageServerAuth, now)
		case s.VerifyOutgoing:
			certs.ownErr = pki.Verify(certs.chain, certs.pool, x509.ExtKeyUsageClientAuth, now)
		}
	}
	if certs := &s.https; certs.own != nil {
		certs.ownErr = pki.Verify(certs.chain, pki.Pool(certs.chain[0]), x509.ExtKeyUsageAny, now)
	}
}

// checkRegression returns an error if the new certificate fails verification but the
// old one passed. If the old one failed too, the reload is allowed: an agent that
// started with such a certificate may still work, and must be able to reload.
func (certs portCerts) checkRegression(old portCerts, c config.TLSPort) error {
	if certs.ownErr == nil || old.ownErr != nil {
		return nil
	}
	return fmt.Errorf("tls: other agents would reject the certificate %s: %w; replace it, or add its CA to ca_file",
		c.CertFile, certs.ownErr)
}

func loadPortCerts(c config.TLSPort) (certs portCerts, err error) {
	if certs.cas, err = pki.ReadCAs(c.CAFile, c.CAPath); err != nil {
		return certs, fmt.Errorf("tls: ca_file or ca_path: %w", err)
	}
	certs.pool = pki.Pool(certs.cas...)
	if c.HasCertificate() {
		pair, chain, err := pki.ReadPair(c.CertFile, c.KeyFile)
		if err != nil {
			return certs, fmt.Errorf("tls: cert_file and key_file: %w", err)
		}
		certs.own, certs.chain = []tls.Certificate{*pair}, chain
	}
	return certs, nil
}

// checkEnforceable performs the validation that package config cannot, because it needs
// the files or the keyring.
func (p *Policy) checkEnforceable(s *settings) error {
	server := p.cfg.Server.Enabled
	switch {
	case len(p.cfg.HTTPSListen()) > 0 && s.https.own == nil:
		return errors.New("tls: the HTTPS port is open and requires cert_file and key_file; closing it requires a restart")
	case s.AutoEncrypt && !server && !p.HasKey() && s.rpc.own == nil:
		return errors.New("auto_encrypt.tls needs a gossip key: Praetor servers do not issue certificates, so clients authenticate with that key instead; set encrypt on all agents, or set cert_file and key_file on this agent")
	case server && s.VerifyServerName && s.rpc.own != nil:
		if err := s.rpc.chain[0].VerifyHostname(p.serverName()); err != nil {
			return fmt.Errorf("tls: with verify_server_hostname no agent would accept %s: %w; create a server certificate with 'praetor tls cert create -server -dc=%s'",
				s.RPC.CertFile, err, p.cfg.Node.Datacenter)
		}
	}
	return nil
}

// HasKey reports whether the agent has a gossip key. If it does, it must advertise
// [Tag].
func (p *Policy) HasKey() bool { return len(p.lan.Keys()) > 0 }

func (p *Policy) serverName() string { return pki.ServerName(p.cfg.Node.Datacenter, p.cfg.DNS.Domain) }

// HealthCheckConfig returns the TLS configuration for health checks. The caller may
// modify it.
func (p *Policy) HealthCheckConfig() *tls.Config {
	s := p.current.Load()
	if !s.ForChecks {
		return &tls.Config{}
	}
	c := &tls.Config{
		Certificates: s.rpc.own, ServerName: s.CheckName, MinVersion: s.RPC.MinVersion, CipherSuites: s.RPC.Ciphers,
	}
	if s.rpc.cas != nil {
		c.RootCAs = s.rpc.pool
	}
	return c
}
