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

	"praetor/internal/lib/wire"
)

// A configuration that cannot work is refused with the reason.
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
		{func(c *Config) { c.Addr = netip.MustParseAddrPort("10.0.0.1:0") }, "nobody can reach"},
		{func(c *Config) { c.Addr = netip.MustParseAddrPort("0.0.0.0:8301") }, "nobody can reach"},
		{func(c *Config) { c.Incarnation = maxIncarnation + 1 }, "incarnation"},
		{func(c *Config) { c.Rand = nil }, "randomness"},
		{func(c *Config) { c.ProbeTimeout = c.ProbeInterval }, "probe timeout"},
		{func(c *Config) { c.ReapAfter = 0 }, "not positive"},
		{func(c *Config) { c.RetransmitMult = 0 }, "multiplier"},
		{func(c *Config) { c.PacketSize = 500 }, "packets of 500 bytes"},
		{func(c *Config) { c.Tags = map[string]string{"k": strings.Repeat("v", MaxTags)} }, "tags"},
	} {
		cfg := DefaultWAN()
		cfg.Name, cfg.ID, cfg.Addr, cfg.Rand = "a", "b", hostAddr(1), rand.New(rand.NewPCG(1, 1))
		c.change(&cfg)
		_, err := New(0, cfg)
		if c.want == "" && err != nil || c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("got %v, want an error with %q", err, c.want)
		}
	}
}

// Beyond 32 members each doubling of the group adds one interval.
func TestPushPullIntervalGrowsWithTheLogarithm(t *testing.T) {
	for n, want := range map[int]time.Duration{1: 1, 32: 1, 33: 2, 64: 2, 65: 3, 128: 3, 1024: 6, 1025: 7} {
		if got := scalePushPullInterval(time.Second, n); got != want*time.Second {
			t.Errorf("n = %d: every %v, want %v s", n, got, int(want))
		}
	}
}

// Relays, joins, exchanges and remembered conflicts are bounded. What exceeds
// a bound is counted.
func TestRelaysAndExchangesAreBounded(t *testing.T) {
	p := newTestPool(t)
	m := p.members.byName["db-1"]
	for i := range maxRelays + 10 {
		p.Packet(1, hostAddr(2), buildMessage(appendPingReq(nil, sequence(i), m, true)))
	}
	if len(p.relays) != maxRelays || p.Stats().Dropped.Full != 10 {
		t.Errorf("%d relays, %d dropped", len(p.relays), p.Stats().Dropped.Full)
	}
	for range maxJoins + 5 {
		p.Join(2, hostAddr(9))
	}
	e := p.Effects()
	if len(p.joins) != maxJoins || len(e.Joins) != 5 || !errors.Is(e.Joins[0].Err, errBusy) {
		t.Errorf("%d joins, %d refused: %v", len(p.joins), len(e.Joins), e.Joins)
	}
	for range maxExchanges {
		p.startExchange(exchange{purpose: forPushPull, due: Never}, m.Addr, p.encodeState())
	}
	if len(p.exchanges) != maxExchanges {
		t.Errorf("%d exchanges", len(p.exchanges))
	}
	for i := range 3 * maxConflicts {
		rival := &member{description: &description{Name: "db-1", ID: fmt.Sprint(i), Protocols: supported, Addr: hostAddr(50 + i)}, Incarnation: 9}
		p.Packet(3, hostAddr(2), buildMessage(appendClaim(nil, rival, "")))
	}
	if len(p.conflicts) > maxConflicts {
		t.Errorf("%d conflicts remembered", len(p.conflicts))
	}
	p.Packet(4, hostAddr(2), make([]byte, MaxPacket+1))
	if p.Stats().Dropped.Oversized != 1 {
		t.Errorf("%d oversized", p.Stats().Dropped.Oversized)
	}
}

// Each relay and each exchange ends, so they cannot accumulate.
func TestRelaysAndExchangesTimeOut(t *testing.T) {
	p := newTestPool(t)
	p.Packet(1, hostAddr(2), buildMessage(appendPingReq(nil, 5, p.members.byName["db-1"], true)))
	p.Join(1, hostAddr(9))
	for p.Deadline() < time.Minute {
		p.Tick(p.Deadline())
	}
	if len(p.relays)+len(p.joins) > 0 {
		t.Errorf("%d relays, %d joins after a minute", len(p.relays), len(p.joins))
	}
	var joinErr error
	for _, j := range p.Effects().Joins {
		joinErr = j.Err
	}
	if !errors.Is(joinErr, errTimeout) {
		t.Errorf("the join ended with %v", joinErr)
	}
}

