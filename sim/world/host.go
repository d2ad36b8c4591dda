package world

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"net/netip"
	"slices"
	"time"

	"praetor/internal/roster"
	"praetor/internal/server"
	"praetor/raft"
	"praetor/sim/check"
	"praetor/sim/disk"
	"praetor/sim/fault"
	"praetor/sim/kernel"
	"praetor/sim/scenario"
	"praetor/swim"
)

var ruleStarts = check.NewRule("a server starts after any crash", "praetor, recovery",
	"The log on a disk that lost power, but is not damaged, is recovered without help.")

// The ports of the real agent.
const (
	portServer = 8300
	portGossip = 8301
	portWAN    = 8302 // for the gossip between datacenters
)

// host is a machine: everything that survives a crash of the agent on it. The
// agent is a server or a client agent.
type host struct {
	hostFaults

	world  *world
	num    int // from 0; the address is 10.0.0.num+1
	name   string
	id     raft.NodeID
	gossip netip.AddrPort
	group  int // servers of one group form a cluster
	pool   int // hosts of one pool must see each other in gossip
	spec   spec
	links  []*link // to each host, by number; nil until used

	disk             *disk.Disk
	backup           *disk.Disk // an older copy, or nil
	storage          storageProfile
	faults           diskFaults
	recoveryRand     *rand.Rand             // see rehearse
	proc             *process               // nil while the agent is down
	generation       int                    // how often the agent was started
	left             bool                   // its agent has left; only a step starts it again
	returnedAt       time.Duration          // when it last came back after it had left
	moves            int                    // how often its address changed
	moveCause        *injection             // the step that changed it last, or nil
	idChanges        int                    // how often it got a new ID
	timing           timing                 // of its server's elections and its gossip
	load             cpuLoad                // on its CPU
	known            []*host                // the hosts that its agent last saw alive
	wanPeers         []*host                // the servers of other datacenters that it joins or last saw alive
	lastStatus       *server.Status         // the status of its server when that stopped
	saved            registrations          // services and checks that its agent saved
	ownCluster       roster.ClusterIdentity // the cluster that its client agent remembers
	apps             []*app                 // that run on it, in the order in which they started
	changedAt        time.Duration          // when its agent last started or stopped
	impairedAt       time.Duration          // when recordImpairment last found it in trouble
	leaving          bool                   // it was told to leave
	autoRestart      bool                   // the faults are over: if an earlier one still stops it, restart it
	resigning        bool                   // it was told to resign, and still runs
	restartPending   bool                   // a step restarts it once it has resigned
	demoted          bool                   // an operator removed it from the cluster
	removedWhileDown bool                   // it was down when an operator removed it, and still is

	inMaintenance map[string]bool // services in maintenance; "" stands for the whole host
	rand          *rand.Rand
	stoppedAt     time.Duration // when its agent last stopped
}

// spec is how the agent on a host is configured.
type spec struct {
	client    bool // a client agent, not a server
	expect    int
	bootstrap bool
	snapshot  int     // take one after so many entries; 0: the server's default
	append    int     // most bytes of entries in one message; 0: the server's default
	joins     []*host // the hosts that it asks for the members when it starts
}

// storageProfile describes the speed of a disk.
type storageProfile struct {
	sync, jitter time.Duration // a sync takes from sync to sync+jitter
	rand         *rand.Rand
	slow         *injection // the step that made it slow, or nil
}

// The speed of a good disk.
const (
	healthySync   = 200 * time.Microsecond
	healthyJitter = 300 * time.Microsecond
)

// addHost adds a host on which no agent runs yet.
func (w *world) addHost(name string, s spec) *host {
	n := len(w.hosts)
	h := &host{
		world: w, num: n, name: name, id: raft.NodeID(name), spec: s,
		gossip: netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, byte((n + 1) >> 8), byte(n + 1)}), portGossip),
		storage: storageProfile{
			sync: healthySync, jitter: healthyJitter,
			rand: kernel.Stream(w.seed, "sync "+name),
		},
	}
	h.saved = newRegistrations()
	h.faults.streams.name = "disk " + name
	h.recoveryRand = kernel.Stream(w.seed, "rehearsals "+name)
	h.format()
	h.rand, h.inMaintenance = kernel.Stream(w.seed, "apps "+name), map[string]bool{}
	w.hosts, w.observed = append(w.hosts, h), append(w.observed, h)
	return h
}

