package state

import (
	"errors"
	"fmt"

	"praetor/catalog"
	"praetor/internal/acl"
	"praetor/kv"
)

// Machine is the replicated state machine. Apply moves it from one View to the
// next, in log order.
type Machine struct {
	View   *View
	Level  Level // the highest level of commands that it understands
	Loaded LoadedBackup

	// These gather what Apply did, until the caller takes and resets them.
	Restored      bool        // a saved state has replaced the state
	StartedTimers []kv.Timer  // session TTLs and lock-delays that began
	Replaced      []*kv.State // call AbandonKeys on each, on another goroutine

	PendingWakeups []*kv.Txn // transactions that deleted very many keys, and have waiters left to wake
	batch          batch     // the last one, kept to reuse its memory
}

// NewMachine returns a machine with an empty state.
func NewMachine() Machine {
	return Machine{View: &View{KV: kv.New(), Catalog: catalog.New(), ACL: acl.New()}, Level: NewestLevel}
}

// Entry is an entry of the log.
type Entry struct {
	Index, Term uint64
	Command     []byte // nil: the entry is Raft's own and changes nothing here
}

// batch applies committed entries to one new View. Readers see the whole batch
// or nothing of it.
type batch struct {
	stores
	maxLevel    Level // the highest level that this server understands
	level       Level // the highest level of a command so far
	autopilot   Autopilot
	acl         *acl.State
	upload      *Upload
	backup      *Backup
	loaded      LoadedBackup
	indexOffset uint64
	replaced    []*kv.State
	restored    bool
	results     []Result
}

// stores are the two stores while they change. A store's transaction begins
// with the first command for it, so that a store without changes costs nothing.
type stores struct {
	keys          *kv.State // before the open transaction
	nodes         *catalog.State
	kv            *kv.Txn // the open transaction, or nil
	catalog       *catalog.Txn
	committed     notifiers
	startedTimers []kv.Timer
}

// notifiers are committed transactions, in order.
type notifiers []interface{ Notify() }

// kvTxn returns the open transaction on the keys, or begins one.
func (s *stores) kvTxn() *kv.Txn {
	if s.kv == nil {
		s.kv = s.keys.Txn()
	}
	return s.kv
}

// catalogTxn returns the open transaction on the catalog, or begins one.
func (s *stores) catalogTxn() *catalog.Txn {
	if s.catalog == nil {
		s.catalog = s.nodes.Txn()
	}
	return s.catalog
}

// commit commits the open transactions. A later drop does not undo them.
func (s *stores) commit() {
	if s.kv != nil {
		s.keys, s.committed = s.kv.Commit(), append(s.committed, s.kv)
		s.startedTimers = append(s.startedTimers, s.kv.Begun()...)
	}
	if s.catalog != nil {
		s.nodes, s.committed = s.catalog.Commit(), append(s.committed, s.catalog)
	}
	s.rollback()
}

// rollback undoes everything since the last settle.
func (s *stores) rollback() { s.kv, s.catalog = nil, nil }

