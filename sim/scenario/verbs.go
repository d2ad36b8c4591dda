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
	usage       string // starts with the verb; see syntax
	description string // empty if the verb is self-explanatory
	mode        stepMode
}

// stepMode specifies whether a step appears in the trace and whether it blocks.
type stepMode uint8

const (
	modeSilent   stepMode = iota // the trace shows only the step's effects
	modeTraced                   // the trace shows the step
	modeBlocking                 // the step blocks, so a trigger cannot run it
)

// Arguments that several steps share.
const (
	linkOptions    = "[delay=D] [jitter=D] [bandwidth=BYTES] [loss|burst|duplicate|reorder|tail|flip|garble|reset=P%]"
	packetArgs     = "HOST -> HOST KIND [#N]"
	serverOptions  = "[expect=N] [bootstrap=1] [snapshot=N] [append=BYTES]"
	clientOptions  = "[via HOST] [dc=DATACENTER] [within D] " + outcomeOptions
	lockOptions    = "[via HOST] [within D] " + outcomeOptions
	outcomeOptions = "[outcome=ok|unmet|refused|unknown|any] [nowait=1]"
	readModeOption = "[mode=default|consistent|stale]"
)

const whenUsage = `when COND[, COND...][, after D]: STEP, where COND is HOST|any|it and one of
    says "TEXT"                              text in its trace
    starts, crashes, stops
    campaigns, votes, leads, steps-down, follows   (again in each new term)
    truncates, appends, commits, applies, snapshots [INDEX]   at least INDEX
  Add #N for the Nth occurrence. Conditions must be met in order.
  when HOST|any says "TEXT" STEP needs no colon
  when TIME: STEP   runs STEP at that time while later steps continue; after
    that, quiet and progress check nothing`

