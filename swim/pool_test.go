package swim

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"strings"
	"testing"
	"time"

	"praetor/internal/dev/testdepth"
	"praetor/internal/lib/wire"
)

// New rejects an invalid configuration with an error that gives the reason.
func TestInvalidConfigIsRejected(t *testing.T) {
	for _, c := range []struct {
		change func(*Config)
		want   string
	}{
		{func(c *Config) { c.Name = "" }, "name of 0 bytes"},
		{func(c *Config) { c.Name = strings.Repeat("x", MaxName+1) }, "name of 129 bytes"},
		{func(c *Config) { c.ID = "" }, "ID of 0 bytes"},
		{func(c *Config) { c.Label = strings.Repeat("x", MaxLabel+1) }, "label of 65 bytes"},
		{func(c *Config) {}, ""},
		{func(c *Config) { c.Addr = netip.MustParseAddrPort("10.0.0.1:0") }, "not reachable"},
		{func(c *Config) { c.Addr = netip.MustParseAddrPort("0.0.0.0:8301") }, "not reachable"},
		{func(c *Config) { c.Incarnation = maxIncarnation + 1 }, "incarnation"},
		{func(c *Config) { c.Rand = nil }, "randomness"},
		{func(c *Config) { c.ProbeTimeout = c.ProbeInterval }, "probe timeout"},
		{func(c *Config) { c.ReapAfter = 0 }, "must be positive"},
		{func(c *Config) { c.RetransmitMult = 0 }, "multiplier"},
		{func(c *Config) { c.PacketSize = 500 }, "packet size 500"},
		{func(c *Config) { c.Tags = map[string]string{"k": strings.Repeat("v", MaxTags)} }, "tags"},
	} {
		cfg := DefaultWAN()
		cfg.Name, cfg.ID, cfg.Addr, cfg.Rand = "a", "b", hostAddr(1), rand.New(rand.NewPCG(1, 1))
		c.change(&cfg)
		_, err := New(0, cfg)
		if c.want == "" && err != nil || c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("New() error = %v, want it to contain %q", err, c.want)
		}
	}
}

// Beyond 32 members, each doubling of the pool adds one interval.
func TestPushPullIntervalGrowsLogarithmically(t *testing.T) {
	for n, want := range map[int]time.Duration{1: 1, 32: 1, 33: 2, 64: 2, 65: 3, 128: 3, 1024: 6, 1025: 7} {
		if got := scalePushPullInterval(time.Second, n); got != want*time.Second {
			t.Errorf("n = %d: interval = %v, want %v s", n, got, int(want))
		}
	}
}

// Relays, joins, exchanges and tracked conflicts are limited, and anything over a limit
// is counted.
func TestRelaysAndExchangesAreBounded(t *testing.T) {
	p := newTestPool(t)
	m := p.members.byName["db-1"]
	for i := range maxRelays + 10 {
		p.Packet(1, hostAddr(2), buildMessage(appendPingReq(nil, sequence(i), m, true)))
	}
	if len(p.relays) != maxRelays || p.Stats().Dropped.Full != 10 {
		t.Errorf("got %d relays and %d drops, want maxRelays and 10", len(p.relays), p.Stats().Dropped.Full)
	}
	for range maxJoins + 5 {
		p.Join(2, hostAddr(9))
	}
	e := p.Effects()
	if len(p.joins) != maxJoins || len(e.Joins) != 5 || !errors.Is(e.Joins[0].Err, errBusy) {
		t.Errorf("got %d pending joins and %d rejected (%v), want maxJoins and 5 with errBusy", len(p.joins), len(e.Joins), e.Joins)
	}
	for range maxExchanges {
		p.startExchange(exchange{purpose: forPushPull, deadline: Never}, m.Addr, p.encodeState())
	}
	if len(p.exchanges) != maxExchanges {
		t.Errorf("got %d exchanges, want maxExchanges", len(p.exchanges))
	}
	for i := range 3 * maxConflicts {
		rival := &member{
			description: &description{Name: "db-1", ID: fmt.Sprint(i), Protocols: supportedProtocols, Addr: hostAddr(50 + i)},
			Incarnation: 9,
		}
		p.Packet(3, hostAddr(2), buildMessage(appendClaim(nil, rival, "")))
	}
	if len(p.conflicts) > maxConflicts {
		t.Errorf("tracking %d conflicts, want at most maxConflicts", len(p.conflicts))
	}
	p.Packet(4, hostAddr(2), make([]byte, MaxPacket+1))
	if p.Stats().Dropped.Oversized != 1 {
		t.Errorf("Oversized = %d, want 1", p.Stats().Dropped.Oversized)
	}
}

