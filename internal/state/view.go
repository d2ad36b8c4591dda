package state

import (
	"praetor/catalog"
	"praetor/internal/acl"
	"praetor/kv"
)

// View is the replicated state after one log entry. It never changes, so a
// reader needs no lock and may keep it as long as it likes.
type View struct {
	Index       uint64 // of the last applied log entry
	IndexOffset uint64 // users see indexes that are larger by this much; a restore raises it
	Term        uint64 // of the last applied log entry
	Level       Level  // the highest level of an applied command; 0: all were of FirstLevel
	KV          *kv.State
	Catalog     *catalog.State
	ACL         *acl.State // nil only in a View that no server has
	Autopilot   Autopilot  // zero if it was never set; read it with AutopilotConfig

	Upload *Upload // a restore in the first release's form that is under way, or nil
	Backup *Backup // a restore that is under way, or nil
}

// ClientIndex returns the index of the last applied entry, as users see it.
func (v *View) ClientIndex() uint64 { return v.Index + v.IndexOffset }

// WakeAll wakes everybody who waits for a change of v. Call it when another
// View has replaced v as a whole and is published. It may be called from any
// goroutine.
func (v *View) WakeAll() {
	v.KV.Abandon()
	v.Catalog.Abandon()
	v.ACL.WakeAll()
}
