package wal

import "praetor/internal/lib/tracepoint"

// Rare branches. Tests must have taken each; see package steps.
var (
	discardsTornTail  = tracepoint.New("wal: cuts a torn record off")
	discardsGarbage   = tracepoint.New("wal: cuts garbage behind the end off")
	extendsFile       = tracepoint.New("wal: finds a segment that has lost its preallocated space")
	rewritesEnd       = tracepoint.New("wal: writes the end of the log again")
	removesTemp       = tracepoint.New("wal: removes an unfinished file")
	usesOlderSnapshot = tracepoint.New("wal: uses an older snapshot, because the newest is damaged")
	removesSegment    = tracepoint.New("wal: removes a segment")
	failsPermanently  = tracepoint.New("wal: fails for good")
	startsSegment     = tracepoint.New("wal: starts a new segment")
	removesSnapshot   = tracepoint.New("wal: removes a snapshot that nothing refers to")
	dropsSnapshot     = tracepoint.New("wal: drops a snapshot that a newer one has overtaken")
)
