package gossip

import (
	"praetor/internal/agenttags"
	"praetor/swim"
)

// Counts summarizes the list that Pool.Members returns.
type Counts struct {
	All, Live, Dead, Left int
	LiveServers           int
}

// Counts returns the number of members in each state. They are counted when the members
// change, so monitoring a large pool costs no more than monitoring a small one.
func (p *Pool) Counts() Counts { return *p.counts.Load() }

func countMembers(members []swim.Member) *Counts {
	c := &Counts{All: len(members)}
	for _, m := range members {
		switch {
		case m.State == swim.Dead:
			c.Dead++
		case m.State == swim.Left:
			c.Left++
		case m.State.Live():
			if c.Live++; m.Tags[agenttags.TagRole] == agenttags.RoleServer {
				c.LiveServers++
			}
		}
	}
	return c
}
