package apitypes

import (
	"bytes"
	"encoding/json"
	"fmt"
	"iter"
	"strconv"
	"strings"
)

// The functions in this file split valid JSON without copying it. encoding/json would
// copy a value once for each level above it, and build a whole list before its length
// can be checked.

// Limits on the JSON that DecodeFields accepts.
const (
	MaxElements = 4096 // of one list or object, except a list of bytes
	MaxDepth    = 64   // levels of lists and objects
)

const space = " \t\r\n"

// scanValue returns the length of the value at the start of b, which may include
// trailing white space, and the depth of its nesting.
func scanValue(b []byte) (n, maxDepth int) {
	for depth := 0; n < len(b); n++ {
		switch c := b[n]; {
		case c == '"':
			for n++; b[n] != '"'; n++ {
				if b[n] == '\\' {
					n++
				}
			}
		case c == '{' || c == '[':
			depth++
			maxDepth = max(maxDepth, depth)
		case depth == 0 && endsValue(c):
			return n, maxDepth
		case c == '}' || c == ']':
			depth--
		}
	}
	return n, maxDepth
}

// endsValue reports whether c is punctuation that can follow a JSON value.
func endsValue(c byte) bool { return c == ',' || c == ':' || c == '}' || c == ']' }

// Elements iterates over the quoted names and the values of an object, or over the values
// of a list, whose names are nil. b must be valid JSON without surrounding white space.
func Elements(b []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func(name, value []byte) bool) {
		var name []byte
		for rest := b[1:]; len(rest) > 0; {
			n, _ := scanValue(rest)
			if text := bytes.Trim(rest[:n], space); rest[n] == ':' {
				name = text
			} else if len(text) > 0 && !yield(name, text) {
				return
			}
			rest = rest[n+1:]
		}
	}
}

// Count returns the number of Elements of b, and an error if it exceeds limit.
func Count(b []byte, limit int) (n int, err error) {
	for range Elements(b) {
		n++
	}
	if n > limit {
		err = fmt.Errorf("%d elements, limit is %d", n, limit)
	}
	return n, err
}

// unquote decodes a JSON string. json.Unmarshal, which allocates 200 bytes for each call,
// is needed only for the escapes of UTF-16 surrogates.
func unquote(b []byte) string {
	quoted := string(b)
	if strings.Contains(quoted, `\/`) {
		quoted = unescapeSlashes.Replace(quoted)
	}
	if s, err := strconv.Unquote(quoted); err == nil {
		return s
	}
	var s string
	_ = json.Unmarshal(b, &s) // cannot fail: b is a valid string
	return s
}

var unescapeSlashes = strings.NewReplacer(`\\`, `\\`, `\/`, `/`)
