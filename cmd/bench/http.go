package main

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"time"
)

// conn is an HTTP/1.1 connection that handles one request at a time. It is deliberately
// minimal, because it competes for CPU with the agents being measured.
type conn struct {
	net.Conn
	r    *bufio.Reader
	body []byte // body of the last response
}

// response is an HTTP response. Its body is valid until the next request.
type response struct {
	status int
	index  uint64 // X-Consul-Index, or 0
	body   []byte
}

const dialTimeout = 5 * time.Second

// dial connects to an agent. bufSize is the size of the read buffer in bytes, which
// must fit the longest header line.
func dial(addr string, bufSize int) (*conn, error) {
	c, err := net.DialTimeout("tcp", addr, dialTimeout)
	if err != nil {
		return nil, err
	}
	return newConn(c, bufSize), nil
}

func newConn(c net.Conn, bufSize int) *conn {
	return &conn{Conn: c, r: bufio.NewReaderSize(c, bufSize)}
}

// encodeRequest encodes an HTTP request.
func encodeRequest(method, path string, body []byte) []byte {
	b := fmt.Appendf(nil, "%s %s HTTP/1.1\r\nHost: bench\r\n", method, path)
	if method != "GET" {
		b = fmt.Appendf(b, "Content-Length: %d\r\n", len(body))
	}
	return append(append(b, "\r\n"...), body...)
}

// withToken returns a copy of an encoded request that carries token, if there is one.
func withToken(req []byte, token string) []byte {
	if token == "" {
		return req
	}
	return bytes.Replace(req, []byte("\r\n"), []byte("\r\nX-Consul-Token: "+token+"\r\n"), 1)
}

// do sends a request and reads the response.
func (c *conn) do(req []byte) (response, error) {
	if _, err := c.Write(req); err != nil {
		return response{}, err
	}
	return c.read()
}

// doOK is like do, but treats a status of 400 or above as an error.
func (c *conn) doOK(req []byte) (response, error) {
	resp, err := c.do(req)
	if err == nil && resp.status >= 400 {
		line, _, _ := bytes.Cut(req, []byte(" HTTP/1.1"))
		err = fmt.Errorf("%s: %d %.200s", line, resp.status, bytes.TrimSpace(resp.body))
	}
	return resp, err
}

// requestOnce sends one request on a new connection. A status of 400 or above is an
// error.
func requestOnce(addr, method, path string, body []byte) (response, error) {
	return sendOnce(addr, encodeRequest(method, path, body))
}

// sendOnce is like requestOnce for an encoded request.
func sendOnce(addr string, req []byte) (response, error) {
	c, err := dial(addr, 4096)
	if err != nil {
		return response{}, err
	}
	defer c.Close()
	resp, err := c.doOK(req)
	if err != nil {
		return response{}, fmt.Errorf("%s: %w", addr, err)
	}
	return resp, nil
}

// awaitFirstByte waits for the first byte of a response.
func (c *conn) awaitFirstByte() error {
	_, err := c.r.Peek(1)
	return err
}

var errMalformedResponse = errors.New("malformed HTTP/1.1 response")

// read reads a response.
func (c *conn) read() (resp response, err error) {
	line, err := c.r.ReadSlice('\n')
	if err != nil {
		return resp, err
	}
	if len(line) < len("HTTP/1.1 200") {
		return resp, fmt.Errorf("%w: %q", errMalformedResponse, line)
	}
	if resp.status, err = strconv.Atoi(string(line[9:12])); err != nil {
		return resp, fmt.Errorf("%w: %q", errMalformedResponse, line)
	}
	length, chunked := uint64(0), false
	for {
		line, err := c.r.ReadSlice('\n')
		if err != nil {
			return resp, err
		}
		line = bytes.TrimRight(line, "\r\n")
		if len(line) == 0 {
			break
		}
		if v, ok := headerValue(line, "Content-Length"); ok {
			length, err = strconv.ParseUint(string(v), 10, 31)
		} else if v, ok := headerValue(line, "X-Consul-Index"); ok {
			resp.index, err = strconv.ParseUint(string(v), 10, 64)
		} else if v, ok := headerValue(line, "Transfer-Encoding"); ok {
			chunked = string(v) == "chunked"
		}
		if err != nil {
			return resp, fmt.Errorf("%w: %q", errMalformedResponse, line)
		}
	}
	c.body = c.body[:0]
	if chunked {
		err = c.readChunks()
	} else {
		err = c.readBody(int(length))
	}
	resp.body = c.body
	return resp, err
}

// headerValue returns the value in a header line if the header has the given name.
func headerValue(line []byte, name string) ([]byte, bool) {
	if len(line) <= len(name) || line[len(name)] != ':' || !bytes.EqualFold(line[:len(name)], []byte(name)) {
		return nil, false
	}
	return bytes.TrimSpace(line[len(name)+1:]), true
}

// readBody appends n bytes to body.
func (c *conn) readBody(n int) error {
	offset := len(c.body)
	if free := cap(c.body) - offset; free < n {
		c.body = append(make([]byte, 0, 2*(offset+n)), c.body...)
	}
	c.body = c.body[:offset+n]
	_, err := io.ReadFull(c.r, c.body[offset:])
	return err
}

// readChunks reads a chunked body (RFC 9112, 7.1).
func (c *conn) readChunks() error {
	for {
		line, err := c.r.ReadSlice('\n')
		if err != nil {
			return err
		}
		n, err := strconv.ParseUint(string(bytes.TrimSpace(line)), 16, 31)
		if err != nil {
			return fmt.Errorf("%w: invalid chunk size %q", errMalformedResponse, line)
		}
		if err := c.readBody(int(n)); err != nil {
			return err
		}
		if _, err := c.r.ReadSlice('\n'); err != nil || n == 0 {
			return err
		}
	}
}
