// Package docs holds the Praetor book, manual and reference, and the tests that keep
// them accurate. It has no API. README.md is the table of contents; this comment is for
// people who edit the pages.
//
//	go test -short ./docs                      # excerpts, captions and links; runs no programs
//	go test ./docs -run TestBook/01            # one page, including its commands
//	go test ./docs -rewrite                    # refresh every block and figure
//	go test ./docs -run TestFigures -rewrite   # redraw the figures only
//
// An outdated page fails the test with a diff. -rewrite updates a block that omits lines
// only if every line it shows still exists, apart from changed numbers (or whitespace,
// in Go code); otherwise you must fix the block by hand. Commands and figures that use a
// planted bug, or are on one of the slowPages, run only with PRAETOR_TEST=full, as in
// CI, and with -rewrite.
//
// The reference is also compared with the router and the CLI: it must list every
// endpoint, parameter and command, and no others.
//
// # Blocks
//
// The words after a block's opening fence determine how it is checked:
//
//   - "go raft/log.go (*log).append" is an excerpt of at most 25 lines: a function,
//     method, type, or group of constants or variables (identified by any of its names).
//     FIRST..LAST is a range of definitions.
//     "+doc" includes the comment, and a line "// ..." marks omitted lines.
//   - "text sim/scenarios/first-run.txt" is all or part of any other file. A line
//     "..." marks omitted lines.
//   - "console" holds commands that the test runs, and their output, with "..." as
//     above. In "console fails", a simulator run violates an invariant. "console show"
//     is not run, and the number of such blocks is limited.
//   - "sh", or nothing, holds commands that are not run. Any praetor command or Go
//     package that they name must exist, as it must in inline code.
//   - "json file=web.json" is a file that the reader saves for later commands.
//   - "go" alone is code that is not an excerpt. It must still parse.
//
// An unknown or unclosed fence is an error, so a typo cannot disable a check. Markdown
// viewers hide these words, so each excerpt and file needs a caption on the line above
// the fence, which -rewrite generates.
//
// # Figures
//
// A figure is an image in figures/, preceded by a comment with the command that draws
// it. The test redraws each figure and compares it byte for byte, and an unused figure
// is an error.
//
//	<!-- go run ./cmd/sim run first-run -seed 1 -svg docs/figures/NAME.svg -->
//	![what it shows](figures/NAME.svg)
//
// Choose a short interval with -from and -to; -details adds gossip, locks and lookups.
// For a planted bug, replace "go run ./cmd/sim" with "PRAETOR_PLANTED=BUG ./planted".
// This form draws columns from the table at the top of a script as colored logs:
//
//	<!-- logs in raft/testdata/SCRIPT.txt: (a) (b) -svg docs/figures/NAME.svg -->
//
// The SVG files in drawings/ illustrate ideas rather than runs, and are edited directly.
// Every chapter needs a picture. A picture must be at most 900 pixels wide, so that it
// is not scaled down, with labels of at least 12 pixels.
//
// # Commands
//
// The test runs a page's commands in order in bash, in an empty directory and isolated
// from all other agents. Follow these conventions, which also work for a reader:
//
//   - An agent runs in the background and logs to a file:
//     "praetor agent -dev -node=n1 >n1.log 2>&1 &".
//   - "kill -9 %?n1" kills the job with n1 in its command, and "kill $(jobs -p)" stops
//     all jobs. A page must stop its agents, so that the next page can start its own.
//   - A chapter starts the agents that it needs. The reference and the manual run on
//     "praetor agent -dev -node n1", unless a page starts others. Instead of repeating
//     the recipe for three servers, link to it and put startClusterComment above the
//     next block.
//   - A query is retried until its output matches, because the test types faster than a
//     reader. Longer delays need an explicit wait: "until ...; do sleep 1; done".
//
// The test emulates curl (-s -i -I -X -H -d -o --data-binary) and dig (-p +short +tcp
// +ignore +noedns). Simulator output must match exactly. In other output, the test
// ignores the values that vary between runs, which volatileValues lists: IDs, times,
// durations, Raft indexes and column widths. If a command prints a UUID, such as a
// session ID, later commands can use it, and the test substitutes the UUID from its own
// run. It does the same for the -to and -unchanged-since flags of "praetor kv revert".
//
// The approach comes from CoreDNS, which runs the examples in its READMEs, and from
// Crafting Interpreters, which takes every line of code it shows from its source.
package docs
