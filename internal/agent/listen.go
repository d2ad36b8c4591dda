package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"net/netip"
	"os"
	"os/user"
	"strconv"
	"syscall"
	"time"

	"praetor/api"
	"praetor/internal/agent/config"
	"praetor/internal/agent/federation"
	"praetor/internal/agent/gossip"
	"praetor/internal/agent/limit"
	"praetor/internal/lib/gather"
	"praetor/internal/lib/network"
)

// listeners holds the agent's open ports. They are all opened before anything runs, so
// if a port is in use, the agent exits before any other agent learns of it.
type listeners struct {
	gossip *gossip.Port
	wan    *gossip.Port // nil on a client, or if disabled
	server net.Listener // nil on a client
	http   []net.Listener
	dns    []dnsSockets
}

// dnsSockets are the two sockets of one DNS address.
type dnsSockets struct {
	tcp net.Listener
	udp net.PacketConn
}

func (ls *listeners) open(a *Agent) (err error) {
	gossipAddr := func(ip netip.Addr, port int) netip.AddrPort {
		return netip.AddrPortFrom(cmp.Or(ip, a.cfg.Addresses.Bind), uint16(port))
	}
	addr := gossipAddr(a.cfg.Addresses.SerfLAN, a.cfg.Ports.SerfLAN)
	if ls.gossip, err = gossip.Listen(a.opts.Network, addr, a.gossipGuard, a.log); err != nil {
		return listenError("gossip", addr, "-serf-lan-port", err)
	}
	if a.cfg.Server.Enabled && a.cfg.Ports.SerfWAN > 0 {
		guard, err := a.gossipGuard.NewSibling(a.encryptionConfig(federation.Label), a.log)
		if err != nil {
			return err
		}
		addr := gossipAddr(a.cfg.Addresses.SerfWAN, a.cfg.Ports.SerfWAN)
		if ls.wan, err = gossip.Listen(a.opts.Network, addr, guard, a.log.With("pool", "wan")); err != nil {
			return listenError("WAN gossip", addr, "-serf-wan-port", err)
		}
	}
	if a.cfg.Server.Enabled {
		addr := netip.AddrPortFrom(a.cfg.Addresses.Bind, uint16(a.cfg.Ports.Server))
		if ls.server, err = a.opts.Network.Listen("tcp", addr.String()); err != nil {
			return listenError("server", addr, "-server-port", err)
		}
	}
	if err := ls.openHTTP(a); err != nil {
		return err
	}
	return ls.openDNS(a)
}

func (ls *listeners) openHTTP(a *Agent) error {
	files := limit.SystemFiles()
	slots := make(chan struct{}, files.HTTPConns(a.cfg.Server.Enabled))
	if files < limit.LowFileLimit {
		a.log.Warn("agent: the open file limit is low, which restricts the number of connections; raise it with ulimit -n or LimitNOFILE=",
			"files", int(files), "http_connections", cap(slots))
	}
	for _, addr := range a.cfg.HTTPListen() {
		l, err := a.opts.Network.Listen("tcp", addr.String())
		if err != nil {
			return listenError("HTTP", addr, "-http-port", err)
		}
		ls.http = append(ls.http,
			gather.Listener(a.trust.HTTPListener(limit.PerClient(l, a.connsPerClient, slots, a.log.Warn))))
	}
	for _, addr := range a.cfg.HTTPSListen() {
		l, err := a.opts.Network.Listen("tcp", addr.String())
		if err != nil {
			return listenError("HTTPS", addr, "-https-port", err)
		}
		ls.http = append(ls.http, a.trust.HTTPSListener(limit.PerClient(l, a.connsPerClient, slots, a.log.Warn)))
	}
	for _, path := range a.cfg.Sockets.HTTP {
		l, err := listenUnix(a.opts.Network, path, a.cfg.Sockets)
		if err != nil {
			return err
		}
		ls.http = append(ls.http, limit.PerClient(l, a.connsPerClient, slots, a.log.Warn))
	}
	return nil
}

func (ls *listeners) openDNS(a *Agent) error {
	for _, addr := range a.cfg.DNSListen() {
		tcp, err := a.opts.Network.Listen("tcp", addr.String())
		if err != nil {
			return listenError("DNS", addr, "-dns-port", err)
		}
		udp, err := a.opts.Network.ListenUDP(addr)
		if err != nil {
			tcp.Close()
			return listenError("DNS", addr, "-dns-port", err)
		}
		ls.dns = append(ls.dns, dnsSockets{tcp, udp})
	}
	return nil
}

