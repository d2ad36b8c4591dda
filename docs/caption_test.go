package docs

import (
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
)

// captionLine matches any caption.
var captionLine = regexp.MustCompile("^\\*(\\[`[^`]+`\\]\\([^)]+\\)(: `[^`]+`)?|Save as `[^`]+`)\\*$")

// caption returns the line that identifies a block to the reader, since Markdown
// viewers hide the info string. Console blocks show their commands and need no caption.
//
//	*[`raft/log.go`](../raft/log.go): `(*log).append`*
//	*[`sim/scenarios/first-run.txt`](../sim/scenarios/first-run.txt)*
//	*Save as `web.json`*
func (c *checker) caption(p *page, b *block) string {
	if name := b.option("file"); name != "" {
		return fmt.Sprintf("*Save as `%s`*", name)
	}
	if b.kind == "console" || b.kind == "sh" || len(b.args) == 0 {
		return ""
	}
	from, err := filepath.Abs(filepath.Dir(p.file))
	to, err2 := filepath.Abs(filepath.Join(c.root, b.args[0]))
	target, err3 := filepath.Rel(from, to)
	if err := errors.Join(err, err2, err3); err != nil {
		return err.Error()
	}
	text := fmt.Sprintf("[`%s`](%s)", b.args[0], filepath.ToSlash(target))
	if name := strings.TrimSuffix(strings.Join(b.args[1:], " "), " +doc"); name != "" {
		text += ": `" + name + "`"
	}
	return "*" + text + "*"
}

// checkCaptions checks that the line above each block is its caption. With -rewrite, it
// inserts or updates the caption instead.
func (c *checker) checkCaptions(p *page) (problems []string) {
	for _, b := range p.blocks {
		// b.first-1 is the opening fence, so idx is the line above it.
		want, idx := c.caption(p, b), b.first-2
		if want == "" || idx >= 0 && p.lines[idx] == want {
			continue
		}
		switch {
		case !c.rewrite:
			problems = append(problems, fmt.Sprintf("%s: block must be preceded by %s; run with -rewrite to add it", b.pos, want))
		case idx >= 0 && captionLine.MatchString(p.lines[idx]):
			p.lines[idx] = want
		case idx >= 0 && p.lines[idx] != "":
			b.above = []string{"", want}
		default:
			b.above = []string{want}
		}
	}
	return problems
}
