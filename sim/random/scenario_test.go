package random

import (
	"strings"
	"testing"

	"praetor/sim/scenario"
	"praetor/sim/world"
)

// TestEverySequenceAndKindIsDrawn: in two thousand seeds each focus comes to all
// that it is made of.
func TestEverySequenceAndKindIsDrawn(t *testing.T) {
	texts := map[Focus]string{}
	for f := range Focuses {
		var all strings.Builder
		for seed := range uint64(2000) {
			all.WriteString(Scenario(Focus(f), seed).Text)
		}
		texts[Focus(f)] = all.String()
	}
	for _, word := range []string{
		"bursts ", "crash", "kill", "isolate", "-> n", "fail=sync", "drift=", "snapshot=", "append=1\n", "loss=", "duplicate=",
		"joins all", "leave", "resign", "any leads", "any votes", "any appends", "any snapshots", "any starts",
		"restart longest", "mark a-learner-catches-up", "mark a-follower-needs-a-snapshot", "restores snapshot", "uses the configuration", "keys=1 think=5ms", "isolate leader,n", "agents ", "services ", "lookups ", "lockers ",
		"wipe n", "at=install", "wait 17m", "catalog-register tea", "servers 4 expect=3", "mix=txn", "fire e1", "queries=1", "keys=12", "mix=stale-watch", "clog all -> it", "wait 240s",
		"partition ring", "clog", "pause leader", "cpu", "bounce", "burst=", "reorder=", "tail=", "flip=", "garble=", "reset=", "bandwidth=",
		"users ", "restores=1", "flood", "tamper ", "reload ", "prune=1", "reap=", "expect voters", "at 20m", "datacenters 3", "tokens ",
	} {
		if !strings.Contains(texts[All], word) {
			t.Errorf("no random scenario has %q", word)
		}
	}
	for f, word := range map[Focus]string{SWIM: "restart all\nquiet 30s", Catalog: "agents ", KV: "pre-vote? by", Raft: "any votes"} {
		if !strings.Contains(texts[f], word) {
			t.Errorf("no random scenario aimed at %s has %q", f, word)
		}
	}
	for _, word := range []string{"address=", "tag=", "alias=", "uncheck", "maintenance a1 e", "at=snapshot", "servers 5", "at 29m"} {
		if !strings.Contains(texts[Long], word) {
			t.Errorf("no long run has %q", word)
		}
	}
	if strings.Contains(texts[Raft], "agents") {
		t.Error("a scenario aimed at raft has agents")
	}
}

// TestRunsFromAMarkComeToAnEnd: what a scenario leaves at its mark recovers.
func TestRunsFromAMarkComeToAnEnd(t *testing.T) {
	for _, so := range situations() {
		s, err := scenario.Parse("marked", "strict\n"+strings.Join(so.lines, "\n")+"\nat 1s crash leader\nat 5s recover quorum\nprogress\nrecover all\nprogress\nquiet 30s")
		if err != nil {
			t.Fatal(err)
		}
		if r, err := world.Play(s, world.Options{Seed: 2}); err != nil || r.Failure != nil {
			t.Errorf("%s: %v %v", so.name, err, r.Failure)
		}
	}
}
