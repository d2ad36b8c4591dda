package docs

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"praetor/internal/dev/process"
)

// A checker checks pages against one source tree.
type checker struct {
	t           testing.TB
	root        string                            // directory that excerpt paths are relative to
	rewrite     bool                              // update pages instead of reporting differences
	staticOnly  bool                              // check only excerpts, captions and links; run no programs
	pollTimeout time.Duration                     // how long to wait for output to match the page
	bin         func() (map[string]string, error) // builds the programs that pages run
	tally       map[string][]string               // block positions by category
}

// Tally categories, which record how a block was checked.
const (
	tallyCompared = "compared with the source or actual output"
	tallySaved    = "saved as a file for the commands"
	tallyFigure   = "regenerated figures"
	tallyExists   = "commands checked for existence only"
	tallyNotRun   = "shown but never run"
	tallyPlain    = "plain text"
)

// plainKinds lists the block kinds that are valid without arguments. They only select
// syntax highlighting.
var plainKinds = []string{"", "text", "json", "hcl", "yaml", "markdown", "go"}

// checkPage checks every block, figure and link on a page and returns the problems it
// finds. If c.rewrite is set, it also updates the blocks and figures.
func (c *checker) checkPage(p *page) (problems []string) {
	c.t.Helper()
	figs, problems := findFigures(p)
	if c.staticOnly {
		figs = nil
	}
	var sh *shell
	if len(figs) > 0 || !c.staticOnly && slices.ContainsFunc(p.blocks, needsShell) {
		bin, err := c.bin()
		if err != nil {
			return append(problems, err.Error())
		}
		sh = newShell(c.t, bin, c.pollTimeout)
	}
	if sh != nil && !chapterFile.MatchString(p.file) && !slices.ContainsFunc(p.blocks, startsAgent) {
		if _, _, err := sh.run(defaultAgent); err != nil {
			return append(problems, err.Error())
		}
	}
	for _, b := range p.blocks {
		if sh != nil && b.first >= 2 && p.lines[b.first-2] == startClusterComment {
			if err := c.startCluster(sh); err != nil {
				return append(problems, b.pos+": "+err.Error())
			}
		}
		category, err := c.checkBlock(b, sh)
		if err != nil {
			problems = append(problems, b.pos+": "+err.Error())
		}
		c.tally[category] = append(c.tally[category], b.pos)
	}
	if sh != nil && slices.ContainsFunc(p.blocks, startsAgent) {
		if running, err := sh.runningJobs(); err != nil || len(running) > 0 {
			problems = append(problems, fmt.Sprintf(
				"%s: agents are still running at the end of the page and would block the next page's agents: %q %v", p.file, running, err))
		}
	}
	problems = append(problems, c.checkCaptions(p)...)
	for _, f := range figs {
		if err := c.checkFigure(p, f, sh); err != nil && !errors.Is(err, errPlantedBugsSkipped) {
			problems = append(problems, f.pos+": "+err.Error())
		}
		c.tally[tallyFigure] = append(c.tally[tallyFigure], f.pos)
	}
	for i, line := range codeSpansByLine(p) {
		for _, err := range c.checkCommandsExist(fmt.Sprintf("%s:%d", p.file, i+1), []string{line}) {
			problems = append(problems, err.Error())
		}
	}
	return append(problems, checkLinks(p)...)
}

// startClusterComment, on the line above a block, stands for the manual's one recipe for
// three servers, which the page tells its reader to follow at that point.
const startClusterComment = "<!-- the test starts the three servers of cluster.md here -->"

// startCluster runs that recipe, which is the first block of its page.
func (c *checker) startCluster(sh *shell) error {
	recipe, err := readPage("manual/cluster.md")
	if err != nil {
		return err
	}
	return c.checkConsole(recipe.blocks[0], sh)
}

// chapterFile matches the file name of a chapter. Chapters start their own agents,
// whereas manual and reference pages may assume that one is running.
var chapterFile = regexp.MustCompile(`^[0-9][0-9]-`)

