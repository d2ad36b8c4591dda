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

// A newer server may send messages that this one does not know. They must not
// break the connection.
func TestUnknownPeerMessagesAreSkipped(t *testing.T) {
	known := server.AppendPeer(nil, server.PeerBody{Forward: &server.Forward{ID: 7}})
	vote := server.AppendPeer(nil, server.PeerBody{Raft: &raft.Message{Body: raft.VoteResponse{}}})
	// change sets the byte behind the checksum and n others, and makes that
	// right.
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
		{"another kind", patch(known, 0, 99), true},
		{"another version of Raft's messages", patch(vote, 1, 99), true},
		{"another kind of Raft's messages", patch(vote, 2, 99), true},
		{"a damaged one", append(bytes.Clone(known), 1), false},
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
			t.Errorf("%s: %d messages were received: %v", c.name, received, err)
		}
	}
}
