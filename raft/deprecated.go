package raft

import (
	"bytes"

	"praetor/internal/lib/wire"
)

// AppendEntry appends an encoding of e:
//
//	+---------+-----------+-----------+------------------+
//	| kind u8 | index uv  | term uv   | data: length, .. |
//	+---------+-----------+-----------+------------------+
//
// Deprecated: Messages and the log on disk have encodings of their own.
func AppendEntry(dst []byte, e Entry) []byte {
	dst = append(dst, byte(e.Kind))
	dst = appendUvarints(dst, uint64(e.Index), uint64(e.Term))
	return wire.AppendBytes(dst, e.Data)
}

// ReadEntry reads what AppendEntry has appended. The data of the entry shares
// memory with the input of r. If the entry is invalid, r fails.
//
// Deprecated: Nothing but [AppendEntry] writes this encoding.
func ReadEntry(r *wire.Reader) Entry {
	kind := EntryKind(r.Byte())
	e := Entry{Index: readIndex(r), Term: readTerm(r), Kind: kind, Data: r.Bytes(MaxEntryBytes)}
	checkEntry(r, e)
	return e
}

// termLeap is by how much Recover raises the terms. Elections without a majority
// never raise them so far.
const termLeap = 1 << 20

// Recover gives a stopped server a new configuration. An operator needs it when a
// majority of the voters is lost for good. It returns what to append to the log
// on disk, which is nothing if the log already ends with that configuration.
//
// Recover breaks the rule that a majority decides. Entries that only the lost
// servers had are gone, and every entry of this log will be committed. But it
// preserves which of two logs is more up-to-date. So several servers of the new
// configuration can be recovered, each on its own:
//
//	log on disk      (10, term 5)              s1
//	                 (12, term 5)              s2, has all that s1 has
//	after Recover    (11, term 5+leap)         s1
//	                 (13, term 5+leap)         s2, wins the election
//	next leader      term 2*leap+1
//
// The term of the new entry depends only on the term of the last one. So it
// orders the logs as before, and two different logs never get an entry of the
// same index and term. The new term is also higher than any that the servers
// left behind can reach: if one of them comes back, it becomes a follower. The
// next elections use terms above all of these.
//
// Deprecated: Use [Raft.Recover]. This function begins no new [Epoch], so two
// recoveries of one cluster cannot be told apart.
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
	e := Entry{Index: l.last() + 1, Term: l.lastTerm() + termLeap, Kind: EntryConfig, Data: data}
	hard := s.Hard
	hard.Term, hard.Vote = max(hard.Term, e.Term|(termLeap-1))+1, ""
	return Write{Hard: &hard, Entries: []Entry{e}}, nil
}
