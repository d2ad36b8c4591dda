package docs

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// logsCommand matches a figure command that names a script in raft/testdata and the
// table columns to draw:
//
//	<!-- logs in raft/testdata/log_figure8_d.txt: (a) (b) -svg docs/figures/figure-8.svg -->
var logsCommand = regexp.MustCompile(`^<!-- logs in (raft/testdata/\S+\.txt): (.+) -svg docs/(figures/[a-z0-9-]+\.svg) -->$`)

// logsStyle gives each term the same color as in the simulator's figures.
const logsStyle = `<style>
.logs{--bg:#fff;--ink:#1b1f24;--soft:#6a737d;font:15px "Inter","Helvetica Neue",Arial,sans-serif;text-anchor:middle}
.logs text{fill:var(--ink)}.logs .soft{fill:var(--soft)}.logs .name{font-weight:600}
.t1{--c:#0072b2}.t2{--c:#d55e00}.t3{--c:#00825f}.t4{--c:#a8508a}.t5{--c:#a87700}.t6{--c:#3f6fd8}.t7{--c:#7a5230}
.logs rect.entry{fill:var(--c);fill-opacity:.22;stroke:var(--c);stroke-width:1.5}.logs .star{fill:var(--c)}
@media (prefers-color-scheme:dark){.logs{--bg:#0f1317;--ink:#e8eaed;--soft:#9aa4ae}
.t1{--c:#56b4e9}.t2{--c:#ff9248}.t3{--c:#35c79a}.t4{--c:#e39ac8}.t5{--c:#f0c040}.t6{--c:#8fb0ff}.t7{--c:#c49a6c}}
</style>
`

// drawLogs draws the table at the top of a script. Each row is a server and each column
// a point in time; a cell shows the terms of that server's log entries. A star marks
// the leader. A column whose header is "1" is labeled with log indexes instead.
func drawLogs(script string, columns []string) ([]byte, error) {
	const boxSize, leftMargin, topMargin, columnGap = 28, 44, 46, 44
	text, err := os.ReadFile(filepath.Join("..", script))
	if err != nil {
		return nil, err
	}
	var table []string
	for _, line := range splitLines(string(text)) {
		if row, ok := strings.CutPrefix(line, "#\t"); ok {
			table = append(table, row)
		}
	}
	if len(table) == 0 {
		return nil, fmt.Errorf("%s has no table in its first comment", script)
	}
	headerRow, servers := table[0], table[1:]
	var b bytes.Buffer
	x := leftMargin
	for _, column := range columns {
		offset := strings.Index(headerRow, column)
		if offset < 0 {
			return nil, fmt.Errorf("the table of %s has no column %s", script, column)
		}
		widest := 0
		for i, row := range servers {
			y := topMargin + i*(boxSize+8)
			// A cell starts below its header and ends at the next run of three spaces.
			cell, _, _ := strings.Cut(row[min(offset, len(row)):], "   ")
			terms := strings.Fields(cell)
			if cell == "(down)" {
				fmt.Fprintf(&b, "<text class=\"soft\" x=\"%d\" y=\"%d\">down</text>\n", x+boxSize, y+19)
				continue
			}
			for j, term := range terms {
				n, isLeader := strings.CutSuffix(term, "*")
				if _, err := strconv.Atoi(n); err != nil {
					return nil, fmt.Errorf("%s: invalid term %q", script, term)
				}
				fmt.Fprintf(&b, "<g class=\"t%s\"><rect class=\"entry\" x=\"%d\" y=\"%d\" width=\"%d\" height=\"%d\"/><text x=\"%d\" y=\"%d\">%s</text>",
					n, x+j*boxSize, y, boxSize, boxSize, x+j*boxSize+boxSize/2, y+19, n)
				if isLeader {
					fmt.Fprintf(&b, "<text class=\"star\" x=\"%d\" y=\"%d\">★</text>", x+(j+1)*boxSize+11, y+19)
				}
				b.WriteString("</g>\n")
			}
			widest = max(widest, len(terms))
		}
		if column == "1" {
			for j := range widest {
				fmt.Fprintf(&b, "<text class=\"soft\" x=\"%d\" y=\"34\">%d</text>\n", x+j*boxSize+boxSize/2, j+1)
			}
		} else {
			fmt.Fprintf(&b, "<text class=\"name\" x=\"%d\" y=\"26\">%s</text>\n", x+widest*boxSize/2, column)
		}
		x += widest*boxSize + columnGap
	}
	for i, row := range servers {
		fmt.Fprintf(&b, "<text class=\"name\" x=\"20\" y=\"%d\">%s</text>\n", topMargin+i*(boxSize+8)+19, strings.Fields(row)[0])
	}
	height := topMargin + len(servers)*(boxSize+8) + 6
	svgTag := fmt.Sprintf("<svg xmlns=\"http://www.w3.org/2000/svg\" class=\"logs\" viewBox=\"0 0 %d %d\" width=\"%d\" height=\"%d\" role=\"img\">\n",
		x, height, x, height)
	background := "<rect width=\"100%\" height=\"100%\" fill=\"var(--bg)\"/>\n"
	return slices.Concat([]byte(svgTag+logsStyle+background), b.Bytes(), []byte("</svg>\n")), nil
}