func TestAckCountsOnlyForItsOwnPing(t *testing.T) {
	p := newTestPool(t)
	for p.probe == nil {
		p.Tick(p.Deadline())
	}
	seq := p.probe.seq
	for _, other := range []sequence{seq - 1, seq + 1, 0} {
		p.Packet(p.now, hostAddr(2), buildMessage(appendAck(nil, kindAck, other, nil)))
		if p.probe == nil {
			t.Fatalf("an ack of %d ended probe %d", other, seq)
		}
	}
	p.Tick(p.probe.indirectAt) // now by stream too
	stream := p.lastID
	p.StreamReply(p.now, stream, buildMessage(appendAck(nil, kindAck, seq+1, nil)), nil)
	if p.probe == nil {
		t.Fatal("an ack of another probe by stream ended it")
	}
	p.Packet(p.now, hostAddr(2), buildMessage(appendAck(nil, kindAck, seq, nil)))
	if p.probe != nil {
		t.Error("its own ack did not end the probe")
	}
}

// pushPullMessage returns a members section that contains only m.
func pushPullMessage(m *member, now time.Duration) []byte {
	return buildMessage(appendSection(nil, kindMembers, append(wire.AppendUvarint(nil, 1), appendRecord(nil, m, now)...)))
}

// declareDead tells a pool that a member is dead, and waits until the pool believes
// it.
func declareDead(t *testing.T, p *Pool, dead *member) {
	t.Helper()
	p.Packet(p.now, hostAddr(3), buildMessage(appendClaim(nil, dead, "db-2")))
	for p.members.byName[dead.Name].State != Dead {
		if p.Tick(p.Deadline()); p.now > p.cfg.ReapAfter {
			t.Fatalf("%s is never taken for dead", dead.Name)
		}
	}
}

// A push-pull brings no dead member back, whether the other side remembers the
// member a little longer or has an older state of it.
func TestPushPullNeverResurrects(t *testing.T) {
	p := newTestPool(t)
	dead := &member{description: &description{Name: "db-1", ID: "aa", Protocols: supported, Addr: hostAddr(2)}, State: Dead, changed: 0}
	declareDead(t, p, dead)
	alive := &member{description: &description{Name: "db-1", ID: "aa", Protocols: supported, Addr: hostAddr(2)}}
	if _, err := p.StreamRequest(p.now, hostAddr(3), pushPullMessage(alive, p.now)); err != nil {
		t.Fatal(err)
	}
	if m, _ := p.Member("db-1"); m.State != Dead {
		t.Errorf("an old Alive made the dead %v", m.State)
	}
	p.Effects()
	later := p.now + p.cfg.ReapAfter
	p.Tick(later)
	if _, known := p.Member("db-1"); known {
		t.Fatal("not forgotten in time")
	}
	dead.changed = later - p.cfg.ReapAfter + time.Second // declared later than here
	if _, err := p.StreamRequest(later, hostAddr(3), pushPullMessage(dead, later)); err != nil {
		t.Fatal(err)
	}
	if m, known := p.Member("db-1"); known {
		t.Errorf("forgotten, and learned again as %v", m.State)
	}
	dead.changed = later - time.Hour // this one failed an hour ago: worth knowing
	if _, err := p.StreamRequest(later, hostAddr(3), pushPullMessage(dead, later)); err != nil {
		t.Fatal(err)
	}
	if m, _ := p.Member("db-1"); m.State != Dead {
		t.Error("a recent failure was not learned")
	}
	p.Tick(later + p.cfg.ReapAfter - time.Hour)
	if _, known := p.Member("db-1"); known {
		t.Error("a failure that was learned late is remembered for longer than where it was seen")
	}
}

// If another member believes that one is dead, this member only suspects it.
func TestDeathInAPushPullStartsASuspicion(t *testing.T) {
	p := newTestPool(t)
	dead := &member{description: &description{Name: "db-1", ID: "aa", Protocols: supported, Addr: hostAddr(2)}, State: Dead}
	if _, err := p.StreamRequest(1, hostAddr(3), pushPullMessage(dead, 1)); err != nil {
		t.Fatal(err)
	}
	if m, _ := p.Member("db-1"); m.State != Suspect {
		t.Errorf("it is %v, want suspect", m.State)
	}
}

