package docs

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
)

// A page is a parsed Markdown file: its lines and its fenced blocks.
type page struct {
	file     string // path, used in messages and by save
	original string // text as originally read
	lines    []string
	blocks   []*block
}

// A block is a fenced code block. Its kind and arguments come from the info string
// after the opening fence.
type block struct {
	pos   string // "file:line" of the opening fence, for messages
	kind  string // the first word: "go", "console", "sim", "text", or ""
	args  []string
	body  []string // the lines between the fences
	first int      // index of the first body line in the page
	last  int      // index of the closing fence
	above []string // lines to insert above the opening fence
}

var fenceLine = regexp.MustCompile("^( *)(`{3,}|~{3,})(.*)$")

// parsePage parses the text of a page. An unclosed fence is an error, because the rest
// of the page would silently go unchecked.
func parsePage(file, text string) (*page, error) {
	p := &page{file: file, original: text, lines: strings.Split(text, "\n")}
	var open *block
	var openFence string // delimiter of the open block
	for i, line := range p.lines {
		m := fenceLine.FindStringSubmatch(line)
		switch {
		case open == nil && m != nil:
			open, openFence = &block{pos: fmt.Sprintf("%s:%d", file, i+1), first: i + 1}, m[2]
			if words := strings.Fields(m[3]); len(words) > 0 {
				open.kind, open.args = words[0], words[1:]
			}
			if m[1] != "" && len(open.args) > 0 {
				return nil, fmt.Errorf("%s: a checked block must not be indented", open.pos)
			}
		case m != nil && strings.HasPrefix(m[2], openFence) && strings.TrimSpace(m[3]) == "":
			open.last = i
			open.body = p.lines[open.first:i]
			p.blocks = append(p.blocks, open)
			open = nil
		}
	}
	if open != nil {
		return nil, fmt.Errorf("%s: unclosed code fence", open.pos)
	}
	return p, nil
}

// readPage reads and parses a file.
func readPage(file string) (*page, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	return parsePage(file, string(text))
}

// text returns the page's text, including any changes to its blocks.
func (p *page) text() string {
	var out []string
	next := 0
	for _, b := range p.blocks {
		out = slices.Concat(out, p.lines[next:b.first-1], b.above, p.lines[b.first-1:b.first], b.body)
		next = b.last
	}
	return strings.Join(append(out, p.lines[next:]...), "\n")
}

// save writes the page back if it has changed.
func (p *page) save() error {
	if text := p.text(); text != p.original {
		return os.WriteFile(p.file, []byte(text), 0o644)
	}
	return nil
}

// prose returns the page's lines with fenced blocks blanked out, which preserves line
// numbers.
func (p *page) prose() []string {
	out := slices.Clone(p.lines)
	for _, b := range p.blocks {
		for i := b.first - 1; i <= b.last; i++ {
			out[i] = ""
		}
	}
	return out
}

// option returns the value of the argument "key=value", or "".
func (b *block) option(key string) string {
	for _, a := range b.args {
		if v, ok := strings.CutPrefix(a, key+"="); ok {
			return v
		}
	}
	return ""
}

func (b *block) hasArg(word string) bool { return slices.Contains(b.args, word) }
