package local

import (
	"math/bits"
	"slices"
	"strings"
	"time"

	"praetor/catalog"
	"praetor/internal/lib/radix"
)

// CallID identifies a server call and matches it to its result.
type CallID uint64

// CallKind identifies the operation of a Call.
type CallKind uint8

const (
	Fetch      CallKind = iota // read this node's catalog entries; pass the result to Fetched
	Register                   // write Registration; pass the result to Done
	Deregister                 // write Deregistration; pass the result to Done
)

// Call is a request that the driver must send to a server. The driver reports the
// result of each call exactly once, with an error if the call timed out.
type Call struct {
	ID             CallID
	Kind           CallKind
	Registration   catalog.Registration
	Deregistration catalog.Deregistration
}

// View holds the catalog's entries for this node. Node is nil if the node is not
// registered. The view must not come from a stale read.
type View struct {
	Node     *catalog.Node
	Services []*catalog.Service
	Checks   []*catalog.Check
	Partial  bool `json:",omitempty"` // the catalog may have more entries that the token cannot read
}

const (
	retryFirst = time.Second      // the delay after the first failure
	retryMax   = 15 * time.Second // the longest delay after a failure
	maxBatch   = 64               // maximum checks per call
	maxCalls   = 16               // maximum concurrent calls
)

// lateWriteWindow is how long a failed write may still take effect, because its
// connection is merely slow or its server is waiting for a leader. Such a write would
// undo later ones. The same applies to the last write before an agent restart.
const lateWriteWindow = 20 * time.Second

// syncState tracks synchronization with the catalog.
type syncState struct {
	lastID         CallID
	pending        []*pendingCall // calls in flight
	fetched        bool           // a full sync has succeeded
	nameTaken      bool           // the catalog has another node under this name, which owns the entries
	nextFull       time.Duration  // when the next full sync is due
	requestedAt    time.Duration  // time requested by SyncSoon, or never; an earlier sync does not satisfy it
	retryAt        time.Duration  // make no call before this time
	failures       int            // consecutive failures
	lateWriteUntil time.Duration  // a failed write may still take effect until this time
	cursor         string         // the row at which writing resumes after a failure
	scale          int            // multiplier for the full sync interval
}

// pendingCall records the items that a call carries and their generations when it was
// made.
type pendingCall struct {
	id      CallID
	kind    CallKind
	group   string
	node    uint64 // the node's generation, or 0 if not included
	service uint64 // the service's generation, or 0 if not included
	checks  map[string]uint64
}

// SetClusterSize adapts the interval between full syncs to the number of nodes,
// so that large clusters do not overload their servers. The factor is 1 up to
// 128 nodes, 2 up to 256, 3 up to 512 and so on.
func (s *State) SetClusterSize(nodes int) {
	s.sync.scale = 1 + bits.Len(uint(max(nodes-1, 0)/128))
}

// SyncSoon schedules a full sync at a random time within the given duration. Call it
// after the other members have considered this node gone, because the catalog may have
// dropped its entries. See [RejoinSyncWindow].
func (s *State) SyncSoon(now, within time.Duration) {
	p := &s.sync
	p.requestedAt = min(p.requestedAt, now+s.randomUpTo(within))
	p.nextFull = min(p.nextFull, p.requestedAt)
}

// Syncing reports whether a service or its checks have unsynced changes and no call has
// failed recently. A serviceID of "" means the node.
func (s *State) Syncing(serviceID string) bool {
	for range s.indexes.unsynced.All(radix.Key(serviceID, ""), nil) {
		return s.sync.failures == 0
	}
	return false
}

// RejoinSyncWindow is the period within which a node runs a full sync after refuting a
// report that it was gone. It keeps the nodes from all syncing simultaneously when a
// partition heals.
const RejoinSyncWindow = 10 * time.Second

// nextCalls returns the calls to make now. It returns none while other calls are in
// flight.
//
// Items are grouped by service, and the group "" holds the node and its checks. Each
// call covers one group. After a failure, syncing resumes with the group after the
// failed one, so that a registration that the servers reject does not block the others.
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

// nextWrites returns the calls for the next unsynced groups. Only service registrations
// run concurrently, because they are independent of each other. The node must be
// written before its services. A deregistration runs alone, because the catalog may
// list the removed check under another service.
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

// hasPending reports whether a call for the group is in flight.
func (p *syncState) hasPending(group string) bool {
	return slices.ContainsFunc(p.pending, func(w *pendingCall) bool { return w.group == group })
}

// finish removes and returns the pending call with the given ID, or returns nil if
// there is none.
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

// purgeRemoved deletes the records of removed items without a write. It is used when
// the catalog has no entries for this node.
func (s *State) purgeRemoved() {
	for row := range s.indexes.unsynced.All("", nil) { // removed items are always unsynced
		service, id, _ := strings.Cut(row, radix.Separator)
		if c := s.checks[id]; c != nil && c.gone {
			s.deleteCheck(c)
		} else if svc := s.services[service]; id == "" && svc != nil && svc.gone {
			s.deleteService(svc)
		}
	}
}

// buildCall returns the next call for an unsynced group. Removals come first, followed
// by one registration with everything else.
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

// Done handles the result of a Register or Deregister call. It ignores the result of a
// call that is not in flight.
func (s *State) Done(now time.Duration, id CallID, err error) {
	w := s.sync.finish(id, false)
	if w == nil {
		return
	}
	if err != nil {
		s.handleFailure(now, w, err)
		return
	}
	if now >= s.sync.retryAt { // no concurrent call has failed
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

// handleFailure schedules a full sync followed by a retry. The sync is needed because
// the catalog may have fewer entries than this agent believes, and because a failed
// write may have been applied anyway. If several concurrent calls fail, only the first
// failure counts.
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

// resetFailures clears the failure count and reports that syncing has recovered.
func (s *State) resetFailures() {
	if s.sync.failures > 0 {
		s.sync.failures = 0
		s.emitEvent(SyncOK, "", "catalog sync has recovered")
	}
}

// randomUpTo returns a random duration in [0, d).
func (s *State) randomUpTo(d time.Duration) time.Duration {
	if d <= 0 {
		return 0
	}
	return time.Duration(s.cfg.Rand.Int64N(int64(d)))
}
