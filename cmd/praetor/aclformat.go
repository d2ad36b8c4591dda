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
	width        int    // label width, including the colon and padding
	headingLabel string // label of the field used as the heading in a list, or ""

	heading string // value of that field
	lines   []string
}

const blockIndent = "   "

func (b *textBlock) addField(label string, value any) {
	if label == b.headingLabel {
		b.heading = fmt.Sprint(value)
	}
	b.lines = append(b.lines, strings.TrimRight(fmt.Sprintf("%-*s %v", b.width-1, label+":", value), " "))
}

func (b *textBlock) addOptional(label, value string) {
	if value != "" {
		b.addField(label, value)
	}
}

func (b *textBlock) addList(label string, items []string) {
	if len(items) > 0 {
		b.lines = append(b.lines, label+":")
	}
	for _, item := range items {
		b.lines = append(b.lines, blockIndent+item)
	}
}

// addText adds a multiline value, unless it is empty.
func (b *textBlock) addText(label, value string) {
	if value != "" {
		b.lines = append(append(b.lines, label+":"), strings.Split(strings.TrimRight(value, "\n"), "\n")...)
	}
}

// addStamp adds the object's hash and Raft indexes if meta is true.
func (b *textBlock) addStamp(st acl.Stamp, meta bool) {
	if meta {
		b.addField("Hash", fmt.Sprintf("%x", st.Hash))
		b.addField("Create Index", st.CreateIndex)
		b.addField("Modify Index", st.ModifyIndex)
	}
}

// print writes the block to w. If indent is not empty, it writes the heading first and
// indents the other fields below it.
func (b *textBlock) print(w io.Writer, indent string) {
	if indent != "" {
		fmt.Fprintln(w, b.heading+":")
	}
	for _, line := range b.lines {
		if indent == "" || !strings.HasPrefix(line, b.headingLabel+":") {
			fmt.Fprintln(w, indent+line)
		}
	}
}

// aclPrinter prints objects according to -format and -meta.
type aclPrinter[T any] struct {
	format       func(*T, bool) *textBlock
	asJSON, meta *bool
}

// printer defines -format and -meta, and returns a printer that follows them.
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
		block, indent := p.format(&v, *p.meta), ""
		if block.headingLabel != "" {
			indent = blockIndent
		} else if i > 0 {
			fmt.Fprintln(c.stdout)
		}
		block.print(c.stdout, indent)
	}
	return nil
}

// warn prints the agent's warnings.
func (c *invocation) warn(warnings []string) {
	for _, w := range warnings {
		fmt.Fprintln(c.stderr, "Warning: "+w)
	}
}
