// Package join decides which members an agent contacts to join its gossip pool, and
// when to retry. It is shared by the agent and the simulator, which resolve names, send
// the requests and do the waiting.
package join

import (
	"cmp"
	"hash/fnv"
	"net/netip"
	"slices"
	"time"

	"praetor/internal/agenttags"
	"praetor/swim"
)

const (
	// MaxConcurrent is the maximum number of join requests in flight.
	MaxConcurrent = 8
	// StaggerDelay is how long to wait for a response before also contacting the next
	// target. If only one of 64 known members is reachable, the agent finds it within
	// two minutes.
	StaggerDelay = time.Second

	firstRetryDelay     = 500 * time.Millisecond // short, because agents are often started together
	maxPersistedMembers = 64
)

// RequiredJoins returns the number of members that an agent joins through. One is
// enough for a client. Servers use more because there are few of them and they must
// find each other quickly.
func RequiredJoins(server bool) int {
	if server {
		return 8
	}
	return 1
}

// Round is one pass over the join targets. Until the round is done, the driver calls
// Next at the start, after each response, and whenever StaggerDelay has elapsed since
// the last request.
type Round struct {
	Targets  int // number of targets
	Required int // number of successful joins that completes the round
	Joined   int // number of successful joins so far

	started, pending int
}

// Next returns the index of the next target to contact, if one should be contacted now.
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

// Backoff returns the delay after a failed round, given the previous delay or 0.
func Backoff(previous, longest time.Duration) time.Duration {
	if previous == 0 {
		return firstRetryDelay
	}
	return min(2*previous, longest)
}

// UnjoinedAddrs returns the addresses in addrs that have no known member, or only
// members that have left. Joining through them merges pools that are unaware of each
// other. The addresses of failed members are omitted, because gossip retries them by
// itself. An address in aliases is also omitted: it has already led to a member that is
// known under another address.
func UnjoinedAddrs(
	members []swim.Member, addrs []netip.AddrPort, aliases map[netip.AddrPort]bool,
) (missing []netip.AddrPort) {
	gone := map[netip.AddrPort]bool{} // whether all members at the address have left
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

// AddrsToPersist returns the addresses to save so that the agent can rejoin after a
// restart. It selects live members, servers first. Each agent selects a different set,
// so that they do not all contact the same members after a power failure.
func AddrsToPersist(members []swim.Member, self string) (addrs []netip.AddrPort) {
	var servers, clients []swim.Member
	for _, m := range members {
		switch {
		case m.Name == self || m.State != swim.Alive:
		case agenttags.ParseAgent(m).Server:
			servers = append(servers, m)
		default:
			clients = append(clients, m)
		}
	}
	for _, group := range [][]swim.Member{servers, clients} {
		slices.SortFunc(group, func(a, b swim.Member) int {
			return cmp.Compare(pairHash(self, a.Name), pairHash(self, b.Name))
		})
		for _, m := range group[:min(len(group), maxPersistedMembers-len(addrs))] {
			addrs = append(addrs, m.Addr)
		}
	}
	return addrs
}

// pairHash returns a deterministic, pseudorandom number for a pair of members.
func pairHash(self, other string) uint64 {
	h := fnv.New64a()
	h.Write([]byte(self + "\x00" + other))
	return h.Sum64()
}
