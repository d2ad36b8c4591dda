package kv

// Replace replaces the keys, sessions and lock-delays with those of saved, as part of
// the log entry at index. Records that are identical in both states keep their indexes.
// Records that exist only in the old state leave a tombstone but no lock-delay. All
// timers restart.
func (t *Txn) Replace(index uint64, saved *State) {
	var removed []string
	for key := range t.entries.All("") {
		if _, ok := saved.entries.Get(key, nil); !ok {
			removed = append(removed, key)
		}
	}
	for _, key := range removed {
		t.remove(index, key)
	}
	t.replaceSessions(index, saved)
	for key, r := range saved.entries.All("", nil) {
		restored := r.entry(key)
		restored.CreateIndex = index
		if old, ok := t.lookup(key); ok {
			restored.CreateIndex = old.CreateIndex
		}
		t.put(index, &restored)
	}
}

// replaceSessions replaces the sessions and lock-delays with those of saved.
func (t *Txn) replaceSessions(index uint64, saved *State) {
	txn := t.sessions()
	txn.startedTimers = nil
	var removed []*Session
	for id, s := range txn.byID.All("") {
		if restored, _ := saved.Session(id, nil); restored == nil || !sameSession(s, restored) {
			removed = append(removed, s)
		} else if s.TTL > 0 {
			txn.startedTimers = append(txn.startedTimers, s.timer())
		}
	}
	for _, s := range removed {
		txn.remove(index, s)
	}
	for id, s := range saved.sessions.byID.All("", nil) {
		if _, ok := txn.byID.Get(id); !ok {
			restored := *s
			restored.CreateIndex, restored.ModifyIndex = index, index
			txn.add(&restored)
		}
	}
	txn.delays.DeletePrefix("")
	for _, d := range saved.sessions.delays.All("", nil) {
		d.Index = index
		txn.startLockDelay(d)
	}
}