// Relays and exchanges time out, so they cannot accumulate.
func TestRelaysAndExchangesTimeOut(t *testing.T) {
	p := newTestPool(t)
	p.Packet(1, hostAddr(2), buildMessage(appendPingReq(nil, 5, p.members.byName["db-1"], true)))
	p.Join(1, hostAddr(9))
	for p.Deadline() < time.Minute {
		p.Tick(p.Deadline())
	}
	if len(p.relays)+len(p.joins) > 0 {
		t.Errorf("%d relays, %d joins pending after a minute, want none", len(p.relays), len(p.joins))
	}
	var joinErr error
	for _, j := range p.Effects().Joins {
		joinErr = j.Err
	}
	if !errors.Is(joinErr, errTimeout) {
		t.Errorf("join error = %v, want errTimeout", joinErr)
	}
}

func TestAckMustMatchSequenceNumber(t *testing.T) {
	p := newTestPool(t)
	for len(p.probes) == 0 {
		p.Tick(p.Deadline())
	}
	seq := p.probes[0].seq
	for _, other := range []sequence{seq - 1, seq + 1, 0} {
		p.Packet(p.now, hostAddr(2), buildMessage(appendAck(nil, kindAck, other, nil)))
		if len(p.probes) == 0 {
			t.Fatalf("ack %d completed probe %d", other, seq)
		}
	}
	p.Tick(p.probes[0].indirectAt) // start the stream probe
	stream := p.lastStreamID
	p.StreamReply(p.now, stream, buildMessage(appendAck(nil, kindAck, seq+1, nil)), nil)
	if len(p.probes) == 0 {
		t.Fatal("a stream ack with another sequence number completed the probe")
	}
	p.Packet(p.now, hostAddr(2), buildMessage(appendAck(nil, kindAck, seq, nil)))
	if len(p.probes) > 0 {
		t.Error("the matching ack did not complete the probe")
	}
}

// pushPullMessage returns a push-pull message that contains only m.
func pushPullMessage(m *member, now time.Duration) []byte {
	return buildMessage(appendSection(nil, kindMembers, append(wire.AppendUvarint(nil, 1), appendRecord(nil, m, now)...)))
}

// declareDead sends p a Dead claim and ticks until p marks the member dead.
func declareDead(t *testing.T, p *Pool, dead *member) {
	t.Helper()
	p.Packet(p.now, hostAddr(3), buildMessage(appendClaim(nil, dead, "db-2")))
	for p.members.byName[dead.Name].State != Dead {
		if p.Tick(p.Deadline()); p.now > p.cfg.ReapAfter {
			t.Fatalf("%s was never declared dead", dead.Name)
		}
	}
}

