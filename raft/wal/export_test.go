package wal

// For tests outside of the package.
var (
	FixChecksums         = fixChecksums
	FixSnapshotChecksums = fixSnapshotChecksums
)
