package faulttest

import (
	"testing"
	"time"
)

// seconds returns a span. A negative end means forever.
func seconds(from, to float64) span {
	s := span{time.Duration(from * float64(time.Second)), time.Duration(to * float64(time.Second))}
	if to < 0 {
		s.to = forever
	}
	return s
}

// exampleWrites has a write that failed, version 3, and a removal.
var exampleWrites = []write{
	{absent, seconds(0, 0)}, {1, seconds(10, 11)}, {2, seconds(20, 21)}, {3, seconds(30, -1)},
	{4, seconds(40, 41)}, {absent, seconds(50, 51)}, {6, seconds(60, 61)},
}

func invariantOf(v *violation) invariant {
	if v == nil {
		return ""
	}
	return v.invariant
}

func TestJudgeResult(t *testing.T) {
	all := spans{seconds(0, 100)}
	for _, c := range []struct {
		name         string
		at           float64
		version      int
		linearizable bool
		age          time.Duration
		reader       reader
		rewinds      spans
		want         invariant
	}{
		{name: "current", at: 15, version: 1, linearizable: true},
		{name: "old during a write", at: 20.5, version: 1, linearizable: true},
		{name: "new during a write", at: 20.5, version: 2, linearizable: true},
		{name: "old after a write", at: 21.5, version: 1, linearizable: true, want: linearizable},
		{name: "from the future", at: 15, version: 2, want: linearizable},
		{name: "a failed write has no effect", at: 39, version: 2, linearizable: true},
		{name: "a failed write takes effect late", at: 70, version: 3, linearizable: true},
		{name: "removed", at: 55, version: absent, linearizable: true},
		{name: "absent between removals", at: 45, version: absent, linearizable: true, want: linearizable},
		{name: "slightly stale", at: 22.5, version: 1, age: forever},
		{name: "too stale", at: 24, version: 1, age: forever, want: boundedLag},
		{name: "stale in trouble", at: 29, version: 1, age: 8 * time.Second, reader: reader{troubled: all}},
		{
			name: "stale after the trouble", at: 29, version: 1, age: forever,
			reader: reader{troubled: spans{seconds(0, 26)}}, want: boundedLag,
		},
		{name: "age too low", at: 29, version: 1, age: 6 * time.Second, reader: reader{troubled: all}, want: boundedStale},
		{name: "age too low on a slow network", at: 29, version: 1, reader: reader{troubled: all, delayed: all}},
		{name: "restored", at: 48, version: 1, linearizable: true, rewinds: spans{seconds(42, 45)}},
		{name: "restored and replaced", at: 55, version: 1, rewinds: spans{seconds(42, 45)}, want: boundedLag},
		{name: "not restored yet", at: 29, version: 1, rewinds: spans{seconds(42, 45)}, want: boundedLag},
		{name: "during a recovery", at: 29, version: 1, reader: reader{resets: all}},
	} {
		s := &sighting{span: seconds(c.at, c.at), version: c.version, linearizable: c.linearizable, age: c.age}
		if v := judgeSighting(s, ledger{exampleWrites, c.rewinds}, c.reader); invariantOf(v) != c.want {
			t.Errorf("%s: got %v, want %q", c.name, v, c.want)
		}
	}
}

