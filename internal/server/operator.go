package server

import (
	"fmt"
	"time"

	"praetor/internal/lib/wire"
	"praetor/internal/state"
	"praetor/raft"
)

// An adminCommand is an operator's command that the leader executes instead of
// appending it to the log. Like any write, it waits for a leader, is forwarded, and
// gets exactly one response. The response is sent when leadership has moved, when the
// membership change is committed, or when it is certain that the command had no effect.
//
//	praetor operator raft remove-peer -id=c, sent to a follower:
//
//	follower                        leader
//	Submit --- forward ---------->  executeAdmin: ChangeMembers without c, at 17
//	                                17 is committed and applied
//	Response <-- reply: OK at 17 -
//
// A session renewal is also an admin command, because only the leader has the session's
// timer. In that case id is the session ID.
type adminCommand struct {
	op   adminOp
	id   raft.NodeID
	addr string
}

type adminOp byte

const (
	adminTransfer adminOp = 1 // transfer leadership to id; if id is "", the leader chooses
	adminRemove   adminOp = 2 // remove the server with the given ID or address
	adminHealth   adminOp = 3 // return the leader's Health report
	adminRenew    adminOp = 4 // restart the TTL of session id
)

// Maximum lengths of the ID and address in an admin command, in bytes.
const (
	maxAdminIDLen   = 255
	maxAdminAddrLen = 512
)

// TransferCommand encodes a command that transfers leadership to a voter. If to is "",
// the leader chooses the responsive voter with the longest log.
func TransferCommand(to raft.NodeID) []byte {
	return encodeAdmin(adminCommand{op: adminTransfer, id: to})
}

// RemovePeerCommand encodes a command that removes a server from the Raft
// configuration. The server is identified by id, or by addr if id is "".
func RemovePeerCommand(id raft.NodeID, addr string) []byte {
	return encodeAdmin(adminCommand{op: adminRemove, id: id, addr: addr})
}

// removeFailedCommand encodes a command that removes a server unless it has recovered
// from its failure.
func removeFailedCommand(id raft.NodeID) []byte {
	return encodeAdmin(adminCommand{op: adminRemove, id: id, addr: addrIfFailed})
}

// addrIfFailed is sent in the address field to make a removal by ID conditional. The first
// release ignores it and removes the server even if it has recovered.
const addrIfFailed = "if failed"

// HealthCommand encodes a request for the leader's Health report. Use DecodeHealth to
// decode the Data of the Result.
func HealthCommand() []byte { return encodeAdmin(adminCommand{op: adminHealth}) }

// RenewCommand encodes a command that restarts the TTL of a session. The Result is not
// OK if the session does not exist. Otherwise, use kv.DecodeSession to decode its Data.
func RenewCommand(session string) []byte {
	return encodeAdmin(adminCommand{op: adminRenew, id: raft.NodeID(session)})
}

// encodeAdmin encodes an admin command, including the command header:
//
//	| level | KindAdmin | op byte | id str | address str |
func encodeAdmin(a adminCommand) []byte {
	b := append(state.NewCommandHeader(state.KindAdmin, 64, a.op), byte(a.op))
	return wire.AppendString(wire.AppendString(b, string(a.id)), a.addr)
}

func decodeAdmin(b []byte) (adminCommand, error) {
	r := wire.NewReader(b)
	a := adminCommand{op: adminOp(r.Byte()), id: raft.NodeID(r.String(maxAdminIDLen)), addr: r.String(maxAdminAddrLen)}
	if a.op < adminTransfer || a.op > adminRenew {
		r.Fail(wire.ErrValue)
	}
	return a, r.Close()
}

// executeAdmin executes an admin command. This server must be the leader.
func (s *Server) executeAdmin(now time.Duration, w *write, payload []byte) {
	a, err := decodeAdmin(payload)
	switch {
	case err != nil:
		s.reject(w, "decode admin command: %v", err)
	case a.op == adminTransfer:
		s.startTransfer(now, w, a.id)
	case a.op == adminRemove:
		s.removePeer(now, w, a)
	case a.op == adminHealth && s.raft.Committed() < s.raft.ConfigIndex():
		s.queueForRetry(w) // a server whose removal is uncommitted must not conclude that it may leave
	case a.op == adminHealth:
		s.finish(w, state.Result{OK: true, Data: appendHealth(nil, s.health(now))}, nil)
	case a.op == adminRenew:
		s.renew(w, string(a.id))
	}
}

// reject fails a write that is guaranteed to have had no effect.
func (s *Server) reject(w *write, format string, args ...any) {
	s.finish(w, state.Result{Err: fmt.Sprintf(format, args...)}, nil)
}

// queueForRetry queues a write to be retried later.
func (s *Server) queueForRetry(w *write) { s.writes.waiting = append(s.writes.waiting, w) }
