// Package wal keeps Raft's log, hard state and snapshots on disk, and reads
// them back after a crash. It never silently loses what was written before a
// successful Sync.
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
// The package starts no goroutines; the driver decides what waits for what. It
// uses files only through the small interface [Disk], so that the simulator can
// provide a disk that crashes between any two writes.
//
// # Files
//
// The directory is flat. The log is a chain of segments, each written from
// front to back. The first number in the name of a segment is its sequence
// number. The second is the index of the next entry when the segment was
// created:
//
//	log-0000000007-00000000000000004096.wal
//	log-0000000008-00000000000000005333.wal   the last one is being written
//	snap-00000000000000005000-0000000003.snap  up to index 5000, of term 3
//	snap-….snap.tmp                            unfinished; removed by Open
//
// A segment is preallocated with zeros. So an append needs no new space and
// does not change the size of the file, which fdatasync would have to write
// too. A segment begins with 1 KiB. If a record does not fit, the file is
// doubled until it does, but not beyond size, where the next segment begins.
// The sync that makes the record durable makes the new size durable too. So
// only few appends pay for the growth, at most about half of a file is zeros,
// and the records in a file determine its length:
//
//	0        32                              1024 · 2ⁿ, at most size
//	+--------+------+-------+-------+-- … --+------------------+
//	| header | base | write | write |       | zeros            |
//	+--------+------+-------+-------+-- … --+------------------+
//
// This is the header of a segment. All numbers are big-endian; crc is CRC-32C:
//
//	0      4         8      16     20         24         28    32
//	+------+---------+------+------+----------+----------+-----+
//	| PRWL | version | seq  | size | prev end | prev crc | crc |
//	+------+---------+------+------+----------+----------+-----+
//
// prev end says where the previous segment ends, and prev crc is the checksum
// of its last record. Anything after that end is not part of the log.
//
// A record begins at a multiple of 32, so that its header is within one sector
// of the disk:
//
//	0        4      8        12        16         20            24    28      32
//	+--------+------+--------+---------+----------+-------------+-----+-------+----- … -----+----+-- … --+
//	| length | kind | offset | durable | prev crc | payload crc | crc | recA5 | payload     | A5 | zeros  |
//	+--------+------+--------+---------+----------+-------------+-----+-------+----- … -----+----+-- … --+
//	                                                                          <---- length ----->
//
// crc covers the first 24 bytes. Its seed is the crc of the segment, which
// binds the record to the segment. offset binds it to its place, and prev crc
// to the previous record. So old blocks, or writes in the wrong order, cannot
// be mistaken for the log. durable says up to where the segment had been synced
// when the record was written. The end marks A5 are not zero, so a write that
// was cut short lacks them. These are the kinds and their payloads, in the
// encoding of praetor/internal/lib/wire (v is a uvarint, s a length-prefixed
// string, b a boolean):
//
//	1 base    hard state, next index v, snapshot index v and term v
//	2 write   b hard state, b (snapshot index v, term v, keep b),
//	          count v, first index v, (term v, kind byte, data s)…
//	3 seal    nothing; the log goes on in the next segment
//
// A hard state is cluster v, term v, vote s. A base summarizes the previous
// segments, so that they can be deleted.
//
// A snapshot begins with its metadata: index v, term v, and the lists of
// voters, learners and outgoing voters, each a count v and (ID s, address s)….
// The body follows in blocks of 64 KiB, of which the last may be shorter. Each
// block has a checksum, so that every part can be checked when it is read:
//
//	0      4         8      12    12+n  16+n                            -12      -4    end
//	+------+---------+------+------+-----+----------+-----+--- … -------+--------+-----+
//	| PRSN | version | n    | meta | crc | block 0  | crc | block 1 …   | length | crc |
//	+------+---------+------+------+-----+----------+-----+--- … -------+--------+-----+
//
// The seed for the crc of a block is the crc of the metadata, continued over
// the number of the block. length is the length of the body.
//
// A snapshot is valid only when a write record in the log names it. So the log
// alone decides what has happened, and in which order.
//
// # After a crash
//
// In a crash a disk may lose writes that were not synced: all or some of them,
// in any order, cut between two sectors or within one. It keeps what was
// synced. Open reads the log up to the first place without a valid record, and
// decides by the first rule that fits:
//
//  1. The segment has a successor: damage. A successor is created only after the whole
//     segment was synced.
//  2. A later record in the segment says that the place was durable: damage.
//  3. The header or the payload is complete and wrong: damage. It is complete if its end
//     mark is there and no whole sector of it is zero. There is one exception: if a
//     header has a wrong checksum, and neither the offset nor the prev crc of this
//     place, it never was a record of this log, and rule 5 applies. The zeros that pad a
//     record belong to it if another record follows.
//  4. Everything that follows is zero: the end of the log. If the file is shorter than
//     it was preallocated, because a growth was not synced, the log continues in a new
//     segment, whose header says where the old one ends.
//  5. Everything else is an unfinished write, which was never reported as durable, or
//     garbage from elsewhere. Open cuts it off: the log continues in a new segment too.
//
// Open returns damage as a [*CorruptError], and then changes nothing on the
// disk. [WAL.Repairs] lists the repairs.
//
// There is one kind of damage that no log on a single disk can tell from a
// crash: the newest batch of writes was synced, and then a sector of it or its
// last byte turned to zeros, or both the offset and the prev crc of its header
// turned to garbage. (If a payload has a whole sector of zeros itself, this
// holds for any change of that payload.) Open cuts such a batch off. A disk
// does this if it acknowledges fdatasync and then forgets the write; no Raft is
// safe on such a disk. A single changed bit is not such a case: rule 3 finds
// it. As soon as one more record is on the disk, rule 2 protects the batch too.
// That is why [WAL.Close] writes an empty record. If the whole last segment is
// missing, the seal of the previous one shows it. If only the end of the last
// segment is missing, nothing can prove it: Open keeps every complete record,
// and reports the cut.
//
// Sources: D. Ongaro, "Consensus: Bridging Theory and Practice", 3.8 (what must
// be durable); R. Alagappan et al., "Protocol-Aware Recovery for
// Consensus-Based Storage", FAST 2018 (a torn write and damage differ); A.
// Rebello et al., "Can Applications Recover from fsync Failures?", ATC 2020
// (why a failed fsync is final).
package wal
