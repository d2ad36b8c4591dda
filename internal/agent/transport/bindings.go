package transport

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"time"

	"praetor/internal/lib/wire"
	"praetor/internal/wan"
)

// maxBindingsSize is the maximum size of an encoded wan.Message, which carries
// bindings. A binding associates a datacenter name with the cluster that owns it; see
// package wan.
const maxBindingsSize = 4 << 20

// ErrNoBindings means that a server accepted the connection and closed it without
// responding, as older releases do.
var ErrNoBindings = errors.New("the server does not exchange bindings; it may run an older release")

// ExchangeBindings sends this server's bindings to another server and returns the other
// server's bindings. Each exchange uses a new connection, so the response comes from
// whichever server currently has the address.
func (d Dialer) ExchangeBindings(ctx context.Context, server netip.AddrPort, m wan.Message) (wan.Message, error) {
	c, err := d.dial(ctx, portBindings, server.String(), dialTimeout)
	if err != nil {
		return wan.Message{}, dialCause(err)
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { c.Close() })()
	var frame []byte
	if err = writeBindings(c, m); err == nil {
		frame, err = wire.ReadFrame(c, nil, maxBindingsSize)
	}
	switch {
	case err == nil:
		return decodeBindings(frame)
	case ctx.Err() != nil:
		return wan.Message{}, context.Cause(ctx)
	}
	return wan.Message{}, ErrNoBindings
}

// ServeBindings sets f as the handler for [Dialer.ExchangeBindings] requests. Call it
// before Run.
func (p *Port) ServeBindings(f func(wan.Message) wan.Message) { p.bindings = f }

func (p *Port) serveBindings(c net.Conn, r io.Reader) error {
	frame, err := wire.ReadFrame(r, nil, maxBindingsSize)
	if err != nil {
		return err
	}
	m, err := decodeBindings(frame)
	if err != nil {
		return err
	}
	m = p.bindings(m)
	c.SetWriteDeadline(time.Now().Add(helloTimeout))
	return writeBindings(c, m)
}

func writeBindings(w io.Writer, m wan.Message) error {
	b, err := json.Marshal(m)
	if err == nil {
		_, err = w.Write(wire.AppendFrame(nil, b))
	}
	return err
}

func decodeBindings(frame []byte) (m wan.Message, err error) {
	if err := json.Unmarshal(frame, &m); err != nil {
		return wan.Message{}, fmt.Errorf("decode bindings: %w", err)
	}
	return m, nil
}
