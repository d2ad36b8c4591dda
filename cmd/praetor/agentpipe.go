package main

import (
	"context"
	"net"
	"net/http"

	"praetor/api/client"
)

// pipe is an in-process listener. Watches and the statsd reporter use it to reach the
// agent's API without a port or a certificate.
type pipe struct {
	conns chan net.Conn
	open  context.Context
	close func()
}

func newPipe() *pipe {
	open, cancel := context.WithCancel(context.Background())
	return &pipe{make(chan net.Conn), open, cancel}
}

// Accept implements net.Listener.
func (p *pipe) Accept() (net.Conn, error) {
	select {
	case c := <-p.conns:
		return c, nil
	case <-p.open.Done():
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (p *pipe) Close() error {
	p.close()
	return nil
}

// Addr implements net.Listener.
func (p *pipe) Addr() net.Addr { return &net.UnixAddr{Net: "pipe", Name: "pipe"} }

func (p *pipe) dial(ctx context.Context, _, _ string) (net.Conn, error) {
	clientConn, serverConn := net.Pipe()
	select {
	case p.conns <- serverConn:
		return clientConn, nil
	case <-p.open.Done():
		return nil, net.ErrClosed
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// clientConfig returns the configuration for a client that connects through the pipe.
func (p *pipe) clientConfig() client.Config {
	return client.Config{
		Address:    "unix://pipe",
		HTTPClient: &http.Client{Transport: &http.Transport{DialContext: p.dial, DisableCompression: true}},
	}
}