func TestJudgeWait(t *testing.T) {
	held := &sighting{span: seconds(12, 12), version: 1, index: 100}
	for _, c := range []struct {
		name     string
		s        sighting // sent at 12 s
		troubled spans
		want     invariant
	}{
		{"prompt", sighting{span: seconds(12, 22), version: 2, index: 200}, nil, ""},
		{"late", sighting{span: seconds(12, 24), version: 2, index: 200}, nil, wakesPromptly},
		{"fails late", sighting{span: seconds(12, 24), failed: true}, nil, wakesPromptly},
		{"late in trouble", sighting{span: seconds(12, 29), version: 2, index: 200}, spans{seconds(22, 28)}, ""},
		{"late after trouble", sighting{span: seconds(12, 29), version: 2, index: 200}, spans{seconds(15, 26)}, wakesPromptly},
		{"late before trouble", sighting{span: seconds(12, 29), version: 2, index: 200}, spans{seconds(24, 40)}, wakesPromptly},
		{"expires", sighting{span: seconds(12, 17), version: 1, index: 100}, nil, ""},
		{"early", sighting{span: seconds(12, 14), version: 1, index: 100}, nil, documented},
		{"goes back", sighting{span: seconds(12, 12), index: 50}, spans{seconds(0, 40)}, monotonic},
		{"expires on a lagging server", sighting{span: seconds(12, 17), index: 50}, spans{seconds(0, 40)}, ""},
	} {
		c.s.previous, c.s.wait, c.s.age = held, 5*time.Second, forever
		if v := judgeSighting(&c.s, ledger{writes: exampleWrites}, reader{troubled: c.troubled}); invariantOf(v) != c.want {
			t.Errorf("%s: got %v, want %q", c.name, v, c.want)
		}
	}
}

func TestJudgeIndexes(t *testing.T) {
	first := &sighting{span: seconds(45, 45), version: 4, index: 400}
	for _, c := range []struct {
		name    string
		version int
		index   uint64
		rewinds spans
		want    invariant
	}{
		{"the same result", 4, 400, nil, ""},
		{"only the index changed", 4, 450, nil, ""},
		{"a lagging server", 2, 200, nil, ""},
		{"removed", absent, 500, nil, ""},
		{"removed at the same index", absent, 400, nil, monotonic},
		{"an old version at a new index", 2, 450, nil, monotonic},
		{"a new version at an old index", 6, 300, nil, monotonic},
		{"a failed write takes effect late", 3, 450, nil, ""},
		{"restored", 2, 450, spans{seconds(62, 65)}, ""},
	} {
		second := &sighting{span: seconds(70, 70), version: c.version, index: c.index}
		if v := judgeIndexes([]*sighting{first, second}, ledger{exampleWrites, c.rewinds}); invariantOf(v) != c.want {
			t.Errorf("%s: got %v, want %q", c.name, v, c.want)
		}
	}
}

func TestJudgeStatuses(t *testing.T) {
	words := map[rune]string{'p': "passing", 'w': "warning", 'c': "critical", '-': ""}
	early, late := spans{seconds(90, 200)}, spans{seconds(108, 200)}
	for _, c := range []struct {
		name     string
		up       bool
		statuses string // every 4 s, from 1 s into the phase
		owner    checkOwner
		wrong    bool
	}{
		{"goes down", false, "ppwcccc", checkOwner{}, false},
		{"comes up", true, "cccpppp", checkOwner{}, false},
		{"goes down late", false, "ppppccc", checkOwner{}, true},
		{"comes up late", true, "ccccppp", checkOwner{}, true},
		{"goes missing", true, "pppp-pp", checkOwner{}, true},
		{"late in trouble", false, "ppppppp", checkOwner{troubled: late}, false},
		{"relapses", false, "cpccccc", checkOwner{}, true},
		{"relapses in trouble", false, "pcccpcc", checkOwner{troubled: late}, true},
		{"relapses on a slow network", false, "pcccpcc", checkOwner{troubled: late, unreliable: late}, false},
		{"catches up with the previous phase", false, "ccpcccc", checkOwner{troubled: early}, false},
		{"relapses long into the trouble", false, "ccccccp", checkOwner{troubled: early}, true},
		{"fails for no reason", true, "pcppppp", checkOwner{}, true},
		{"restarts", true, "ppppcpp", checkOwner{troubled: late}, false},
		{"restored", false, "ccccppp", checkOwner{rewinds: spans{seconds(114, 116)}}, false},
	} {
		var sightings []statusSighting
		for i, letter := range c.statuses {
			at := float64(101 + 4*i)
			sightings = append(sightings, statusSighting{seconds(at, at), words[letter]})
		}
		if problem := judgeStatuses(sightings, phase{seconds(100, 140), c.up}, c.owner); (problem != "") != c.wrong {
			t.Errorf("%s: got %q, want a problem: %t", c.name, problem, c.wrong)
		}
	}
}
