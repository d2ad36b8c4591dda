package localcatalog

import (
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"praetor/catalog"
)

// busiestTenth runs the agents of a cluster through an outage that fails all their calls.
// All of them are told of its end at once, through notify. It returns the most agents that
// made their next call within one tenth of a second, and the longest delay.
func busiestTenth(agents int, outage time.Duration,
	notify func(*State, time.Duration)) (peak int, slowest time.Duration) {
	const start = 2 * time.Minute
	load := map[time.Duration]int{}
	for i := range agents {
		s := New(0, Config{Node: catalog.Node{Node: "n"}, Rand: rand.New(rand.NewPCG(1, uint64(i)))})
		s.SetClusterSize(agents)
		now := time.Duration(0)
		for ; now < start+outage; now = max(now, s.Deadline()) {
			var err error
			if now >= start {
				err = errors.New("no server")
			}
			for _, c := range s.Effects(now).Calls {
				s.FetchDone(now, c.ID, View{}, err) // each ignores the other kind of call
				s.WriteDone(now, c.ID, err)
			}
		}
		notify(s, start+outage)
		delay := max(s.Deadline()-start-outage, 0)
		load[delay/(time.Second/10)]++
		slowest = max(slowest, delay)
	}
	return slices.Max(slices.Collect(maps.Values(load))), slowest
}

func TestAgentsDoNotSyncTogetherAfterOutage(t *testing.T) {
	for name, notify := range map[string]func(*State, time.Duration){
		"a leader is elected": func(*State, time.Duration) {},
		"the servers return":  (*State).Resync,
		"a partition heals":   func(s *State, now time.Duration) { s.SyncSoon(now, RejoinSyncWindow) },
	} {
		for _, agents := range []int{100, 1000} {
			for _, outage := range []time.Duration{5 * time.Second, 3 * time.Minute} {
				if peak, _ := busiestTenth(agents, outage, notify); peak > 40 {
					t.Errorf("%s after %v: %d of %d agents sync within 100 ms, want at most 40",
						name, outage, peak, agents)
				}
			}
		}
	}
}

func TestResyncShortensBackoff(t *testing.T) {
	if _, slowest := busiestTenth(100, 10*time.Minute, (*State).Resync); slowest > resyncWindow {
		t.Errorf("the last agent syncs after %v, want at most %v", slowest, resyncWindow)
	}
}
