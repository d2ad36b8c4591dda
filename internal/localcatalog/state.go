package localcatalog

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"time"

	"praetor/catalog"
	"praetor/internal/lib/sizes"
)

// never is the value of an unset deadline.
const never time.Duration = math.MaxInt64

// Config is the configuration of a State.
type Config struct {
	Node          catalog.Node    // the desired catalog entry for this node; indexes are ignored
	SyncInterval  time.Duration   // time between full syncs in a small cluster; 0 means 1 minute
	OutputDelay   time.Duration   // how long an output-only change may be delayed; 0 means no delay
	OutputMax     int             // bytes of output to retain per check; 0 means catalog.MaxOutput
	DiscardOutput bool            // never send outputs to the catalog
	Rand          *rand.Rand      // source of jitter for syncs and retries
	Sizes         sizes.Overrides // zero outside tests
	// Unreadable reports whether the agent has a stored definition for this service or
	// check ID that it cannot read. If so, the catalog entry is left unchanged. A nil
	// function means that all definitions are readable.
	Unreadable func(id string) bool
}

// State holds the desired catalog entries for this node and tracks which of them are in
// sync. A State is not safe for concurrent use.
type State struct {
	cfg             Config
	services        map[string]*service
	checks          map[string]*check
	node            syncStatus
	indexes         indexes
	servicesVersion uint64          // see ServicesVersion
	removedChecks   map[string]bool // see TakeRemovedChecks
	sync            syncState
	out             Effects

	reportsChanged bool // see TakeReportsChanged
}

// syncStatus tracks whether the catalog matches one item: the node, a service or a
// check. An item that is not synced is called dirty.
type syncStatus struct {
	gen     uint64 // incremented on each change, to detect results of outdated writes
	synced  bool   // the catalog matched this item in its last response
	removed bool   // removed locally; retained until the catalog has removed it too
}

func (s *syncStatus) markDirty() { s.gen++; s.synced = false }

type service struct {
	syncStatus
	spec   catalog.Service
	source Source
	token  string
}

type check struct {
	syncStatus
	indexPosition
	moved            bool // the catalog may list the check under another service
	keepStatus       bool // keep the definition's status instead of adopting the catalog's
	hasInitialStatus bool // a TTL check is passing or warning only because of its initial status
	def              Check
	status           string // status after applying the policy's thresholds
	output           string
	results          resultCounts
	timers           timers
	criticalSince    time.Duration // when the check became critical, or never
	startPending     bool          // the Start effect has not been returned yet
}

// resultCounts summarizes the results so far.
type resultCounts struct {
	hasResult bool // the status comes from a result, not from the definition
	successes int  // consecutive successes
	failures  int  // consecutive failures
}

// timers holds a check's deadlines. A stopped timer has the value never.
type timers struct {
	expire time.Duration // when a TTL check becomes critical
	reap   time.Duration // when its service is deregistered
	flush  time.Duration // when an output-only change is synced
}

// New returns a State with no services or checks. The first full sync is due
// immediately, and nothing is written until it succeeds. Definitions added before the
// first call to Effects are included in that sync.
func New(now time.Duration, c Config) *State {
	c.SyncInterval = cmp.Or(c.SyncInterval, time.Minute)
	c.OutputMax = cmp.Or(c.OutputMax, catalog.MaxOutput)
	s := &State{
		cfg:           c,
		services:      map[string]*service{},
		checks:        map[string]*check{},
		node:          syncStatus{gen: 1},
		indexes:       newIndexes(),
		removedChecks: map[string]bool{},
		sync:          syncState{nextFullSync: now, requestedSyncAt: never, retryAt: now, intervalScale: 1},
	}
	if c.Unreadable == nil {
		s.cfg.Unreadable = func(string) bool { return false }
	}
	s.indexNode()
	return s
}

// Effects lists the actions that the driver must take. Any field may be empty.
type Effects struct {
	Calls  []Call   // server calls to make concurrently; no more are issued until all complete
	Stop   []string // IDs of checks to stop running
	Start  []Check  // checks to start, after those in Stop have been stopped
	Events []Event
}

// EventKind identifies the type of an Event.
type EventKind uint8

const (
	ServiceReaped  EventKind = iota // the service was critical too long and was deregistered; delete its file
	ForeignItem                     // the catalog has an item that this agent does not know; it will be removed
	SyncError                       // a call failed and will be retried
	SyncOK                          // a call has succeeded after a SyncError
	CheckFailing                    // the check became warning or critical, or its first result was
	CheckRecovered                  // the check became passing
)

// Event is a change or error that the driver must log.
type Event struct {
	Kind EventKind
	ID   string // the service or check ID, or ""
	Text string // one line

	Output string // CheckFailing and CheckRecovered: the check's output
}

// Effects returns the actions that have become due since the last call. The driver
// calls it after every event.
func (s *State) Effects(now time.Duration) Effects {
	s.out.Calls = s.nextCalls(now)
	e := s.out
	for _, def := range e.Start {
		s.checks[def.ID].startPending = false
	}
	s.out = Effects{}
	return e
}

