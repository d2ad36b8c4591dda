package faulttest

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
	"time"

	"praetor/internal/dev/testdepth"
)

// TestBusySite applies single failures to clusters whose client agents hold many
// aged blocking queries. With -v, it prints what each failure cost.
func TestBusySite(t *testing.T) {
	busy := layout{Servers: []int{3}, Encryption: "key", ExtraClients: 1}
	large := layout{Servers: []int{3}, Encryption: "key", ExtraClients: testdepth.Pick(0, 98, 198)}
	secure := layout{
		Servers: []int{3, 3}, Encryption: "certificates", DownPolicy: "extend-cache", CopyTokens: true,
		WANDelay: 5 * time.Millisecond, ExtraClients: testdepth.Pick(0, 2, 17),
	}
	for i, c := range []struct {
		name     string
		layout   layout
		watchers int    // for each client agent
		only     string // the names of the failures contain this, unless -fault is set
	}{
		{"few agents", busy, testdepth.Pick(24, 150, 150), ""},
		{"many agents", large, 20, "kill"},
		{"two datacenters with ACLs", secure, 60, testdepth.Pick("", "the leader", "")},
	} {
		for seed := *fromFlag; seed < *fromFlag+cmp.Or(*seedsFlag, 1); seed++ {
			t.Run(fmt.Sprint(c.name, "/seed=", seed), func(t *testing.T) {
				if i > 0 {
					testdepth.SkipIfShort(t, "the site is large")
				}
				only := cmp.Or(*faultFlag, c.only)
				inject := func(in *incident) { surviveAll(in, c.watchers, only) }
				r := simulateAlone(t, seed, c.layout, fault{name: c.name, inject: inject})
				if r.failure != nil {
					t.Fatal(r.failureReport(t, fmt.Sprintf("-from %d -fault %q", seed, only)))
				}
				t.Log("\n" + strings.Join(r.schedule, "\n"))
			})
		}
	}
}

// A siteFailure is a single failure, or a procedure, that a site's users must not notice.
// Servers that inject leaves stopped stay down until the watchers have been woken.
type siteFailure struct {
	name   string
	victim role
	inject func(*trial)
}

// A role is what the server with the most blocking queries is when a trial begins.
type role int

const (
	anyRole role = iota
	asFollower
	asLeader
)

var serverFailures = []siteFailure{
	{"stop a follower", asFollower, (*trial).stop},
	{"stop the leader", asLeader, (*trial).stop},
	{"restart all servers twice", anyRole, (*trial).restartTwice},
	{"kill a follower", asFollower, (*trial).kill},
	{"kill the leader", asLeader, (*trial).kill},
	{"power off a follower", asFollower, (*trial).cutPower},
	{"power off the leader", asLeader, (*trial).cutPower},
	{"pause a follower", asFollower, (*trial).pause},
	{"pause the leader", asLeader, (*trial).pause},
	{"partition the leader from all agents", asLeader, (*trial).isolate},
	{"partition the leader from its peers", asLeader, (*trial).depose},
	{"transfer leadership", asLeader, (*trial).transfer},
	{"have no leader", asLeader, (*trial).suspendQuorum},
	{"kill a server during an election", asFollower, (*trial).killDuringElection},
}

var massFailure = siteFailure{"kill most client agents", anyRole, (*trial).killMostClients}

// surviveAll applies the failures whose names contain substr, in random order.
func surviveAll(in *incident, watchers int, substr string) {
	s := newSite(in, watchers)
	for _, f := range shuffled(s.rng, serverFailures) {
		if strings.Contains(f.name, substr) {
			s.survive(f, pick(s.rng, s.dcs[0], s.dcs[0], s.dcs[len(s.dcs)-1]))
		}
	}
	if strings.Contains(massFailure.name, substr) {
		s.survive(massFailure, s.dcs[0])
	}
}

// failUnderWatchers is a small version of TestBusySite for any layout.
func failUnderWatchers(in *incident) {
	s := newSite(in, 40)
	for _, f := range shuffled(s.rng, serverFailures)[:3] {
		s.survive(f, s.dcs[0])
	}
}
