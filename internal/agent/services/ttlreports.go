package services

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"time"

	"praetor/internal/agent/durable"
	"praetor/internal/local"
)

// fileReports is the file in the data directory that keeps the state of the TTL
// checks.
const fileReports = "reports.json"

// reportsInterval is how often the file is written while the agent runs. A crash
// loses the reports since then, so each check gets that much more time after
// it.
const reportsInterval = 10 * time.Second

// savedReports is the content of the file.
type savedReports struct {
	At     time.Time
	Whole  bool // no report is missing, because the agent stopped in good order
	Checks []local.Report
}

// restoreReports lets the TTL checks continue from their state before the
// restart.
func (r *Registry) restoreReports(now time.Duration) {
	if r.dir == "" {
		return
	}
	path := r.file(fileReports)
	b, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return
	}
	var saved savedReports
	if err == nil {
		err = json.Unmarshal(b, &saved)
	}
	if err != nil {
		r.log.Warn("agent: the last reports to TTL checks cannot be read; the checks begin anew", "file", path, "error", err)
		return
	}
	downtime := max(0, time.Since(saved.At)) // the clock may have been set back
	for i, c := range saved.Checks {
		saved.Checks[i].Left -= downtime
		if !saved.Whole && !c.Initial { // a first report would have been written at once
			saved.Checks[i].Left += reportsInterval
		}
	}
	r.state.RestoreReports(now, saved.Checks)
}

// persistReports writes the file at intervals, whenever the core says that it is
// due, and once more when the agent has stopped.
func (r *Registry) persistReports(ctx context.Context) {
	if r.dir == "" {
		return
	}
	ticker := time.NewTicker(reportsInterval)
	defer ticker.Stop()
	for written := 0; ; {
		var k savedReports
		if err := r.loop.Call(ctx, func(now time.Duration) { k.Checks = r.state.Reports(now) }); err != nil {
			<-r.loop.Done // from now on, nobody else uses the state
			k = savedReports{Whole: true, Checks: r.state.Reports(r.loop.Now())}
		}
		if len(k.Checks) > 0 || written > 0 {
			k.At, written = time.Now(), len(k.Checks)
			r.writeReports(k)
		}
		if k.Whole {
			return
		}
		select {
		case <-ticker.C:
		case <-r.reportsDue:
		case <-r.loop.Done:
		}
	}
}

func (r *Registry) writeReports(k savedReports) {
	b, err := json.Marshal(k)
	if err == nil {
		err = durable.Replace(r.file(fileReports), b)
	}
	if err != nil {
		r.log.Warn("agent: cannot keep the reports to TTL checks for the next start", "error", err)
	}
}
