package shrink

import (
	"slices"
	"strings"
	"testing"
	"time"

	"praetor/internal/dev/testdepth"
	"praetor/internal/server"
	"praetor/raft"
	"praetor/sim/random"
	"praetor/sim/scenario"
	"praetor/sim/story"
	"praetor/sim/world"
)

// TestShrinkKeepsViolation: a random run with a planted bug becomes a
// few lines that break the same rule and say so.
func TestShrinkKeepsViolation(t *testing.T) {
	for _, c := range []struct {
		name   string
		tamper world.Tamper
		want   Size // at most
	}{
		{"an entry that is changed on its way", func(_ string, _ time.Duration, b *server.PeerBody) {
			if b.Raft == nil {
				return
			}
			if a, ok := b.Raft.Body.(raft.AppendRequest); ok && len(a.Entries) > 0 && a.Entries[0].Kind == raft.EntryCommand {
				data := a.Entries[0].Data
				data[len(data)-1] ^= 1
			}
		}, Size{2, 3, 2}},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			s := firstFailingRun(t, c.tamper)
			s.shrink()
			text := s.scenario()
			if n := s.size(); n.Faults > c.want.Faults || n.Nodes > c.want.Nodes || n.Requests > c.want.Requests {
				t.Errorf("%s are left, want at most %s, after %d runs:\n%s", n, c.want, s.tries, text)
			}
			sc, err := scenario.Parse("shrunk", text)
			if err != nil {
				t.Fatal(err)
			}
			r, err := world.Play(sc, world.Options{Seed: s.seed, Tamper: func() world.Tamper { return c.tamper }})
			if err != nil || r.Failure == nil || r.Failure.Rule != s.rule {
				t.Errorf("%v %v, want %q:\n%s", err, r.Failure, s.rule, text)
			}
			for _, edit := range []string{"agents 1", "network delay=300us"} { // that have nothing to do with it
				if s.runSeed(slices.Insert(slices.Clone(s.lines), s.setupLen(), edit), s.seed, 2) == nil {
					t.Errorf("with %q it breaks the rule no more:\n%s", edit, text)
				}
			}
			if !strings.Contains(text, `# A run that breaks the rule "`+s.rule) || !strings.Contains(text, "of 20 other seeds") {
				t.Errorf("the text does not say what it is:\n%s", text)
			}
		})
	}
}

// firstFailingRun returns the first random run that a bug makes fail, to be shrunk.
func firstFailingRun(t *testing.T, bug world.Tamper) *shrinker {
	t.Helper()
	for seed := uint64(1); seed <= 50; seed++ {
		s := &shrinker{seed: seed, tamper: func() world.Tamper { return bug }}
		if s.load(random.Scenario(random.All, seed)) == nil {
			return s
		}
	}
	t.Fatal("no run fails")
	return nil
}

// TestNamedRequestsReproduceWorkloads: the run in which each request has a
// line of its own writes the same at the same times.
func TestNamedRequestsReproduceWorkloads(t *testing.T) {
	testdepth.SkipIfShort(t, "it runs random scenarios")
	for _, workload := range []string{
		"clients 2 keys=2 think=100ms size=100",
		"lockers 3 keys=2 think=100ms ttl=1s delay=1s",
		"services 4 names=2 flip=300ms",
		"services 4 names=2 flip=300ms; at 5s lookups 2 think=100ms",
		"clients 2 keys=2 think=100ms; wait 1s",
	} {
		text := "servers 3 expect=3; agents 1; at 5s " + workload + "; at 7s crash leader; at 10s stop; at 12s wait 1s"
		s := &shrinker{seed: 1, lines: strings.Split(text, "; ")}
		named := s.withNamedRequests("")
		if slices.ContainsFunc(named, func(line string) bool { return workloadOf(line) != "" }) || len(named) < 15 {
			t.Errorf("%s: became %d lines", workload, len(named))
		}
		got, want := appendEvents(t, named), appendEvents(t, s.lines)
		if len(want) < 20 || !slices.Equal(got, want) {
			t.Errorf("%s: %d appends became %d:\n%s", workload, len(want), len(got), strings.Join(named, "\n"))
		}
	}
}

