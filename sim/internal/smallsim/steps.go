package smallsim

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"praetor/sim/scenario"
)

const (
	maxServers     = 9
	maxClients     = 100
	maxDrift       = 9_000_000 // parts per million: ten times the normal speed
	minDrift       = -900_000  // a tenth of it
	defaultTimeout = 10 * time.Second
)

// progress holds the rest of a scenario.
type progress struct {
	steps    []scenario.Step // those that have not started
	triggers []*trigger
	done     bool
}

// A step is a scenario step and, if a trigger runs it, the server that fired it.
type step struct {
	scenario.Step
	it *server
}

// A trigger is a "when" step that has not fired yet.
type trigger struct {
	step
	condition scenario.Condition // its Nth counts down
	delay     time.Duration
}

// A verb is a supported kind of step. The scenario parser has checked its syntax.
type verb struct {
	options string // those that are supported here
	run     func(*world, step)
}

var verbs map[string]verb

func init() { // a plain initializer would refer to itself through nextStep
	verbs = map[string]verb{
		"servers": {"expect", func(w *world, st step) { w.addServers(atoi(st.Args[0])) }},
		"network": {"delay jitter loss duplicate tail", (*world).networkStep},
		"cut":     {"oneway", func(w *world, st step) { w.linkStep(st, cut) }},
		"clog":    {"oneway", func(w *world, st step) { w.linkStep(st, clogged) }},
		"isolate": {"", (*world).isolateStep},
		"heal":    {"oneway", func(w *world, st step) { w.linkStep(st, open) }},
		"crash":   {"", each(func(s *server, _ step) { s.crash("power fails") })},
		"restart": {"", each(func(s *server, _ step) { s.start() })},
		"bounce":  {"", each(func(s *server, _ step) { s.crash("power fails"); s.start() })},
		"doom":    {"at", each(func(s *server, _ step) { s.crashPending = true })},
		"wipe":    {"", each((*server).wipe)},
		"clock": {"drift", each(func(s *server, st step) {
			s.clock.setSpeed(s.world.now, 1+float64(atoi(st.Named["drift"]))/1e6)
		})},
		"recover":  {"", (*world).recoverStep},
		"put":      {"via within outcome nowait", (*world).requestStep},
		"get":      {"via within outcome nowait value mode", (*world).requestStep},
		"clients":  {"think", (*world).clientsStep},
		"stop":     {"", func(w *world, _ step) { w.clients.stopped = w.clients.started }},
		"wait":     {"", func(w *world, st step) { w.after(parseDuration(st.Args[0]), w.nextStep) }},
		"expect":   {"within for", (*world).expectStep},
		"when":     {"", (*world).whenStep},
		"overlook": {"", func(w *world, st step) { w.checker.disabled = append(w.checker.disabled, st.words()) }},
	}
}

// Verbs returns the names of the supported steps, sorted.
func Verbs() []string { return slices.Sorted(maps.Keys(verbs)) }

// validate returns an error for the first step that cannot run here.
func validate(s *scenario.Scenario) error {
	if len(s.Steps) == 0 {
		return fmt.Errorf(`%s has no steps; begin with "servers 3"`, s.Name)
	}
	for i, st := range s.Steps {
		err := step{Step: st}.validate()
		if err == nil && (i == 0) != (st.Verb == "servers") {
			err = errors.New(`"servers N" must be the first step, and appear only once`)
		}
		if err != nil {
			return fmt.Errorf("%s, line %d: %q: %w", s.Name, st.Line, st.Text, err)
		}
	}
	return nil
}

func (st step) validate() error {
	v, ok := verbs[st.Verb]
	if !ok {
		return fmt.Errorf(`this step needs "sim run"; the small simulator has only %s`, strings.Join(Verbs(), ", "))
	}
	for _, name := range slices.Sorted(maps.Keys(st.Named)) {
		if !slices.Contains(strings.Fields(v.options), name) {
			return fmt.Errorf(`the option %q needs "sim run"`, name)
		}
	}
	drift := atoi(st.Named["drift"])
	switch {
	case st.Verb == "servers" && (atoi(st.Args[0]) < 1 || atoi(st.Args[0]) > maxServers):
		return fmt.Errorf("the number of servers must be 1 to %d", maxServers)
	case st.Verb == "clients" && atoi(st.Args[0]) > maxClients:
		return fmt.Errorf("the number of clients must be at most %d", maxClients)
	case drift < minDrift || drift > maxDrift:
		return fmt.Errorf("drift must be %d to %d parts per million", minDrift, maxDrift)
	case st.Verb == "put" && st.Args[1] == "":
		return errors.New("the value must not be empty")
	case st.Verb == "doom" && st.Named["at"] != "save":
		return errors.New(`write "doom HOSTS at=save": the power then fails during one of their next disk writes`)
	case st.Verb == "clock" && st.Named["drift"] == "":
		return errors.New("drift=PPM is missing; drift=1000000 makes a clock run twice as fast")
	case st.Verb == "recover" && st.Args[0] != "all":
		return errors.New(`only "recover all" is supported`)
	case st.Verb == "overlook" && !slices.Contains(optional, st.words()):
		return fmt.Errorf("the invariant must be one of: %s", strings.Join(optional, ", "))
	case st.Verb == "expect" && conditions[st.conditionName()] == nil:
		return fmt.Errorf("the condition must be one of: %s", strings.Join(slices.Sorted(maps.Keys(conditions)), ", "))
	case st.Verb == "expect" && st.words() == "leader other":
		return errors.New(`"other" needs "sim run"`)
	case st.Verb == "when":
		return validateTrigger(st.Trap)
	}
	return nil
}

