// Package script runs golden scripts: text files of commands, each with its expected
// output. A script is both a test and documentation. Running go test -run NAME -rewrite
// updates the outputs, and the diff then shows the effect of a code change.
//
//	# A comment. Start with a diagram and the purpose of the test.
//
//	add-nodes 3 timeout=150ms
//	propose n1
//	first line of input
//	second line of input
//	----
//	n1 leads in term 1
//
// A command is a line with a verb, positional arguments and key=value pairs. Double
// quotes allow spaces in an argument. The lines between the command and the next blank
// line or "----" are its input. The lines after "----", up to a blank line, are the
// expected output. Output that contains blank lines is enclosed between doubled "----"
// lines. A command without "----" has no output.
package script

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"
)

var rewrite = flag.Bool("rewrite", false, "rewrite golden files with the output of this run")

// Rewriting reports whether to update golden files. It is for tests whose
// golden files are not scripts.
func Rewriting() bool { return *rewrite }

// Lab is true in the copy of the module in which a reader does a lab (see sim/lab).
// There, scripts leave log lines out of their output, print a transcript as they run,
// and stop at the first difference.
var Lab bool

// transcribe prints a part of the transcript, so that it appears in order with whatever
// the code under test prints.
func transcribe(text string) {
	if Lab && text != "" {
		fmt.Println(text)
	}
}

// A Command is one command of a script.
type Command struct {
	Pos   string // "file:line", for messages
	Verb  string
	Args  []string          // positional arguments
	Named map[string]string // key=value arguments
	Input string            // the lines below the command, without the last newline
}

// Arg returns positional argument i, or "" if there is no such argument.
func (c Command) Arg(i int) string {
	if i < len(c.Args) {
		return c.Args[i]
	}
	return ""
}

// Has reports whether the named argument was given.
func (c Command) Has(key string) bool { _, ok := c.Named[key]; return ok }

// Int returns the named argument as an integer, or def if it was not given. It panics
// if the argument is not an integer, since that is a bug in the script.
func (c Command) Int(key string, def int) int {
	s, ok := c.Named[key]
	if !ok {
		return def
	}
	n, err := strconv.Atoi(s)
	if err != nil {
		panic(fmt.Sprintf("%s: %s: %v", c.Pos, key, err))
	}
	return n
}

// Duration returns the named argument as a duration, or def if it was not given.
func (c Command) Duration(key string, def time.Duration) time.Duration {
	s, ok := c.Named[key]
	if !ok {
		return def
	}
	d, err := time.ParseDuration(s)
	if err != nil {
		panic(fmt.Sprintf("%s: %s: %v", c.Pos, key, err))
	}
	return d
}

// RunDir runs each file of dir that matches pattern as a subtest. It calls
// start once for each file; start returns the function that runs the file's
// commands.
func RunDir(t *testing.T, dir, pattern string, start func(t *testing.T) func(Command) string) {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(dir, pattern))
	if err != nil || len(files) == 0 {
		t.Fatalf("no script matches %s in %s (%v)", pattern, dir, err)
	}
	for _, f := range files {
		t.Run(strings.TrimSuffix(filepath.Base(f), ".txt"), func(t *testing.T) { Run(t, f, start(t)) })
	}
}