// hostAt returns the host with the address, or nil.
func (w *world) hostAt(a netip.Addr) *host {
	if !a.Is4() {
		return nil
	}
	b := a.As4()
	n := int(b[2])<<8 + int(b[3]) - 1
	if b[0] != 10 || n < 0 || n >= len(w.hosts) || int(b[1]) != w.hosts[n].moves {
		return nil
	}
	return w.hosts[n]
}

// hostNamed returns the host with the name, or nil.
func (w *world) hostNamed(name string) *host {
	for _, h := range w.hosts {
		if h.name == name {
			return h
		}
	}
	return nil
}

// link returns the link to another host.
func (h *host) link(to *host) *link {
	for len(h.links) <= to.num {
		h.links = append(h.links, nil)
	}
	l := h.links[to.num]
	if l == nil {
		l = newLink(h, to)
		h.links[to.num] = l
	}
	return l
}

// address returns the address at which other servers reach this one.
func (h *host) address() netip.AddrPort { return netip.AddrPortFrom(h.gossip.Addr(), portServer) }

// runningAgents returns the hosts whose agent is running, servers and clients.
func (w *world) runningAgents() []*host {
	hs := make([]*host, 0, len(w.hosts))
	for _, h := range w.hosts {
		if h.proc != nil {
			hs = append(hs, h)
		}
	}
	return hs
}

// runningServers returns the hosts whose server is running.
func (w *world) runningServers() []*host {
	return slices.DeleteFunc(w.runningAgents(), func(h *host) bool { return h.spec.client })
}

// boot starts the agent from what its disk holds. After a crash, that must
// succeed. It may fail only if the disk fails again, or if a bit on it was
// flipped.
func (h *host) boot() {
	if h.proc != nil {
		return
	}
	if h.leaving {
		h.left, h.leaving, h.returnedAt = false, false, h.world.now
	}
	h.generation++
	h.removedWhileDown, h.resigning, h.restartPending = false, false, false
	p, err := newProcess(h)
	switch {
	case h.powerLost():
		h.world.counts.Crashes++
		h.world.logf(h.name, "crash: power fails while it starts")
		h.loseUnsynced()
	case errors.Is(err, disk.ErrIO), errors.Is(err, disk.ErrFull):
		h.world.logf(h.name, "does not start: %v", err)
	case h.isExpectedCorruption(err):
		h.faults.bitRot.effect()
		h.world.logf(h.name, "does not start: %v", err)
	case err != nil:
		h.world.Fail(ruleStarts, []string{h.name}, "%v", err)
	default:
		h.proc, h.changedAt = p, h.world.now
		h.moveCause.effect()
		p.checkOffset()
		h.world.check.Liveness.Changed(h)
		p.registry.updateMembers(p.core.Members(), nil)
		p.joiner.start(p)
		p.applyEffects()
		p.registry.applyEffects()
	}
}

// crash cuts the power. Writes that were not synced may be lost.
func (h *host) crash() {
	if h.proc == nil {
		return
	}
	h.world.counts.Crashes++
	h.world.logf(h.name, "crash: power fails")
	h.emit(hostEvent{kind: scenario.Crashes})
	h.loseUnsynced()
	h.saved.crash(kernel.Stream(h.world.seed, fmt.Sprintf("crash of what is kept %s %d", h.name, h.generation)))
	h.stop()
}

// kill ends the process only. The operating system keeps what it wrote.
func (h *host) kill(reason string) {
	if h.proc == nil {
		return
	}
	h.world.counts.Crashes++
	h.world.logf(h.name, "stops: %s", reason)
	h.emit(hostEvent{kind: scenario.Stops, text: reason})
	h.stop()
}

// stop removes the process and closes its connections.
func (h *host) stop() {
	p := h.proc
	h.lastStatus, h.stoppedAt = h.status(), h.world.now
	p.checkDrift()
	h.world.check.Stops(p)
	h.proc, h.changedAt = nil, h.world.now
	p.failPending()
	h.world.check.Liveness.Changed(h)
	for _, other := range h.world.runningServers() {
		if c := other.proc.conns[h.num]; c != nil {
			c.reset()
		}
	}
}

// format gives the host an empty disk.
func (h *host) format() {
	h.disk = disk.New()
	h.disk.Fault = h.pickDiskFault
	h.faults.bitRot = nil
}

// move gives the host another address, if its agent is down. It reports whether
// it did.
func (h *host) move(d *injection) bool {
	if h.proc != nil || h.moves == 255 {
		return false
	}
	h.moves++
	b := h.gossip.Addr().As4()
	b[1] = byte(h.moves)
	h.gossip, h.moveCause = netip.AddrPortFrom(netip.AddrFrom4(b), portGossip), d
	return true
}

