// Package stack sizes the stack of a goroutine that serves one request.
//
// A goroutine starts with a small stack, which the runtime doubles whenever it runs
// out. Each doubling walks and adjusts every frame, so it is most expensive deep inside
// a handler. To measure the effect, use
// 'go run ./cmd/bench -start -only kv-get -targets client'.
package stack

// reserveBytes makes the stack 16 KiB, the largest size that the runtime caches per
// processor. A read with a token fits in it.
const reserveBytes = 12 << 10

// Reserve grows the calling goroutine's stack in one step. Call it first in a new
// goroutine, while there are few frames to move.
func Reserve() { largeFrame(-1) }

// largeFrame needs reserveBytes of stack, but does not touch them if i is negative.
//
//go:noinline
func largeFrame(i int) byte {
	if i < 0 {
		return 0
	}
	var frame [reserveBytes]byte
	frame[i] = 1
	return frame[i/2]
}
