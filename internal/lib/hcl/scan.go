package hcl

import (
	"fmt"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"
)

// A token is a lexical element of the input.
type token struct {
	kind   tokenKind
	offset int
	text   string // literal text; strings are unquoted and unescaped
}

type tokenKind uint8

const (
	tokenEOF    tokenKind = iota // end of input
	tokenWord                    // a key, true, false, null
	tokenString                  // a string or a heredoc
	tokenNumber                  // normalized to JSON syntax
	tokenPunct                   // one of { } [ ] = : ,
)

// String describes the token for an error message.
func (t token) String() string {
	switch t.kind {
	case tokenEOF:
		return "the end of the input"
	case tokenString:
		return fmt.Sprintf("the string %.60q", t.text)
	case tokenNumber:
		return "the number " + t.text
	}
	return fmt.Sprintf("%.60q", t.text)
}

// scanner splits the input into tokens.
type scanner struct {
	text string
	pos  int
	json bool // JSON mode, in which ${ has no special meaning
}

// next returns the next token.
func (s *scanner) next() (token, error) {
	if err := s.skipSpace(); err != nil {
		return token{}, err
	}
	start, rest := s.pos, s.text[s.pos:]
	if rest == "" {
		return token{kind: tokenEOF, offset: start}, nil
	}
	switch c := rest[0]; {
	case strings.IndexByte("{}[]=:,", c) >= 0:
		s.pos++
		return token{tokenPunct, start, rest[:1]}, nil
	case c == '"':
		t, err := s.scanQuoted()
		return token{tokenString, start, t}, err
	case strings.HasPrefix(rest, "<<"):
		t, err := s.scanHeredoc()
		return token{tokenString, start, t}, err
	case c >= '0' && c <= '9' || c == '-' || c == '.':
		t, err := s.scanNumber()
		return token{tokenNumber, start, t}, err
	case c == '\'':
		return token{}, ErrorAt(start, "strings must be in double quotes")
	}
	n := len(rest) - len(strings.TrimLeftFunc(rest, isWordRune))
	if n == 0 {
		r, _ := utf8.DecodeRuneInString(rest)
		return token{}, ErrorAt(start, "unexpected %q", r)
	}
	s.pos += n
	return token{tokenWord, start, rest[:n]}, nil
}

// isWordRune reports whether r may appear in an unquoted key.
func isWordRune(r rune) bool {
	return unicode.IsLetter(r) || unicode.IsDigit(r) || strings.ContainsRune("_-.", r)
}

// skipSpace skips white space and comments.
func (s *scanner) skipSpace() error {
	for {
		rest := strings.TrimLeft(s.text[s.pos:], " \t\r\n")
		s.pos = len(s.text) - len(rest)
		switch {
		case strings.HasPrefix(rest, "#"), strings.HasPrefix(rest, "//"):
			line, _, _ := strings.Cut(rest, "\n")
			s.pos += len(line)
		case strings.HasPrefix(rest, "/*"):
			n := strings.Index(rest[2:], "*/")
			if n < 0 {
				return ErrorAt(s.pos, "unterminated comment")
			}
			s.pos += n + 4
		default:
			return nil
		}
	}
}

