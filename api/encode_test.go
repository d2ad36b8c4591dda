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

// element is 100 bytes of JSON, and counts how many of it were encoded.
type element struct{ encoded *int }

func (e element) MarshalJSON() ([]byte, error) {
	*e.encoded++
	return []byte(`"` + strings.Repeat("x", 98) + `"`), nil
}

// firstWriteRecorder is a client that notes how much was encoded when it takes the first part.
type firstWriteRecorder struct {
	*httptest.ResponseRecorder
	encoded *int
	first   int
}

func (t *firstWriteRecorder) Write(b []byte) (int, error) {
	if t.first == 0 {
		t.first = *t.encoded
	}
	return t.ResponseRecorder.Write(b)
}

// A list is encoded while its client reads it, so a client that reads nothing costs little.
func TestLongResponseIsEncodedIncrementally(t *testing.T) {
	encoded := 0
	list := make([]element, 10*chunkSize/100)
	for i := range list {
		list[i].encoded = &encoded
	}
	w := &firstWriteRecorder{ResponseRecorder: httptest.NewRecorder(), encoded: &encoded}
	c := &call{w: w, r: httptest.NewRequest(http.MethodGet, "/", nil)}
	if status := c.respond(withStatus{http.StatusTooManyRequests, list}); status != w.Code || status != http.StatusTooManyRequests {
		t.Errorf("%d, and %d was sent", status, w.Code)
	}
	if w.first > chunkSize/100+1 {
		t.Errorf("%d of %d elements were encoded when the first was taken", w.first, len(list))
	}
	if want, _ := json.Marshal(list); !bytes.Equal(want, w.Body.Bytes()) {
		t.Errorf("%d bytes came, want %d", w.Body.Len(), len(want))
	}
}

// HTTP/1.0 takes a broken connection for the end, so it needs the length.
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
			t.Errorf("via %q: Content-Length %q of %d bytes", via, got, w.Body.Len())
		}
	}
}

// In pieces or whole, an answer is the same.
func TestChunkedResponseMatchesUnchunked(t *testing.T) {
	entry := &kv.Entry{Key: "a", Value: make([]byte, chunkSize/2)}
	many := []*kv.Entry{entry, entry, entry, entry}
	for _, v := range []any{
		many, []*kv.Entry{}, []*kv.Entry{entry}, []string{strings.Repeat("k", chunkSize), "b", strings.Repeat("c", chunkSize)},
		changes{Changes: kv.Changes{Added: many, Updated: many}},
	} {
		w := httptest.NewRecorder()
		c := &call{w: w, r: httptest.NewRequest(http.MethodGet, "/", nil)}
		c.respond(v)
		want, _ := appendValue(nil, v, nil)
		if !bytes.Equal(w.Body.Bytes(), want) || !json.Valid(want) {
			t.Errorf("%T: %d bytes came, want %d", v, w.Body.Len(), len(want))
		}
		if hasLength := w.Header().Get("Content-Length") != ""; hasLength != (len(want) < chunkSize+chunkSize/2) {
			t.Errorf("%T: %d bytes in pieces: %t", v, len(want), !hasLength)
		}
	}
}
