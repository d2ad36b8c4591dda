package story

import (
	_ "embed"
	"strings"
	"time"
)

// This file draws what only a detailed record has: what hosts conclude from gossip, and
// the probes that lead to it.

//go:embed details.css
var detailsStyle string

// maxTimeRanges bounds a picture of gossip, whose messages maxDrawn does not count.
const maxTimeRanges = 40

// style returns the style sheet for a picture of the record.
func (r *Record) style() string {
	if r.Detailed {
		return pictureStyle + detailsStyle
	}
	return pictureStyle
}

// detailInterest adds to interest. Probes are of interest only in a run without
// elections.
func (r *Record) detailInterest(e *Event, hasElections bool) int {
	switch {
	case !r.Detailed:
		return 0
	case e.Kind == Broken, e.Kind == Step && e.Cause != 0: // the step of a trap
		return 10
	case e.Kind == Say && e.About.Label != "":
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

// sayClass returns the class of the mark for a line of the trace.
func sayClass(e *Event) string {
	if e.About.Failed {
		return "say bad"
	}
	return "say t3"
}
