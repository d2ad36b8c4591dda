package local

import (
	"math/bits"
	"slices"
	"strings"
	"time"

	"praetor/catalog"
	"praetor/internal/lib/radix"
)

// CallID identifies a call to a server. The answer carries the same CallID.
type CallID uint64

// CallKind says what a Call asks for.
type CallKind uint8

const (
	Fetch      CallKind = iota // read what the catalog holds of this node; answered by Fetched
	Register                   // write Registration; answered by Done
	Deregister                 // write Deregistration; answered by Done
)

// Call is a request that the driver must make on a server. The driver answers
// each call exactly once, with an error if no answer came within its time
// limit.
type Call struct {
	ID             CallID
	Kind           CallKind
	Registration   catalog.Registration
	Deregistration catalog.Deregistration
}

// View is what the catalog holds of this node. Node is nil if the catalog does
// not know the node. The view must not come from a stale read.
type View struct {
	Node     *catalog.Node
	Services []*catalog.Service
	Checks   []*catalog.Check
	Partial  bool `json:",omitempty"` // the catalog may hold more, which the token may not read
}

const (
	retryFirst = time.Second      // the delay after the first failure
	retryMax   = 15 * time.Second // the longest delay after a failure
	maxBatch   = 64               // checks in one call
	maxCalls   = 16               // calls at the same time
)

// lateWriteWindow is how long a failed write may still take effect. Its connection
// may only be slow, or the server that has the write may be looking for a
// leader. A late write would undo what was written after it. The same holds for
// the last write before a restart of the agent.
const lateWriteWindow = 20 * time.Second

// syncState is the state of the synchronization with the catalog.
type syncState struct {
	lastID         CallID
	pending        []*pendingCall // the calls that are under way
	fetched        bool           // a full sync has succeeded
	nameTaken      bool           // another node has this node's name in the catalog; the entries there are its own
	nextFull       time.Duration  // when the next full sync is due
	requestedAt    time.Duration  // when SyncSoon wants a full sync, or never; an earlier one does not count
	retryAt        time.Duration  // make no call before this time
	failures       int            // in a row
	lateWriteUntil time.Duration  // until then, a failed write may still take effect
	cursor         string         // the row at which writing continues after a failure
	scale          int            // factor for the interval between full syncs
}

// pendingCall records which items a call carries, each with its generation at that
// time.
type pendingCall struct {
	id      CallID
	kind    CallKind
	group   string
	node    uint64 // 0 if the call does not carry it
	service uint64 // 0 if the call does not carry it
	checks  map[string]uint64
}

// SetClusterSize adapts the interval between full syncs to the number of nodes,
// so that large clusters do not overload their servers. The factor is 1 up to
// 128 nodes, 2 up to 256, 3 up to 512 and so on.
func (s *State) SetClusterSize(nodes int) {
	s.sync.scale = 1 + bits.Len(uint(max(nodes-1, 0)/128))
}

// SyncSoon asks for a full sync at a random time within the given duration. It
// is for a node that the others believed to be gone: the catalog may have lost
// its entries. See [RejoinSyncWindow].
func (s *State) SyncSoon(now, within time.Duration) {
	p := &s.sync
	p.requestedAt = min(p.requestedAt, now+s.randomUpTo(within))
	p.nextFull = min(p.nextFull, p.requestedAt)
}

// Syncing reports whether a change of a service or its checks is on its way to
// the catalog, and no call has failed lately. serviceID "" means the node.
func (s *State) Syncing(serviceID string) bool {
	for range s.indexes.unsynced.All(radix.Key(serviceID, ""), nil) {
		return s.sync.failures == 0
	}
	return false
}

// RejoinSyncWindow is the time within which a node checks its entries in the catalog
// after it has refuted a report that it was gone. The nodes that a partition
// had cut off thus do not all ask at once.
const RejoinSyncWindow = 10 * time.Second

// nextCalls returns the calls to make now. There are none while others are under
// way.
//
// Items are grouped by service. The group "" is the node with its own checks.
// One call carries what one group needs. After a failure, the groups behind the
// failed one come first, so that a registration that the servers refuse does
// not hold up the others.
func (s *State) nextCalls(now time.Duration) []Call {
	p := &s.sync
	if len(p.pending) > 0 || now < p.retryAt {
		return nil
	}
	if now >= p.nextFull {
		if now >= p.requestedAt {
			p.requestedAt = never
		}
		return []Call{s.startCall(Call{Kind: Fetch}, pendingCall{kind: Fetch})}
	}
	if p.nameTaken {
		s.purgeRemoved()
	}
	return s.nextWrites()
}

// nextWrites returns the calls for the next groups that are not synced. Only
// registrations of services are made at the same time, because they do not
// depend on each other. The node must be written before its services. A
// deregistration is made alone, because the catalog may hold the removed check
// under another service.
func (s *State) nextWrites() (calls []Call) {
	p := &s.sync
	for from := p.cursor; len(calls) < maxCalls; {
		group, ok := s.indexes.nextGroup(from)
		if !ok || len(calls) > 0 && (group == "" || p.hasPending(group)) {
			break
		}
		c, w := s.buildCall(group)
		exclusive := group == "" || w.node > 0 || w.kind == Deregister
		if exclusive && len(calls) > 0 {
			break
		}
		calls = append(calls, s.startCall(c, w))
		if exclusive {
			break
		}
		from = afterGroup(group)
	}
	return calls
}

// afterGroup returns a row that sorts after all rows of the group.
func afterGroup(group string) string { return group + "\x01" }

// hasPending reports whether a call for the group is under way.
func (p *syncState) hasPending(group string) bool {
	return slices.ContainsFunc(p.pending, func(w *pendingCall) bool { return w.group == group })
}

