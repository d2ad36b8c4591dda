package wal

// Exported for the external tests.
var (
	FixChecksums         = fixChecksums
	FixSnapshotChecksums = fixSnapshotChecksums
)
