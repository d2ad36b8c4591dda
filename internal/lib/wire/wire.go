// Package wire encodes and decodes the primitives of Praetor's binary formats: varints,
// length-prefixed strings and byte slices, and frames on a stream.
//
// Encoders build a byte slice with the Append functions. Decoders use a [Reader], which
// never panics and validates every length before allocating memory. A Reader retains
// its first error, so a decoder can read all fields and check for an error once:
//
//	r := wire.NewReader(b)
//	name, port := r.String(255), r.Uvarint()
//	if err := r.Close(); err != nil {
//		return err // too short, too long, or extra bytes at the end
//	}
//
// A frame is a four-byte big-endian length followed by that many bytes:
//
//	 0               4
//	+---------------+---------------- ... ---+
//	| length (u32)  | payload                |
//	+---------------+---------------- ... ---+
package wire

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
)

// Decoding errors from a Reader or ReadFrame wrap one of these.
var (
	ErrShort    = errors.New("wire: message is truncated")
	ErrTooLong  = errors.New("wire: field is longer than allowed")
	ErrTrailing = errors.New("wire: bytes left over after the message")
	ErrValue    = errors.New("wire: value is not allowed here")
	// ErrNewer indicates a version or message kind that the reader does not know. The
	// message itself is not corrupt.
	ErrNewer = errors.New("wire: written by a newer version")
)

// AppendUvarint appends v as a varint of 1 to 10 bytes.
func AppendUvarint(dst []byte, v uint64) []byte { return binary.AppendUvarint(dst, v) }

// AppendUvarints appends each value as a varint.
func AppendUvarints(dst []byte, values ...uint64) []byte {
	for _, v := range values {
		dst = binary.AppendUvarint(dst, v)
	}
	return dst
}

// AppendVarint appends v in zigzag encoding, which keeps small negative numbers short.
func AppendVarint(dst []byte, v int64) []byte { return binary.AppendVarint(dst, v) }

// AppendBool appends one byte, 0 or 1.
func AppendBool(dst []byte, v bool) []byte {
	if v {
		return append(dst, 1)
	}
	return append(dst, 0)
}

// AppendString appends the length of s as a uvarint, then its bytes.
func AppendString(dst []byte, s string) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(s))), s...)
}

// AppendBytes appends the length of b as a uvarint, then its bytes.
func AppendBytes(dst, b []byte) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(b))), b...)
}

// A Reader decodes a message sequentially. After the first error, every read returns a
// zero value.
type Reader struct {
	b   []byte
	err error
}

// NewReader returns a Reader that reads from b. It retains b but never modifies it.
func NewReader(b []byte) *Reader { return &Reader{b: b} }

// Fail sets the Reader's error unless it already has one. Decoders call it when they
// read an invalid value.
func (r *Reader) Fail(err error) {
	if r.err == nil {
		r.err, r.b = err, nil
	}
}

// Err returns the first error, or nil.
func (r *Reader) Err() error { return r.err }

// Len returns the number of unread bytes.
func (r *Reader) Len() int { return len(r.b) }

// Close returns the first error, or ErrTrailing if there are unread bytes.
func (r *Reader) Close() error {
	if r.err == nil && len(r.b) > 0 {
		r.err = fmt.Errorf("%w: %d", ErrTrailing, len(r.b))
	}
	return r.err
}

// Byte reads one byte.
func (r *Reader) Byte() byte {
	if len(r.b) == 0 {
		r.Fail(ErrShort)
		return 0
	}
	c := r.b[0]
	r.b = r.b[1:]
	return c
}

// Bool reads one byte that must be 0 or 1.
func (r *Reader) Bool() bool {
	switch r.Byte() {
	case 0:
		return false
	case 1:
		return true
	}
	r.Fail(fmt.Errorf("%w: boolean is neither 0 nor 1", ErrValue))
	return false
}

// Uvarint reads an unsigned varint.
func (r *Reader) Uvarint() uint64 {
	v, n := binary.Uvarint(r.b)
	// advance returns 0 on error, which zeroes the result.
	return v * uint64(r.advance(n))
}

// Varint reads a zig-zag varint.
func (r *Reader) Varint() int64 {
	v, n := binary.Varint(r.b)
	return v * int64(r.advance(n))
}

// advance consumes a varint whose length n was returned by encoding/binary. It returns
// 1 on success; otherwise it records an error and returns 0.
func (r *Reader) advance(n int) int {
	switch {
	case n > 0:
		r.b = r.b[n:]
		return 1
	case n == 0:
		r.Fail(ErrShort)
	default:
		r.Fail(fmt.Errorf("%w: varint overflows 64 bits", ErrValue))
	}
	return 0
}

