package world

import (
	"math/rand/v2"
	"testing"
	"time"

	"praetor/sim/fault"
)

func TestClockToWorldReturnsEarliestTime(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 4))
	for range 100_000 {
		c := clock{
			start: time.Duration(r.Int64N(1e15)), offset: time.Duration(r.Int64N(1e12)),
			drift: fault.PPM(r.Int64N(2*fault.Million) - fault.Million/2),
		}
		local := c.offset + time.Duration(r.Int64N(1e15))
		world := c.toWorld(local)
		if c.toLocal(world) < local || c.toLocal(world-3) >= local {
			t.Fatalf("clock %+v reads %v at %v and %v 3 ns earlier; want the earliest time at which it reads %v",
				c, c.toLocal(world), world, c.toLocal(world-3), local)
		}
	}
	if (clock{drift: 500}).toWorld(never+5) != never {
		t.Error("world(never+5) is a finite time, want never")
	}
}
