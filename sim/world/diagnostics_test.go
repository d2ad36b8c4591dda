package world

import (
	"bytes"
	"strings"
	"testing"

	"praetor/sim/random"
	"praetor/sim/scenario"
)

// TestRunDiagnostics: a failed expectation tells who says what, and a step that
// finds nothing to do says so.
func TestRunDiagnostics(t *testing.T) {
	const cluster = "servers 3\nexpect leader\nexpect node n1 within 20s\nput a 1\n"
	for name, test := range map[string]struct{ steps, want string }{
		"the hosts that disagree": {
			cluster + "isolate n1\nexpect leader other\nput a 2 via n2\nexpect key a 2 within 1s",
			`"expect key a 2 within 1s" is not so: n1 (cut off): "1"; n2, n3: "2"`,
		},
		"a majority is enough":   {cluster + "isolate n1\nexpect leader other\nput a 2 via n2\nexpect key a 2 on majority", "expect key a 2: after"},
		"some hosts are enough":  {cluster + "isolate n1\nexpect leader other\nput a 2 via n2\nexpect key a 2 on n2,n3", "expect key a 2: after"},
		"another leader":         {cluster + "isolate leader\nexpect leader other", "expect leader other: after"},
		"no other leader":        {cluster + "expect leader other within 1s", `is not so: n1, n2, n3: n`},
		"a restart for nothing":  {cluster + "restart n1", "restart n1 does nothing: n1 runs"},
		"a crash of who is down": {cluster + "crash n1\ncrash n1", "crash n1 does nothing: n1 is down"},
		"a value comes again":    {cluster + "put b 1\nput a 2\nput a 1\nget a value=1", `get a via n1: "1"`},
		"rot under a server":     {cluster + "rot n1", "rot n1 does nothing: n1 runs"},
		"progress of nobody":     {cluster + "progress", "progress does nothing"},
		"a trigger in vain":      {cluster + "when n1 crashes: heal", `not done: 1 of the steps with "when"`},
		"a packet never sent":    {cluster + "lose n1 -> n2 snapshot", "not done: the fault of n1 -> n2 snapshot #1; 0 were sent"},
		"a client agent's word":  {cluster + "agents 1\nexpect members 4 alive on a1", "expect members 4 alive: after"},
		"a check gets its time":  {cluster + "register n1 web\nwait 2s\nturn n1 web critical\nquiet 1s", "not judged: an agent knows how its services are"},
		"no founder":             {"servers 3 expect=0\nexpect leader within 5s", "n1, n2, n3: nobody leads term 0"},
		"a rule is not judged too early": {
			cluster + "isolate n1\nwait 20s\nheal\nquiet 100ms", "not judged: the catalog agrees with gossip: needs quiet 1m0s",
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
			t.Errorf("%s: %v; %q is missing in\n%s", name, err, test.want, lastLines(out.String(), 8))
		}
	}
}

// TestStepSemantics: a server that hands over comes back once it has stopped, and
// a session ends with its node, as in the real API.
func TestStepSemantics(t *testing.T) {
	for name, steps := range map[string]string{
		"a restart waits for the resignation": "servers 3\nexpect leader\nresign n1,n2\nrestart n1,n2\nwait 5s\nexpect members 3 alive\nexpect leader\nexpect agreement\nexpect voters n1,n2,n3\ncrash n3\nput a 1 via n1",
		"a lock does not outlive its node":    "servers 3\nagents 1\nexpect node a1 within 20s\nsession s on=a1\nacquire job s\ncrash a1\nexpect lock job free within 30s",
	} {
		s, err := scenario.Parse(name, steps)
		if err != nil {
			t.Fatal(err)
		}
		if r, err := Play(s, Options{Seed: 1}); err != nil || r.Failure != nil {
			t.Errorf("%s: %v %v", name, err, r.Failure)
		}
	}
}

func TestMisspelledNameIsRejectedBeforeRun(t *testing.T) {
	for step, want := range map[string]string{
		"overlook election safty":            `did you mean "election safety"?`,
		"when n1 leads: lose n1 -> n2 apend": `did you mean "append"?`,
		"clients 1 mix=pot:1":                `"pot:1" is no KIND:WEIGHT`,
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

// TestSuspicionMayOutlastQuietPeriod: among the 21 members of this run, a suspicion that
// began during the faults lasts longer than the 30 s of quiet at the end.
func TestSuspicionMayOutlastQuietPeriod(t *testing.T) {
	if r, err := Play(random.Scenario(random.Catalog, 71), Options{Seed: 71}); err != nil || r.Failure != nil {
		t.Errorf("%v %v", err, r.Failure)
	}
}