// A suspicion still has one accuser after many members have passed it on by
// push-pull.
func TestPushPullDoesNotConfirmASuspicion(t *testing.T) {
	p := newTestPool(t)
	suspect := &member{description: &description{Name: "db-1", ID: "aa", Protocols: supported, Addr: hostAddr(2)}, State: Suspect, suspicion: &suspicion{accusers: []string{"x"}}}
	for range 5 {
		if _, err := p.StreamRequest(1, hostAddr(3), pushPullMessage(suspect, 1)); err != nil {
			t.Fatal(err)
		}
	}
	if a := p.members.byName["db-1"].suspicion.accusers; len(a) != 1 || a[0] != "x" {
		t.Errorf("accusers %q, want x alone", a)
	}
}

// A member that is alone leaves at once. If the group does not hear of the
// Leave, it ends after LeaveTimeout. Afterwards the Pool does nothing more.
func TestLeaveCompletesInTime(t *testing.T) {
	g := newCluster(t, 1)
	alone := g.start("alone", "x", 1)
	alone.pool.Leave(0)
	if e := alone.pool.Effects(); !e.Left {
		t.Error("who is alone waits to leave")
	}
	p := newTestPool(t)
	p.cfg.GossipInterval, p.timers.gossip = 0, Never
	p.Leave(time.Second)
	p.Join(time.Second, hostAddr(9))
	for left := false; !left; left = p.Effects().Left {
		due := p.Deadline()
		if p.Tick(due); p.now > time.Second+p.cfg.LeaveTimeout || p.Deadline() == due {
			t.Fatalf("does not leave in time: at %v, due %v", p.now, due)
		}
	}
	p.Packet(p.now, hostAddr(2), buildMessage(appendPing(nil, 1, "web-1")))
	p.Tick(p.now + time.Hour)
	if p.HasEffects() || p.Deadline() != Never {
		t.Error("does something after it has left")
	}
}

// Two members leave at the same time, and one of them is suspected. They must
// not answer each other so often that no other member hears of it.
func TestLeavingMemberIgnoresAccusations(t *testing.T) {
	p := newTestPool(t)
	p.Leave(1)
	p.Effects()
	p.Packet(1, hostAddr(2), buildMessage(appendClaim(nil, &member{description: p.self.description, State: Suspect}, "db-1")))
	if e := p.Effects(); len(e.Packets) > 0 {
		t.Errorf("sends %v", e.Packets)
	}
}

// A datagram may contain thousands of pings, and the address of its sender may
// be forged.
func TestDatagramWithManyPingsGetsOneAck(t *testing.T) {
	p := newTestPool(t)
	p.Packet(1, hostAddr(2), buildMessage(bytes.Repeat(appendPing(nil, 7, p.self.Name), 1000)))
	if e := p.Effects(); len(e.Packets) != 1 {
		t.Errorf("sends %d datagrams", len(e.Packets))
	}
}

// A call with an earlier time does not turn the time back.
func TestTimeDoesNotGoBackwards(t *testing.T) {
	p := newTestPool(t)
	p.Tick(time.Minute)
	due := p.Deadline()
	p.Tick(time.Second)
	if p.now != time.Minute || p.Deadline() != due {
		t.Errorf("now %v, deadline %v, want %v, %v", p.now, p.Deadline(), time.Minute, due)
	}
}

// A ping for another name was meant for a member that had this address before.
// It gets no ack, by datagram or by stream. Otherwise that member would seem
// alive.
func TestPingForAnotherNameIsNotAcked(t *testing.T) {
	p := newTestPool(t)
	p.queue.clear()
	p.Packet(1, hostAddr(2), buildMessage(appendPing(nil, 1, "web-2")))
	if e := p.Effects(); len(e.Packets) > 0 {
		t.Error("a datagram ping for web-2 got an answer from web-1")
	}
	if _, err := p.StreamRequest(1, hostAddr(2), buildMessage(appendPing(nil, 1, "web-2"))); err == nil {
		t.Error("a stream ping for web-2 got an answer from web-1")
	}
	if p.Stats().Dropped.Misdirected != 2 {
		t.Errorf("%d misdirected, want 2", p.Stats().Dropped.Misdirected)
	}
}

// ReapAfter counts from the time at which a member died here, even if later
// incarnations of it are declared dead too.
func TestReapAfterCountsFromTheFirstDeath(t *testing.T) {
	p := newTestPool(t)
	dead := &member{description: &description{Name: "db-1", ID: "aa", Protocols: supported, Addr: hostAddr(2)}, State: Dead}
	declareDead(t, p, dead)
	diedAt := p.now
	for i := range Incarnation(3) {
		dead.Incarnation = i
		p.Packet(diedAt+time.Duration(i)*time.Hour, hostAddr(3), buildMessage(appendClaim(nil, dead, "db-2")))
	}
	p.Tick(diedAt + p.cfg.ReapAfter)
	if _, known := p.Member("db-1"); known {
		t.Error("remembered for longer than ReapAfter")
	}
}

