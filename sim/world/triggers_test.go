package world

import (
	"bytes"
	"regexp"
	"strings"
	"testing"
	"time"

	"praetor/sim/scenario"
)

// A trigger fires only after its conditions have been met in order.
func TestTriggers(t *testing.T) {
	const three = "\nservers 3 expect=3\nexpect leader within 5s\nexpect members 3 alive within 5s\n"
	for _, c := range []struct{ name, text, want string }{
		{"event on any host", "when any leads: crash it" + three, `leader\n(.*\n)*.* crash: power fails`},
		{"event on a named host", "when n1 starts, n2 votes: kill it" + three, `n2 +raft: votes for n1\n(.*\n)* .* n2 +stops: killed`},
		{"sequence of events", "when n1 leads, after it appends 2: crash it" + three + "put a 1 outcome=any\n",
			`becomes leader\n(.*\n)*.* n1 +crash`},
		{"second occurrence of a trace line",
			`when any says "votes for n1" #2: crash it` + three, `votes for n1\n.*\n?.* votes for n1\n.* crash`},
		{"delay", "when n1 leads, after 20ms: kill n1" + three + "wait 1s\n", `n1 +stops: killed`},
		{"old syntax", `when any says "becomes leader" crash it` + three, `becomes leader\n.*\n?.* crash`},
		{"released wording", `when n2 says "raft: uses the configuration of 1: ": kill it` + three + "wait 1s\n",
			`n2 +raft: uses the configuration at index 1: (.*\n)*.* n2 +stops: killed`},
		{"colon in a string", `when any says "raft: becomes leader": crash it` + three, `becomes leader\n.*\n?.* crash`},
		{"commit index", three + "when n3 commits 4: isolate it\nput a 1\nput b 2\nput c 3\nput d 4\nput e 5\n",
			`put a=1 .*\n(.*\n)*.* isolate it`},
	} {
		t.Run(c.name, func(t *testing.T) {
			s, err := scenario.Parse("trigger", c.text)
			if err != nil {
				t.Fatal(err)
			}
			var out bytes.Buffer
			if r, err := Play(s, Options{Seed: 1, Out: &out}); err != nil || r.Failure != nil {
				t.Logf("error %v, failure %v", err, r.Failure) // crashing the leader may make "expect leader" fail
			}
			if !regexp.MustCompile(c.want).MatchString(out.String()) {
				t.Errorf("trace of %s does not match %q:\n%s", c.text, c.want, &out)
			}
		})
	}
}

func TestInvalidTriggerIsRejected(t *testing.T) {
	for text, want := range map[string]string{
		"when n1 leads:":                            "there is no step after the colon",
		"when n1 leads: wait 1s":                    "a trigger cannot run wait",
		"when n1 leads: fly":                        `there is no step "fly"`,
		"when n1 dances: crash it":                  `unknown event "dances"`,
		"when n1 says: crash it":                    "says requires the text to match",
		"when n1 leads 7: crash it":                 "leads takes no number",
		"when n1 appends x: crash it":               "invalid syntax",
		"when n1 appends 7 #0: crash it":            "invalid count #0",
		"when n1 leads, after soon: crash it":       "invalid duration",
		"when after 3ms: crash it":                  "usage: when",
		"when n1 leads and votes: crash it":         "usage: when",
		`when n1 says "x": when n1 leads: crash it`: "a trigger cannot run when",
	} {
		if _, err := scenario.Parse("trigger", text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: error %v, want %s", text, err, want)
		}
	}
}

// Both forms cut the same link.
func TestOneWayCutSyntaxes(t *testing.T) {
	for _, cut := range []string{"cut n1 -> n2", "cut n1 n2 oneway=1"} {
		s, err := scenario.Parse("cut", "servers 3 expect=3\n"+cut)
		if err != nil {
			t.Fatal(err)
		}
		r := &runner{world: newWorld(1, "", nil, false), scenario: s}
		if err := r.runSteps(); err != nil {
			t.Fatal(err)
		}
		a, b := r.hosts[0], r.hosts[1]
		if a.link(b).cut == nil || b.link(a).cut != nil {
			t.Errorf("%s: forward cut = %v, reverse cut = %v; want only the forward link cut", cut, a.link(b).cut, b.link(a).cut)
		}
	}
}

// reportChanges must not allocate when no trigger or recorder is listening.
func TestHostEventsDoNotAllocateWithoutListeners(t *testing.T) {
	r := startCluster(t)
	proc := r.hosts[0].proc
	if n := testing.AllocsPerRun(100, func() {
		proc.lastReported = nil
		proc.reportChanges(nil)
	}); n > 0 {
		t.Errorf("got %v allocations, want 0", n)
	}
	r.run(r.now + time.Second)
}

// Using "it" outside a trigger is an error in the scenario, rather than a fault without
// a target.
func TestItSelectorRequiresTrigger(t *testing.T) {
	s, err := scenario.Parse("trigger", "servers 3 expect=3\ncrash it\n")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := Play(s, Options{Seed: 1}); err == nil || !strings.Contains(err.Error(), "no trigger has fired") {
		t.Errorf("error = %v, want one saying that no trigger has fired", err)
	}
}
