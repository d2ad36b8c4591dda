package wal

import "io"

// A Disk is a flat directory of files, which is all the storage that the log needs.
// File names contain no separators. [OSDisk] returns a real disk, and praetor/sim/disk
// simulates one that crashes and fails on demand. Both pass praetor/raft/wal/disktest,
// the conformance suite for this interface.
//
// The most important guarantee concerns durability:
//
//   - A file's contents and size are durable when Sync returns nil.
//   - A file's creation, renaming or removal is durable when SyncDir returns nil.
//
// If a crash occurs before that call returns, any part of the change may be on disk.
//
// Errors from a Disk or File must name the operation and the file, as *fs.PathError
// does; the log does not add them.
//
// A File is used by one goroutine at a time. Methods of the Disk and of different Files
// may be called concurrently.
type Disk interface {
	// Create creates an empty file and opens it. It fails with fs.ErrExist if the file
	// already exists.
	Create(name string) (File, error)
	// Open opens an existing file for reading and writing. It fails with
	// fs.ErrNotExist if there is no such file.
	Open(name string) (File, error)
	// Rename atomically renames a file, replacing any existing file with the new name.
	Rename(from, to string) error
	// Remove deletes a file. It fails with fs.ErrNotExist if there is no such
	// file.
	Remove(name string) error
	// List returns the names of all files, sorted.
	List() ([]string, error)
	// SyncDir makes all creations, renames and removals so far durable.
	SyncDir() error
}

// File is one open file of a [Disk]. Offsets and sizes are in bytes.
type File interface {
	io.ReaderAt
	io.WriterAt // each call is one disk write; writing past the end extends the file
	io.Closer   // does not sync

	Size() (int64, error)
	// Preallocate extends the file with zeros to at least size bytes. It reserves the
	// disk space, so later writes to those bytes cannot fail because the disk is full.
	Preallocate(size int64) error
	// Sync makes all earlier writes and the file size durable (fdatasync). If it fails,
	// some of those writes may be lost, and a later successful Sync does not restore
	// them.
	Sync() error
}