// verbTable lists all verbs, by topic.
var verbTable = []verb{
	// Hosts and their agents.
	{
		"servers N " + serverOptions, "starts servers n1, n2 ..., which bootstrap a cluster once all are up; expect=0: they do not bootstrap",
		modeTraced,
	},
	{
		"server NAME [joins HOSTS] " + serverOptions,
		"starts one server; snapshot: take a snapshot every N entries; append: maximum bytes of entries per message", modeTraced,
	},
	{"agents N [joins HOSTS]", "starts client agents a1, a2 ..., which join the servers", modeTraced},
	{"agent NAME [joins HOSTS]", "starts one client agent", modeTraced},
	{"group N", "the following steps apply to another cluster", modeSilent},
	{"datacenters N [servers=N] [agents=N]",
		"starts dc1, dc2 ..., each a separate cluster: s1.dc1, s2.dc1, s3.dc1 and the client agent a1.dc1", modeTraced},
	{"join HOST HOST", "the first host joins the gossip pool of the second", modeTraced},
	{
		"leave HOSTS [unasked=1]", "the agents leave the cluster; unasked: even if the remaining servers lose their quorum",
		modeTraced,
	},
	{"resign HOSTS", "the servers transfer leadership and stop, as on SIGTERM", modeTraced},
	{"force-leave HOSTS [prune=1]",
		"an operator marks these failed members as left; prune: also removes them from the member lists", modeTraced},
	{"demote HOSTS", "an operator removes the servers from the cluster", modeTraced},
	{"transfer HOST", "an operator transfers leadership to the host", modeTraced},

	// The network.
	{"network " + linkOptions, "sets the quality of all links; bandwidth: bytes per second", modeTraced},
	{"link HOSTS [->] HOSTS " + linkOptions, "sets the quality of the links between these hosts", modeTraced},
	{"topology lan|zones|wan", "assigns hosts round-robin to three zones, which steps can name: isolate zone1",
		modeTraced},
	{"cut HOSTS [->] HOSTS", "partitions the links between these hosts; ->: one direction only", modeTraced},
	{"isolate HOSTS", "partitions the hosts from all others", modeTraced},
	{"firewall DATACENTER [->] DATACENTER drops=gossip|requests|nothing",
		"drops one kind of traffic between two datacenters", modeTraced},
	{"dark DATACENTER", "blocks all traffic in and out; the datacenter keeps running internally", modeTraced},
	{
		"partition halves|ring|bridge [draw=N]",
		"splits all hosts of the group at random, based on the seed and N, which defaults to the line number", modeTraced,
	},
	{"clog HOSTS [->] HOSTS [for D]", "queues all packets and delivers them later", modeTraced},
	{"flap HOSTS [every=D] [for D]", "alternately isolates and heals each host", modeTraced},
	{"heal [HOSTS] [->] [HOSTS]",
		"heals all links and cancels faults that wait for a leader; with hosts: only their links", modeTraced},
	{
		"replay HOSTS [->] HOSTS [rate=P%]",
		"along with that share of Raft's messages, 25% by default, delivers a copy of one from the last 8s; recover ends it", modeTraced,
	},
	{"lose " + packetArgs, "drops the Nth packet of this kind from now on; TCP retransmits it", modeSilent},
	{"double " + packetArgs, "delivers that packet twice; only for gossip", modeSilent},
	{"delay " + packetArgs + " by D", "delivers that packet late", modeSilent},

	// Machines and processes.
	{"crash HOSTS", "cuts the power; unsynced writes may be lost", modeSilent},
	{"kill HOSTS", "kills the agent processes; their writes survive", modeSilent},
	{"restart HOSTS", "starts agents that are down; waits for agents that are resigning", modeSilent},
	{"bounce HOSTS", "kills and immediately restarts the agents", modeTraced},
	{
		"pause HOSTS [for D] [clock=stands|set]",
		"like SIGSTOP; clock=stands: like suspending the machine; set: like stands, and the wall clock is then set", modeTraced,
	},
	{"resume HOSTS", "ends a pause", modeTraced},
	{"bursts D", "servers batch events for up to D (at most 10ms) before acting on them, like an agent under load; used by random runs", modeSilent},
	{"cpu HOSTS cost=D", "each event takes D of CPU time", modeTraced},
	{"clock HOSTS [drift=PPM] [offset=D] [jump=D]", "drift and offset take effect at the next start", modeTraced},
	{
		"timing HOSTS [multiplier=N] [gossip=N] [reap=D]",
		"multiplier: scales Raft's timeouts; gossip: speeds up gossip; both 1 to 10; reap: gossip reaps departed members after D; all take effect at the next start", modeTraced,
	},
	{"binary HOSTS speaks=older|newer|same", "sets the gossip protocol version", modeTraced},
	{"rekey HOSTS N", "switches to gossip key N, so that only hosts with the same key can decrypt their gossip; 0: the original key", modeTraced},
	{"move HOSTS", "gives hosts that are down another address", modeTraced},
	{"replace HOSTS", "gives hosts that are down a new ID and an empty disk", modeTraced},

	// Disks.
	{"disk HOSTS [sync=D] [jitter=D] [fail=sync|none] [crash=lost|torn|kept|any] [eio|full|fsync|stall=P%]",
		"crash: what happens to unsynced writes in a crash", modeTraced},
	{
		"wipe HOSTS [if=out]", "erases the disks of servers that are down; if=out: only if an operator has since removed them",
		modeTraced,
	},
	{"backup HOSTS", "saves a copy of the synced data on their disks", modeTraced},
	{"rewind HOSTS", "rolls back the disks of hosts that are down to their backup", modeTraced},
	{
		"rot HOSTS [at=end|snapshot]",
		"flips a bit on the disks of hosts that are down; at=end: writes garbage after the log instead; at=snapshot: flips a bit in the newest snapshot", modeTraced,
	},
	{"doom HOSTS at=open|save|install|compact", "cuts the power during the server's next such operation", modeTraced},

	// Client requests. With nowait=1 the scenario continues while the request is in
	// flight; a trigger can send only such requests.
	{"put KEY VALUE [size=BYTES] " + clientOptions, "outcome: the expected outcome, ok by default", modeBlocking},
	{"cas KEY VALUE [index=N|last] [size=BYTES] " + clientOptions,
		"puts the value if the key has the index; last: the index in the last response for the key", modeBlocking},
	{"delete KEY " + clientOptions, "", modeBlocking},
	{"delete-cas KEY [index=N|last] " + clientOptions, "deletes the key if it has the index", modeBlocking},
	{"delete-tree PREFIX " + clientOptions, "", modeBlocking},
	{"get KEY " + readModeOption + " [index=N|last] [wait=D] [value=VALUE] " + clientOptions,
		"wait: block until the key is past the index; value: the expected value", modeBlocking},
	{"list PREFIX " + readModeOption + " [index=N|last] [wait=D] [keys=KEYS] " + clientOptions,
		"keys: the expected keys", modeBlocking},
	{"txn PAIR VALUE [index=N|last] [size=BYTES] " + clientOptions,
		"atomically puts PAIR/x, puts PAIR/y if it has the index, and reads both", modeBlocking},
	{"txn-get PAIR " + readModeOption + " [value=VALUE] " + clientOptions,
		"reads both keys of the pair atomically", modeBlocking},
	{"watch KEY [for D] [index=N|last] " + readModeOption + " " + clientOptions,
		"within: the key must change; for: it must not change", modeBlocking},
	{"repeat KEY [via HOST]", "resends the last put of the key, as a proxy might", modeTraced},

	// Sessions and locks.
	{
		"session ID [on=HOST] [ttl=D] [delay=D] [behavior=release|delete] [checks=CHECKS] " + lockOptions,
		"on: the node, n1 by default, which must be in the catalog: expect node n1; checks: serfHealth by default, as in the real API, or none", modeBlocking,
	},
	{"renew SESSION " + lockOptions, "", modeBlocking},
	{"destroy SESSION " + lockOptions, "", modeBlocking},
	{"acquire KEY SESSION [flags=N] " + lockOptions, "", modeBlocking},
	{"release KEY SESSION " + lockOptions, "", modeBlocking},

	// Services, the catalog, DNS and queries.
	{
		"register HOSTS SERVICE [id=ID] [port=N] [tag=TAG] [address=N] [check=http|ttl|none] [every=D] [reap=D] [failures=N] [warnings=N] [successes=N] [weight=N] [meta=VALUE] [notes=TEXT]",
		"registers an instance with their agents; failures, warnings, successes: the thresholds of its check; address: use the host's Nth extra address; every: the interval or TTL; reap: deregister it after being critical for D", modeTraced,
	},
	{"deregister HOSTS ID", "", modeTraced},
	{
		"check HOSTS CHECK [service=ID] [alias=ID]",
		"adds a check to the node or to an instance, or moves it there; the check passes, or mirrors the instance named by alias", modeTraced,
	},
	{"uncheck HOSTS CHECK", "removes a check that the check step added", modeTraced},
	{"turn HOSTS ID passing|warning|critical|silent",
		"sets the result of the instance's check from now on", modeTraced},
	{"maintenance HOSTS [ID] on|off", "sets maintenance mode for a service or for the whole host", modeTraced},
	{"forget HOSTS", "erases the registrations of agents that are down", modeTraced},
	{"catalog-register NODE SERVICE [id=ID] [address=IP] [node-id=ID] [status=passing|warning|critical] [via HOST]",
		"writes to the catalog directly, without an agent", modeTraced},
	{
		"tamper HOSTS [draw=N]", "changes one field of one of their services or checks in the catalog, bypassing their agents",
		modeTraced,
	},
	{"reload HOSTS [services=N]", "the agents reload their configuration files, which now define N services",
		modeTraced},
	{"catalog-deregister NODE [ID] [via HOST]", "", modeTraced},
	{"lookup SERVICE [via HOST] [answers=N] [nowait=1]",
		"sends a DNS query; answers: the expected number of instances", modeBlocking},
	{
		"query NAME SERVICE [session=ID] [failover=DATACENTERS] [via HOST]",
		"stores a prepared query; session: it is deleted with that session; failover: the datacenters to try if there are no local instances", modeTraced,
	},
	{"execute NAME [via HOST] [answers=N|gone] [from=DATACENTER] [draw=N]",
		"executes a prepared query; from: the expected datacenter of the instances", modeBlocking},

	// Workloads.
	{"clients N [via HOSTS] [keys=N] [think=D] [size=BYTES] [mix=KINDS] [stick=1] [dc=DATACENTER|any]",
		"mix: comma-separated KIND:WEIGHT pairs; stick: each client stays with one server", modeTraced},
	{
		"lockers N [keys=N] [think=D] [ttl=D] [delay=D] [strays=N] [cas=1] [flags=1]",
		"clients that acquire locks with sessions; strays: percentage of requests that write or delete a key without its lock; cas: strays also use check-and-set; flags: acquire locks with flags", modeTraced,
	},
	{"services N [names=N] [flip=D]", "runs instances across all hosts; one changes every D on average", modeTraced},
	{
		"users N [think=D] [restores=1]",
		"programs that send random commands of every kind: keys, sessions, the catalog, queries, transactions; restores: they also restore backups, which rules out other clients", modeTraced,
	},
	{
		"history [records=N] [bytes=N] [age=D]",
		"before the servers start: limits the history to N records for each check or key, and N bytes in total; users then also track, revert and purge keys", modeTraced,
	},
	{"flood", "writes 5,000 keys in the users' key space and deletes them in one command", modeTraced},
	{"lookups N [think=D] [queries=1]",
		"applications that look up services through random agents; queries: also use prepared queries", modeTraced},
	{"tokens N [ttl=D] [down=deny|extend-cache]",
		"programs that use tokens through random agents, while an operator creates and revokes them", modeTraced},
	{"stop", "stops all workloads", modeTraced},

	// Operator actions.
	{"restore KEYS [via HOST]", "an operator restores a backup with these keys", modeSilent},
	{"fire NAME [via HOSTS] [draw=N]", "fires a user event on one of the running agents", modeTraced},

	// Recovery and checks.
	{"progress", "the recovered hosts must elect a leader, commit a write and see each other", modeBlocking},
	{"recover HOSTS|quorum [draw=N]",
		"ends the faults of these hosts and of the links among them; all other faults remain", modeTraced},
	{"quiet D", "waits with no client requests, then checks the liveness invariants", modeBlocking},
	{"strict", "as the first step: also checks every message, probe and sync, to catch a bug before it has consequences; used by random runs", modeSilent},
	{"overlook RULE...", "disables an invariant, to see what else a bug breaks", modeTraced},

	// Time.
	{"wait D", "", modeBlocking},
	{"mark NAME", "marks a starting point for random faults; later times are relative to it", modeSilent},
}

