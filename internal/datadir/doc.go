// Package datadir owns an agent's data directory. It declares every file in one table
// (files.go), and performs all reads and durable writes of the small ones.
//
//	d := datadir.New("/var/lib/praetor", datadir.Options{Log: log})
//	err := d.Create()                        // creates and locks the directory
//	err = d.Write(datadir.NodeID, id)        // atomic, and durable when it returns
//	found, err := d.Load(datadir.Tokens, parse)
//
// Callers own the formats. This package decides what happens to a file that cannot be
// parsed; see [Dir.Load]. The Raft log has its own rules for durability, so package wal
// manages its files; see [Dir.OpenLog].
//
// A nil *Dir is the directory of an agent that runs in memory: it has no files, and
// discards writes. All system calls go through an [FS], which the fault tests replace
// with a disk that loses unsynced changes.
package datadir
