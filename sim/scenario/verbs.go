package scenario

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"praetor/internal/lib/spelling"
)

// verb describes one kind of step.
type verb struct {
	usage string // begins with the verb; see syntax
	about string // what it does, if its name does not say that
	mode  mode
}

// mode says whether the trace shows a step, and whether the step takes time.
type mode uint8

const (
	quiet mode = iota // not shown: the effects of the step are
	shown             // the trace shows the step
	waits             // the step takes time, so a trigger cannot run it
)

// Arguments that several steps share.
const (
	linkOptions   = "[delay=D] [jitter=D] [bandwidth=BYTES] [loss|burst|duplicate|reorder|tail|flip|garble|reset=P%]"
	packetArgs    = "HOST -> HOST KIND [#N]"
	serverOptions = "[expect=N] [bootstrap=1] [snapshot=N] [append=BYTES]"
	clientOptions = "[via HOST] [dc=DATACENTER] [within D] " + outcome
	lockOptions   = "[via HOST] [within D] " + outcome
	outcome       = "[outcome=ok|unmet|refused|unknown|any] [nowait=1]"
	readMode      = "[mode=default|consistent|stale]"
)

const whenUsage = `when COND[, COND...][, after D]: STEP, where COND is HOST|any|it and one of
    says "TEXT"                              in its trace
    starts, crashes, stops
    stands, votes, leads, yields, follows    (each counts anew in a new term)
    truncates, appends, commits, applies, snapshots [INDEX]   at least so far
  and #N for the Nth time; conditions are waited for one after the other.
  when HOST|any says "TEXT" STEP does without the colon
  when TIME: STEP   at this time of the run, while the next steps go on; after
    it, quiet and progress judge nothing`

