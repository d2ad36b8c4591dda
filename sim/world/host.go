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

	"praetor/internal/server"
	"praetor/internal/serverlist"
	"praetor/raft"
	"praetor/sim/check"
	"praetor/sim/disk"
	"praetor/sim/fault"
	"praetor/sim/kernel"
	"praetor/sim/scenario"
	"praetor/swim"
)

var ruleStarts = check.NewRule("a server starts after any crash", "praetor, recovery",
	"After a power failure, a server recovers its log without intervention unless the disk is corrupt.")

// The ports that the real agent uses.
const (
	portServer = 8300
	portGossip = 8301
	portWAN    = 8302 // gossip between datacenters
)

// A host is a machine that runs a server or a client agent. It holds all the state that
// survives a crash of the agent.
type host struct {
	hostFaults

	world      *world
	num        int // zero-based; the initial address is 10.0.0.num+1
	name       string
	id         raft.NodeID
	gossip     netip.AddrPort
	group      int // servers in the same group form a cluster
	gossipPool int // hosts with the same number must see each other in gossip
	spec       spec
	links      []*link // indexed by destination host number; nil until used

	disk               *disk.Disk
	backup             *disk.Disk // an older copy of disk, or nil
	storage            storageProfile
	faults             diskFaults
	recoveryRand       *rand.Rand                 // see checkRecovery
	proc               *process                   // nil while the agent is down
	generation         int                        // number of times the agent has started
	left               bool                       // the agent has left; only a step restarts it
	returnedAt         time.Duration              // when the agent last restarted after leaving
	moves              int                        // number of address changes
	moveCause          *injection                 // the step that last changed the address, or nil
	idChanges          int                        // number of times it got a new ID
	timing             timing                     // election and gossip timeouts
	load               cpuLoad                    // CPU speed
	knownHosts         []*host                    // hosts that the agent last saw alive
	wanPeers           []*host                    // servers in other datacenters to join, or last seen alive
	lastStatus         *server.Status             // the server's status when it last stopped
	savedRegistrations registrations              // services and checks that the agent persisted
	ownCluster         serverlist.ClusterIdentity // the cluster identity that a client agent persisted
	apps               []*app                     // service instances, in the order they started
	changedAt          time.Duration              // when the agent last started or stopped, or maintenance mode changed
	impairedAt         time.Duration              // when recordImpairment last found it impaired
	leaving            bool                       // it was asked to leave
	// recovery has begun, so restart the agent if a pending shutdown stops it
	autoRestart       bool
	shuttingDown      bool // it is shutting down gracefully
	restartPending    bool // a step asked to restart it after the shutdown
	removedByOperator bool // it was removed from the Raft configuration on request
	removedWhileDown  bool // it has been down since before an operator removed it

	inMaintenance map[string]bool // by service ID; "" is the whole host
	rand          *rand.Rand
	stoppedAt     time.Duration // when the agent last stopped
}

// spec is the configuration of a host's agent.
type spec struct {
	client          bool // a client agent, not a server
	bootstrapExpect int
	bootstrap       bool
	snapshotEntries int     // entries between snapshots; 0 means the server's default
	maxAppendBytes  int     // maximum bytes of entries per message; 0 means the server's default
	joins           []*host // hosts to join at startup
}

// storageProfile describes the speed of a disk.
type storageProfile struct {
	minSync, jitter time.Duration // a sync takes between minSync and minSync+jitter
	rand            *rand.Rand
	slowCause       *injection // the step that made it slow, or nil
}

// The speed of a healthy disk.
const (
	healthySync   = 200 * time.Microsecond
	healthyJitter = 300 * time.Microsecond
)

// addHost adds a host without starting its agent.
func (w *world) addHost(name string, s spec) *host {
	n := len(w.hosts)
	h := &host{
		world: w, num: n, name: name, id: raft.NodeID(name), spec: s,
		gossip: netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, byte((n + 1) >> 8), byte(n + 1)}), portGossip),
		storage: storageProfile{
			minSync: healthySync, jitter: healthyJitter,
			rand: kernel.Stream(w.seed, "sync "+name),
		},
	}
	h.savedRegistrations = newRegistrations()
	h.faults.streams.name = "disk " + name
	h.recoveryRand = kernel.Stream(w.seed, "rehearsals "+name)
	h.formatDisk()
	h.rand, h.inMaintenance = kernel.Stream(w.seed, "apps "+name), map[string]bool{}
	w.hosts, w.checkHosts = append(w.hosts, h), append(w.checkHosts, h)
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

