package probe

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"

	"praetor/catalog"
	"praetor/internal/lib/network"
	"praetor/internal/local"
)

// h2pingCheck sends an HTTP/2 PING frame and waits for its echo. This shows
// whether the server speaks HTTP/2 at all, whatever it serves. A frame is so
// small that this package encodes it itself:
//
//	 0        3      4       5        9
//	+--------+------+-------+--------+---------+
//	| length | type | flags | stream | payload |
//	+--------+------+-------+--------+---------+
//
// Source: RFC 9113, sections 3.4 (preface), 4.1 (frames) and 6.7 (PING).
func (pr prober) h2pingCheck(ctx context.Context, p *local.Probe) (status, output string) {
	if err := pr.h2ping(ctx, p); err != nil {
		return catalog.Critical, fmt.Sprintf("HTTP/2 ping %s: %v", p.Target, err)
	}
	return catalog.Passing, fmt.Sprintf("HTTP/2 ping %s: success", p.Target)
}

// The types of the frames that are sent or understood, and the flag of an echo.
const (
	h2Preface  = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
	h2Settings = 0x4
	h2Ping     = 0x6
	h2GoAway   = 0x7
	h2Ack      = 0x1
)

// pingData is the payload that the server must send back.
const pingData = "praetor?"

const (
	maxFrame  = 16 << 10 // bytes in a frame of a server that has no settings from its client (section 4.2)
	maxFrames = 100      // frames that may arrive before the echo
)

func (pr prober) h2ping(ctx context.Context, p *local.Probe) error {
	conn, err := pr.dialH2(ctx, p)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	hello := appendFrame([]byte(h2Preface), h2Settings, "")
	if _, err := conn.Write(appendFrame(hello, h2Ping, pingData)); err != nil {
		return err
	}
	return awaitEcho(bufio.NewReader(conn))
}

// dialH2 connects. With TLS, it makes sure that the server speaks HTTP/2.
// Without TLS, the client has to assume so (section 3.3).
func (pr prober) dialH2(ctx context.Context, p *local.Probe) (net.Conn, error) {
	if !p.TLS.Use {
		return pr.net.DialContext(ctx, "tcp", p.Target)
	}
	cfg := pr.tlsConfig(p.TLS)
	cfg.NextProtos = []string{"h2"}
	conn, err := network.DialTLS(ctx, pr.net, p.Target, cfg)
	if err != nil {
		return nil, err
	}
	if conn.ConnectionState().NegotiatedProtocol != "h2" {
		conn.Close()
		return nil, errors.New("the server speaks TLS, but no HTTP/2")
	}
	return conn, nil
}

// appendFrame appends a frame that concerns the whole connection: its stream is
// 0, and it has no flags.
func appendFrame(b []byte, kind byte, payload string) []byte {
	b = binary.BigEndian.AppendUint32(b, uint32(len(payload))<<8|uint32(kind))
	b = append(b, 0, 0, 0, 0, 0)
	return append(b, payload...)
}

// awaitEcho reads frames until the echo of the ping arrives. It ignores all
// other frames except GOAWAY, with which the server ends the connection.
func awaitEcho(r io.Reader) error {
	var head [9]byte
	var payload [maxFrame]byte
	for range maxFrames {
		if _, err := io.ReadFull(r, head[:]); err != nil {
			return err
		}
		first := binary.BigEndian.Uint32(head[:4])
		length, kind, flags := first>>8, byte(first), head[4]
		if length > maxFrame {
			return fmt.Errorf("what came is no HTTP/2: it begins with %q", head[:])
		}
		body := payload[:length]
		if _, err := io.ReadFull(r, body); err != nil {
			return err
		}
		switch {
		case kind == h2Ping && flags&h2Ack != 0 && string(body) == pingData:
			return nil
		case kind == h2GoAway:
			return errors.New("the server says good-bye (GOAWAY)")
		}
	}
	return fmt.Errorf("%d frames have come, and none is the echo", maxFrames)
}
