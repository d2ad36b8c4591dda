package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"praetor/api/client"
)

// Limits that keep a timeline readable. -format=json has everything.
const (
	maxKeysPerWrite  = 10
	maxTruncations   = 5
	maxWriterLookups = 50
	maxOutputLines   = 3
	detailIndent     = "    "
)

// A timeline prints health events and key changes for a person to read.
type timeline struct {
	*invocation
	now     time.Time
	entries []timelineEntry
	writers map[string]string // descriptions by accessor ID
}

type timelineEntry struct {
	index   uint64
	time    *time.Time // nil if unknown
	title   string
	details []string
}

func newTimeline(c *invocation) *timeline {
	return &timeline{invocation: c, now: time.Now(), writers: map[string]string{}}
}

// print prints the entries, newest first.
func (t *timeline) print() {
	slices.SortStableFunc(t.entries, func(a, b timelineEntry) int { return cmp.Compare(b.index, a.index) })
	for _, e := range t.entries {
		when := "before tracking began"
		if e.time != nil {
			when = t.timeAndAge(*e.time)
		}
		t.stdout.printf("%s  index %d  %s\n", when, e.index, e.title)
		for _, line := range e.details {
			t.stdout.println(detailIndent + line)
		}
	}
}

func (t *timeline) timeAndAge(when time.Time) string {
	return fmt.Sprintf("%s  %s ago", when.UTC().Format("2006-01-02 15:04:05Z"), formatAge(t.now.Sub(when)))
}

// printCoverage reports what a history that returned n records leaves out.
func (t *timeline) printCoverage(what string, n int, c client.HistoryCoverage, o client.HistoryOptions) {
	switch {
	case c.More:
		t.stderr.printf("Older %s are not shown; raise -limit to see them.\n", what)
		return
	case n == 0 && o.Since > 0:
		t.stderr.printf("No %s in the last %s.\n", what, o.Since)
	case n == 0 && c.Since != nil:
		t.stderr.printf("No %s found. Recording began %s ago.\n", what, formatAge(t.now.Sub(*c.Since)))
	case n == 0:
		t.stderr.printf("No %s found.\n", what)
	}
	for _, lost := range c.Truncated[:min(len(c.Truncated), maxTruncations)] {
		reason := cmp.Or(truncationReasons[lost.Reason], lost.Reason)
		subject := "Part of the history"
		if lost.Subject != "" {
			subject = "The history of " + lost.Subject
		}
		t.stderr.printf("%s up to index %d %s.\n", subject, lost.Index, reason)
	}
	if more := len(c.Truncated) - maxTruncations; more > 0 {
		t.stderr.printf("Other truncated histories: %d; -format=json lists them.\n", more)
	}
}

// noteFiltered tells the user if ACLs hid part of a result.
func (t *timeline) noteFiltered(filtered bool) {
	if filtered {
		t.stderr.println("Some results are omitted because the token may not read them.")
	}
}

var truncationReasons = map[string]string{
	"count":   "was dropped: it had too many records",
	"bytes":   "was dropped: the size limit was reached",
	"age":     "has expired",
	"purge":   "was purged",
	"restore": "was replaced by a snapshot restore",
}

// writer returns the line that says who made a change, or nothing if no token was
// involved. It includes the token's description if the caller may read it.
func (t *timeline) writer(ctx context.Context, accessorID string) []string {
	if accessorID == "" {
		return nil
	}
	description, known := t.writers[accessorID]
	if !known && len(t.writers) < maxWriterLookups {
		if token, _, err := t.client.ACL.Tokens.Get(ctx, accessorID, client.QueryOptions{}); err == nil {
			description = token.Description
		}
		t.writers[accessorID] = description
	}
	if description == "" {
		return []string{"by token " + accessorID}
	}
	return []string{fmt.Sprintf("by token %s (%s)", accessorID, clipLine(description, 0))}
}

func (t *timeline) addHealthEvents(ctx context.Context, events []client.HealthEvent) {
	for _, e := range events {
		var details []string
		if output := strings.TrimSpace(e.Output); output != "" {
			lines := strings.Split(strings.ReplaceAll(output, "\r\n", "\n"), "\n")
			details = previewLines(quoteMarker, lines, maxOutputLines, 0)
		}
		writer := t.writer(ctx, e.AccessorID)
		if len(writer) > 0 && e.Type == "check" && e.From != "" {
			writer[0] = "reported " + writer[0] // the token did not cause the new status
		}
		t.entries = append(t.entries, timelineEntry{e.Index, &e.Time, describeEvent(e), append(details, writer...)})
	}
}

func describeEvent(e client.HealthEvent) string {
	subject := "node " + e.Node
	if e.ServiceID != "" {
		subject = e.ServiceName + " on " + e.Node
		if e.ServiceID != e.ServiceName {
			subject = fmt.Sprintf("%s (%s) on %s", e.ServiceName, e.ServiceID, e.Node)
		}
	}
	check := cmp.Or(e.CheckName, e.CheckID)
	switch {
	case e.Type == "check-removed":
		return fmt.Sprintf("%s: check %q removed", subject, check)
	case e.Type == "check" && e.From == "":
		return fmt.Sprintf("%s: check %q added as %s", subject, check, e.To)
	case e.Type == "check":
		return fmt.Sprintf("%s: check %q %s -> %s", subject, check, e.From, e.To)
	}
	return subject + ": " + strings.TrimPrefix(strings.TrimPrefix(e.Type, "node-"), "service-")
}

