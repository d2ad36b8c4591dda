package hcl

import (
	"fmt"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"
)

// A token is a piece of the text that stands for itself.
type token struct {
	kind tokenKind
	at   int
	text string // of a word or a string, without quotes and escapes; a number's digits; a sign
}

type tokenKind uint8

const (
	end    tokenKind = iota // of the text
	word                    // a key, true, false, null
	text                    // a string or a heredoc
	number                  // as JSON writes it
	sign                    // one of { } [ ] = : ,
)

// String describes the token for an error message.
func (t token) String() string {
	switch t.kind {
	case end:
		return "the end of the text"
	case text:
		return fmt.Sprintf("the string %.60q", t.text)
	case number:
		return "the number " + t.text
	}
	return fmt.Sprintf("%.60q", t.text)
}

// scanner cuts a text into tokens.
type scanner struct {
	text string
	at   int
	json bool // ${ means nothing
}

func fail(at int, format string, args ...any) error {
	return &Error{at, fmt.Sprintf(format, args...)}
}

// next returns the next token.
func (s *scanner) next() (token, error) {
	if err := s.skip(); err != nil {
		return token{}, err
	}
	start, rest := s.at, s.text[s.at:]
	if rest == "" {
		return token{kind: end, at: start}, nil
	}
	switch c := rest[0]; {
	case strings.IndexByte("{}[]=:,", c) >= 0:
		s.at++
		return token{sign, start, rest[:1]}, nil
	case c == '"':
		t, err := s.quoted()
		return token{text, start, t}, err
	case strings.HasPrefix(rest, "<<"):
		t, err := s.heredoc()
		return token{text, start, t}, err
	case c >= '0' && c <= '9' || c == '-' || c == '.':
		t, err := s.number()
		return token{number, start, t}, err
	case c == '\'':
		return token{}, fail(start, "strings stand in double quotes")
	}
	n := len(rest) - len(strings.TrimLeftFunc(rest, inWord))
	if n == 0 {
		r, _ := utf8.DecodeRuneInString(rest)
		return token{}, fail(start, "unexpected %q", r)
	}
	s.at += n
	return token{word, start, rest[:n]}, nil
}

// inWord reports whether a key without quotes may have the character.
func inWord(r rune) bool {
	return unicode.IsLetter(r) || unicode.IsDigit(r) || strings.ContainsRune("_-.", r)
}

// skip passes over blanks and comments.
func (s *scanner) skip() error {
	for {
		rest := strings.TrimLeft(s.text[s.at:], " \t\r\n")
		s.at = len(s.text) - len(rest)
		switch {
		case strings.HasPrefix(rest, "#"), strings.HasPrefix(rest, "//"):
			line, _, _ := strings.Cut(rest, "\n")
			s.at += len(line)
		case strings.HasPrefix(rest, "/*"):
			n := strings.Index(rest[2:], "*/")
			if n < 0 {
				return fail(s.at, "a comment begins here and does not end")
			}
			s.at += n + 4
		default:
			return nil
		}
	}
}

