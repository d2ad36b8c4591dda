package command

import (
	_ "embed"
	"fmt"
	"strings"

	"praetor/internal/lib/spelling"
)

// topics has a paragraph for each topic: the line "TOPIC: DESCRIPTION", and then a line
// for each scenario, with its name and a summary that fits in 80 columns.
//
//go:embed topics.txt
var topics string

// A Topic is a group of built-in scenarios. A scenario may belong to several topics.
type Topic struct {
	Heading string   // "TOPIC: DESCRIPTION"
	Lines   []string // each scenario's name and summary
}

// Topics returns the topics of "sim list".
func Topics() (list []Topic) {
	for paragraph := range strings.SplitSeq(topics, "\n\n") {
		lines := strings.Split(strings.TrimSpace(paragraph), "\n")
		list = append(list, Topic{lines[0], lines[1:]})
	}
	return list
}

// list prints the built-in scenarios of one topic, or of all topics. Each scenario
// appears once, at the start of a line. All other lines start with a space, which is how
// package bugs tells them apart.
func (c Command) list(args []string) error {
	if len(args) > 1 {
		return fmt.Errorf("sim list: can list only one topic at a time, got %q and %q", args[0], args[1])
	}
	var names []string
	listed := map[string]bool{}
	for _, t := range Topics() {
		topic, _, _ := strings.Cut(t.Heading, ":")
		if names = append(names, topic); len(args) == 1 && args[0] != topic {
			continue
		}
		fmt.Fprintf(c.Out, " --- %s %s\n", t.Heading, strings.Repeat("-", max(0, 73-len(t.Heading))))
		for _, line := range t.Lines {
			if name, _, _ := strings.Cut(line, " "); !listed[name] {
				listed[name] = true
				fmt.Fprintln(c.Out, line)
			}
		}
		if len(args) == 1 {
			return nil
		}
		fmt.Fprintln(c.Out)
	}
	if len(args) == 1 {
		return fmt.Errorf("sim list: unknown topic %q%s\nthe topics are %s",
			args[0], spelling.DidYouMean(args[0], names, nil), strings.Join(names, ", "))
	}
	_, err := fmt.Fprintln(c.Out, ` Try "sim run first-run", or "sim list start" for a shorter list.`)
	return err
}