// addKeyVersions adds one entry for each write. versions is ordered newest first, and
// was read at the index asOf.
func (t *timeline) addKeyVersions(ctx context.Context, versions []client.KeyVersion, asOf uint64) {
	var newer []client.KeyVersion
	for len(newer) < len(versions) {
		write := versions[len(newer):]
		isOtherWrite := func(v client.KeyVersion) bool { return v.Index != write[0].Index }
		if end := slices.IndexFunc(write, isOtherWrite); end > 0 {
			write = write[:end]
		}
		e := describeWrite(write)
		e.details = slices.Concat(e.details, t.writer(ctx, write[0].AccessorID), t.undoLines(ctx, write, newer, asOf))
		t.entries = append(t.entries, e)
		newer = versions[:len(newer)+len(write)]
	}
}

// describeWrite describes the versions that one write produced.
func describeWrite(write []client.KeyVersion) timelineEntry {
	e := timelineEntry{index: write[0].Index, time: write[0].Time}
	if len(write) == 1 {
		e.title, e.details = describeVersion(write[0])
		return e
	}
	e.title = fmt.Sprintf("%d keys in one write", len(write))
	for _, v := range write[:min(len(write), maxKeysPerWrite)] {
		title, diff := describeVersion(v)
		e.details = append(e.details, title)
		for _, line := range diff {
			e.details = append(e.details, detailIndent+line)
		}
	}
	if more := len(write) - maxKeysPerWrite; more > 0 {
		e.details = append(e.details, fmt.Sprintf("... and %d more", more))
	}
	return e
}

func describeVersion(v client.KeyVersion) (title string, diff []string) {
	verb, content := "changed", &v.KeyContent
	switch {
	case v.Deleted:
		verb, content = "deleted", nil
	case v.Created:
		verb = "created"
	case v.Previous == nil:
		verb = "written"
	}
	return fmt.Sprintf("key %s %s", v.Key, verb), diffContent(v.Previous, content)
}

// undoLines returns the commands that undo a write, given all newer versions. The
// commands fail if one of their keys changes after asOf.
func (t *timeline) undoLines(ctx context.Context, write, newer []client.KeyVersion, asOf uint64) (lines []string) {
	if slices.ContainsFunc(write, func(v client.KeyVersion) bool { return !v.Created && v.Previous == nil }) {
		return nil // the earlier state is unknown
	}
	to := write[0].Index - 1
	if len(write) > 1 {
		// Reverting the folder would also undo later changes to unrelated keys in it.
		switch prefix := t.revertiblePrefix(ctx, write); {
		case prefix == "":
		case !slices.ContainsFunc(newer, func(v client.KeyVersion) bool { return strings.HasPrefix(v.Key, prefix) }):
			return []string{
				"undo: " + revertCommandLine(t.flags, prefix, client.RevertOptions{To: to, Recurse: true, CAS: asOf}),
			}
		case len(write) > maxKeysPerWrite:
			return []string{
				"preview an undo, along with later changes: " + commandLine(t.flags, "kv revert", prefix,
					"-recurse", "-dry-run", fmt.Sprint("-to=", to)),
			}
		}
	}
	for _, v := range write[:min(len(write), maxKeysPerWrite)] {
		label := "undo: "
		if slices.ContainsFunc(newer, func(later client.KeyVersion) bool { return later.Key == v.Key }) {
			label = "undo, along with later changes: "
		}
		lines = append(lines, label+revertCommandLine(t.flags, v.Key, client.RevertOptions{To: to, CAS: asOf}))
	}
	if len(write) > maxKeysPerWrite {
		lines = append(lines, "undo the rest: revert each folder with -recurse and the same -to")
	}
	return lines
}

// revertiblePrefix returns a prefix of all keys in write that a recursive revert
// accepts, or "". It prefers a folder.
func (t *timeline) revertiblePrefix(ctx context.Context, write []client.KeyVersion) string {
	common := write[0].Key
	for _, v := range write {
		for !strings.HasPrefix(v.Key, common) {
			common = common[:len(common)-1]
		}
	}
	common = strings.ToValidUTF8(common, "")
	tracked, _, _ := t.client.History.Tracked(ctx, client.QueryOptions{}) // without it, the keys are undone one by one
	for _, prefix := range []string{common[:strings.LastIndex(common, "/")+1], common} {
		// A prefix wider than the one listed could include changes that were not shown.
		listed := len(t.args) == 0 || strings.HasPrefix(prefix, strings.TrimPrefix(t.args[0], "/"))
		covers := func(p client.TrackedPrefix) bool { return strings.HasPrefix(prefix, p.Prefix) }
		if prefix != "" && listed && slices.ContainsFunc(tracked, covers) {
			return prefix
		}
	}
	return ""
}
