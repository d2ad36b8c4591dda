// Package entropy supplies an agent's random numbers, which are used for IDs, secrets,
// nonces and jitter, and to seed the generators of deterministic components such as
// Raft and SWIM.
//
// In production they come from the operating system. Tests pass a seeded source in
// agent.Options instead, so that failures are reproducible.
package entropy

import (
	cryptorand "crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"
)

// A Source is a [rand.Source] that is safe for concurrent use. The zero value
// reads the operating system's cryptographically secure generator.
type Source struct{ seeded *stream }

type stream struct {
	mu  sync.Mutex
	rng *rand.ChaCha8
}

// Seeded returns a source whose output depends only on seed. It is only for tests:
// anyone who knows the seed can derive every secret generated from it.
func Seeded(seed string) Source {
	return Source{&stream{rng: rand.NewChaCha8(sha256.Sum256([]byte(seed)))}}
}

// Fill fills b with random bytes.
func (s Source) Fill(b []byte) {
	if s.seeded == nil {
		cryptorand.Read(b) // never fails
		return
	}
	s.seeded.mu.Lock()
	defer s.seeded.mu.Unlock()
	s.seeded.rng.Read(b) // never fails
}

// Uint64 implements [rand.Source].
func (s Source) Uint64() uint64 {
	var b [8]byte
	s.Fill(b[:])
	return binary.LittleEndian.Uint64(b[:])
}

// Seed returns 32 random bytes.
func (s Source) Seed() (seed [32]byte) {
	s.Fill(seed[:])
	return seed
}

// Duration returns a random duration in [0, max). It panics if max <= 0.
func (s Source) Duration(max time.Duration) time.Duration {
	return time.Duration(rand.New(s).Int64N(int64(max)))
}

// NewRand returns a fast generator for one goroutine, seeded from s. It must not
// be used for secrets.
func (s Source) NewRand() *rand.Rand { return rand.New(rand.NewPCG(s.Uint64(), s.Uint64())) }

// UUID returns a random UUID.
func (s Source) UUID() string {
	var b [16]byte
	s.Fill(b[:])
	return UUID(b)
}

// UUID formats random bytes as a UUID (RFC 9562, version 4).
func UUID(b [16]byte) string {
	// Set the version and variant bits.
	b[6], b[8] = b[6]&0x0f|0x40, b[8]&0x3f|0x80
	return fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:])
}