// appendEvents plays the lines, and returns what was appended to logs, and when.
func appendEvents(t *testing.T, lines []string) (out []string) {
	t.Helper()
	sc, err := scenario.Parse("test", strings.Join(lines, "\n"))
	if err != nil {
		t.Fatal(err)
	}
	r, err := world.Play(sc, world.Options{Seed: 1, Record: true})
	if err != nil || r.Failure != nil {
		t.Fatal(err, r.Failure)
	}
	for _, e := range r.Record.Events {
		if e.Kind == story.Append {
			out = append(out, e.At.String()+" "+e.Text)
		}
	}
	return out
}

// TestDrawIsIndependentOfLineNumber: were it to go by the number of the line,
// to drop any line before it would draw anew.
func TestDrawIsIndependentOfLineNumber(t *testing.T) {
	for line, want := range map[string]string{
		"at 7s partition halves":             "at 7s partition halves draw=9",
		"when any leads: partition ring":     "when any leads: partition ring draw=9",
		"at 26s recover quorum":              "at 26s recover quorum draw=9",
		"fire e1":                            "fire e1 draw=9",
		"recover all":                        "recover all",
		"partition halves draw=4":            "partition halves draw=4",
		"# what a partition does is no step": "# what a partition does is no step",
	} {
		if got := withDraw(line, 9); got != want {
			t.Errorf("%q: %q, want %q", line, got, want)
		}
	}
	hash := func(text string) string {
		sc, err := scenario.Parse("test", text)
		if err != nil {
			t.Fatal(err)
		}
		r, err := world.Play(sc, world.Options{Seed: 1})
		if err != nil {
			t.Fatal(err)
		}
		return r.Hash
	}
	const before, after = "servers 5 expect=5\n", "at 1s partition halves draw=7\nwait 5s"
	if hash(before+after) != hash(before+"\n\n"+after) {
		t.Error("another line before it, and it draws others")
	}
}

func TestSimplerThan(t *testing.T) {
	for value, want := range map[string]string{
		"5.113097s": "10s 5s 6s 5.1s 5.2s 5.11s 5.12s 5.113s 5.114s 5.1131s 5.11309s",
		"137µs":     "100µs 200µs 130µs 140µs",
		"10ms":      "",
		"=-45000":   "=0 =1 =-22500",
		"=64":       "=0 =1 =60 =32",
		"=1":        "=0",
	} {
		if got := strings.Join(simplerThan(value), " "); got != want {
			t.Errorf("%s: %s, want %s", value, got, want)
		}
	}
}

func TestTimePrefix(t *testing.T) {
	for line, want := range map[string]time.Duration{
		"at 5.1s crash n1": 5100 * time.Millisecond, "crash n1": 0, "at noon crash n1": 0, "wait 5s": 0,
	} {
		if got := timeOf(line); got != want {
			t.Errorf("%q: %v, want %v", line, got, want)
		}
	}
	if got := withTime("at 5s crash n1", time.Second); got != "at 1s crash n1" {
		t.Error(got)
	}
}

// TestRoundValuesKeepsBootstrapExpect: a shrunk run must not break the rule because
// several clusters were founded.
func TestRoundValuesKeepsBootstrapExpect(t *testing.T) {
	s := &shrinker{seed: 1, rule: "what the scenario expects", lines: []string{"servers 3 expect=3", "at 1.234s expect no leader"}}
	s.fail = s.findFailure(s.lines, 1)
	if s.fail == nil {
		t.Fatal("no leader after a second")
	}
	s.roundValues()
	if s.lines[0] != "servers 3 expect=3" || s.lines[1] == "at 1.234s expect no leader" {
		t.Errorf("%q", s.lines)
	}
}

