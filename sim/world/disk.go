package world

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"praetor/internal/iopolicy/diskqueue"
	"praetor/internal/state"
	"praetor/raft"
	"praetor/raft/wal"
	"praetor/sim/check"
	"praetor/sim/disk"
	"praetor/sim/fault"
	"praetor/sim/kernel"
)

// segmentSize is small so that even short runs fill many log segments.
const segmentSize = 16 << 10

// storage runs the agent's disk queue and WAL on the simulated disk. Jobs that arrive
// during a sync are queued, and the next sync makes all their writes durable together.
// The remaining methods of diskqueue.Driver are in snapshots.go.
type storage struct {
	proc  *process
	wal   *wal.WAL
	queue *diskqueue.Queue
	jobs  []diskqueue.Job
	spare []diskqueue.Job // reusable backing array for jobs
	busy  bool
	delay time.Duration // total delay injected into disk operations so far
}

// openStorage recovers the log and the latest snapshot from the disk.
func openStorage(p *process) (*storage, raft.Stored, *state.View, error) {
	defer p.host.faults.enterStage(stageOpen)()
	w, stored, err := wal.Open(p.host.disk, wal.Options{SegmentSize: segmentSize})
	if err != nil {
		return nil, raft.Stored{}, nil, fmt.Errorf("open the log: %w", err)
	}
	for _, r := range w.Repairs() {
		p.host.world.logf(p.host.name, "disk: %s", r)
	}
	view, err := loadSnapshot(w)
	s := &storage{proc: p, wal: w}
	s.queue = diskqueue.New(w, s)
	return s, stored, view, err
}

// loadSnapshot returns the state in the WAL's snapshot, or nil if it has no snapshot.
func loadSnapshot(w *wal.WAL) (*state.View, error) {
	_, src, err := w.OpenSnapshot()
	if errors.Is(err, wal.ErrNoSnapshot) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer src.Close()
	return state.LoadView(src)
}

// Enqueue adds jobs to the queue. A job that has a stage runs within that diskStage, so
// that a crashPoint can interrupt it.
func (s *storage) Enqueue(jobs ...diskqueue.Job) {
	for _, j := range jobs {
		if do, stage := j.Do, diskStage(j.Stage); stage != "" {
			j.Do = func() error {
				defer s.proc.host.faults.enterStage(stage)()
				return do()
			}
		}
		s.jobs = append(s.jobs, j)
	}
}

// runJobs runs the queued jobs and starts to sync their writes, unless a sync is
// already in progress.
func (s *storage) runJobs() {
	for !s.busy && len(s.jobs) > 0 {
		jobs := s.jobs
		s.jobs, s.spare = s.spare, nil
		batch, err := s.queue.Run(jobs)
		clear(jobs)
		s.spare = jobs[:0]
		if err != nil {
			s.fail(err)
		} else if batch.LastWrite > 0 {
			s.busy = true
			s.proc.after(s.proc.host.storage.latency()+s.takeStallTime(), func() { s.sync(batch) })
		}
	}
}

// sync makes a batch's writes durable and notifies the server.
func (s *storage) sync(batch diskqueue.Batch) {
	w := s.proc.host.world
	w.counts.Syncs++
	w.recordSync(s.proc.host)
	if err := s.wal.Sync(); err != nil {
		s.fail(err)
		return
	}
	s.busy = false
	s.runJobs()
	w.check.Persisted(s.proc, batch.LastWrite)
	if batch.InstalledSnapshot {
		// Check after one in two snapshot installations.
		s.proc.host.checkRecovery(2, "after acknowledging the leader's snapshot")
	}
	s.proc.server.Persisted(s.proc.now(), batch.LastWrite)
	s.proc.afterEvent()
}

// fail stops the server, because the disk's contents are unknown after a failed
// operation.
func (s *storage) fail(err error) {
	s.busy = true // permanently
	h := s.proc.host
	if errors.Is(err, wal.ErrOrder) {
		h.world.Fail(ruleNoFatalError, []string{h.name}, "%v", err) // a disk fault cannot cause this error
	}
	if h.powerLost() {
		s.proc.host.world.after(0, func() {
			if s.proc.alive() {
				h.crash()
			}
		})
		return
	}
	s.proc.after(0, func() { h.kill(err.Error()) })
}

