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

// A random run with a planted bug shrinks to a few lines that violate the same
// invariant, with a comment that says so.
func TestShrinkKeepsViolation(t *testing.T) {
	for _, c := range []struct {
		name   string
		tamper world.Tamper
		want   Size // upper limit
	}{
		{"entry modified in transit", func(_ string, _ time.Duration, b *server.PeerBody) {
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
				t.Errorf("shrunk to %s, want at most %s, after %d runs:\n%s", n, c.want, s.runs, text)
			}
			sc, err := scenario.Parse("shrunk", text)
			if err != nil {
				t.Fatal(err)
			}
			r, err := world.Play(sc, world.Options{Seed: s.seed, Tamper: func() world.Tamper { return c.tamper }})
			if err != nil || r.Failure == nil || r.Failure.Rule != s.invariant {
				t.Errorf("error %v, failure %v; want a violation of %q:\n%s", err, r.Failure, s.invariant, text)
			}
			for _, edit := range []string{"agents 1", "network delay=300us"} { // unrelated edits
				if s.runSeed(slices.Insert(slices.Clone(s.lines), s.setupLen(), edit), s.seed, 2) == nil {
					t.Errorf("after adding %q, the scenario no longer fails:\n%s", edit, text)
				}
			}
			if !strings.Contains(text, `# A run that violates the invariant "`+s.invariant) ||
				!strings.Contains(text, "of 20 other seeds") {
				t.Errorf("the scenario lacks its explanatory comment:\n%s", text)
			}
		})
	}
}

// firstFailingRun returns a shrinker for the first random run that fails with the bug.
func firstFailingRun(t *testing.T, bug world.Tamper) *shrinker {
	t.Helper()
	for seed := uint64(1); seed <= 50; seed++ {
		s := &shrinker{seed: seed, tamper: func() world.Tamper { return bug }}
		if s.load(random.Scenario(random.All, seed)) == nil {
			return s
		}
	}
	t.Fatal("none of 50 random runs failed")
	return nil
}

// Replacing a workload with a line for each request produces the same appends at the
// same times.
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
			t.Errorf("%s: expanded to %d lines, want at least 15 and no workload", workload, len(named))
		}
		got, want := appendEvents(t, named), appendEvents(t, s.lines)
		if len(want) < 20 || !slices.Equal(got, want) {
			t.Errorf("%s: the original run has %d appends, the rewritten run has %d, and they must match:\n%s",
				workload, len(want), len(got), strings.Join(named, "\n"))
		}
	}
}

// appendEvents runs a scenario and returns the time and text of each log append.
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

// A step's random choices must not depend on its line number, or dropping an earlier
// line would change them. The draw= argument fixes them.
func TestDrawIsIndependentOfLineNumber(t *testing.T) {
	for line, want := range map[string]string{
		"at 7s partition halves":         "at 7s partition halves draw=9",
		"when any leads: partition ring": "when any leads: partition ring draw=9",
		"at 26s recover quorum":          "at 26s recover quorum draw=9",
		"fire e1":                        "fire e1 draw=9",
		"recover all":                    "recover all",
		"partition halves draw=4":        "partition halves draw=4",
	} {
		if got := withDraw(line, 9); got != want {
			t.Errorf("withDraw(%q, 9) = %q, want %q", line, got, want)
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
		t.Error("moving a step with draw=7 to another line changed the run")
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
			t.Errorf("simplerThan(%s) = %s, want %s", value, got, want)
		}
	}
}

func TestTimePrefix(t *testing.T) {
	for line, want := range map[string]time.Duration{
		"at 5.1s crash n1": 5100 * time.Millisecond, "crash n1": 0, "at noon crash n1": 0, "wait 5s": 0,
	} {
		if got := timeOf(line); got != want {
			t.Errorf("timeOf(%q) = %v, want %v", line, got, want)
		}
	}
	if got := withTime("at 5s crash n1", time.Second); got != "at 1s crash n1" {
		t.Error(got)
	}
}

// Shrinking must not lower expect=N, or the run could fail merely because several
// clusters were bootstrapped.
func TestRoundValuesKeepsBootstrapExpect(t *testing.T) {
	s := &shrinker{seed: 1, invariant: "scenario expectations hold", lines: []string{"servers 3 expect=3", "at 1.234s expect no leader"}}
	s.failure = s.findFailure(s.lines, 1)
	if s.failure == nil {
		t.Fatal("the scenario passed, want it to fail because a leader was elected")
	}
	s.roundValues()
	if s.lines[0] != "servers 3 expect=3" || s.lines[1] == "at 1.234s expect no leader" {
		t.Errorf("lines = %q, want expect=3 kept and the time rounded", s.lines)
	}
}

