package state

import (
	"praetor/catalog"
	"praetor/internal/acl"
	"praetor/internal/security"
	"praetor/kv"
)

// View is the replicated state as of one log entry. It is immutable, so readers need no
// lock and may retain it indefinitely.
type View struct {
	Index       uint64 // index of the last applied log entry
	IndexOffset uint64 // added to log indexes to get client-visible ones; raised by a restore
	Term        uint64 // term of the last applied log entry
	Level       Level  // highest level of any applied command; 0 if all were at FirstLevel
	KV          *kv.State
	Catalog     *catalog.State
	ACL         *acl.State // never nil in a server's View
	Autopilot   Autopilot  // zero if it was never set; read it with AutopilotConfig
	History     *History   // never nil in a server's View
	// Security is the cluster's security mode, or nil if none was recorded. It describes the
	// servers rather than their data, so a backup omits it and a restore keeps it.
	Security *security.Record

	Upload *Upload // restore in progress using the first release's protocol, or nil
	Backup *Backup // restore in progress, or nil
}

// ClientIndex returns the index of the last applied entry as clients see it.
func (v *View) ClientIndex() uint64 { return v.Index + v.IndexOffset }

// WakeAll wakes all waiters on v. Call it after v has been replaced wholesale by
// another View and that View is visible to readers. It is safe to call from any
// goroutine.
func (v *View) WakeAll() {
	v.KV.WakeAll()
	v.Catalog.WakeAll()
	v.ACL.WakeAll()
	v.History.wakeAll()
}
