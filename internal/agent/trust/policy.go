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
)

// Policy is what one agent shows to others and demands of them. Its methods are
// safe for concurrent use.
type Policy struct {
	cfg      *config.Config // for the settings that a reload does not change
	lan, wan Pool
	log      *slog.Logger
	current  atomic.Pointer[settings]
	open     watchList

	peerDemands atomic.Value // a string; see SetPeerDemands

	mu       sync.Mutex
	warnings map[string]*limit.Warning // by message
}

// settings are the TLS settings with the contents of their files.
type settings struct {
	config.TLS
	https, rpc portCerts
	digest     [sha256.Size]byte // of all that affects a connection to a server
}

// portCerts has the certificates for one port.
type portCerts struct {
	cas    []*x509.Certificate
	pool   *x509.CertPool    // of cas
	own    []tls.Certificate // one or none
	chain  pki.Chain         // of own
	ownErr error             // why others would reject own, as of the time when it was read
}

// New reads the certificates of an agent. It returns an error if the agent
// cannot enforce what the configuration asks for.
func New(cfg *config.Config, lan, wan Pool, log *slog.Logger) (*Policy, error) {
	p := &Policy{cfg: cfg, lan: lan, wan: wan, log: log, warnings: map[string]*limit.Warning{}}
	p.open.conns = map[*watchedConn]struct{}{}
	t := cfg.TLS
	err := p.Reload(t)
	if err != nil && !t.RPC.VerifyIncoming && !t.VerifyOutgoing && !t.AutoEncrypt && !t.ForChecks && len(cfg.HTTPSListen()) == 0 {
		log.Warn("tls: the agent starts without its certificates, because no setting needs them", "error", err)
		err = p.Reload(config.TLS{})
	}
	return p, err
}

// Reload reads the certificates again. New connections use them, and open
// ones are checked against them. After an error, nothing has changed.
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
		if err := cmp.Or(s.rpc.checkRegression(old.rpc, t.RPC), s.https.checkRegression(old.https, t.HTTPS)); err != nil {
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

// verifyOwnCerts checks the agent's own certificates as the other end would. For the
// server port it assumes that the others have the same CAs. Callers of the HTTPS
// port may trust any CA, so there it checks only the dates.
func (p *Policy) verifyOwnCerts(s *settings, now time.Time) {
	if f := &s.rpc; f.own != nil && f.cas != nil {
		switch server := p.cfg.Server.Enabled; {
		case server && s.RPC.VerifyIncoming:
			f.ownErr = pki.VerifyAgent(f.chain, f.pool, now)
		case server:
			f.ownErr = pki.Verify(f.chain, f.pool, x509.ExtKeyUsageServerAuth, now)
		case s.VerifyOutgoing:
			f.ownErr = pki.Verify(f.chain, f.pool, x509.ExtKeyUsageClientAuth, now)
		}
	}
	if f := &s.https; f.own != nil {
		f.ownErr = pki.Verify(f.chain, pki.Pool(f.chain[0]), x509.ExtKeyUsageAny, now)
	}
}

// checkRegression returns an error if f has a flaw and old had none. An agent that was
// started with a flaw may work nevertheless, and must be able to reload.
func (f portCerts) checkRegression(old portCerts, c config.TLSPort) error {
	if f.ownErr == nil || old.ownErr != nil {
		return nil
	}
	return fmt.Errorf("tls: others would reject the certificate %s: %w; replace it, or add its CA to ca_file", c.CertFile, f.ownErr)
}

func loadPortCerts(c config.TLSPort) (f portCerts, err error) {
	if f.cas, err = pki.ReadCAs(c.CAFile, c.CAPath); err != nil {
		return f, fmt.Errorf("tls: ca_file or ca_path: %w", err)
	}
	f.pool = pki.Pool(f.cas...)
	if c.HasCertificate() {
		pair, chain, err := pki.ReadPair(c.CertFile, c.KeyFile)
		if err != nil {
			return f, fmt.Errorf("tls: cert_file and key_file: %w", err)
		}
		f.own, f.chain = []tls.Certificate{*pair}, chain
	}
	return f, nil
}

// checkEnforceable makes the checks that package config cannot make, because they
// need the files or the keyring.
func (p *Policy) checkEnforceable(s *settings) error {
	server := p.cfg.Server.Enabled
	switch {
	case len(p.cfg.HTTPSListen()) > 0 && s.https.own == nil:
		return errors.New("tls: the HTTPS port is open and needs cert_file and key_file; closing it needs a restart")
	case s.AutoEncrypt && !server && !p.HasKey() && s.rpc.own == nil:
		return errors.New("auto_encrypt.tls needs a gossip key: the servers issue no certificates here, a client proves that it has the key instead. Set encrypt on all agents, or give this one cert_file and key_file")
	case server && s.VerifyServerName && s.rpc.own != nil:
		if err := s.rpc.chain[0].VerifyHostname(p.serverName()); err != nil {
			return fmt.Errorf("tls: with verify_server_hostname no agent would accept %s: %w; make one with 'praetor tls cert create -server -dc=%s'",
				s.RPC.CertFile, err, p.cfg.Node.Datacenter)
		}
	}
	return nil
}

// HasKey reports whether the agent has a gossip key. If so, it must gossip [Tag].
func (p *Policy) HasKey() bool { return len(p.lan.Keys()) > 0 }

func (p *Policy) serverName() string { return pki.ServerName(p.cfg.Node.Datacenter, p.cfg.DNS.Domain) }

// ForChecks returns the settings with which a health check connects. The caller
// may change them.
func (p *Policy) ForChecks() *tls.Config {
	s := p.current.Load()
	if !s.ForChecks {
		return &tls.Config{}
	}
	c := &tls.Config{Certificates: s.rpc.own, ServerName: s.CheckName, MinVersion: s.RPC.MinVersion, CipherSuites: s.RPC.Ciphers}
	if s.rpc.cas != nil {
		c.RootCAs = s.rpc.pool
	}
	return c
}