// A push-pull never revives a dead member, even if the peer reaps the member slightly
// later or has stale state for it.
func TestPushPullNeverResurrects(t *testing.T) {
	p := newTestPool(t)
	dead := &member{
		description: &description{Name: "db-1", ID: "aa", Protocols: supportedProtocols, Addr: hostAddr(2)}, State: Dead, stateChangedAt: 0,
	}
	declareDead(t, p, dead)
	alive := &member{description: &description{Name: "db-1", ID: "aa", Protocols: supportedProtocols, Addr: hostAddr(2)}}
	if _, err := p.StreamRequest(p.now, hostAddr(3), pushPullMessage(alive, p.now)); err != nil {
		t.Fatal(err)
	}
	if m, _ := p.Member("db-1"); m.State != Dead {
		t.Errorf("state after a stale Alive record = %v, want dead", m.State)
	}
	p.Effects()
	later := p.now + p.cfg.ReapAfter
	p.Tick(later)
	if _, known := p.Member("db-1"); known {
		t.Fatal("member was not reaped after ReapAfter")
	}
	dead.stateChangedAt = later - p.cfg.ReapAfter + time.Second // the peer declared it dead later
	if _, err := p.StreamRequest(later, hostAddr(3), pushPullMessage(dead, later)); err != nil {
		t.Fatal(err)
	}
	if m, known := p.Member("db-1"); known {
		t.Errorf("reaped member was relearned as %v", m.State)
	}
	dead.stateChangedAt = later - time.Hour // recent enough to be learned
	if _, err := p.StreamRequest(later, hostAddr(3), pushPullMessage(dead, later)); err != nil {
		t.Fatal(err)
	}
	if m, _ := p.Member("db-1"); m.State != Dead {
		t.Error("a recent failure was not learned")
	}
	p.Tick(later + p.cfg.ReapAfter - time.Hour)
	if _, known := p.Member("db-1"); known {
		t.Error("a failure learned by push-pull was retained longer than on the sender")
	}
}

// A Dead record in a push-pull only starts a suspicion.
func TestDeadRecordInPushPullStartsSuspicion(t *testing.T) {
	p := newTestPool(t)
	dead := &member{description: &description{Name: "db-1", ID: "aa", Protocols: supportedProtocols, Addr: hostAddr(2)}, State: Dead}
	if _, err := p.StreamRequest(1, hostAddr(3), pushPullMessage(dead, 1)); err != nil {
		t.Fatal(err)
	}
	if m, _ := p.Member("db-1"); m.State != Suspect {
		t.Errorf("state = %v, want suspect", m.State)
	}
}

// Relaying a suspicion by push-pull does not confirm it. The suspicion keeps its single
// accuser however often it is received.
func TestPushPullDoesNotConfirmSuspicion(t *testing.T) {
	p := newTestPool(t)
	suspect := &member{
		description: &description{Name: "db-1", ID: "aa", Protocols: supportedProtocols, Addr: hostAddr(2)},
		State:       Suspect, suspicion: &suspicion{accusers: []string{"x"}},
	}
	for range 5 {
		if _, err := p.StreamRequest(1, hostAddr(3), pushPullMessage(suspect, 1)); err != nil {
			t.Fatal(err)
		}
	}
	if a := p.members.byName["db-1"].suspicion.accusers; len(a) != 1 || a[0] != "x" {
		t.Errorf("accusers = %q, want only x", a)
	}
}

// A member with no peers leaves immediately. If the departure cannot be gossiped, Leave
// completes after LeaveTimeout. The Pool is inactive afterward.
func TestLeaveCompletesInTime(t *testing.T) {
	cl := newCluster(t, 1)
	alone := cl.start("alone", "x", 1)
	alone.pool.Leave(0)
	if e := alone.pool.Effects(); !e.Left {
		t.Error("a member with no peers did not leave immediately")
	}
	p := newTestPool(t)
	// Disable gossip, so that the departure stays in the queue.
	p.cfg.GossipInterval, p.timers.gossip = 0, Never
	p.Leave(time.Second)
	p.Join(time.Second, hostAddr(9))
	for left := false; !left; left = p.Effects().Left {
		deadline := p.Deadline()
		if p.Tick(deadline); p.now > time.Second+p.cfg.LeaveTimeout || p.Deadline() == deadline {
			t.Fatalf("Leave did not complete in time: now %v, deadline %v", p.now, deadline)
		}
	}
	p.Packet(p.now, hostAddr(2), buildMessage(appendPing(nil, 1, "web-1")))
	p.Tick(p.now + time.Hour)
	if p.HasEffects() || p.Deadline() != Never {
		t.Error("Pool is still active after leaving")
	}
}

