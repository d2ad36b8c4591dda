package world

import (
	"bytes"
	"maps"
	"os"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"time"

	"praetor/internal/dev/testdepth"
	"praetor/sim/scenario"
)

// TestMain makes garbage collection less frequent, because worlds are small and
// short-lived.
func TestMain(m *testing.M) {
	debug.SetGCPercent(800)
	os.Exit(m.Run())
}

// Every scenario passes, and its trace matches the digest in testdata. Refresh the
// digests with -rewrite.
func TestScenarios(t *testing.T) {
	testdepth.SkipIfShort(t, "it runs every scenario")
	digests := loadTraceDigests(t)
	for _, name := range scenario.Names() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, err := scenario.Load(name)
			if err != nil {
				t.Fatal(err)
			}
			var got bytes.Buffer
			r, err := Play(s, Options{Seed: 1, Out: &got})
			if err != nil || r.Failure != nil {
				t.Fatalf("Play: error %v, failure %v\n%s", err, r.Failure, lastLines(got.String(), 20))
			}
			if testdepth.Full() {
				if again, err := Play(s, Options{Seed: 1}); err != nil || again.Hash != r.Hash {
					t.Fatalf("two runs of seed 1 differ (%v)", err)
				}
			}
			digests.add(name, got.Bytes())
		})
	}
}

// A scenario must not depend on exact timing, so it must pass with any seed.
func TestScenariosPassWithOtherSeeds(t *testing.T) {
	testdepth.SkipUnlessFull(t, "it runs every scenario three more times")
	for _, name := range scenario.Names() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, err := scenario.Load(name)
			if err != nil {
				t.Fatal(err)
			}
			for seed := uint64(2); seed <= 4; seed++ {
				r, err := Play(s, Options{Seed: seed})
				if err != nil || r.Failure != nil {
					t.Errorf("seed %d: error %v, failure %v", seed, err, r.Failure)
				}
			}
		})
	}
}

func lastLines(s string, n int) string {
	lines := strings.Split(s, "\n")
	return strings.Join(lines[max(0, len(lines)-n):], "\n")
}

func TestEveryScenarioHasTitle(t *testing.T) {
	for _, name := range scenario.Names() {
		s, err := scenario.Load(name)
		if err != nil {
			t.Fatal(err)
		}
		if title := s.Title(); !strings.HasSuffix(title, ".") || len(title) > 120 {
			t.Errorf("%s: the title %q is not a sentence of at most 120 bytes", name, title)
		}
	}
}

func TestMalformedStepErrors(t *testing.T) {
	for text, want := range map[string]string{
		"servers 3\nfly n1":                      `line 2: "fly n1": there is no step "fly"`,
		"servers":                                `line 1: "servers": N is missing`,
		"at noon crash n1":                       `line 1: "at noon crash n1": time: invalid duration "noon"`,
		`when n1 says "x`:                        "unterminated quote",
		"servers many":                           `"many" is not a number`,
		"crash n9":                               "there is no host n9",
		"servers 1\nexpect the moon":             `unknown expectation "the"`,
		"network loss=300%":                      `loss: "300%" is not a percentage`,
		"servers 1\nwait 1s\nput a 1 via nobody": "there is no host nobody",
		"servers 1\nwhen n1 says start expect leader": "a trigger cannot run expect",
	} {
		s, err := scenario.Parse("test", text)
		if err == nil {
			_, err = Play(s, Options{})
		}
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: error %v, want %s", text, err, want)
		}
	}
}

func FuzzParse(f *testing.F) {
	for _, name := range scenario.Names() {
		s, err := scenario.Load(name)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(s.Text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if s, err := scenario.Parse("fuzz", text); err == nil {
			s.Title()
		}
	})
}

// The world implements exactly the verbs that the scenario language defines.
func TestEveryVerbHasAnAction(t *testing.T) {
	if got := slices.Sorted(maps.Keys(actions)); !slices.Equal(got, scenario.Verbs()) {
		t.Errorf("actions = %q, want the verbs %q", got, scenario.Verbs())
	}
}

// The time of a step after a mark is relative to that mark.
func TestStepTimesAreRelativeToLastMark(t *testing.T) {
	s, err := scenario.Parse("marked", "at 5s mark here\nat 2s mark there\nat 1s wait 1s")
	if err != nil {
		t.Fatal(err)
	}
	if r, err := Play(s, Options{Seed: 1}); err != nil || r.Virtual != 9*time.Second {
		t.Errorf("the run ends at %v, %v; want 9s", r.Virtual, err)
	}
}