// runningAgents returns the hosts that have a running server or client agent.
func (w *world) runningAgents() []*host {
	hs := make([]*host, 0, len(w.hosts))
	for _, h := range w.hosts {
		if h.proc != nil {
			hs = append(hs, h)
		}
	}
	return hs
}

// runningServers returns the hosts that have a running server.
func (w *world) runningServers() []*host {
	return slices.DeleteFunc(w.runningAgents(), func(h *host) bool { return h.spec.client })
}

// boot starts the agent from the state on its disk. This must succeed after any crash.
// It may fail only if the disk fails again or a bit on it was flipped.
func (h *host) boot() {
	if h.proc != nil {
		return
	}
	if h.leaving {
		h.left, h.leaving, h.returnedAt = false, false, h.world.now
	}
	h.generation++
	h.removedWhileDown, h.shuttingDown, h.restartPending = false, false, false
	p, err := newProcess(h)
	switch {
	case h.powerLost():
		h.world.counts.Crashes++
		h.world.logf(h.name, "crash: power fails during startup")
		h.loseUnsynced()
	case errors.Is(err, disk.ErrIO), errors.Is(err, disk.ErrFull):
		h.world.logf(h.name, "fails to start: %v", err)
	case h.isExpectedCorruption(err):
		h.faults.bitRot.recordEffect()
		h.world.logf(h.name, "fails to start: %v", err)
	case err != nil:
		h.world.Fail(ruleStarts, []string{h.name}, "%v", err)
	default:
		h.proc, h.changedAt = p, h.world.now
		h.moveCause.recordEffect()
		p.recordOffsetEffect()
		h.world.check.Liveness.Changed(h)
		p.registry.updateMembers(p.core.Members(), nil)
		p.joiner.start(p)
		p.applyEffects()
		p.registry.applyEffects()
	}
}

// crash simulates a power failure. Unsynced writes may be lost.
func (h *host) crash() {
	if h.proc == nil {
		return
	}
	h.world.counts.Crashes++
	h.world.logf(h.name, "crash: power fails")
	h.emit(hostEvent{kind: scenario.Crashes})
	h.loseUnsynced()
	h.savedRegistrations.crash(kernel.Stream(h.world.seed,
		fmt.Sprintf("crash of what is kept %s %d", h.name, h.generation)))
	h.stop()
}

// kill stops only the process. The operating system keeps its unsynced writes.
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
	p.recordDriftEffect()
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

// formatDisk gives the host an empty disk.
func (h *host) formatDisk() {
	h.disk = disk.New()
	h.disk.Fault = h.pickDiskFault
	h.faults.bitRot = nil
}

// move gives the host a new address if its agent is down, and reports whether it did.
// The number of moves is the second byte of the address, so it is limited to 255.
func (h *host) move(inj *injection) bool {
	if h.proc != nil || h.moves == 255 {
		return false
	}
	h.moves++
	b := h.gossip.Addr().As4()
	b[1] = byte(h.moves)
	h.gossip, h.moveCause = netip.AddrPortFrom(netip.AddrFrom4(b), portGossip), inj
	return true
}

// restart starts the agent. If the agent is shutting down gracefully, it restarts once
// it has stopped. restart reports whether the call had any effect.
func (h *host) restart() bool {
	prev := h.proc
	if prev != nil && h.shuttingDown && !h.restartPending {
		h.restartPending = true
		return true
	}
	h.boot()
	return h.proc != prev
}

// wipe erases the disk of a stopped server. It reports whether the disk held any files.
func (h *host) wipe() bool {
	if h.proc != nil {
		return false
	}
	names, _ := h.disk.List()
	h.world.check.Wiped(h)
	h.world.recordWipe(h)
	h.clearSavedState()
	h.formatDisk()
	return len(names) > 0
}