// Suppose two members leave concurrently and one of them is suspected. If they
// responded to each other's accusations, they could use up their retransmissions before
// any other member learned of the departures.
func TestLeavingMemberIgnoresAccusations(t *testing.T) {
	p := newTestPool(t)
	p.Leave(1)
	p.Effects()
	p.Packet(1, hostAddr(2), buildMessage(appendClaim(nil, &member{description: p.self.description, State: Suspect}, "db-1")))
	if e := p.Effects(); len(e.Packets) > 0 {
		t.Errorf("sent %v, want no packets", e.Packets)
	}
}

// A datagram can hold thousands of pings and have a forged source address, so it gets
// only one ack.
func TestDatagramWithManyPingsGetsOneAck(t *testing.T) {
	p := newTestPool(t)
	p.Packet(1, hostAddr(2), buildMessage(bytes.Repeat(appendPing(nil, 7, p.self.Name), 1000)))
	if e := p.Effects(); len(e.Packets) != 1 {
		t.Errorf("sent %d datagrams, want 1", len(e.Packets))
	}
}

// A call with an earlier time does not move the Pool's clock backward.
func TestTimeDoesNotGoBackward(t *testing.T) {
	p := newTestPool(t)
	p.Tick(time.Minute)
	deadline := p.Deadline()
	p.Tick(time.Second)
	if p.now != time.Minute || p.Deadline() != deadline {
		t.Errorf("now %v, deadline %v, want %v, %v", p.now, p.Deadline(), time.Minute, deadline)
	}
}

// A ping for another name was meant for a previous owner of this address. It must not
// be acked, by datagram or by stream, or that member would appear alive.
func TestPingForAnotherNameIsNotAcked(t *testing.T) {
	p := newTestPool(t)
	p.queue.clear()
	p.Packet(1, hostAddr(2), buildMessage(appendPing(nil, 1, "web-2")))
	if e := p.Effects(); len(e.Packets) > 0 {
		t.Error("a datagram ping for web-2 was acked by web-1")
	}
	if _, err := p.StreamRequest(1, hostAddr(2), buildMessage(appendPing(nil, 1, "web-2"))); err == nil {
		t.Error("a stream ping for web-2 was acked by web-1")
	}
	if p.Stats().Dropped.Misdirected != 2 {
		t.Errorf("%d misdirected, want 2", p.Stats().Dropped.Misdirected)
	}
}

// ReapAfter is measured from when a member was first marked dead locally, even if later
// incarnations are also declared dead.
func TestReapAfterCountsFromFirstFailure(t *testing.T) {
	p := newTestPool(t)
	dead := &member{description: &description{Name: "db-1", ID: "aa", Protocols: supportedProtocols, Addr: hostAddr(2)}, State: Dead}
	declareDead(t, p, dead)
	diedAt := p.now
	for i := range Incarnation(3) {
		dead.Incarnation = i
		p.Packet(diedAt+time.Duration(i)*time.Hour, hostAddr(3), buildMessage(appendClaim(nil, dead, "db-2")))
	}
	p.Tick(diedAt + p.cfg.ReapAfter)
	if _, known := p.Member("db-1"); known {
		t.Error("member was retained for longer than ReapAfter")
	}
}

