package main

import (
	"context"
	"embed"
	"flag"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// completionScripts make a shell ask the program for its commands and options,
// so they fit every release. Where it has none, the shell offers files.
//
//go:embed packaging/completion.*
var completionScripts embed.FS

// completionCommand is a function because it refers to the table that has it.
func completionCommand() command {
	return command{
		name:     "completion",
		usage:    "bash|zsh|fish",
		synopsis: "let a shell complete commands and options",
		about: `
Prints a script with which the Tab key completes commands and options.

    $ praetor completion bash >> ~/.bashrc
    $ praetor completion zsh >> ~/.zshrc
    $ praetor completion fish > ~/.config/fish/completions/praetor.fish`,
		local: true,
		options: func(fs *flag.FlagSet) action {
			line := fs.String("line", "", "print what the last word of this `text` may become")
			return func(ctx context.Context, c *invocation) error {
				if *line != "" {
					for _, word := range completions(ctx, *line) {
						fmt.Fprintln(c.stdout, word)
					}
					return nil
				}
				script, err := completionScripts.ReadFile("packaging/completion." + strings.Join(c.args, " "))
				if err != nil {
					return usageError("one of bash, zsh and fish is needed")
				}
				_, err = c.stdout.Write(script)
				return err
			}
		},
	}
}

// optionInHelp matches the name of an option in the text of -h.
var optionInHelp = regexp.MustCompile(`(?m)^  -[\w-]+`)

// completions returns what the last word of a command line may become.
func completions(ctx context.Context, line string) []string {
	last := line[strings.LastIndexByte(line, ' ')+1:]
	before := strings.Fields(strings.TrimSuffix(line, last))
	if len(before) == 0 {
		return nil
	}
	before = slices.DeleteFunc(before[1:], isHelp)
	var words []string
	for _, cmd := range commands() {
		if name := strings.Fields(cmd.name); len(name) > len(before) && slices.Equal(name[:len(before)], before) {
			words = append(words, name[len(before)])
		}
	}
	if cmd, _, ok := findCommand(before); ok && strings.HasPrefix(last, "-") {
		var help strings.Builder
		cmd.run(ctx, []string{"-h"}, streams{nil, &help, &help})
		for _, option := range optionInHelp.FindAllString(help.String(), -1) {
			if option = strings.TrimSpace(option); strings.HasPrefix(last, "--") {
				option = "-" + option
			}
			words = append(words, option)
		}
	}
	slices.Sort(words)
	return slices.DeleteFunc(slices.Compact(words), func(w string) bool { return !strings.HasPrefix(w, last) })
}
