package docs

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
)

var (
	// praetorCommand matches "praetor" in a shell line and captures up to two following
	// words. A subcommand has one or two words; any others are arguments.
	praetorCommand = regexp.MustCompile(`(?:^|[\s/(])praetor((?: [a-z][a-z-]*){1,2})`)
	// goCommand matches a go command and captures its arguments.
	goCommand = regexp.MustCompile(`(?:^|\s)go (?:run|build|test|vet|install) ([^|;&#]*)`)
	codeSpan  = regexp.MustCompile("`([^`]+)`")
)

// mentionsCommands reports whether lines contain a praetor or go command.
func mentionsCommands(lines []string) bool {
	text := strings.Join(lines, "\n")
	return praetorCommand.MatchString(text) || goCommand.MatchString(text)
}

// codeSpansByLine returns the inline code on each line of the page, ignoring fenced
// blocks.
func codeSpansByLine(p *page) []string {
	out := p.prose()
	for i, line := range out {
		var code []string
		for _, m := range codeSpan.FindAllStringSubmatch(line, -1) {
			code = append(code, m[1])
		}
		out[i] = strings.Join(code, "\n")
	}
	return out
}

// checkCommandsExist checks that the praetor subcommands and Go packages mentioned in
// lines exist. It does not run the commands.
func (c *checker) checkCommandsExist(pos string, lines []string) (problems []error) {
	for _, line := range lines {
		for _, m := range praetorCommand.FindAllStringSubmatch(line, -1) {
			if err := c.checkCommand(strings.Fields(m[1])); err != nil {
				problems = append(problems, fmt.Errorf("%s: praetor%s: %w", pos, m[1], err))
			}
		}
		for _, m := range goCommand.FindAllStringSubmatch(line, -1) {
			for _, arg := range strings.Fields(m[1]) {
				dir, ok := strings.CutPrefix(arg, "./")
				if _, err := os.Stat(filepath.Join(c.root, strings.TrimSuffix(dir, "..."))); ok && err != nil {
					problems = append(problems, fmt.Errorf("%s: no such package %s", pos, arg))
				}
			}
		}
	}
	return problems
}

// exitUnknownCommand is praetor's exit code for an unknown subcommand.
const exitUnknownCommand = 127

// knownCommands caches the commands that checkCommand has found.
var knownCommands sync.Map

// checkCommand runs praetor with -h to check that a subcommand exists. It points
// praetor at an address with no listener, in case the command runs instead of printing
// its help.
func (c *checker) checkCommand(words []string) error {
	name := strings.Join(words, " ")
	if _, ok := knownCommands.Load(name); ok || c.staticOnly {
		return nil
	}
	bin, err := c.bin()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), commandTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, bin["praetor"], append(words, "-h")...)
	cmd.Env = append(os.Environ(), "CONSUL_HTTP_ADDR=127.0.0.1:1")
	if err := cmd.Run(); err != nil && cmd.ProcessState.ExitCode() == exitUnknownCommand {
		return fmt.Errorf("no such command")
	}
	knownCommands.Store(name, true)
	return nil
}
