package world

import (
	"regexp"
	"strings"

	"praetor/sim/check"
	"praetor/sim/history"
	"praetor/sim/internal/workload"
	"praetor/sim/story"
	"praetor/swim"
)

// This file records the extra events that Options.Details requests. Recording them does
// not affect the run.

func (w *world) detailed() bool { return w.record != nil && w.record.record.Detailed }

// lineLabels lists the trace lines that a sequence diagram shows on a host's lifeline,
// and the label for each.
var lineLabels = []struct {
	line      *regexp.Regexp
	label     string
	isFailure bool
}{
	{regexp.MustCompile(`^swim: (\S+) is suspected`), "suspects $1", true},
	{regexp.MustCompile(`^swim: (\S+) failed`), "$1 is dead", true},
	{regexp.MustCompile(`^swim: (\S+) (?:refuted|rejoined)`), "$1 is alive", false},
	{regexp.MustCompile(`^swim: (\S+ left|event \S+)`), "$1", false},
	{regexp.MustCompile(`^swim: refuting `), "refutes", false},
	{regexp.MustCompile(`^swim: leaving at `), "leaves", false},
	{regexp.MustCompile(`^catalog: marking (\S+) as critical`), "$1 is critical", true},
	{regexp.MustCompile(`^session: (\S+) expired`), "session $1 ends", true},
	{regexp.MustCompile(`^pauses`), "pauses", true},
	{regexp.MustCompile(`^resumes`), "resumes", false},
}

// describeLine returns the record metadata for a trace line. It is empty unless the
// line matches one of lineLabels.
func describeLine(text string) story.About {
	for _, l := range lineLabels {
		if m := l.line.FindStringSubmatchIndex(text); m != nil {
			return story.About{Label: string(l.line.ExpandString(nil, l.label, text, m)), Failed: l.isFailure}
		}
	}
	return story.About{}
}

// describePacket returns the text and record metadata for a gossip packet. The label is
// the packet's first message.
func (w *world) describePacket(data []byte) (string, story.About) {
	var messages []string
	if w.detailed() {
		for s := range swim.Inspect(data) {
			if s.Kind == "ping" || len(s.Name) == 0 {
				messages = append(messages, s.Kind)
			} else {
				messages = append(messages, s.Kind+" "+string(s.Name))
			}
		}
	}
	if len(messages) == 0 {
		return packetText(data), story.About{Topic: "gossip"}
	}
	return strings.Join(messages, ", "), story.About{Topic: "gossip", Label: messages[0]}
}

// recordRequest records that a request arrives at a host. It returns a function that
// records the response.
func (w *world) recordRequest(target *host, text string) func(result string, failed bool) {
	text += " via " + target.name
	w.record.begin(w, story.Event{Host: target.num, Peer: story.World, Kind: story.Request, Text: text})
	requestID := w.record.current
	return func(result string, failed bool) {
		w.record.add(w, story.Event{
			Host: target.num, Peer: story.World, Kind: story.Response, Text: text + ": " + result,
			About: story.About{Asked: requestID, Failed: failed, Label: result},
		})
	}
}

// recordLock records a session or lock request. It returns a wrapper around done that
// also records the response.
func (w *world) recordLock(via *host, o *workload.LockOp, done func(*workload.LockOp)) func(*workload.LockOp) {
	if !w.detailed() {
		return done
	}
	text, _, _ := strings.Cut(o.String(), " via ")
	text, _, _ = strings.Cut(text, ",")
	recordResponse := w.recordRequest(via, text)
	return func(o *workload.LockOp) {
		recordResponse(o.Outcome.String(), o.Outcome != history.Acked)
		done(o)
	}
}

// recordLookup is like recordLock, but for a DNS lookup.
func (w *world) recordLookup(via *host, service string, done func(check.Answer)) func(check.Answer) {
	if !w.detailed() {
		return done
	}
	recordResponse := w.recordRequest(via, "look up "+service)
	return func(a check.Answer) {
		recordResponse(a.String(), a.Err != nil || len(a.Places) == 0)
		done(a)
	}
}
