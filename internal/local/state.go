package local

import (
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"time"

	"praetor/catalog"
)

// never is the time of a deadline that is not set.
const never time.Duration = math.MaxInt64

// Config is the configuration of a State.
type Config struct {
	Node          catalog.Node  // this node, as the catalog must hold it; indexes are ignored
	SyncInterval  time.Duration // between full syncs in a small cluster; 0 means 1 minute
	OutputDelay   time.Duration // how long a change of output alone may wait; 0 means not at all
	OutputMax     int           // bytes of output that are kept of any check; 0 means catalog.MaxOutput
	DiscardOutput bool          // never send outputs to the catalog
	Rand          *rand.Rand    // spreads syncs and retries
	// Unreadable reports whether the agent keeps a definition of the service or
	// check with this ID that it cannot read. The catalog's entry then stays as
	// it is. nil means that there are none.
	Unreadable func(id string) bool
}

// State holds what the catalog must hold of this node, and what the agent knows
// about how far the catalog agrees. A State is not safe for concurrent use.
type State struct {
	cfg             Config
	services        map[string]*service
	checks          map[string]*check
	node            record
	indexes         indexes
	servicesVersion uint64          // see Edition
	removed         map[string]bool // IDs of checks; see RemovedChecks
	sync            syncState
	out             Effects

	reportsDue bool // see TakeReportsDue
}

// record says how far the catalog agrees about one item: the node, a service or
// a check. An item that is not synced is called dirty.
type record struct {
	gen    uint64 // counts the changes, so that an answer to an older write is recognised
	synced bool   // the catalog holds exactly this, by its last answer
	gone   bool   // removed here; the record stays until the catalog has removed the item too
}

func (r *record) markDirty() { r.gen++; r.synced = false }

type service struct {
	record
	spec   catalog.Service
	source Source
	token  string
}

type check struct {
	record
	position
	moved         bool // the catalog may hold it under another service
	keepStatus    bool // keep the status from the definition, whatever the catalog holds
	initial       bool // a TTL check is passing or warning only because its definition says so
	def           Check
	status        string // after the thresholds of the policy were applied
	output        string
	run           resultCounts
	timers        timers
	criticalSince time.Duration // when the check turned critical, or never
	startPending  bool          // the driver has not yet been told to start it
}

// resultCounts summarizes the results so far.
type resultCounts struct {
	hasResult bool // the status comes from a result, not from the definition
	successes int  // in a row
	failures  int  // in a row
}

// timers are the deadlines of a check. A timer that does not run is never.
type timers struct {
	expire time.Duration // when a TTL check turns critical
	reap   time.Duration // when its service is deregistered
	flush  time.Duration // when a change of output alone is sent
}

// New returns the state of an agent that has no services and checks yet. The
// first full sync is due at once, and nothing is written before it has
// succeeded. Definitions that are added before the first call of Effects take
// part in that sync.
func New(now time.Duration, c Config) *State {
	if c.SyncInterval == 0 {
		c.SyncInterval = time.Minute
	}
	if c.OutputMax == 0 {
		c.OutputMax = catalog.MaxOutput
	}
	s := &State{
		cfg:      c,
		services: map[string]*service{},
		checks:   map[string]*check{},
		node:     record{gen: 1},
		indexes:  newIndexes(),
		removed:  map[string]bool{},
		sync:     syncState{nextFull: now, requestedAt: never, retryAt: now, scale: 1},
	}
	if c.Unreadable == nil {
		s.cfg.Unreadable = func(string) bool { return false }
	}
	s.indexNode()
	return s
}

// Effects is what the driver must do. Each field may be empty.
type Effects struct {
	Calls  []Call   // to make on a server, all at the same time; the next follow once all are answered
	Stop   []string // IDs of checks that must not run any more
	Start  []Check  // checks to run from now on, after Stop is done
	Events []Event
}

// EventKind says what an Event is about.
type EventKind uint8

const (
	Reaped    EventKind = iota // service ID was critical for too long and is deregistered: delete its file
	Foreign                    // the catalog has an item ID that this agent does not know; it will be removed
	SyncError                  // a call failed and will be tried again
	SyncOK                     // a call has succeeded after a SyncError
	Failing                    // check ID turned warning or critical
	Recovered                  // check ID turned passing
)

// Event is something that the driver must log.
type Event struct {
	Kind EventKind
	ID   string // of the service or check, or ""
	Text string // one line
}

// Effects returns what has become due since its last call. The driver calls it
// after every event.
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

