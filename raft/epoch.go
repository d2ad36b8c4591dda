package raft

import (
	"fmt"
	"time"
)

// An Epoch identifies one history of a cluster. A new cluster is in epoch 0, and each
// recovery (see [Raft.Recover]) starts a new, higher epoch.
//
// The epoch is stored in the high bits of the term, as in ZooKeeper's transaction IDs:
//
//	 62                        31 30      25 24              0
//	+----------------------------+----------+-----------------+
//	| Unix time of the recovery  |  server  |    elections    |
//	+----------------------------+----------+-----------------+
//	 \------------------ Epoch ------------/
//
// Every message, entry and snapshot therefore carries its epoch, and entries from
// different histories never share a term. The server field distinguishes recoveries
// that two servers start in the same second. Terms below 2^40 are in epoch 0.
type Epoch uint64

const (
	electionBits = 25
	serverBits   = 6
	firstEpoch   = Epoch(1) << (40 - electionBits)
	maxUnixTime  = 1<<32 - 1<<16 // in 2106; leaves room for later recoveries if a clock is wrong
)

// Epoch returns the epoch that t belongs to.
func (t Term) Epoch() Epoch {
	if e := Epoch(t >> electionBits); e >= firstEpoch {
		return e
	}
	return 0
}

// FirstTerm returns the lowest term of the epoch.
func (e Epoch) FirstTerm() Term { return Term(e) << electionBits }

// next returns an epoch above e for a recovery at the given Unix time. server is the
// position, among the cluster's members, of the server that performs the recovery.
func (e Epoch) next(unix int64, server int) Epoch {
	// Use the current second, but at least the second after e's, so that epochs
	// increase even if the clock is wrong.
	second := max(Epoch(min(max(unix, 0), maxUnixTime)), max(e, firstEpoch)>>serverBits+1)
	return second<<serverBits | Epoch(server)%(1<<serverBits)
}

// Unix returns the time of the recovery, in seconds since 1970.
func (e Epoch) Unix() int64 { return int64(e >> serverBits) }

// String returns the time of the recovery and the server's position, as in
// "2026-03-01T09:30:00Z/2", or "0".
func (e Epoch) String() string {
	if e == 0 {
		return "0"
	}
	return fmt.Sprintf("%s/%d", time.Unix(e.Unix(), 0).UTC().Format(time.RFC3339), e%(1<<serverBits))
}

// Epoch returns the epoch of the last entry in this server's log.
func (r *Raft) Epoch() Epoch { return r.log.lastTerm().Epoch() }
