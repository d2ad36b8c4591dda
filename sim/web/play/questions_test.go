package play

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"praetor/internal/dev/testdepth"
	"praetor/sim/scenario"
	"praetor/sim/story"
	"praetor/sim/world"
)

// A posed is a question together with the rest of its run.
type posed struct {
	story.Question
	record *story.Record
	event  *story.Event
	later  []story.Event
}

// questionsIn runs a scenario and returns its questions.
func questionsIn(t *testing.T, text string, seed uint64) (list []posed) {
	t.Helper()
	s, err := scenario.Parse("quiz", text)
	if err != nil {
		t.Fatal(err)
	}
	r, err := world.Play(s, world.Options{Seed: seed, Record: true, Details: true})
	if err != nil || r.Failure != nil {
		t.Fatal(err, r.Failure)
	}
	view := story.NewView(r.Record, nil, story.Window{})
	for _, q := range view.Questions {
		id := view.Events[q.After-1].ID
		list = append(list, posed{q, r.Record, r.Record.Event(id), r.Record.Events[id:]})
	}
	return list
}

// until returns the events after the question and before the first one of the given
// kinds.
func (q posed) until(kinds ...story.Kind) []story.Event {
	if i := slices.IndexFunc(q.later, func(e story.Event) bool { return slices.Contains(kinds, e.Kind) }); i >= 0 {
		return q.later[:i]
	}
	return q.later
}

// winner returns the server that starts and wins an election before any log, link, or
// host changes, or "".
func (q posed) winner() string {
	stood := map[int]bool{}
	for _, e := range q.until(story.Append, story.Start, story.Heal) {
		if e.Kind == story.Lead && stood[e.Host] {
			return q.record.HostName(e.Host)
		}
		stood[e.Host] = stood[e.Host] || e.Kind == story.Campaign
	}
	return ""
}

// outcome returns what really happened in the terms of the question's choices, or "" if
// the run did not put the answer to the test. It also returns the kind of question.
func (q posed) outcome() (kind, outcome string) {
	var index, term uint64
	_, entry, isEntry := strings.Cut(q.Text, "have entry ")
	switch {
	case q.Multiple:
		return "election", q.winner()
	case isEntry:
		fmt.Sscanf(entry, "%d from term %d", &index, &term)
		for _, e := range q.later {
			if e.Kind != story.Lead || index <= e.Log.Compacted {
				continue
			}
			if i := slices.IndexFunc(e.Log.Runs, func(r story.TermRun) bool { return r.Last >= index }); i < 0 ||
				e.Log.Runs[i].Term != term {
				return "entry", "Yes"
			}
			if q.Answer[0] == "No" {
				outcome = "No" // so far
			}
		}
		return "entry", outcome
	case q.event.Kind == story.Request:
		if slices.ContainsFunc(q.until(story.Start, story.Heal), func(e story.Event) bool {
			return e.About.Asked == q.event.ID && !e.About.Failed
		}) {
			return "write", "Yes"
		}
		healing := slices.ContainsFunc(q.record.Events[:q.event.ID], func(e story.Event) bool {
			return e.Kind == story.Heal && q.event.At-e.At < 2*time.Second
		})
		if healing && q.Answer[0] == "Yes" {
			return "write", "" // TCP may still be backing off on the healed link
		}
		return "write", "No"
	}
	suspect := strings.TrimPrefix(q.event.About.Label, "suspects ")
	for _, e := range q.until(story.Start, story.Heal, story.Crash, story.Cut) {
		if answer := map[string]string{suspect + " is alive": "Yes", suspect + " is dead": "No"}[e.About.Label]; answer != "" &&
			e.Host == q.event.Host {
			return "suspicion", answer
		}
	}
	return "suspicion", ""
}

// randomFaults returns a scenario of writes, crashes, and cuts, some of them one-way.
func randomFaults(seed uint64) string {
	rnd := rand.New(rand.NewPCG(seed, 0))
	n := 3 + rnd.IntN(3)
	lines := []string{fmt.Sprintf("servers %d expect=%[1]d\nexpect leader\nwait 1s", n)}
	for range 6 {
		a := rnd.IntN(n)
		this, other := fmt.Sprint("n", a+1), fmt.Sprint("n", (a+1+rnd.IntN(n-1))%n+1)
		faults := []string{
			"crash " + this, "isolate " + this, "cut " + this + " " + other, "cut " + this + " -> " + other,
			"isolate n1,n2", "heal", "restart all",
		}
		lines = append(lines, faults[rnd.IntN(len(faults))],
			"put k v nowait=1 outcome=any via "+[]string{"n1", other}[rnd.IntN(2)], "wait 700ms")
	}
	return strings.Join(lines, "\n") + "\nheal\nrestart all\nwait 1s\n"
}

