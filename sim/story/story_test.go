package story_test

import (
	"bytes"
	"encoding/xml"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"praetor/internal/dev/testdepth"
	"praetor/sim"
	"praetor/sim/story"
)

// recordRun runs a built-in scenario and returns its record.
func recordRun(t *testing.T, name string) *story.Record {
	t.Helper()
	s, err := sim.Load(name)
	if err != nil {
		t.Fatal(err)
	}
	r, err := s.Play(sim.Options{Seed: 1, Record: true})
	if err != nil || r.Failure != nil {
		t.Fatal(err, r.Failure)
	}
	return r.Record
}

// checkWellFormed fails the test if b is not well-formed XML.
func checkWellFormed(t *testing.T, b []byte) {
	t.Helper()
	d := xml.NewDecoder(bytes.NewReader(b))
	d.Strict = true
	for {
		if _, err := d.Token(); err == io.EOF {
			return
		} else if err != nil {
			t.Fatal(err)
		}
	}
}

var externalReference = regexp.MustCompile(`(?i)(src|href)\s*=|url\(|@import|https?://`)

// checkSelfContained fails the test if the document references an external resource.
// The SVG namespace URI is not a reference.
func checkSelfContained(t *testing.T, b []byte) {
	t.Helper()
	b = bytes.ReplaceAll(b, []byte("http://www.w3.org/2000/svg"), nil)
	if at := externalReference.FindIndex(b); at != nil {
		t.Errorf("the document references an external resource: ...%s...", b[max(0, at[0]-40):min(len(b), at[1]+40)])
	}
}

// A diagram is well-formed, self-contained, deterministic, and bounded in size, and it
// shows every host.
func TestSVGIsSelfContained(t *testing.T) {
	testdepth.SkipIfShort(t, "it draws whole runs")
	for _, name := range []string{"first-run", "minority", "crash-on-election", "power-outage"} {
		r := recordRun(t, name)
		b := story.SVG(r, nil, story.Window{})
		checkWellFormed(t, b)
		checkSelfContained(t, b)
		if again := story.SVG(r, nil, story.Window{}); !bytes.Equal(b, again) {
			t.Errorf("%s: two diagrams of the same run differ", name)
		}
		for _, h := range r.Hosts {
			if !bytes.Contains(b, []byte(">"+h+"</text>")) {
				t.Errorf("%s: host %s is missing from the diagram", name, h)
			}
		}
		if n := bytes.Count(b, []byte(`class="ev `)); n < 50 || n > 2000 {
			t.Errorf("%s: %d events are drawn, want 50 to 2000", name, n)
		}
		t.Logf("%s: %d of %d events, %d bytes", name, bytes.Count(b, []byte(`class="ev `)), len(r.Events), len(b))
	}
}

// A page is self-contained, and it escapes all text from the run.
func TestPageIsSelfContainedAndEscaped(t *testing.T) {
	testdepth.SkipIfShort(t, "runs a scenario")
	r := recordRun(t, "first-run")
	for i := range r.Events {
		if r.Events[i].Kind == story.Step {
			r.Events[i].Text = `crash </script><script>alert("n1")</script>`
		}
	}
	p := story.Page{Title: "<first> & light", Subtitle: "A story.", Seed: 7, Hash: "abc", Took: time.Second}
	b, err := p.HTML(r, nil, story.Window{})
	if err != nil {
		t.Fatal(err)
	}
	checkSelfContained(t, b)
	for _, want := range []string{`"name":"n1"`, `"name":"n3"`, "&lt;first&gt; &amp; light, seed 7", `id="data"`} {
		if !bytes.Contains(b, []byte(want)) {
			t.Errorf("the page does not contain %q", want)
		}
	}
	if n := strings.Count(string(b), "</script>"); n != 2 {
		t.Errorf("the page has %d closing script tags, want 2", n)
	}
	checkWellFormed(t, []byte(story.NewView(r, nil, story.Window{}).SVG))
}

// Events outside the window are not drawn, except for the other ends of messages and
// requests.
func TestWindowLimitsEvents(t *testing.T) {
	r := recordRun(t, "first-run")
	w := story.Window{From: 300 * time.Millisecond, To: 500 * time.Millisecond}
	b := story.SVG(r, nil, w)
	if !bytes.Contains(b, []byte("leads term 1")) {
		t.Error("the election is missing")
	}
	if bytes.Contains(b, []byte(">crash</text>")) || bytes.Contains(b, []byte("leads term 2")) {
		t.Error("the diagram shows events after the window")
	}
}

// Every symbol in the legend appears in the diagram.
func TestDiagramUsesAllSymbols(t *testing.T) {
	testdepth.SkipIfShort(t, "runs a scenario")
	b := story.SVG(recordRun(t, "minority"), nil, story.Window{})
	for _, class := range []string{
		"life leader t1", "life leader t2", "life candidate t2", "life follower t1", `class="cut"`, "ev box append", "ev box commit",
		"ev sync", "ev bar ok", "ev bar failed", "msg raft t1", "msg heartbeat", `class="lost"`, `class="break"`, "ev step", "ev truncate",
	} {
		if !bytes.Contains(b, []byte(class)) {
			t.Errorf("the diagram does not contain %q", class)
		}
	}
}