// Count reads the number of elements that follow, each at least size bytes long. It
// fails if the remaining input is too short to hold them, so the result is safe to use
// as an allocation size.
func (r *Reader) Count(size int) int {
	n := r.Uvarint()
	if n > uint64(len(r.b)/max(size, 1)) {
		r.Fail(fmt.Errorf("%w: %d elements in %d bytes", ErrShort, n, len(r.b)))
		return 0
	}
	return int(n)
}

// CountUpTo is like Count, but also fails if there are more than limit elements. noun
// names them in the error.
func (r *Reader) CountUpTo(size, limit int, noun string) int {
	n := r.Count(size)
	if n > limit {
		r.Fail(fmt.Errorf("%w: %d %s, limit is %d", ErrTooLong, n, noun, limit))
		return 0
	}
	return n
}

// Bytes reads a length-prefixed byte slice of at most limit bytes. The slice
// shares memory with the message; clone it to keep it longer.
func (r *Reader) Bytes(limit int) []byte {
	n := r.Uvarint()
	if n > uint64(limit) {
		r.Fail(fmt.Errorf("%w: %d bytes, at most %d", ErrTooLong, n, limit))
		return nil
	}
	return r.Next(int(n))
}

// String reads a length-prefixed string of at most limit bytes.
func (r *Reader) String(limit int) string { return string(r.Bytes(limit)) }

// Next reads exactly n bytes, without a length prefix. They share memory with the
// message.
func (r *Reader) Next(n int) []byte {
	if n < 0 || n > len(r.b) {
		r.Fail(ErrShort)
		return nil
	}
	b := r.b[:n:n]
	r.b = r.b[n:]
	return b
}

// frameHeaderSize is the size of a frame's length prefix.
const frameHeaderSize = 4

// AppendFrame appends payload as one frame.
func AppendFrame(dst, payload []byte) []byte {
	return append(binary.BigEndian.AppendUint32(dst, uint32(len(payload))), payload...)
}

// ReadFrame reads one frame of at most limit bytes and returns its payload, reusing buf
// if it is large enough. The error is io.EOF only if the stream ends at a frame
// boundary.
func ReadFrame(src io.Reader, buf []byte, limit int) ([]byte, error) {
	var head [frameHeaderSize]byte
	if _, err := io.ReadFull(src, head[:]); err != nil {
		return nil, err
	}
	n := binary.BigEndian.Uint32(head[:])
	if uint64(n) > uint64(limit) {
		return nil, fmt.Errorf("%w: frame of %d bytes, at most %d", ErrTooLong, n, limit)
	}
	return ReadIncremental(src, buf, int(n))
}

// A FrameReader decodes a stream in which the number of frames is known, such as a
// snapshot. It never reads past the last frame that it is asked for.
type FrameReader struct {
	Src   io.Reader
	Limit int   // maximum size of a frame, in bytes
	Err   error // the first error; once it is set, nothing more is read

	buf   []byte
	frame Reader // reads buf; reused to save an allocation per frame
}

// ReadFrames calls decode for each of the next n frames. decode must consume the whole
// frame, which is valid only during the call.
func (f *FrameReader) ReadFrames(n uint64, decode func(*Reader)) {
	for ; n > 0 && f.Err == nil; n-- {
		switch f.buf, f.Err = ReadFrame(f.Src, f.buf, f.Limit); f.Err {
		case io.EOF:
			f.Err = io.ErrUnexpectedEOF
		case nil:
			f.frame = Reader{b: f.buf}
			decode(&f.frame)
			f.Err = f.frame.Close()
		}
	}
}

// initialAlloc is the size in bytes of ReadIncremental's first allocation.
const initialAlloc = 16 << 10

// ReadIncremental reads n bytes, reusing buf if it is large enough. Because n comes
// from the sender and cannot be trusted, memory is allocated as data arrives: at most
// initialAlloc or twice the bytes read so far. If the stream ends early, the error is
// io.ErrUnexpectedEOF.
func ReadIncremental(src io.Reader, buf []byte, n int) ([]byte, error) {
	buf = buf[:0]
	for {
		filled := len(buf)
		if filled == cap(buf) && filled < n {
			buf = append(make([]byte, 0, min(n, max(2*filled, initialAlloc))), buf...)
		}
		buf = buf[:min(n, cap(buf))]
		if _, err := io.ReadFull(src, buf[filled:]); err != nil {
			if errors.Is(err, io.EOF) {
				err = io.ErrUnexpectedEOF
			}
			return nil, err
		}
		if len(buf) == n {
			return buf, nil
		}
	}
}