func (s *State) emitEvent(k EventKind, id, format string, args ...any) {
	s.out.Events = append(s.out.Events, Event{Kind: k, ID: id, Text: fmt.Sprintf(format, args...)})
}

// SetNode changes the desired catalog entry for the node itself.
func (s *State) SetNode(node catalog.Node) {
	if !sameNode(&s.cfg.Node, &node) {
		s.cfg.Node = node
		s.node.markDirty()
		s.indexNode()
	}
}

// AddService adds a service instance and its checks, or updates an existing one.
// Existing checks keep their status. A TTL check restarts its TTL, unless it comes from
// a file and is unchanged. Apart from that, registering the same definition twice has
// no effect.
//
// If replaceChecks is true, the service's checks that are not in def are removed.
//
// AddService returns an error and changes nothing if the definition is invalid, a limit
// is reached, or a check ID already belongs to another service or to the node.
func (s *State) AddService(now time.Duration, def Service, replaceChecks bool) error {
	def, err := s.AdmitService(def)
	if err != nil {
		return err
	}
	id := def.Spec.ID
	svc := s.services[id]
	if svc == nil {
		svc = &service{}
		s.services[id] = svc
	}
	if svc.gen == 0 || svc.removed || !sameService(&svc.spec, &def.Spec) {
		svc.markDirty()
		s.servicesVersion++
		s.indexes.staleAliasTargets[id] = true
	}
	if svc.token != def.Token { // the old token may have been rejected
		svc.token = def.Token
		svc.markDirty()
	}
	svc.spec, svc.source, svc.removed = cloneService(def.Spec), def.Source, false
	s.indexService(svc)
	if replaceChecks {
		s.removeOtherChecks(id, def.Checks)
	}
	for _, c := range def.Checks {
		s.putCheck(now, c)
	}
	s.updateAliases(now)
	return nil
}

// removeOtherChecks removes a service's checks, except maintenance checks and those in
// keep.
func (s *State) removeOtherChecks(serviceID string, keep []Check) {
	for _, c := range s.checksOf(serviceID) {
		listed := slices.ContainsFunc(keep, func(k Check) bool { return k.ID == c.def.ID })
		if !listed && c.def.Probe.Kind != KindMaintenance {
			s.dropCheck(c)
		}
	}
}

// RemoveService removes a service instance and its checks. It returns an *UnknownError
// if there is no such service. If the service's definition is Unreadable, RemoveService
// schedules a full sync, which removes the service from the catalog provided that the
// caller has deleted the definition by then.
func (s *State) RemoveService(now time.Duration, id string) error {
	svc := s.liveService(id)
	switch {
	case svc == nil && s.cfg.Unreadable(id):
		s.SyncSoon(now, time.Second)
		return nil
	case svc == nil:
		return &UnknownError{What: "service", ID: id}
	}
	svc.markDirty()
	svc.removed = true
	s.servicesVersion++
	s.indexes.staleAliasTargets[id] = true
	s.indexService(svc)
	for _, c := range s.checksOf(id) {
		s.dropCheck(c)
	}
	s.updateAliases(now)
	return nil
}

// AddCheck adds a check, or changes an existing one, which keeps its status. It
// fails if the definition is invalid, a limit is reached, or the ID is taken.
// If the check's service does not exist, the error is an *UnknownError.
func (s *State) AddCheck(now time.Duration, def Check) error {
	def, err := s.AdmitCheck(def)
	if err != nil {
		return err
	}
	s.putCheck(now, def)
	s.updateAliases(now)
	return nil
}

// RemoveCheck removes a check. It returns an *UnknownError if there is no such
// check.
func (s *State) RemoveCheck(now time.Duration, id string) error {
	c := s.liveCheck(id)
	if c == nil {
		return &UnknownError{What: "check", ID: id}
	}
	s.dropCheck(c)
	s.updateAliases(now)
	return nil
}

// putCheck adds or updates a check. def must be valid.
func (s *State) putCheck(now time.Duration, def Check) {
	c := s.checks[def.ID]
	// a repaired check is treated as new
	exists := c != nil && !c.removed && (c.def.Probe.Kind != KindUnusable || def.Probe.Kind == KindUnusable)
	if !exists {
		old := c
		c = &check{status: catalog.Critical, criticalSince: never, timers: timers{never, never, never}}
		if old != nil {
			c.gen, c.moved, c.def.ServiceID = old.gen, old.moved, old.def.ServiceID
			s.unindex(old)
		}
		if def.Status != "" {
			c.status = def.Status
			// Files are reread at every start. A TTL check from a file therefore adopts
			// the catalog's status, instead of returning to its initial status on each
			// restart.
			c.keepStatus = def.Source != FromFile || def.Probe.Kind != KindTTL
		}
		s.checks[def.ID] = c
	}
	unchanged := exists && reflect.DeepEqual(c.def, def)
	// Re-registering a TTL check restarts its TTL, because some clients send no other
	// heartbeat.
	switch {
	case def.Probe.Kind != KindTTL:
		c.timers.expire = never
	case unchanged && def.Source == FromFile: // a reload is not evidence of health
	default:
		c.timers.expire = now + def.Probe.TTL
	}
	// A TTL check that is not critical has its initial status if it is new or still had
	// it.
	s.setInitial(c, def.Probe.Kind == KindTTL && c.status != catalog.Critical && (!exists || c.hasInitialStatus))
	if !unchanged {
		s.setDefinition(now, c, def, exists)
	}
	if def.Probe.Kind == KindUnusable {
		s.setStatus(now, c, catalog.Critical, def.Probe.Target)
	}
	s.indexCheck(c)
}