func validateTrigger(t *scenario.Trigger) error {
	events := []scenario.Kind{scenario.Starts, scenario.Crashes, scenario.Leads, scenario.Applies}
	if c := t.Conditions; len(c) != 1 || !slices.Contains(events, c[0].Kind) ||
		c[0].Min > 0 || t.Step.Verb == "servers" {
		return errors.New("a trigger here has one condition: HOST|any starts|crashes|leads|applies [#N]")
	}
	return step{Step: t.Step}.validate()
}

// nextStep runs steps until one blocks. That step calls nextStep when it finishes.
func (w *world) nextStep() {
	for sc := &w.script; w.checker.violation == nil; {
		if len(sc.steps) == 0 {
			sc.done = true
			return
		}
		st := sc.steps[0]
		if st.At > w.now {
			w.queue.Add(st.At, w.nextStep)
			return
		}
		sc.steps = sc.steps[1:]
		w.runStep(step{Step: st})
		if st.Waits() && st.Named["nowait"] == "" {
			return
		}
	}
}

func (w *world) runStep(st step) {
	w.traceStep(st)
	verbs[st.Verb].run(w, st)
}

func (w *world) whenStep(st step) {
	t := &trigger{step: step{Step: st.Trap.Step}, condition: st.Trap.Conditions[0], delay: st.Trap.Delay}
	w.script.triggers = append(w.script.triggers, t)
}

// notify fires the triggers that wait for an event on s.
func (w *world) notify(s *server, event scenario.Kind) {
	for _, t := range w.script.triggers {
		c := &t.condition
		if c.Kind != event || c.Who != "any" && !slices.Contains(w.selectServers(c.Who, nil), s) {
			continue
		}
		if c.Nth--; c.Nth == 0 {
			t.it = s
			w.after(t.delay, func() {
				if slices.Contains(w.script.triggers, t) { // not canceled meanwhile
					w.runStep(t.step)
				}
			})
		}
	}
}

// leader returns the leader with the highest term, or nil if no server claims to lead.
func (w *world) leader() (leader *server) {
	for _, s := range w.servers {
		if s.isLeader() && (leader == nil || s.proc.term > leader.proc.term) {
			leader = s
		}
	}
	return leader
}

// selectServers resolves a comma-separated list of names and roles. A role that no
// server has selects nothing, so that a step is harmless in any state.
func (w *world) selectServers(list string, it *server) (selected []*server) {
	words, leader, followers := strings.Split(list, ","), w.leader(), 0
	for _, s := range w.servers {
		names := []string{"all", "servers", s.name}
		if s == it {
			names = append(names, "it")
		}
		if s == leader {
			names = append(names, "leader")
		} else if s.proc != nil && !s.isLeader() {
			if names = append(names, "followers"); followers == 0 {
				names = append(names, "follower")
			}
			followers++
		}
		if slices.ContainsFunc(words, func(word string) bool { return slices.Contains(names, word) }) {
			selected = append(selected, s)
		}
	}
	return selected
}

// each returns a step that calls do for each server in its first argument.
func each(do func(*server, step)) func(*world, step) {
	return func(w *world, st step) {
		for _, s := range w.selectServers(st.Args[0], st.it) {
			do(s, st)
		}
	}
}

func (s *server) wipe(step) {
	s.crash("power fails")
	s.disk = nil
}

func (w *world) networkStep(st step) {
	percent := func(name string) float64 {
		f, _ := strconv.ParseFloat(strings.TrimSuffix(st.Named[name], "%"), 64) // 0 if absent
		return f / 100
	}
	w.network.quality = quality{
		delay: st.duration("delay", healthy.delay), jitter: st.duration("jitter", healthy.jitter),
		loss: percent("loss"), duplicate: percent("duplicate"), tail: percent("tail"),
	}
}

// linkStep changes the links between two sets of servers, each all by default.
func (w *world) linkStep(st step, state linkState) {
	sides := [2][]*server{w.servers, w.servers}
	for i, list := range st.Args {
		sides[i] = w.selectServers(list, st.it)
	}
	w.setLinks(sides[0], sides[1], state, st.Named["oneway"] != "")
}

func (w *world) isolateStep(st step) {
	inside := w.selectServers(st.Args[0], st.it)
	outside := slices.DeleteFunc(slices.Clone(w.servers), func(s *server) bool { return slices.Contains(inside, s) })
	w.setLinks(inside, outside, cut, false)
}

// recoverStep ends every fault, and restarts the servers that are down.
func (w *world) recoverStep(step) {
	w.script.triggers, w.network.quality = nil, healthy
	w.setLinks(w.servers, w.servers, open, true)
	for _, s := range w.servers {
		s.crashPending = false
		s.clock.setSpeed(w.now, 1)
		s.start()
	}
}

func (w *world) clientsStep(st step) {
	for range atoi(st.Args[0]) {
		w.startClient(max(st.duration("think", 100*time.Millisecond), time.Microsecond))
	}
}

func (st step) words() string { return strings.Join(st.Args, " ") }

func (st step) duration(option string, fallback time.Duration) time.Duration {
	if text, ok := st.Named[option]; ok {
		return parseDuration(text)
	}
	return fallback
}

// parseDuration and atoi convert text that the scenario parser has validated.
func parseDuration(text string) time.Duration {
	d, _ := time.ParseDuration(text)
	return max(d, 0)
}

func atoi(text string) int {
	n, _ := strconv.Atoi(text)
	return n
}
