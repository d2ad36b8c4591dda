package server

import (
	"reflect"
	"slices"
	"testing"
	"time"
	"unsafe"
)

// eachField calls f with the path and a settable value of every field of the struct v, and of
// the structs within it.
func eachField(v reflect.Value, path string, f func(path string, field reflect.Value)) {
	for i := range v.NumField() {
		field, name := v.Field(i), path+v.Type().Field(i).Name
		if field = reflect.NewAt(field.Type(), unsafe.Pointer(field.UnsafeAddr())).Elem(); field.Kind() == reflect.Struct {
			eachField(field, name+".", f)
		} else {
			f(name, field)
		}
	}
}

// soil gives a field a value that no reset produces.
func soil(_ string, v reflect.Value) {
	switch v.Kind() {
	case reflect.Bool:
		v.SetBool(true)
	case reflect.String:
		v.SetString("left over")
	case reflect.Map:
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(reflect.Zero(v.Type().Key()), reflect.Zero(v.Type().Elem()))
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
	default:
		v.Set(reflect.ValueOf(77).Convert(v.Type()))
	}
}

// expectSurvivors resets a used and a fresh object, and checks in which fields they still differ.
func expectSurvivors[T any](t *testing.T, fresh *T, reset func(*T), want ...string) {
	t.Helper()
	used := new(T)
	eachField(reflect.ValueOf(used).Elem(), "", soil)
	reset(used)
	reset(fresh)
	values := map[string]any{}
	eachField(reflect.ValueOf(fresh).Elem(), "", func(path string, v reflect.Value) { values[path] = v.Interface() })
	var got []string
	eachField(reflect.ValueOf(used).Elem(), "", func(path string, v reflect.Value) {
		if !reflect.DeepEqual(v.Interface(), values[path]) {
			got = append(got, path)
		}
	})
	if !slices.Equal(got, want) {
		t.Errorf("the fields of %T that survive an election are\n%v, want\n%v", fresh, got, want)
	}
}

// A server that is elected again keeps only what does not depend on its earlier term.
func TestElectionResetsLeaderState(t *testing.T) {
	const now = time.Hour
	tasks := newLeaderTasks()
	expectSurvivors(t, &tasks, func(d *leaderTasks) { d.reset(now) },
		"addrs", "dirty", "reaped", "deferred", "rejected", "indexSamples", "nextSample", // true on any server
		"restore.upload", "restore.backup", "restore.since", "nextAgeCheck",
		"timers.heap", "timers.bySession", "timers.expiring", // see runLeaderTasks
		"timers.sweepSize", "timers.maxBatch", "timers.minSweep",
		"isolation.lastTransfer", "autopilotState.pendingSince")
	if !tasks.serversChanged || tasks.nextFullReconcile != now || tasks.nextHealthCheck != now || tasks.isolation.lastPacketAt != now {
		t.Errorf("a new leader does not start its tasks at once: %+v", tasks)
	}
	expectSurvivors(t, new(divergence), func(d *divergence) { d.startLeading(now) },
		"hashes.hashing", "log.leader", "log.index", "state.leader", "state.index", "compared", "unproven", "stopped")
	sound := divergence{hashes: stateCheck{completedRound: true}}
	if sound.startLeading(now); sound.hashes != (stateCheck{completedRound: true, nextAt: now + stateCheckInterval}) {
		t.Errorf("a leader with a verified state starts with %+v", sound.hashes)
	}
}

// A leader that is elected again without another leader in between also starts afresh.
func TestReelectedLeaderForgetsItsTerm(t *testing.T) {
	g := newGroup(t, 1, withExpect(1))
	l := g.leader()
	l.tasks.unknownSince["gone"], l.tasks.pending["gone"] = 1, pendingChange{index: 1000}
	l.raft.StepDown(g.now)
	g.drain()
	if g.leader(); len(l.tasks.unknownSince)+len(l.tasks.pending) > 0 {
		t.Errorf("the leader remembers %v and %v", l.tasks.unknownSince, l.tasks.pending)
	}
}