// takeStallTime returns the delay injected into disk operations since the last call.
func (s *storage) takeStallTime() time.Duration {
	d := s.proc.host.disk.Stats().Delay
	extra := d - s.delay
	s.delay = d
	return max(extra, 0)
}

// latency returns a random duration for a sync.
func (p *storageProfile) latency() time.Duration {
	d := kernel.Uniform(p.rand, p.minSync, p.jitter)
	if d > healthySync+healthyJitter {
		p.slowCause.recordEffect()
	}
	return d
}

// diskFaults holds the faults configured for a host's disk.
type diskFaults struct {
	rates          [fault.LastDiskRate + 1]fault.PPM // probability of each fault per applicable operation
	failNextSync   *injection                        // the step that makes the next sync fail, or nil
	crashPoints    map[diskStage]*crashPoint         // pending power failures, by stage
	stage          diskStage                         // the disk operation in progress
	powerLost      bool                              // power has failed, but the process has not stopped yet
	bitRot         *injection                        // the step that flipped a bit, or nil
	survivors      disk.CrashMode                    // which unsynced writes survive a crash
	survivorsCause *injection                        // the step that set survivors, or nil
	streams        faultStreams
}

// A diskStage is a server operation during which a crash is especially dangerous.
type diskStage string

const (
	stageOpen    diskStage = "open"
	stageSave              = diskStage(diskqueue.Save)
	stageInstall           = diskStage(diskqueue.Install)
	stageCompact           = diskStage(diskqueue.Compact)
)

// enterStage marks the disk as being in the given stage until leave is called.
func (f *diskFaults) enterStage(stage diskStage) (leave func()) {
	f.stage = stage
	return func() { f.stage = "" }
}

// A crashPoint is a power failure scheduled for a diskStage. Once it fires, every disk
// operation fails, which is all that the server can observe before it stops.
type crashPoint struct {
	cause   *injection
	opsLeft int // operations in the stage that will still succeed
}

// maxStall is the maximum extra duration of a slow operation.
const maxStall = 100 * time.Millisecond

// diskFaultKinds maps each rate-based fault to the simulated disk's fault kind.
var diskFaultKinds = map[fault.Kind]disk.FaultKind{
	fault.EIO: disk.EIO, fault.Full: disk.Full, fault.SyncRate: disk.FailedSync, fault.Stall: disk.Slow,
}

// pickDiskFault returns the fault, if any, to inject into an operation on the host's
// disk. The disk calls it before each operation.
func (h *host) pickDiskFault(op disk.Op) disk.Fault {
	f := &h.faults
	// Check recovery before one in 16 directory operations and one in 512 file syncs.
	switch op.Kind {
	case disk.OpSyncDir, disk.OpRename, disk.OpRemove:
		h.checkRecovery(16, op)
	case disk.OpSync:
		h.checkRecovery(512, op)
	}
	isSync := disk.FailedSync.AppliesTo(op.Kind)
	if f.powerFails() {
		if isSync {
			return disk.Fault{Kind: disk.FailedSync}
		}
		return disk.Fault{Kind: disk.EIO}
	}
	if f.failNextSync != nil && op.Kind == disk.OpSync {
		f.failNextSync.fire()
		f.failNextSync.recordEffect()
		f.failNextSync = nil
		return disk.Fault{Kind: disk.FailedSync}
	}
	for k := fault.FirstDiskRate; k <= fault.LastDiskRate; k++ {
		if diskFaultKinds[k].AppliesTo(op.Kind) && f.streams.roll(h.world, k, f.rates[k]) {
			h.world.ledger.Effect(k)
			return disk.Fault{Kind: diskFaultKinds[k], Delay: kernel.Uniform(f.streams.stream(h.world, k), 0, maxStall)}
		}
	}
	return disk.Fault{}
}

// checkRecovery checks that the server could recover if power failed right now, by
// opening the WAL on a crashed copy of the disk. Actual crashes are too rare to hit
// each of the short windows in which files are created, renamed, and removed. The check
// runs only in strict runs, and only with probability 1/oneIn. moment describes the
// current operation in a failure message.
func (h *host) checkRecovery(oneIn int, moment any) {
	if !h.world.check.IsStrict() || h.proc == nil || h.faults.bitRot != nil || h.recoveryRand.IntN(oneIn) > 0 {
		return
	}
	log, stored, err := wal.Open(h.disk.Crashed(h.recoveryRand), wal.Options{SegmentSize: segmentSize})
	if err == nil {
		_, err = loadSnapshot(log)
	}
	switch {
	case err != nil:
		h.world.Fail(ruleStarts, []string{h.name}, "recovery would fail after a power failure now (%v): %v",
			moment, err)
	case !h.world.check.MayStart(h, stored):
		h.world.Fail(check.RuleSynced, []string{h.name},
			"a power failure now (%v) could lose synced data, leaving this state: %s", moment, describeStored(stored))
	}
}