// startsAgent reports whether a block has a command that runs in the background.
func startsAgent(b *block) bool {
	return b.kind == "console" && !b.hasArg("show") && slices.ContainsFunc(b.body, func(line string) bool {
		return strings.HasSuffix(line, " &")
	})
}

func needsShell(b *block) bool {
	return b.kind == "console" || b.option("file") != ""
}

// checkBlock checks one block according to its kind and returns its tally category.
func (c *checker) checkBlock(b *block, sh *shell) (category string, err error) {
	switch {
	case b.kind == "console" && b.hasArg("show"):
		return tallyNotRun, nil
	case c.staticOnly && b.kind == "console":
		return tallyCompared, nil
	case c.staticOnly && needsShell(b):
		return tallySaved, nil
	case b.kind == "console":
		return tallyCompared, c.checkConsole(b, sh)
	case b.option("file") != "":
		return tallySaved, sh.saveFile(b.option("file"), b.body)
	case b.kind == "sh", b.kind == "" && mentionsCommands(b.body):
		return tallyExists, errors.Join(c.checkCommandsExist("commands", b.body)...)
	case len(b.args) > 0:
		body, err := checkExcerpt(c.root, b, c.rewrite)
		if err == nil {
			b.body = body
		}
		return tallyCompared, err
	case b.kind == "go":
		return tallyPlain, checkSnippet(b)
	case !slices.Contains(plainKinds, b.kind):
		return tallyPlain, fmt.Errorf("unknown block kind %q", b.kind)
	}
	return tallyPlain, nil
}

// simRunCommand matches a command that runs the simulator. Its output is deterministic,
// and its exit code reports whether an invariant was violated.
var simRunCommand = regexp.MustCompile(`^(PRAETOR_PLANTED=\S+ )?(sim|planted) run `)

// checkConsole runs a block's commands in order. A block that demonstrates an invariant
// violation must have the argument "fails", because the output line that reports the
// violation may be omitted.
func (c *checker) checkConsole(b *block, sh *shell) error {
	cmds, err := parseConsole(b.body)
	if err != nil {
		return err
	}
	var errs []error
	for i := range cmds {
		cmd := &cmds[i]
		fail := func(err error) { errs = append(errs, fmt.Errorf("%s: %w", cmd.line, err)) }
		if m := plantedBugEnv.FindStringSubmatch(cmd.line); m != nil {
			if err := preparePlantedBug(m[1]); err != nil {
				if !errors.Is(err, errPlantedBugsSkipped) {
					fail(err)
				}
				continue
			}
		}
		style := consoleStyle
		out, code, err := sh.runCommand(*cmd, c.rewrite)
		if err == nil && simRunCommand.MatchString(cmd.line) {
			if style = simStyle; b.hasArg("fails") != (code != 0) {
				err = fmt.Errorf("want simulation to fail: %v; got exit code %d:\n%s", b.hasArg("fails"), code, strings.Join(out, "\n"))
			}
		}
		if err == nil {
			cmd.output, err = style.refresh(cmd.output, out, c.rewrite)
		}
		if err != nil {
			fail(err)
		}
	}
	b.body = formatConsole(cmds)
	return errors.Join(errs...)
}

// buildPrograms builds the programs that pages run and puts them in one directory. It also
// links curl and dig to the test binary; see TestMain.
func buildPrograms() (map[string]string, error) {
	bin, dir := map[string]string{}, process.BinDir()
	for _, name := range []string{"praetor", "sim"} {
		var err error
		if installed := os.Getenv("PRAETOR_INSTALLED"); name == "praetor" && installed != "" { // a packaged binary
			bin[name] = filepath.Join(dir, name)
			err = os.Symlink(installed, bin[name])
		} else {
			bin[name], err = process.Build(name)
		}
		if err != nil {
			return nil, fmt.Errorf("cannot build cmd/%s for the pages that run it: %w", name, err)
		}
	}
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	for name := range tools {
		if err := os.Symlink(self, filepath.Join(dir, name)); err != nil {
			return nil, err
		}
	}
	return bin, nil
}
