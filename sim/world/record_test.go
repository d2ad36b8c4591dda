package world

import (
	"testing"

	"praetor/internal/dev/testdepth"
	"praetor/sim/random"
	"praetor/sim/scenario"
	"praetor/sim/story"
)

// recordRun runs a scenario and returns its record.
func recordRun(t *testing.T, text string) *story.Record {
	t.Helper()
	s, err := scenario.Parse("recorded", text)
	if err != nil {
		t.Fatal(err)
	}
	r, err := Play(s, Options{Seed: 1, Record: true})
	if err != nil || r.Failure != nil {
		t.Fatal(err, r.Failure)
	}
	return r.Record
}

const singleWrite = "servers 3 expect=3\nexpect leader n1 within 5s\nexpect members 3 alive within 5s\nwait 1s\nput color red via n2\n"

func TestRecordingDoesNotChangeRun(t *testing.T) {
	testdepth.SkipIfShort(t, "it runs random scenarios twice")
	for seed := uint64(1); seed <= testdepth.Pick[uint64](1, 1, 3); seed++ {
		s := random.Scenario(random.All, seed)
		plain, err := Play(s, Options{Seed: seed})
		if err != nil {
			t.Fatal(err)
		}
		recorded, err := Play(s, Options{Seed: seed, Record: true})
		if err != nil || recorded.Hash != plain.Hash || recorded.Record == nil || plain.Record != nil {
			t.Errorf("seed %d: hash %s with a record, %s without (error %v)", seed, recorded.Hash, plain.Hash, err)
		}
		checkRecoveredLogs(t, recorded.Record)
	}
}

// Event IDs increase, times never decrease, every cause is an earlier event, and a
// message arrives at the host that it was sent to.
func TestEachEventComesAfterItsCause(t *testing.T) {
	r := recordRun(t, singleWrite+"crash n1\nwait 5s\nrestart n1\ncut n2 n3\nwait 5s\n")
	seen := map[story.Kind]int{}
	for i, e := range r.Events {
		seen[e.Kind]++
		if e.ID != i+1 || e.Cause >= e.ID || i > 0 && e.At < r.Events[i-1].At {
			t.Fatalf("event %d is out of order: %+v", i+1, e)
		}
		if e.Kind == story.Receive || e.Kind == story.Drop {
			s := r.Event(e.Cause)
			if s.Kind != story.Send || e.Kind == story.Receive && (s.Peer != e.Host || s.Host != e.Peer) {
				t.Fatalf("event %+v does not match its cause %+v", e, *s)
			}
		}
	}
	for k := story.Step; k <= story.Response; k++ {
		if seen[k] == 0 && k != story.Truncate && k != story.Stop && k != story.Snapshot && k != story.Heal && k != story.StepDown {
			t.Errorf("no event of kind %v was recorded", k)
		}
	}
}

// Following the causes of a client's response leads back through the messages to its
// request.
func TestResponseCausesLeadToRequest(t *testing.T) {
	r := recordRun(t, singleWrite)
	resp := &r.Events[len(r.Events)-1]
	for resp.Kind != story.Response {
		resp = r.Event(resp.ID - 1)
	}
	hops := map[story.Kind]int{}
	e := resp
	for e.Cause != 0 {
		e = r.Event(e.Cause)
		hops[e.Kind]++
	}
	if e.Kind != story.Step || hops[story.Request] != 1 || hops[story.Receive] < 4 || hops[story.Sync] == 0 {
		t.Errorf("the response's causes end at %+v after %v, want a step reached through the request", *e, hops)
	}
	if resp.About.Asked == 0 || r.Event(resp.About.Asked).Kind != story.Request {
		t.Errorf("response %+v has no request", *resp)
	}
}
