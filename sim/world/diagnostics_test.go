package world

import (
	"bytes"
	"strings"
	"testing"

	"praetor/internal/dev/testdepth"
	"praetor/sim/random"
	"praetor/sim/scenario"
)

// A failed expectation reports each host's state, and a step that has no effect is
// reported in the trace.
func TestRunDiagnostics(t *testing.T) {
	const cluster = "servers 3\nexpect leader\nexpect node n1 within 20s\nput a 1\n"
	for name, test := range map[string]struct{ steps, want string }{
		"hosts disagree": {
			cluster + "isolate n1\nexpect leader other\nput a 2 via n2\nexpect key a 2 within 1s",
			`"expect key a 2 within 1s" did not hold: n1 (isolated): "1"; n2, n3: "2"`,
		},
		"expect on a majority": {cluster + "isolate n1\nexpect leader other\nput a 2 via n2\nexpect key a 2 on majority",
			"expect key a 2: after"},
		"expect on named hosts": {cluster + "isolate n1\nexpect leader other\nput a 2 via n2\nexpect key a 2 on n2,n3",
			"expect key a 2: after"},
		"another leader":            {cluster + "isolate leader\nexpect leader other", "expect leader other: after"},
		"no other leader":           {cluster + "expect leader other within 1s", `did not hold: n1, n2, n3: leader is n`},
		"restart of a running host": {cluster + "restart n1", "restart n1 does nothing: n1 is running"},
		"crash of a stopped host":   {cluster + "crash n1\ncrash n1", "crash n1 does nothing: n1 is down"},
		"repeated value":            {cluster + "put b 1\nput a 2\nput a 1\nget a value=1", `get a via n1: "1"`},
		"rot on a running host":     {cluster + "rot n1", "rot n1 does nothing: n1 is running"},
		"progress without recover":  {cluster + "progress", "progress does nothing"},
		"trigger never fires":       {cluster + "when n1 crashes: heal", `skipped: 1 of the "when" steps`},
		"packet never sent": {cluster + "lose n1 -> n2 snapshot",
			"skipped: the fault for n1 -> n2 snapshot #1; only 0 such packets were sent"},
		"expect on a client agent": {cluster + "agents 1\nexpect members 4 alive on a1", "expect members 4 alive: after"},
		"quiet too short for a check": {cluster + "register n1 web\nwait 2s\nturn n1 web critical\nquiet 1s",
			"not checked: check status reflects service health"},
		"no bootstrap": {"servers 3 expect=0\nexpect leader within 5s", "n1, n2, n3: leader is unknown in term 0"},
		"quiet too short for an invariant": {
			cluster + "isolate n1\nwait 20s\nheal\nquiet 100ms", "not checked: the catalog agrees with gossip: needs quiet 1m0s",
		},
	} {
		s, err := scenario.Parse(name, test.steps)
		if err != nil {
			t.Fatal(err)
		}
		var out bytes.Buffer
		r, err := Play(s, Options{Seed: 1, Out: &out})
		if r.Failure != nil {
			out.WriteString(r.Failure.Detail)
		}
		if err != nil || !strings.Contains(out.String(), test.want) {
			t.Errorf("%s: error %v; want %q in the output:\n%s", name, err, test.want, lastLines(out.String(), 8))
		}
	}
}

// A restart waits for a graceful shutdown to finish, and a session ends when its node
// fails, as in the real API.
func TestStepSemantics(t *testing.T) {
	for name, steps := range map[string]string{
		"restart waits for a graceful shutdown": "servers 3\nexpect leader\nresign n1,n2\nrestart n1,n2\nwait 5s\n" +
			"expect members 3 alive\nexpect leader\nexpect agreement\nexpect voters n1,n2,n3\ncrash n3\nput a 1 via n1",
		"a lock does not outlive its node": "servers 3\nagents 1\nexpect node a1 within 20s\n" +
			"session s on=a1\nacquire job s\ncrash a1\nexpect lock job free within 30s",
	} {
		s, err := scenario.Parse(name, steps)
		if err != nil {
			t.Fatal(err)
		}
		if r, err := Play(s, Options{Seed: 1}); err != nil || r.Failure != nil {
			t.Errorf("%s: error %v, failure %v", name, err, r.Failure)
		}
	}
}

func TestMisspelledNameIsRejectedBeforeRun(t *testing.T) {
	for step, want := range map[string]string{
		"overlook election safty":            `did you mean "election safety"?`,
		"when n1 leads: lose n1 -> n2 apend": `did you mean "append"?`,
		"clients 1 mix=pot:1":                `"pot:1" is not KIND:WEIGHT`,
	} {
		s, err := scenario.Parse("mine", "servers 3\nexpect leader\n"+step)
		if err != nil {
			t.Fatal(err)
		}
		if r, err := Play(s, Options{}); err == nil || !strings.Contains(err.Error(), want) || r.Counts.Events > 0 {
			t.Errorf("%s: %v after %d events; want %s", step, err, r.Counts.Events, want)
		}
	}
}

// With the 21 members in this run, a suspicion that starts during the faults outlasts
// the final 30 s quiet period.
func TestSuspicionMayOutlastQuietPeriod(t *testing.T) {
	testdepth.SkipIfShort(t, "runs a long scenario")
	if r, err := Play(random.Scenario(random.Catalog, 71), Options{Seed: 71}); err != nil || r.Failure != nil {
		t.Errorf("Play: error %v, failure %v", err, r.Failure)
	}
}
