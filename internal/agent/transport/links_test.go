package transport

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"log/slog"
	"net"
	"testing"

	"praetor/internal/lib/wire"
	"praetor/internal/server"
	"praetor/raft"
)

// A newer server may send message types that this one does not know. They must not
// break the connection.
func TestUnknownPeerMessagesAreSkipped(t *testing.T) {
	known := server.AppendPeer(nil, server.PeerBody{Forward: &server.Forward{ID: 7}})
	vote := server.AppendPeer(nil, server.PeerBody{Raft: &raft.Message{Body: raft.VoteResponse{}}})
	// patch sets the byte at offset n after the checksum, and recomputes the checksum.
	patch := func(b []byte, n int, value byte) []byte {
		b = bytes.Clone(b)
		b[4+n] = value
		binary.BigEndian.PutUint32(b, crc32.Checksum(b[4:], crc32.MakeTable(crc32.Castagnoli)))
		return b
	}
	for _, c := range []struct {
		name    string
		message []byte
		skipped bool
	}{
		{"unknown message type", patch(known, 0, 99), true},
		{"unknown Raft message version", patch(vote, 1, 99), true},
		{"unknown Raft message type", patch(vote, 2, 99), true},
		{"corrupt message", append(bytes.Clone(known), 1), false},
	} {
		sent := wire.AppendFrame(nil, []byte("id-1"))
		for _, m := range [][]byte{c.message, known} {
			sent = wire.AppendFrame(sent, m)
		}
		received := 0
		p := Port{log: slog.New(slog.DiscardHandler), receive: func(context.Context, raft.NodeID, server.PeerBody) error {
			received++
			return nil
		}}
		near, far := net.Pipe()
		err := p.servePeer(t.Context(), near, bufio.NewReader(bytes.NewReader(sent)))
		near.Close()
		far.Close()
		if skipped := errors.Is(err, io.EOF) && received == 1; skipped != c.skipped {
			t.Errorf("%s: unexpected result: received %d messages, error %v", c.name, received, err)
		}
	}
}
