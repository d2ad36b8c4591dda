package random

import (
	"fmt"
	"time"
)

// longRun generates a run of 5 to 30 minutes, long enough for slow timers to fire:
// services are reaped, tombstones are dropped, and agents do many full syncs. Faults
// occur one at a time with calm periods between them, so the invariants with time
// limits apply. Throughout the run, an operator edits services and checks.
func (r *randomScenario) longRun() {
	r.servers, r.agents = pick(r, 3, 3, 5), 2+r.rand.IntN(4)
	r.line("servers %d snapshot=%d", r.servers, 50+r.rand.IntN(300))
	r.line("agents %d", r.agents)
	r.line("expect leader")
	r.line("clients 2 keys=%d think=2s", pick(r, 3, 12))
	r.line("clients 1 keys=40 think=20s mix=put:3,delete:3,delete-tree:1,list:2,stale-watch:1")
	r.line("lockers 3 keys=2 think=3s ttl=15s delay=5s strays=10 flags=1 cas=1")
	r.line("services 4 names=2 flip=30s")
	r.line("lookups 1 think=3s queries=1")
	r.line("users 1 think=10s")
	o := &operator{randomScenario: r, now: time.Second, minEditInterval: 2 * time.Second, registered: map[string]bool{}}
	for end := r.randomDuration(5*time.Minute, 30*time.Minute); o.now < end; {
		o.addEdits(r.randomDuration(5*time.Second, 30*time.Second), "")
		o.addOutage(3 * time.Minute)
		o.addEdits(min(end-o.now, pick(r, 20*time.Second, 4*time.Minute)), "")
	}
	if n := r.randomServer(); r.coinFlip() {
		r.line("kill %s", n)
		r.line("rot %s at=snapshot", n)
		r.line("restart %s", n)
	}
	r.line("recover all")
	r.line("progress")
	r.line("quiet 150s")
}

// editRun generates a one-minute run in which an operator continuously changes services
// and checks, the catalog is modified without the agents' knowledge, and hosts fail one
// at a time.
func (r *randomScenario) editRun() {
	r.servers, r.agents = 3, 2
	r.line("servers 3 snapshot=%d", 20+r.rand.IntN(100))
	r.line("agents 2")
	r.line("network delay=%dms jitter=%dms", r.rand.IntN(10), 1+r.rand.IntN(40))
	r.line("expect members 5 alive within 90s")
	r.line("lookups 1 think=1s queries=1")
	o := &operator{
		randomScenario: r, now: 10 * time.Second, minEditInterval: 100 * time.Millisecond,
		editsCatalog: true, registered: map[string]bool{},
	}
	for o.now < time.Minute {
		o.addEdits(r.randomDuration(2*time.Second, 10*time.Second), "")
		o.addOutage(20 * time.Second)
	}
	r.line("recover all")
	r.line("progress")
	r.line("quiet 150s")
}

// operator generates the steps of a long run in time order.
type operator struct {
	*randomScenario
	now             time.Duration
	minEditInterval time.Duration // minimum interval between edits that do not overlap
	editsCatalog    bool
	registered      map[string]bool // by host and instance ID, as in "a1 e2"
}

// addOutage adds one fault and its recovery. Edits continue during the fault.
func (o *operator) addOutage(maxDuration time.Duration) {
	host := pick(o.randomScenario, "a1", "a2", o.randomServer(), o.randomServer())
	duration := o.randomDuration(2*time.Second, maxDuration)
	if o.coinFlip() {
		o.line("%s %s", pick(o.randomScenario, "crash", "kill"), host)
		o.addEdits(duration, host)
		o.line("restart %s", host)
		return
	}
	if o.rand.IntN(3) == 0 {
		o.line("pause %s for 8s", host)
		o.addEdits(8*time.Second, host)
		return
	}
	o.line("isolate %s", pick(o.randomScenario, host, "leader"))
	o.addEdits(duration, "")
	o.line("heal")
}

// addEdits adds edits for the given duration, on any agent except the one that is down.
// Half of the edits happen while the previous one is still being synced to the catalog.
func (o *operator) addEdits(duration time.Duration, down string) {
	host := "a1"
	for end := o.now + duration; o.now < end; {
		o.now += time.Millisecond
		if o.coinFlip() {
			o.now += o.randomDuration(o.minEditInterval, 10*o.minEditInterval).Round(time.Millisecond)
			host = pick(o.randomScenario, "a1", "a1", "a2", "n1")
		}
		if host != down {
			o.line("at %v %s", o.now, o.randomEdit(host))
		}
	}
}

// randomEdit returns one random edit. It uses few IDs, names and addresses, so that edits
// collide.
func (o *operator) randomEdit(host string) string {
	r := o.randomScenario
	id, check := pick(r, "e1", "e2", "e3"), pick(r, "x1", "x2")
	instance := host + " " + id
	switch choice := r.rand.IntN(12); {
	case choice < 2 || !o.registered[instance]:
		o.registered[instance] = true
		return fmt.Sprintf("register %s id=%s %s",
			host+" "+pick(r, "web", "web", "web", "db"), id, o.randomDefinition(id))
	case choice == 10:
		return fmt.Sprintf("reload %s services=%d", host, r.rand.IntN(3))
	case choice == 11 && o.editsCatalog:
		return "tamper " + host
	case choice == 2:
		o.registered[instance] = false
		return "deregister " + instance
	case choice == 3:
		return "maintenance " + pick(r, instance, host) + pick(r, " on", " off", " off")
	case choice < 6:
		return "turn " + instance + pick(r, " passing", " passing", " warning", " critical", " critical", " silent")
	case choice == 6:
		return fmt.Sprintf("check %s %s%s", host, check, pick(r, "", " service="+id, " service="+id))
	case choice == 7:
		return fmt.Sprintf("check %s %s service=%s alias=%s", host, check, id, pick(r, "e1", "e2", "e3"))
	}
	return fmt.Sprintf("uncheck %s %s", host, check)
}

// randomDefinition returns random options for an instance. The ID determines the health
// check. At most one other option is set, so two definitions usually differ in a single
// field.
func (o *operator) randomDefinition(id string) string {
	check := map[string]string{
		"e1": "every=2s", "e2": "every=1s failures=3 warnings=2 successes=2", "e3": "check=ttl every=4s",
	}[id]
	return check + pick(o.randomScenario,
		"", "", "", " tag=blue", " tag=green", " address=1", " address=2", " meta=2", " weight=5", " notes=new")
}
