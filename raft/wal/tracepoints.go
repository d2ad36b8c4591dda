package wal

import "praetor/internal/lib/tracepoint"

// Tracepoints on rare branches. The tests must reach each one; see package tracepoint.
var (
	discardsTornTail  = tracepoint.New("wal: discards a torn record")
	discardsGarbage   = tracepoint.New("wal: discards garbage after the end of the log")
	findsShortSegment = tracepoint.New("wal: finds a segment that has lost its preallocated space")
	rewritesEnd       = tracepoint.New("wal: rewrites the end of the log")
	removesTemp       = tracepoint.New("wal: removes an unfinished file")
	usesOlderSnapshot = tracepoint.New("wal: falls back to an older snapshot because the latest is corrupt")
	removesSegment    = tracepoint.New("wal: removes a segment")
	failsPermanently  = tracepoint.New("wal: fails permanently")
	startsSegment     = tracepoint.New("wal: starts a new segment")
	removesSnapshot   = tracepoint.New("wal: removes an unreferenced snapshot")
	dropsSnapshot     = tracepoint.New("wal: drops a superseded snapshot")
)