// TestFewerAgents: what was done to agents that are no more is
// done to nobody, or to others.
func TestFewerAgents(t *testing.T) {
	s := &shrinker{seed: 1, rule: "what the scenario expects", lines: []string{
		"servers 1 expect=1", "agents 16", "at 3s crash a9", "at 4s kill a2", "at 5s expect down n1"}}
	s.fail = s.findFailure(s.lines, 1)
	if s.fail == nil {
		t.Fatal("n1 is up")
	}
	if s.fewerAgents(); slices.ContainsFunc(s.lines, agentName.MatchString) || len(s.lines) != 2 {
		t.Errorf("none of them matters: %q", s.lines)
	}
	s.lines = []string{"servers 1 expect=1", "agents 16", "at 3s crash a9", "at 4s kill a2", "at 5s expect members 17 alive within 9s"}
	if got := s.withAgents(1, 2, "", true); !slices.Equal(got[1:4], []string{"agents 2", "at 3s crash a1", "at 4s kill a2"}) {
		t.Errorf("renumbered: %q", got)
	}
	if got := s.withAgents(1, 2, "", false); !slices.Equal(got[1:3], []string{"agents 2", "at 4s kill a2"}) {
		t.Errorf("dropped: %q", got)
	}
}

// TestRobustnessRunsIgnoreDeadline: also if shrinking took all of the time.
func TestRobustnessRunsIgnoreDeadline(t *testing.T) {
	s := &shrinker{seed: 1, rule: "what the scenario expects", lines: []string{"servers 1 expect=1", "at 2s expect no leader"}}
	s.fail = s.findFailure(s.lines, 1)
	s.deadline = time.Unix(0, 0)
	if text := s.scenario(); !strings.Contains(text, "# with 20 of 20 other seeds, and with 20 of 20 slightly") {
		t.Errorf("it is said of them:\n%s", text)
	}
}

// TestCandidateAdoptsFailingSeed: the fewer lines are left, the more a
// failure depends on what the seed draws.
func TestCandidateAdoptsFailingSeed(t *testing.T) {
	s := &shrinker{rule: "what the scenario expects", lines: []string{"servers 3 expect=3", "at 2s crash n1", "at 5s expect leader n2 within 1s"}}
	fails := func(seed uint64) bool { return s.runSeed(s.lines, seed, 1) != nil }
	for s.seed = 1; fails(s.seed) || !fails(s.seed+1); s.seed++ {
	}
	passingSeed := s.seed
	if s.try(s.lines) {
		t.Fatal("n2 does not lead with this seed")
	}
	if _, ok := s.keepFirstFailing(1, 2, func(int) []string { return s.lines }); !ok || s.seed != passingSeed+1 {
		t.Errorf("the seed is %d, want %d", s.seed, passingSeed+1)
	}
}

// TestIsSound: that a world in trouble is not quiet
// shows nothing.
func TestIsSound(t *testing.T) {
	for text, want := range map[string]bool{
		"servers 3; quiet 30s":                                           true,
		"servers 3; crash n1; recover all; progress; quiet 30s":          true,
		"servers 3; crash n1; recover all; quiet 30s":                    false,
		"servers 3; crash n1; quiet 30s":                                 false,
		"servers 3; crash n1; recover quorum; progress; quiet 30s":       false,
		"servers 3; when any leads: crash it; quiet 30s":                 false,
		"servers 3; recover all; progress; at 5s cut n1 n2; quiet 30s":   false,
		"servers 3; recover all; at 5s cut n1 n2; progress; quiet 30s":   false,
		"servers 3; network loss=5%; recover all; progress; quiet 30s":   true,
		"servers 3 expect=3; crash n1; expect leader within 5s; wait 1s": true,
		"server n1 bootstrap=1; expect leader within 5s":                 true,
		"servers 3; expect leader within 5s":                             false,
		"expect leader within 5s":                                        false,
	} {
		if got := isSound(strings.Split(text, "; ")); got != want {
			t.Errorf("%s: %v", text, got)
		}
	}
	s := &shrinker{seed: 1, rule: "all servers catch up", mustBeSound: true}
	if s.findFailure([]string{"servers 3 expect=3", "at 2s crash follower", "at 3s quiet 1s"}, 1) != nil {
		t.Error("one that is down need not catch up")
	}
}

// TestMaxEventsStopsRun: a bug may let events come without end while no
// time passes.
func TestMaxEventsStopsRun(t *testing.T) {
	sc, err := scenario.Parse("test", "servers 3 expect=3\nwait 1h")
	if err != nil {
		t.Fatal(err)
	}
	if r, err := world.Play(sc, world.Options{Seed: 1, MaxEvents: 1000}); err != nil || r.Failure != nil || r.Counts.Events != 1001 {
		t.Errorf("%v, %v, %d events", err, r.Failure, r.Counts.Events)
	}
}
