package world

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"praetor/raft/wal"
	"praetor/sim/scenario"
	"praetor/sim/story"
)

// At the end of each step, the log grid must equal the write-ahead logs. The recorder
// reads a running server's memory, so its disk is an independent source.
func TestLogGridMatchesDisks(t *testing.T) {
	const settle = "\nwait 50ms\n"
	steps := []struct{ text, host, row string }{
		{"servers 3 expect=3 snapshot=16\nexpect leader n1\nwait 1s\nput a 1" + settle, "n1", "committed"},
		{"isolate n1\nput a 2 via n1 nowait=1 outcome=unknown\nput a 3 via n1 nowait=1 outcome=unknown" + settle, "n1", "uncommitted"},
		{"crash n1", "n1", "uncommitted"},
		{"wait 1s\nheal\nrestart n1\nexpect agreement" + settle, "n1", "lost"},
		{"disk n2 sync=1s crash=lost\nput b 1 via n3 nowait=1 outcome=any\nwait 20ms\ncrash n2", "n2", "lost"},
		{"disk n2 sync=200us\nrestart n2\nwait 2s\nexpect agreement" + settle, "n2", "committed"},
		{"backup n1\ncrash n1\n" + strings.Repeat("put c 1 via n3\n", 40) + "wait 1s", "n3", "compacted"},
		{"restart n1\nexpect agreement\nwait 1s", "n1", "compacted"},
		{"kill n1\nrewind n1", "n1", "uncommitted"},
		{"wipe n1", "n1", "empty"},
		{"restart n1\nwait 2s\nexpect agreement" + settle, "n1", "compacted"},
	}
	r := &runner{world: newWorld(1, "", nil, false)}
	r.record = newRecorder(false)
	text, done := "", 0
	for _, step := range steps {
		text += step.text + "\n"
		s, err := scenario.Parse("grid", text)
		if err != nil {
			t.Fatal(err)
		}
		r.scenario, s.Steps, done = s, s.Steps[done:], len(s.Steps)
		if err := r.runSteps(); err != nil || r.failed != nil {
			t.Fatal(err, r.failed)
		}
		grid, features := currentGrid(r.world)
		for _, h := range r.hosts {
			_, stored, err := wal.Open(h.disk.CopyVisible(), wal.Options{SegmentSize: segmentSize})
			if err != nil {
				t.Fatal(err)
			}
			want := ""
			for _, e := range stored.Entries {
				want += fmt.Sprintf(" %d/%d", e.Index, e.Term)
			}
			// A running server may have compacted entries that are still on its disk.
			got, compacted := grid[h.name], strings.Contains(features[h.name], "compacted") && h.proc != nil
			if got != want && !(compacted && got != "" && strings.HasSuffix(want, got)) {
				t.Errorf("after %q, the row of %s is%s, but its disk has%s", step.text, h.name, got, want)
			}
		}
		if !strings.Contains(features[step.host], " "+step.row) {
			t.Errorf("after %q, the row of %s is%s, want %s", step.text, step.host, features[step.host], step.row)
		}
	}
	checkRecoveredLogs(t, &r.record.record)
}

// currentGrid returns each row of the log grid as " index/term" pairs, and as words for
// what else it shows.
func currentGrid(w *world) (entries, features map[string]string) {
	w.recordStep("look")
	entries, features = map[string]string{}, map[string]string{}
	for _, e := range story.NewView(&w.record.record, nil, story.Window{From: w.now, To: w.now}).Events {
		for name, row := range e.Logs {
			entries[name], features[name] = "", ""
			last := row.Compacted
			for _, s := range row.Entries {
				for last = s.First - 1; last < s.Last; last++ {
					entries[name] += fmt.Sprintf(" %d/%s", last+1, s.Term)
				}
			}
			for word, shown := range map[string]bool{
				"empty": last == 0, "committed": row.Commit == last, "uncommitted": row.Commit < last,
				"lost": len(row.Lost) > 0, "compacted": row.Compacted > 0,
			} {
				if shown {
					features[name] += " " + word
				}
			}
		}
	}
	return entries, features
}

// checkRecoveredLogs checks that each server starts with the log that was recorded for
// it while it was down.
func checkRecoveredLogs(t *testing.T, r *story.Record) {
	t.Helper()
	onDisk := map[int]*story.Log{}
	for _, e := range r.Events {
		switch {
		case e.Log == nil:
		case !e.State.Up:
			onDisk[e.Host] = e.Log
		case onDisk[e.Host] != nil:
			if old := onDisk[e.Host]; old.Corrupt || old.Compacted != e.Log.Compacted || !slices.Equal(old.Runs, e.Log.Runs) {
				t.Errorf("at %v, %s starts with the log %+v, but its disk was recorded as %+v", e.At, r.HostName(e.Host), *e.Log, *old)
			}
			delete(onDisk, e.Host)
		}
	}
}
