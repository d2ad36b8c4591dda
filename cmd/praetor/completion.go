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

// completionScripts holds the shell completion scripts. They query the program for its
// commands and flags, so they work with every release. When the program has no
// suggestions, the shell completes file names.
//
//go:embed packaging/completion.*
var completionScripts embed.FS

// completionCommand is a function, not a variable, because it refers to the command
// table that contains it.
func completionCommand() command {
	return command{
		name:     "completion",
		usage:    "bash|zsh|fish",
		synopsis: "print a shell completion script",
		about: `
Prints a script that enables tab completion of commands and options.

    $ praetor completion bash >> ~/.bashrc
    $ praetor completion zsh >> ~/.zshrc
    $ praetor completion fish > ~/.config/fish/completions/praetor.fish`,
		local: true,
		options: func(fs *flag.FlagSet) action {
			line := fs.String("line", "", "print the completions for the last word of this `text`")
			return func(ctx context.Context, c *invocation) error {
				if *line != "" {
					for _, word := range completions(ctx, *line) {
						fmt.Fprintln(c.stdout, word)
					}
					return nil
				}
				script, err := completionScripts.ReadFile("packaging/completion." + strings.Join(c.args, " "))
				if err != nil {
					return usageError("expected bash, zsh or fish")
				}
				_, err = c.stdout.Write(script)
				return err
			}
		},
	}
}

// optionInHelp matches a flag name in a command's help text.
var optionInHelp = regexp.MustCompile(`(?m)^  -[\w-]+`)

// completions returns the possible completions of the last word in line.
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
