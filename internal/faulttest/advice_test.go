package faulttest

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"time"
)

const (
	// adviceDelay is how long the operator waits for a running agent to serve before
	// following its advice.
	adviceDelay = 20 * time.Second
	// refusalTimeout is how long agents may refuse to serve without offering new advice.
	// It covers a few of gossip's attempts to reconnect to a failed member.
	refusalTimeout = 2 * time.Minute
)

// A refusal is one message from an agent that does not serve.
type refusal struct {
	agent *node
	text  string
}

// A remedy is a form of advice that the operator understands. follow receives the
// pattern's submatches.
type remedy struct {
	pattern *regexp.Regexp
	follow  func(in *incident, r refusal, args []string)
}

var (
	memberName = regexp.MustCompile(`\b([cs]\d\dn?|guest\d+)\b`)
	memberID   = regexp.MustCompile(`\b[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}\b`) // stands in for a name that gossip lacks
	dataPath   = regexp.MustCompile(`/\S+/data\b[\w./-]*`)
)

// remedies is the vocabulary of advice. If a message offers several, the first applies.
var remedies = []remedy{
	{regexp.MustCompile(`drill, stop (guest\d+)`), stopDrillMember},
	{regexp.MustCompile(`run 'rm (-r )?([^']+)'`), func(in *incident, _ refusal, args []string) {
		in.removePath(args[1], args[0] != "")
	}},
	{regexp.MustCompile(`run 'praetor operator raft recover -data-dir=([^' ]+)'`), func(in *incident, _ refusal, args []string) {
		n, _ := in.ownerOf(args[0])
		in.whileStopped(n, func() { in.recoverAsSoleVoter(n) })
	}},
	{regexp.MustCompile(`restart it with '([\w.]+) = ([^']+)'(?: and '([\w.]+) = ([^']+)')?`), restartWithSettings},
	{regexp.MustCompile(`run '(praetor force-leave [^']+)' on this server`), forceLeaveOnNewServer},
	{regexp.MustCompile(`wipe (?:the|its) data directory`), func(in *incident, r refusal, _ []string) {
		in.whileStopped(r.agent, r.agent.wipe)
	}},
}

// restoreService is what an operator does after a mistake: perhaps restart the given
// agents, and then follow their advice.
func (in *incident) restoreService(agents ...*node) {
	if in.rng.IntN(4) == 0 {
		in.powerOff(running(agents)...)
	}
	in.start(agents...)
	in.followAdvice(agents...)
}

// followAdvice does exactly what the agents advise, one step at a time, until they all
// serve. It never follows the same advice from one agent twice.
func (in *incident) followAdvice(agents ...*node) {
	in.followAdviceUntil(func(u *user) *response {
		if r := u.send("PUT", "kv/ready", ""); r.status != 200 {
			return r
		}
		return u.send("GET", "kv/ready?consistent", nil)
	}, agents)
}

// followAdviceUntil is like followAdvice. An agent serves once probe returns status 200.
func (in *incident) followAdviceUntil(probe func(*user) *response, agents []*node) {
	in = &incident{user: in.asserting(adviceWorks).withoutThinkTime(), operator: in.operator}
	followed := map[refusal]bool{}
	follow := func(r refusal) bool {
		for _, remedy := range remedies {
			match := remedy.pattern.FindStringSubmatch(r.text)
			if match == nil || followed[refusal{r.agent, match[0]}] {
				continue
			}
			if !memberName.MatchString(r.text) && !memberID.MatchString(r.text) && !dataPath.MatchString(r.text) {
				in.failf("%s names no member or file: %s", r.agent, r.text)
			}
			in.logAction("  follow the advice of %s: %s", r.agent, r.text)
			followed[refusal{r.agent, match[0]}] = true
			remedy.follow(in, r, match[1:])
			return true
		}
		return false
	}
	for since := time.Now(); ; in.sleep(time.Second) {
		refusals := in.refusals(probe, agents)
		if len(refusals) == 0 {
			return
		}
		for _, r := range refusals {
			if (!r.agent.isRunning() || time.Since(since) > adviceDelay) && follow(r) {
				since = time.Now()
				break
			}
		}
		if time.Since(since) > refusalTimeout {
			in.failf("%s does not serve after the operator followed %d pieces of advice, and offers no other: %s",
				refusals[0].agent, len(followed), refusals[0].text)
		}
	}
}