// setDefinition sets the definition of c. exists is false if c is new.
func (s *State) setDefinition(now time.Duration, c *check, def Check, exists bool) {
	sameProbe := exists && reflect.DeepEqual(c.def.Probe, def.Probe)
	if !exists || !sameRegistration(&c.def, &def) || c.def.Token != def.Token {
		c.markDirty()
	}
	if exists && !sameProbe {
		s.stopProbe(c)
	}
	if def.Probe.Kind.RunsPeriodically() && !sameProbe {
		s.out.Start, c.startPending = append(s.out.Start, def), true
	}
	// A brand-new check has generation 1 here, and the catalog cannot list it
	// elsewhere.
	c.moved = c.moved || c.gen > 1 && c.def.ServiceID != def.ServiceID
	s.invalidateAliases(c) // for the aliases of its old service
	c.def = def
	s.invalidateAliases(c)
	s.updateReapTimer(now, c)
}

// dropCheck marks a check as removed.
func (s *State) dropCheck(c *check) {
	if c.removed {
		return
	}
	s.invalidateAliases(c)
	c.markDirty()
	c.removed = true
	c.timers = timers{never, never, never}
	s.stopProbe(c)
	s.removedChecks[c.def.ID] = true
	s.indexCheck(c)
}

// stopProbe tells the driver to stop running a check, and cancels its Start effect if
// that is still pending.
func (s *State) stopProbe(c *check) {
	if c.def.Probe.Kind.RunsPeriodically() {
		if c.startPending {
			s.out.Start = slices.DeleteFunc(s.out.Start, func(d Check) bool { return d.ID == c.def.ID })
			c.startPending = false
		}
		s.out.Stop = append(s.out.Stop, c.def.ID)
	}
}

// ReplaceFileDefinitions replaces all definitions that came from files. Definitions
// from the API are kept unless a file defines the same ID. Checks that exist both
// before and after keep their status. Invalid definitions are skipped, and the result
// has an error for each. It also has an error for each placeholder (see
// [Service.Placeholder]); a placeholder never replaces a working definition.
func (s *State) ReplaceFileDefinitions(now time.Duration, services []Service, checks []Check) []error {
	inFiles := map[string]bool{}
	var errs []error
	for _, def := range services {
		def.Source = FromFile
		if len(def.Checks) == 1 && def.Checks[0].Probe.Kind == KindUnusable {
			kept := s.keepService(def.Spec.ID, inFiles)
			if errs = append(errs, unusableError(def.Checks[0], kept)); kept || def.Spec.ID == "" {
				continue
			}
		}
		if err := s.AddService(now, def, false); err != nil {
			errs = append(errs, err)
			continue
		}
		def, _, _ = def.Normalized()
		inFiles["service "+def.Spec.ID] = true
		for _, c := range def.Checks {
			inFiles["check "+c.ID] = true
		}
	}
	for _, def := range checks {
		def.Source = FromFile
		if def.Probe.Kind == KindUnusable {
			old := s.liveCheck(def.ID)
			kept := old != nil && old.def.Probe.Kind != KindUnusable && old.def.ServiceID == def.ServiceID
			if errs = append(errs, unusableError(def, kept)); kept {
				inFiles["check "+def.ID] = true
				continue
			}
		}
		if err := s.AddCheck(now, def); err != nil {
			errs = append(errs, err)
			continue
		}
		def, _, _ = def.Normalized()
		inFiles["check "+def.ID] = true
	}
	for _, id := range sortedKeys(s.services) {
		if svc := s.services[id]; svc.source == FromFile && !svc.removed && !inFiles["service "+id] {
			s.RemoveService(now, id)
		}
	}
	for _, id := range sortedKeys(s.checks) {
		if c := s.checks[id]; c.def.Source == FromFile && !c.removed && !inFiles["check "+id] {
			s.dropCheck(c)
		}
	}
	s.updateAliases(now)
	return errs
}

// UnknownError reports that this agent has no such service or check.
type UnknownError struct {
	What string // "service" or "check"
	ID   string
}

// Error returns the same text as Consul's API.
func (e *UnknownError) Error() string {
	return fmt.Sprintf("Unknown %s ID %q. Ensure that the %s ID is passed, not the %s name.",
		e.What, e.ID, e.What, e.What)
}

func (s *State) liveService(id string) *service {
	if svc := s.services[id]; svc != nil && !svc.removed {
		return svc
	}
	return nil
}

func (s *State) liveCheck(id string) *check {
	if c := s.checks[id]; c != nil && !c.removed {
		return c
	}
	return nil
}

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }
