// Package join decides through which members an agent joins its gossip pool, and
// when it retries. The agent and the simulator share it. They resolve names, send
// the requests and do the waiting.
package join

import (
	"cmp"
	"hash/fnv"
	"net/netip"
	"slices"
	"time"

	"praetor/internal/roster"
	"praetor/swim"
)

const (
	// MaxConcurrent is how many targets are asked at the same time.
	MaxConcurrent = 8
	// Stagger is how long to wait for a response before the next target is asked as
	// well. If only one of 64 known members is reachable, the agent finds it within
	// two minutes.
	Stagger = time.Second

	firstRetry = 500 * time.Millisecond // short, because agents are often started together
	maxKnown   = 64                     // members that are remembered
)

// RequiredJoins returns how many members an agent joins through. For a client, one is
// enough. There are only a few servers, and they must find each other at once.
func RequiredJoins(server bool) int {
	if server {
		return 8
	}
	return 1
}

// Round is one pass over the targets. Until it is done, the driver calls Next at the
// start, after each response, and when Stagger has passed since the last request.
type Round struct {
	Targets  int // how many there are
	Required int // the round ends once so many have accepted
	Joined   int // how many have

	started, pending int
}

// Next returns the index of the target to ask now, if there is one.
func (r *Round) Next() (target int, ok bool) {
	if r.Done() || r.started == r.Targets || r.pending == MaxConcurrent {
		return 0, false
	}
	r.started++
	r.pending++
	return r.started - 1, true
}

// RecordResult records the outcome of a request.
func (r *Round) RecordResult(joined bool) {
	r.pending = max(r.pending-1, 0)
	if joined {
		r.Joined++
	}
}

// Done reports whether enough targets have accepted, or all have responded.
func (r *Round) Done() bool {
	return r.Joined >= r.Required || r.started == r.Targets && r.pending == 0
}

// Backoff returns the wait after a failed round, given the previous wait or 0.
func Backoff(previous, longest time.Duration) time.Duration {
	if previous == 0 {
		return firstRetry
	}
	return min(2*previous, longest)
}

// Missing returns the addresses at which no member is known, or only members that
// have left. Joining through them unites groups that do not know each other. The
// address of a failed member is not missing, because gossip itself retries it. Nor
// is an alias: an address that led to a member which is known under another one.
func Missing(members []swim.Member, addrs []netip.AddrPort, aliases map[netip.AddrPort]bool) (missing []netip.AddrPort) {
	gone := map[netip.AddrPort]bool{} // by address: whether all its members have left
	for _, m := range members {
		allGone, known := gone[m.Addr]
		gone[m.Addr] = m.State.Gone() && (allGone || !known)
	}
	for _, a := range addrs {
		if left, known := gone[a]; left || !known && !aliases[a] {
			missing = append(missing, a)
		}
	}
	return missing
}

// Known selects the members to remember for the next start: live ones, servers first.
// Each agent selects different ones, so that they do not all ask the same members after
// a power failure.
func Known(members []swim.Member, self string) (addrs []netip.AddrPort) {
	var servers, clients []swim.Member
	for _, m := range members {
		switch {
		case m.Name == self || m.State != swim.Alive:
		case roster.AgentOf(m).Server:
			servers = append(servers, m)
		default:
			clients = append(clients, m)
		}
	}
	for _, group := range [][]swim.Member{servers, clients} {
		slices.SortFunc(group, func(a, b swim.Member) int { return cmp.Compare(pairHash(self, a.Name), pairHash(self, b.Name)) })
		for _, m := range group[:min(len(group), maxKnown-len(addrs))] {
			addrs = append(addrs, m.Addr)
		}
	}
	return addrs
}

// pairHash returns a number for a pair of members. It is always the same for
// the same pair, and looks random when pairs are compared.
func pairHash(self, other string) uint64 {
	h := fnv.New64a()
	h.Write([]byte(self + "\x00" + other))
	return h.Sum64()
}
