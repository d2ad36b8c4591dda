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
func TestScripts(t *testing.T) {
	script.RunDir(t, "testdata", "*.txt", func(t *testing.T) func(script.Command) string {
		s := &scriptRunner{g: newCluster(t, 1), show: "events"}
		s.g.conf = s.configure
		s.g.onSent = s.onSent
		s.g.onStep = s.onStep
		s.g.onEvent = s.onEvent
		s.g.onUserEvent = s.onUserEvent
		return s.run
	})
}

// scriptRunner runs the commands of one script.
type scriptRunner struct {
	g            *cluster
	show         string
	hidden       string // member whose events are not printed
	lines        []string
	config       script.Command
	downLinks    map[[2]int]bool
	declarations []deathDeclaration
}

func (s *scriptRunner) run(c script.Command) string {
	verbs := map[string]func(script.Command) string{
		"group": s.startCluster, "config": s.doConfig, "start": s.start, "restart": s.start, "join": s.join,
		"crash": s.crash, "leave": s.leave, "force-leave": s.forceLeave, "tags": s.tags,
		"cut": s.cut, "cut-datagrams": s.cut, "partition": s.partition, "heal": s.heal,
		"slow": s.slow, "stall": s.stall, "loss": s.loss, "show": s.doShow, "run": s.doRun, "until": s.until,
		"members": s.members, "views": s.views, "stats": s.stats, "rtt": s.rtt, "tell": s.sendClaims, "raw": s.sendRaw,
		"fire": s.fire, "declared": s.declared,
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
	*s.g = cluster{t: s.g.t, hosts: map[int]*node{}, rng: s.g.rng, conf: s.g.conf, onSent: s.g.onSent, onStep: s.g.onStep, onEvent: s.g.onEvent, onUserEvent: s.g.onUserEvent}
	if c.Has("seed") {
		s.g.rng = newCluster(s.g.t, uint64(c.Int("seed", 1))).rng
	}
	s.g.latency = c.Duration("latency", time.Millisecond)
	s.g.jitter = c.Duration("jitter", 0)
	s.g.startAll(n)
	if !s.g.runUntil(time.Minute, s.g.converged) {
		return "the cluster did not converge"
	}
	s.g.run(10 * time.Second)
	// Script output and times start here.
	s.lines, s.declarations = nil, nil
	s.g.epoch = s.g.now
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
		cfg.Refuse = func(newcomers, members []Member) error { return checkSameTag(tag, newcomers, members) }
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
	host, id := len(s.g.nodes)+1, "id-"+name
	if c.Verb == "restart" {
		old := s.g.node(name)
		if old.up {
			return name + " is up"
		}
		host, id = old.host, old.id
	}
	if c.Has("id") {
		id = c.Named["id"]
	}
	n := s.g.start(name, id, c.Int("host", host), func(cfg *Config) {
		if c.Has("label") {
			cfg.Label = c.Named["label"]
		}
		cfg.Incarnation = Incarnation(c.Int("inc", 0))
		cfg.Tags = parseTags(c.Named["tag"])
	})
	if c.Has("also") {
		s.g.hosts[c.Int("also", 0)] = n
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
	var b []string
	for _, k := range slices.Sorted(maps.Keys(tags)) {
		b = append(b, k+":"+tags[k])
	}
	return strings.Join(b, ",")
}

// join starts a join and prints its result.
func (s *scriptRunner) join(c script.Command) string {
	n := s.g.node(c.Arg(0))
	host, err := strconv.Atoi(c.Arg(1))
	if err != nil {
		return err.Error()
	}
	n.joins = nil
	s.g.join(n, host)
	if !s.g.runUntil(time.Minute, func() bool { return len(n.joins) > 0 }) {
		return "the join did not complete"
	}
	result := "joined"
	if err := n.joins[0].Err; err != nil {
		result = err.Error()
	}
	return strings.TrimPrefix(s.flush()+"\n"+result, "\n")
}

func (s *scriptRunner) printf(format string, args ...any) {
	s.lines = append(s.lines, fmt.Sprintf("%7.3f  ", (s.g.now-s.g.epoch).Seconds())+fmt.Sprintf(format, args...))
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
	if s.show == "trace" {
		s.printf("%-3s %s", n.name, e.What)
	}
}

func (s *scriptRunner) onEvent(n *node, ev Event) {
	if s.show == "events" && ev.Member.Name != s.hidden {
		s.printf("%-3s %s", n.name, describe(ev))
	}
}

func (s *scriptRunner) onUserEvent(n *node, e UserEvent) {
	if s.show == "events" {
		s.printf("%-3s event %s %q at Lamport time %d", n.name, e.Name, e.Payload, e.Time)
	}
}

// onSent prints a summary of each datagram when "show wire" is active.
func (s *scriptRunner) onSent(from, to netip.AddrPort, b []byte) {
	if s.show != "wire" {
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