// table lists all verbs, by topic.
var table = []verb{
	// Hosts, and the agents on them.
	{"servers N " + serverOptions, "servers n1, n2 ..., which form a cluster once all of them are there; expect=0: they do not", shown},
	{"server NAME [joins HOSTS] " + serverOptions, "snapshot: take one after N entries; append: the most bytes of entries in a message", shown},
	{"agents N [joins HOSTS]", "client agents a1, a2 ...; they join the servers", shown},
	{"agent NAME [joins HOSTS]", "starts one client agent", shown},
	{"group N", "the next steps are about another cluster", quiet},
	{"datacenters N [servers=N] [agents=N]", "dc1, dc2 ..., each a cluster of its own: s1.dc1, s2.dc1, s3.dc1 and the client agent a1.dc1", shown},
	{"join HOST HOST", "the first host joins the gossip pool of the second", shown},
	{"leave HOSTS [unasked=1]", "the agents leave the cluster; unasked: even if the others then lack a quorum", shown},
	{"resign HOSTS", "the servers hand over and stop, as at SIGTERM", shown},
	{"force-leave HOSTS [prune=1]", "an operator declares that these failed members have left; prune: and takes them off the lists", shown},
	{"demote HOSTS", "an operator takes the servers out of the cluster", shown},
	{"transfer HOST", "an operator hands the leadership to it", shown},

	// The network.
	{"network " + linkOptions, "sets the quality of all links; bandwidth: bytes a second", shown},
	{"link HOSTS [->] HOSTS " + linkOptions, "sets the quality of the links between these hosts", shown},
	{"topology lan|zones|wan", "hosts take turns in three sites, which steps name: isolate zone1", shown},
	{"cut HOSTS [->] HOSTS", "cuts the links between these hosts; ->: one direction only", shown},
	{"isolate HOSTS", "cuts them off from all others", shown},
	{"firewall DATACENTER [->] DATACENTER drops=gossip|requests|nothing", "drops one kind of traffic between two datacenters", shown},
	{"dark DATACENTER", "nothing goes in or out; within it all goes on", shown},
	{"partition halves|ring|bridge [draw=N]", "all hosts of the group, drawn from the seed and N, or else the number of the line", shown},
	{"clog HOSTS [->] HOSTS [for D]", "holds all packets back, and then delivers them", shown},
	{"flap HOSTS [every=D] [for D]", "each is cut off, and healed, in turn", shown},
	{"heal [HOSTS] [->] [HOSTS]", "heals all links and cancels faults that wait for a leader; with hosts: only their links", shown},
	{"lose " + packetArgs, "loses the Nth packet of this kind from now; TCP sends it again", quiet},
	{"double " + packetArgs, "delivers that packet twice; only for gossip", quiet},
	{"delay " + packetArgs + " by D", "delivers that packet late", quiet},

	// Machines and processes.
	{"crash HOSTS", "the power fails; what was not synced may be lost", quiet},
	{"kill HOSTS", "ends the agents; what they wrote stays", quiet},
	{"restart HOSTS", "starts agents that are down; it waits for those that resign", quiet},
	{"bounce HOSTS", "kill, and restart at once", shown},
	{"pause HOSTS [for D] [clock=stands|set]", "as SIGSTOP does; clock=stands: as suspending a machine does; set: ... and then somebody sets its wall clock", shown},
	{"resume HOSTS", "ends a pause", shown},
	{"bursts D", "servers handle the events of up to D (at most 10ms) before they act on them, as a loaded agent does; random runs do that", quiet},
	{"cpu HOSTS cost=D", "each event takes so long", shown},
	{"clock HOSTS [drift=PPM] [offset=D] [jump=D]", "drift and offset: from the next start on", shown},
	{"timing HOSTS [multiplier=N] [gossip=N] [reap=D]", "N times the times of Raft, and gossip N times as fast, 1 to 10; reap: gossip forgets who is gone for so long; all from the next start on", shown},
	{"binary HOSTS speaks=older|newer|same", "a version of the gossip protocol", shown},
	{"rekey HOSTS N", "their gossip has another key, so that only those who have it too understand it; 0: the first", shown},
	{"move HOSTS", "gives hosts that are down another address", shown},
	{"replace HOSTS", "gives hosts that are down a new ID and an empty disk", shown},

	// Disks.
	{"disk HOSTS [sync=D] [jitter=D] [fail=sync|none] [crash=lost|torn|kept|any] [eio|full|fsync|stall=P%]", "crash: what one leaves of what was not synced", shown},
	{"wipe HOSTS [if=out]", "empties the disks of servers that are down; if=out: only if an operator has removed them since", shown},
	{"backup HOSTS", "keeps a copy of what is synced on their disks", shown},
	{"rewind HOSTS", "sets the disks of hosts that are down back to their backup", shown},
	{"rot HOSTS [at=end|snapshot]", "that are down: a bit of the disk changes; at=end: garbage is behind the log; at=snapshot: the bit is in the newest snapshot", shown},
	{"doom HOSTS at=open|save|install|compact", "power fails while its server does that next", shown},

	// Requests of a client. With nowait=1 the scenario goes on while the
	// request is under way; a trap can make only such requests.
	{"put KEY VALUE [size=BYTES] " + clientOptions, "outcome: what must come of it; else ok", waits},
	{"cas KEY VALUE [index=N|last] [size=BYTES] " + clientOptions, "put, if the key is at the index; last: the index in the last answer about it", waits},
	{"delete KEY " + clientOptions, "", waits},
	{"delete-cas KEY [index=N|last] " + clientOptions, "delete, if the key is at the index", waits},
	{"delete-tree PREFIX " + clientOptions, "", waits},
	{"get KEY " + readMode + " [index=N|last] [wait=D] [value=VALUE] " + clientOptions, "wait: until it is past the index; value: what it must find", waits},
	{"list PREFIX " + readMode + " [index=N|last] [wait=D] [keys=KEYS] " + clientOptions, "keys: what it must find", waits},
	{"txn PAIR VALUE [index=N|last] [size=BYTES] " + clientOptions, "put PAIR/x, put PAIR/y if it is at the index, and read both: all of it or nothing", waits},
	{"txn-get PAIR " + readMode + " [value=VALUE] " + clientOptions, "reads both keys of the pair at once", waits},
	{"watch KEY [for D] [index=N|last] " + readMode + " " + clientOptions, "within: it must change; for: it must not", waits},
	{"repeat KEY [via HOST]", "sends the last put of the key again, as a proxy may", shown},

	// Sessions and locks.
	{"session ID [on=HOST] [ttl=D] [delay=D] [behavior=release|delete] [checks=CHECKS] " + lockOptions, "on: n1 if not said, which the catalog must have: expect node n1; checks: serfHealth if not said, as in the real API, or none", waits},
	{"renew SESSION " + lockOptions, "", waits},
	{"destroy SESSION " + lockOptions, "", waits},
	{"acquire KEY SESSION [flags=N] " + lockOptions, "", waits},
	{"release KEY SESSION " + lockOptions, "", waits},

	// Services, the catalog, DNS and queries.
	{"register HOSTS SERVICE [id=ID] [port=N] [tag=TAG] [address=N] [check=http|ttl|none] [every=D] [reap=D] [failures=N] [warnings=N] [successes=N] [weight=N] [meta=VALUE] [notes=TEXT]", "registers an instance with their agents; failures, warnings, successes: the thresholds of its check; address: it has the Nth extra address of its host; every: the interval or TTL; reap: deregister it when it is critical for so long", shown},
	{"deregister HOSTS ID", "", shown},
	{"check HOSTS CHECK [service=ID] [alias=ID]", "adds a check to the node or to an instance, or moves it there; it passes, or follows the instance that alias names", shown},
	{"uncheck HOSTS CHECK", "removes such a check", shown},
	{"turn HOSTS ID passing|warning|critical|silent", "what the check finds from now on", shown},
	{"maintenance HOSTS [ID] on|off", "of a service, or of the whole host", shown},
	{"forget HOSTS", "agents that are down lose what was registered with them", shown},
	{"catalog-register NODE SERVICE [id=ID] [address=IP] [node-id=ID] [status=passing|warning|critical] [via HOST]", "writes to the catalog directly, without an agent", shown},
	{"tamper HOSTS [draw=N]", "changes one field of one of their services or checks in the catalog, without their agents", shown},
	{"reload HOSTS [services=N]", "their agents read their files again, which now define so many services", shown},
	{"catalog-deregister NODE [ID] [via HOST]", "", shown},
	{"lookup SERVICE [via HOST] [answers=N] [nowait=1]", "asks DNS; answers: how many instances it must find", waits},
	{"query NAME SERVICE [session=ID] [failover=DATACENTERS] [via HOST]", "stores a prepared query; it ends with the session; without instances here it asks the other datacenters", shown},
	{"execute NAME [via HOST] [answers=N|gone] [from=DATACENTER] [draw=N]", "a prepared query; from: where the instances are", waits},

	// Workloads.
	{"clients N [via HOSTS] [keys=N] [think=D] [size=BYTES] [mix=KINDS] [stick=1] [dc=DATACENTER|any]", "mix: KIND:WEIGHT, with commas between; stick: each stays with one server", shown},
	{"lockers N [keys=N] [think=D] [ttl=D] [delay=D] [strays=N] [cas=1] [flags=1]", "clients with sessions, who take locks; of a hundred requests, strays write or delete their keys without one; cas: strays use check-and-set, too; flags: locks are taken with flags", shown},
	{"services N [names=N] [flip=D]", "on all hosts; one changes every D in the mean", shown},
	{"users N [think=D] [restores=1]", "programs that send random commands of every kind: keys, sessions, the catalog, queries, transactions; restores: they also restore backups, so use no other clients then", shown},
	{"flood", "writes 5,000 keys among those of the users, and deletes them at once", shown},
	{"lookups N [think=D] [queries=1]", "apps that look services up, each at any agent; with prepared queries, too", shown},
	{"tokens N [ttl=D] [down=deny|extend-cache]", "programs that use tokens at any agent, while an operator makes and revokes them", shown},
	{"stop", "ends all workloads", shown},

	// An operator.
	{"restore KEYS [via HOST]", "an operator restores a backup with these keys", quiet},
	{"fire NAME [via HOSTS] [draw=N]", "a user event, at one of the agents that run", shown},

	// What must come of it.
	{"progress", "the recovered hosts must elect a leader, commit a write and see each other", waits},
	{"recover HOSTS|quorum [draw=N]", "ends the faults of these hosts and of the links among them; all others stay", shown},
	{"quiet D", "no client asks for anything; after that, what must come true in the end is judged", waits},
	{"strict", "as the first step: also judges each message, probe and sync, which finds a bug before it does harm; random runs do that", quiet},
	{"overlook RULE...", "switches a rule off, to see what else a bug breaks", shown},

	// Time.
	{"wait D", "", waits},
	{"mark NAME", "a start for random faults; from here on times count anew", quiet},
}