// verbs and syntaxes index verbTable by verb name.
var (
	verbs    = map[string]*verb{}
	syntaxes = map[string]*syntax{}
)

func init() {
	// these two have their own syntax
	verbTable = append(verbTable, verb{usage: "expect", mode: modeBlocking}, verb{usage: "when", mode: modeSilent})
	slices.SortFunc(verbTable, func(a, b verb) int { return cmp.Compare(a.name(), b.name()) })
	for i := range verbTable {
		v := &verbTable[i]
		_, rest, _ := strings.Cut(v.usage, " ")
		parsed := parseSyntax(rest)
		verbs[v.name()], syntaxes[v.name()] = v, &parsed
	}
}

// Verbs returns the names of all steps, sorted.
func Verbs() []string { return slices.Sorted(maps.Keys(verbs)) }

func (v *verb) name() string {
	name, _, _ := strings.Cut(v.usage, " ")
	return name
}

// help returns the step's help text, wrapped at 80 characters.
func (v *verb) help() string {
	switch v.usage {
	case "expect":
		return "  " + ExpectUsage() + "\n"
	case "when":
		return "  " + whenUsage + "\n"
	}
	text := wrap("  "+v.usage, "      ")
	if v.description != "" {
		text += wrap("      ("+v.description+")", "      ")
	}
	return text
}

