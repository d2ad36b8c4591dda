// Package textfile reads the encodings in which editors save text files.
package textfile

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"unicode/utf16"
	"unicode/utf8"
)

var errOddLength = errors.New("the text is UTF-16 with half a character at its end")

// UTF8 returns the text in UTF-8, without a byte order mark. It also reads
// UTF-16, as Windows writes it: with a byte order mark, or with a zero byte
// beside the first character. Any other encoding is an error that names the
// place, because a wrong guess would silently change characters. If all lines end
// with a carriage return alone, they get line feeds instead.
func UTF8(b []byte) ([]byte, error) {
	b, err := decode(b)
	if !bytes.Contains(b, []byte("\n")) && bytes.Contains(b, []byte("\r")) {
		b = bytes.ReplaceAll(b, []byte("\r"), []byte("\n"))
	}
	return b, err
}

// Read returns the text of a file as [UTF8] does. An error names the file.
func Read(name string) ([]byte, error) {
	b, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	if b, err = UTF8(b); err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return b, nil
}

// ErrEmpty is the error of [Secret] for a text without one.
var ErrEmpty = errors.New("the file or input with the secret is empty")

// Secret returns a text as [UTF8] does, without the white space around it. An empty
// one is an error, because the command that was to write it has probably failed.
func Secret(b []byte) (string, error) {
	b, err := UTF8(b)
	if b = bytes.TrimSpace(b); err == nil && len(b) == 0 {
		err = ErrEmpty
	}
	return string(b), err
}

// ReadSecret returns the [Secret] in a file. An error names the file.
func ReadSecret(name string) (string, error) {
	b, err := os.ReadFile(name)
	if err != nil {
		return "", err
	}
	secret, err := Secret(b)
	if err != nil {
		return "", fmt.Errorf("%s: %w", name, err)
	}
	return secret, nil
}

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
			line, column := 1+bytes.Count(b[:pos], []byte("\n")), 1+utf8.RuneCount(b[bytes.LastIndexByte(b[:pos], '\n')+1:pos])
			return nil, fmt.Errorf("line %d is not UTF-8 at column %d: save the text in that encoding", line, column)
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
