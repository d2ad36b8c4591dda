package telemetry

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"

	"praetor/internal/server"
	"praetor/swim"
)

func TestRaftLogNamesNodesAndHidesRepetitions(t *testing.T) {
	const id = "299601fb-14f8-4709-9f4b-0662d953c8a6"
	var out bytes.Buffer
	s := NewRaftLog(slog.New(slog.NewTextHandler(&out, nil)), func(string) string { return "n1" })
	for _, what := range []string{
		"raft: votes for " + id,
		"raft: asks for pre-votes for term 2",
		"raft: asks for pre-votes for term 3",
		"raft: asks for pre-votes for term 4",
		"raft: follows " + id,
		"raft: asks for pre-votes for term 5",
		"catalog: web1 becomes critical",
		"catalog: web2 becomes critical",
		"catalog: web2 becomes critical",
	} {
		s.Log(server.TraceEvent{What: what})
		s.Log(server.TraceEvent{What: "swim: n2 is suspected", Gossip: &swim.TraceEvent{}})
	}
	s.Log(server.TraceEvent{What: "raft: becomes leader", Term: 7})
	if line := "msg=\"raft: becomes leader\" term=7\n"; !strings.HasSuffix(out.String(), line) {
		t.Errorf("log = %q, want suffix %q", out.String(), line)
	}
	out.Truncate(strings.LastIndex(out.String(), "time="))
	var logged []string
	for line := range strings.Lines(out.String()) {
		_, msg, _ := strings.Cut(line, "msg=")
		logged = append(logged, strings.Trim(msg, "\"\n"))
	}
	want := "raft: votes for n1|raft: asks for pre-votes for term 2|raft: follows n1|raft: asks for pre-votes for term 5|" +
		"catalog: web1 becomes critical|catalog: web2 becomes critical"
	if got := strings.Join(logged, "|"); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}
