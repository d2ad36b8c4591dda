package state

import (
	"cmp"
	"errors"
	"fmt"

	"praetor/catalog"
	"praetor/internal/acl"
	"praetor/internal/history"
	"praetor/internal/security"
	"praetor/kv"
)

// Machine is the replicated state machine. Apply advances it from one View to the next,
// in log order.
type Machine struct {
	View         *View
	Level        Level // highest command level that the machine understands
	LoadedBackup LoadedBackup
	WakeBatch    int // if not 0, replaces WakeBatchSize

	// These fields accumulate the effects of Apply until the caller consumes and resets
	// them.
	Restored      bool        // a saved state was restored
	StartedTimers []kv.Timer  // session TTLs and lock-delays that started
	ReplacedKV    []*kv.State // KV states replaced by a restore; call WakeKeyWaiters on each, on another goroutine

	PendingWakeups []*kv.Txn // large deletions whose waiters have not all been woken
	batch          batch     // the last batch, retained to reuse its memory
}

// NewMachine returns a machine with an empty state.
func NewMachine() Machine {
	return Machine{
		View: &View{KV: kv.New(), Catalog: catalog.New(), ACL: acl.New(), History: newHistory()}, Level: NewestLevel,
	}
}

// Entry is an entry of the log.
type Entry struct {
	Index, Term uint64
	Command     []byte // nil for Raft-internal entries, which change nothing here
}

// A batch applies committed entries to produce one new View. Readers see either the
// whole batch or none of it.
type batch struct {
	stores
	maxLevel     Level // highest level that this server understands
	level        Level // highest level of any command applied so far
	autopilot    Autopilot
	acl          *acl.State
	security     *security.Record
	upload       *Upload
	backup       *Backup
	loadedBackup LoadedBackup
	indexOffset  uint64
	replacedKV   []*kv.State
	restored     bool
	results      []Result
}

// stores holds the KV store, the catalog and the history while a batch modifies them.
// Each store's transaction starts with the first command for that store, so an
// unmodified store costs nothing.
type stores struct {
	kvState       *kv.State // state before the open transaction
	catalogState  *catalog.State
	kv            *kv.Txn // the open transaction, or nil
	catalog       *catalog.Txn
	committed     notifiers
	startedTimers []kv.Timer

	historyState *History
	history      *historyTxn
	stamp        history.Stamp // of the current command
	stamped      bool          // the command has an envelope
}

// notifiers lists committed transactions, in order.
type notifiers []interface{ Notify() }

// kvTxn returns the open KV transaction, starting one if necessary.
func (s *stores) kvTxn() *kv.Txn {
	if s.kv == nil {
		s.kv = s.kvState.Txn()
		if s.historyState.tracksAny() {
			s.kv.Observe(s)
		}
	}
	return s.kv
}

// catalogTxn returns the open catalog transaction, starting one if necessary.
func (s *stores) catalogTxn() *catalog.Txn {
	if s.catalog == nil {
		s.catalog = s.catalogState.Txn()
		if s.historyState.Recording() {
			s.catalog.Observe(s)
		}
	}
	return s.catalog
}

// commit commits the open transactions. A later rollback does not undo them.
func (s *stores) commit() {
	if s.kv != nil {
		s.kvState, s.committed = s.kv.Commit(), append(s.committed, s.kv)
		s.startedTimers = append(s.startedTimers, s.kv.StartedTimers()...)
	}
	if s.catalog != nil {
		s.catalogState, s.committed = s.catalog.Commit(), append(s.committed, s.catalog)
	}
	if s.history != nil {
		s.commitHistory()
	}
	s.rollback()
}

// rollback discards all changes since the last commit.
func (s *stores) rollback() { s.kv, s.catalog, s.history = nil, nil, nil }

// Apply applies the commands of entries in order. It returns their results and a
// function that wakes the waiters, which the caller must call after making the new View
// visible to readers. The results are valid until the next call.
//
// A command that the stores reject changes nothing, and its Result gives the reason;
// every replica rejects it in the same way. An error means that this server is too old
// for the log, and leaves the View unchanged.
//
// Apply stops early at an entry that restores a backup that has not been loaded yet. In
// that case it returns fewer results than entries.
func (m *Machine) Apply(entries []Entry) (results []Result, notify func(), err error) {
	b := &m.batch
	clear(b.committed) // a transaction left in the reused array would keep its old state in memory
	*b = batch{
		stores: stores{
			kvState: m.View.KV, catalogState: m.View.Catalog, historyState: m.View.History, committed: b.committed[:0],
		},
		maxLevel: m.Level, level: m.View.Level, acl: m.View.ACL, security: m.View.Security,
		autopilot: m.View.Autopilot, upload: m.View.Upload, backup: m.View.Backup,
		loadedBackup: m.LoadedBackup, indexOffset: m.View.IndexOffset,
		results: b.results[:0],
	}
	index, term := m.View.Index, m.View.Term
	for _, e := range entries {
		if e.Index != index+1 {
			panic(fmt.Sprintf("server: apply entry %d after %d: entries must come in log order, each once",
				e.Index, index))
		}
		if b.needsLoadedBackup(e) {
			break
		}
		index, term = e.Index, e.Term
		res := Result{OK: true}
		if e.Command != nil {
			ok, data, err := b.apply(index+b.indexOffset, e.Command)
			if IsNewerVersionError(err) {
				return nil, nil, fmt.Errorf("server: apply log entry %d: %w", index, err)
			}
			b.endCommand()
			res.OK, res.Data = ok && err == nil, data
			if err != nil {
				res.Err = err.Error()
			}
		}
		res.Index = index + b.indexOffset
		b.results = append(b.results, res)
	}
	b.commit()
	m.View = &View{
		Index: index, IndexOffset: b.indexOffset, Term: term, Level: b.level,
		KV: b.kvState, Catalog: b.catalogState, Autopilot: b.autopilot,
		ACL: b.acl, History: b.historyState, Security: b.security, Upload: b.upload, Backup: b.backup,
	}
	// Drop the loaded state once its backup has been restored, aborted or replaced.
	if b.backup != m.LoadedBackup.Backup {
		m.LoadedBackup = LoadedBackup{}
	}
	m.Restored = m.Restored || b.restored
	m.ReplacedKV = append(m.ReplacedKV, b.replacedKV...)
	m.StartedTimers = append(m.StartedTimers, b.startedTimers...)
	b.replacedKV, b.loadedBackup = nil, LoadedBackup{} // both are large, and the next batch may not come soon
	return b.results, m.notify, nil
}

