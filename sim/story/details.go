package story

import (
	_ "embed"
	"strings"
	"time"
)

// This file draws the events that only a detailed record (see Record.Detailed) has: the
// gossip probes, and the membership changes that result from them.

//go:embed details.css
var detailsStyle string

// maxTimeRanges is the maximum number of separate periods in a diagram of a detailed
// record. It is needed because gossip messages do not count toward maxDrawnEvents.
const maxTimeRanges = 40

// style returns the style sheet for a diagram of the record.
func (r *Record) style() string {
	if r.Detailed {
		return pictureStyle + detailsStyle
	}
	return pictureStyle
}

// detailInterestScore is like interestScore, but rates the extra events in a detailed
// record. Probes are interesting only in a run without elections.
func (r *Record) detailInterestScore(e *Event, hasElections bool) int {
	switch {
	case !r.Detailed:
		return 0
	case e.Kind == Broken, e.Kind == Step && e.Cause != 0: // a triggered step
		return 10
	case e.Kind == Logged && e.About.Label != "":
		return 4
	case e.Kind == Commit, e.Kind == Start:
		return 2
	case hasElections:
		return 0
	case strings.HasPrefix(e.About.Label, "ping-req"), e.Kind == Drop && e.About.Label == "ping":
		return 3
	case e.About.Label == "ping" && e.At < 2*time.Second: // a few, to show what is normal
		return 1
	}
	return 0
}

// traceLineClass returns the CSS class of the marker for a trace line.
func traceLineClass(e *Event) string {
	if e.About.Failed {
		return "say bad"
	}
	return "say t3"
}
