package smallsim

import (
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"praetor/internal/smallraft"
	"praetor/sim/story"
)

// maxValueText is the maximum length of a message or saved state in the trace.
const maxValueText = 200

// A trace collects what is needed to print and draw a run. A search needs neither, so
// most of it is skipped unless the run is traced.
type trace struct {
	record *story.Record
	cause  int       // ID of the event being handled
	logs   []logView // by server index

	messages, sentBytes, saves, savedBytes, applies int
}

// A logView is what an Inspector last revealed.
type logView struct {
	known  bool
	terms  []uint64
	commit int
	traced []uint64 // terms, as of the last recorded event
}

func (w *world) tracing() bool { return w.Out != nil || w.Record }

func (w *world) initTrace() {
	w.trace.logs = make([]logView, len(w.servers))
	if r := w.trace.record; r != nil {
		for _, s := range w.servers {
			r.Hosts, r.Datacenters = append(r.Hosts, s.name), append(r.Datacenters, "")
		}
	}
}

func (w *world) print(who, format string, args ...any) {
	if w.Out != nil && w.checker.violation == nil {
		fmt.Fprintf(w.Out, "%12.6f  %-6s %s\n", w.now.Seconds(), who, fmt.Sprintf(format, args...))
	}
}

// record completes an event, and adds it to the record if there is one.
func (w *world) record(e story.Event) story.Event {
	r := w.trace.record
	if r == nil || w.checker.violation != nil {
		return e
	}
	e.ID, e.At = len(r.Events)+1, w.now
	if e.Cause == 0 {
		e.Cause = w.trace.cause
	}
	if e.Host != story.World {
		l := &w.trace.logs[e.Host]
		if p := w.servers[e.Host].proc; p != nil {
			e.State = story.State{
				Up: true, Role: story.Role(p.role), Term: uint64(p.term), Commit: uint64(l.commit),
				Last: uint64(len(l.traced)),
			}
		}
	}
	r.Events = append(r.Events, e)
	return e
}

func eventOn(s *server, kind story.Kind, about story.About, text string) story.Event {
	return story.Event{Host: s.id - 1, Peer: story.World, Kind: kind, About: about, Text: text}
}

// traceEvent records and prints an event on a server.
func (w *world) traceEvent(s *server, kind story.Kind, about story.About, format string, args ...any) {
	if w.tracing() {
		w.record(eventOn(s, kind, about, fmt.Sprintf(format, args...)))
		w.print(s.name, format, args...)
	}
}

// detail is like tell, but prints the event only in a verbose run.
func (w *world) detail(s *server, kind story.Kind, about story.About, format string, args ...any) {
	if w.Verbose {
		w.traceEvent(s, kind, about, format, args...)
	} else if w.Record {
		w.record(eventOn(s, kind, about, fmt.Sprintf(format, args...)))
	}
}

// traceStep shows a step with its roles resolved, as in "isolate leader (n2)".
func (w *world) traceStep(st step) {
	if !w.tracing() || st.Waits() || st.Verb == "when" {
		return
	}
	words := strings.Fields(st.Text)
	for i, arg := range words {
		if slices.Contains([]string{"leader", "follower", "followers", "it"}, arg) {
			names := []string{}
			for _, s := range w.selectServers(arg, st.it) {
				names = append(names, s.name)
			}
			if len(names) == 0 {
				names = append(names, "there is none")
			}
			words[i] += " (" + strings.Join(names, ",") + ")"
		}
	}
	text := strings.Join(words, " ")
	w.trace.cause = 0
	w.trace.cause = w.record(story.Event{Host: story.World, Peer: story.World, Kind: story.Step, Text: text}).ID
	w.print("--", "%s", text)
}

func (w *world) traceStart(s *server) {
	switch {
	case !w.tracing():
	case s.disk != nil:
		w.traceEvent(s, story.Start, story.About{}, "start: the disk has %d bytes", size(reflect.ValueOf(s.disk)))
	case w.now > 0:
		w.traceEvent(s, story.Start, story.About{}, "start: the disk is empty")
	default:
		w.detail(s, story.Start, story.About{}, "start: the disk is empty")
	}
}

func (w *world) traceLink(from, to *server, blocked bool) {
	e := story.Event{
		Host: from.id - 1, Peer: to.id - 1, Kind: story.Heal, Text: "the link to " + to.name + " is healed",
	}
	if blocked {
		e.Kind, e.Text = story.Cut, "the link to "+to.name+" is cut"
	}
	w.record(e)
}

var packagePrefix = regexp.MustCompile(`^\*?\w+\.`)

// describe returns the name of a value's type, and the value with its field names.
func describe(v any) (name, text string) {
	name = packagePrefix.ReplaceAllString(fmt.Sprintf("%T", v), "")
	text = strings.TrimPrefix(fmt.Sprintf("%+v", v), "&")
	if len(text) > maxValueText {
		text = strings.ToValidUTF8(text[:maxValueText], "") + "..."
	}
	return name, name + " " + text
}

func (w *world) traceSend(from, to *server, message any) story.Event {
	if !w.tracing() {
		return story.Event{}
	}
	w.trace.messages++
	w.trace.sentBytes += size(reflect.ValueOf(message))
	e := story.Event{Host: from.id - 1, Peer: to.id - 1, Kind: story.Send}
	if w.Verbose || w.Record {
		e.About = story.About{Topic: "raft", Term: uint64(from.proc.term)}
		e.About.Label, e.Text = describe(message)
	}
	return w.record(e)
}

