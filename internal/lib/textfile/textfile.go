// Package textfile reads text files in the encodings that editors commonly use.
package textfile

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"unicode/utf16"
	"unicode/utf8"
)

var errOddLength = errors.New("UTF-16 text ends in the middle of a character")

// ToUTF8 converts b to UTF-8 without a byte order mark. It accepts UTF-8, and UTF-16 as
// written by Windows, which it detects by a byte order mark or a zero byte in the first
// character. Any other encoding is an error that reports the position, because guessing
// wrong would silently change characters. If all lines end in a bare carriage return,
// the line endings are converted to line feeds.
func ToUTF8(b []byte) ([]byte, error) {
	b, err := decode(b)
	if !bytes.Contains(b, []byte("\n")) && bytes.Contains(b, []byte("\r")) {
		b = bytes.ReplaceAll(b, []byte("\r"), []byte("\n"))
	}
	return b, err
}

// Read reads a file and converts it with [ToUTF8]. Errors include the file name.
func Read(name string) ([]byte, error) { return read(name, ToUTF8) }

func read[T any](name string, parse func([]byte) (T, error)) (none T, err error) {
	b, err := os.ReadFile(name)
	if err != nil {
		return none, err
	}
	v, err := parse(b)
	if err != nil {
		return none, fmt.Errorf("%s: %w", name, err)
	}
	return v, nil
}

// ReadAtMost returns the first n bytes of a file, without converting them.
func ReadAtMost(name string, n int64) ([]byte, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, n))
}

// ErrEmpty is returned by [ParseSecret] for empty input.
var ErrEmpty = errors.New("the file or input that should contain the secret is empty")

// ParseSecret converts b with [ToUTF8] and trims surrounding white space. An empty
// result is an error, because the command that should have written the secret probably
// failed.
func ParseSecret(b []byte) (string, error) {
	b, err := ToUTF8(b)
	if b = bytes.TrimSpace(b); err == nil && len(b) == 0 {
		err = ErrEmpty
	}
	return string(b), err
}

// ReadSecret reads a file and passes its contents to [ParseSecret]. Errors include the
// file name.
func ReadSecret(name string) (string, error) { return read(name, ParseSecret) }

func decode(b []byte) ([]byte, error) {
	switch {
	case bytes.HasPrefix(b, []byte("\xef\xbb\xbf")):
		b = b[3:]
	case bytes.HasPrefix(b, []byte("\xff\xfe")):
		return fromUTF16(b[2:], binary.LittleEndian)
	case bytes.HasPrefix(b, []byte("\xfe\xff")):
		return fromUTF16(b[2:], binary.BigEndian)
	case len(b) >= 2 && b[0] != 0 && b[1] == 0:
		return fromUTF16(b, binary.LittleEndian)
	case len(b) >= 2 && b[0] == 0 && b[1] != 0:
		return fromUTF16(b, binary.BigEndian)
	}
	for pos := 0; pos < len(b); {
		r, size := utf8.DecodeRune(b[pos:])
		if r == utf8.RuneError && size == 1 {
			line, column := 1+bytes.Count(b[:pos], []byte("\n")), 1+
				utf8.RuneCount(b[bytes.LastIndexByte(b[:pos], '\n')+1:pos])
			return nil, fmt.Errorf("line %d is not UTF-8 at column %d: save the file as UTF-8", line, column)
		}
		pos += size
	}
	return b, nil
}

func fromUTF16(b []byte, order binary.ByteOrder) ([]byte, error) {
	if len(b)%2 != 0 {
		return nil, errOddLength
	}
	units := make([]uint16, len(b)/2)
	for i := range units {
		units[i] = order.Uint16(b[2*i:])
	}
	return []byte(string(utf16.Decode(units))), nil
}
