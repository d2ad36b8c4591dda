package smallsim

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"praetor/internal/smallraft"
	"praetor/sim/kernel"
	"praetor/sim/scenario"
	"praetor/sim/story"
)

// tickInterval is the time between ticks, on the server's own clock.
const tickInterval = 10 * time.Millisecond

// maxEffects limits what a node may do in one call, so that an endless loop is reported
// before it exhausts the memory.
const maxEffects = 1_000_000

// A server is a simulated machine. It outlives the processes that run on it.
type server struct {
	world        *world
	id           int
	name         string
	rand         *rand.Rand
	clock        clock
	disk         any
	crashPending bool     // the power will fail during one of the next calls of Save
	proc         *process // nil while the machine is down
}

// A clock runs at a multiple of the speed of virtual time.
type clock struct {
	speed         float64
	since, showed time.Duration // when the speed was set, and the clock's reading then
}

func (c clock) read(now time.Duration) time.Duration {
	return c.showed + time.Duration(float64(now-c.since)*c.speed)
}

func (c *clock) setSpeed(now time.Duration, speed float64) {
	*c = clock{speed: speed, since: now, showed: c.read(now)}
}

// A process runs a Node from a start to the next crash. It implements smallraft.Host.
type process struct {
	*server
	node    smallraft.Node
	role    smallraft.Role
	term    int
	machine stateMachine

	// The node's calls take effect in order once it returns, so that the simulator
	// never calls the node from inside one of its own calls.
	effects   []func()
	sent      bool // a message during the current call
	lostPower bool // in the middle of the current call; later effects are dropped
}

func (w *world) addServers(n int) {
	for id := 1; id <= n; id++ {
		name := fmt.Sprint("n", id)
		w.servers = append(w.servers, &server{
			world: w, id: id, name: name, rand: kernel.Stream(w.Seed, name), clock: clock{speed: 1},
		})
	}
	w.initNetwork()
	w.initTrace()
	for _, s := range w.servers {
		s.start()
	}
}

// start starts a process, unless one is running.
func (s *server) start() {
	if s.proc != nil {
		return
	}
	w := s.world
	p := &process{server: s, machine: newStateMachine()}
	s.proc = p
	w.traceStart(s)
	p.call(func() {
		if p.node = w.New(s.id, len(w.servers), p); p.node == nil {
			panic("New returned nil")
		}
	})
	w.after(kernel.Uniform(s.rand, 0, tickInterval), p.tick)
	w.notify(s, scenario.Starts)
}

// crash cuts the power. Only the disk survives.
func (s *server) crash(text string) {
	if s.proc == nil {
		return
	}
	s.proc = nil
	s.world.traceEvent(s, story.Crash, story.About{}, "crash: %s", text)
	s.world.notify(s, scenario.Crashes)
}

func (s *server) isLeader() bool { return s.proc != nil && s.proc.role == smallraft.Leader }

func (p *process) tick() {
	if p.proc != p {
		return
	}
	p.call(func() { p.node.Tick() })
	p.world.after(time.Duration(float64(tickInterval)/p.clock.speed), p.tick)
}

// call runs one of the node's methods, and then performs its effects.
func (p *process) call(method func()) {
	if p.world.checker.violation != nil {
		return
	}
	role, term, panicked := p.protect(method)
	if panicked != "" {
		p.world.violate(noPanic, story.Violation{Hosts: []int{p.id - 1}, Detail: panicked})
		return
	}
	if !p.lostPower {
		p.observe(role, term)
	}
	effects := p.effects
	p.effects, p.sent = nil, false
	for _, do := range effects {
		do()
	}
	if p.lostPower {
		p.crash("power fails during Save, before the write is durable")
	}
}

// protect calls method and returns the node's status, or a description of its panic.
func (p *process) protect(method func()) (role smallraft.Role, term int, panicked string) {
	defer func() {
		if r := recover(); r != nil {
			panicked = fmt.Sprintf("%s panics: %v%s", p.name, r, panicFrames())
		}
	}()
	method()
	if role, term = p.node.Status(); role < smallraft.Follower || role > smallraft.Leader {
		panic(fmt.Sprintf("Status returned the unknown role %d", int(role)))
	}
	p.inspect()
	return role, term, ""
}

// observe handles a change of role or term.
func (p *process) observe(role smallraft.Role, term int) {
	w, oldRole, oldTerm := p.world, p.role, p.term
	p.role, p.term = role, term
	about := story.About{Term: uint64(term)}
	switch {
	case role == oldRole && term == oldTerm:
	case role == smallraft.Leader:
		w.traceEvent(p.server, story.Lead, about, "becomes leader in term %d", term)
		w.checkElection(p.server, term)
		w.notify(p.server, scenario.Leads)
	case role == smallraft.Candidate:
		w.traceEvent(p.server, story.Campaign, about, "becomes candidate in term %d", term)
	case oldRole == smallraft.Leader:
		w.traceEvent(p.server, story.StepDown, about, "steps down in term %d", term)
	default:
		w.detail(p.server, story.Follow, about, "is a follower in term %d", term)
	}
	w.traceLog(p.server)
}

func (p *process) later(effect func()) {
	if len(p.effects) == maxEffects {
		panic(fmt.Sprintf("more than %d calls to the host without returning; look for an endless loop", maxEffects))
	}
	if !p.lostPower {
		p.effects = append(p.effects, effect)
	}
}

// Now implements smallraft.Host.
func (p *process) Now() time.Duration { return p.clock.read(p.world.now) }

// Random implements smallraft.Host.
func (p *process) Random(low, high time.Duration) time.Duration {
	return kernel.Uniform(p.rand, low, high-low)
}

// Send implements smallraft.Host.
func (p *process) Send(to int, message any) {
	if n := len(p.world.servers); to < 1 || to > n {
		panic(fmt.Sprintf("Send to server %d, but the servers are numbered 1 to %d", to, n))
	}
	message, p.sent = clone(message), true
	p.later(func() { p.world.send(p.server, p.world.servers[to-1], message) })
}

// Save implements smallraft.Host.
func (p *process) Save(state any) {
	// A crash matters most between telling the world something and saving it.
	if p.crashPending && (p.sent || p.rand.IntN(2) == 0) {
		p.crashPending, p.lostPower = false, true
	}
	if p.lostPower {
		return
	}
	state = clone(state)
	p.disk = state
	p.later(func() { p.world.traceSave(p.server, state) })
}

// Load implements smallraft.Host.
func (p *process) Load() any { return clone(p.disk) }

// Apply implements smallraft.Host.
func (p *process) Apply(command string) { p.later(func() { p.world.apply(p, command) }) }

// Logf implements smallraft.Host.
func (p *process) Logf(format string, args ...any) {
	if p.world.tracing() && !p.lostPower { // at once, in case a panic follows
		p.world.traceEvent(p.server, story.Logged, story.About{}, "%s", strings.TrimSpace(fmt.Sprintf(format, args...)))
	}
}
