package play

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"praetor/internal/dev/testdepth"
	"praetor/sim/scenario"
	"praetor/sim/world"
)

func TestDetailsAreDrawnWithoutChangingRun(t *testing.T) {
	testdepth.SkipIfShort(t, "it runs whole scenarios")
	for name, labels := range map[string][]string{
		"indirect-probe":     {">ping<", ">ping-req a", ">ack<"},
		"refuted-suspicion":  {">suspects a5<", ">refutes<", ">a5 is alive<", ">pauses<"},
		"first-run":          {" is dead<"},
		"lock-handoff":       {">acquire job for s1: ok<"},
		"dns-without-leader": {">look up "},
	} {
		s, err := scenario.Load(name)
		if err != nil {
			t.Fatal(err)
		}
		want, err := world.Play(s, world.Options{Seed: 1})
		got := Run(Request{Name: name, Seed: "1"})
		if err != nil || got.Error != "" || got.Hash != want.Hash {
			t.Fatalf("%s: hash %s (%s), without a record %s (%v)", name, got.Hash, got.Error, want.Hash, err)
		}
		for _, label := range labels {
			if !strings.Contains(got.View.SVG, label) {
				t.Errorf("%s: the diagram does not contain %q", name, label)
			}
		}
	}
}

func TestPreviewTruncatesOnlyLongRuns(t *testing.T) {
	r := Run(Request{Name: "minority", Seed: "3", From: "20s", Preview: true})
	if !r.Partial || r.Error != "" || r.Hash != "" || r.Title == "" || !strings.Contains(r.View.SVG, "leads term 1") {
		t.Errorf("a long run: partial %v, error %q, hash %q, title %q", r.Partial, r.Error, r.Hash, r.Title)
	}
	req := Request{Text: "servers 3\nexpect leader\nput a 1\n", Seed: "1"}
	full := Run(req)
	req.Preview = true
	if !reflect.DeepEqual(Run(req), full) {
		t.Error("the preview of a short run differs from the run")
	}
}

func TestFaultFiresOnTimeWithoutChangingEarlierEvents(t *testing.T) {
	testdepth.SkipIfShort(t, "it runs whole scenarios")
	const text = "servers 5\nexpect leader\npartition halves\nwait 2s\nmark healed\nheal\nat 3s put a 1 outcome=any\n"
	before := Run(Request{Text: text, Seed: "1"})
	for _, at := range []time.Duration{
		100 * time.Millisecond, 1500 * time.Millisecond, 4 * time.Second, before.Virtual + time.Microsecond,
	} {
		r := Run(Request{Text: text, Seed: "1", Fault: &Fault{at, "isolate n2"}})
		past, _, fired := strings.Cut(r.Trace, fmt.Sprintf("%12.6f  --     isolate n2\n", at.Seconds()))
		if !fired || !strings.HasPrefix(before.Trace, past) || r.Rule == "" && r.Virtual < at+minTimeAfterFault/2 {
			t.Errorf("at %v: %s\n%s\n%s", at, r.Error, r.Text, r.Trace)
		}
		if again := Run(Request{Text: r.Text, Seed: "1"}); again.Hash != r.Hash {
			t.Errorf("at %v: rerunning the returned text gives a different run", at)
		}
	}
}

// A fault added by the reader may cause an expectation to fail, but it must never make
// correct code violate an invariant, even during "quiet".
func TestAddedFaultViolatesNoProtocolInvariant(t *testing.T) {
	testdepth.SkipUnlessFull(t, "it runs a scenario eight times")
	for _, step := range []string{"crash n2", "isolate n3", "pause n2 for 5s", "disk n2 sync=200ms"} {
		for _, at := range []time.Duration{41 * time.Second, 99 * time.Second} {
			r := Run(Request{Name: "first-run", Seed: "1", Fault: &Fault{at, step}})
			if r.View.Story != nil {
				t.Errorf("%s at %v: %s: %s", step, at, r.Rule, r.Detail)
			}
		}
	}
}

func TestInvalidRequestReturnsError(t *testing.T) {
	for want, req := range map[string]Request{
		`the seed "-1"`:    {Name: "first-run", Seed: "-1"},
		"no scenario":      {Name: "last-light", Seed: "1"},
		"invalid duration": {Name: "first-run", Seed: "1", From: "soon"},
		"line 2":           {Text: "servers 3\ncrahs n1", Seed: "1"},
		"no host n7":       {Text: "servers 3", Seed: "1", Fault: &Fault{time.Second, "crash n7"}},
		"move the line up": {Text: "servers 3\nwait 2s\nwhen 1s: crash n1", Seed: "1"},
	} {
		if r := Run(req); !strings.Contains(r.Error, want) {
			t.Errorf("Run(%+v).Error = %q, want it to contain %q", req, r.Error, want)
		}
	}
}
