// Package docs holds the Praetor book and the tests that keep it accurate; it has no
// API and should not be imported. The text is in the Markdown files, and README.md is
// the table of contents.
//
// The reference/ directory has one page for each group of endpoints and one for the
// commands. reference_test.go compares those pages with the API's routes.
//
// The tests split each page into fenced blocks and check each block according to its
// info string, the words after the opening fence:
//
//	page ─┬─ parsePage ─── block ──┬─ go, text  checkExcerpt        matches the source
//	      │                        ├─ console   checkConsole        runs in bash
//	      │                        └─ sh        checkCommandsExist  commands exist
//	      └─ findFigures ─ figure ─── .svg      checkFigure         matches the simulator
//
// Without -rewrite, an outdated page fails the test with a diff. With -rewrite, the
// page is updated. A block that omits lines is updated only if every line it shows
// still exists, apart from changed numbers. Otherwise it is left unchanged and must be
// fixed by hand.
//
// For example, a page might contain:
//
//	```go raft/log.go (*log).lastIndex
//	func (l *log) lastIndex() Index {
//		// ...
//	}
//	```
//
// writing.md lists the kinds of blocks. The checker guarantees the following:
//
//   - A block with arguments after its kind is either checked or reported as an error,
//     so a typo in a fence cannot disable a check.
//   - An unclosed fence is an error.
//   - An excerpt or file without a caption is an error, because Markdown viewers hide
//     the info string.
//   - A figure without the command that generates it is an error.
//   - Omitted lines are visibly marked on the page.
//   - A page's commands are isolated from other pages and from any agents running on
//     the machine.
//
// The approach comes from CoreDNS, which runs the examples in its READMEs, and from
// Crafting Interpreters, which takes every line of code it shows from its source.
package docs