// powerFails reports whether power has already failed or fails before this operation.
func (f *diskFaults) powerFails() bool {
	point := f.crashPoints[f.stage]
	if point == nil || f.powerLost {
		return f.powerLost
	}
	if point.opsLeft > 0 {
		point.opsLeft--
		return false
	}
	point.cause.fire()
	point.cause.recordEffect()
	delete(f.crashPoints, f.stage)
	f.powerLost = true
	return true
}

// powerLost reports whether power has failed but the process has not stopped yet.
func (h *host) powerLost() bool { return h.faults.powerLost }

// loseUnsynced removes unsynced writes from the disk, as a power failure does.
func (h *host) loseUnsynced() {
	h.faults.powerLost = false
	before := h.disk.Stats()
	h.disk.CrashWith(h.faults.survivors, kernel.Stream(h.world.seed, fmt.Sprintf("crash %s %d", h.name, h.generation)))
	after := h.disk.Stats()
	for k, n := range map[fault.Kind]int{ // order does not matter: the counts are independent
		fault.UnsyncedLost: after.Lost - before.Lost,
		fault.UnsyncedTorn: after.Torn - before.Torn,
		fault.UnsyncedKept: after.Kept - before.Kept,
	} {
		switch cause := h.faults.survivorsCause; {
		case n > 0 && cause != nil && cause.kind == k:
			cause.fire()
			cause.recordEffect()
		case n > 0:
			h.world.injectIf(true, k).recordEffect()
		}
	}
}

// crashModes lists the values of "disk HOSTS crash=".
var crashModes = map[string]struct {
	survivors disk.CrashMode
	kind      fault.Kind
}{
	"lost": {disk.KeepNone, fault.UnsyncedLost}, "torn": {disk.KeepTorn, fault.UnsyncedTorn},
	"kept": {disk.KeepAll, fault.UnsyncedKept},
}

// setCrashMode sets which unsynced writes survive a crash. With "any", the outcome is
// chosen at random for each write.
func (h *host) setCrashMode(r *runner, mode string) error {
	f := &h.faults
	if mode == "any" {
		f.survivors, f.survivorsCause = disk.KeepRandom, nil
		return nil
	}
	c, ok := crashModes[mode]
	if !ok {
		return fmt.Errorf("crash=%s: must be lost, torn, kept or any", mode)
	}
	f.survivors, f.survivorsCause = c.survivors, r.inject(c.kind)
	return nil
}

// isExpectedCorruption reports whether err is a legitimate reason not to start: a bit
// on the disk was flipped, and the WAL detected the corruption.
func (h *host) isExpectedCorruption(err error) bool {
	var corrupt *wal.CorruptError
	return h.faults.bitRot != nil && errors.As(err, &corrupt)
}

// corruptDisk flips a bit on the disk of a stopped server. The flip function chooses
// the bit.
func (h *host) corruptDisk(inj *injection, flip func(*disk.Disk, *rand.Rand) string) {
	if h.proc != nil {
		return
	}
	if name := flip(h.disk, h.faults.streams.stream(h.world, fault.Rot)); name != "" {
		inj.fire()
		h.faults.bitRot = inj
		h.world.logf(h.name, "disk: %s is now corrupt", name)
	}
}

// addCrashPoint schedules a power failure after a random number of operations in the
// given stage.
func (h *host) addCrashPoint(stage diskStage, inj *injection) {
	maxOps := map[diskStage]int{stageOpen: 12, stageSave: 8, stageInstall: 8, stageCompact: 4}[stage]
	r := h.faults.streams.stream(h.world, inj.kind)
	if h.faults.crashPoints == nil {
		h.faults.crashPoints = map[diskStage]*crashPoint{}
	}
	h.faults.crashPoints[stage] = &crashPoint{cause: inj, opsLeft: r.IntN(maxOps)}
}
