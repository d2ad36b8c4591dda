// Package sizes lets tests shrink internal limits, such as the sizes of batches and
// caches. The code behind a large limit runs rarely, so a random test that keeps the
// production values never reaches it. FoundationDB's simulator varies its limits for the
// same reason.
//
// Each limit is a constant beside the code that it bounds, which reads it like this:
//
//	batch := entries[:min(len(entries), cmp.Or(s.cfg.Sizes.ApplyBatch, maxApplyBatch))]
//
// A core gets its Overrides in its configuration. An edge gets them from the agent's context.
package sizes

import "context"

// Overrides replaces internal limits. A zero field keeps the production value. No field
// affects the replicated state, so the servers of a cluster may differ.
//
// A field's tag is the range of small values with which the tests' time limits still hold.
type Overrides struct {
	AppendBytes       int `small:"128-2048"`   // see raft.Config.MaxAppendBytes
	Inflight          int `small:"2-8"`        // see raft.Config.MaxInflight
	InflightBytes     int `small:"1024-8192"`  // see raft.Config.MaxInflightBytes
	SnapshotPartBytes int `small:"2048-16384"` // see raft.Config.SnapshotPartBytes
	KeepBytes         int `small:"512-4096"`   // see raft.Config.KeepBytes
	CatchUpBytes      int `small:"4096-65536"` // see raft.Config.CatchUpBytes

	SnapshotBytes   int `small:"16384-65536"` // bytes of commands that trigger a snapshot
	ApplyBatch      int `small:"1-4"`         // entries applied per iteration of the event loop
	WakeBatch       int `small:"1-8"`         // deleted keys whose waiters are woken per step
	ExpiryBatch     int `small:"1-2"`         // sessions and lock-delays expired per proposal
	TimerSweep      int `small:"1-4"`         // timers at which the leader drops those that have ended
	CoordinateBatch int `small:"1-3"`         // coordinates per command
	HeldMessages    int `small:"1-4"`         // Raft messages held while two logs are compared
	ConcurrentSyncs int `small:"1-3"`         // anti-entropy writes in flight

	ResponseChunk int `small:"64-1024"`   // bytes at which an HTTP response is streamed
	RestoreChunk  int `small:"4096-8192"` // bytes of an uploaded snapshot per log entry
	MuxRead       int `small:"512-2048"`  // bytes beyond which a forwarded read moves to HTTP/2
	LargeAnswer   int `small:"1-2"`       // instances beyond which DNS asks a server for a sample
	MemoSlots     int `small:"1-2"`       // resolved tokens that a server remembers
	CachedTokens  int `small:"2-8"`       // tokens that an agent caches
	CachedAnswers int `small:"1-8"`       // DNS results that an agent caches, per group
}

type contextKey struct{}

// With returns a context that carries o.
func With(ctx context.Context, o Overrides) context.Context {
	return context.WithValue(ctx, contextKey{}, o)
}

// From returns the Overrides that ctx carries, or the zero value.
func From(ctx context.Context) Overrides {
	o, _ := ctx.Value(contextKey{}).(Overrides)
	return o
}
