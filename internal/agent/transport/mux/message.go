package mux

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net/http"
	"strings"

	"praetor/internal/lib/wire"
)

// Size limits for requests and responses.
const (
	MaxBody        = 64 << 10 // bytes in a request body
	MaxResponse    = 1 << 20  // bytes in a response, including its headers
	MaxRead        = 64 << 10 // the same for GET and HEAD, which can be repeated on another transport
	maxRequestHead = 64 << 10 // bytes in a request without its body
	maxHeaderCount = 256
)

// Fits reports whether a request can be sent as a frame. Its length must be
// known and within the limits.
func Fits(req *http.Request) bool {
	unknownLength := req.ContentLength < 0 || req.ContentLength == 0 && req.Body != nil && req.Body != http.NoBody
	if unknownLength || req.ContentLength > MaxBody {
		return false
	}
	const lengthOverhead = 16 // upper bound on the bytes that encode a few string lengths
	// Encoding a path as %XX may triple its length.
	n, size := 0, 4*lengthOverhead+len(req.Method)+len(req.Host)+3*len(req.URL.Path)+len(req.URL.RawQuery)
	for name, values := range req.Header {
		for _, v := range values {
			n++
			size += lengthOverhead + len(name) + len(v)
		}
	}
	return n <= maxHeaderCount && size <= maxRequestHead
}

// outcome describes how a request ended.
type outcome uint8

const (
	completed outcome = iota
	tooLong           // the response is too large for a frame
	aborted           // the handler panicked
)

// lengthPrefixSize is the size of a frame's length prefix, which endFrame fills in.
const lengthPrefixSize = 4

// beginFrame starts a frame whose payload begins with the request's ID.
func beginFrame(dst []byte, id uint64) []byte {
	return binary.BigEndian.AppendUint64(append(dst, 0, 0, 0, 0), id)
}

// endFrame completes a frame by setting its length.
func endFrame(frame []byte) []byte {
	binary.BigEndian.PutUint32(frame, uint32(len(frame)-lengthPrefixSize))
	return frame
}

// splitID splits a payload into the request's ID and the rest.
func splitID(payload []byte) (id uint64, rest []byte, err error) {
	if len(payload) < 8 {
		return 0, nil, fmt.Errorf("%w: a payload of %d bytes", wire.ErrShort, len(payload))
	}
	return binary.BigEndian.Uint64(payload), payload[8:], nil
}

// appendRequest appends a request without its body.
func appendRequest(b []byte, req *http.Request) []byte {
	b = wire.AppendString(b, req.Method)
	b = wire.AppendString(b, req.URL.RequestURI())
	b = wire.AppendString(b, req.Host)
	return appendHeaders(b, req.Header)
}

// decodeRequest is the inverse of appendRequest, except that it does not parse
// the URL. The request's body is the rest of b and shares its memory.
func decodeRequest(ctx context.Context, b []byte) (*http.Request, error) {
	r := wire.NewReader(b)
	var head headText
	req := (&http.Request{
		Method: head.read(r), RequestURI: head.read(r), Host: head.read(r), Header: head.readHeaders(r),
		Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1,
	}).WithContext(ctx)
	body := r.Next(r.Len())
	if err := r.Close(); err != nil {
		return nil, fmt.Errorf("mux: decode request: %w", err)
	}
	req.Body, req.ContentLength = http.NoBody, int64(len(body))
	if len(body) > 0 {
		req.Body = io.NopCloser(bytes.NewReader(body))
	}
	return req, nil
}

// appendResponse appends the status and headers of a response. The body must follow.
func appendResponse(b []byte, status int, h http.Header) []byte {
	b = wire.AppendUvarint(append(b, byte(completed)), uint64(status))
	return appendHeaders(b, h)
}

// decodeResponse decodes the response to req. Its body shares memory with b.
func decodeResponse(b []byte, req *http.Request) (*http.Response, error) {
	r := wire.NewReader(b)
	switch o := outcome(r.Byte()); {
	case r.Err() != nil:
	case o == tooLong:
		return nil, ErrTooLong
	case o == aborted:
		return nil, errAborted
	case o != completed:
		r.Fail(fmt.Errorf("%w: outcome %d", wire.ErrNewer, o))
	}
	status := r.Uvarint()
	if status < 100 || status > 999 {
		r.Fail(fmt.Errorf("%w: status %d", wire.ErrValue, status))
	}
	var head headText
	h := head.readHeaders(r)
	body := r.Next(r.Len())
	if err := r.Close(); err != nil {
		return nil, fmt.Errorf("mux: decode response: %w", err)
	}
	resp := &response{Response: http.Response{
		StatusCode: int(status), Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1,
		Header: h, Request: req, ContentLength: int64(len(body)),
	}}
	resp.body.Reset(body)
	resp.Body = &resp.body
	return &resp.Response, nil
}

// A response shares one allocation with its body.
type response struct {
	http.Response
	body memoryBody
}

type memoryBody struct{ bytes.Reader }

// Close implements io.Closer.
func (*memoryBody) Close() error { return nil }

func appendHeaders(b []byte, h http.Header) []byte {
	n := 0
	for _, values := range h {
		n += len(values)
	}
	b = wire.AppendUvarint(b, uint64(n))
	for name, values := range h {
		for _, v := range values {
			b = wire.AppendString(wire.AppendString(b, name), v)
		}
	}
	return b
}

// headText holds the strings of one message, so that they share an allocation.
type headText struct{ strings.Builder }

// typicalHeadSize is the number of bytes that a headText allocates first.
const typicalHeadSize = 256

// read reads one string.
func (t *headText) read(r *wire.Reader) string {
	start := t.Len()
	if start == 0 {
		t.Grow(min(r.Len(), typicalHeadSize))
	}
	t.Write(r.Bytes(maxRequestHead))
	return t.String()[start:]
}

func (t *headText) readHeaders(r *wire.Reader) http.Header {
	// Each header takes at least 2 bytes: the lengths of its name and value.
	n := r.Count(2)
	if n > maxHeaderCount {
		r.Fail(fmt.Errorf("%w: %d headers, the limit is %d", wire.ErrTooLong, n, maxHeaderCount))
		return nil
	}
	h := make(http.Header, n)
	values := make([]string, n) // one allocation for all values
	for i := range n {
		name := t.read(r)
		values[i] = t.read(r)
		if h[name] == nil {
			h[name] = values[i : i+1 : i+1]
		} else {
			h[name] = append(h[name], values[i])
		}
	}
	return h
}