// listenError returns an error that says which port could not be opened and how to fix
// it.
func listenError(purpose string, addr netip.AddrPort, flag string, err error) error {
	if errors.Is(err, syscall.EADDRINUSE) {
		return fmt.Errorf("listen for %s on %v: the port is in use by another process; stop it, or choose another port with %s",
			purpose, addr, flag)
	}
	if errors.Is(err, syscall.EADDRNOTAVAIL) {
		return fmt.Errorf("listen for %s on %v: this machine does not have that address; choose a local address with -bind or -client",
			purpose, addr)
	}
	return fmt.Errorf("listen for %s on %v: %w", purpose, addr, err)
}

func (ls *listeners) close() {
	for _, g := range []*gossip.Port{ls.gossip, ls.wan} {
		if g != nil {
			g.Close()
		}
	}
	if ls.server != nil {
		ls.server.Close()
	}
	for _, l := range ls.http {
		l.Close()
	}
	for _, s := range ls.dns {
		s.tcp.Close()
		s.udp.Close()
	}
}

func (a *Agent) serveHTTP(ctx context.Context, ls *listeners) {
	unblocked := a.cfg.HTTP
	unblocked.BlockedEndpoints = nil
	a.own = a.userHandler(unblocked)
	h := a.userHandler(a.cfg.HTTP)
	for _, l := range ls.http {
		s := api.NewServer(ctx, h)
		s.MaxHeaderBytes = a.cfg.HTTP.MaxHeaderBytes
		s.ErrorLog = a.trust.ErrorLog()
		a.http = append(a.http, s)
		a.spawn(func() {
			if err := s.Serve(l); !errors.Is(err, http.ErrServerClosed) {
				a.fail(fmt.Errorf("HTTP on %v: %w", l.Addr(), err))
			}
		})
	}
}

// rateLimits converts the configured request rate limits to api.Rates.
func rateLimits(r config.Rate) api.Rates {
	if r.Mode == "disabled" {
		return api.Rates{}
	}
	return api.Rates{Read: max(0, r.Read), Write: max(0, r.Write), Count: r.Mode == "permissive"}
}

// listenUnix listens on a Unix socket. An existing socket that accepts no connections
// is left over from a crashed agent and is replaced. Any other file at path is left
// alone and causes an error.
func listenUnix(n network.Network, path string, s config.Sockets) (net.Listener, error) {
	l, err := bindSocket(n, path)
	if err == nil {
		if err = setSocketPermissions(path, s); err == nil {
			return l, nil
		}
		l.Close() // also removes the file
	}
	return nil, fmt.Errorf("listen for HTTP on unix://%s: %w", path, err)
}

var errNotSocket = errors.New("the path exists and is not a socket; remove the file, or choose another path")

func bindSocket(n network.Network, path string) (net.Listener, error) {
	info, err := os.Lstat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return nil, err
	case info.Mode().Type() != fs.ModeSocket:
		return nil, errNotSocket
	default:
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		if c, err := n.DialContext(ctx, "unix", path); err == nil {
			c.Close()
			return nil, errors.New("another process is listening on this socket; stop it, or choose another path")
		}
		if err := os.Remove(path); err != nil {
			return nil, err
		}
	}
	return n.Listen("unix", path)
}

// socketOwner returns the user and group IDs that should own the sockets.
func socketOwner(s config.Sockets) (uid, gid int, err error) {
	uid, err = ownerID(s.User, func(name string) (string, error) {
		u, err := user.Lookup(name)
		if err != nil {
			return "", fmt.Errorf("unix_sockets.user: %w", err)
		}
		return u.Uid, nil
	})
	if err != nil {
		return 0, 0, err
	}
	gid, err = ownerID(s.Group, func(name string) (string, error) {
		g, err := user.LookupGroup(name)
		if err != nil {
			return "", fmt.Errorf("unix_sockets.group: %w", err)
		}
		return g.Gid, nil
	})
	return uid, gid, err
}

// setSocketPermissions sets a socket's owner and mode.
func setSocketPermissions(path string, s config.Sockets) error {
	uid, gid, err := socketOwner(s)
	if err != nil {
		return err
	}
	if err := os.Chown(path, uid, gid); err != nil {
		return err
	}
	if s.Mode == 0 {
		return nil
	}
	return os.Chmod(path, s.Mode)
}

// ownerID resolves a user or group, given by number or by name, to its ID. For "" it
// returns -1, which tells os.Chown to leave the owner unchanged.
func ownerID(nameOrID string, lookup func(name string) (string, error)) (int, error) {
	if nameOrID == "" {
		return -1, nil
	}
	if n, err := strconv.Atoi(nameOrID); err == nil {
		return n, nil
	}
	id, err := lookup(nameOrID)
	if err != nil {
		return 0, err
	}
	return strconv.Atoi(id)
}
