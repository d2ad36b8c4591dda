package main

import (
	"context"
	"embed"
	"flag"
	"maps"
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
		args:     "bash|zsh|fish",
		synopsis: "print a shell completion script",
		about: `
Prints a script that enables tab completion of commands, options and values.

    $ praetor completion bash >> ~/.bashrc
    $ praetor completion zsh >> ~/.zshrc
    $ praetor completion fish > ~/.config/fish/completions/praetor.fish`,
		local: true,
		options: func(fs *flag.FlagSet) action {
			line := fs.String("line", "", "print the completions for the last word of this `text`")
			return func(ctx context.Context, c *invocation) error {
				if *line != "" {
					c.stdout.lines(completions(ctx, *line))
					return nil
				}
				script, err := completionScripts.ReadFile("packaging/completion." + strings.Join(c.args, " "))
				if err != nil {
					return usageError("expected bash, zsh or fish")
				}
				_, err = c.stdout.raw.Write(script)
				return err
			}
		},
	}
}

// optionInHelp matches a flag name in a command's help text.
var optionInHelp = regexp.MustCompile(`(?m)^  -[\w-]+`)

// listedFlags returns the flags in a command's help, each with one dash.
func listedFlags(ctx context.Context, cmd command) []string {
	var help strings.Builder
	cmd.run(ctx, []string{"-h"}, newStreams(nil, &help, &help))
	return mapToStrings(optionInHelp.FindAllString(help.String(), -1), strings.TrimSpace)
}

// flagChoices holds the values of the flags that have a fixed set. The key is the flag,
// preceded by the command if other commands use the name for something else.
var flagChoices = map[string][]string{
	"-format":                      {"pretty", "json"},
	"-log-level":                   {"trace", "debug", "info", "warn", "error"},
	"-config-format":               {"hcl", "json"},
	"-capture":                     debugParts,
	"-behavior":                    {"release", "delete"},
	"-token-locality":              {"local", "global"},
	"-bind-type":                   {"service", "node", "role", "policy", "templated-policy"},
	"-append-filename":             {"version", "dc", "node", "status"},
	"members -status":              {"alive", "leaving", "left", "failed"},
	"watch -type":                  slices.Collect(maps.Keys(watchSelectors)),
	"watch -state":                 {"passing", "warning", "critical", "any"},
	"acl auth-method create -type": {"jwt", "kubernetes"},
}

// flagValues returns the values that a command's flag accepts, if they are a fixed set.
func flagValues(ctx context.Context, cmd command, option string) []string {
	if !slices.Contains(listedFlags(ctx, cmd), option) {
		return nil
	}
	return slices.Concat(flagChoices[option], flagChoices[cmd.name+" "+option])
}

// completions returns the possible completions of the last word in line. For -FLAG=VALUE,
// they complete only the value, because bash treats it as a word of its own.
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
	cmd, _, ok := findCommand(before)
	option, value, hasValue := strings.Cut(last, "=")
	if ok && !strings.HasPrefix(last, "-") { // -format js
		option, value, hasValue = before[len(before)-1], last, true
	}
	if ok && hasValue && strings.HasPrefix(option, "-") {
		words, last = flagValues(ctx, cmd, "-"+strings.TrimLeft(option, "-")), value
	} else if ok && strings.HasPrefix(last, "-") {
		for _, option := range listedFlags(ctx, cmd) {
			if strings.HasPrefix(last, "--") {
				option = "-" + option
			}
			words = append(words, option)
		}
	}
	slices.Sort(words)
	return slices.DeleteFunc(slices.Compact(words), func(w string) bool { return !strings.HasPrefix(w, last) })
}
