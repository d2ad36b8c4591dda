package main

import (
	"flag"
	"fmt"
	"io"
	"strings"

	"praetor/internal/acl"
)

// A textBlock is the human-readable form of an ACL object. Scripts parse it, so the
// labels and column widths match Consul's.
type textBlock struct {
	width int    // label width, including the colon and padding
	title string // label of the field used as the heading in a list, or ""

	heading string // value of the title field
	lines   []string
}

const blockIndent = "   "

func (s *textBlock) addField(label string, value any) {
	if label == s.title {
		s.heading = fmt.Sprint(value)
	}
	s.lines = append(s.lines, strings.TrimRight(fmt.Sprintf("%-*s %v", s.width-1, label+":", value), " "))
}

func (s *textBlock) addOptional(label, value string) {
	if value != "" {
		s.addField(label, value)
	}
}

func (s *textBlock) addList(label string, items []string) {
	if len(items) > 0 {
		s.lines = append(s.lines, label+":")
	}
	for _, item := range items {
		s.lines = append(s.lines, blockIndent+item)
	}
}

// addText adds a multiline value, unless it is empty.
func (s *textBlock) text(label, addText string) {
	if addText != "" {
		s.lines = append(append(s.lines, label+":"), strings.Split(strings.TrimRight(addText, "\n"), "\n")...)
	}
}

func (s *textBlock) addStamp(st acl.Stamp, meta bool) {
	if meta {
		s.addField("Hash", fmt.Sprintf("%x", st.Hash))
		s.addField("Create Index", st.CreateIndex)
		s.addField("Modify Index", st.ModifyIndex)
	}
}

// print writes the block to w. If indent is not empty, it writes the heading first and
// indents the other fields below it.
func (s *textBlock) print(w io.Writer, indent string) {
	if indent != "" {
		fmt.Fprintln(w, s.heading+":")
	}
	for _, line := range s.lines {
		if indent == "" || !strings.HasPrefix(line, s.title+":") {
			fmt.Fprintln(w, indent+line)
		}
	}
}

// aclPrinter prints objects according to -format and -meta.
type aclPrinter[T any] struct {
	format       func(*T, bool) *textBlock
	asJSON, meta *bool
}

func (k aclKind[T]) printer(fs *flag.FlagSet) aclPrinter[T] {
	return aclPrinter[T]{k.format, formatFlag(fs), fs.Bool("meta", false, "also print the hash and Raft indexes")}
}

// printResult prints the result of a request, or returns err if it is not nil.
func (p aclPrinter[T]) printResult(c *invocation, v *T, warnings []string, err error) error {
	if err != nil {
		return err
	}
	defer c.warn(warnings)
	if *p.asJSON {
		return printJSON(c.stdout, v)
	}
	p.format(v, *p.meta).print(c.stdout, "")
	return nil
}

func (p aclPrinter[T]) printList(c *invocation, list []T) error {
	if *p.asJSON {
		return printJSON(c.stdout, list)
	}
	for i, v := range list {
		s, indent := p.format(&v, *p.meta), ""
		if s.title != "" {
			indent = blockIndent
		} else if i > 0 {
			fmt.Fprintln(c.stdout)
		}
		s.print(c.stdout, indent)
	}
	return nil
}

// warn prints the agent's warnings.
func (c *invocation) warn(warnings []string) {
	for _, w := range warnings {
		fmt.Fprintln(c.stderr, "Warning: "+w)
	}
}