// Apply runs the commands of entries in order, and returns their results and a
// function that wakes the watchers. The caller publishes the new View before it
// calls that function. The results are valid until the next call.
//
// A command that the stores refuse changes nothing, and its Result says why:
// every replica refuses it alike. An error means that this server is too old
// for the log; the View stays as it was.
//
// Apply stops early at an entry that restores a backup which is not loaded yet.
// There are fewer results than entries then.
func (m *Machine) Apply(entries []Entry) (results []Result, notify func(), err error) {
	b := &m.batch
	*b = batch{
		stores:   stores{keys: m.View.KV, nodes: m.View.Catalog, committed: b.committed[:0]},
		maxLevel: m.Level, level: m.View.Level, acl: m.View.ACL,
		autopilot: m.View.Autopilot, upload: m.View.Upload, backup: m.View.Backup, loaded: m.Loaded, indexOffset: m.View.IndexOffset,
		results: b.results[:0],
	}
	index, term := m.View.Index, m.View.Term
	for _, e := range entries {
		if e.Index != index+1 {
			panic(fmt.Sprintf("server: apply entry %d after %d: entries must come in log order, each once", e.Index, index))
		}
		if b.needsLoadedBackup(e) {
			break
		}
		index, term = e.Index, e.Term
		res := Result{OK: true}
		if e.Command != nil {
			ok, data, err := b.apply(index+b.indexOffset, e.Command)
			if IsNewer(err) {
				return nil, nil, fmt.Errorf("server: apply log entry %d: %w", index, err)
			}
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
		Index: index, IndexOffset: b.indexOffset, Term: term, Level: b.level, KV: b.keys, Catalog: b.nodes, Autopilot: b.autopilot,
		ACL: b.acl, Upload: b.upload, Backup: b.backup,
	}
	if b.backup != m.Loaded.Backup {
		m.Loaded = LoadedBackup{}
	}
	m.Restored = m.Restored || b.restored
	m.Replaced = append(m.Replaced, b.replaced...)
	m.StartedTimers = append(m.StartedTimers, b.startedTimers...)
	return b.results, m.notify, nil
}

// apply runs one command. ok is false if its condition did not hold; data is the
// Data of its Result.
func (b *batch) apply(index uint64, cmd []byte) (ok bool, data []byte, err error) {
	kind, payload, err := SplitCommand(cmd, b.maxLevel)
	if err != nil {
		return false, nil, err
	}
	if l := commandLevel(cmd); l > FirstLevel {
		b.level = max(b.level, l)
	}
	if kind == KindTxn {
		ops, err := DecodeTxn(payload)
		if err != nil {
			return false, nil, err
		}
		out := b.applyTxn(index, ops)
		return len(out.Errors) == 0, AppendOutcome(nil, out), nil
	}
	if kind == kindACL {
		data, err = b.applyACL(index, payload)
		return true, data, err
	}
	if kind == kindBackup {
		data, err = b.applyBackup(index, payload)
		return true, data, err
	}
	ok, err = b.applyWithoutData(index, kind, payload)
	return ok, nil, err
}

// applyWithoutData runs a command whose Result has no Data.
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
	}
	return false, fmt.Errorf("command kind %d: %w", kind, errVersion)
}

// Apply returns the View after one command, as if the command were the next log
// entry. It also returns the command's result, and a function that wakes the
// watchers once the new View is published. Callers that keep a View without a
// log use it, such as tests of the API. The error means that this version does
// not know the command.
func (v *View) Apply(cmd []byte) (next *View, res Result, notify func(), err error) {
	m := Machine{View: v, Level: NewestLevel}
	entry := []Entry{{Index: v.Index + 1, Term: v.Term, Command: cmd}}
	results, _, err := m.Apply(entry)
	if err == nil && len(results) == 0 {
		m.Loaded = LoadedBackup{Backup: v.Backup}
		m.Loaded.View, m.Loaded.Err = v.Backup.Load(v.Backup.NewReader())
		results, _, err = m.Apply(entry)
	}
	if err != nil {
		return nil, Result{}, nil, err
	}
	return m.View, results[0], func() {
		for m.notify(); len(m.PendingWakeups) > 0; {
			m.WakeSome()
		}
		for _, s := range m.Replaced {
			s.AbandonKeys()
		}
	}, nil
}

// The amount of work that one call of WakeSome or Tidy does after a large
// deletion.
const (
	WakeBatchSize = 16384 // deleted keys whose watchers are woken
	tidyBatchSize = 512   // deleted entries whose memory is released
)

// notify wakes everybody who waited for a change of the last batch. After a
// very large deletion it leaves some of them to WakeSome.
func (m *Machine) notify() {
	for _, txn := range m.batch.committed {
		if keys, ok := txn.(*kv.Txn); !ok {
			txn.Notify()
		} else if !keys.NotifySome(WakeBatchSize) {
			m.PendingWakeups = append(m.PendingWakeups, keys)
		}
	}
}

// WakeSome wakes some of the waiters that notify has left.
func (m *Machine) WakeSome() {
	if m.PendingWakeups[0].NotifySome(WakeBatchSize) {
		m.PendingWakeups = m.PendingWakeups[1:]
	}
}

// Tidy releases the memory of some deleted entries.
func (m *Machine) Tidy() {
	v := *m.View
	v.KV = v.KV.Tidy(tidyBatchSize)
	m.View = &v
}