func (w *world) traceReceive(sent story.Event) {
	if w.Verbose {
		w.print(w.servers[sent.Peer].name, "receives from %s: %s", w.servers[sent.Host].name, sent.Text)
	}
	e := story.Event{
		Cause: sent.ID, Host: sent.Peer, Peer: sent.Host, Kind: story.Receive, Text: sent.Text, About: sent.About,
	}
	w.trace.cause = w.record(e).ID
}

func (w *world) traceDrop(sent story.Event, reason string) {
	if w.Verbose {
		w.print(w.servers[sent.Host].name, "message to %s is lost (%s): %s",
			w.servers[sent.Peer].name, reason, sent.Text)
	}
	w.record(story.Event{
		Cause: sent.ID, Host: sent.Host, Peer: sent.Peer, Kind: story.Drop, Text: reason, About: sent.About,
	})
}

func (w *world) traceSave(s *server, state any) {
	if !w.tracing() {
		return
	}
	w.trace.saves++
	w.trace.savedBytes += size(reflect.ValueOf(state))
	if w.Verbose || w.Record {
		_, text := describe(state)
		w.detail(s, story.Sync, story.About{}, "saves %s", text)
	}
}

func (w *world) traceApply(s *server, n int, command string, quiet bool) {
	w.trace.applies++
	show := w.traceEvent
	if quiet {
		show = w.detail
	}
	show(s, story.Commit, story.About{First: uint64(n), Last: uint64(n)}, "applies %d: %s", n, command)
}

func (w *world) traceRequest(r *request) {
	if !w.tracing() {
		return
	}
	text := r.text + " via " + r.via.name
	if r.requestID == 0 {
		r.requestID = w.record(eventOn(r.via, story.Request, story.About{Key: r.op.Key}, text)).ID
	}
	if r.accepted > 0 && (!r.quiet || w.Verbose) {
		w.print(r.via.name, "accepts %s", r.command)
	}
}

func (w *world) traceResponse(r *request, outcome, response string) {
	if !w.tracing() {
		return
	}
	text := r.text + ": " + response
	if r.via != nil {
		text = r.text + " via " + r.via.name + ": " + response
	}
	if r.requestID != 0 {
		w.record(eventOn(r.via, story.Response, story.About{
			Key: r.op.Key, Asked: r.requestID, Last: r.op.Index, Failed: outcome != "ok",
		}, text))
	}
	if !r.quiet || w.Verbose {
		w.print("client", "%s", text)
	}
}

// inspect reads the node's log, if the run is traced and the node reveals it.
func (p *process) inspect() {
	node, ok := p.node.(smallraft.Inspector)
	if !ok || !p.world.tracing() || p.lostPower {
		return
	}
	entries, commit := node.Inspect()
	l := &p.world.trace.logs[p.id-1]
	l.known, l.terms, l.commit = true, l.terms[:0], min(max(commit, 0), len(entries))
	for _, e := range entries {
		l.terms = append(l.terms, uint64(e.Term))
	}
}

// traceLog records how a server's log has changed since the last call.
func (w *world) traceLog(s *server) {
	l := &w.trace.logs[s.id-1]
	if slices.Equal(l.terms, l.traced) {
		return
	}
	kept := 0
	for kept < min(len(l.terms), len(l.traced)) && l.terms[kept] == l.traced[kept] {
		kept++
	}
	truncated := kept < len(l.traced)
	l.traced = slices.Clone(l.terms)
	about := story.About{Term: uint64(s.proc.term), First: uint64(kept + 1), Last: uint64(len(l.terms))}
	if truncated {
		w.traceEvent(s, story.Truncate, about, "drops its entries from index %d on", kept+1)
	}
	if kept < len(l.terms) {
		w.detail(s, story.Append, about, "has entries up to index %d", len(l.terms))
	}
	if r := w.trace.record; r != nil && w.checker.violation == nil {
		r.Events[len(r.Events)-1].Log = story.NewLog(0, l.terms)
	}
}

// printSummary prints each server's final state, and what the run cost.
func (w *world) printSummary() {
	if w.Out == nil {
		return
	}
	fmt.Fprintln(w.Out)
	for i, s := range w.servers {
		line := s.name + "  down"
		if s.proc != nil {
			line = fmt.Sprintf("%s  %s in term %d", s.name, s.proc.role, s.proc.term)
		}
		if l := w.trace.logs[i]; l.known && len(l.terms) > 0 {
			line = fmt.Sprintf("%-25s  log %s|%s",
				line, formatTerms(l.terms[:l.commit]), formatTerms(l.terms[l.commit:]))
		}
		fmt.Fprintln(w.Out, line)
	}
	t := &w.trace
	fmt.Fprintf(w.Out, "%d messages (%d bytes), %d saves (%d bytes), %d commands applied\n",
		t.messages, t.sentBytes, t.saves, t.savedBytes, t.applies)
}

// formatTerms lists the terms of entries. It abbreviates a long run, as in "2x40".
func formatTerms(terms []uint64) string {
	var words []string
	first := uint64(1)
	for _, run := range story.NewLog(0, terms).Runs {
		if n := int(run.Last - first + 1); n > 5 {
			words = append(words, fmt.Sprintf("%dx%d", run.Term, n))
		} else {
			words = append(words, slices.Repeat([]string{fmt.Sprint(run.Term)}, n)...)
		}
		first = run.Last + 1
	}
	return strings.Join(words, " ")
}