// restoreDiskBackup replaces the disk of a stopped server with its backup, and reports
// whether it did.
func (h *host) restoreDiskBackup() bool {
	if h.backup == nil || !h.wipe() {
		return false
	}
	h.disk = h.backup.Copy()
	h.disk.Fault = h.pickDiskFault
	return true
}

// A protocolVersion is the version of the gossip protocol that a host's binary speaks.
// All hosts run the current code; other versions are simulated by rewriting outgoing
// messages.
type protocolVersion uint8

const (
	versionCurrent protocolVersion = iota
	versionOlder                   // no longer supported, so its messages are rejected
	versionNewer                   // adds a section of an unknown kind, which receivers skip
)

// program describes the binary installed on a host.
type program struct {
	version protocolVersion
	cause   *injection // the step that installed it, or nil
}

// A gossip message consists of the version, a checksum of all other bytes, and the
// body. See package swim.
const (
	gossipChecksumOffset = 1
	gossipBodyOffset     = 5
	unknownSectionKind   = 200
	maxExtensibleSize    = 1000 // bytes; a longer message has no room for another section
)

// rewrite returns msg as the host's binary would have encoded it.
func (p program) rewrite(msg []byte) []byte {
	switch p.version {
	case versionOlder:
		msg = slices.Clone(msg)
		msg[0] = 0
		updateChecksum(msg)
	case versionNewer:
		if len(msg) > maxExtensibleSize {
			return msg
		}
		// Append a section of an unknown kind with four arbitrary bytes of content.
		msg = append(slices.Clone(msg), unknownSectionKind, 4, 'n', 'e', 'w', 's')
		updateChecksum(msg)
	}
	return msg
}

func updateChecksum(msg []byte) {
	crc := crc32.Checksum(msg[:gossipChecksumOffset], castagnoli)
	binary.BigEndian.PutUint32(msg[gossipChecksumOffset:], crc32.Update(crc, castagnoli, msg[gossipBodyOffset:]))
}

// timing holds an agent's timeouts, which take effect when it next starts. They
// correspond to the settings raft_multiplier and gossip_lan, which may differ between
// agents.
type timing struct {
	raftMultiplier int           // scales the election timeout; 0 means 1
	gossipSpeedup  int           // divides the probe interval and timeout; 0 means 1
	reapAfter      time.Duration // time until a departed member is reaped; 0 means the default
	cause          *injection    // the step that set it, or nil
}

// applyGossip sets an agent's gossip intervals and returns the speedup factor.
func (t timing) applyGossip(c *swim.Config) int {
	if t.gossipSpeedup > 1 {
		t.cause.fire()
		t.cause.recordEffect()
		c.ProbeInterval /= time.Duration(t.gossipSpeedup)
		c.ProbeTimeout /= time.Duration(t.gossipSpeedup)
	}
	return t.gossipSpeedup
}

// applyRaft sets a server's election timeouts, as the agent does.
func (t timing) applyRaft(c *raft.Config) {
	t.cause.fire()
	if m := time.Duration(t.raftMultiplier); m > 1 {
		c.ElectionTimeoutMin, c.ElectionTimeoutMax = m*250*time.Millisecond, m*500*time.Millisecond
		t.cause.recordEffect()
	}
}

func (r *runner) setTiming(st scenario.Step) error {
	hs, err := r.selectHosts(st.Args[0])
	if err != nil {
		return err
	}
	multiplier, err := st.Number("multiplier")
	gossip, gossipErr := st.Number("gossip")
	reap, reapErr := st.Duration("reap", 0)
	setsNothing := multiplier+gossip < 1 && reap <= 0
	outOfRange := multiplier < 0 || multiplier > 10 || gossip < 0 || gossip > 10
	if cmp.Or(err, gossipErr, reapErr) != nil || setsNothing || outOfRange {
		return fmt.Errorf("usage: %s", st.Usage())
	}
	for _, h := range hs {
		h.timing = timing{multiplier, gossip, reap, r.injectIf(multiplier > 1 || gossip > 1, fault.Timing)}
	}
	return nil
}