// Run runs the script in a file and compares the outputs, or updates the file
// if -rewrite is set. run returns the output of a command.
func Run(t *testing.T, file string, run func(Command) string) {
	t.Helper()
	src, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	got, failures, err := Execute(filepath.Base(file), string(src), run)
	if err != nil {
		t.Fatal(err)
	}
	if *rewrite {
		if got != string(src) {
			if err := os.WriteFile(file, []byte(got), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		return
	}
	for _, f := range failures {
		t.Error(f)
	}
}

// Execute runs the script src. It returns the script with the new outputs, and a
// message for each output that differs. It returns an error only if the script is
// malformed.
func Execute(name, src string, run func(Command) string) (refreshed string, failures []string, err error) {
	p := &parser{name: name, lines: strings.Split(src, "\n")}
	var out strings.Builder
	transcribe("=== " + name)
	for !p.done() {
		if line := p.peek(); line == "" || strings.HasPrefix(line, "#") {
			transcribe(p.next())
			if !p.done() || line != "" {
				out.WriteString(line + "\n")
			}
			continue
		}
		first := p.pos
		cmd, err := p.parseCommand()
		if err != nil {
			return "", nil, err
		}
		commandText := strings.Join(p.lines[first:p.pos], "\n")
		want, err := p.parseOutput()
		if err != nil {
			return "", nil, err
		}
		transcribe("> " + strings.ReplaceAll(commandText, "\n", "\n>   "))
		got := strings.TrimRight(run(cmd), "\n")
		if got != want {
			failures = append(failures, fmt.Sprintf("%s: %s\ngot:\n%s\nwant:\n%s",
				cmd.Pos, cmd.Verb, cmp.Or(got, noOutput), cmp.Or(want, noOutput)))
			if Lab && !Rewriting() {
				break
			}
		}
		transcribe(got)
		out.WriteString(commandText + "\n" + formatOutput(got))
	}
	return out.String(), failures, nil
}

// noOutput represents empty output in a failure message.
const noOutput = "(no output)"

// formatOutput returns output with its separators, or "" if it is empty.
func formatOutput(output string) string {
	switch {
	case output == "":
		return ""
	case strings.Contains(output, "\n\n") || strings.HasPrefix(output, "\n"):
		return "----\n----\n" + output + "\n----\n----\n"
	}
	return "----\n" + output + "\n"
}

type parser struct {
	name  string
	lines []string
	pos   int
}

func (p *parser) done() bool   { return p.pos >= len(p.lines) }
func (p *parser) peek() string { return p.lines[p.pos] }
func (p *parser) next() string { p.pos++; return p.lines[p.pos-1] }

// parseCommand reads a command line and its input.
func (p *parser) parseCommand() (Command, error) {
	c := Command{Pos: fmt.Sprintf("%s:%d", p.name, p.pos+1), Named: map[string]string{}}
	words, err := splitWords(p.next())
	if err != nil {
		return c, fmt.Errorf("%s: %w", c.Pos, err)
	}
	c.Verb = words[0]
	for _, w := range words[1:] {
		if k, v, ok := strings.Cut(w, "="); ok && k != "" {
			c.Named[k] = v
		} else {
			c.Args = append(c.Args, w)
		}
	}
	var input []string
	for !p.done() && p.peek() != "" && p.peek() != "----" {
		input = append(input, p.next())
	}
	c.Input = strings.Join(input, "\n")
	return c, nil
}

// parseOutput reads the expected output of the preceding command.
func (p *parser) parseOutput() (string, error) {
	if p.done() || p.peek() != "----" {
		return "", nil
	}
	p.next()
	doubled := !p.done() && p.peek() == "----"
	if doubled {
		p.next()
	}
	var lines []string
	for !p.done() {
		if !doubled && p.peek() == "" {
			break
		}
		if doubled && p.peek() == "----" && p.pos+1 < len(p.lines) && p.lines[p.pos+1] == "----" {
			p.pos += 2
			return strings.Join(lines, "\n"), nil
		}
		lines = append(lines, p.next())
	}
	if doubled {
		return "", fmt.Errorf("%s: no closing ---- ---- before the end of the file", p.name)
	}
	return strings.Join(lines, "\n"), nil
}

// splitWords splits a line at spaces outside of double quotes.
func splitWords(line string) ([]string, error) {
	var words []string
	var w strings.Builder
	quoted, inWord := false, false
	for _, c := range line {
		switch {
		case c == '"':
			quoted, inWord = !quoted, true
		case c == ' ' && !quoted:
			if inWord {
				words = append(words, w.String())
				w.Reset()
				inWord = false
			}
		default:
			w.WriteRune(c)
			inWord = true
		}
	}
	if quoted {
		return nil, fmt.Errorf("unclosed quote in %q", line)
	}
	if inWord {
		words = append(words, w.String())
	}
	if len(words) == 0 {
		return nil, fmt.Errorf("no command in %q", line)
	}
	return words, nil
}
