package server

import (
	"fmt"
	"time"

	"praetor/internal/lib/wire"
	"praetor/internal/state"
	"praetor/raft"
)

// adminCommand is an operator's command: a write that never enters the log. The leader
// carries it out where it would put another write into the log. So the command
// travels like a write, waits for a leader like a write, and gets exactly one
// answer: when the leadership has moved, when the change of members is
// committed, or when it is certain that nothing happened.
//
//	praetor operator raft remove-peer -id=c, asked at a follower:
//
//	follower                        leader
//	Submit --- forward ---------->  administer: ChangeMembers without c, at 17
//	                                17 is committed and applied
//	Answer <-- reply: OK at 17 ---
//
// The renewal of a session is such a command, too: only the leader knows the
// session's timer. Its ID travels in the place of a server's.
type adminCommand struct {
	op   adminOp
	id   raft.NodeID
	addr string
}

type adminOp byte

const (
	adminTransfer adminOp = 1 // hand the leadership to id; "": the leader chooses
	adminRemove   adminOp = 2 // remove the server with the id or the address
	adminHealth   adminOp = 3 // ask the leader for its Health report
	adminRenew    adminOp = 4 // restart the TTL of the session with the id
)

// The bounds of a server's ID and address in an admin command, in bytes.
const (
	maxAdminID   = 255
	maxAdminAddr = 512
)

// TransferCommand encodes the order to hand the leadership to a voter. For ""
// the leader chooses the voter with the longest log among those that answer.
func TransferCommand(to raft.NodeID) []byte {
	return appendAdmin(adminCommand{op: adminTransfer, id: to})
}

// RemovePeerCommand encodes the order to remove a server from the Raft
// configuration: the one with the ID, or if that is "" the one with the
// address.
func RemovePeerCommand(id raft.NodeID, addr string) []byte {
	return appendAdmin(adminCommand{op: adminRemove, id: id, addr: addr})
}

// removeFailedCommand encodes the order to remove a failed server, unless it is
// back.
func removeFailedCommand(id raft.NodeID) []byte {
	return appendAdmin(adminCommand{op: adminRemove, id: id, addr: ifFailed})
}

// ifFailed takes the place of the address when a server is named by its ID. The
// first release ignores it, and removes a server that is back, too.
const ifFailed = "if failed"

// HealthCommand encodes the question for the leader's Health. DecodeHealth
// reads the Result's Data.
func HealthCommand() []byte { return appendAdmin(adminCommand{op: adminHealth}) }

// RenewCommand encodes the order to restart the TTL of a session. The Result is
// not OK if the session does not exist. Otherwise kv.DecodeSession reads its
// Data.
func RenewCommand(session string) []byte {
	return appendAdmin(adminCommand{op: adminRenew, id: raft.NodeID(session)})
}

// appendAdmin encodes a whole command:
//
//	| level | KindAdmin | op byte | id str | address str |
func appendAdmin(a adminCommand) []byte {
	b := append(state.NewCommandHeader(state.KindAdmin, 64, a.op), byte(a.op))
	return wire.AppendString(wire.AppendString(b, string(a.id)), a.addr)
}

func decodeAdmin(b []byte) (adminCommand, error) {
	r := wire.NewReader(b)
	a := adminCommand{op: adminOp(r.Byte()), id: raft.NodeID(r.String(maxAdminID)), addr: r.String(maxAdminAddr)}
	if a.op < adminTransfer || a.op > adminRenew {
		r.Fail(wire.ErrValue)
	}
	return a, r.Close()
}

// executeAdmin carries an operator's command out. This server leads.
func (s *Server) executeAdmin(now time.Duration, w *write, payload []byte) {
	a, err := decodeAdmin(payload)
	switch {
	case err != nil:
		s.reject(w, "operator's command: %v", err)
	case a.op == adminTransfer:
		s.startTransfer(now, w, a.id)
	case a.op == adminRemove:
		s.removePeer(now, w, a)
	case a.op == adminHealth && s.raft.Committed() < s.raft.ConfigIndex():
		s.hold(w) // a server that the report lacks takes that for its permission to leave
	case a.op == adminHealth:
		s.finish(w, state.Result{OK: true, Data: appendHealth(nil, s.health(now))}, nil)
	case a.op == adminRenew:
		s.renew(w, string(a.id))
	}
}

// reject answers a write that certainly changes nothing.
func (s *Server) reject(w *write, format string, args ...any) {
	s.finish(w, state.Result{Err: fmt.Sprintf(format, args...)}, nil)
}

// hold lets a write wait until it is tried again.
func (s *Server) hold(w *write) { s.writes.waiting = append(s.writes.waiting, w) }