// Steps that refer to removed agents are dropped or redirected to other agents.
func TestFewerAgents(t *testing.T) {
	s := &shrinker{seed: 1, invariant: "scenario expectations hold", lines: []string{
		"servers 1 expect=1", "agents 16", "at 3s crash a9", "at 4s kill a2", "at 5s expect down n1"}}
	s.failure = s.findFailure(s.lines, 1)
	if s.failure == nil {
		t.Fatal("the scenario passed, want it to fail because n1 is up")
	}
	if s.fewerAgents(); slices.ContainsFunc(s.lines, agentName.MatchString) || len(s.lines) != 2 {
		t.Errorf("lines = %q, want all agents removed", s.lines)
	}
	s.lines = []string{"servers 1 expect=1", "agents 16", "at 3s crash a9", "at 4s kill a2", "at 5s expect members 17 alive within 9s"}
	if got := s.withAgents(1, 2, "", true); !slices.Equal(got[1:4], []string{"agents 2", "at 3s crash a1", "at 4s kill a2"}) {
		t.Errorf("withAgents with renumbering = %q", got)
	}
	if got := s.withAgents(1, 2, "", false); !slices.Equal(got[1:3], []string{"agents 2", "at 4s kill a2"}) {
		t.Errorf("withAgents without renumbering = %q", got)
	}
}

// The runs quoted in the scenario's comment take place even if shrinking used all the
// time.
func TestRobustnessRunsIgnoreDeadline(t *testing.T) {
	s := &shrinker{seed: 1, invariant: "scenario expectations hold", lines: []string{"servers 1 expect=1", "at 2s expect no leader"}}
	s.failure = s.findFailure(s.lines, 1)
	s.deadline = time.Unix(0, 0)
	if text := s.scenario(); !strings.Contains(text, "# with 20 of 20 other seeds, and with 20 of 20 slightly") {
		t.Errorf("the comment does not report 20 of 20 failures:\n%s", text)
	}
}

// A candidate that fails only with a later seed is kept together with that seed. This
// matters because the fewer lines remain, the more a failure depends on the seed.
func TestCandidateAdoptsFailingSeed(t *testing.T) {
	s := &shrinker{
		invariant: "scenario expectations hold",
		lines:     []string{"servers 3 expect=3", "at 2s crash n1", "at 5s expect leader n2 within 1s"},
	}
	fails := func(seed uint64) bool { return s.runSeed(s.lines, seed, 1) != nil }
	for s.seed = 1; fails(s.seed) || !fails(s.seed+1); s.seed++ {
	}
	passingSeed := s.seed
	if s.try(s.lines) {
		t.Fatal("try() = true with a passing seed, want false")
	}
	if _, ok := s.keepFirstFailing(1, 2, func(int) []string { return s.lines }); !ok || s.seed != passingSeed+1 {
		t.Errorf("the seed is %d, want %d", s.seed, passingSeed+1)
	}
}

// A failure during "quiet" means nothing if faults are still active.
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
			t.Errorf("isSound(%s) = %v, want the opposite", text, got)
		}
	}
	s := &shrinker{seed: 1, invariant: "all servers catch up", mustBeSound: true}
	if s.findFailure([]string{"servers 3 expect=3", "at 2s crash follower", "at 3s quiet 1s"}, 1) != nil {
		t.Error("an unsound candidate was accepted as failing")
	}
}

// A bug may produce endless events without time passing.
func TestMaxEventsStopsRun(t *testing.T) {
	sc, err := scenario.Parse("test", "servers 3 expect=3\nwait 1h")
	if err != nil {
		t.Fatal(err)
	}
	if r, err := world.Play(sc, world.Options{Seed: 1, MaxEvents: 1000}); err != nil || r.Failure != nil || r.Counts.Events != 1001 {
		t.Errorf("error %v, failure %v, %d events; want a clean stop at 1001 events", err, r.Failure, r.Counts.Events)
	}
}

// The passes append options to lines, so they must not see trailing comments.
func TestLoadDropsComments(t *testing.T) {
	sc, err := scenario.Parse("mine", "# Too early.\nservers 2\npartition halves # at random\nexpect leader within 1ms\n")
	if err != nil {
		t.Fatal(err)
	}
	s := &shrinker{seed: 1}
	if err := s.load(sc); err != nil {
		t.Fatal(err)
	}
	if got, want := strings.Join(s.lines, "; "), "servers 2; partition halves draw=3; expect leader within 1ms"; got != want {
		t.Errorf("lines = %q, want %q", got, want)
	}
}
