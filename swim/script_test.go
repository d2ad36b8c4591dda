package swim

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"praetor/internal/dev/script"
	"praetor/internal/lib/wire"
)

// TestScripts runs the golden scripts. Each verb is a method of scriptRunner:
//
//	group N [latency= jitter= seed=]     start members n1..nN on hosts 1..N and converge
//	config KEY=VALUE...                  configure members started later; alike=TAG
//	                                     rejects new members with another value of TAG
//	start NAME [host= id= label= inc= tag=k:v,...]
//	join NAME HOST                       join through the member on HOST
//	crash | leave NAME                   stop abruptly | gracefully
//	restart NAME [host= id= also=]       restart a crashed member with no state; also=
//	                                     makes it reachable on a second host
//	force-leave NAME BY, tags NAME k:v,...
//	cut A B, cut-datagrams A B (or hosts), partition A,B|C,D, heal, loss PERCENT
//	slow NAME DURATION, stall NAME blocked= awake=
//	show events|trace|wire [but=NAME]    select the output; but= hides events about NAME
//	run DURATION, until agree DURATION
//	fire NAME EVENT [PAYLOAD] [count=]   fire a user event
//	members NAME, views, stats NAME
//	rtt A B                              print the RTT predicted by the coordinates
//	declared                             print who declared whom dead since the group verb
//	tell NAME, raw NAME                  send NAME the claims or bytes on the next lines
//
// script_rules_test.go has more verbs, which test one member in isolation.
func TestScripts(t *testing.T) {
	script.RunDir(t, "testdata", "*.txt", func(t *testing.T) func(script.Command) string {
		s := &scriptRunner{cluster: newCluster(t, 1), outputMode: "events", lastPing: map[string]sequence{}}
		s.cluster.configure = s.configure
		s.cluster.onSent = s.onSent
		s.cluster.onStep = s.onStep
		s.cluster.onEvent = s.onEvent
		s.cluster.onUserEvent = s.onUserEvent
		return s.run
	})
}

// scriptRunner runs the commands of one script.
type scriptRunner struct {
	cluster      *cluster
	outputMode   string
	hiddenMember string // member whose events are not printed
	lines        []string
	config       script.Command
	downLinks    map[[2]int]bool
	declarations []deathDeclaration
	lastPing     map[string]sequence // by target; see inject
}

func (s *scriptRunner) run(c script.Command) string {
	verbs := map[string]func(script.Command) string{
		"group": s.startCluster, "config": s.doConfig, "start": s.start, "restart": s.start, "join": s.join,
		"crash": s.crash, "leave": s.leave, "force-leave": s.forceLeave, "tags": s.tags,
		"cut": s.cut, "cut-datagrams": s.cut, "partition": s.partition, "heal": s.heal,
		"slow": s.slow, "stall": s.stall, "loss": s.loss, "show": s.doShow, "run": s.doRun, "until": s.until,
		"members": s.members, "views": s.views, "stats": s.stats, "rtt": s.rtt, "tell": s.sendClaims, "raw": s.sendRaw,
		"fire": s.fire, "declared": s.declared, "view": s.view, "fail-probe": s.failProbe,
		"ping": s.ping, "ping-req": s.pingReq, "ack": s.ack, "queued": s.queued,
	}
	handler := verbs[c.Verb]
	if handler == nil {
		return "unknown verb " + c.Verb
	}
	return handler(c)
}

func (s *scriptRunner) startCluster(c script.Command) string {
	n, err := strconv.Atoi(c.Arg(0))
	if err != nil {
		return err.Error()
	}
	*s.cluster = cluster{
		t: s.cluster.t, hosts: map[int]*node{}, rng: s.cluster.rng, configure: s.cluster.configure, onSent: s.cluster.onSent,
		onStep: s.cluster.onStep, onEvent: s.cluster.onEvent, onUserEvent: s.cluster.onUserEvent,
	}
	if c.Has("seed") {
		s.cluster.rng = newCluster(s.cluster.t, uint64(c.Int("seed", 1))).rng
	}
	s.cluster.latency = c.Duration("latency", time.Millisecond)
	s.cluster.jitter = c.Duration("jitter", 0)
	s.cluster.startAll(n)
	if !s.cluster.runUntil(time.Minute, s.cluster.converged) {
		return "the cluster did not converge"
	}
	s.cluster.run(10 * time.Second)
	// Script output and times start here.
	s.lines, s.declarations = nil, nil
	s.cluster.epoch = s.cluster.now
	return ""
}

func (s *scriptRunner) doConfig(c script.Command) string {
	s.config = c
	return ""
}

// configure applies the last config command.
func (s *scriptRunner) configure(cfg *Config) {
	c := s.config
	cfg.ProbeInterval = c.Duration("probe-interval", cfg.ProbeInterval)
	cfg.ProbeTimeout = c.Duration("probe-timeout", cfg.ProbeTimeout)
	cfg.GossipInterval = c.Duration("gossip", cfg.GossipInterval)
	cfg.PushPullInterval = c.Duration("push-pull", cfg.PushPullInterval)
	cfg.ReconnectInterval = c.Duration("reconnect", cfg.ReconnectInterval)
	cfg.ReapAfter = c.Duration("reap", cfg.ReapAfter)
	cfg.ReclaimAfter = c.Duration("reclaim", cfg.ReclaimAfter)
	cfg.IndirectChecks = c.Int("k", cfg.IndirectChecks)
	cfg.Label = c.Named["label"]
	if tag := c.Named["alike"]; tag != "" {
		cfg.Refuse = func(candidates, members []Member) error { return checkSameTag(tag, candidates, members) }
	}
	for _, d := range strings.Split(c.Named["disable"], ",") {
		switch d {
		case "lifeguard":
			cfg.Disable.Health, cfg.Disable.Suspicion, cfg.Disable.Buddy = true, true, true
		case "health":
			cfg.Disable.Health = true
		case "suspicion":
			cfg.Disable.Suspicion = true
		case "buddy":
			cfg.Disable.Buddy = true
		case "stream-probe":
			cfg.Disable.StreamProbe = true
		}
	}
}

