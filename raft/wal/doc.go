// Package wal stores Raft's log, hard state and snapshots on disk and recovers them
// after a crash. It never silently loses data written before a successful Sync. It is
// intended for use by other programs, together with package raft.
//
//	d, err := wal.OSDisk("/var/lib/praetor/raft")
//	w, stored, err := wal.Open(d, wal.Options{})
//	core := raft.New(…, stored, …)
//	…
//	err = w.Append(*effects.Write) // one write to the disk
//	err = w.Append(*more.Write)
//	err = w.Sync()                 // one fdatasync for both
//	core.Persisted(…)
//
// The package starts no goroutines; scheduling is up to the driver. It accesses files
// only through the small [Disk] interface, so the simulator can supply a disk that
// crashes between any two writes.
//
// # Files
//
// The directory is flat. The log is a chain of segments, each written sequentially. A
// segment's name contains its sequence number and the index of the next entry at the
// time the segment was created:
//
//	log-0000000007-00000000000000004096.wal
//	log-0000000008-00000000000000005333.wal   the last one is being written
//	snap-00000000000000005000-0000000003.snap  up to index 5000, of term 3
//	snap-….snap.tmp                            unfinished; removed by Open
//
// Segments are preallocated with zeros, so an append normally needs no new space and
// does not change the file size, which fdatasync would also have to write. A segment
// starts at 1 KiB. When a record does not fit, the file size doubles until it does, up
// to the segment size, at which point a new segment starts. The sync that makes the
// record durable also makes the new size durable. As a result, few appends pay for
// growth, at most about half of a file is zeros, and a file's length is determined by
// its records:
//
//	0        32                              1024 · 2ⁿ, at most size
//	+--------+------+-------+-------+-- … --+------------------+
//	| header | base | write | write |       | zeros            |
//	+--------+------+-------+-------+-- … --+------------------+
//
// A segment header has the following layout. All numbers are big-endian, and crc is
// CRC-32C:
//
//	0      4         8      16     20         24         28    32
//	+------+---------+------+------+----------+----------+-----+
//	| PRWL | version | seq  | size | prev end | prev crc | crc |
//	+------+---------+------+------+----------+----------+-----+
//
// prev end is the offset at which the previous segment ends, and prev crc is the
// checksum of that segment's last record. Bytes after that offset are not part of the
// log.
//
// Records start at multiples of 32, so that a record header never crosses a disk
// sector:
//
//	0        4      8        12        16         20            24    28      32
//	+--------+------+--------+---------+----------+-------------+-----+-------+----- … -----+----+-- … --+
//	| length | kind | offset | durable | prev crc | payload crc | crc | recA5 | payload     | A5 | zeros  |
//	+--------+------+--------+---------+----------+-------------+-----+-------+----- … -----+----+-- … --+
//	                                                                          <---- length ----->
//
// crc covers the first 24 bytes and is seeded with the segment's crc, which ties the
// record to its segment. offset ties it to its position, and prev crc to the previous
// record. Stale blocks and misordered writes therefore cannot be mistaken for log data.
// durable is the offset up to which the segment had been synced when the record was
// written. The A5 end marks are nonzero, so a torn write lacks them. The record kinds
// and their payloads follow, in the encoding of praetor/internal/lib/wire (v is a
// uvarint, s a length-prefixed string, b a boolean):
//
//	1 base    hard state, next index v, snapshot index v and term v
//	2 write   b hard state, b (snapshot index v, term v, keep b),
//	          count v, first index v, (term v, kind byte, data s)…
//	3 seal    empty; the log continues in the next segment
//
// A hard state is cluster v, term v, vote s. A base record summarizes the earlier
// segments so that they can be deleted.
//
// A snapshot file starts with its metadata: index v, term v, and the lists of voters,
// learners and outgoing voters, each a count v followed by (ID s, address s) pairs. The
// body follows in 64 KiB blocks, the last of which may be shorter. Each block has its
// own checksum, so any chunk can be verified as it is read:
//
//	0      4         8      12    12+n  16+n                            -12      -4    end
//	+------+---------+------+------+-----+----------+-----+--- … -------+--------+-----+
//	| PRSN | version | n    | meta | crc | block 0  | crc | block 1 …   | length | crc |
//	+------+---------+------+------+-----+----------+-----+--- … -------+--------+-----+
//
// A block's crc is seeded with the metadata's crc, updated with the block number.
// length is the length of the body.
//
// A snapshot is valid only once a write record in the log refers to it, so the log
// alone determines what happened and in what order.
//
// # Crash recovery
//
// In a crash, a disk may lose any subset of the unsynced writes, and may tear a write
// between sectors or within one. It preserves synced data. Open reads the log up to the
// first position that has no valid record, then applies the first rule that matches:
//
//  1. If the segment has a successor, the log is corrupt. A successor is created only
//     after the entire segment has been synced.
//  2. If a later record in the segment shows that the position was durable, the log is
//     corrupt.
//  3. If the header or payload is complete but invalid, the log is corrupt. Complete
//     means that the end mark is present and no sector is entirely zero. The exception
//     is a header whose checksum, offset and prev crc are all wrong for this position:
//     it was never a record of this log, and rule 5 applies. A record's zero padding
//     counts as part of the record if another record follows.
//  4. If all remaining bytes are zero, this is the end of the log. If the file is
//     shorter than its preallocated size because growing it was not synced, the log
//     continues in a new segment, whose header records where the old one ends.
//  5. Anything else is either a torn write, which was never reported as durable, or
//     unrelated garbage. Open discards it, and the log continues in a new segment.
//
// Open reports corruption as a [*CorruptError] and leaves the disk unchanged.
// [WAL.Repairs] lists the repairs that a successful Open made.
//
// One kind of corruption is indistinguishable from a crash for any single-disk log. It
// affects the latest batch of writes after that batch is synced: one of its sectors or
// its last byte turns to zeros, or both the offset and the prev crc in its header turn
// to garbage. (If a payload itself contains a full sector of zeros, any change to that
// payload has the same effect.) Open discards such a batch. This can happen on a disk
// that acknowledges fdatasync and then loses the write, and no Raft implementation is
// safe on such a disk. A single flipped bit is different: rule 3 detects it. Once one
// more record reaches the disk, rule 2 protects the batch as well, which is why
// [WAL.Close] writes an empty record.
//
// A missing last segment is detected by the seal on the previous segment. A truncated
// last segment cannot be proven corrupt, so Open keeps every complete record and
// reports the truncation.
//
// Sources: D. Ongaro, "Consensus: Bridging Theory and Practice", 3.8 (what must be
// durable); R. Alagappan et al., "Protocol-Aware Recovery for Consensus-Based Storage",
// FAST 2018 (distinguishing torn writes from corruption); A. Rebello et al., "Can
// Applications Recover from fsync Failures?", ATC 2020 (why a failed fsync cannot be
// retried).
package wal