// Pauses, gossip states, and locks are drawn as strips. Ann's session ends when her
// node fails; Bob's has no checks and survives.
func TestIntervalsAreDrawn(t *testing.T) {
	r := &story.Record{Hosts: []string{"n1", "a1"}, Detailed: true}
	add := func(host int, kind story.Kind, text string) {
		id := len(r.Events) + 1
		r.Events = append(r.Events, story.Event{
			ID: id, At: time.Duration(id) * time.Second, Host: host, Kind: kind, Text: text, About: story.About{Label: text},
		})
	}
	add(story.World, story.Step, "session ann on=a1 delay=2s")
	add(story.World, story.Step, "session bob on=a1 delay=2s checks=none")
	add(0, story.Response, "acquire job for ann via n1: ok")
	add(0, story.Response, "acquire task for bob via n1: ok")
	add(1, story.Logged, "pauses")
	for _, label := range []string{"suspects a1", "a1 is critical", "a1 is dead", "suspects a1", "a1 is alive"} {
		add(0, story.Logged, label)
	}
	add(0, story.Response, "acquire job for bob via n1: ok")
	var got []string
	picture := story.SVG(r, nil, story.Window{To: time.Minute})
	for _, m := range regexp.MustCompile(`<g class="caption"><text[^>]*>([^<]+)`).FindAllSubmatch(picture, -1) {
		got = append(got, string(m[1]))
	}
	const want = "paused, suspected, declared dead, ann holds job, lock-delay of job, bob holds job, bob holds task"
	if got := strings.Join(got, ", "); got != want {
		t.Errorf("captions = %q, want %q", got, want)
	}
}

// The diagram shows a restarted server catching up.
func TestDiagramShowsCatchUp(t *testing.T) {
	last := map[string]story.State{}
	for _, e := range story.NewView(recordRun(t, "first-run"), nil, story.Window{}).Events {
		maps.Copy(last, e.States)
	}
	if last["n1"].Commit == 0 || last["n1"].Commit != last["n3"].Commit {
		t.Errorf("final states = %v, want n1 and n3 at the same nonzero commit index", last)
	}
}

// Drawing an empty record, or a window without events, must not panic.
func TestEmptyRecordDoesNotPanic(t *testing.T) {
	checkWellFormed(t, story.SVG(&story.Record{}, nil, story.Window{}))
	checkWellFormed(t, story.SVG(&story.Record{Hosts: []string{"n1", "n2"}}, nil, story.Window{From: 1, To: 2}))
}

// Gossip gets space on the axis only if there is no other traffic, which it would
// otherwise crowd out.
func TestGossipOnAxisOnlyWithoutOtherTraffic(t *testing.T) {
	const gossipOnlyClass = `class="story gossips"`
	r := recordRun(t, "indirect-probe")
	picture := string(story.SVG(r, nil, story.Window{From: 2400 * time.Millisecond, To: 3100 * time.Millisecond}))
	if !strings.Contains(picture, gossipOnlyClass) || strings.Count(picture, " s</text>") < 4 {
		t.Error("pings are not on the axis of a gossip-only run")
	}
	if r := recordRun(t, "first-run"); strings.Contains(string(story.SVG(r, nil, story.Window{})), gossipOnlyClass) {
		t.Error("gossip is on the axis of a run with Raft traffic")
	}
}

// The player opens figure-8 just before an entry on a majority is overwritten, and
// minority while it has two leaders.
func TestPlayerOpensWhereServersDisagreeMost(t *testing.T) {
	testdepth.SkipIfShort(t, "it runs whole scenarios")
	for name, want := range map[string]string{
		"figure-8":  "n1 1 2 4, n2 1 2 4, n3 1 2, n4 1, n5 1 3 5 leads",
		"minority":  "n1 1 leads, n2 1, .* 1 2 leads.*",
		"first-run": "n1, n2, n3", // the servers never disagree
	} {
		view := story.NewView(recordRun(t, name), nil, story.Window{})
		states, terms := map[string]story.State{}, map[string]string{}
		for _, e := range view.Events[:view.Climax] {
			maps.Copy(states, e.States)
			for server, row := range e.Logs {
				terms[server] = ""
				for _, s := range row.Entries {
					terms[server] += " " + s.Term
				}
			}
		}
		var rows []string
		for _, server := range view.Servers {
			rows = append(rows, server+terms[server]+map[story.Role]string{story.Leader: " leads"}[states[server].Role])
		}
		if got := strings.Join(rows, ", "); !regexp.MustCompile("^" + want + "$").MatchString(got) {
			t.Errorf("%s opens at %q, want %q", name, got, want)
		}
	}
}

// A window that starts at a pre-vote response also shows the request.
func TestVoteResponseIsDrawnWithItsRequest(t *testing.T) {
	r := recordRun(t, "first-run")
	i := slices.IndexFunc(r.Events, func(e story.Event) bool {
		return e.Kind == story.Receive && strings.HasSuffix(e.Text, "pre-vote yes")
	})
	picture := string(story.SVG(r, nil, story.Window{From: r.Events[i].At, To: r.Events[i].At + time.Millisecond}))
	for _, label := range []string{">pre-vote?<", ">pre-vote yes<"} {
		if !strings.Contains(picture, label) {
			t.Errorf("the diagram does not contain %q", label)
		}
	}
}