// SetNode changes what the catalog must hold of the node itself.
func (s *State) SetNode(node catalog.Node) {
	if !sameNode(&s.cfg.Node, &node) {
		s.cfg.Node = node
		s.node.markDirty()
		s.indexNode()
	}
}

// AddService adds a service instance with its checks, or changes an existing
// one. An existing check keeps its status, and a TTL check gets a full TTL
// again, unless it comes from a file and is unchanged. Otherwise, registering
// the same definition twice changes nothing.
//
// If replaceChecks is set, the service loses the checks that the definition
// does not name.
//
// AddService fails if the definition is invalid, a limit is reached, or another
// owner has a check with the same ID. It changes nothing then.
func (s *State) AddService(now time.Duration, def Service, replaceChecks bool) error {
	def, _, err := def.Normalized()
	if err != nil {
		return err
	}
	id := def.Spec.ID
	newChecks := 0
	for _, c := range def.Checks {
		if s.checks[c.ID] == nil {
			newChecks++
		}
		if err := s.checkIDAvailable(&c); err != nil {
			return fmt.Errorf("service %q: %w", id, err)
		}
	}
	svc := s.services[id]
	switch {
	case svc == nil && len(s.services) >= MaxServices:
		return fmt.Errorf("service %q: this agent has %d services, which is the most", id, MaxServices)
	case len(s.checks)+newChecks > MaxChecks:
		return fmt.Errorf("service %q: its checks are more than the %d that an agent takes", id, MaxChecks)
	}
	if svc == nil {
		svc = &service{}
		s.services[id] = svc
	}
	if svc.gen == 0 || svc.gone || !sameService(&svc.spec, &def.Spec) {
		svc.markDirty()
		s.servicesVersion++
		s.indexes.touched[id] = true
	}
	if svc.token != def.Token { // the old one may have been refused
		svc.token = def.Token
		svc.markDirty()
	}
	svc.spec, svc.source, svc.gone = cloneService(def.Spec), def.Source, false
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

// removeOtherChecks removes all checks of the service except those in keep.
// Maintenance checks stay as well.
func (s *State) removeOtherChecks(serviceID string, keep []Check) {
	for _, c := range s.checksOf(serviceID) {
		listed := slices.ContainsFunc(keep, func(k Check) bool { return k.ID == c.def.ID })
		if !listed && c.def.Probe.Kind != KindMaintenance {
			s.dropCheck(c)
		}
	}
}

// RemoveService removes a service instance and its checks. It returns an
// *UnknownError if there is no such service. If the service's definition is
// Unreadable, a full sync follows soon, and removes the service from the
// catalog if the caller has deleted the definition by then.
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
	svc.gone = true
	s.servicesVersion++
	s.indexes.touched[id] = true
	s.indexService(svc)
	for _, c := range s.checksOf(id) {
		s.dropCheck(c)
	}
	s.updateAliases(now)
	return nil
}

// checkIDAvailable returns an error if a check of another owner has the same ID.
// Replacing that check would leave its service without one. If both definitions
// come from files, the check may change its owner, because the files define
// each ID only once.
func (s *State) checkIDAvailable(def *Check) error {
	c := s.liveCheck(def.ID)
	if c == nil || c.def.ServiceID == def.ServiceID || c.def.Source == FromFile && def.Source == FromFile {
		return nil
	}
	owner := "the node"
	if c.def.ServiceID != "" {
		owner = fmt.Sprintf("service %q", c.def.ServiceID)
	}
	return fmt.Errorf("check %q: %s has a check with this ID; give one of them another", def.ID, owner)
}

