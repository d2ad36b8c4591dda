package main

import (
	"flag"
	"fmt"
	"regexp"
	"strings"

	"praetor/internal/acl"
)

// A textBlock is the human-readable form of an ACL object. Scripts parse it, so the
// labels and column widths match Consul's.
type textBlock struct {
	width        int    // label width, including the colon and padding
	headingLabel string // label of the field used as the heading in a list, or ""

	heading string   // value of that field
	lines   []string // already escaped
}

const blockIndent = "   "

func (b *textBlock) addField(label string, value any) {
	if label == b.headingLabel {
		b.heading = fmt.Sprint(value)
	}
	text := escape(fmt.Sprint(value))
	if label == "Description" {
		text = string(quote(fmt.Sprint(value)))
	}
	b.addLines(strings.TrimRight(fmt.Sprintf("%-*s %s", b.width-1, label+":", text), " "))
}

func (b *textBlock) addLines(text string) { b.lines = append(b.lines, strings.Split(text, "\n")...) }

func (b *textBlock) addOptional(label, value string) {
	if value != "" {
		b.addField(label, value)
	}
}

func (b *textBlock) addList(label string, items []string) {
	b.addBlock(label, &textBlock{lines: mapToStrings(items, escape)})
}

// addBlock adds the lines of another block, indented below a label, if it has any.
func (b *textBlock) addBlock(label string, inner *textBlock) {
	if len(inner.lines) > 0 {
		b.addLines(escape(label) + ":")
	}
	for _, line := range inner.lines {
		b.addLines(blockIndent + line)
	}
}

// labelPattern matches a line that could be taken for a field or a heading.
var labelPattern = regexp.MustCompile(`(?m)^[^\pL\pN"#/*\n]*[\pL\pN][^"#/\n]*:`)

// addText adds a document such as a policy's rules, unless it is empty. Scripts copy
// rules from the output, so the lines are marked only if one of them looks like a field.
func (b *textBlock) addText(label, text string) {
	marker := ""
	if labelPattern.MatchString(text) {
		marker = quoteMarker
	}
	if text != "" {
		b.addLines(label + ":\n" + strings.TrimRight(string(escapeLines(marker, text)), "\n"))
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

// print prints the block. If indent is not empty, it prints the heading first and
// indents the other fields below it.
func (b *textBlock) print(out output, indent string) {
	if indent != "" {
		out.println(b.heading + ":")
	}
	for _, line := range b.lines {
		if indent == "" || !strings.HasPrefix(line, b.headingLabel+":") {
			out.println(escaped(indent + line))
		}
	}
}

// aclPrinter prints objects according to -format and -meta.
type aclPrinter[T any] struct {
	format func(*T, bool) *textBlock
	meta   *bool
}

// printer defines -meta, and returns a printer that follows it.
func (k aclKind[T]) printer(fs *flag.FlagSet) aclPrinter[T] {
	return aclPrinter[T]{k.format, fs.Bool("meta", false, "also print the hash and Raft indexes")}
}

// printResult prints the result of a request, or returns err if it is not nil.
func (p aclPrinter[T]) printResult(c *invocation, v *T, warnings []string, err error) error {
	defer c.warn(warnings...)
	return c.show(v, err, func() { p.format(v, *p.meta).print(c.stdout, "") })
}

func (p aclPrinter[T]) printList(out output, list []T) {
	for i, v := range list {
		block, indent := p.format(&v, *p.meta), ""
		if block.headingLabel != "" {
			indent = blockIndent
		} else if i > 0 {
			out.println()
		}
		block.print(out, indent)
	}
}
