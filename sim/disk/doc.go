// Package disk simulates the disk under a server's log, including its failure modes. A
// crash can lose, tear or reorder unsynced writes, and the disk can return errors, fill
// up, stall or corrupt data. The package is exported only for the project's own
// commands; import package sim instead.
//
//	d := disk.New()
//	w, _, err := wal.Open(d, wal.Options{SegmentSize: 4096})
//	w.Append(…)          // not synced
//	d.Crash(rng)         // power fails; open files become invalid
//	w, stored, err := wal.Open(d, wal.Options{SegmentSize: 4096})
//
// # States after a crash
//
// Each file has its durable bytes and a list of writes since the last Sync. The
// directory has its durable names and a list of changes since the last SyncDir. In a
// crash, each write and each change independently survives or is lost. A write may also
// be torn, leaving only a prefix or some of its sectors:
//
//	durable   AAAAAAAA
//	write 1       BBBBBBBB
//	write 2               CCCC        after a crash, among others:
//
//	AAAAAAAA                          both lost
//	AAAABBBBBBBBCCCC                  both kept
//	AAAABB                            write 1 torn, write 2 lost
//	AAAAAAAA....CCCC                  write 1 lost, write 2 kept, zeros between
//
// [Disk.Crash] picks one of these states at random. [Disk.CrashWith] picks one in
// which all writes are lost, torn or kept. [Disk.CrashStates] enumerates all states of
// a short history. A crash never changes durable data; only an injected fault does,
// through the hook in [Disk.Fault].
//
// # Failed fsync
//
// After a failed fsync, reads still return the written data, but the writes are dropped
// from the pending list. They never reach the disk, and the next Sync succeeds without
// them. Linux file systems behave the same way, which is why the log must not retry
// (Rebello et al., "Can Applications Recover from fsync Failures?", ATC 2020).
//
// A Disk is not safe for concurrent use. It has no clock or randomness of its own, so
// the same calls always give the same results.
package disk
