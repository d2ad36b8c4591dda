package swim

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"
)

// fullPool returns a Pool with MaxMembers members, of which the given number are not live.
// Member mI of those failed, left or was pruned at second I.
func fullPool(t *testing.T, departed int) *Pool {
	cfg := DefaultLAN()
	cfg.Name, cfg.ID, cfg.Addr, cfg.Rand = "self", "self", hostAddr(1), rand.New(rand.NewPCG(1, 1))
	p, err := New(MaxMembers*time.Second, cfg)
	if err != nil {
		t.Fatal(err)
	}
	for i := MaxMembers - 2; i >= 0; i-- {
		m := &member{description: newDescription(aliveClaimOf(fmt.Sprint("m", i))), stateChangedAt: time.Duration(i) * time.Second}
		if i < departed {
			m.State = Dead + State(i%3)
		} else {
			p.members.live++
		}
		p.members.byName[m.Name], p.members.ring = m, append(p.members.ring, m)
	}
	return p
}

func aliveClaimOf(name string) claim {
	return claim{Name: []byte(name), ID: []byte(name), Addr: hostAddr(2), Protocols: supportedProtocols}
}

// A new member displaces the members that departed longest ago, and never a live one.
func TestFullPoolEvictsOldestDepartedMembers(t *testing.T) {
	for _, departed := range []int{0, 1, 60000} {
		p := fullPool(t, departed)
		p.applyUpdate(aliveClaimOf("new"))
		if _, added := p.Member("new"); added != (departed > 0) {
			t.Errorf("%d departed: new member added = %v", departed, added)
		}
		evicted := min(departed, evictionBatch)
		for i := range MaxMembers - 1 {
			if _, known := p.Member(fmt.Sprint("m", i)); known != (i >= evicted) {
				t.Fatalf("%d departed: m%d known = %v, want only the oldest %d evicted", departed, i, known, evicted)
			}
		}
		if events := p.Effects().Events; departed > 0 && events[0].Kind != Reaped {
			t.Errorf("%d departed: the first event is %v, want %v", departed, events[0].Kind, Reaped)
		}
	}
}

// Peers that have not evicted a member yet do not bring it back, by push-pull or by gossip.
func TestEvictedMemberIsNotRelearned(t *testing.T) {
	p := fullPool(t, 60000)
	p.applyUpdate(aliveClaimOf("new"))
	c := aliveClaimOf("m0")
	for c.state = Dead; c.state <= Pruned; c.state++ {
		p.mergeRecord(record{claim: c, age: time.Hour}, []byte("peer"))
		p.applyUpdate(c)
		if m, known := p.Member("m0"); known {
			t.Fatalf("m0 is back as %v", m.State)
		}
	}
}