// restart starts the agent, or lets it start once it has resigned. It reports
// whether that changes anything.
func (h *host) restart() bool {
	prev := h.proc
	if prev != nil && h.resigning && !h.restartPending {
		h.restartPending = true
		return true
	}
	h.boot()
	return h.proc != prev
}

// wipe empties the disk of a server that is down. It reports whether the disk
// held anything.
func (h *host) wipe() bool {
	if h.proc != nil {
		return false
	}
	names, _ := h.disk.List()
	h.world.check.Wiped(h)
	h.clearSavedState()
	h.format()
	return len(names) > 0
}

// rewind replaces the disk of a server that is down by its older copy. It reports
// whether it did.
func (h *host) rewind() bool {
	if h.backup == nil || !h.wipe() {
		return false
	}
	h.disk = h.backup.Copy()
	h.disk.Fault = h.pickDiskFault
	return true
}

// protocolVersion is the version of the gossip protocol that the program on a host speaks.
// All hosts run the present code. To simulate another version, its messages are
// rewritten when they are sent.
type protocolVersion uint8

const (
	versionCurrent protocolVersion = iota
	versionOlder                   // a version that is no longer supported: its messages are refused
	versionNewer                   // messages have a section of an unknown kind, which is skipped
)

// program is the version of the program on a host.
type program struct {
	version protocolVersion
	cause   *injection // the step that installed it, or nil
}

// The layout of a gossip message: the version, a checksum of everything else, and
// the body. See package swim.
const (
	gossipChecksumOffset = 1
	gossipBodyOffset     = 5
	futureKind           = 200
	maxExtensibleSize    = 1000 // bytes; a longer message has no room for another section
)

// rewrite returns a message as the host's version of the program would write it.
func (b program) rewrite(msg []byte) []byte {
	switch b.version {
	case versionOlder:
		msg = slices.Clone(msg)
		msg[0] = 0
		updateChecksum(msg)
	case versionNewer:
		if len(msg) > maxExtensibleSize {
			return msg
		}
		msg = append(slices.Clone(msg), futureKind, 4, 'n', 'e', 'w', 's')
		updateChecksum(msg)
	}
	return msg
}

func updateChecksum(msg []byte) {
	version := crc32.Checksum(msg[:gossipChecksumOffset], castagnoli)
	binary.BigEndian.PutUint32(msg[gossipChecksumOffset:], crc32.Update(version, castagnoli, msg[gossipBodyOffset:]))
}

// timing has the timeouts of a host's agent, from its next start on. They stand
// for the agent's settings raft_multiplier and gossip_lan, which may differ
// between agents.
type timing struct {
	multiplier int           // of the election timeout; 0: 1
	gossip     int           // probes and their timeouts are so many times faster; 0: 1
	reap       time.Duration // after which a member that is gone is forgotten; 0: as usual
	cause      *injection    // the step that set it, or nil
}

// applyGossip sets the intervals of an agent's gossip. It returns how many times faster
// than usual they are.
func (t timing) applyGossip(c *swim.Config) int {
	if t.gossip > 1 {
		t.cause.fire()
		t.cause.effect()
		c.ProbeInterval /= time.Duration(t.gossip)
		c.ProbeTimeout /= time.Duration(t.gossip)
	}
	return t.gossip
}

// applyRaft sets the election timeouts of a server, as the agent does.
func (t timing) applyRaft(c *raft.Config) {
	t.cause.fire()
	if m := time.Duration(t.multiplier); m > 1 {
		c.ElectionTimeoutMin, c.ElectionTimeoutMax = m*250*time.Millisecond, m*500*time.Millisecond
		t.cause.effect()
	}
}

func (p *runner) setTiming(st scenario.Step) error {
	hs, err := p.hostsOf(st.Args[0])
	if err != nil {
		return err
	}
	n, err := st.Number("multiplier")
	gossip, gossipErr := st.Number("gossip")
	reap, reapErr := st.Duration("reap", 0)
	if cmp.Or(err, gossipErr, reapErr) != nil || n+gossip < 1 && reap <= 0 || n < 0 || n > 10 || gossip < 0 || gossip > 10 {
		return fmt.Errorf("it is: %s", st.Usage())
	}
	for _, h := range hs {
		h.timing = timing{n, gossip, reap, p.injectIf(n > 1 || gossip > 1, fault.Timing)}
	}
	return nil
}