// A member with no peers discards its queued updates, because any member that joins
// receives the full state. Updates about a reaped member are discarded too.
func TestUnneededUpdatesAreDropped(t *testing.T) {
	cl := newCluster(t, 1)
	alone := cl.start("alone", "x", 1)
	if err := alone.pool.SetTags(0, map[string]string{"a": "b"}); err != nil {
		t.Fatal(err)
	}
	cl.applyEffects(alone)
	cl.run(time.Second)
	if p := alone.pool; p.queue.len() > 0 || p.timers.gossip != Never {
		t.Errorf("%d updates queued, gossip due at %v; want 0, Never", p.queue.len(), p.timers.gossip)
	}
	p := newTestPool(t)
	dead := &member{description: &description{Name: "db-1", ID: "aa", Protocols: supportedProtocols, Addr: hostAddr(2)}, State: Dead}
	declareDead(t, p, dead)
	p.now += p.cfg.ReapAfter
	p.tickReap()
	if p.queue.has("db-1") {
		t.Error("an update about a reaped member is still queued")
	}
}

// A corrupt message with a valid checksum is harmless: the Pool does not panic,
// preserves its invariants and keeps working.
func TestCorruptMessagesAreHarmless(t *testing.T) {
	rng := rand.New(rand.NewPCG(9, 9))
	var valid [][]byte
	for state := Alive; state <= Left; state++ {
		m := exampleMember(state)
		valid = append(valid, buildMessage(appendClaim(nil, m, "db-1"), appendPing(nil, 1, "web-1")), pushPullMessage(m, 0))
	}
	valid = append(valid,
		buildMessage(appendPingReq(nil, 1, exampleMember(Alive), true), appendAck(nil, kindNack, 1, nil)),
		buildMessage(appendSection(nil, kindJoin, appendNode(nil, "x", "y", hostAddr(4)))),
		buildMessage(appendSection(nil, kindRejection, appendNode(nil, "x", "y", hostAddr(4)))))
	p := newTestPool(t)
	for i := range corruptionRounds {
		b := append([]byte{}, valid[rng.IntN(len(valid))]...)
		for range 1 + rng.IntN(4) {
			pos := fixedHeaderSize + rng.IntN(len(b)-fixedHeaderSize)
			switch rng.IntN(3) {
			case 0:
				b[pos] = byte(rng.Uint32())
			case 1:
				b[pos] ^= 1 << rng.IntN(8)
			case 2:
				b = append(b[:pos:pos], b[min(pos+rng.IntN(3), len(b)):]...)
			}
			if len(b) <= fixedHeaderSize {
				break
			}
		}
		now := time.Duration(i) * 7 * time.Millisecond
		b = withValidChecksum(b)
		switch rng.IntN(3) {
		case 0:
			p.Packet(now, hostAddr(9), b)
		case 1:
			p.StreamRequest(now, hostAddr(9), b)
		case 2:
			p.Join(now, hostAddr(2))
			p.StreamReply(now, p.lastStreamID, b, nil)
		}
		p.Tick(now)
		p.Effects()
	}
	// At time 0, checkPool always runs its full scan.
	p.now = 0
	checkPool(t, p)
	if p.Self().State != Alive || p.Stats().Dropped.Malformed == 0 {
		t.Errorf("own state = %v, Malformed = %d; want alive and nonzero", p.Self().State, p.Stats().Dropped.Malformed)
	}
}

// corruptionRounds is the number of corrupt messages to try.
const corruptionRounds = 20_000

// A machine whose disk was replaced restarts with a new ID at incarnation 0. It is
// accepted even though the previous node died at a higher incarnation, because
// incarnations of different nodes are not comparable.
func TestNewNodeMayReuseDeadNodeAddress(t *testing.T) {
	p := newTestPool(t)
	newMember := func(id string, incarnation Incarnation, state State) *member {
		return &member{
			description: &description{Name: "db-1", ID: id, Protocols: supportedProtocols, Addr: hostAddr(2)},
			State:       state, Incarnation: incarnation,
		}
	}
	p.Packet(0, hostAddr(3), buildMessage(appendClaim(nil, newMember("aa", 3, Alive), "")))
	declareDead(t, p, newMember("aa", 3, Dead))
	p.Packet(p.now, hostAddr(3), buildMessage(appendClaim(nil, newMember("aa", 3, Alive), "")))
	if m, _ := p.Member("db-1"); m.State != Dead {
		t.Fatalf("db-1 is %v, want dead", m.State)
	}
	p.Packet(p.now, hostAddr(2), buildMessage(appendClaim(nil, newMember("cc", 0, Alive), "")))
	if m, _ := p.Member("db-1"); m.State != Alive || m.ID != "cc" {
		t.Errorf("db-1 is %v with ID %s, want alive with ID cc", m.State, m.ID)
	}
}