// A member that is alone keeps no news, because a member that joins gets all
// state. News of a member that was forgotten is dropped as well.
func TestUnneededUpdatesAreDropped(t *testing.T) {
	g := newCluster(t, 1)
	alone := g.start("alone", "x", 1)
	if err := alone.pool.SetTags(0, map[string]string{"a": "b"}); err != nil {
		t.Fatal(err)
	}
	g.applyEffects(alone)
	g.run(time.Second)
	if p := alone.pool; p.queue.len() > 0 || p.timers.gossip != Never {
		t.Errorf("%d updates wait, gossip due at %v", p.queue.len(), p.timers.gossip)
	}
	p := newTestPool(t)
	dead := &member{description: &description{Name: "db-1", ID: "aa", Protocols: supported, Addr: hostAddr(2)}, State: Dead}
	declareDead(t, p, dead)
	p.now += p.cfg.ReapAfter
	p.tickReap()
	if p.queue.has("db-1") {
		t.Error("still says that a forgotten member is dead")
	}
}

// A damaged message with a correct checksum does no harm: the Pool does not
// panic, keeps its invariants and goes on working.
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
			p.StreamReply(now, p.lastID, b, nil)
		}
		p.Tick(now)
		p.Effects()
	}
	p.now = 0
	checkPool(t, p)
	if p.Self().State != Alive || p.Stats().Dropped.Malformed == 0 {
		t.Errorf("this member is %v, %d malformed", p.Self().State, p.Stats().Dropped.Malformed)
	}
}

// corruptionRounds is how many damaged messages are tried.
const corruptionRounds = 20_000

// A machine whose disk was replaced starts again at incarnation 0 with a new
// ID. The former node died at a higher incarnation, but that does not matter:
// incarnations of two nodes cannot be compared.
func TestNewNodeAtTheAddressOfADeadOneIsAccepted(t *testing.T) {
	p := newTestPool(t)
	newMember := func(id string, incarnation Incarnation, state State) *member {
		return &member{description: &description{Name: "db-1", ID: id, Protocols: supported, Addr: hostAddr(2)}, State: state, Incarnation: incarnation}
	}
	p.Packet(0, hostAddr(3), buildMessage(appendClaim(nil, newMember("aa", 3, Alive), "")))
	declareDead(t, p, newMember("aa", 3, Dead))
	p.Packet(p.now, hostAddr(3), buildMessage(appendClaim(nil, newMember("aa", 3, Alive), "")))
	if m, _ := p.Member("db-1"); m.State != Dead {
		t.Fatalf("db-1 is %v, want it dead", m.State)
	}
	p.Packet(p.now, hostAddr(2), buildMessage(appendClaim(nil, newMember("cc", 0, Alive), "")))
	if m, _ := p.Member("db-1"); m.State != Alive || m.ID != "cc" {
		t.Errorf("db-1 is %v under the ID %s, want the new node alive", m.State, m.ID)
	}
}

// When thousands of members start at once, the host must not send each of them
// all members twice. So the first answer contains only the members with the
// joiner's name or ID.
func TestLargePoolSendsMemberListToJoinerOnce(t *testing.T) {
	g := newCluster(t, 1)
	g.startConverged(largePoolSize + 2)
	host, rejoiner := g.nodes[0].pool, g.nodes[largePoolSize].pool.self
	fullSize := len(host.encodeState())
	if n := len(host.handleJoinRequest(claim{Name: []byte("new"), ID: []byte("new"), Addr: hostAddr(200)})); n > fullSize/50 {
		t.Errorf("the first answer has %d bytes, all members have %d", n, fullSize)
	}
	sections, err := host.decodeStream(host.frame(host.handleJoinRequest(claim{Name: []byte(rejoiner.Name), ID: []byte(rejoiner.ID), Addr: rejoiner.Addr})))
	if err != nil || len(sections[0].records) != 2 || string(sections[0].records[1].Name) != rejoiner.Name {
		t.Errorf("a member that joins again is not told of itself: %v", err)
	}
	late := g.start("late", "late", 200)
	g.join(late, 1)
	if !g.runUntil(time.Minute, g.converged) || late.pool.Alive() != largePoolSize+3 {
		t.Errorf("the newcomer knows %d members", late.pool.Alive())
	}
}