// wrap breaks text at spaces into lines of at most 80 characters and indents all but
// the first. It never breaks inside brackets.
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

// Usage returns the help text of all steps, sorted by name.
func Usage() string {
	var s strings.Builder
	for i := range verbTable {
		s.WriteString(verbTable[i].help())
	}
	return s.String()
}

// UsageOf returns the help text of one step.
func UsageOf(name string) (string, error) {
	v, ok := verbs[name]
	if !ok {
		return "", unknownStep(name)
	}
	return v.help(), nil
}

// synonyms maps words that a user is likely to try to the verbs that they probably mean.
// Some of the words are verbs themselves, with another meaning.
var synonyms = map[string][]string{
	"partition": {"cut", "isolate"}, "split": {"cut"}, "disconnect": {"isolate"}, "reconnect": {"heal"},
	"sleep": {"wait"}, "delay": {"wait"}, "assert": {"expect"},
	"stop": {"kill"}, "start": {"restart"}, "reboot": {"bounce"}, "freeze": {"pause"},
	"set": {"put"}, "write": {"put"}, "read": {"get"}, "lock": {"acquire"}, "unlock": {"release"},
}

// synonymFor returns a synonym of verb that accepts the given arguments, or "".
func synonymFor(verb string, words []string) string {
	for _, other := range synonyms[verb] {
		if _, _, err := syntaxes[other].parse(words); err == nil {
			return other
		}
	}
	return ""
}

func unknownStep(name string) error {
	if others := synonyms[name]; others != nil {
		return fmt.Errorf("there is no step %q, did you mean %q?", name, others[0])
	}
	return fmt.Errorf("there is no step %q%s", name, spelling.DidYouMean(name, Verbs(), nil))
}
