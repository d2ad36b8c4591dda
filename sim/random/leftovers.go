package random

import (
	"fmt"
	"time"

	"praetor/sim/kernel"
)

// leftoverRun generates a run in which every term leaves something behind for the next:
// a long uncommitted tail, writes that have not reached the disk, late votes, or part
// of a snapshot. Appends are short, and the links replay earlier messages throughout.
func (r *randomScenario) leftoverRun(seed uint64) {
	r.servers = pick(r, 3, 3, 5)
	r.serverArgs = fmt.Sprintf(" append=%d", pick(r, 1, 1, 200))
	if r.coinFlip() {
		r.serverArgs += fmt.Sprintf(" snapshot=%d", 4+r.rand.IntN(30))
	}
	r.line("servers %d expect=%d%s", r.servers, r.servers, r.serverArgs)
	r.line("network delay=%dms jitter=%dms", r.rand.IntN(3), 1+r.rand.IntN(10))
	r.line("expect leader within 60s")
	r.line("replay all all rate=%d%%", pick(r, 10, 30, 60))
	r.line("clients 3 keys=3 think=%dms size=%d mix=put:4,get:1,consistent:2,stale:1",
		pick(r, 50, 100), pick(r, 16, 600))
	for t := faultsBegin; t < faultsEnd; {
		switch r.rand.IntN(5) {
		case 0:
			t = r.delayVotes(t)
		case 1:
			t = r.transferWhileCatchingUp(t)
		default:
			t = r.deposeRepeatedly(t)
		}
	}
	r.addTimedLines()
	r.addRecovery(seed)
}

// deposeRepeatedly makes one server leader two or three times in a row. Each time it is
// cut off while it accepts writes, so the next leader truncates a long tail. If its
// disk is slow, that tail is still being written.
func (r *randomScenario) deposeRepeatedly(t time.Duration) time.Duration {
	n := r.randomServer()
	for range 2 + r.rand.IntN(2) {
		r.at(t, "transfer %s", n)
		t += r.randomDuration(100*time.Millisecond, 600*time.Millisecond)
		minority := n
		if r.servers == 5 && r.coinFlip() {
			minority += "," + r.randomServer() // a follower shares the tail
		}
		outage := r.randomDuration(500*time.Millisecond, 1500*time.Millisecond)
		if r.rand.IntN(3) > 0 {
			r.at(t, "disk %s sync=%v", minority, r.randomDuration(outage*2/3, 2*outage))
		}
		if minority == n && r.coinFlip() {
			r.at(t, "clog %s all for %v", n, outage) // unlike a partition, it ends without a retransmission delay
		} else {
			r.at(t, "isolate %s", minority)
		}
		for i := range 4 + r.rand.IntN(20) {
			at := kernel.Uniform(r.rand, t, 400*time.Millisecond)
			r.at(at, "put tail%d %d via %s nowait=1 outcome=any", i%3, len(r.timedLines), n)
		}
		t += outage
		r.at(t, "heal")
		if r.rand.IntN(4) == 0 {
			t += r.randomDuration(10*time.Millisecond, 500*time.Millisecond)
			r.at(t, "%s %s", pick(r, "crash", "kill"), n)
			r.at(t+time.Millisecond, "restart all")
		}
		t += r.randomDuration(100*time.Millisecond, time.Second)
		r.at(t, "disk all sync=200us jitter=300us")
	}
	return t
}

// delayVotes makes several elections in a row time out, so that their votes arrive
// during later ones.
func (r *randomScenario) delayVotes(t time.Duration) time.Duration {
	for i := range 2 + r.rand.IntN(3) {
		r.at(t, "when any campaigns #%d: clog all -> it for %v",
			i+1, r.randomDuration(200*time.Millisecond, time.Second))
	}
	r.at(t, "clog leader -> all for %v", r.randomDuration(400*time.Millisecond, time.Second))
	return t + r.randomDuration(1500*time.Millisecond, 3*time.Second)
}

// transferWhileCatchingUp changes leaders while a follower with a slow disk receives
// the entries or the snapshot that it missed.
func (r *randomScenario) transferWhileCatchingUp(t time.Duration) time.Duration {
	n := r.randomServer()
	r.at(t, "kill %s", n)
	t += r.randomDuration(500*time.Millisecond, 2*time.Second)
	r.at(t, "disk %s sync=%v", n, r.randomDuration(5*time.Millisecond, 200*time.Millisecond))
	r.at(t, "restart all")
	for range 2 + r.rand.IntN(4) {
		t += r.randomDuration(20*time.Millisecond, 300*time.Millisecond)
		r.at(t, "transfer %s", r.randomServer())
	}
	r.at(t, "disk all sync=200us jitter=300us")
	return t + r.randomDuration(100*time.Millisecond, time.Second)
}
