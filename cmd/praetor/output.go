package main

// Names, descriptions, check output and error messages are written by other users, who
// must not be able to control the terminal or to forge a line, such as a table row or an
// "undo:" command. Every command therefore prints through an output:
//
//	a value within a line    web\x1b[2J\nweb2       printf, println, table
//	text of several lines    | connection refused   quote
//	bytes for a program      unchanged              raw, json

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"unicode"
	"unicode/utf8"
)

// An output is standard output or standard error. It is not an io.Writer, so that
// printing without escaping requires naming raw.
type output struct{ raw io.Writer }

// escaped is text that is safe to print, and whose line breaks are intended.
type escaped string

// quoteMarker precedes a line that a user wrote.
const quoteMarker = "| "

// escape replaces control characters, Unicode's directional controls and line separators,
// and invalid UTF-8 with Go's escape sequences. Unlike strconv.Quote, it keeps
// backslashes, and the invisible characters that emoji and some scripts need.
func escape(s string) string {
	var b strings.Builder
	for s != "" {
		r, size := utf8.DecodeRuneInString(s)
		char := s[:size]
		if r == utf8.RuneError && size == 1 || unicode.In(r, unicode.Cc, unicode.Bidi_Control, unicode.Zl, unicode.Zp) {
			char = strings.Trim(strconv.Quote(char), `"`)
		}
		b.WriteString(char)
		s = s[size:]
	}
	return b.String()
}

// escapeLines escapes text except for its line breaks and tabs, and puts prefix before
// each line.
func escapeLines(prefix, text string) escaped {
	var b strings.Builder
	for line := range strings.Lines(strings.ReplaceAll(text, "\r\n", "\n")) {
		line, hasBreak := strings.CutSuffix(line, "\n")
		b.WriteString(prefix + strings.Join(mapToStrings(strings.Split(line, "\t"), escape), "\t"))
		if hasBreak {
			b.WriteByte('\n')
		}
	}
	return escaped(b.String())
}

// quote escapes text that follows a label and may have several lines. It marks every
// line after the first.
func quote(text string) escaped {
	first, rest, hasBreak := strings.Cut(text, "\n")
	if !hasBreak {
		return escaped(escape(text))
	}
	return escaped(escape(strings.TrimSuffix(first, "\r"))+"\n") + escapeLines("  "+quoteMarker, rest)
}

// escapedArg formats a value as fmt does, and escapes the result.
type escapedArg struct{ value any }

func (a escapedArg) Format(f fmt.State, verb rune) {
	fmt.Fprint(f, escape(fmt.Sprintf(fmt.FormatString(f, verb), a.value)))
}

// escapeArgs makes each of args print escaped, unless it already is.
func escapeArgs(args []any) {
	for i, arg := range args {
		if _, done := arg.(escaped); !done {
			args[i] = escapedArg{arg}
		}
	}
}

// printf is like fmt.Printf, but escapes the arguments. Only the format and arguments of
// type escaped can start a line.
func (o output) printf(format string, args ...any) {
	escapeArgs(args)
	fmt.Fprintf(o.raw, format, args...)
}

// println is like fmt.Println, but escapes the arguments.
func (o output) println(args ...any) {
	escapeArgs(args)
	fmt.Fprintln(o.raw, args...)
}

// lines prints each item on a line.
func (o output) lines(items []string) {
	for _, item := range items {
		o.println(item)
	}
}

// table prints rows in aligned columns separated by two spaces.
func (o output) table(rows [][]string) {
	tw := tabwriter.NewWriter(o.raw, 0, 0, 2, ' ', 0)
	for _, row := range rows {
		fmt.Fprintln(tw, strings.Join(mapToStrings(row, escape), "\t"))
	}
	_ = tw.Flush() // if this write fails, so would reporting the error
}

// json prints a value as indented JSON. A nil slice is printed as [] rather than null, so
// that scripts can always iterate over a list.
func (o output) json(v any) error {
	if list := reflect.ValueOf(v); list.Kind() == reflect.Slice && list.IsNil() {
		v = []any{}
	}
	enc := json.NewEncoder(o.raw)
	enc.SetIndent("", "    ")
	return enc.Encode(v)
}

// show prints the result of a request: v with -format=json, and otherwise whatever pretty
// prints. If the request failed, it only returns err.
func (c *invocation) show(v any, err error, pretty func()) error {
	switch {
	case err != nil:
		return err
	case c.json:
		return c.stdout.json(v)
	}
	pretty()
	return nil
}

// showTable is show for a list, which it prints with the given header, if any, and one
// row per item. An empty table is omitted.
func showTable[T any](c *invocation, items []T, err error, header []string, row func(T) []string) error {
	return c.show(items, err, func() {
		var rows [][]string
		if header != nil && len(items) > 0 {
			rows = append(rows, header)
		}
		for _, item := range items {
			rows = append(rows, row(item))
		}
		c.stdout.table(rows)
	})
}

// confirm prints a message if a request succeeded, and returns the request's error.
func (c *invocation) confirm(err error, format string, args ...any) error {
	if err == nil {
		c.stdout.printf(format, args...)
	}
	return err
}

// warn prints warnings on standard error.
func (c *invocation) warn(warnings ...string) {
	for _, w := range warnings {
		c.stderr.println("Warning:", quote(w))
	}
}

// formatPairs formats m as key=value pairs, sorted by key and joined by separator.
func formatPairs(m map[string]string, separator string) string {
	pairs := mapToStrings(slices.Sorted(maps.Keys(m)), func(k string) string { return k + "=" + m[k] })
	return strings.Join(pairs, separator)
}

func mapToStrings[T any](list []T, format func(T) string) (out []string) {
	for _, v := range list {
		out = append(out, format(v))
	}
	return out
}
