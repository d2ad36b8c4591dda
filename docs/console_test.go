package docs

import (
	"fmt"
	"slices"
	"strings"
)

// A command is one command in a console block, with the output that the page shows for
// it.
type command struct {
	line     string   // without the prompt, continuation lines joined
	rawLines []string // the command as written on the page
	output   []string
	gap      []string // empty lines before the next command
}

// parseConsole parses a console block. A line that starts with "$ " begins a command, a
// line that starts with "> " continues it, and the following lines are its output.
func parseConsole(body []string) ([]command, error) {
	var cmds []command
	for i := 0; i < len(body); i++ {
		if line, ok := strings.CutPrefix(body[i], "$ "); ok {
			c := command{rawLines: []string{body[i]}, line: line}
			for ; i+1 < len(body); i++ {
				more, continued := strings.CutPrefix(body[i+1], "> ")
				joined, escaped := strings.CutSuffix(c.line, `\`)
				if !continued && !escaped {
					break
				}
				// A trailing backslash joins the lines directly; otherwise they stay
				// separate lines.
				if c.line = c.line + "\n"; escaped {
					c.line = joined
				}
				c.line += more
				c.rawLines = append(c.rawLines, body[i+1])
			}
			cmds = append(cmds, c)
			continue
		}
		if len(cmds) == 0 {
			return nil, fmt.Errorf("the block starts with output: %q; a command must start with \"$ \"", body[i])
		}
		last := &cmds[len(cmds)-1]
		last.output = append(last.output, body[i])
	}
	for i := range cmds {
		c := &cmds[i]
		n := len(c.output)
		for n > 0 && c.output[n-1] == "" {
			n--
		}
		c.output, c.gap = c.output[:n:n], c.output[n:]
	}
	return cmds, nil
}

// formatConsole is the inverse of parseConsole.
func formatConsole(cmds []command) []string {
	var body []string
	for _, c := range cmds {
		body = slices.Concat(body, c.rawLines, c.output, c.gap)
	}
	return body
}

// splitWords splits a command line into words as a shell does, handling single quotes,
// double quotes and backslashes. It is used only to inspect commands; bash runs them.
func splitWords(line string) (args []string) {
	var w strings.Builder
	var quote rune
	inWord, escaped := false, false
	for _, c := range line + " " {
		switch {
		case escaped:
			w.WriteRune(c)
			escaped = false
		case c == '\\' && quote != '\'':
			escaped, inWord = true, true
		case quote != 0 && c == quote:
			quote = 0
		case quote == 0 && (c == '\'' || c == '"'):
			quote, inWord = c, true
		case quote == 0 && c == ' ':
			if inWord {
				args = append(args, w.String())
				w.Reset()
				inWord = false
			}
		default:
			w.WriteRune(c)
			inWord = true
		}
	}
	return args
}
