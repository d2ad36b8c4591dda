package api

import (
	"bytes"
	"encoding/json"
	"net/http"
	"reflect"
	"strings"
	"sync"
)

// encode answers with a value as JSON, indented for ?pretty, and returns the
// status.
//
// A long list is encoded in pieces, while the client receives it. If a client
// reads slowly, or not at all, the agent holds only the list, which it shares
// with the store, and not its text, which may be a hundred times as long.
func (c *call) encode(status int, v any) int {
	c.w.Header().Set("Content-Type", "application/json")
	buf := scratch.Get().(*[]byte)
	defer putScratch(buf)
	c.chunks = chunkWriter{call: c, status: status}
	out := &c.chunks
	if c.q.flag("pretty") || !canDetectEnd(c.r) {
		out = nil
	}
	b, err := appendValue((*buf)[:0], v, out)
	*buf = b
	switch {
	case err != nil && out.started():
		panic(http.ErrAbortHandler) // so that no client takes a part of the answer for the whole
	case err != nil:
		return writeError(c.w, c.r, err)
	case c.q.flag("pretty"):
		b = indentJSON(b)
	}
	if !out.started() {
		c.writeHeader(status, len(b))
	}
	c.write(b)
	return status
}

// canDetectEnd reports whether the client can tell the end of an answer from a
// broken connection when the answer does not state its length. HTTP/1.0, which
// some proxies use, has no way to do so. A client agent passes its client's
// version on in the Via header.
func canDetectEnd(r *http.Request) bool {
	return r.ProtoAtLeast(1, 1) && !strings.HasPrefix(r.Header.Get("Via"), "1.0 ")
}

// appendValue appends a value as JSON. Long lists may be sent in pieces.
func appendValue(b []byte, v any, out *chunkWriter) ([]byte, error) {
	switch v := v.(type) {
	case entryList:
		return v.appendJSON(b, out), nil
	case changes:
		return v.appendJSON(b, out)
	}
	list := reflect.ValueOf(v)
	if _, ok := v.(json.Marshaler); ok || list.Kind() != reflect.Slice || list.IsNil() {
		encoded, err := json.Marshal(v)
		return append(b, encoded...), err
	}
	return appendList(b, list, out)
}

// appendList appends a list as JSON. After each element it continues with the
// buffer that out.flush returns.
func appendList(b []byte, list reflect.Value, out *chunkWriter) ([]byte, error) {
	b = append(b, '[')
	for i := range list.Len() {
		e, err := json.Marshal(list.Index(i).Interface())
		if err != nil {
			return b, err
		}
		if i > 0 {
			b = append(b, ',')
		}
		b = out.flush(append(b, e...))
	}
	return append(b, ']'), nil
}

// chunkWriter sends an answer while it is still being encoded. A nil *pieces sends
// nothing early.
type chunkWriter struct {
	call   *call
	status int
	sent   bool
}

// chunkSize is the length, in bytes, at which a part of an answer is sent.
const chunkSize = 32 << 10

// flush sends b if it is long enough. It returns the buffer to continue with.
func (w *chunkWriter) flush(b []byte) []byte {
	if w == nil || len(b) < chunkSize {
		return b
	}
	if !w.sent {
		w.sent = true
		w.call.writeHeader(w.status, -1)
	}
	w.call.write(b)
	return b[:0]
}

func (w *chunkWriter) started() bool { return w != nil && w.sent }

// indentJSON returns JSON with line breaks and indentation, for people.
func indentJSON(b []byte) []byte {
	var out bytes.Buffer
	if json.Indent(&out, b, "", "    ") != nil {
		return b // not JSON
	}
	out.WriteByte('\n')
	return out.Bytes()
}

// scratch keeps buffers in which answers are encoded. A buffer is free again
// when Write has returned.
var scratch = sync.Pool{New: func() any { return new([]byte) }}

// maxScratch limits the size of a buffer that is kept, so that one large answer
// does not hold its memory forever.
const maxScratch = 64 << 10

func putScratch(buf *[]byte) {
	if cap(*buf) <= maxScratch {
		scratch.Put(buf)
	}
}
