package wal

// BlockSize is the size of the blocks of a snapshot.
const BlockSize = blockSize

// Exported for the external tests.
var (
	FixChecksums         = fixChecksums
	FixSnapshotChecksums = fixSnapshotChecksums
)
