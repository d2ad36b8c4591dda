// Package slowlock has a mutex that may be held across waits.
package slowlock

import "sync"

// Mutex is a lock for critical sections that wait for the network or for a timer.
// Under testing/synctest, a goroutine that waits for a sync.Mutex keeps virtual time
// from advancing, so the holder would never finish. The zero value is unlocked.
type Mutex struct {
	once sync.Once
	held chan struct{}
}

func (m *Mutex) channel() chan struct{} {
	m.once.Do(func() { m.held = make(chan struct{}, 1) })
	return m.held
}

// Lock locks m, and waits if it is locked.
func (m *Mutex) Lock() { m.channel() <- struct{}{} }

// TryLock locks m unless it is locked, and reports whether it did.
func (m *Mutex) TryLock() bool {
	select {
	case m.channel() <- struct{}{}:
		return true
	default:
		return false
	}
}

// Unlock unlocks m. It panics if m is not locked.
func (m *Mutex) Unlock() {
	select {
	case <-m.channel():
	default:
		panic("unlock of an unlocked mutex")
	}
}