// refusals returns the messages of the agents that do not serve: first the errors with
// which they exited, then their responses, and then their warnings, newest first.
func (in *incident) refusals(probe func(*user) *response, agents []*node) []refusal {
	responses := make([]*response, len(agents))
	in.concurrently(len(agents), func(u *user, i int) { responses[i] = probe(u.viaAgent(agents[i])) })
	in.sleep(0) // if the run has ended, some responses are missing
	var exits, errors, warnings []refusal
	for i, n := range agents {
		if !n.isRunning() {
			text, _ := n.exitError.Load().(string)
			exits = append(exits, refusal{n, text})
		} else if responses[i].status != 200 {
			errors = append(errors, refusal{n, responses[i].body})
			for _, text := range slices.Backward(in.warningsOf(n.name)) {
				warnings = append(warnings, refusal{n, text})
			}
		}
	}
	return slices.Concat(exits, errors, warnings)
}

// start starts those of the agents that are not running.
func (in *incident) start(agents ...*node) {
	if stopped := without(agents, running(agents)...); len(stopped) > 0 {
		in.logAction("  start %v", stopped)
		for _, n := range stopped {
			n.start()
		}
	}
}

func (in *incident) whileStopped(n *node, change func()) {
	n.stop()
	change()
	n.start()
}

// set changes one configuration key, such as "acl.enabled", for the agent's next start.
func (n *node) set(key string, value any) {
	block, names := n.config, strings.Split(key, ".")
	for _, name := range names[:len(names)-1] {
		if block[name] == nil {
			block[name] = object{}
		}
		block = block[name].(object)
	}
	block[names[len(names)-1]] = value
}

// ownerOf returns the node whose data directory contains path, and the path relative to
// that directory.
func (in *incident) ownerOf(path string) (*node, string) {
	for _, n := range slices.Concat(in.nodes, in.operator.guests) {
		if name, ok := strings.CutPrefix(path, n.config["data_dir"].(string)); ok {
			return n, strings.Trim(name, "/")
		}
	}
	in.failf("the advice refers to %q, which is in no agent's data directory", path)
	return nil, ""
}

// removePath runs rm, or rm -r, while the agent that owns path is stopped.
func (in *incident) removePath(path string, recursive bool) {
	n, name := in.ownerOf(path)
	in.whileStopped(n, func() {
		if !recursive && !slices.Contains(n.listData(), name) {
			in.failf("rm %s: not a file", path)
		}
		if err := n.removeData(name); err != nil {
			in.failf("rm %s: %v", path, err)
		}
	})
}

func stopDrillMember(in *incident, _ refusal, args []string) {
	for _, n := range in.operator.guests {
		if n.name == args[0] {
			n.stop()
		}
	}
}

func forceLeaveOnNewServer(in *incident, r refusal, args []string) {
	u := in.viaAgent(r.agent)
	if in.hasACLs() {
		if u = u.withToken("recover-" + r.agent.name); !r.agent.hasRecoveryToken() {
			in.whileStopped(r.agent, func() { r.agent.set("acl.tokens.agent_recovery", u.secret) })
		}
	}
	for _, name := range memberName.FindAllString(args[0], -1) {
		u.within(time.Minute, func() { u.send("PUT", "agent/force-leave/"+name, nil).wantOK() })
	}
}

// restartWithSettings restarts the agent with the keys and values that alternate in args.
func restartWithSettings(in *incident, r refusal, args []string) {
	in.whileStopped(r.agent, func() {
		for ; len(args) > 0 && args[0] != ""; args = args[2:] {
			var value any = args[1]
			json.Unmarshal([]byte(args[1]), &value) // a bare word remains a string
			r.agent.set(args[0], value)
		}
	})
}