// AddCheck adds a check, or changes an existing one, which keeps its status. It
// fails if the definition is invalid, a limit is reached, or the ID is taken.
// If the check's service does not exist, the error is an *UnknownError.
func (s *State) AddCheck(now time.Duration, def Check) error {
	def, _, err := def.Normalized()
	if err == nil {
		err = s.checkIDAvailable(&def)
	}
	switch {
	case err != nil:
		return err
	case def.ServiceID != "" && s.liveService(def.ServiceID) == nil:
		return fmt.Errorf("check %q: %w", def.ID, &UnknownError{What: "service", ID: def.ServiceID})
	case s.checks[def.ID] == nil && len(s.checks) >= MaxChecks:
		return fmt.Errorf("check %q: this agent has %d checks, which is the most", def.ID, MaxChecks)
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

// putCheck adds or changes a check whose definition is valid.
func (s *State) putCheck(now time.Duration, def Check) {
	c := s.checks[def.ID]
	exists := c != nil && !c.gone && (c.def.Probe.Kind != KindUnusable || def.Probe.Kind == KindUnusable) // a repaired check starts anew
	if !exists {
		old := c
		c = &check{status: catalog.Critical, criticalSince: never, timers: timers{never, never, never}}
		if old != nil {
			c.gen, c.moved, c.def.ServiceID = old.gen, old.moved, old.def.ServiceID
			s.unindex(old)
		}
		if def.Status != "" {
			c.status = def.Status
			// A file is read at every start. Its TTL checks continue with the
			// status that the catalog holds.
			c.keepStatus = def.Source != FromFile || def.Probe.Kind != KindTTL
		}
		s.checks[def.ID] = c
	}
	unchanged := exists && reflect.DeepEqual(c.def, def)
	// Registering a TTL check again restarts its TTL: some clients send no
	// other heartbeat.
	switch {
	case def.Probe.Kind != KindTTL:
		c.timers.expire = never
	case unchanged && def.Source == FromFile: // a reload says nothing about the service's health
	default:
		c.timers.expire = now + def.Probe.TTL
	}
	s.setInitial(c, def.Probe.Kind == KindTTL && c.status != catalog.Critical && (!exists || c.initial))
	if !unchanged {
		s.setDefinition(now, c, def, exists)
	}
	if def.Probe.Kind == KindUnusable {
		s.setStatus(now, c, catalog.Critical, def.Probe.Target)
	}
	s.indexCheck(c)
}

// setDefinition gives a check its definition. known is false for a new check.
func (s *State) setDefinition(now time.Duration, c *check, def Check, exists bool) {
	sameProbe := exists && reflect.DeepEqual(c.def.Probe, def.Probe)
	if !exists || !sameRegistration(&c.def, &def) || c.def.Token != def.Token {
		c.markDirty()
	}
	if exists && !sameProbe {
		s.stopProbe(c)
	}
	if def.Probe.Kind.Active() && !sameProbe {
		s.out.Start, c.startPending = append(s.out.Start, def), true
	}
	c.moved = c.moved || c.gen > 1 && c.def.ServiceID != def.ServiceID
	s.invalidateAliases(c) // for the aliases of its old service
	c.def = def
	s.invalidateAliases(c)
	s.updateReapTimer(now, c)
}

// dropCheck marks a check as removed.
func (s *State) dropCheck(c *check) {
	if c.gone {
		return
	}
	s.invalidateAliases(c)
	c.markDirty()
	c.gone = true
	c.timers = timers{never, never, never}
	s.stopProbe(c)
	s.removed[c.def.ID] = true
	s.indexCheck(c)
}

// stopProbe stops the runs of a check. If the driver has not yet been told to
// start them, it will not be.
func (s *State) stopProbe(c *check) {
	if c.def.Probe.Kind.Active() {
		if c.startPending {
			s.out.Start = slices.DeleteFunc(s.out.Start, func(d Check) bool { return d.ID == c.def.ID })
			c.startPending = false
		}
		s.out.Stop = append(s.out.Stop, c.def.ID)
	}
}

// Replace replaces all definitions that came from files. Definitions from the
// API stay, unless a file defines the same ID: the file then wins. Checks that
// exist before and after keep their status. Replace leaves out the definitions
// that are invalid, and returns an error for each. It also returns one for each
// placeholder (see [Service.Unusable]), which never replaces a working definition.
func (s *State) Replace(now time.Duration, services []Service, checks []Check) []error {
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
		if svc := s.services[id]; svc.source == FromFile && !svc.gone && !inFiles["service "+id] {
			s.RemoveService(now, id)
		}
	}
	for _, id := range sortedKeys(s.checks) {
		if c := s.checks[id]; c.def.Source == FromFile && !c.gone && !inFiles["check "+id] {
			s.dropCheck(c)
		}
	}
	s.updateAliases(now)
	return errs
}

// UnknownError says that this agent has no such service or check.
type UnknownError struct {
	What string // "service" or "check"
	ID   string
}

// Error returns the text that Consul's API has for this error.
func (e *UnknownError) Error() string {
	return fmt.Sprintf("Unknown %s ID %q. Ensure that the %s ID is passed, not the %s name.", e.What, e.ID, e.What, e.What)
}

func (s *State) liveService(id string) *service {
	if svc := s.services[id]; svc != nil && !svc.gone {
		return svc
	}
	return nil
}

func (s *State) liveCheck(id string) *check {
	if c := s.checks[id]; c != nil && !c.gone {
		return c
	}
	return nil
}

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }
