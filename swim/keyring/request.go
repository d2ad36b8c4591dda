package keyring

import (
	"fmt"

	"praetor/internal/lib/wire"
)

// Op is an operation on a ring.
type Op uint8

const (
	List    Op = iota // return the keys
	Install           // add a key for decryption
	Use               // make an installed key the primary, which encrypts
	Remove            // remove a key, but never the primary
)

var opNames = [...]string{List: "list", Install: "install", Use: "use", Remove: "remove"}

// String returns the operation's name as shown to operators.
func (o Op) String() string {
	if int(o) < len(opNames) {
		return opNames[o]
	}
	return fmt.Sprintf("operation %d", uint8(o))
}

// Request asks a member to list or change its ring. List has no Key.
type Request struct {
	Op  Op
	Key Key
}

// Reply lists the keys in a member's ring after a Request, primary first. If Err is not
// empty, the request was rejected and the ring is unchanged.
type Reply struct {
	Keys []Key
	Err  string
}

// Size limits in bytes: MaxControl for an encoded Request or Reply, maxErrLen for the
// error in a reply, and maxSecretLen for a key.
const (
	MaxControl   = 2048
	maxErrLen    = 1024
	maxSecretLen = 32
)

// AppendRequest appends the encoded form of a request.
func AppendRequest(dst []byte, req Request) []byte {
	return wire.AppendString(append(dst, byte(req.Op)), req.Key.secret)
}

// DecodeRequest is the inverse of AppendRequest.
func DecodeRequest(b []byte) (Request, error) {
	r := wire.NewReader(b)
	req := Request{Op: Op(r.Byte())}
	secret := r.Bytes(maxSecretLen)
	if req.Op > Remove || req.Op == List && len(secret) > 0 {
		r.Fail(fmt.Errorf("%w: %v with a key of %d bytes", wire.ErrValue, req.Op, len(secret)))
	}
	if req.Op != List {
		req.Key = decodeKey(r, secret)
	}
	if err := r.Close(); err != nil {
		return Request{}, fmt.Errorf("keyring: decode request: %w", err)
	}
	return req, nil
}

// AppendReply appends the encoded form of a reply, truncating a long error.
func AppendReply(dst []byte, reply Reply) []byte {
	dst = wire.AppendString(dst, reply.Err[:min(len(reply.Err), maxErrLen)])
	dst = wire.AppendUvarint(dst, uint64(len(reply.Keys)))
	for _, k := range reply.Keys {
		dst = wire.AppendString(dst, k.secret)
	}
	return dst
}

// DecodeReply is the inverse of AppendReply.
func DecodeReply(b []byte) (Reply, error) {
	r := wire.NewReader(b)
	reply := Reply{Err: r.String(maxErrLen)}
	// The shortest key is a length byte and 16 bytes.
	for range r.CountUpTo(1+16, MaxKeys, "keys") {
		reply.Keys = append(reply.Keys, decodeKey(r, r.Bytes(maxSecretLen)))
	}
	if err := r.Close(); err != nil {
		return Reply{}, fmt.Errorf("keyring: decode reply: %w", err)
	}
	return reply, nil
}

func decodeKey(r *wire.Reader, secret []byte) Key {
	k, err := NewKey(secret)
	if err != nil {
		r.Fail(fmt.Errorf("%w: %w", wire.ErrValue, err))
	}
	return k
}