// start implements the start and restart verbs.
func (s *scriptRunner) start(c script.Command) string {
	name := c.Arg(0)
	host, id := len(s.cluster.nodes)+1, "id-"+name
	if c.Verb == "restart" {
		old := s.cluster.node(name)
		if old.up {
			return name + " is up"
		}
		host, id = old.host, old.id
	}
	if c.Has("id") {
		id = c.Named["id"]
	}
	n := s.cluster.start(name, id, c.Int("host", host), func(cfg *Config) {
		if c.Has("label") {
			cfg.Label = c.Named["label"]
		}
		cfg.Incarnation = Incarnation(c.Int("inc", 0))
		cfg.Tags = parseTags(c.Named["tag"])
	})
	if c.Has("also") {
		s.cluster.hosts[c.Int("also", 0)] = n
	}
	return ""
}

// checkSameTag implements Config.Refuse. It requires all live members that have the tag
// to have the same value for it.
func checkSameTag(tag string, candidates, members []Member) error {
	for _, n := range candidates {
		for _, m := range members {
			if a, b := n.Tags[tag], m.Tags[tag]; m.State.Live() && a != "" && b != "" && a != b {
				return fmt.Errorf("%s is %s, and %s is %s", n.Name, a, m.Name, b)
			}
		}
	}
	return nil
}

func parseTags(s string) map[string]string {
	if s == "" {
		return nil
	}
	tags := map[string]string{}
	for _, kv := range strings.Split(s, ",") {
		k, v, _ := strings.Cut(kv, ":")
		tags[k] = v
	}
	return tags
}

func formatTags(tags map[string]string) string {
	var pairs []string
	for _, k := range slices.Sorted(maps.Keys(tags)) {
		pairs = append(pairs, k+":"+tags[k])
	}
	return strings.Join(pairs, ",")
}

// join runs a join and returns the output so far, followed by the join's result.
func (s *scriptRunner) join(c script.Command) string {
	n := s.cluster.node(c.Arg(0))
	host, err := strconv.Atoi(c.Arg(1))
	if err != nil {
		return err.Error()
	}
	n.joins = nil
	s.cluster.join(n, host)
	if !s.cluster.runUntil(time.Minute, func() bool { return len(n.joins) > 0 }) {
		return "the join did not complete"
	}
	result := "joined"
	if err := n.joins[0].Err; err != nil {
		result = err.Error()
	}
	return strings.TrimPrefix(s.flush()+"\n"+result, "\n")
}

func (s *scriptRunner) printf(format string, args ...any) {
	s.lines = append(s.lines, fmt.Sprintf("%7.3f  ", (s.cluster.now-s.cluster.epoch).Seconds())+fmt.Sprintf(format, args...))
}

func (s *scriptRunner) flush() string {
	out := strings.Join(s.lines, "\n")
	s.lines = nil
	return out
}

func (s *scriptRunner) onStep(n *node, e TraceEvent) {
	if e.Step == StepFailed {
		s.declarations = append(s.declarations, deathDeclaration{e.Member, n.name})
	}
	if s.outputMode == "trace" && !script.Lab { // in a lab, only behavior counts
		s.printf("%-3s %s", n.name, e.What)
	}
}

func (s *scriptRunner) onEvent(n *node, ev Event) {
	if s.outputMode == "events" && ev.Member.Name != s.hiddenMember {
		s.printf("%-3s %s", n.name, describeEvent(ev))
	}
}

func (s *scriptRunner) onUserEvent(n *node, e UserEvent) {
	if s.outputMode == "events" {
		s.printf("%-3s event %s %q at Lamport time %d", n.name, e.Name, e.Payload, e.Time)
	}
}

// onSent prints a summary of each datagram when "show wire" is active.
func (s *scriptRunner) onSent(from, to netip.AddrPort, b []byte) {
	if s.outputMode != "wire" {
		return
	}
	r := wire.NewReader(b[fixedHeaderSize:])
	r.Bytes(MaxLabel)
	sections, _, err := decodeSections(nil, r)
	if err != nil {
		s.printf("%v", err)
		return
	}
	var summaries []string
	for _, sec := range sections {
		summaries = append(summaries, sec.summary())
	}
	s.printf("%d -> %d  %s", hostOf(from), hostOf(to), strings.Join(summaries, ", "))
}

func (sec section) summary() string {
	switch sec.kind {
	case kindPing:
		return "ping " + string(sec.probe.target)
	case kindAck:
		return "ack"
	case kindNack:
		return "nack"
	case kindPingReq:
		return "ping-req " + string(sec.probe.target)
	case kindEvent:
		return "event " + sec.event.Name
	case kindClock:
		return fmt.Sprint("clock ", sec.clock)
	}
	c := sec.claim
	return fmt.Sprintf("%v %s/%d", c.state, c.Name, c.incarnation)
}
