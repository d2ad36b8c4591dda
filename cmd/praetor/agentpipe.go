package main

import (
	"context"
	"net"
	"net/http"

	"praetor/api/client"
)

// pipeListener is an in-process listener. Watches and the statsd reporter use it to
// reach the agent's API without a port or a certificate.
type pipeListener struct {
	conns  chan net.Conn
	ctx    context.Context // canceled by Close
	cancel func()
}

func newPipeListener() *pipeListener {
	ctx, cancel := context.WithCancel(context.Background())
	return &pipeListener{make(chan net.Conn), ctx, cancel}
}

// Accept implements net.Listener.
func (p *pipeListener) Accept() (net.Conn, error) {
	select {
	case c := <-p.conns:
		return c, nil
	case <-p.ctx.Done():
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (p *pipeListener) Close() error {
	p.cancel()
	return nil
}

// Addr implements net.Listener.
func (p *pipeListener) Addr() net.Addr { return &net.UnixAddr{Net: "pipe", Name: "pipe"} }

func (p *pipeListener) dial(ctx context.Context, _, _ string) (net.Conn, error) {
	clientConn, serverConn := net.Pipe()
	select {
	case p.conns <- serverConn:
		return clientConn, nil
	case <-p.ctx.Done():
		return nil, net.ErrClosed
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// clientConfig returns the configuration for a client that connects through the pipe.
func (p *pipeListener) clientConfig() client.Config {
	return client.Config{
		Address:    "unix://pipe",
		HTTPClient: &http.Client{Transport: &http.Transport{DialContext: p.dial, DisableCompression: true}},
	}
}
