package story

import (
	"fmt"
	"strconv"
	"strings"
)

// text describes the events of one line.
func (ex *explainer) text(events []int) string {
	var parts []string
	for _, id := range events {
		parts = append(parts, eventText(ex.record, ex.record.Event(id)))
	}
	return strings.Join(parts, "; ")
}

// eventText describes one event, without its time and host.
func eventText(r *Record, e *Event) string {
	switch e.Kind {
	case Send:
		return fmt.Sprintf("sends %q to %s", messageSummary(r, e), r.HostName(e.Peer))
	case Receive:
		return fmt.Sprintf("receives %q from %s", messageSummary(r, e), r.HostName(e.Peer))
	case Drop, Stall:
		return fmt.Sprintf("%q to %s does not arrive: %s",
			messageSummary(r, r.Event(e.Cause)), r.HostName(e.Peer), e.Text)
	case Broken:
		return "invariant violated: " + e.Text
	case Request:
		return "receives request: " + e.Text
	case Response:
		return "responds to " + e.Text
	}
	return e.Text
}

// messageSummary returns the start of a message's text, without the sender and
// receiver.
func messageSummary(r *Record, e *Event) string {
	from, to := r.HostName(e.Host), r.HostName(e.Peer)
	if e.Kind == Receive {
		from, to = to, from
	}
	s := strings.TrimPrefix(e.Text, from+"->"+to+" ")
	if len(s) > 60 {
		s = s[:60] + "..."
	}
	return s
}

// Short formats only the last lines of the explanation, up to the given number.
func (x *Explanation) Short(lines int) string {
	var t strings.Builder
	from := max(0, len(x.Lines)-lines)
	fmt.Fprintf(&t, "events leading to the violation (last %d of %d lines):\n", len(x.Lines)-from, len(x.Lines))
	x.writeLines(&t, from)
	return t.String()
}

// String formats the whole explanation:
//
//	election safety (raft 5.2): violated at 3.021077s on n1, n4
//	    At most one leader can be elected in a term, because ...
//	found: both lead in term 3 (leader.go:30)
//	events leading to the violation (12 of 340):
//	 1   5.000000       crash leader
//	 2   5.000000  n1   crashes: power failure  <- 1
//	 ...
//	replay: go run ./cmd/sim run NAME -seed 1
func (x *Explanation) String() string {
	var t strings.Builder
	b := &x.Breach
	on, shown := "", 0
	if len(x.Hosts) > 0 {
		on = " on " + strings.Join(x.Hosts, ", ")
	}
	for _, l := range x.Lines {
		shown += len(l.Events)
	}
	fmt.Fprintf(&t, "%s (%s): violated at %.6fs%s\n", b.Rule, b.Section, b.At.Seconds(), on)
	fmt.Fprintf(&t, "    %s\nfound: %s (%s)\n", b.Says, b.Detail, b.Where)
	fmt.Fprintf(&t, "events leading to the violation (%d of %d):\n", shown, x.Past)
	x.writeLines(&t, 0)
	fmt.Fprintf(&t, "replay: %s (add -html FILE for a diagram)\n", b.Replay)
	return t.String()
}

// writeLines writes the explanation's lines, starting at index from.
func (x *Explanation) writeLines(t *strings.Builder, from int) {
	for i, l := range x.Lines[from:] {
		host := l.Host
		if len(host) > 4 {
			host += " "
		}
		fmt.Fprintf(t, "%3d %11.6f  %-5s%s%s\n", from+i+1, l.At.Seconds(), host, l.Text, formatCauses(l.Follows))
	}
}

// formatCauses formats the numbers of the lines that caused a line.
func formatCauses(causes []int) string {
	s := ""
	for i, n := range causes {
		s += []string{"  <- ", ", "}[min(i, 1)] + strconv.Itoa(n+1)
	}
	return s
}