// escapes are those of one letter.
var escapes = map[byte]string{
	'n': "\n", 't': "\t", 'r': "\r", '"': `"`, '\\': `\`, '/': "/", 'a': "\a", 'b': "\b", 'f': "\f", 'v': "\v",
}

// quoted reads a string in double quotes. What stands in ${} is text that
// another program may understand, and may have quotes of its own.
func (s *scanner) quoted() (string, error) {
	start := s.at
	s.at++
	var b strings.Builder
	for depth := 0; s.at < len(s.text); {
		rest := s.text[s.at:]
		switch c := rest[0]; {
		case c == '\n' && depth == 0:
			return "", fail(start, "this string does not end in its line; longer ones are written as <<EOF ... EOF")
		case !s.json && strings.HasPrefix(rest, "${"):
			depth++
			b.WriteString("${")
			s.at += 2
			continue
		case depth > 0:
			if c == '}' {
				depth--
			}
		case c == '"':
			s.at++
			return b.String(), nil
		case c == '\\':
			r, n, err := escape(rest)
			if err != nil {
				return "", fail(s.at, "%v", err)
			}
			b.WriteString(r)
			s.at += n
			continue
		}
		b.WriteByte(rest[0])
		s.at++
	}
	return "", fail(start, "a string begins here and does not end")
}

// escape reads what a backslash begins, and returns how long it is.
func escape(s string) (string, int, error) {
	if len(s) > 1 {
		if r, ok := escapes[s[1]]; ok {
			return r, 2, nil
		}
		length := 2 + map[byte]int{'x': 2, 'u': 4, 'U': 8}[s[1]]
		if r, ok := hexRune(s, length); ok {
			if low, ok := hexRune(s[length:], 6); ok && utf16.IsSurrogate(r) && strings.HasPrefix(s[length:], `\u`) {
				return string(utf16.DecodeRune(r, low)), length + 6, nil
			}
			return string(r), length, nil
		}
	}
	return "", 0, fmt.Errorf(`%.2s is no escape; a backslash is written \\`, s)
}

// hexRune returns the character whose number stands after the backslash and the
// letter of an escape of that length.
func hexRune(s string, length int) (rune, bool) {
	if length == 2 || len(s) < length {
		return 0, false
	}
	n, err := strconv.ParseUint(s[2:length], 16, 32)
	return rune(n), err == nil && n <= unicode.MaxRune
}

// heredoc reads <<EOF, the lines after it, and the line EOF.
func (s *scanner) heredoc() (string, error) {
	start := s.at
	first, rest, ok := strings.Cut(s.text[s.at+2:], "\n")
	anchor, indented := strings.CutPrefix(strings.TrimSpace(first), "-")
	if !ok || anchor == "" || strings.TrimLeftFunc(anchor, inWord) != "" {
		return "", fail(start, "<< is followed by a word and a new line; the same word ends the text, in a line of its own")
	}
	var lines []string
	for at := len(s.text) - len(rest); at < len(s.text); {
		line, _, _ := strings.Cut(s.text[at:], "\n")
		bare := strings.TrimSuffix(line, "\r")
		if indent, ok := strings.CutSuffix(strings.TrimRight(bare, " \t"), anchor); ok && strings.Trim(indent, " \t") == "" {
			s.at = at + len(line)
			if indented {
				unindent(lines, indent)
			}
			return strings.Join(lines, ""), nil
		}
		lines = append(lines, bare+"\n")
		at += len(line) + 1
	}
	return "", fail(start, "no line with only %s ends this text", anchor)
}

// unindent takes the indentation of the last line away from all lines, if all
// have it.
func unindent(lines []string, indent string) {
	for _, l := range lines {
		if !strings.HasPrefix(l, indent) && strings.TrimSpace(l) != "" {
			return
		}
	}
	for i, l := range lines {
		if cut, ok := strings.CutPrefix(l, indent); ok {
			lines[i] = cut
		}
	}
}

// number reads a number, and returns it as JSON writes it.
func (s *scanner) number() (string, error) {
	rest := s.text[s.at:]
	n := 1 + len(rest[1:]) - len(strings.TrimLeftFunc(rest[1:], func(r rune) bool { return inWord(r) || r == '+' }))
	start, digits := s.at, rest[:n]
	s.at += n
	if i, err := strconv.ParseInt(digits, 0, 64); err == nil {
		return strconv.FormatInt(i, 10), nil
	}
	if f, err := strconv.ParseFloat(digits, 64); err == nil && !strings.ContainsAny(digits, "xXpP_") {
		return strconv.FormatFloat(f, 'g', -1, 64), nil
	}
	return "", fail(start, "%.60q is no number; texts, and times such as \"30s\", stand in double quotes", digits)
}