// apply applies one command. ok is false if its condition did not hold; data is the
// Data of its Result.
func (b *batch) apply(index uint64, cmd []byte) (ok bool, data []byte, err error) {
	kind, payload, err := SplitCommand(cmd, b.maxLevel)
	if err != nil {
		return false, nil, err
	}
	// View.Level stays 0 as long as all commands are at FirstLevel.
	if l := commandLevel(cmd); l > FirstLevel {
		b.level = max(b.level, l)
	}
	b.beginCommand(index, cmd, kind)
	switch kind {
	case KindTxn:
		ops, err := DecodeTxn(payload)
		if err != nil {
			return false, nil, err
		}
		out := b.applyTxn(index, ops)
		return len(out.Errors) == 0, AppendOutcome(nil, out), nil
	case kindACL:
		data, err = b.applyACL(index, payload)
		return true, data, err
	case kindBackup:
		data, err = b.applyBackup(index, payload)
		return true, data, err
	}
	ok, err = b.applyWithoutData(index, kind, payload)
	return ok, nil, err
}

// applyWithoutData applies a command whose Result has no Data.
func (b *batch) applyWithoutData(index uint64, kind CommandKind, payload []byte) (ok bool, err error) {
	switch kind {
	case kindKV:
		c, err := kv.DecodeCommand(payload)
		if err != nil {
			return false, err
		}
		return b.applyKV(index, c)
	case KindCatalog:
		c, err := catalog.DecodeCommand(payload)
		if err != nil {
			return false, err
		}
		err = b.applyCatalog(index, c)
		if errors.Is(err, catalog.ErrNoQuery) {
			return false, nil
		}
		return true, err
	case kindAutopilot:
		c, err := decodeAutopilot(payload)
		if err != nil {
			return false, err
		}
		return b.autopilot.apply(index, c), nil
	case kindRestore:
		c, err := decodeRestore(kind, payload)
		if err != nil {
			return false, err
		}
		return true, b.restore(index, c)
	case kindHistory:
		return b.applyHistory(payload)
	case kindSecurity:
		return true, b.applySecurity(payload)
	}
	return false, fmt.Errorf("command kind %d: %w", kind, errNewerCommand)
}

// Apply returns the View that results from applying cmd as the next log entry. It also
// returns the command's result and a function that wakes the waiters, to be called once
// the new View is visible to readers. Apply is for callers that maintain a View without
// a log, such as API tests. An error means that this release does not understand the
// command.
func (v *View) Apply(cmd []byte) (next *View, res Result, notify func(), err error) {
	m := Machine{View: v, Level: NewestLevel}
	entry := []Entry{{Index: v.Index + 1, Term: v.Term, Command: cmd}}
	results, _, err := m.Apply(entry)
	// The command restores a backup that is not loaded yet. Load it and apply again.
	if err == nil && len(results) == 0 {
		m.LoadedBackup = LoadedBackup{Backup: v.Backup}
		m.LoadedBackup.View, m.LoadedBackup.Err = v.Backup.Load(v.Backup.NewReader())
		results, _, err = m.Apply(entry)
	}
	if err != nil {
		return nil, Result{}, nil, err
	}
	return m.View, results[0], func() {
		for m.notify(); len(m.PendingWakeups) > 0; {
			m.WakeSome()
		}
		for _, s := range m.ReplacedKV {
			s.WakeKeyWaiters()
		}
	}, nil
}

// Limits on the work done by one call to WakeSome or FreeDeleted after a large deletion.
const (
	WakeBatchSize = 16384 // deleted keys whose waiters are woken
	freeBatchSize = 512   // deleted entries whose memory is released
)

// notify wakes the waiters affected by the last batch. After a very large deletion, it
// leaves some of them for WakeSome.
func (m *Machine) notify() {
	for _, txn := range m.batch.committed {
		if kvTxn, ok := txn.(*kv.Txn); !ok {
			txn.Notify()
		} else if !kvTxn.NotifySome(cmp.Or(m.WakeBatch, WakeBatchSize)) {
			m.PendingWakeups = append(m.PendingWakeups, kvTxn)
		}
	}
}

// WakeSome wakes the waiters on up to WakeBatchSize deleted keys from PendingWakeups,
// which must not be empty.
func (m *Machine) WakeSome() {
	if m.PendingWakeups[0].NotifySome(cmp.Or(m.WakeBatch, WakeBatchSize)) {
		m.PendingWakeups = m.PendingWakeups[1:]
	}
}

// FreeDeleted frees the memory of up to freeBatchSize deleted entries. Call it only if
// m.View.KV.NeedsCompaction() is true.
func (m *Machine) FreeDeleted() {
	v := *m.View
	v.KV = v.KV.Compact(freeBatchSize)
	m.View = &v
}
