package localcatalog

import (
	"cmp"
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
	Fetch      CallKind = iota // read this node's catalog entries; pass the result to FetchDone
	Register                   // write Registration; pass the result to WriteDone
	Deregister                 // write Deregistration; pass the result to WriteDone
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
	firstRetryDelay    = time.Second      // the delay after the first failure
	maxRetryDelay      = 15 * time.Second // the longest delay after a failure
	maxChecksPerCall   = 64
	maxConcurrentCalls = 16
)

// lateWriteWindow is how long after its failure a write may still take effect. A write
// that timed out may be on a slow connection, or its server may be waiting for a
// leader. If it is applied late, it undoes later writes. The same applies to the last
// write before an agent restart.
const lateWriteWindow = 20 * time.Second

// syncState tracks synchronization with the catalog.
type syncState struct {
	lastID          CallID
	pending         []*pendingCall // calls in flight
	fetched         bool           // a full sync has succeeded
	nameTaken       bool           // the catalog has another node under this name, which owns the entries
	nextFullSync    time.Duration  // when the next full sync is due
	requestedSyncAt time.Duration  // time requested by SyncSoon, or never; an earlier sync does not satisfy it
	retryAt         time.Duration  // make no call before this time
	failures        int            // consecutive failures
	lateWriteUntil  time.Duration  // a failed write may still take effect until this time
	cursor          string         // the index key at which writing resumes after a failure
	intervalScale   int            // multiplier for the full sync interval
}

// pendingCall records the items that a call carries and their generations when it was
// made.
type pendingCall struct {
	id         CallID
	kind       CallKind
	group      string
	nodeGen    uint64 // the node's generation, or 0 if not included
	serviceGen uint64 // the service's generation, or 0 if not included
	checkGens  map[string]uint64
}

// SetClusterSize adapts the interval between full syncs to the number of nodes,
// so that large clusters do not overload their servers. The factor is 1 up to
// 128 nodes, 2 up to 256, 3 up to 512 and so on.
func (s *State) SetClusterSize(nodes int) {
	s.sync.intervalScale = 1 + bits.Len(uint(max(nodes-1, 0)/128))
}

// SyncSoon schedules a full sync at a random time within the given duration. Call it
// after the other members have considered this node gone, because the catalog may have
// dropped its entries. See [RejoinSyncWindow].
func (s *State) SyncSoon(now, within time.Duration) {
	st := &s.sync
	st.requestedSyncAt = min(st.requestedSyncAt, now+s.randomUpTo(within))
	st.nextFullSync = min(st.nextFullSync, st.requestedSyncAt)
}

// resyncWindow is the period over which a small cluster's nodes spread their Resync.
const resyncWindow = 2 * time.Second

// Resync is like SyncSoon, for a catalog that may have been replaced. Earlier failures say
// nothing about that catalog, so a backoff ends with the sync. It must not end sooner, because
// after an outage every node has an overdue call.
func (s *State) Resync(now time.Duration) {
	at := now + s.randomUpTo(resyncWindow*time.Duration(s.sync.intervalScale))
	s.sync.failures, s.sync.retryAt = 0, min(s.sync.retryAt, at)
	s.SyncSoon(at, 0)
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
	st := &s.sync
	if len(st.pending) > 0 || now < st.retryAt {
		return nil
	}
	if now >= st.nextFullSync {
		if now >= st.requestedSyncAt {
			st.requestedSyncAt = never
		}
		return []Call{s.startCall(Call{Kind: Fetch}, pendingCall{kind: Fetch})}
	}
	if st.nameTaken {
		s.purgeRemoved()
	}
	return s.nextWrites()
}

// nextWrites returns the calls for the next unsynced groups. Only service registrations
// run concurrently, because they are independent of each other. The node must be
// written before its services. A deregistration runs alone, because the catalog may
// list the removed check under another service.
func (s *State) nextWrites() (calls []Call) {
	st := &s.sync
	for from := st.cursor; len(calls) < cmp.Or(s.cfg.Sizes.ConcurrentSyncs, maxConcurrentCalls); {
		group, ok := s.indexes.nextUnsyncedGroup(from)
		if !ok || len(calls) > 0 && (group == "" || st.hasPending(group)) {
			break
		}
		c, pending := s.buildCall(group)
		exclusive := group == "" || pending.nodeGen > 0 || pending.kind == Deregister
		if exclusive && len(calls) > 0 {
			break
		}
		calls = append(calls, s.startCall(c, pending))
		if exclusive {
			break
		}
		from = afterGroup(group)
	}
	return calls
}

// afterGroup returns an index key that sorts after all keys of the group, because
// "\x01" is the byte after radix.Separator.
func afterGroup(group string) string { return group + "\x01" }

// hasPending reports whether a call for the group is in flight.
func (st *syncState) hasPending(group string) bool {
	return slices.ContainsFunc(st.pending, func(call *pendingCall) bool { return call.group == group })
}

// takePending removes and returns the pending call with the given ID. It returns nil if
// there is none, or if isFetch does not match the call's kind.
func (st *syncState) takePending(id CallID, isFetch bool) *pendingCall {
	i := slices.IndexFunc(st.pending, func(call *pendingCall) bool {
		return call.id == id && (call.kind == Fetch) == isFetch
	})
	if i < 0 {
		return nil
	}
	call := st.pending[i]
	st.pending = slices.Delete(st.pending, i, i+1)
	return call
}

