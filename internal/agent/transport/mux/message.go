package mux

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"net/http"
	"strconv"

	"praetor/internal/lib/wire"
)

// The limits of requests and answers.
const (
	MaxBody     = 64 << 10 // bytes in a request's body
	MaxResponse = 1 << 20  // bytes in an answer, including its headers
	maxHead     = 64 << 10 // bytes in a request without its body
	maxHeaders  = 256
)

// Fits reports whether a request can be sent as a frame. Its length must be
// known and within the limits.
func Fits(req *http.Request) bool {
	if req.ContentLength < 0 || req.ContentLength > MaxBody || req.ContentLength == 0 && req.Body != nil && req.Body != http.NoBody {
		return false
	}
	const lengthOverhead = 16 // at most so many bytes encode the lengths of a few strings
	// Encoding a path as %XX may triple its length.
	n, size := 0, 4*lengthOverhead+len(req.Method)+len(req.Host)+3*len(req.URL.Path)+len(req.URL.RawQuery)
	for name, values := range req.Header {
		for _, v := range values {
			n++
			size += lengthOverhead + len(name) + len(v)
		}
	}
	return n <= maxHeaders && size <= maxHead
}

// outcome says how a request ended.
type outcome uint8

const (
	completed outcome = iota
	tooLong           // the answer is too long for a frame
	aborted           // the handler panicked
)

// frameHead is the size of the length in front of a frame's payload. endFrame
// sets the length.
const frameHead = 4

// beginFrame starts a frame whose payload begins with the request's ID.
func beginFrame(dst []byte, id uint64) []byte {
	return binary.BigEndian.AppendUint64(append(dst, 0, 0, 0, 0), id)
}

// endFrame completes a frame by setting its length.
func endFrame(frame []byte) []byte {
	binary.BigEndian.PutUint32(frame, uint32(len(frame)-frameHead))
	return frame
}

// frameBuffered reports whether the next frame has arrived completely. Reading it
// then does not wait for the network.
func frameBuffered(r *bufio.Reader) bool {
	if r.Buffered() < frameHead {
		return false
	}
	b, _ := r.Peek(frameHead) // cannot fail: so many bytes are buffered
	return uint64(r.Buffered()) >= frameHead+uint64(binary.BigEndian.Uint32(b))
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
func decodeRequest(b []byte) (*http.Request, error) {
	r := wire.NewReader(b)
	req := &http.Request{
		Method: r.String(maxHead), RequestURI: r.String(maxHead), Host: r.String(maxHead),
		Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1,
	}
	req.Header = readHeaders(r)
	body := r.Take(r.Len())
	if err := r.Close(); err != nil {
		return nil, fmt.Errorf("mux: decode request: %w", err)
	}
	req.Body, req.ContentLength = http.NoBody, int64(len(body))
	if len(body) > 0 {
		req.Body = io.NopCloser(bytes.NewReader(body))
	}
	return req, nil
}

// appendResponse appends the status and the headers of an answer. The body must
// follow.
func appendResponse(b []byte, status int, h http.Header) []byte {
	b = wire.AppendUvarint(append(b, byte(completed)), uint64(status))
	return appendHeaders(b, h)
}

// decodeResponse returns the answer to req. Its body shares the memory of b.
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
	h := readHeaders(r)
	body := r.Take(r.Len())
	if err := r.Close(); err != nil {
		return nil, fmt.Errorf("mux: decode answer: %w", err)
	}
	code := int(status)
	return &http.Response{
		Status: strconv.Itoa(code) + " " + http.StatusText(code), StatusCode: code,
		Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1, Header: h, Request: req,
		Body: io.NopCloser(bytes.NewReader(body)), ContentLength: int64(len(body)),
	}, nil
}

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

func readHeaders(r *wire.Reader) http.Header {
	n := r.Count(2)
	if n > maxHeaders {
		r.Fail(fmt.Errorf("%w: %d headers, at most %d", wire.ErrTooLong, n, maxHeaders))
		return nil
	}
	h := make(http.Header, n)
	values := make([]string, n) // one allocation for all values
	for i := range n {
		name := r.String(maxHead)
		values[i] = r.String(maxHead)
		if h[name] == nil {
			h[name] = values[i : i+1 : i+1]
		} else {
			h[name] = append(h[name], values[i])
		}
	}
	return h
}
