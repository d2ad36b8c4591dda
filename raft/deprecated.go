package raft

import (
	"bytes"
	"time"

	"praetor/internal/lib/wire"
)

// AppendEntry appends an encoding of e:
//
//	+---------+-----------+-----------+------------------+
//	| kind u8 | index uv  | term uv   | data: length, .. |
//	+---------+-----------+-----------+------------------+
//
// Deprecated: Messages and the on-disk log use their own encodings.
func AppendEntry(dst []byte, e Entry) []byte {
	dst = append(dst, byte(e.Kind))
	dst = appendUvarints(dst, uint64(e.Index), uint64(e.Term))
	return wire.AppendBytes(dst, e.Data)
}

// ReadEntry decodes an entry encoded by AppendEntry. The entry's data aliases the input
// of r. It records an error in r if the entry is invalid.
//
// Deprecated: Only [AppendEntry] produces this encoding.
func ReadEntry(r *wire.Reader) Entry {
	kind := EntryKind(r.Byte())
	e := Entry{Index: readIndex(r), Term: readTerm(r), Kind: kind, Data: r.Bytes(MaxEntryBytes)}
	checkEntry(r, e)
	return e
}

// recoveryTermJump is the amount by which Recover raises terms. Failed elections never
// raise a term that far.
const recoveryTermJump = 1 << 20

// Recover forces a new configuration on a stopped server. Operators use it when a
// majority of the voters is permanently lost. It returns the Write to apply to the
// on-disk log, which is empty if the log already ends with that configuration.
//
// Recover bypasses the majority requirement. Entries that only the lost servers had are
// gone, and every entry in this log will be committed. It does preserve which of two
// logs is more up-to-date, so several servers of the new configuration can be recovered
// independently:
//
//	log on disk      (10, term 5)              s1
//	                 (12, term 5)              s2, has all of s1's entries
//	after Recover    (11, term 5+jump)         s1
//	                 (13, term 5+jump)         s2, wins the election
//	next leader      term 2*jump+1
//
// The term of the new entry depends only on the term of the last entry. Logs therefore
// keep their order, and two different logs never get an entry with the same index and
// term. The new term is also higher than any term the excluded servers can reach, so an
// excluded server that returns becomes a follower. Later elections use still higher
// terms.
//
// Deprecated: Use [Raft.Recover]. This function does not start a new [Epoch], so two
// recoveries of the same cluster are indistinguishable.
func Recover(s Stored, c Configuration) (Write, error) {
	if err := c.Validate(); err != nil {
		return Write{}, err
	}
	l, err := newLog(s)
	if err != nil {
		return Write{}, err
	}
	_, err = StoredConfiguration(s)
	if err != nil {
		return Write{}, err
	}
	data := AppendConfiguration(nil, c)
	if n := len(l.entries); n > 0 && l.entries[n-1].Kind == EntryConfig && bytes.Equal(l.entries[n-1].Data, data) {
		return Write{}, nil
	}
	e := Entry{Index: l.last() + 1, Term: l.lastTerm() + recoveryTermJump, Kind: EntryConfig, Data: data}
	hard := s.Hard
	// Move to the next multiple of recoveryTermJump above e.Term, or to the next term
	// if that is higher.
	hard.Term, hard.Vote = max(hard.Term, e.Term|(recoveryTermJump-1))+1, ""
	return Write{Hard: &hard, Entries: []Entry{e}}, nil
}

// Withdraw is the former name of [Raft.CancelBootstrap].
//
// Deprecated: Use [Raft.CancelBootstrap].
func (r *Raft) Withdraw(now time.Duration) { r.CancelBootstrap(now) }
