package state

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"praetor/catalog"
	"praetor/internal/acl"
	"praetor/kv"
)

// MergeLevel is the lowest Level that supports MergeBackupCommand.
const MergeLevel Level = 4

// A RestoreTarget is the datacenter into which a backup is restored. It is part of the
// command, because applying an entry must not depend on a server's configuration.
type RestoreTarget struct {
	Datacenter string
	Secondary  bool // another datacenter owns policies, roles and global tokens
}

// MergeBackupCommand encodes a command that restores a complete backup. While the
// leader is still loading the backup, the Result is not OK and the caller should retry.
// The Data of a successful Result is a JSON array of [Note].
//
// The backup replaces everything except data that has a live owner:
//
//	owner                    data that is preserved
//	an agent                 its node, with services and checks
//	a session                its locked keys and semaphores, its prepared queries,
//	                         and its node, if restoring the node would end the session
//	the primary datacenter   a secondary's copy of policies, roles and global tokens
//
// Data in the backup that belonged to an owner that no longer exists, or to another
// datacenter, is skipped. The notes list both preserved and skipped data.
func MergeBackupCommand(id uint64, target RestoreTarget) []byte {
	c := restoreCommand{op: backupMerge, id: id, data: []byte(target.Datacenter)}
	if target.Secondary {
		c.number = 1
	}
	return encodeRestore(kindBackup, c)
}

// A backupMerger holds the state of a MergeBackupCommand that is being applied.
type backupMerger struct {
	*batch
	restoreIndex uint64 // index of the restored state
	saved        *View
	target       RestoreTarget
	report       Report
}

// mergeBackup applies a MergeBackupCommand at index. The restored state gets the index
// restoreIndex.
func (b *batch) mergeBackup(index, restoreIndex uint64, saved *View, target RestoreTarget) (notes []byte, err error) {
	m := backupMerger{b, restoreIndex, saved, target, Report{}}
	b.commit() // so that a rollback does not undo the earlier commands of this batch
	if err := errors.Join(m.mergeQueries(), m.mergeNodes()); err != nil {
		b.rollback()
		return nil, fmt.Errorf("restore: %w", err)
	}
	b.commit()
	m.reportSessions()
	m.mergeKeys()
	if saved.Autopilot.ModifyIndex == 0 && b.autopilot.ModifyIndex > 0 {
		m.report.Add("", "autopilot configuration kept: the backup has none")
	}
	sourceDC := datacenterOf(saved.Catalog)
	aclTarget := acl.RestoreTarget{
		Secondary: target.Secondary, Renamed: sourceDC != "" && !strings.EqualFold(sourceDC, target.Datacenter),
	}
	b.replaceACL(b.acl.Merge(restoreIndex, saved.ACL, aclTarget, m.report.Add))
	b.finishRestore(index, restoreIndex, saved)
	return json.Marshal(m.report.Notes())
}

// mergeKeys restores the keys and their history. The history continues from the backup's
// keys, so a key that ends up different from the backup counts as changed.
func (m *backupMerger) mergeKeys() {
	var differing []string
	m.replaceKeys(m.kvState.Merge(m.restoreIndex, m.saved.KV, func(key, reason string) {
		m.report.Add(key, reason)
		differing = append(differing, key)
	}))
	switch u := m.saved.Upload; {
	case !m.historyState.Recording(): // the notes must match those of older servers
	case u != nil && u.ID == historyUploadID:
		m.report.Add("", "history left out: it is unreadable")
	case !m.saved.History.Recording() && m.historyState.tracksAny():
		m.report.Add("", "key history discarded: the backup has none")
	}
	if m.restoreHistory(m.saved.History); !m.historyState.tracksAny() {
		return
	}
	entry := func(keys *kv.State, key string) kv.Entry {
		e, _ := keys.Get(key, nil)
		return *cmp.Or(e, new(kv.Entry))
	}
	slices.Sort(differing)
	for _, key := range slices.Compact(differing) {
		m.KeyChanged(entry(m.saved.KV, key), entry(m.kvState, key))
	}
}

// datacenterOf returns the datacenter in which a catalog was saved, or "" if it is
// unknown. It prefers the nodes of live agents, which have the current name; other
// nodes may predate a rename.
func datacenterOf(s *catalog.State) (name string) {
	nodes, _ := s.Nodes(nil)
	for _, n := range nodes {
		if c := s.Check(n.Node, catalog.SerfHealth); c != nil && c.Status == catalog.Passing {
			return n.Datacenter
		}
		name = cmp.Or(name, n.Datacenter)
	}
	return name
}

// reportSessions reports the sessions that exist in only one of the two states.
func (m *backupMerger) reportSessions() {
	reportMissing := func(from, to *kv.State, reason string) {
		all, _ := from.Sessions(nil)
		for _, sess := range all {
			if other, _ := to.Session(sess.ID, nil); other == nil {
				m.report.Add(sess.Name, reason)
			}
		}
	}
	reportMissing(m.saved.KV, m.kvState, "session left out: it has ended, or belongs to another cluster")
	reportMissing(m.kvState, m.saved.KV, "session kept: it is live, and not in the backup")
}