// When thousands of members start concurrently, the host must not send each of them the
// full member list twice. The first response therefore contains only the members with
// the joiner's name or ID.
func TestLargePoolSendsMemberListToJoinerOnce(t *testing.T) {
	testdepth.SkipIfShort(t, "simulates a large pool")
	cl := newCluster(t, 1)
	cl.startConverged(largePoolSize + 2)
	host, rejoiner := cl.nodes[0].pool, cl.nodes[largePoolSize].pool.self
	fullSize := len(host.encodeState())
	if n := len(host.handleJoinRequest(claim{Name: []byte("new"), ID: []byte("new"), Addr: hostAddr(200)})); n > fullSize/50 {
		t.Errorf("first response is %d bytes, want at most 2%% of the full state (%d bytes)", n, fullSize)
	}
	sections, err := host.decodeStream(host.frame(host.handleJoinRequest(claim{
		Name: []byte(rejoiner.Name), ID: []byte(rejoiner.ID), Addr: rejoiner.Addr,
	})))
	if err != nil || len(sections[0].records) != 2 || string(sections[0].records[1].Name) != rejoiner.Name {
		t.Errorf("response to a rejoining member lacks its own record: %v", err)
	}
	late := cl.start("late", "late", 200)
	cl.join(late, 1)
	if !cl.runUntil(time.Minute, cl.converged) || late.pool.Alive() != largePoolSize+3 {
		t.Errorf("cluster did not converge; the new member knows %d members", late.pool.Alive())
	}
}

// A member that was added as failed reaches other members, and can be forced to leave there.
func TestAddFailedSpreadsTheEntry(t *testing.T) {
	p, other := newTestPool(t), newTestPool(t)
	old := Member{Name: "old", ID: "cc", Addr: hostAddr(9), Tags: map[string]string{"role": "consul"}}
	for _, m := range []Member{
		{Name: "db-1", ID: "cc", Addr: old.Addr}, {Name: "web-1", ID: "cc", Addr: old.Addr}, {Name: "no-id", Addr: old.Addr},
	} {
		if p.AddFailed(0, m) {
			t.Errorf("AddFailed(%+v) = true", m)
		}
	}
	if !p.AddFailed(0, old) || p.AddFailed(0, old) {
		t.Fatal("AddFailed did not add the member exactly once")
	}
	if _, err := other.StreamRequest(0, hostAddr(1), buildMessage(p.encodeState())); err != nil {
		t.Fatal(err)
	}
	if m, _ := other.Member("old"); m.State != Dead || m.Tags["role"] != "consul" || other.ForceLeave(0, "old", false) != nil {
		t.Errorf("another member knows %+v", m)
	}
}

func TestReinstalledMemberWithTheSameIncarnationIsNoticed(t *testing.T) {
	p, c := newTestPool(t), DefaultLAN()
	c.Name, c.ID, c.Addr, c.Label, c.Rand = "db-1", "new", hostAddr(2), "lab", rand.New(rand.NewPCG(1, 1))
	reinstalled, err := New(0, c)
	if err != nil {
		t.Fatal(err)
	}
	gossip := func() { p.Packet(0, hostAddr(3), buildMessage(appendClaim(nil, reinstalled.self, ""))) }
	gossip()
	for _, packet := range p.Effects().Packets {
		reinstalled.Packet(0, hostAddr(1), packet.Data)
	}
	gossip()
	if m, _ := p.Member("db-1"); m.ID != "new" {
		t.Errorf("db-1 is still %+v", m)
	}
}
