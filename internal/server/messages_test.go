package server

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"strings"
	"testing"

	"praetor/internal/state"
	"praetor/raft"

	"github.com/google/go-cmp/cmp"
)

var peerBodies = []PeerBody{
	{Raft: &raft.Message{From: "a", To: "b", Cluster: 7, Term: 3, Body: raft.AppendRequest{PrevIndex: 1, PrevTerm: 1, Commit: 1,
		Entries: []raft.Entry{{Index: 2, Term: 3, Data: deleteKey("x")}}}}},
	{Forward: &Forward{ID: 1 << 60, Cmd: []byte("command")}},
	{Reply: &Reply{ID: 5, Code: codeBusy}},
	{Reply: &Reply{ID: 6, Result: state.Result{Index: 9, OK: true}}},
	{Reply: &Reply{ID: 7, Result: state.Result{Index: 9, Err: "refused"}}},
	{Reply: &Reply{ID: 8, Result: state.Result{OK: true, Data: []byte("a report")}}},
	{Report: &Report{Cluster: 1 << 63, Term: 3, Last: raft.Position{Index: 9, Term: 2}, Recovering: true, LostLog: true}},
	{Check: &CheckRequest{
		CheckHeader: CheckHeader{1, 7, 3}, Log: LogRange{4, raft.Position{Index: 9, Term: 2}},
		State:   StateHash{5, raft.Position{Index: 8, Term: 3}, 1 << 63},
		Verdict: differentLog, DiffersAt: 6, WantsCompare: true,
	}},
	{CheckReply: &CheckReply{
		CheckHeader: CheckHeader{1, 7, 3}, Requested: raft.Position{Index: 9, Term: 2}, LogSum: 1 << 62,
		SameLog: []raft.NodeID{"a", "b"}, SameState: []raft.NodeID{"c"},
	}},
}

func TestPeerBodyRoundTrip(t *testing.T) {
	for _, b := range peerBodies {
		got, err := DecodePeer(AppendPeer(nil, b))
		if err != nil {
			t.Errorf("%+v: %v", b, err)
		}
		if d := cmp.Diff(b, got); d != "" {
			t.Error(d)
		}
	}
}

func TestReplyCodeRoundTrip(t *testing.T) {
	for c := range numCodes {
		if got := codeOf(codeErrors[c]); got != c {
			t.Errorf("round trip of code %d = %d", c, got)
		}
	}
	if got := codeOf(errors.New("another")); got != codeLeadershipLost {
		t.Errorf("codeOf(unknown error) = %d, want codeLeadershipLost", got)
	}
}

func FuzzDecodePeer(f *testing.F) {
	for _, b := range peerBodies {
		f.Add(AppendPeer(nil, b))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		if len(b) >= 4 { // without a correct checksum, no mutation would reach a decoder
			b = append(binary.BigEndian.AppendUint32(nil, crc32.Checksum(b[4:], castagnoli)), b[4:]...)
		}
		body, err := DecodePeer(b)
		if err != nil {
			return
		}
		decoded, err := DecodePeer(AppendPeer(nil, body))
		if err != nil {
			t.Fatalf("DecodePeer of an encoded message: %v", err)
		}
		if d := cmp.Diff(body, decoded); d != "" {
			t.Fatal(d)
		}
	})
}

func TestLeaderRejectsUnsupportedCommands(t *testing.T) {
	g := newGroup(t, 1, withExpect(1))
	// A command starts with its level and kind. These have an unsupported level, an
	// unknown kind, and an unknown operation.
	for _, cmd := range [][]byte{{byte(state.NewestLevel) + 1, 1, 0}, {1, 99, 0}, {1, 1, 1, 99}} {
		before := g.leader().View().Index
		resp := g.request(g.leader(), cmd)
		if resp.Err != nil || !strings.Contains(resp.Result.Err, "upgrade") || g.leader().View().Index != before {
			t.Errorf("% x: got %+v, want a rejection that suggests an upgrade", cmd, resp)
		}
	}
}