// mergeQueries restores the prepared queries, except for those owned by sessions.
func (m *backupMerger) mergeQueries() error {
	current, backup := m.catalogState, m.saved.Catalog
	name := func(q *catalog.Query) string { return cmp.Or(q.Name, q.ID) }
	currentQueries, _ := current.Queries(nil)
	for _, q := range currentQueries {
		if savedQuery, _ := backup.Query(q.ID, nil); q.Session != "" &&
			(savedQuery == nil || !sameQuery(*savedQuery, *q)) {
			m.report.Add(name(q), "prepared query kept: a live session owns it")
		}
	}
	shouldRemove := func(q *catalog.Query) bool { return q.Session == "" }
	shouldRestore := func(q *catalog.Query) bool {
		existing, _ := current.Query(q.ID, nil)
		replaceable := existing == nil || existing.ID != q.ID || shouldRemove(existing)
		return replaceable && (q.Session == "" || m.kvTxn().HasSession(q.Session))
	}
	saved, _ := backup.Queries(nil)
	for _, q := range saved {
		if q.Session != "" && !m.kvTxn().HasSession(q.Session) {
			m.report.Add(name(q), "prepared query left out: its session has ended")
		}
	}
	for _, c := range queryChanges(current, backup, shouldRemove, shouldRestore) {
		switch err := m.applyCatalog(m.restoreIndex, c); {
		case err != nil && c.Op == catalog.OpCreateQuery:
			m.report.Add(name(c.Query), "prepared query left out: it conflicts with a query of a live session")
		case err != nil:
			return err
		}
	}
	return nil
}

// mergeNodes restores the external nodes without ending any session.
func (m *backupMerger) mergeNodes() error {
	current, backup := m.catalogState, m.saved.Catalog
	kept := nodeSet{}
	currentNodes, _ := current.Nodes(nil)
	for _, n := range currentNodes {
		switch {
		case !isExternal(current, n):
			if kept.add(n); !sameServices(current, backup, n.Node) {
				m.report.Add(n.Node, "node kept with its present services: its agent owns it")
			}
		case m.wouldEndSession(n):
			kept.add(n)
			m.report.Add(n.Node, "external node kept with its services and checks: a live session depends on it")
		}
	}
	saved, _ := backup.Nodes(nil)
	for _, n := range saved {
		switch existing, _ := current.Node(n.Node, nil); {
		case isExternal(backup, n) && kept.has(n):
			m.report.Add(n.Node, "node left out: a node that is kept has its name or ID")
		case !isExternal(backup, n) && (existing == nil || isExternal(current, existing)):
			m.report.Add(n.Node, "node left out with its services: its agent registers them when it joins")
		}
	}
	shouldRemove := func(n *catalog.Node) bool { return !kept.has(n) }
	shouldRestore := func(n *catalog.Node) bool { return isExternal(backup, n) && !kept.has(n) }
	for _, c := range catalogChanges(current, backup, shouldRemove, shouldRestore) {
		// The backup may come from another datacenter, so give its nodes the target's
		// name.
		if n := &c.Registration.Node; n.Datacenter != "" && m.target.Datacenter != "" {
			n.Datacenter = m.target.Datacenter
		}
		if err := m.applyCatalog(m.restoreIndex, c); err != nil {
			return err
		}
	}
	return nil
}

// wouldEndSession reports whether restoring an external node would end one of its
// sessions.
func (m *backupMerger) wouldEndSession(n *catalog.Node) bool {
	backup := m.saved.Catalog
	savedNode, _ := backup.Node(n.Node, nil)
	wouldInvalidate := func(id string) bool {
		c := backup.Check(n.Node, id)
		return c == nil || c.Status == catalog.Critical || c.ServiceID != m.catalogState.Check(n.Node, id).ServiceID
	}
	sessions, _ := m.kvState.NodeSessions(n.Node, nil)
	return slices.ContainsFunc(sessions, func(sess *kv.Session) bool {
		return savedNode == nil || savedNode.ID != n.ID || !isExternal(backup, savedNode) ||
			slices.ContainsFunc(sess.Checks(), wouldInvalidate)
	})
}

// nodeSet holds the names and IDs of nodes, in lower case. It is never iterated.
type nodeSet map[string]bool

func (s nodeSet) add(n *catalog.Node) {
	s[strings.ToLower(n.Node)], s[strings.ToLower(n.ID)] = true, true
}

// has reports whether a node in the set has the name or the ID of n.
func (s nodeSet) has(n *catalog.Node) bool {
	return s[strings.ToLower(n.Node)] || n.ID != "" && s[strings.ToLower(n.ID)]
}

// sameServices reports whether the node exists in both catalogs and has the same
// services in each.
func sameServices(a, b *catalog.State, node string) bool {
	encode := func(s catalog.Service) []byte {
		s.CreateIndex, s.ModifyIndex = 0, 0
		return RegisterCommand(catalog.Registration{Service: &s})
	}
	nodeA, servicesA, _ := a.NodeServices(node, nil)
	nodeB, servicesB, _ := b.NodeServices(node, nil)
	return nodeA != nil && nodeB != nil && slices.EqualFunc(servicesA, servicesB, func(x, y *catalog.Service) bool {
		return bytes.Equal(encode(*x), encode(*y))
	})
}

// sameQuery reports whether two queries are equal apart from their indexes.
func sameQuery(a, b catalog.Query) bool {
	b.CreateIndex, b.ModifyIndex = a.CreateIndex, a.ModifyIndex
	return bytes.Equal(CatalogCommand(catalog.Command{Op: catalog.OpCreateQuery, Query: &a}),
		CatalogCommand(catalog.Command{Op: catalog.OpCreateQuery, Query: &b}))
}
