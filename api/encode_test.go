package api

import (
	"bytes"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"

	"praetor/kv"
)

// countingElement encodes to 100 bytes of JSON and increments a shared counter each
// time it is encoded.
type countingElement struct{ encoded *int }

func (e countingElement) MarshalJSON() ([]byte, error) {
	*e.encoded++
	return []byte(`"` + strings.Repeat("x", 98) + `"`), nil
}

// firstWriteRecorder records how many elements had been encoded at the first Write.
type firstWriteRecorder struct {
	*httptest.ResponseRecorder
	encoded             *int
	encodedAtFirstWrite int
}

func (w *firstWriteRecorder) Write(b []byte) (int, error) {
	if w.encodedAtFirstWrite == 0 {
		w.encodedAtFirstWrite = *w.encoded
	}
	return w.ResponseRecorder.Write(b)
}

// A list is encoded as the client reads it, so a stalled client uses little memory.
func TestLongResponseIsEncodedIncrementally(t *testing.T) {
	encoded := 0
	list := make([]countingElement, 10*chunkSize/100)
	for i := range list {
		list[i].encoded = &encoded
	}
	w := &firstWriteRecorder{ResponseRecorder: httptest.NewRecorder(), encoded: &encoded}
	c := &call{w: w, r: httptest.NewRequest(http.MethodGet, "/", nil)}
	if status := c.respond(withStatus{http.StatusTooManyRequests, list}); status != w.Code || status != http.StatusTooManyRequests {
		t.Errorf("respond returned %d and sent %d, want 429 for both", status, w.Code)
	}
	if w.encodedAtFirstWrite > chunkSize/100+1 {
		t.Errorf("%d of %d elements were encoded before the first write, want at most one chunk", w.encodedAtFirstWrite, len(list))
	}
	if want, _ := json.Marshal(list); !bytes.Equal(want, w.Body.Bytes()) {
		t.Errorf("got %d bytes, want %d", w.Body.Len(), len(want))
	}
}

// An HTTP/1.0 client cannot tell a broken connection from the end of the body, so it
// needs Content-Length.
func TestHTTP10ResponseHasContentLength(t *testing.T) {
	list := []string{strings.Repeat("k", chunkSize), strings.Repeat("k", chunkSize)}
	for _, via := range []string{"", "1.0 praetor"} {
		w := httptest.NewRecorder()
		c := &call{w: w, r: httptest.NewRequest(http.MethodGet, "/", nil)}
		if c.r.Header.Set("Via", via); via == "" {
			c.r.Proto, c.r.ProtoMajor, c.r.ProtoMinor = "HTTP/1.0", 1, 0
		}
		c.respond(list)
		if got := w.Header().Get("Content-Length"); got != strconv.Itoa(w.Body.Len()) {
			t.Errorf("via %q: Content-Length = %q, want %d", via, got, w.Body.Len())
		}
	}
}

// A response has the same body whether or not it is sent in chunks.
func TestChunkedResponseMatchesUnchunked(t *testing.T) {
	entry := &kv.Entry{Key: "a", Value: make([]byte, chunkSize/2)}
	many := []*kv.Entry{entry, entry, entry, entry}
	for _, v := range []any{
		many, []*kv.Entry{}, []*kv.Entry{entry}, []string{strings.Repeat("k", chunkSize), "b", strings.Repeat("c", chunkSize)},
		changesResponse{Changes: kv.Changes{Added: many, Updated: many}},
	} {
		w := httptest.NewRecorder()
		c := &call{w: w, r: httptest.NewRequest(http.MethodGet, "/", nil)}
		c.respond(v)
		want, _ := appendValue(nil, v, nil)
		if !bytes.Equal(w.Body.Bytes(), want) || !json.Valid(want) {
			t.Errorf("%T: got %d bytes, want %d", v, w.Body.Len(), len(want))
		}
		// Only a response that fits in one chunk has a Content-Length. Each case is
		// either shorter than one chunk or longer than two.
		if hasLength := w.Header().Get("Content-Length") != ""; hasLength != (len(want) < chunkSize+chunkSize/2) {
			t.Errorf("%T: %d bytes: chunked = %t, want the opposite", v, len(want), !hasLength)
		}
	}
}
