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
	"praetor/internal/localcatalog"
)

// h2pingCheck sends an HTTP/2 PING frame and waits for its echo. This shows that the
// server speaks HTTP/2, regardless of what it serves. Frames are simple enough to
// encode by hand:
//
//	 0        3      4       5        9
//	+--------+------+-------+--------+---------+
//	| length | type | flags | stream | payload |
//	+--------+------+-------+--------+---------+
//
// Source: RFC 9113, sections 3.4 (preface), 4.1 (frames) and 6.7 (PING).
func (pr prober) h2pingCheck(ctx context.Context, p *localcatalog.Probe) (status, output string) {
	if err := pr.h2ping(ctx, p); err != nil {
		return catalog.Critical, fmt.Sprintf("HTTP/2 ping %s: %v", p.Target, err)
	}
	return catalog.Passing, fmt.Sprintf("HTTP/2 ping %s: success", p.Target)
}

// The connection preface, the frame types used here, and the ACK flag that marks an
// echo.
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
	maxFrameSize        = 16 << 10 // default maximum frame size in bytes (section 4.2)
	maxFramesBeforeEcho = 100      // frames that may arrive before the echo
)

func (pr prober) h2ping(ctx context.Context, p *localcatalog.Probe) error {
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

// dialH2 connects to the target. With TLS, it verifies that the server negotiates
// HTTP/2. Without TLS, the client must assume HTTP/2 support (section 3.3).
func (pr prober) dialH2(ctx context.Context, p *localcatalog.Probe) (net.Conn, error) {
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
		return nil, errors.New("the server supports TLS but not HTTP/2")
	}
	return conn, nil
}

// appendFrame appends a connection-level frame, which has stream ID 0 and no flags.
func appendFrame(b []byte, kind byte, payload string) []byte {
	b = binary.BigEndian.AppendUint32(b, uint32(len(payload))<<8|uint32(kind))
	b = append(b, 0, 0, 0, 0, 0)
	return append(b, payload...)
}

// awaitEcho reads frames until the echo of the ping arrives. It ignores all other
// frames except GOAWAY, which means that the server is closing the connection.
func awaitEcho(r io.Reader) error {
	var header [9]byte
	var payload [maxFrameSize]byte
	for range maxFramesBeforeEcho {
		if _, err := io.ReadFull(r, header[:]); err != nil {
			return err
		}
		first := binary.BigEndian.Uint32(header[:4])
		length, kind, flags := first>>8, byte(first), header[4]
		if length > maxFrameSize {
			return fmt.Errorf("response is not HTTP/2: it starts with %q", header[:])
		}
		body := payload[:length]
		if _, err := io.ReadFull(r, body); err != nil {
			return err
		}
		switch {
		case kind == h2Ping && flags&h2Ack != 0 && string(body) == pingData:
			return nil
		case kind == h2GoAway:
			return errors.New("the server closed the connection (GOAWAY)")
		}
	}
	return fmt.Errorf("received %d frames without a PING acknowledgment", maxFramesBeforeEcho)
}