func (s *State) startCall(c Call, pending pendingCall) Call {
	s.sync.lastID++
	c.ID, pending.id = s.sync.lastID, s.sync.lastID
	s.sync.pending = append(s.sync.pending, &pending)
	return c
}

// purgeRemoved deletes the records of removed items without a write. It is used while
// another node holds this node's name, so that the catalog's entries are not ours to
// remove.
func (s *State) purgeRemoved() {
	for key := range s.indexes.unsynced.All("", nil) { // removed items are always unsynced
		service, id, _ := strings.Cut(key, radix.Separator)
		if c := s.checks[id]; c != nil && c.removed {
			s.deleteCheck(c)
		} else if svc := s.services[service]; id == "" && svc != nil && svc.removed {
			s.deleteService(svc)
		}
	}
}

// buildCall returns the next call for an unsynced group. Removals come first, followed
// by one registration with everything else.
func (s *State) buildCall(group string) (Call, pendingCall) {
	svc := s.services[group]
	pending := pendingCall{kind: Deregister, group: group, checkGens: map[string]uint64{}}
	unsynced := s.indexes.unsyncedChecks(group)
	if svc != nil && svc.removed {
		pending.serviceGen = svc.gen
		for id := range unsynced {
			if c := s.checks[id]; !c.moved { // the catalog removes a service together with its checks
				pending.checkGens[id] = c.gen
			}
		}
		return Call{
			Kind: Deregister, Deregistration: catalog.Deregistration{Node: s.cfg.Node.Node, ServiceID: group},
		}, pending
	}
	for id := range unsynced {
		if c := s.checks[id]; c.removed {
			pending.checkGens[id] = c.gen
			return Call{
				Kind: Deregister, Deregistration: catalog.Deregistration{Node: s.cfg.Node.Node, CheckID: id},
			}, pending
		}
	}

	pending.kind = Register
	reg := catalog.Registration{Node: s.cfg.Node, SkipNodeUpdate: s.node.synced}
	if !s.node.synced {
		pending.nodeGen = s.node.gen
	}
	if svc != nil && !svc.synced {
		spec := cloneService(svc.spec)
		reg.Service, pending.serviceGen = &spec, svc.gen
	}
	for id := range unsynced {
		if len(reg.Checks) == maxChecksPerCall {
			break
		}
		c := s.checks[id]
		// This call carries the current output, so cancel any delayed flush.
		c.timers.flush = never
		s.indexCheck(c)
		pending.checkGens[id] = c.gen
		reg.Checks = append(reg.Checks, s.catalogCheck(c))
	}
	return Call{Kind: Register, Registration: reg}, pending
}

// WriteDone handles the result of a Register or Deregister call. It ignores the result
// of a call that is not in flight.
func (s *State) WriteDone(now time.Duration, id CallID, err error) {
	call := s.sync.takePending(id, false)
	if call == nil {
		return
	}
	if err != nil {
		s.handleFailure(now, call, err)
		return
	}
	if now >= s.sync.retryAt { // no concurrent call has failed
		s.resetFailures()
		s.sync.cursor = ""
	}
	if call.nodeGen == s.node.gen {
		s.node.synced = true
		s.indexNode()
		if s.sync.nameTaken { // this node has taken over the name, and with it the other node's entries
			s.sync.nameTaken, s.sync.nextFullSync = false, now
		}
	}
	if svc := s.services[call.group]; svc != nil && call.serviceGen == svc.gen {
		svc.synced = true
		s.indexService(svc)
		if svc.removed {
			s.deleteService(svc)
		}
	}
	for _, id := range sortedKeys(call.checkGens) {
		if c := s.checks[id]; c != nil && c.gen == call.checkGens[id] {
			c.synced, c.moved = true, false
			s.indexCheck(c)
			if c.removed {
				s.deleteCheck(c)
			}
		}
	}
}

// handleFailure schedules a full sync followed by a retry. The sync is needed because
// the catalog may have fewer entries than this agent believes, and because a failed
// write may have been applied anyway. If several concurrent calls fail, only the first
// failure counts.
func (s *State) handleFailure(now time.Duration, call *pendingCall, err error) {
	st := &s.sync
	if call.kind != Fetch {
		st.lateWriteUntil = now + lateWriteWindow
	}
	if now < st.retryAt {
		return
	}
	delay := min(firstRetryDelay<<min(st.failures, 10), maxRetryDelay)
	st.failures++
	st.retryAt = now + delay/2 + s.randomUpTo(delay/2)
	st.nextFullSync = min(st.nextFullSync, st.retryAt)
	traceSyncFailed.Hit()
	action := "read this node's registrations"
	if call.kind != Fetch {
		st.cursor = afterGroup(call.group)
		action = "sync service " + call.group
		if call.group == "" {
			action = "sync the node and its checks"
		}
	}
	s.emitEvent(SyncError, call.group, "could not %s: %v; next attempt in %v",
		action, err, (st.retryAt - now).Round(time.Millisecond))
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
