package api

import (
	"bytes"
	"cmp"
	"encoding/json"
	"net/http"
	"reflect"
	"strings"
	"sync"

	"praetor/kv"
)

// encode writes v as a JSON response, indented if ?pretty is set, and returns the
// status code.
//
// A long list is encoded in chunks as the client reads it. For a slow or stalled
// client, the agent therefore holds only the list, which it shares with the store, and
// not the JSON, which may be a hundred times larger.
func (c *call) encode(status int, v any) int {
	c.w.Header()["Content-Type"] = jsonContentType
	buf := bufferPool.Get().(*[]byte)
	defer releaseBuffer(buf)
	c.chunks = chunkWriter{call: c, status: status}
	out := &c.chunks
	if c.params.flag("pretty") || !canDetectEnd(c.r) {
		out = nil
	}
	defer c.release()
	err := c.acquire(c.lane)
	if err == nil {
		*buf, err = appendValue((*buf)[:0], v, out)
	}
	b := *buf
	if err == nil && c.params.flag("pretty") {
		b = indentJSON(b)
	}
	c.release() // a write may block for minutes
	switch {
	case err != nil && out.started():
		panic(http.ErrAbortHandler) // the client must not mistake a partial response for a complete one
	case err != nil:
		return writeError(c.w, c.r, err)
	}
	if !out.started() {
		c.writeHeader(status, len(b))
	}
	c.write(b)
	return status
}

// jsonContentType is shared by all responses, to save an allocation.
var jsonContentType = []string{"application/json"}

// canDetectEnd reports whether the client can distinguish the end of a response from a
// broken connection when there is no Content-Length. An HTTP/1.0 client, such as some
// proxies, cannot. When a client agent forwards a request, the Via header holds the
// original request's protocol version.
func canDetectEnd(r *http.Request) bool {
	return r.ProtoAtLeast(1, 1) && !strings.HasPrefix(r.Header.Get("Via"), "1.0 ")
}

// appendValue appends v to b as JSON. It may flush long lists to out in chunks.
func appendValue(b []byte, v any, out *chunkWriter) ([]byte, error) {
	switch v := v.(type) {
	case entryList:
		return v.appendJSON(b, out), nil
	case []*kv.Entry:
		return appendKeys(b, v, out), nil
	case changesResponse:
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
		b = out.flush(append(appendComma(b, i), e...))
	}
	return append(b, ']'), nil
}

// A chunkWriter sends a response while it is still being encoded. A nil *chunkWriter
// never flushes.
type chunkWriter struct {
	call       *call
	status     int
	headerSent bool
}

// chunkSize is the number of buffered bytes at which a chunk is sent.
const chunkSize = 32 << 10

// flush sends b if it holds at least chunkSize bytes. It returns the buffer to continue
// appending to.
func (w *chunkWriter) flush(b []byte) []byte {
	if w == nil || len(b) < cmp.Or(w.call.chunkSize, chunkSize) {
		return b
	}
	w.call.release()
	if !w.headerSent {
		w.headerSent = true
		w.call.writeHeader(w.status, -1)
	}
	if w.call.write(b) != nil {
		panic(http.ErrAbortHandler) // encoding the rest would be wasted
	}
	w.call.resume()
	return b[:0]
}

func (w *chunkWriter) started() bool { return w != nil && w.headerSent }

// indentJSON formats JSON with line breaks and indentation.
func indentJSON(b []byte) []byte {
	var out bytes.Buffer
	if json.Indent(&out, b, "", "    ") != nil {
		return b // not JSON
	}
	out.WriteByte('\n')
	return out.Bytes()
}

// bufferPool holds buffers for encoding responses. A buffer can be reused once Write
// has returned.
var bufferPool = sync.Pool{New: func() any { return new([]byte) }}

// maxPooledBufferBytes is the capacity of the largest buffer that is returned to the
// pool, so that one large response does not pin its memory forever.
const maxPooledBufferBytes = 64 << 10

func releaseBuffer(buf *[]byte) {
	if cap(*buf) <= maxPooledBufferBytes {
		bufferPool.Put(buf)
	}
}