// verbs and syntaxes have them by name.
var (
	verbs    = map[string]*verb{}
	syntaxes = map[string]*syntax{}
)

func init() {
	table = append(table, verb{usage: "expect", mode: waits}, verb{usage: "when", mode: quiet}) // which have a syntax of their own
	slices.SortFunc(table, func(a, b verb) int { return cmp.Compare(a.name(), b.name()) })
	for i := range table {
		v := &table[i]
		_, rest, _ := strings.Cut(v.usage, " ")
		words := parseSyntax(rest)
		verbs[v.name()], syntaxes[v.name()] = v, &words
	}
}

// Verbs returns the names of all steps, sorted.
func Verbs() []string { return slices.Sorted(maps.Keys(verbs)) }

func (v *verb) name() string {
	name, _, _ := strings.Cut(v.usage, " ")
	return name
}

// help explains the step, in lines of at most 80 characters.
func (v *verb) help() string {
	switch v.usage {
	case "expect":
		return "  " + ExpectUsage() + "\n"
	case "when":
		return "  " + whenUsage + "\n"
	}
	text := wrap("  "+v.usage, "      ")
	if v.about != "" {
		text += wrap("      ("+v.about+")", "      ")
	}
	return text
}

// wrap breaks a text at spaces into lines of at most 80 characters, all but the
// first indented. What is in brackets stays together.
func wrap(text, indent string) string {
	const width = 80
	var s strings.Builder
	for len(text) > width {
		breakAt := 0
		for i := len(indent) + 1; i <= width; i++ {
			if text[i] == ' ' && strings.Count(text[:i], "[") == strings.Count(text[:i], "]") {
				breakAt = i
			}
		}
		if breakAt == 0 {
			break
		}
		s.WriteString(text[:breakAt] + "\n")
		text = indent + text[breakAt+1:]
	}
	return s.String() + text + "\n"
}

// Usage explains all steps, sorted.
func Usage() string {
	var s strings.Builder
	for i := range table {
		s.WriteString(table[i].help())
	}
	return s.String()
}

// UsageOf explains one step.
func UsageOf(name string) (string, error) {
	v, ok := verbs[name]
	if !ok {
		return "", unknownStep(name)
	}
	return v.help(), nil
}

func unknownStep(name string) error {
	return fmt.Errorf("there is no step %q%s", name, spelling.DidYouMean(name, Verbs(), nil))
}