// No run contradicts an answer, and the runs confirm both answers to each question.
func TestAnswersMatchWhatHappens(t *testing.T) {
	testdepth.SkipIfShort(t, "it runs many scenarios")
	confirmed := map[string]int{}
	for seed := range testdepth.Pick[uint64](25, 25, 300) {
		text := randomFaults(seed)
		for _, q := range questionsIn(t, text, seed) {
			switch kind, outcome := q.outcome(); {
			case outcome == "":
			case !slices.Contains(q.Answer, outcome):
				t.Errorf("seed %d at %v: %s\nanswer %v, but the outcome is %s\n%s\n%s",
					seed, q.event.At, q.Text, q.Answer, outcome, q.Reasons, text)
			case q.Multiple:
				confirmed[kind]++
			default:
				confirmed[kind+" "+outcome]++
			}
		}
	}
	t.Log(confirmed)
	for _, want := range []string{"election", "entry Yes", "entry No", "write Yes", "write No"} {
		if confirmed[want] == 0 {
			t.Errorf("no run confirmed %q", want)
		}
	}
}

// The seed decides who wins, but not who can: the answer is the same for every seed, and
// each server in it wins for some seed.
func TestEveryPossibleWinnerWinsWithSomeSeed(t *testing.T) {
	testdepth.SkipIfShort(t, "it runs many scenarios")
	const text = "servers 5 expect=5\nexpect leader n1\nwait 1s\ncut n1 n4,n5\nput a 1 via n1\nwait 20ms\ncrash n1\nwait 2s\n"
	want, winners := []string{"n2", "n3"}, map[string]bool{}
	for seed := range uint64(8) {
		for _, q := range questionsIn(t, text, seed) {
			if !q.Multiple {
				continue
			}
			if winners[q.winner()] = true; !slices.Equal(q.Answer, want) {
				t.Errorf("seed %d: answer %v, want %v: %s", seed, q.Answer, want, q.Reasons)
			}
		}
	}
	if got := slices.Sorted(maps.Keys(winners)); !slices.Equal(got, want) {
		t.Errorf("the winners are %v, want %v", got, want)
	}
}

// A longer log loses to one that ends in a later term (raft 5.4.1).
func TestLaterTermBeatsLongerLog(t *testing.T) {
	text := "servers 3 expect=3\nexpect leader n1\nwait 1s\nisolate n1\n" + strings.Repeat("put a 1 via n1 nowait=1 outcome=any\n", 10) +
		"wait 1s\ncrash all\nheal\nrestart n1,n3\nwait 2s\n"
	list := slices.DeleteFunc(questionsIn(t, text, 1), func(q posed) bool { return !q.Multiple })
	if q := list[len(list)-1]; !slices.Equal(q.Answer, []string{"n3"}) || q.winner() != "n3" {
		t.Errorf("answer %v and winner %q, want n3: %s", q.Answer, q.winner(), q.Reasons)
	}
}

// A member refutes a suspicion only if the answer says that it can.
func TestSuspicionAnswersMatchWhatHappens(t *testing.T) {
	for fault, want := range map[string]struct{ answer, outcome string }{
		"crash a3":             {"No", "No"},
		"isolate a3":           {"No", "No"},
		"pause a3 for 4s":      {"Only if it resumes in time", "Yes"},
		"pause a3 for 60s":     {"Only if it resumes in time", "No"},
		"clog a3 a1,a2 for 4s": {"Yes", "Yes"},
		"rekey a3 2":           {}, // the player does not show this fault
	} {
		var answer, outcome string
		for _, q := range questionsIn(t, "agent a1\nagents 2 joins a1\nwait 2s\n"+fault+"\nwait 40s\n", 1) {
			if q.event.About.Label == "suspects a3" {
				answer = q.Answer[0]
				_, outcome = q.outcome()
			}
		}
		if answer != want.answer || outcome != want.outcome {
			t.Errorf("%s: answer %q and outcome %q, want %+v", fault, answer, outcome, want)
		}
	}
}
