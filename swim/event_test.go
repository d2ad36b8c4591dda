package swim

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"praetor/internal/dev/testdepth"
)

// An event is accepted at most once, even if it is repeated, delayed or reordered.
// Every event is accepted until the list of recent events is full.
func TestEventIsAcceptedAtMostOnce(t *testing.T) {
	for seed := range testdepth.Pick[uint64](3, 10, 20) {
		rng := rand.New(rand.NewPCG(seed, 2))
		p := newTestPool(t)
		total := maxEvents/2 + rng.IntN(2*maxEvents)
		var stream []UserEvent
		for i := range total {
			e := UserEvent{Time: LamportTime(1 + i/3), Name: "e"}
			for k := range e.ID {
				e.ID[k] = byte(rng.Uint32())
			}
			for range 1 + rng.IntN(3) {
				stream = append(stream, e)
			}
		}
		rng.Shuffle(len(stream), func(i, j int) { stream[i], stream[j] = stream[j], stream[i] })
		received := map[EventID]int{}
		for _, e := range stream {
			p.Packet(1, hostAddr(2), buildMessage(appendEvent(nil, e)))
			for _, u := range p.Effects().UserEvents {
				received[u.ID]++
			}
			if len(p.events.recent) > maxEvents || !slices.IsSortedFunc(p.events.recent, UserEvent.compare) {
				t.Fatalf("seed %d: %d recent events, sorted = %v; want at most maxEvents, sorted",
					seed, len(p.events.recent), slices.IsSortedFunc(p.events.recent, UserEvent.compare))
			}
		}
		for id, n := range received {
			if n > 1 {
				t.Fatalf("seed %d: event %v was accepted %d times, want once", seed, id, n)
			}
		}
		if total <= maxEvents && len(received) != total {
			t.Errorf("seed %d: accepted %d events, want %d", seed, len(received), total)
		}
	}
}

// In Consul issues 14200 and 9927, the gossip queue for join, leave and user events
// overflowed. A member that handles 10,000 events and 10,000 leaves must stay within
// its limits.
func TestFloodOfEventsAndLeavesStaysWithinLimits(t *testing.T) {
	p := newTestPool(t)
	for i := range 10_000 {
		m := &member{
			description: &description{
				Name: fmt.Sprint("m", i), ID: fmt.Sprint("id", i), Addr: hostAddr(100 + i%60000), Protocols: supportedProtocols,
			},
		}
		p.Packet(1, hostAddr(2), buildMessage(appendClaim(nil, m, "")))
		m.State = Left
		p.Packet(1, hostAddr(2), buildMessage(appendClaim(nil, m, m.Name)))
		if _, err := p.Fire(1, UserEvent{Name: "e", Payload: make([]byte, MaxEventPayload)}); err != nil {
			t.Fatal(err)
		}
		p.Effects()
		if i%100 == 0 {
			checkQueue(t, &p.queue)
			checkQueue(t, &p.events.queue)
		}
	}
	st := p.Stats()
	if st.Queued > maxQueue || p.queue.bytes > maxQueueBytes || st.Events.Queued > maxEventQueue ||
		p.events.queue.bytes > maxEventQueueBytes {
		t.Errorf("queues exceed their limits: %d updates (%d bytes), %d events (%d bytes)",
			st.Queued, p.queue.bytes, st.Events.Queued, p.events.queue.bytes)
	}
	if len(p.events.recent) != maxEvents || st.Dropped.Full == 0 {
		t.Errorf("%d recent events and %d drops, want maxEvents and at least one drop", len(p.events.recent), st.Dropped.Full)
	}
}

// The smallest packet holds the largest membership update together with the clock and a
// ping for the longest name.
func TestLargestUpdateFitsInPacket(t *testing.T) {
	m := &member{description: &description{
		Name: strings.Repeat("n", MaxName), ID: strings.Repeat("i", MaxID), Addr: netip.MustParseAddrPort("[2001:db8::1]:65535"),
		encodedTags: strings.Repeat("t", MaxTags), Protocols: supportedProtocols,
	}, Incarnation: maxIncarnation}
	state := eventState{clock: maxLamport}
	b := appendHeader(nil, strings.Repeat("l", MaxLabel))
	b = appendClaim(appendPing(b, math.MaxUint32, m.Name), m, "")
	if b = state.appendClock(b); len(b) > MinPacket {
		t.Errorf("datagram size = %d, want at most %d", len(b), MinPacket)
	}
}

// The largest event fits into the smallest packet.
func TestLargestEventFitsInPacket(t *testing.T) {
	long := strings.Repeat("x", MaxEventName)
	e := UserEvent{Time: maxLamport, Name: long, Payload: make([]byte, MaxEventPayload), Filter: EventFilter{long, long, long}}
	header := len(appendHeader(nil, strings.Repeat("l", MaxLabel)))
	if n := header + len(appendEvent(nil, e)); n > MinPacket {
		t.Errorf("datagram size = %d, want at most %d", n, MinPacket)
	}
}

func TestFireRejectsOversizedEvent(t *testing.T) {
	p := newTestPool(t)
	p.Effects()
	long := strings.Repeat("x", MaxEventName+1)
	for _, e := range []UserEvent{
		{Name: long}, {Name: "e", Payload: make([]byte, MaxEventPayload+1)},
		{Name: "e", Filter: EventFilter{Node: long}}, {Name: "e", Filter: EventFilter{Service: long}},
		{Name: "e", Filter: EventFilter{Tag: long}},
	} {
		if _, err := p.Fire(1, e); !errors.Is(err, ErrEventTooLarge) {
			t.Errorf("Fire(%d-byte name, %d-byte payload) = %v, want ErrEventTooLarge", len(e.Name), len(e.Payload), err)
		}
	}
	if _, err := p.Fire(1, UserEvent{}); err == nil {
		t.Error("Fire accepted an event without a name")
	}
	if p.HasEffects() {
		t.Error("rejected events produced effects")
	}
	p.Leave(2)
	if _, err := p.Fire(3, UserEvent{Name: "e"}); !errors.Is(err, errLeaving) {
		t.Errorf("Fire while leaving = %v, want errLeaving", err)
	}
}

// User events do not delay membership updates. A tag change spreads about as fast
// during a storm of events as it does without one.
func TestEventsDoNotDelayMembershipUpdates(t *testing.T) {
	propagationTime := func(numEvents int) time.Duration {
		cl := newCluster(t, 3)
		cl.startConverged(16)
		n1 := cl.node("n1")
		for range numEvents {
			n1.pool.Fire(cl.now, UserEvent{Name: "storm", Payload: make([]byte, 400)})
		}
		cl.applyEffects(n1)
		start := cl.now
		n1.pool.SetTags(cl.now, map[string]string{"new": "1"})
		cl.applyEffects(n1)
		allUpdated := func() bool {
			for _, n := range cl.nodes {
				if m, _ := n.pool.Member("n1"); m.Tags["new"] == "" {
					return false
				}
			}
			return true
		}
		if !cl.runUntil(time.Minute, allUpdated) {
			t.Fatal("update did not reach all members")
		}
		return cl.now - start
	}
	withoutEvents, withEvents := propagationTime(0), propagationTime(2000)
	if withEvents > 2*withoutEvents+time.Second {
		t.Errorf("update took %v during an event storm, %v without one", withEvents, withoutEvents)
	}
}