// finish removes a call from those under way and returns its write. It returns
// nil if there is no such call.
func (p *syncState) finish(id CallID, fetch bool) *pendingCall {
	i := slices.IndexFunc(p.pending, func(w *pendingCall) bool { return w.id == id && (w.kind == Fetch) == fetch })
	if i < 0 {
		return nil
	}
	w := p.pending[i]
	p.pending = slices.Delete(p.pending, i, i+1)
	return w
}

func (s *State) startCall(c Call, w pendingCall) Call {
	s.sync.lastID++
	c.ID, w.id = s.sync.lastID, s.sync.lastID
	s.sync.pending = append(s.sync.pending, &w)
	return c
}

// purgeRemoved deletes the records of removed items without a write. The
// catalog has nothing of this node.
func (s *State) purgeRemoved() {
	for row := range s.indexes.unsynced.All("", nil) { // removed items are among them
		service, id, _ := strings.Cut(row, radix.Separator)
		if c := s.checks[id]; c != nil && c.gone {
			s.deleteCheck(c)
		} else if svc := s.services[service]; id == "" && svc != nil && svc.gone {
			s.deleteService(svc)
		}
	}
}

// buildCall returns the next call for a group that is not synced. Removals come
// first, then one registration with everything else.
func (s *State) buildCall(group string) (Call, pendingCall) {
	svc := s.services[group]
	w := pendingCall{kind: Deregister, group: group, checks: map[string]uint64{}}
	unsynced := s.indexes.unsyncedChecks(group)
	if svc != nil && svc.gone {
		w.service = svc.gen
		for id := range unsynced {
			if c := s.checks[id]; !c.moved { // the catalog removes a service together with its checks
				w.checks[id] = c.gen
			}
		}
		return Call{Kind: Deregister, Deregistration: catalog.Deregistration{Node: s.cfg.Node.Node, ServiceID: group}}, w
	}
	for id := range unsynced {
		if c := s.checks[id]; c.gone {
			w.checks[id] = c.gen
			return Call{Kind: Deregister, Deregistration: catalog.Deregistration{Node: s.cfg.Node.Node, CheckID: id}}, w
		}
	}

	w.kind = Register
	reg := catalog.Registration{Node: s.cfg.Node, SkipNodeUpdate: s.node.synced}
	if !s.node.synced {
		w.node = s.node.gen
	}
	if svc != nil && !svc.synced {
		spec := cloneService(svc.spec)
		reg.Service, w.service = &spec, svc.gen
	}
	for id := range unsynced {
		if len(reg.Checks) == maxBatch {
			break
		}
		c := s.checks[id]
		c.timers.flush = never
		s.indexCheck(c)
		w.checks[id] = c.gen
		reg.Checks = append(reg.Checks, s.catalogCheck(c))
	}
	return Call{Kind: Register, Registration: reg}, w
}

// Done takes the answer to a Register or Deregister call. It ignores an answer
// to a call that is not under way.
func (s *State) Done(now time.Duration, id CallID, err error) {
	w := s.sync.finish(id, false)
	if w == nil {
		return
	}
	if err != nil {
		s.handleFailure(now, w, err)
		return
	}
	if now >= s.sync.retryAt { // no call made at the same time has failed
		s.resetFailures()
		s.sync.cursor = ""
	}
	if w.node == s.node.gen {
		s.node.synced = true
		s.indexNode()
		if s.sync.nameTaken { // this node has taken over the name, and with it the other node's entries
			s.sync.nameTaken, s.sync.nextFull = false, now
		}
	}
	if svc := s.services[w.group]; svc != nil && w.service == svc.gen {
		svc.synced = true
		s.indexService(svc)
		if svc.gone {
			s.deleteService(svc)
		}
	}
	for _, id := range sortedKeys(w.checks) {
		if c := s.checks[id]; c != nil && c.gen == w.checks[id] {
			c.synced, c.moved = true, false
			s.indexCheck(c)
			if c.gone {
				s.deleteCheck(c)
			}
		}
	}
}

// handleFailure schedules another attempt after a full sync. The sync is needed
// because the catalog may hold less than this agent believes, and because a
// failed write may have happened all the same. If several calls made at the
// same time fail, only the first failure counts.
func (s *State) handleFailure(now time.Duration, w *pendingCall, err error) {
	p := &s.sync
	if w.kind != Fetch {
		p.lateWriteUntil = now + lateWriteWindow
	}
	if now < p.retryAt {
		return
	}
	delay := min(retryFirst<<min(p.failures, 10), retryMax)
	p.failures++
	p.retryAt = now + delay/2 + s.randomUpTo(delay/2)
	p.nextFull = min(p.nextFull, p.retryAt)
	traceSyncFailed.Hit()
	action := "read this node's registrations"
	switch w.kind {
	case Register, Deregister:
		p.cursor = afterGroup(w.group)
		action = "sync service " + w.group
		if w.group == "" {
			action = "sync the node and its checks"
		}
	}
	s.emitEvent(SyncError, w.group, "could not %s: %v; next attempt in %v", action, err, (p.retryAt - now).Round(time.Millisecond))
}

// resetFailures ends a series of failures.
func (s *State) resetFailures() {
	if s.sync.failures > 0 {
		s.sync.failures = 0
		s.emitEvent(SyncOK, "", "the catalog answers again")
	}
}

// randomUpTo returns a random duration in [0, d).
func (s *State) randomUpTo(d time.Duration) time.Duration {
	if d <= 0 {
		return 0
	}
	return time.Duration(s.cfg.Rand.Int64N(int64(d)))
}
