package wal

import (
	"errors"
	"fmt"
)

// A WAL returns these errors, errors from its Disk, and [*CorruptError].
var (
	// ErrNoSnapshot indicates that the log has no snapshot yet.
	ErrNoSnapshot = errors.New("wal: no snapshot")
	// ErrClosed indicates that the WAL has been closed.
	ErrClosed = errors.New("wal: closed")
	// ErrOrder indicates that a write or snapshot is out of order with respect to the
	// log. This is a bug in the caller; the log is unchanged.
	ErrOrder = errors.New("wal: write is out of order")
	// ErrNewer indicates that a newer version of this package wrote the log in a format
	// that this version cannot read. The log is intact and unchanged.
	ErrNewer = errors.New("wal: log is intact but was written by a newer version of this program; run that version or a later one")
	// ErrTooLarge indicates that a write exceeds the record limit of about 256 MiB. The
	// log is unchanged.
	ErrTooLarge = errors.New("wal: write is too large")
)

// A CorruptError reports that durable data is missing or has changed. The log must not
// be used, because it may have lost an entry or a vote that other servers depend on.
type CorruptError struct {
	File   string
	Offset int64 // in bytes from the start of the file
	Reason string
}

// Error returns the file, offset and reason, followed by repair instructions for the
// operator.
func (e *CorruptError) Error() string {
	return fmt.Sprintf("wal: %s is corrupt at offset %d: %s; "+
		"to repair, remove this server from the cluster, wipe its data directory and rejoin it "+
		"as a new server so that it fetches the log from the others; never do this to a majority of the servers",
		e.File, e.Offset, e.Reason)
}

// A Repair describes one repair made by Open, for the caller to log. A repair never
// loses data that a successful Sync made durable.
type Repair struct {
	File   string
	Offset int64
	What   string
}

// String formats the repair as "FILE at offset N: WHAT".
func (r Repair) String() string { return fmt.Sprintf("%s at offset %d: %s", r.File, r.Offset, r.What) }
