package config

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"unicode/utf8"

	"praetor/internal/lib/hcl"
)

// maxFileSize is the maximum size of a configuration file, in bytes.
const maxFileSize = 8 << 20

// source holds the name and contents of a file.
type source struct {
	name string
	text []byte
}

// An Error is a problem at a position in a file.
type Error struct {
	File    string
	Line    int
	Column  int    // in characters, starting at 1
	Path    string // key path, such as "service.check.interval", or ""
	Problem string
	Excerpt string // the source line, with a caret under the column
}

// Error returns the position and the problem on one line, followed by the excerpt.
func (e *Error) Error() string {
	path := ""
	if e.Path != "" {
		path = e.Path + ": "
	}
	return fmt.Sprintf("%s:%d:%d: %s%s\n%s", e.File, e.Line, e.Column, path, e.Problem, e.Excerpt)
}

// line returns the 1-based number of the line that contains offset.
func (s source) line(offset int) int { return bytes.Count(s.text[:offset], []byte("\n")) + 1 }

// errorAt returns an error for a problem at offset. Secrets in its excerpt are masked.
func (s source) errorAt(offset int, path, problem string) *Error {
	offset = min(max(offset, 0), len(s.text))
	start := bytes.LastIndexByte(s.text[:offset], '\n') + 1
	column := utf8.RuneCount(s.text[start:offset])
	e := &Error{File: s.name, Line: s.line(offset), Column: column + 1, Path: path, Problem: problem}
	// Masking is expensive and must begin at the start of the line.
	if offset-start < maxExcerptOffset {
		line, _, _ := bytes.Cut(s.text[start:min(offset+1024, len(s.text))], []byte("\n"))
		masked := []rune(maskLine(string(line)))
		e.Excerpt = excerpt(string(masked), len(string(masked[:min(column, len(masked))])))
	}
	return e
}

// maxExcerptOffset is how far into its line, in bytes, an error can be and have an excerpt.
const maxExcerptOffset = 32 << 10

// excerpt returns line with a caret under byte i, shortened to fit a terminal. Tabs are
// replaced with spaces to keep the caret aligned.
func excerpt(line string, i int) string {
	const maxBefore, maxAfter = 60, 60
	line = strings.TrimSuffix(line, "\r")
	i = min(i, len(line))
	left, right := line[:i], line[i:]
	if len(left) > maxBefore {
		left = "..." + strings.ToValidUTF8(left[len(left)-maxBefore:], "")
	}
	if len(right) > maxAfter {
		right = strings.ToValidUTF8(right[:maxAfter], "") + "..."
	}
	left = strings.TrimLeft(strings.ReplaceAll(left, "\t", " "), " ")
	return "    " + left + right + "\n    " + strings.Repeat(" ", utf8.RuneCountInString(left)) + "^"
}

func extension(name string) string { return strings.ToLower(filepath.Ext(name)) }

// parse parses the whole file. It parses HCL if isHCL is set and the text does not
// start like JSON, and JSON otherwise. JSON is validated by the standard library.
func (s source) parse(isHCL bool) (*hcl.Value, error) {
	if len(s.text) > maxFileSize {
		return nil, fmt.Errorf("%s: file is larger than %d bytes", s.name, maxFileSize)
	}
	read := hcl.Parse
	isJSON := !isHCL || bytes.HasPrefix(bytes.TrimSpace(s.text), []byte("{"))
	if isJSON {
		var raw json.RawMessage
		if err := json.Unmarshal(s.text, &raw); err != nil {
			return nil, s.jsonError(err)
		}
		read = hcl.ParseJSON
	}
	v, err := read(s.text)
	if parseErr, ok := errors.AsType[*hcl.Error](err); ok {
		return nil, s.syntaxError(parseErr.Offset, parseErr.Problem)
	}
	if err == nil && !isJSON {
		joinRepeated(v)
	}
	return v, err
}

// jsonError adds the file position to an error from encoding/json.
func (s source) jsonError(err error) error {
	se, ok := errors.AsType[*json.SyntaxError](err)
	if !ok {
		return fmt.Errorf("%s: %w", s.name, err)
	}
	offset := int(se.Offset) - 1
	if strings.HasPrefix(se.Error(), "unexpected end") {
		offset = len(bytes.TrimRight(s.text, " \t\r\n"))
	}
	problem := "invalid JSON: " + se.Error()
	if offset >= 0 && offset < len(s.text) {
		problem += syntaxHint(s.text[offset], se.Error())
	}
	return s.errorAt(offset, "", problem)
}

// syntaxHint guesses the cause of a syntax error at the character c.
func syntaxHint(c byte, message string) string {
	switch {
	case c == '/' || c == '#':
		return " (JSON does not allow comments)"
	case c == '\'':
		return " (strings must be in double quotes)"
	case (c == '}' || c == ']') && strings.Contains(message, "looking for beginning"):
		return " (is there a trailing comma before it?)"
	case strings.Contains(message, "after object key:value pair") || strings.Contains(message, "after array element"):
		return " (is a comma missing before it?)"
	case strings.Contains(message, "looking for beginning of object key"):
		return " (keys must be in double quotes)"
	}
	return ""
}
