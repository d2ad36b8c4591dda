// Package network defines the interface through which an agent opens sockets and
// resolves names.
//
// [System] is the operating system's network. Package memnet provides an in-memory
// network for running whole clusters with injected faults. Both pass the same
// conformance tests, and package lint rejects code that bypasses the interface.
package network

import (
	"context"
	"crypto/tls"
	"net"
	"net/netip"
)

// A Network opens sockets and resolves names. Its methods use the same arguments,
// address types and error types as their counterparts in package net.
type Network interface {
	Listen(network, address string) (net.Listener, error)
	ListenUDP(addr netip.AddrPort) (PacketConn, error)
	DialContext(ctx context.Context, network, address string) (net.Conn, error)
	LookupNetIP(ctx context.Context, network, host string) ([]netip.Addr, error)
}

// A PacketConn is a UDP socket, with the methods of [net.UDPConn] that agents use.
type PacketConn interface {
	net.PacketConn
	ReadFromUDPAddrPort(b []byte) (n int, from netip.AddrPort, err error)
	WriteToUDPAddrPort(b []byte, to netip.AddrPort) (int, error)
	SetReadBuffer(bytes int) error
}

// System is the operating system's network. It returns the standard library's own
// socket types, so it adds no cost to reads and writes.
var System Network = system{}

type system struct{}

// Listen implements Network.
func (system) Listen(network, address string) (net.Listener, error) {
	return net.Listen(network, address)
}

// ListenUDP implements Network.
func (system) ListenUDP(addr netip.AddrPort) (PacketConn, error) {
	c, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(addr))
	if err != nil {
		return nil, err
	}
	return c, nil
}

// DialContext implements Network.
func (system) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, network, address)
}

// LookupNetIP implements Network.
func (system) LookupNetIP(ctx context.Context, network, host string) ([]netip.Addr, error) {
	return net.DefaultResolver.LookupNetIP(ctx, network, host)
}

// DialTLS connects to address over TCP and completes a TLS handshake. Like
// [tls.Dialer], it verifies the host in address unless config names another server.
func DialTLS(ctx context.Context, n Network, address string, config *tls.Config) (*tls.Conn, error) {
	raw, err := n.DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	if config.ServerName == "" {
		config = config.Clone()
		config.ServerName, _, _ = net.SplitHostPort(address) // already validated by the dial
	}
	c := tls.Client(raw, config)
	if err := c.HandshakeContext(ctx); err != nil {
		raw.Close()
		return nil, err
	}
	return c, nil
}
