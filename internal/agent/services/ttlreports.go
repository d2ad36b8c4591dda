package services

import (
	"context"
	"encoding/json"
	"time"

	"praetor/internal/datadir"
	"praetor/internal/localcatalog"
)

// reportsInterval is how often datadir.Reports is written while the agent runs. A crash loses
// the reports since the last write, so after a crash each TTL is extended by this much.
const reportsInterval = 10 * time.Second

// savedReports is the contents of datadir.Reports.
type savedReports struct {
	At     time.Time
	Whole  bool // the agent stopped cleanly, so no report is missing
	Checks []localcatalog.Report
}

// restoreReports restores the TTL checks to their state before the restart.
func (r *Registry) restoreReports(now time.Duration) {
	var saved savedReports
	if loaded, _ := r.dir.Load(datadir.Reports, func(b []byte) error { return json.Unmarshal(b, &saved) }); !loaded {
		return
	}
	downtime := max(0, time.Since(saved.At)) // the clock may have been set back
	for i, c := range saved.Checks {
		saved.Checks[i].Left -= downtime
		if !saved.Whole && !c.Initial { // the first report is always saved immediately, so it cannot have been lost
			saved.Checks[i].Left += reportsInterval
		}
	}
	r.state.RestoreReports(now, saved.Checks)
}

// persistReports writes the file periodically, whenever the core requests it, and once
// more after the loop has stopped.
func (r *Registry) persistReports(ctx context.Context) {
	if r.dir == nil {
		return
	}
	ticker := time.NewTicker(reportsInterval)
	defer ticker.Stop()
	for lastCount := 0; ; {
		var saved savedReports
		if err := r.loop.Call(ctx, func(now time.Duration) { saved.Checks = r.state.Reports(now) }); err != nil {
			<-r.loop.Done // the loop has exited, so the state is safe to access
			saved = savedReports{Whole: true, Checks: r.state.Reports(r.loop.Now())}
		}
		// Write an empty list only once, to clear the previous reports.
		if len(saved.Checks) > 0 || lastCount > 0 {
			saved.At, lastCount = time.Now(), len(saved.Checks)
			r.writeReports(saved)
		}
		if saved.Whole {
			return
		}
		select {
		case <-ticker.C:
		case <-r.reportsDue:
		case <-r.loop.Done:
		}
	}
}

func (r *Registry) writeReports(saved savedReports) {
	b, err := json.Marshal(saved)
	if err == nil {
		err = r.dir.Write(datadir.Reports, b)
	}
	if err != nil {
		r.log.Warn("agent: failed to save the state of TTL checks for the next start", "error", err)
	}
}