// escapes maps each single-character escape to its value.
var escapes = map[byte]string{
	'n': "\n", 't': "\t", 'r': "\r", '"': `"`, '\\': `\`, '/': "/", 'a': "\a", 'b': "\b", 'f': "\f", 'v': "\v",
}

// scanQuoted scans a double-quoted string. The contents of ${...} are kept verbatim for
// other programs to interpret, and may contain quotes.
func (s *scanner) scanQuoted() (string, error) {
	start := s.pos
	s.pos++
	var b strings.Builder
	for depth := 0; s.pos < len(s.text); {
		rest := s.text[s.pos:]
		switch c := rest[0]; {
		case c == '\n' && depth == 0:
			return "", ErrorAt(start, "newline in string; write multi-line strings as <<EOF ... EOF")
		case !s.json && strings.HasPrefix(rest, "${"):
			depth++
			b.WriteString("${")
			s.pos += 2
			continue
		case depth > 0:
			if c == '}' {
				depth--
			}
		case c == '"':
			s.pos++
			return b.String(), nil
		case c == '\\':
			r, n, err := unescape(rest)
			if err != nil {
				return "", ErrorAt(s.pos, "%v", err)
			}
			b.WriteString(r)
			s.pos += n
			continue
		}
		b.WriteByte(rest[0])
		s.pos++
	}
	return "", ErrorAt(start, "unterminated string")
}

// unescape decodes the escape sequence at the start of s and returns its value and
// length.
func unescape(s string) (string, int, error) {
	if len(s) > 1 {
		if r, ok := escapes[s[1]]; ok {
			return r, 2, nil
		}
		// The length is the backslash, the letter and the hex digits. It is 2 for an
		// unknown letter, which hexRune rejects.
		length := 2 + map[byte]int{'x': 2, 'u': 4, 'U': 8}[s[1]]
		if r, ok := hexRune(s, length); ok {
			// Combine a UTF-16 surrogate pair, as in JSON.
			if low, ok := hexRune(s[length:], 6); ok && utf16.IsSurrogate(r) && strings.HasPrefix(s[length:], `\u`) {
				return string(utf16.DecodeRune(r, low)), length + 6, nil
			}
			return string(r), length, nil
		}
	}
	return "", 0, fmt.Errorf(`invalid escape %.2s; write a backslash as \\`, s)
}

// hexRune decodes the hexadecimal digits of the escape sequence in s[:length].
func hexRune(s string, length int) (rune, bool) {
	if length == 2 || len(s) < length {
		return 0, false
	}
	n, err := strconv.ParseUint(s[2:length], 16, 32)
	return rune(n), err == nil && n <= unicode.MaxRune
}

// scanHeredoc scans a heredoc, from <<EOF through the closing EOF line.
func (s *scanner) scanHeredoc() (string, error) {
	start := s.pos
	first, rest, ok := strings.Cut(s.text[s.pos+2:], "\n")
	delimiter, indented := strings.CutPrefix(strings.TrimSpace(first), "-")
	if !ok || delimiter == "" || strings.TrimLeftFunc(delimiter, isWordRune) != "" {
		return "", ErrorAt(start, "<< must be followed by a word and a newline; the same word on its own line ends the heredoc")
	}
	var lines []string
	for pos := len(s.text) - len(rest); pos < len(s.text); {
		line, _, _ := strings.Cut(s.text[pos:], "\n")
		trimmed := strings.TrimSuffix(line, "\r")
		if indent, ok := strings.CutSuffix(strings.TrimRight(trimmed, " \t"), delimiter); ok &&
			strings.Trim(indent, " \t") == "" {
			s.pos = pos + len(line)
			if indented {
				unindent(lines, indent)
			}
			return strings.Join(lines, ""), nil
		}
		lines = append(lines, trimmed+"\n")
		pos += len(line) + 1
	}
	return "", ErrorAt(start, "unterminated heredoc: expected a line containing only %s", delimiter)
}

// unindent removes indent from every line, provided that all nonblank lines start with
// it.
func unindent(lines []string, indent string) {
	for _, l := range lines {
		if !strings.HasPrefix(l, indent) && strings.TrimSpace(l) != "" {
			return
		}
	}
	for i, l := range lines {
		if stripped, ok := strings.CutPrefix(l, indent); ok {
			lines[i] = stripped
		}
	}
}

// scanNumber scans a number and returns it in JSON syntax.
func (s *scanner) scanNumber() (string, error) {
	rest := s.text[s.pos:]
	n := 1 + len(rest[1:]) - len(strings.TrimLeftFunc(rest[1:], func(r rune) bool { return isWordRune(r) || r == '+' }))
	start, digits := s.pos, rest[:n]
	s.pos += n
	if i, err := strconv.ParseInt(digits, 0, 64); err == nil {
		return strconv.FormatInt(i, 10), nil
	}
	if f, err := strconv.ParseFloat(digits, 64); err == nil && !strings.ContainsAny(digits, "xXpP_") {
		return strconv.FormatFloat(f, 'g', -1, 64), nil
	}
	return "", ErrorAt(start, "%.60q is not a number; strings and durations such as \"30s\" must be in double quotes", digits)
}
